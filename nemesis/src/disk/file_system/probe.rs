//! A probe sees the calls on the disks that it is attached to. It counts them, lists them as points, or injects a fault
//! at one of them.
//!
//! The search and the crash test both use probes: one to record the points, and one to kill a process at a point. A
//! crash test also makes calls fail with a probe. The errors of a plan are [rules](super::rules), which count down to
//! their first call in the same way.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::signal::Signal;
use ordeal_core::{CallSequence, DiskModel, FileCalls};
use ordeal_os::mutex::lock;

use super::countdown::Countdown;
use super::counts::{CallCounts, glob};
use super::doom::await_doom;
use super::durability::PAGE;
use super::pattern::{Call, masked};
use super::point::{CallFailure, CallFault, Hit, Point};
use super::recording::{SystemCall, is_io_uring_worker, process_name};

/// Later calls are not listed.
pub const POINTS_MAX: usize = 100_000;
/// The longest wait for the owner of the probe to notice the hit, and to kill the caller or send it a signal.
const KILL_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest wait for the signal after the probe itself has killed the caller.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(1);
const SIGNAL_POLL: Duration = Duration::from_millis(1);

/// Sees the calls on the disks that it is given to.
pub struct Probe {
    task: Task,
    state: Mutex<State>,
    mark: Box<dyn Fn() -> u64 + Send + Sync>,
    /// Once its disks are unmounted, this says so if calls of sync(2) and syncfs(2) may not have reached them.
    pub unseen_syncs: OnceLock<String>,
}

enum Task {
    /// It counts the calls of these kinds.
    Count(&'static [Call]),
    /// It notes the order of the calls that change or sync a file.
    Sequence,
    /// It lists every call.
    List,
    /// It injects a fault at the call at which the countdown ends.
    Inject(Mutex<Countdown>, Fault),
}

enum Fault {
    /// A fault of a crash test. If it is a kill or a signal, the owner of the probe does that.
    Listed(CallFault),
    /// This function kills the node.
    Kill(Box<dyn Fn() + Send + Sync>),
}

#[derive(Default)]
struct State {
    /// By the number of the disk.
    counts: BTreeMap<usize, CallCounts>,
    points: Vec<Point>,
    sequence: CallSequence,
    has_seen_io_uring: bool,
    /// The threads that have changed or synced a file. Each is looked up only once.
    writers: BTreeSet<u32>,
    /// The kernel splits some writes. This is the last one, with its bytes so far.
    write: Option<(SystemCall, u64)>,
    hit: Option<(Hit, Instant)>,
    /// The thread that has made the call of the hit.
    caller: u32,
    /// The kernel reads a page once more before it reports an error, so that must fail too.
    unreadable: Option<Range<u64>>,
}

/// A call that is about to be served.
pub(super) struct Arrival<'a> {
    pub(super) disk: usize,
    pub(super) call: Call,
    /// Its paths below the mount point. A rename has two.
    pub(super) names: &'a [PathBuf],
    /// The first of them, as the program names it.
    pub(super) path: String,
    /// What it reads or writes.
    pub(super) range: Range<u64>,
    pub(super) needs_space: &'a dyn Fn() -> bool,
    pub(super) thread: u32,
    /// Whether it is the kernel's write-back of mapped pages.
    pub(super) is_mapped: bool,
}

/// What a probe does to a call.
#[derive(Debug, PartialEq)]
pub(super) enum Interference {
    /// The caller was killed, and the call must have no effect.
    Killed,
    Error(Errno),
    /// The write stores only so many bytes.
    ShortWrite(u64),
}

impl Arrival<'_> {
    /// What a short write stores: about half, up to the end of a page.
    fn fitting_bytes(&self) -> Option<u64> {
        let Range { start, end } = self.range;
        let cut = (start.midpoint(end) / PAGE).max(start / PAGE + 1) * PAGE;
        (cut < end && (self.needs_space)()).then(|| cut - start)
    }
}

impl fmt::Debug for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Probe").field("fault", &self.listed_fault()).finish_non_exhaustive()
    }
}

impl Probe {
    /// Without a fault, it lists the points. `mark` runs before each call, and must not use the disks.
    pub fn new(fault: Option<CallFault>, mark: impl Fn() -> u64 + Send + Sync + 'static) -> Arc<Self> {
        let task = match fault {
            Some(fault) => {
                let countdown = Countdown::to_listed(fault.point.call_point());
                Task::Inject(Mutex::new(countdown), Fault::Listed(fault))
            }
            None => Task::List,
        };
        Probe::with(task, mark)
    }

