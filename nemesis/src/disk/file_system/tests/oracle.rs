//! Compares our disks with real file systems, and with what POSIX promises.
//!
//! The same calls are made on both. Our rules must allow what the real one has after a crash, and nothing that they
//! allow may break a promise.

mod looped;
mod probe;
mod promises;
mod witness;

use std::ops::Range;

use ordeal_core::DiskModel::{self, Ext4, Strict};
use ordeal_core::Rng;

use self::looped::{Looped, with_loop_devices};
use self::probe::FileOperation;
use self::promises::Promises;
use self::witness::{Crash, tree};
use super::model::{Tree, tree_of};
use super::{Home, sandboxed, say};
use crate::disk::file_system::{FileCall, Recorded, Recorder, Recording};

/// A sequence after it has run on our disk.
struct Probed {
    home: Home,
    /// Those that have succeeded.
    steps: Vec<FileOperation>,
    recording: Recording,
    promises: Promises,
}

impl Probed {
    fn new(mut steps: Vec<FileOperation>, model: DiskModel) -> Self {
        let recorder = Recorder::new(u64::MAX, || 0);
        let home = Home::with(Some(model), Some(&recorder), probe::prepare);
        let root = home.path("");
        let mut promises = Promises::default();
        promises.follow(&FileOperation::Syncfs, &root);
        home.as_node(|| steps.retain(|step| step.run(&root).map(|()| promises.follow(step, &root)).is_ok()));
        Probed { home, steps, recording: recorder.finish().unwrap(), promises }
    }

    /// Whether the state is one of those that the disk's README lists as missing.
    fn is_known_difference(&self, kind: &str, found: &Tree) -> bool {
        // Our truncations only tear if the file is used again.
        let mut recording = self.recording.clone();
        recording.calls.extend(self.recording.calls.iter().filter_map(|it| match it.call {
            FileCall::Resize { file, size } => {
                Some(Recorded::new("", FileCall::Allocate { file, range: 0..size, zeroes: false }))
            }
            _ => None,
        }));
        // Our renames never leave anything at the old name.
        let old_names = self.steps.iter().filter_map(|step| match step {
            FileOperation::Rename(from, ..) if kind == "btrfs" => Some(*from),
            _ => None,
        });
        Crash::after(&recording, if kind == "ext4" { Ext4 } else { Strict })
            .can_leave_except(found, &Vec::from_iter(old_names))
    }

    /// The calls, and the runs of equal bytes in each file.
    fn describe(&self, found: &Tree) -> String {
        let runs = |bytes: &Vec<u8>| Vec::from_iter(bytes.chunk_by(u8::eq).map(|run| (run[0], run.len())));
        let files = Vec::from_iter(found.iter().map(|(path, bytes)| (path, bytes.as_ref().map(runs))));
        format!("{:?}\n  left {files:?}", self.steps)
    }
}

#[test]
#[ignore = "long"]
fn no_state_breaks_a_promise_and_a_live_disk_leaves_one_of_them() {
    sandboxed(|| check_promises(seeds(100)));
}

fn check_promises(seeds: Range<u64>) {
    let mut caught = 0;
    for seed in seeds.clone() {
        let rng = &mut Rng::new(seed);
        let model = [Ext4, Strict][seed as usize % 2];
        let mut probed = Probed::new(probe::draw(seed), model);
        let crash = Crash::after(&probed.recording, model);
        assert!(tree(&crash.files(|_| false)) == tree_of(&probed.home.path("")), "seed {seed}");
        probed.home.disk.crash(*rng.pick(&[0.0, 0.3, 0.6, 0.9]), seed).unwrap();
        let live = tree_of(&probed.home.path(""));
        assert!(crash.can_leave(&live), "seed {seed}: {}", probed.describe(&live));
        for found in
            [1.0, 0.5, 0.2, 0.05].map(|share| tree(&crash.files(|_| rng.chance(share)))).iter().chain([&live])
        {
            assert_eq!(probed.promises.broken_by(found), None, "seed {seed}: {}", probed.describe(found));
        }
        probed.recording.calls.retain(|it| !matches!(it.call, FileCall::Sync { .. }));
        let found = tree(&Crash::after(&probed.recording, model).files(|_| true));
        caught += usize::from(probed.promises.broken_by(&found).is_some());
    }
    assert!(caught > seeds.count() / 10, "a disk that ignores fsync broke only {caught} promises");
}

/// Returns how many states the rules of `ext4` do not allow.
fn compare(kind: &'static str, package: &str, seeds: Range<u64>) -> usize {
    let real = Looped::new(kind, package);
    let mut differences = Vec::new();
    let mut known = Vec::new();
    let [mut lossy, mut partial, mut beyond_ext4] = [0; 3];
    for seed in seeds.clone() {
        let probed = Probed::new(probe::draw(seed), Strict);
        let found = real.crash_after(&probed.steps);
        let [ext4, strict] = [Ext4, Strict].map(|model| Crash::after(&probed.recording, model));
        let is_lossy = found != tree(&strict.files(|_| false));
        lossy += usize::from(is_lossy);
        partial += usize::from(is_lossy && found != tree(&strict.files(|_| true)));
        let is_of_ext4 = ext4.can_leave(&found);
        beyond_ext4 += usize::from(!is_of_ext4);
        let is_allowed = strict.can_leave(&found) && (is_of_ext4 || kind != "ext4");
        if !is_allowed && probed.is_known_difference(kind, &found) {
            known.push(seed);
        } else if !is_allowed {
            let broken = probed.promises.broken_by(&found);
            differences.push(format!("seed {seed}, broken promise {broken:?}: {}", probed.describe(&found)));
        }
    }
    say(&format!(
        "  {kind}, seeds {seeds:?}: {lossy} lost something, {partial} of them not all; {beyond_ext4} beyond `ext4`; \
         known differences: {known:?}"
    ));
    assert!(
        differences.is_empty(),
        "{kind} left {} other states:\n{}",
        differences.len(),
        differences.join("\n")
    );
    assert!(known.len() <= 1 + seeds.count() / 50, "the known differences are no longer rare");
    assert!(partial > 0, "no crash has left anything of interest");
    beyond_ext4
}

/// A few seeds, or with `ORDEAL_TEST_SEEDS=FIRST..END` those.
fn seeds(count: u64) -> Range<u64> {
    let Ok(text) = std::env::var("ORDEAL_TEST_SEEDS") else { return 0..count };
    let (first, end) = text.split_once("..").expect("FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

#[test]
#[ignore = "long"]
fn both_disks_allow_what_ext4_leaves() {
    with_loop_devices(|| _ = compare("ext4", "e2fsprogs", seeds(30)));
}

#[test]
#[ignore = "long"]
fn strict_allows_what_xfs_leaves() {
    with_loop_devices(|| _ = compare("xfs", "xfsprogs", seeds(30)));
}

#[test]
#[ignore = "long"]
fn only_strict_allows_what_btrfs_leaves() {
    with_loop_devices(|| {
        assert!(compare("btrfs", "btrfs-progs", seeds(30)) > 0, "the comparison cannot fail");
    });
}
