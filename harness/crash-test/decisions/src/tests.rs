//! The explorer against brute force, and against programs with known mistakes.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::Path;

use ordeal_campaign::Shard;
use ordeal_core::{DiskModel, Rng};
use ordeal_nemesis::disk::{
    Change, EntryEdit, FileCall, FileId, Files, Names, Part, Recorded, Recording, Replay, Verb,
};

use crate::cause::{Cause, Exposure, SpanEnd};
use crate::crash::{CrashKind, CrashState, StateId};
use crate::enumerate::CrashScope;
use crate::explorer::lone::{LoneStart, LoneStarts, LoneStep};
use crate::explorer::{Explanation, Explorer, ExplorerStep, Symptoms};
use crate::places::Places;
use crate::run::RecordedRun;
use crate::trial::StateResult;

/// Makes the calls of a program whose files are all in the root.
#[derive(Default)]
struct Program {
    calls: Vec<Recorded>,
    /// With their sizes, by disk and name.
    files: BTreeMap<(usize, &'static str), (FileId, u64)>,
    disk: usize,
    acknowledged: u64,
}

impl Program {
    fn call(&mut self, path: &str, call: FileCall) -> &mut Recorded {
        self.calls.push(Recorded { disk: self.disk, mark: self.acknowledged, ..Recorded::new(path, call) });
        self.calls.last_mut().unwrap()
    }

    /// Lets a name stand for another file.
    fn edit(&mut self, name: &'static str, new: Option<(FileId, u64)>) -> EntryEdit {
        let old = self.files.remove(&(self.disk, name));
        if let Some(new) = new {
            self.files.insert((self.disk, name), new);
        }
        EntryEdit {
            directory: FileId::ROOT,
            name: name.into(),
            old: old.map(|it| it.0),
            new: new.map(|it| it.0),
        }
    }

    fn open(&mut self, name: &'static str) -> (FileId, u64) {
        if !self.files.contains_key(&(self.disk, name)) {
            let file = FileId(100 + self.calls.len() as u64);
            let edits = vec![self.edit(name, Some((file, 0)))];
            self.call(name, names(Verb::Create, file, edits));
        }
        self.files[&(self.disk, name)]
    }

    /// Without an offset, it appends.
    fn write(&mut self, name: &'static str, offset: Option<u64>, bytes: u64) -> &mut Self {
        let (file, size) = self.open(name);
        let range = offset.unwrap_or(size)..offset.unwrap_or(size) + bytes;
        self.edit(name, Some((file, size.max(range.end))));
        let data = vec![self.calls.len() as u8 % 200 + 1; bytes as usize];
        self.call(name, FileCall::Write { file, allocates: range.end > size, range, is_mapped: false })
            .data = data;
        self
    }

    fn sync(&mut self, name: &'static str) -> &mut Self {
        let (file, _) = self.open(name);
        self.call(name, FileCall::Sync { file, range: None, data_only: false });
        self
    }

    fn rename(&mut self, from: &'static str, to: &'static str) -> &mut Self {
        let file = self.open(from);
        let edits = vec![self.edit(from, None), self.edit(to, Some(file))];
        self.call(from, names(Verb::Rename, file.0, edits)).to = Some(to.to_owned());
        self
    }

    fn acknowledge(&mut self) -> &mut Self {
        self.acknowledged += 1;
        self
    }

    fn recorded(&self) -> (Recording, Vec<u64>) {
        let marks = self.calls.iter().map(|call| call.mark).chain([self.acknowledged]).collect();
        (Recording { bases: vec![Files::default(); 2], calls: self.calls.clone() }, marks)
    }