    /// A probe that counts the calls of these kinds.
    pub(super) fn counting(calls: &'static [Call]) -> Arc<Self> {
        Probe::with(Task::Count(calls), || 0)
    }

    /// A probe that notes the order of the calls that change or sync a file.
    pub(super) fn sequencing() -> Arc<Self> {
        Probe::with(Task::Sequence, || 0)
    }

    /// A probe that calls `kill` when the countdown ends, before that call takes effect.
    pub(crate) fn killing(countdown: Countdown, kill: impl Fn() + Send + Sync + 'static) -> Arc<Self> {
        Probe::with(Task::Inject(Mutex::new(countdown), Fault::Kill(Box::new(kill))), || 0)
    }

    fn with(task: Task, mark: impl Fn() -> u64 + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Probe { task, state: Mutex::default(), mark: Box::new(mark), unseen_syncs: OnceLock::new() })
    }

    /// The calls so far.
    pub fn points(&self) -> Vec<Point> {
        lock(&self.state).points.clone()
    }

    /// The order of the calls so far.
    pub(super) fn sequence(&self) -> CallSequence {
        lock(&self.state).sequence.clone()
    }

    /// Whether one of those that change or sync a file came through io_uring.
    pub fn has_seen_io_uring(&self) -> bool {
        lock(&self.state).has_seen_io_uring
    }

    /// Adds the counts of the calls so far to these.
    pub(super) fn add_counts_to(&self, all: &mut FileCalls) {
        for counts in lock(&self.state).counts.values() {
            counts.add_to(all);
        }
    }

    /// `None` until the fault has met its call.
    pub fn hit(&self) -> Option<Hit> {
        lock(&self.state).hit.as_ref().map(|(hit, _)| hit.clone())
    }

    /// The time since then.
    pub fn since_hit(&self) -> Option<Duration> {
        lock(&self.state).hit.as_ref().map(|(_, at)| at.elapsed())
    }

    /// Whether a call waits for its process to be killed.
    pub fn awaits_kill(&self) -> bool {
        self.listed_fault().is_some_and(|fault| fault.failure == CallFailure::Kill)
            && self.since_hit().is_some()
    }

    /// The signal for which the calls wait. They go on once the probe is [healed](Probe::heal).
    pub fn awaited_signal(&self) -> Option<Signal> {
        let signal = self.listed_fault()?.failure.signal()?;
        let is_waiting = lock(&self.state).hit.as_ref().is_some_and(|(hit, _)| !hit.is_healed);
        is_waiting.then_some(signal)
    }

    /// The id of the thread whose call was hit; 0 if that is not known.
    pub fn caller(&self) -> u32 {
        lock(&self.state).caller
    }

    /// Ends the errors.
    pub fn heal(&self) {
        if let Some((hit, _)) = &mut lock(&self.state).hit {
            hit.is_healed = true;
        }
    }

    /// The rules of the power loss that is to follow.
    pub fn power_loss(&self) -> Option<DiskModel> {
        self.listed_fault()?.power_loss
    }

    fn listed_fault(&self) -> Option<&CallFault> {
        match &self.task {
            Task::Inject(_, Fault::Listed(fault)) => Some(fault),
            _ => None,
        }
    }

    pub(super) fn is_full(&self, disk: usize) -> bool {
        let Some(fault) = self.listed_fault() else { return false };
        let fills_disk = fault.persists && fault.point.disk == disk && errno(fault) == Errno::ENOSPC;
        fills_disk && lock(&self.state).hit.as_ref().is_some_and(|(hit, _)| !hit.is_healed)
    }

    /// Whether it needs to see the calls of this kind.
    pub(super) fn watches(&self, call: Call) -> bool {
        match &self.task {
            Task::Count(calls) => calls.contains(&call),
            Task::Sequence => Call::CHANGING.contains(&call),
            Task::Inject(countdown, Fault::Kill(_)) => lock(countdown).selects_kind(call),
            Task::List | Task::Inject(_, Fault::Listed(_)) => true,
        }
    }

    /// Takes a call of a kind that it watches. If the caller is to be killed, this blocks until that has happened.
    pub(super) fn meet(&self, arrival: &Arrival<'_>) -> Option<Interference> {
        let mut state = lock(&self.state);
        match &self.task {
            Task::Count(_) => {
                state.counts.entry(arrival.disk).or_default().add_under_glob(arrival.call, arrival.names);
                None
            }
            Task::Sequence => {
                let target = arrival.names.get(1).map(PathBuf::as_path).map(glob);
                state.sequence.push(arrival.call.to_string(), glob(&arrival.names[0]), target);
                None
            }
            // A program does not see the result of a write-back, so a crash test has no point there.
            Task::List | Task::Inject(_, Fault::Listed(_)) if arrival.is_mapped => None,
            Task::List => {
                let point = state.count(arrival, (self.mark)());
                if !arrival.call.only_reads() && state.writers.insert(arrival.thread) {
                    state.has_seen_io_uring |= is_io_uring_worker(arrival.thread);
                }
                if state.points.len() < POINTS_MAX {
                    state.points.push(point);
                }
                None
            }
            Task::Inject(countdown, Fault::Listed(fault)) => {
                let interference = state.inject(fault, &mut lock(countdown), arrival, (self.mark)());
                drop(state);
                if interference == Some(Interference::Killed) {
                    await_doom(arrival.thread, KILL_TIMEOUT);
                }
                while self.awaited_signal().is_some() && self.since_hit() < Some(KILL_TIMEOUT) {
                    std::thread::sleep(SIGNAL_POLL);
                }
                interference
            }
            Task::Inject(countdown, Fault::Kill(kill)) => {
                if lock(countdown).count(arrival.call, arrival.names) != Some(Ordering::Equal) {
                    return None;
                }
                let point = state.count(arrival, (self.mark)());
                state.record_hit(point, arrival, 0, 0);
                drop(state);
                kill();
                await_doom(arrival.thread, SIGNAL_TIMEOUT);
                Some(Interference::Killed)
            }
        }
    }
}

