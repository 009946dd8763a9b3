//! Tests of the disk: against a model of what must survive a power loss, and with real programs.

mod hazards;
mod model;
mod models;
mod ops;
mod oracle;
mod programs;
mod random;
mod real;
mod recording;
mod speed;
mod syncs;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use ordeal_core::DiskModel;
use ordeal_testing::BOUND;

use super::core::Setup;
use super::recording::Recorder;
use super::{Disk, Disks, Unsynced};
use crate::fault::mock_cluster::MockCluster;

/// Runs the body of a test in new namespaces, if this machine has FUSE.
fn sandboxed(body: impl FnOnce()) {
    if let Some(why) = crate::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    ordeal_testing::in_namespaces(body);
}

/// The same with a mounted disk.
fn with_disk(body: impl FnOnce(&Home)) {
    sandboxed(|| body(&Home::new()));
}

/// Prints a line of test output.
fn say(line: &str) {
    println!("{line}");
}

/// Waits for a condition.
fn until(what: &str, condition: impl Fn() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < BOUND, "waited {BOUND:?} for: {what}");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// A disk, mounted at `n1/data` in a temporary directory.
struct Home {
    disk: Disk,
    directory: tempfile::TempDir,
}

impl Drop for Home {
    fn drop(&mut self) {
        let _ = self.disk.unmount();
    }
}

impl Home {
    fn new() -> Self {
        Home::with(None, None, |_| {})
    }

    /// `prepare` creates the files that it starts with.
    fn with(model: Option<DiskModel>, recorder: Option<&Arc<Recorder>>, prepare: impl FnOnce(&Path)) -> Self {
        super::raise_file_limit(1).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("n1/data");
        std::fs::create_dir_all(&data).unwrap();
        prepare(&data);
        let disk = Disk::mount(&data, Setup { model, ..Setup::default() }, recorder.cloned()).unwrap();
        Home { disk, directory }
    }

    /// Runs `act` so that its calls of sync and syncfs reach the disk.
    fn as_node(&self, act: impl FnOnce() + Send) {
        let forwarding = || ordeal_os::syncs::forward(&self.path("")).map(|()| act());
        std::thread::scope(|scope| scope.spawn(forwarding).join().unwrap().unwrap());
    }

    /// The path of a file on the mounted disk.
    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join("n1/data").join(name)
    }

    /// The path of the underlying file.
    fn real(&self, name: &str) -> PathBuf {
        self.directory.path().join("n1/disk").join(name)
    }

    /// A path in the temporary directory, outside the disk.
    fn outside(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }
}

fn append(path: &Path) -> File {
    File::options().create(true).append(true).open(path).unwrap()
}

/// Skips the test unless python3 is installed and has this module.
fn need_python(module: &str) {
    let output = Command::new("python3").args(["-c", &format!("import {module}")]).output();
    if !output.is_ok_and(|o| o.status.success()) {
        ordeal_testing::skip(format!("no python3 with {module}"));
    }
}

/// Runs a shell script in a directory, and returns its output. Panics if it fails.
fn shell(script: &str, directory: &Path) -> String {
    let output = Command::new("sh").args(["-euc", script]).current_dir(directory).output().unwrap();
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{script}: {}\n{out}\n{err}", output.status);
    out.into_owned()
}

#[test]
fn the_limit_on_open_files_causes_a_warning_only_if_a_node_meets_it() {
    sandboxed(|| {
        let home = tempfile::tempdir().unwrap();
        let cluster = MockCluster::new(home.path());
        let runtime = tokio::runtime::Runtime::new().unwrap();
        for (files, warns) in [(10, false), (400, true)] {
            let disks = Disks::default();
            runtime.block_on(disks.mount_all(&cluster)).unwrap();
            let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
            setrlimit(Resource::RLIMIT_NOFILE, 300, hard).unwrap();
            let script = format!("ulimit -Sn 1000; for name in $(seq {files}); do exec {{fd}}>$name; done");
            Command::new("bash")
                .args(["-ec", &script])
                .current_dir(home.path().join("n1/data"))
                .output()
                .unwrap();
            setrlimit(Resource::RLIMIT_NOFILE, hard, hard).unwrap();
            runtime.block_on(disks.unmount_all(&cluster)).unwrap();
            assert_eq!(cluster.notes.lock().unwrap().contains(&"warning"), warns, "{files} files");
        }
    });
}

#[test]
fn disks_are_mounted_once_and_keep_existing_files() {
    sandboxed(|| {
        let home = tempfile::tempdir().unwrap();
        let cluster = MockCluster::new(home.path());
        // One node already has data.
        let data = |index: usize| home.path().join(format!("n{}/data", index + 1));
        std::fs::create_dir_all(data(0)).unwrap();
        std::fs::write(data(0).join("before"), "x").unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        runtime.block_on(async {
            let disks = Disks::default();
            assert!(disks.of(0).unwrap_err().contains("no disk is mounted"));
            let start = Instant::now();
            disks.mount_all(&cluster).await.unwrap();
            say(&format!("  5 disks in {:.1?}", start.elapsed()));
            let first = disks.of(4).unwrap();
            disks.mount_all(&cluster).await.unwrap();
            assert!(Arc::ptr_eq(&first, &disks.of(4).unwrap()));
            assert!(disks.of(5).is_err());
            for index in 0..5 {
                std::fs::write(data(index).join("after"), "y").unwrap();
                let expected = Unsynced { files: 1, bytes: 1, directory_ops: 1 };
                assert_eq!(disks.of(index).unwrap().unsynced(), expected);
            }
            disks.unmount_all(&cluster).await.unwrap();
            disks.unmount_all(&cluster).await.unwrap();
            assert!(disks.of(0).is_err());
        });
        assert_eq!(std::fs::read_to_string(data(0).join("before")).unwrap(), "x");
        for index in 0..5 {
            assert_eq!(std::fs::read_to_string(data(index).join("after")).unwrap(), "y");
            assert_eq!(std::fs::read_dir(data(index).parent().unwrap()).unwrap().count(), 1);
        }
    });
}
