//! Lists the calls on some disks as points, or makes one of them fail.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use ordeal_core::internal::DiskModel;
use ordeal_os::mutex::lock;

use super::durability::PAGE;
use super::pattern::{Call, masked};
use super::point::{CallFailure, CallFault, Hit, Point};
use super::recording::{SystemCall, process_name};
use super::rules::CallEffect;
use super::traps::await_doom;

/// Later calls are not listed.
pub const POINTS_MAX: usize = 100_000;
/// The longest wait for the owner of the probe to kill the caller.
const KILL_TIMEOUT: Duration = Duration::from_secs(60);

/// Sees the calls on the disks that it is given to.
pub struct Probe {
    fault: Option<CallFault>,
    state: Mutex<State>,
    mark: Box<dyn Fn() -> u64 + Send + Sync>,
}

#[derive(Default)]
struct State {
    points: Vec<Point>,
    /// By disk, kind and pattern; without a pattern, for all paths.
    counts: BTreeMap<(usize, Call, Option<String>), u64>,
    /// The kernel splits some writes. This is the last one, with its bytes so far.
    write: Option<(SystemCall, u64)>,
    hit: Option<(Hit, Instant)>,
    /// The kernel reads a page once more before it reports an error, so that must fail too.
    unreadable: Option<Range<u64>>,
}

/// A call that is about to be served.
pub(super) struct Arrival {
    pub(super) disk: usize,
    pub(super) call: Call,
    pub(super) path: String,
    /// What it reads or writes.
    pub(super) range: Range<u64>,
    pub(super) needs_space: bool,
    pub(super) thread: u32,
}

impl Arrival {
    /// What a short write stores: about half, up to the end of a page.
    fn fitting_bytes(&self) -> Option<u64> {
        let Range { start, end } = self.range;
        let cut = (start.midpoint(end) / PAGE).max(start / PAGE + 1) * PAGE;
        (self.needs_space && cut < end).then(|| cut - start)
    }
}

impl fmt::Debug for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Probe").field("fault", &self.fault).finish_non_exhaustive()
    }
}

impl Probe {
    /// Without a fault, it lists the points. `mark` runs before each call, and must not use the disks.
    pub fn new(fault: Option<CallFault>, mark: impl Fn() -> u64 + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Probe { fault, state: Mutex::default(), mark: Box::new(mark) })
    }

    /// The calls so far.
    pub fn points(&self) -> Vec<Point> {
        lock(&self.state).points.clone()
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
        self.fault.as_ref().is_some_and(|fault| fault.failure == CallFailure::Kill)
            && self.since_hit().is_some()
    }

    /// Ends the errors.
    pub fn heal(&self) {
        lock(&self.state).hit.iter_mut().for_each(|(hit, _)| hit.is_healed = true);
    }

    /// The rules of the power loss that is to follow.
    pub fn power_loss(&self) -> Option<DiskModel> {
        self.fault.as_ref()?.power_loss
    }

    pub(super) fn is_full(&self, disk: usize) -> bool {
        let state = lock(&self.state);
        let fills =
            |fault: &CallFault| fault.persists && fault.point.disk == disk && errno(fault) == Errno::ENOSPC;
        self.fault.as_ref().is_some_and(fills) && state.hit.as_ref().is_some_and(|(hit, _)| !hit.is_healed)
    }

    pub(super) fn meet(&self, arrival: Arrival) -> CallEffect {
        let mut state = lock(&self.state);
        let point = state.count(&arrival, (self.mark)());
        let Some(fault) = &self.fault else {
            let has_room = state.points.len() < POINTS_MAX;
            state.points.extend(has_room.then_some(point));
            return CallEffect::default();
        };
        if state.hit.is_some() {
            return CallEffect {
                error: state.fails_too(fault, &arrival).then(|| errno(fault)),
                ..CallEffect::default()
            };
        }
        let earlier_bytes = state.earlier_bytes(&arrival);
        let is_short = fault.failure == CallFailure::ShortWrite;
        let is_possible =
            (point.can_be_short || !is_short) && (point.needs_space || errno(fault) == Errno::EIO);
        if !(is_possible && fault.point.is(&point)) {
            return CallEffect::default();
        }
        let stored_bytes = arrival.fitting_bytes().filter(|_| is_short);
        let hit = Hit {
            follows_truncation: state.counts.contains_key(&(
                point.disk,
                Call::Truncate,
                Some(point.pattern()),
            )),
            point,
            process: process_name(arrival.thread),
            stored_bytes: earlier_bytes + stored_bytes.unwrap_or(0),
            bytes: earlier_bytes + arrival.range.end - arrival.range.start,
            later_errors: 0,
            last_error: None,
            is_healed: false,
        };
        state.hit = Some((hit, Instant::now()));
        state.unreadable = (arrival.call == Call::Read).then_some(arrival.range);
        drop(state);
        if fault.failure == CallFailure::Kill {
            await_doom(arrival.thread, KILL_TIMEOUT);
        }
        CallEffect { error: (!is_short).then(|| errno(fault)), stored_bytes, ..CallEffect::default() }
    }
}

fn errno(fault: &CallFault) -> Errno {
    match fault.failure {
        CallFailure::NoSpace | CallFailure::ShortWrite => Errno::ENOSPC,
        CallFailure::Io | CallFailure::Kill => Errno::EIO,
    }
}

impl State {
    fn count(&mut self, arrival: &Arrival, mark: u64) -> Point {
        let &Arrival { disk, call, needs_space, ref path, .. } = arrival;
        let mut count =
            |pattern| *self.counts.entry((disk, call, pattern)).and_modify(|it| *it += 1).or_insert(1);
        Point {
            disk,
            call,
            path: path.clone(),
            occurrence: count(Some(masked(path))),
            position: count(None),
            needs_space,
            can_be_short: arrival.fitting_bytes().is_some(),
            mark,
        }
    }

    /// What the same system call has written before.
    fn earlier_bytes(&mut self, Arrival { call, range, thread, .. }: &Arrival) -> u64 {
        let may_be_split = *call == Call::Write && (self.write.is_some() || range.end % PAGE == 0);
        let Some(current) = may_be_split.then(|| SystemCall::of(*thread)).flatten() else { return 0 };
        let earlier = self.write.filter(|(last, _)| *last == current).map_or(0, |(_, bytes)| bytes);
        self.write = (range.end % PAGE == 0).then_some((current, earlier + range.end - range.start));
        earlier
    }

    /// Whether a call after the hit fails.
    fn fails_too(&mut self, fault: &CallFault, arrival: &Arrival) -> bool {
        let is_exposed = |hit: &Hit| !hit.is_healed && arrival.disk == hit.point.disk;
        let Some((hit, _)) = self.hit.as_mut().filter(|(hit, _)| is_exposed(hit)) else { return false };
        let is_repeated = arrival.call == hit.point.call && arrival.path == hit.point.path;
        if self.unreadable.take_if(|range| is_repeated && range.contains(&arrival.range.start)).is_some() {
            return true;
        }
        let is_affected = match errno(fault) {
            Errno::ENOSPC => arrival.needs_space,
            _ if hit.point.call.only_reads() => is_repeated,
            _ => !arrival.call.only_reads(),
        };
        if fault.persists && is_affected {
            hit.later_errors += 1;
            hit.last_error = Some((arrival.call, arrival.path.clone()));
        }
        fault.persists && is_affected
    }
}