fn errno(fault: &CallFault) -> Errno {
    match fault.failure {
        CallFailure::NoSpace | CallFailure::ShortWrite => Errno::ENOSPC,
        CallFailure::Io | CallFailure::Kill | CallFailure::Interrupt | CallFailure::Terminate => Errno::EIO,
    }
}

impl State {
    fn count(&mut self, arrival: &Arrival<'_>, mark: u64) -> Point {
        let counts = self.counts.entry(arrival.disk).or_default();
        let (occurrence, position) = counts.add(arrival.call, masked(&arrival.path));
        Point {
            disk: arrival.disk,
            call: arrival.call,
            path: arrival.path.clone(),
            occurrence,
            position,
            needs_space: (arrival.needs_space)(),
            can_be_short: arrival.fitting_bytes().is_some(),
            mark,
        }
    }

    /// Decides what the fault of a crash test does to a call.
    fn inject(
        &mut self,
        fault: &CallFault,
        countdown: &mut Countdown,
        arrival: &Arrival<'_>,
        mark: u64,
    ) -> Option<Interference> {
        if arrival.disk != fault.point.disk {
            return None;
        }
        let point = self.count(arrival, mark);
        if self.hit.is_some() {
            return self.fails_too(fault, &point, &arrival.range).then(|| Interference::Error(errno(fault)));
        }
        let earlier_bytes = self.earlier_bytes(arrival);
        let is_nth = countdown.count(point.call, &[PathBuf::from(&point.path)]) == Some(Ordering::Equal);
        if !is_nth && !fault.point.has_other_random_name(&point) {
            return None;
        }
        let (interference, stored_bytes) = match fault.failure {
            CallFailure::Interrupt | CallFailure::Terminate => {
                self.record_hit(point, arrival, earlier_bytes, 0);
                return None;
            }
            CallFailure::Kill => (Interference::Killed, 0),
            CallFailure::NoSpace if !point.needs_space => return None,
            CallFailure::NoSpace | CallFailure::Io => (Interference::Error(errno(fault)), 0),
            CallFailure::ShortWrite => {
                let bytes = arrival.fitting_bytes()?;
                (Interference::ShortWrite(bytes), bytes)
            }
        };
        self.record_hit(point, arrival, earlier_bytes, stored_bytes);
        self.unreadable = (arrival.call == Call::Read).then(|| arrival.range.clone());
        Some(interference)
    }

