//! An ordinary user with a home folder and container images, for tests that must not depend on root.

use std::fs;
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::process::Command;

use ordeal_testing::need_program;

use crate::common::{Folder, Printed, need_sandbox};

/// The user that root becomes.
const NOBODY: u32 = 65_534;
/// In a mount namespace of its own, gives that user the program, and `/dev/fuse` with the mode that distributions set.
const AS_NOBODY: &str = r#"
set -e
mount -t tmpfs bin bin
touch bin/ordeal
mount --bind "$0" bin/ordeal
[ ! -e /dev/fuse ] || { cp -a /dev/fuse bin/fuse && chmod 666 bin/fuse && mount --bind bin/fuse /dev/fuse; }
exec setpriv --reuid 65534 --regid 65534 --clear-groups "$@"
"#;
/// A load that does nothing until its end.
pub(crate) const IDLE: &str = "trap 'exit 0' TERM; sleep 1000 & wait";

pub(crate) struct User(Folder);

impl User {
    /// One who has built these images of `targets/images/fixtures` into `./images`, and has these files.
    pub(crate) fn with(images: &[&str], files: &[(&str, &str)]) -> User {
        need_sandbox();
        need_program("umoci", "umoci");
        need_program("busybox", "busybox-static");
        let user = User(Folder::with(files));
        fs::create_dir(user.path("bin")).unwrap();
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_ordeal"), user.path("bin/ordeal")).unwrap();
        let build = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../targets/images/fixtures/build");
        Printed::of(Command::new(build).arg(user.path("images")).args(images)).exits(0);
        if nix::unistd::geteuid().is_root() {
            give_away(user.0.root());
        }
        user
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        self.0.read(name)
    }

    /// A shell that runs a script in the user's home folder. Ordeal asks no container engine there.
    pub(crate) fn shell(&self, script: &str) -> Command {
        let mut command = Command::new("env");
        if nix::unistd::geteuid().is_root() {
            command.args(["unshare", "--mount", "sh", "-c", AS_NOBODY, env!("CARGO_BIN_EXE_ordeal")]);
        }
        command.args(["sh", "-ec", script]).current_dir(self.0.root());
        let path = format!("{}/bin:/usr/sbin:/usr/bin:/sbin:/bin", self.0.root().display());
        command.env_clear().env("HOME", self.0.root()).env("PATH", path).env("ORDEAL_ENGINE", "none");
        // Otherwise skopeo looks for logins in a folder that podman, run by root, makes unreadable.
        command.env("XDG_RUNTIME_DIR", self.0.root()).env("ORDEAL_VERBOSE", "1");
        command
    }

    /// Runs a script, and checks its exit code and that its output has these parts.
    #[track_caller]
    pub(crate) fn expect(&self, script: &str, code: i32, parts: &[&str]) -> String {
        let said = Printed::of(&mut self.shell(script)).exits(code).both();
        for part in parts {
            assert!(said.contains(part), "{script}\nlacks `{part}`:\n{said}");
        }
        said
    }
}

fn give_away(path: &Path) {
    if !path.is_symlink() {
        chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
        fs::read_dir(path).into_iter().flatten().for_each(|child| give_away(&child.unwrap().path()));
    }
}

/// Skips the test unless disks can be faulty, or recorded.
pub(crate) fn need_disks() {
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        ordeal_testing::skip(why);
    }
}

/// The same for disks and clocks.
pub(crate) fn need_disk_and_clock_faults() {
    need_disks();
    if let Some(why) = ordeal_nemesis::machine().no_skew {
        ordeal_testing::skip(why);
    }
}