    /// The states in the order in which they are tried, and the causes.
    fn explore(&self, scope: CrashScope, passes: impl Fn(&CrashState) -> bool) -> (Vec<StateId>, Vec<Cause>) {
        let (recording, marks) = self.recorded();
        let mut explorer = Explorer::new(&recording, &marks, scope);
        let mut states = Vec::new();
        let mut causes: Vec<Cause> = Vec::new();
        while !explorer.is_complete() {
            let next = match explorer.explain(&Vec::from_iter(&causes), Symptoms::All) {
                ExplorerStep::Idle => explorer.list(),
                next => next,
            };
            match next {
                ExplorerStep::Try { state, .. } => {
                    states.push(state.id);
                    explorer.observe(
                        state.id,
                        if passes(&state) { StateResult::Passed } else { StateResult::Failed("".into()) },
                    );
                }
                ExplorerStep::Explained(_, Explanation::Reduced(cause)) => {
                    assert!(!passes(&explorer.state(cause.crash.clone())), "{cause:?}");
                    if !causes.iter().any(|known| known.is_like(&cause)) {
                        causes.push(*cause);
                    }
                }
                ExplorerStep::Explained(..) | ExplorerStep::Busy => {}
                ExplorerStep::Idle => panic!("it waits, but nothing is being tried"),
            }
        }
        (states, causes)
    }

