//! A real file system on a loop device. A copy of the mounted image is its disk after a power loss.

use std::fs;
use std::path::Path;
use std::time::Duration;

use nix::sched::{CloneFlags, unshare};

use super::super::model::{Tree, tree_of};
use super::super::{shell, until};
use super::probe::{FileOperation, prepare};

/// The longest tick of the kernel's clock. ext4 does not journal an overwrite that leaves the file's time as it is.
const TICK: Duration = Duration::from_millis(10);

pub(super) struct Looped {
    kind: &'static str,
    folder: tempfile::TempDir,
}

/// Runs a test as the real root, with mounts of its own.
pub(super) fn with_loop_devices(body: impl FnOnce()) {
    if !nix::unistd::geteuid().is_root() || fs::File::open("/dev/loop-control").is_err() {
        ordeal_testing::skip("loop devices need root");
    }
    if let Some(why) = crate::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    ordeal_testing::in_own_process(|| {
        unshare(CloneFlags::CLONE_NEWNS).unwrap();
        shell("mount --make-rprivate /", Path::new("/"));
        body();
    });
}

impl Looped {
    pub(super) fn new(kind: &'static str, package: &str) -> Self {
        ordeal_testing::need_program(&format!("/sbin/mkfs.{kind}"), package);
        let looped = Looped { kind, folder: tempfile::tempdir().unwrap() };
        // A small ext4 would get smaller blocks than a usual one.
        let options = if kind == "ext4" { "-b 4096 -E lazy_itable_init=0" } else { "" };
        looped.shell("mount -t tmpfs tmpfs .");
        looped.shell(&format!(
            "mkdir at; truncate -s 320M new; /sbin/mkfs.{kind} -q {options} new; mount -o loop new at"
        ));
        prepare(&looped.folder.path().join("at/data"));
        looped.shell("umount at; fallocate --dig-holes new");
        looped
    }

    fn shell(&self, script: &str) -> String {
        shell(script, self.folder.path())
    }

    /// What a power loss leaves after these steps.
    pub(super) fn crash_after(&self, steps: &[FileOperation]) -> Tree {
        let root = self.folder.path().join("at/data");
        let device = self.shell("rm -f live; cp new live; mount -o loop live at; findmnt -no SOURCE at");
        for step in steps {
            if self.kind == "ext4" && matches!(step, FileOperation::Write { .. }) {
                std::thread::sleep(TICK);
            }
            step.run(&root).unwrap();
        }
        let counters = || fs::read_to_string(device.trim().replace("/dev", "/sys/block") + "/stat").unwrap();
        until("a copy during which nothing is written", || {
            let before = counters();
            self.shell("rm -f copy; cp live copy");
            let in_flight = before.split_whitespace().nth(8);
            in_flight == Some("0") && counters() == before
        });
        self.shell("umount at; mount -o loop copy at");
        let found = tree_of(&root);
        self.shell("umount at");
        found
    }
}

impl Drop for Looped {
    fn drop(&mut self) {
        let _ = nix::mount::umount2(self.folder.path(), nix::mount::MntFlags::MNT_DETACH);
    }
}
