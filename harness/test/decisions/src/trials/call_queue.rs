//! Lists the faults at all calls between services, the most promising first.
//!
//! Only a request or job that commits more than once can be done in part, so these come first, with the writes of requests
//! that overlap. A kind of call in a kind of request gets its second turn only after others have had their first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ordeal_campaign::internal::FaultShare;
use ordeal_core::internal::suite::{CallFault, Placement, Point, SuiteEvent};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{FaultStep, Rng};

use crate::baseline::Baseline;
use crate::baseline::trace::{Task, Trace, Traced};
use crate::observation::request::{is_diagnostic, is_read_route};
use crate::observation::service_call::Access;
use crate::trials::script::PlacedFault;

/// For how long a call is held: beyond common timeouts and leases, and then beyond the longest common timeout.
const HOLD_MS: u64 = 6_000;
const SILENCE_MS: u64 = 35_000;
/// Turns that are further from the end of their series all have the same rank.
const TURNS_MAX: usize = 3;
/// Lower ranks come first. These are that of a long hold, and what each like call before one adds to its rank.
const SILENCE_RANK: u32 = 12;
const RANKS_PER_REPEAT: u32 = 3;

struct Trial {
    strike: PlacedFault,
    /// See [`Trace::subject`].
    subject: String,
}

#[derive(Default)]
pub(crate) struct CallQueue(VecDeque<Trial>);

/// The id of a call, or of a fault at it. It is exact in JSON.
fn id(parts: impl serde::Serialize) -> u64 {
    Rng::fork(0, &serde_json::json!(parts).to_string()).next_u64() >> 16
}

/// Those of a strike's call, and of the strike.
pub(crate) fn ids(strike: &PlacedFault) -> (u64, u64) {
    (id(strike.placement.at_call().map(|(point, _)| point)), id((&strike.placement, &strike.step.fault)))
}

impl CallQueue {
    /// Also returns what it has. `steps`: the ways in which this run may inject a fault at a call.
    pub(crate) fn new(
        usual: &Baseline,
        [first, trace]: &[Trace; 2],
        share: &FaultShare,
        seed: u64,
        mut steps: impl FnMut(&Point, CallFault) -> Vec<FaultStep>,
    ) -> (Self, SuiteEvent) {
        let is_ours = |point: &&Point| id(point) % share.parts == share.part - 1;
        let [before, after] =
            [first, trace].map(|it| BTreeSet::from_iter(it.calls.iter().map(|it| &it.point)));
        let mut trials = VecDeque::new();
        for (call, fault, subject) in
            ranked(usual, trace, &before, seed).filter(|(it, ..)| is_ours(&&it.point))
        {
            let for_ms = match fault {
                CallFault::Hold => HOLD_MS,
                CallFault::Silence => SILENCE_MS,
                _ => 1,
            };
            for step in steps(&call.point, fault) {
                let placement = Placement::AtCall { point: Box::new(call.point.clone()), fault };
                trials.push_back(Trial {
                    strike: PlacedFault { step: FaultStep { for_ms, ..step }, placement },
                    subject: subject.clone(),
                });
            }
        }
        let event = SuiteEvent::Calls {
            calls: BTreeSet::from_iter(trials.iter().map(|it| ids(&it.strike).0)).len() as u64,
            trials: trials.len() as u64,
            irregular: before.symmetric_difference(&after).copied().filter(is_ours).count() as u64,
        };
        trials.retain(|it| !share.tried.contains(&ids(&it.strike).1));
        (CallQueue(trials), event)
    }

    /// The next that is not far longer than the time that is left.
    pub(crate) fn next(&mut self, left_ms: u64) -> Option<PlacedFault> {
        let place = self.0.iter().position(|it| it.strike.step.for_ms <= left_ms.max(HOLD_MS))?;
        self.0.remove(place).map(|trial| trial.strike)
    }

    /// Puts off the other faults in a request or job that is known to fail, or whose tests cannot be read.
    pub(crate) fn postpone(&mut self, subject: &str) {
        sort_by_key(self.0.make_contiguous(), |trial| trial.subject == subject);
    }
}

/// The calls of each request and job, first those at whose effect a test is likely to look.
fn tasks<'a>(usual: &Baseline, trace: &'a Trace, seed: u64) -> Vec<Vec<&'a Traced>> {
    let mut tasks = BTreeMap::<Task, Vec<&Traced>>::new();
    for call in &trace.calls {
        // What reports on the stack itself rightly changes with a fault.
        if call.is_in_job() || !is_diagnostic(&trace.requests[call.cause].route) {
            tasks.entry(call.task).or_default().push(call);
        }
    }
    let mut tasks = Vec::from_iter(tasks.into_values());
    Rng::fork(seed, "calls").shuffle(&mut tasks);
    tasks.sort_by_cached_key(|calls| {
        let cause = &trace.requests[calls[0].cause];
        let is_awaited =
            calls.iter().filter_map(|it| it.call.request).any(|at| usual.is_awaited(&trace.requests[at]));
        (!is_awaited, Reverse(commits(calls, &cause.route)), Reverse(usual.reads_after(cause)))
    });
    tasks
}

