//! A temporary folder that is deleted even if this process is killed.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

/// Deletes the folder `$0` if standard input ends without a line, which means that the owner has died.
const CLEANER: &str = r#"read -r line || rm -rf -- "$0""#;

pub(crate) struct Scratch {
    dir: TempDir,
    /// `None` if it could not be started; the folder is then only deleted on drop.
    cleaner: Option<Child>,
    /// The process that created it.
    owner: u32,
}

impl Scratch {
    pub(crate) fn new() -> io::Result<Self> {
        let dir = tempfile::tempdir()?;
        let mut command = Command::new("/bin/sh");
        // In its own group, it survives a signal to the group of this process.
        command.args(["-c", CLEANER]).arg(dir.path()).process_group(0);
        let cleaner = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok();
        Ok(Scratch { dir, cleaner, owner: std::process::id() })
    }

    pub(crate) fn path(&self) -> &Path {
        self.dir.path()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // The sandbox is a fork, which leaves the folder and the cleaner to its parent.
        if std::process::id() != self.owner {
            self.dir.disable_cleanup(true);
        } else if let Some(cleaner) = &mut self.cleaner {
            let _ = cleaner.stdin.take().map(|mut input| input.write_all(b"\n"));
            let _ = cleaner.wait();
        }
    }
}
