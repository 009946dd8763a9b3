//! A temporary folder that is deleted even if this process is killed.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

/// Deletes the folder `$0` if standard input ends without a line, which means that the owner has died.
const CLEANER: &str = r#"read -r line || rm -rf -- "$0""#;

/// A temporary folder. A copy of the process, such as the sandbox, leaves it to the original.
#[derive(Debug)]
pub struct Scratch {
    dir: TempDir,
    /// `None` if it could not be started; the folder is then only deleted on drop.
    cleaner: Option<Child>,
    /// The process that created it.
    owner: u32,
}

impl Scratch {
    /// Creates one in the directory for temporary files.
    ///
    /// # Errors
    /// The file system's error.
    pub fn new() -> io::Result<Self> {
        Scratch::new_in(&std::env::temp_dir())
    }

    /// Creates one in this directory.
    ///
    /// # Errors
    /// The file system's error.
    pub fn new_in(parent: &Path) -> io::Result<Self> {
        let dir = tempfile::tempdir_in(parent)?;
        let mut command = Command::new("/bin/sh");
        // In its own group, it survives a signal to the group of this process.
        command.args(["-c", CLEANER]).arg(dir.path()).process_group(0);
        let cleaner = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok();
        Ok(Scratch { dir, cleaner, owner: std::process::id() })
    }

    /// Its path.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if std::process::id() != self.owner {
            self.dir.disable_cleanup(true);
        } else if let Some(cleaner) = &mut self.cleaner {
            let _ = cleaner.stdin.take().map(|mut input| input.write_all(b"\n"));
            let _ = cleaner.wait();
        }
    }
}