    #[track_caller]
    fn only_cause(&self, disk: DiskModel, passes: impl Fn(&CrashState) -> bool) -> Cause {
        let (_, mut causes) = self.explore(power(disk), passes);
        assert_eq!(causes.len(), 1, "{causes:#?}");
        causes.remove(0)
    }
}

fn names(verb: Verb, file: FileId, edits: Vec<EntryEdit>) -> FileCall {
    FileCall::Names(Names { verb, file, edits, above: Vec::new(), is_own: false })
}

fn power(disk: DiskModel) -> CrashScope {
    CrashScope { crash: CrashKind::Power, disks: vec![disk], shard: None, first_write: 1 }
}

/// How many bytes of a file are not zero.
fn written(state: &CrashState, disk: usize, name: &str) -> Option<usize> {
    state.files[disk].contents(Path::new(name)).map(|bytes| bytes.iter().filter(|byte| **byte != 0).count())
}

fn lost(cause: &Cause) -> Vec<&str> {
    cause.lost.iter().map(|call| call.text.as_str()).collect()
}

/// The stated bound, as a condition on any set of changes.
fn is_within_bound(lost: &[&Change], kept: &[&Change]) -> bool {
    let calls = BTreeSet::from_iter(lost.iter().map(|change| change.call));
    let rest = Vec::from_iter(kept.iter().copied().filter(|change| calls.contains(&change.call)));
    if rest.is_empty() || calls.len() > 1 {
        return kept.is_empty() || (rest.is_empty() && calls.len() <= 2);
    }
    let block = |it: &&Change| if let Part::Data(block) = &it.part { Some(block.start) } else { None };
    let size = |it: &&Change| if let Part::Growth(size) = it.part { Some(size) } else { None };
    let blocks = Vec::from_iter(lost.iter().filter_map(block));
    let Some(&first) = blocks.first() else { return false };
    let last = blocks[blocks.len() - 1];
    let is_end = rest.iter().filter_map(block).all(|kept| kept < first);
    let is_start = rest.iter().filter_map(block).all(|kept| kept > last);
    let is_cut = lost.iter().filter_map(size).all(|it| it > first)
        && rest.iter().filter_map(size).all(|it| it <= first);
    if blocks.len() == lost.len() {
        is_end || is_start || first == last
    } else {
        is_end && !is_start && is_cut
    }
}

/// Goes through all subsets of the changes at each prefix; `None` if there are too many.
fn brute_force(program: &Program, disk: DiskModel) -> Option<HashSet<StateId>> {
    let (recording, marks) = program.recorded();
    let mut states = HashSet::new();
    for (prefix, mark) in marks.into_iter().enumerate().rev() {
        let mut replay = Replay::new(&recording, disk);
        replay.advance_to(prefix);
        let changes = replay.changes();
        if changes.len() > 12 {
            return None;
        }
        for subset in 0..1_u32 << changes.len() {
            let with = |bit| {
                Vec::from_iter((0..changes.len()).filter(|at| subset >> at & 1 == bit).map(|at| &changes[at]))
            };
            let lost = with(1);
            if is_within_bound(&lost, &with(0)) {
                let losses = changes.lose(|it: &Change| {
                    lost.iter().any(|lost| (lost.call, &lost.part) == (it.call, &it.part))
                });
                states.insert(StateId::of(&replay.files(&losses), mark));
            }
        }
    }
    Some(states)
}

#[test]
#[ignore = "long"]
fn exactly_the_states_within_the_bound_are_tried_once_and_shards_miss_none() {
    let mut compared = 0;
    for seed in 0..60 {
        let mut rng = Rng::new(seed);
        let (disk, block) = [(DiskModel::Ext4, 4096), (DiskModel::Strict, 512)][seed as usize % 2];
        let mut program = Program::default();
        for _ in 0..3 + seed / 4 {
            program.disk = usize::from(rng.below(5) == 0);
            let [name, other] = [["x", "y"], ["y", "x"]][rng.below(2) as usize];
            match rng.below(8) {
                0 => program.write(name, None, 1 + rng.below(3 * block)),
                1 => program.write(name, Some(rng.below(block)), 1 + rng.below(2 * block)),
                2 => program.write(name, None, 7),
                3 => program.rename(name, other),
                4 => program.acknowledge(),
                _ => program.sync(name),
            };
        }
        let Some(expected) = brute_force(&program, disk) else { continue };
        compared += 1;
        let tried = |shard| program.explore(CrashScope { shard, ..power(disk) }, |_| true).0;
        let all = tried(None);
        assert_eq!(all.len(), expected.len(), "seed {seed}");
        assert_eq!(HashSet::from_iter(all), expected, "seed {seed}");
        let parts = (1..=3).flat_map(|part| tried(Some(Shard { part, parts: 3 })));
        assert_eq!(HashSet::from_iter(parts), expected, "seed {seed}");
    }
    assert!(compared >= 30, "{compared}");
}

#[test]
fn a_kill_has_one_state_for_each_change_of_the_files_or_the_acknowledgements() {
    let mut program = Program::default();
    for _ in 0..20 {
        program.write("log", None, 9).sync("log").sync("log").acknowledge();
    }
    let (states, _) =
        program.explore(CrashScope { crash: CrashKind::Kill, ..power(DiskModel::Ext4) }, |_| true);
    assert_eq!(states.len(), 2 + 2 * 20);
}

#[test]
fn a_rare_step_at_the_end_is_tried_before_the_repetitions_of_a_loop() {
    let mut program = Program::default();
    for _ in 0..200 {
        program.write("log", None, 9).sync("log").acknowledge();
    }
    program.write("new", None, 9).rename("new", "current");
    let passed = std::cell::RefCell::new(Vec::new());
    program.explore(power(DiskModel::Ext4), |state| {
        passed.borrow_mut().push(written(state, 0, "current") != Some(0));
        true
    });
    assert!(passed.borrow().len() > 600 && passed.borrow()[..20].contains(&false));
}

#[test]
fn of_the_places_of_a_frequent_call_the_one_beside_a_rare_call_comes_first() {
    let mut program = Program::default();
    let others = ["index", "keys", "locks", "notes", "users"];
    for name in others.into_iter().chain(["log", "rare"]) {
        program.open(name);
    }
    program.acknowledge();
    for other in others.repeat(5) {
        program.write("log", None, 9).write(other, None, 9);
    }
    program.write("log", None, 9).write("rare", None, 9).write("index", None, 9);
    let (recording, marks) = program.recorded();
    let run = RecordedRun::new(&recording, [&[0], &marks[..]].concat());
    let is_between_writes = |prefix: &usize| (others.len() + 4..recording.calls.len()).contains(prefix);
    let mut order = Places::of(&run, 1).order.into_iter().filter(is_between_writes);
    let first = order.find(|prefix| recording.calls[prefix - 1].path == "log").unwrap();
    assert_eq!(recording.calls[first].path, "rare");
}

#[test]
fn the_first_tear_of_a_log_is_not_within_a_snapshot() {
    let mut program = Program::default();
    for _ in 0..5 {
        for _ in 0..10 {
            program.write("log", None, 9).sync("log").acknowledge();
        }
        program.write("new", None, 9).write("log", None, 9).sync("log").sync("new").rename("new", "snapshot");
    }
    let (recording, marks) = program.recorded();
    let mut explorer = Explorer::new(&recording, &marks, power(DiskModel::Ext4));
    let mut steps = std::iter::repeat_with(|| explorer.list()).take(10_000);
    let torn = steps.find_map(|step| match step {
        ExplorerStep::Try { state, .. } => state.crash.loss.tear().map(|_| state.crash.moment.calls()),
        _ => None,
    });
    let calls = &recording.calls[torn.unwrap() - 2..][..3];
    assert!(calls.iter().all(|call| call.path == "log"), "{calls:?}");
}

#[test]
fn a_rename_that_overtakes_its_data_is_one_cause_among_unrelated_losses() {
    let mut program = Program::default();
    for _ in 0..3 {
        program
            .write("noise", None, 5)
            .write("new", None, 600)
            .rename("new", "current")
            .write("noise", None, 5);
    }
    let cause = program
        .only_cause(DiskModel::Strict, |state| written(state, 0, "current").is_none_or(|it| it == 600));
    assert_eq!((lost(&cause), cause.disk), (vec!["write(new, 0..600)"], Some(DiskModel::Ext4)));
    assert!(matches!(cause.exposure, Exposure::Survived(call) if call.text == "rename(new, current)"));
}

#[test]
fn a_name_without_a_sync_of_its_directory_needs_the_strict_disk() {
    let mut program = Program::default();
    program.write("log", None, 9).sync("log").acknowledge().write("noise", None, 5);
    let passes = |state: &CrashState| state.acknowledged == 0 || written(state, 0, "log") == Some(9);
    assert!(program.explore(power(DiskModel::Ext4), passes).1.is_empty());
    let cause = program.only_cause(DiskModel::Strict, passes);
    assert_eq!((lost(&cause), cause.disk), (vec!["create(log)"], Some(DiskModel::Strict)));
    assert_eq!(cause.exposure, Exposure::Acknowledged);
}

#[test]
fn both_replicas_must_lose_their_write() {
    let mut program = Program::default();
    for disk in 0..2 {
        program.disk = disk;
        program.sync("log").write("noise", None, 5).write("log", None, 9).write("noise", None, 5);
    }
    let passes = |state: &CrashState| {
        state.acknowledged == 0 || (0..2).any(|disk| written(state, disk, "log") == Some(9))
    };
    assert_eq!(lost(&program.acknowledge().only_cause(DiskModel::Ext4, passes)), ["write(log, 0..9)"; 2]);
}

#[test]
fn steps_that_are_not_atomic_need_no_loss_and_a_large_write_needs_a_tear() {
    let mut program = Program::default();
    program.sync("lock").write("log", None, 9000).sync("log").rename("lock", "free");
    let cause = program.only_cause(DiskModel::Ext4, |state| {
        written(state, 0, "lock").is_none() || written(state, 0, "log").is_some()
    });
    assert!(cause.lost.is_empty() && cause.disk.is_none());
    let cause =
        program.only_cause(DiskModel::Ext4, |state| written(state, 0, "log").is_none_or(|it| it % 9000 == 0));
    assert!(cause.is_torn() && cause.exposure == Exposure::Immediate);
}

#[test]
fn the_first_state_has_something_to_lose() {
    let mut program = Program::default();
    // In the history of a target, events come before any write.
    program.acknowledge().write("config", None, 1).rename("config", "settings").write("id", None, 1);
    program.write("log", None, 1).sync("log").acknowledge().write("log", None, 1).sync("log");
    let (recording, marks) = program.recorded();
    let mut explorer =
        Explorer::new(&recording, &marks, CrashScope { first_write: 2, ..power(DiskModel::Ext4) });
    let first = (0..100).find_map(|_| match explorer.list() {
        ExplorerStep::Try { state, .. } => Some(state.acknowledged),
        _ => None,
    });
    assert_eq!(first, Some(2));
}

#[test]
fn a_kill_cuts_a_write_only_between_pages_and_before_its_acknowledgement() {
    let mut program = Program::default();
    program.sync("log").write("log", None, 9000).acknowledge();
    let kills = CrashScope { crash: CrashKind::Kill, ..power(DiskModel::Strict) };
    let (_, causes) = program.explore(kills, |state| {
        let bytes = written(state, 0, "log").unwrap_or(0);
        assert!(bytes == 9000 || (state.acknowledged == 0 && [0, 4096, 8192].contains(&bytes)), "{bytes}");
        bytes.is_multiple_of(9000)
    });
    assert!(matches!(&causes[..], [cause] if cause.is_torn() && cause.disk.is_none()), "{causes:?}");
}

#[test]
fn the_unsafe_span_ends_with_the_call_that_makes_the_state_whole() {
    let mut program = Program::default();
    program.sync("lock");
    for _ in 0..30 {
        program.write("log", None, 9);
    }
    program.rename("lock", "free").write("log", None, 9);
    let (_, causes) = program
        .explore(CrashScope { crash: CrashKind::Kill, ..power(DiskModel::Ext4) }, |state| {
            written(state, 0, "lock").is_none()
        });
    assert!(matches!(&causes[0].exposure, Exposure::Survived(call) if call.text == "create(lock)"));
    assert!(matches!(&causes[0].until, SpanEnd::After(call) if call.text == "rename(lock, free)"));
}

/// Two nodes that each append to a log six times.
fn two_logs() -> Program {
    let mut program = Program::default();
    for call in 0..12 {
        program.disk = call % 2;
        program.write("log", None, 10).sync("log").acknowledge();
    }
    program
}

fn next_lone_start(lone: &mut LoneStarts, explorer: &mut Explorer<'_>) -> Option<(LoneStart, CrashState)> {
    loop {
        match lone.list(explorer) {
            LoneStep::Try(start, state) => return Some((start, state)),
            LoneStep::Busy => {}
            LoneStep::Idle => return None,
        }
    }
}

#[test]
fn each_node_gets_one_lone_start_on_all_files_that_a_crash_can_leave_it() {
    let program = two_logs();
    let (recording, marks) = program.recorded();
    let mut explorer = Explorer::new(&recording, &marks, power(DiskModel::Strict));
    let mut expected = BTreeSet::new();
    while !explorer.is_complete() {
        if let ExplorerStep::Try { state, .. } = explorer.list() {
            expected.extend(state.files.iter().map(Files::digest).enumerate());
            explorer.observe(state.id, StateResult::Passed);
        }
    }

    let mut started = Vec::new();
    let mut journal = Vec::new();
    // Each explorer is interrupted after one start.
    loop {
        let mut explorer = Explorer::new(&recording, &marks, power(DiskModel::Strict));
        let mut lone = LoneStarts::new(&explorer);
        journal.iter().for_each(|start| lone.observe(*start, true));
        let Some((start, state)) = next_lone_start(&mut lone, &mut explorer) else {
            assert!(!explorer.is_complete(), "lone starts settle no state");
            break;
        };
        started.push((start.node, state.files[start.node].digest()));
        journal.push(start);
    }
    started.sort_unstable();
    assert_eq!(started, Vec::from_iter(expected));
}

#[test]
fn the_lone_starts_begin_with_one_node_for_each_class() {
    let (recording, marks) = two_logs().recorded();
    let kills = CrashScope { crash: CrashKind::Kill, ..power(DiskModel::Ext4) };
    let mut explorer = Explorer::new(&recording, &marks, kills);
    let mut lone = LoneStarts::new(&explorer);
    for _ in 0..2 {
        let (start, state) = next_lone_start(&mut lone, &mut explorer).unwrap();
        assert_eq!(start.node, recording.calls[state.crash.moment.calls() - 1].disk);
    }
}

#[test]
fn a_node_loses_its_lone_starts_only_if_the_cluster_refutes_their_failures() {
    let (recording, marks) = two_logs().recorded();
    for (in_cluster, dependent) in [(StateResult::Passed, &[1][..]), (StateResult::Failed("".into()), &[])] {
        let mut explorer = Explorer::new(&recording, &marks, power(DiskModel::Ext4));
        let mut lone = LoneStarts::new(&explorer);
        let mut failures = 0;
        while let Some((start, state)) = next_lone_start(&mut lone, &mut explorer) {
            lone.observe(start, start.node == 0);
            if start.node == 1 {
                failures += 1;
                assert_eq!(lone.open_failures(&explorer), 1);
                let state = explorer.reopen(state.id, state.crash).unwrap();
                explorer.observe(state.id, in_cluster.clone());
            }
        }
        assert_eq!(lone.nodes_that_need_peers(&explorer), dependent);
        assert_eq!(failures == 3, in_cluster == StateResult::Passed, "{failures}");
        assert_eq!(lone.open_failures(&explorer), 0);
    }
}