    fn record_hit(&mut self, point: Point, arrival: &Arrival<'_>, earlier_bytes: u64, stored_bytes: u64) {
        let hit = Hit {
            follows_truncation: self.counts[&point.disk].has(Call::Truncate, &point.pattern()),
            point,
            process: process_name(arrival.thread),
            stored_bytes: earlier_bytes + stored_bytes,
            bytes: earlier_bytes + arrival.range.end - arrival.range.start,
            later_errors: 0,
            last_error: None,
            is_healed: false,
        };
        self.hit = Some((hit, Instant::now()));
        self.caller = arrival.thread;
    }

    /// What the same system call has written before.
    fn earlier_bytes(&mut self, Arrival { call, range, thread, .. }: &Arrival<'_>) -> u64 {
        let may_continue = range.end % PAGE == 0;
        let may_be_split = *call == Call::Write && (self.write.is_some() || may_continue);
        if !may_be_split {
            return 0;
        }
        let Some(current) = SystemCall::of(*thread) else { return 0 };
        let earlier = match self.write {
            Some((last, bytes)) if last == current => bytes,
            _ => 0,
        };
        self.write = may_continue.then_some((current, earlier + range.end - range.start));
        earlier
    }

    /// Whether a call that comes after the hit, on the same disk, fails.
    fn fails_too(&mut self, fault: &CallFault, later: &Point, range: &Range<u64>) -> bool {
        let Some((hit, _)) = self.hit.as_mut().filter(|(hit, _)| !hit.is_healed) else { return false };
        let is_repeated = later.call == hit.point.call && later.path == hit.point.path;
        if is_repeated && self.unreadable.take_if(|unreadable| unreadable.contains(&range.start)).is_some() {
            return true;
        }
        let is_affected = match errno(fault) {
            Errno::ENOSPC => later.needs_space,
            _ if hit.point.call.only_reads() => is_repeated,
            _ => !later.call.only_reads(),
        };
        let fails = fault.persists && is_affected;
        if fails {
            hit.later_errors += 1;
            hit.last_error = Some((later.call, later.path.clone()));
        }
        fails
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Shows a call to the probe as a disk does.
    fn call(probe: &Probe, call: Call, path: &str) -> Option<Interference> {
        if !probe.watches(call) {
            return None;
        }
        probe.meet(&Arrival {
            disk: 0,
            call,
            names: &[path.into()],
            path: path.to_owned(),
            range: 0..1,
            needs_space: &|| true,
            thread: 0,
            is_mapped: false,
        })
    }

    /// Lists one run, and returns which write of the other run a fault at the last write of the first one hits.
    fn hit_in(listed: &[&str], other: &[&str]) -> Option<usize> {
        let listing = Probe::new(None, || 0);
        for path in listed {
            call(&listing, Call::Write, path);
        }
        let point = listing.points().pop().unwrap();
        let fault = CallFault { point, failure: CallFailure::Io, persists: false, power_loss: None };
        let failing = Probe::new(Some(fault), || 0);
        other.iter().position(|path| call(&failing, Call::Write, path).is_some())
    }

    #[test]
    fn a_point_is_found_under_another_random_name() {
        assert_eq!(hit_in(&["wal/16.log", "wal/17.log"], &["wal/8.log", "a", "wal/9.log"]), Some(2));
        assert_eq!(hit_in(&["save.x70j_d", "save.x81k_d"], &["a", "save.qzrtwu"]), Some(1));
        assert_eq!(hit_in(&["journal", "journal"], &["a", "journal"]), None);
        assert_eq!(hit_in(&["folder/a", "folder/a"], &["folder/b", "folder/b"]), None);
    }

    #[test]
    fn only_a_recording_has_writes_and_syncs() {
        let calls = |probes: &[&Probe]| {
            for probe in probes {
                for kind in [Call::Rename, Call::Write, Call::Fsync, Call::Read] {
                    call(probe, kind, "7.log");
                }
            }
        };
        let counts = |probe: &Probe| {
            let mut all = FileCalls::new();
            probe.add_counts_to(&mut all);
            json!(all)
        };
        let rare = Probe::counting(Call::RARE);
        calls(&[&rare]);
        let recording = Probe::sequencing();
        calls(&[&rare, &recording]);
        let shapes = ["rename", "write", "fsync"].map(|call| [call, "*.log"]);
        assert_eq!(json!(recording.sequence()), json!({ "shapes": shapes, "order": [0, 1, 2] }));
        assert_eq!(counts(&rare), json!({ "rename": { "*.log": 2 } }));
    }
}