/// The first call on each link that a request makes by itself. Holding it shows whether its client has a timeout.
fn silenced<'a>(tasks: &[Vec<&'a Traced>], regular: &BTreeSet<&Point>) -> BTreeSet<&'a Point> {
    let mut calls = Vec::from_iter(tasks.iter().flatten());
    calls.retain(|it| it.point.request.is_some() && regular.contains(&it.point));
    sort_by_key(&mut calls, |it| it.task);
    let mut by_link = BTreeMap::new();
    for call in calls {
        by_link.entry([&call.point.caller, &call.point.callee]).or_insert(&call.point);
    }
    by_link.into_values().collect()
}

/// Counts a key, and returns how often it was counted before.
fn count<K: Ord>(counts: &mut BTreeMap<K, u32>, key: K) -> u32 {
    *counts.entry(key).and_modify(|count| *count += 1).or_default()
}

/// Each fault at each call that is also among the `regular` ones, in order, with its subject.
fn ranked<'a>(
    usual: &Baseline,
    trace: &'a Trace,
    regular: &BTreeSet<&Point>,
    seed: u64,
) -> impl Iterator<Item = (&'a Traced, CallFault, String)> {
    let tasks = tasks(usual, trace, seed);
    let silenced = silenced(&tasks, regular);
    let mut turns = BTreeMap::new();
    let mut places = BTreeMap::new();
    let mut all = Vec::new();
    for calls in &tasks {
        let first = calls[0];
        let subject = trace.subject(first);
        let kind_of_job = first.is_in_job().then(|| first.kind());
        // Taking a job is a step of it.
        let has_steps =
            commits(calls, &trace.requests[first.cause].route) + usize::from(first.is_in_job()) > 1;
        let is_passed_on = !first.is_leaf && calls[1..].iter().all(|it| it.call.parent.is_some());
        let first_commit = calls.iter().position(|it| it.is_leaf && it.has_written()).unwrap_or(calls.len());
        let mut repeats = BTreeMap::new();
        for (at, call) in calls.iter().enumerate().filter(|(_, it)| regular.contains(&it.point)) {
            let repeat = count(&mut repeats, call.kind());
            // The last turn before another service is called is most likely a commit.
            let later_turns =
                calls[at + 1..].iter().take(TURNS_MAX).take_while(|it| it.kind() == call.kind());
            let distance = if call.access() == Access::Unknown { later_turns.count() as u32 } else { repeat };
            let is_step = has_steps && !(at == 0 && is_passed_on);
            let is_counted_globally = call.point.request.is_none();
            // A lookup that finds something and one that does not lead to different code.
            let answer = call.call.answer.map(|answer| (answer.is_error, answer.size == 0));
            let mut faults = faults(call, is_step, at > first_commit || call.is_in_job());
            faults.extend(silenced.contains(&call.point).then_some((CallFault::Silence, SILENCE_RANK)));
            for (fault, rank) in faults {
                let class = (subject.clone(), call.kind(), is_counted_globally, answer, fault, repeat);
                let rank = rank + count(&mut turns, class) + RANKS_PER_REPEAT * distance;
                // Within a rank, the routes and the kinds of job take turns.
                let place = count(&mut places, (rank, subject.clone(), kind_of_job, is_counted_globally));
                all.push(((rank, place), *call, fault, subject.clone()));
            }
        }
    }
    sort_by_key(&mut all, |(rank, ..)| *rank);
    all.into_iter().map(|(_, call, fault, subject)| (call, fault, subject))
}

/// How often a request or job commits. All turns on one link count as one commit, and in a read as none.
fn commits(calls: &[&Traced], route: &str) -> usize {
    let written = calls.iter().filter(|it| it.is_leaf && it.has_written());
    let (writes, turns): (Vec<&Traced>, Vec<_>) = written.partition(|it| it.access() == Access::Write);
    let links = BTreeSet::from_iter(turns.into_iter().filter(|_| !is_read_route(route)).map(Traced::kind));
    writes.len() + links.len()
}

/// The faults that differ at this call, each with its rank. Slow ones come later. `is_step`: whether it is in a request or
/// job with several steps. `follows_step`: whether one of them is done by then.
fn faults(call: &Traced, is_step: bool, follows_step: bool) -> Vec<(CallFault, u32)> {
    // Where requests overlap, a delay shows what they do to each other, and an error shows nothing new.
    let overlaps = !call.is_in_job() && call.point.request.is_none();
    let base = if is_step { u32::from(overlaps) } else { 2 };
    let is_write = call.access() > Access::Read;
    let hold = match call.task {
        _ if overlaps && call.is_leaf && is_write => 0,
        _ if overlaps && call.is_leaf => 7,
        Task::Job(_) if is_write => 6,
        _ => base + if is_write { 8 } else { 14 },
    };
    let fail = if is_step && follows_step { base + u32::from(!call.access().may_commit()) } else { 2 };
    let before = [(CallFault::Fail, fail), (CallFault::Hold, hold)];
    // After the first step of a request, a lost response is much like a failure of the next call.
    let lose = base + u32::from(is_step && follows_step && !call.is_in_job());
    let after = [(CallFault::LoseResponse, lose), (CallFault::KillCaller, 2 * base + 3)];
    match call.access() {
        Access::Delivery => after.map(|(fault, rank)| (fault, rank + 1)).to_vec(),
        // The callee keeps nothing of these, so a later fault is like a failure, or like a kill after the last write.
        Access::Read | Access::Uncommitted => before.to_vec(),
        Access::Unknown | Access::Write => [after, before].concat(),
    }
}

#[cfg(test)]
mod tests;
