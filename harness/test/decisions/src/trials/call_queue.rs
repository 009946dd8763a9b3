//! Lists the faults at all calls between services, the most promising first.
//!
//! Only a request or job that commits more than once can be done in part, so these come first, with the writes of requests
//! that overlap. A kind of call in a kind of request gets its second turn only after others have had their first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ordeal_calls::Access;
use ordeal_campaign::FaultShare;
use ordeal_core::sorting::sort_by_key;
use ordeal_core::suite::{CallClasses, CallFault, Placement, Point, SuiteEvent};
use ordeal_core::{FaultStep, Rng};

use super::script::PlacedFault;
use crate::baseline::Baseline;
use crate::baseline::trace::{Task, Trace, TracedCall};
use crate::counter::Counter;
use crate::observation::request::{is_diagnostic, is_read_route};

/// For how long a call is held: beyond common timeouts and leases, and then beyond the longest common timeout.
const HOLD_MS: u64 = 6_000;
const SILENCE_MS: u64 = 35_000;
/// Turns that are further from the end of their series all have the same rank.
const TURNS_MAX: usize = 3;
/// The rank of a long hold. Lower ranks come first.
const SILENCE_RANK: u32 = 12;
/// What each like call before a call adds to its rank.
const RANKS_PER_REPEAT: u32 = 3;
/// By how many ranks a trial may overtake others in order to share the cost of running its test alone.
const OVERTAKEN_RANKS_MAX: u32 = 2;

struct CallTrial {
    fault: PlacedFault,
    /// See [`Trace::subject`].
    subject: String,
    /// `None` once it is postponed.
    rank: Option<u32>,
    class: usize,
    is_first_of_class: bool,
}

impl CallTrial {
    /// Whether it is not far longer than the time that is left.
    fn fits(&self, left_ms: u64) -> bool {
        self.fault.step.for_ms <= left_ms.max(HOLD_MS)
    }
}

#[derive(Default)]
pub(crate) struct CallQueue(VecDeque<CallTrial>);

/// An id that is the same in every run, and small enough to be exact in JSON.
fn stable_id(parts: impl serde::Serialize) -> u64 {
    Rng::fork(0, &serde_json::json!(parts).to_string()).next_u64() >> 16
}

/// The id of the call at which this fault is placed.
pub(crate) fn call_id(fault: &PlacedFault) -> u64 {
    stable_id(fault.placement.at_call().map(|(point, _)| point))
}

/// The id of this fault at its call.
pub(crate) fn trial_id(fault: &PlacedFault) -> u64 {
    stable_id((&fault.placement, &fault.step.fault))
}

impl CallQueue {
    /// Returns the trials that this worker has yet to make, and the event that counts its whole share. `steps_at` gives
    /// the ways in which this run may inject a fault at a call.
    pub(crate) fn new(
        baseline: &Baseline,
        traces: &[Trace; 2],
        share: &FaultShare,
        seed: u64,
        mut steps_at: impl FnMut(&Point, CallFault) -> Vec<FaultStep>,
    ) -> (Self, SuiteEvent) {
        let is_ours = |point: &Point| stable_id(point) % share.parts == share.part - 1;
        let in_first = traces[0].points();
        let mut trials = VecDeque::new();
        for ranked in ranked_faults(baseline, &traces[1], &in_first, seed) {
            if !is_ours(ranked.point) {
                continue;
            }
            let for_ms = match ranked.fault {
                CallFault::Hold => HOLD_MS,
                CallFault::Silence => SILENCE_MS,
                CallFault::LoseResponse | CallFault::Fail | CallFault::KillCaller => 1,
            };
            for step in steps_at(ranked.point, ranked.fault) {
                let placement =
                    Placement::AtCall { point: Box::new(ranked.point.clone()), fault: ranked.fault };
                let fault = PlacedFault { step: FaultStep { for_ms, ..step }, placement };
                trials.push_back(CallTrial {
                    fault,
                    subject: ranked.subject.clone(),
                    rank: Some(ranked.rank),
                    class: ranked.class,
                    is_first_of_class: ranked.is_first_of_class,
                });
            }
        }
        let in_second = traces[1].points();
        let event = SuiteEvent::Calls {
            calls: BTreeSet::from_iter(trials.iter().map(|trial| call_id(&trial.fault))).len() as u64,
            trials: trials.len() as u64,
            irregular: in_first.symmetric_difference(&in_second).filter(|point| is_ours(point)).count()
                as u64,
        };
        trials.retain(|trial| !share.tried.contains(&trial_id(&trial.fault)));
        (CallQueue(trials), event)
    }

    /// The next fault that is not far longer than the time that is left.
    pub(crate) fn next(&mut self, left_ms: u64) -> Option<PlacedFault> {
        let index = self.0.iter().position(|trial| trial.fits(left_ms))?;
        self.0.remove(index).map(|trial| trial.fault)
    }

    /// Puts off the other faults in a request or job that is known to fail, or whose tests cannot be read.
    pub(crate) fn postpone(&mut self, subject: &str) {
        sort_by_key(self.0.make_contiguous(), |trial| trial.subject == subject);
        for trial in self.0.iter_mut().filter(|trial| trial.subject == subject) {
            trial.rank = None;
        }
    }

    /// Moves a trial at one of these points to the front, if it is nearly as promising as the one there.
    ///
    /// The first of a class is only overtaken by the first of another. The later ones of a class are alike, so they may
    /// change places.
    pub(crate) fn bring_forward(&mut self, is_preferred: impl Fn(&Point) -> bool) {
        let trials = self.0.make_contiguous();
        let Some(best) = trials.iter().filter_map(|trial| trial.rank).min() else { return };
        let is_near = |trial: &&CallTrial| trial.rank.is_some_and(|rank| rank <= best + OVERTAKEN_RANKS_MAX);
        let is_preferred =
            |trial: &CallTrial| trial.fault.placement.at_call().is_some_and(|(point, _)| is_preferred(point));
        let mut follows_a_first = false;
        for place in 0..trials.iter().take_while(is_near).count() {
            let trial = &trials[place];
            let is_alike = |other: &CallTrial| other.class == trial.class && !other.is_first_of_class;
            let found = if trial.is_first_of_class {
                follows_a_first = true;
                is_preferred(trial).then_some(place)
            } else if follows_a_first {
                None
            } else {
                (place..trials.len()).find(|other| is_alike(&trials[*other]) && is_preferred(&trials[*other]))
            };
            if let Some(other) = found {
                // The trial that gives up its place takes the other's rank with that.
                trials[place].rank = trials[other].rank;
                trials.swap(place, other);
                trials[..=place].rotate_right(1);
                return;
            }
        }
    }

    /// The classes of the calls at which trials are left; `None` if there are none.
    pub(crate) fn classes(&self) -> Option<CallClasses> {
        let mut all = CallClasses::default();
        for CallTrial { fault, subject, .. } in &self.0 {
            let (point, _) = fault.placement.at_call()?;
            let class = stable_id((subject, &point.caller, &point.callee, &point.label));
            all.classes.entry(class).or_default().insert(call_id(fault));
            if fault.step.for_ms > HOLD_MS {
                all.long_trials.insert(trial_id(fault), fault.step.for_ms);
            }
        }
        if all.classes.is_empty() { None } else { Some(all) }
    }
}

/// A fault at a call, with its place in the order.
struct RankedFault<'a> {
    point: &'a Point,
    fault: CallFault,
    subject: String,
    rank: u32,
    /// The same fault at the same kind of call in the same kind of request has the same number.
    class: usize,
    is_first_of_class: bool,
    /// Within a rank, the routes and the kinds of job take turns.
    round: u32,
}

/// Where a call stands among the commits of its request or job.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// There is only one step, or the call only passes the request on. A fault there cannot split anything.
    Indivisible,
    /// There are several steps, and none is done yet.
    BeforeFirstStep,
    /// There are several steps, and one is done.
    BetweenSteps,
}

/// Each fault at each call that is also among the `regular` ones, in order.
fn ranked_faults<'a>(
    baseline: &Baseline,
    trace: &'a Trace,
    regular: &BTreeSet<&Point>,
    seed: u64,
) -> Vec<RankedFault<'a>> {
    let tasks = calls_by_task(baseline, trace, seed);
    let silenced = first_calls_on_links(&tasks, regular);
    let mut classes = Counter::default();
    let mut class_numbers = BTreeMap::new();
    let mut rounds = Counter::default();
    let mut ranked = Vec::new();
    for calls in &tasks {
        let first = calls[0];
        let subject = trace.subject(first);
        let kind_of_job = first.is_in_job().then(|| first.kind());
        let stages = stages(calls, &trace.requests[first.cause].route);
        let mut kinds = Counter::default();
        for (index, &call) in calls.iter().enumerate().filter(|(_, call)| regular.contains(&call.point)) {
            let repeats = kinds.add(call.kind());
            let distance = if call.access() == Access::Unknown {
                // The last turn before another service is called is most likely a commit.
                let later = calls[index + 1..].iter().take(TURNS_MAX);
                later.take_while(|next| next.kind() == call.kind()).count() as u32
            } else {
                repeats
            };
            let is_counted_from_start = call.point.request.is_none();
            // A lookup that finds something and one that does not lead to different code.
            let answer = call.call.answer.map(|answer| (answer.is_error, answer.size == 0));
            let mut faults = distinct_faults(call, stages[index]);
            if silenced.contains(&call.point) {
                faults.push((CallFault::Silence, SILENCE_RANK));
            }
            for (fault, own_rank) in faults {
                let class = (subject.clone(), call.kind(), is_counted_from_start, answer, fault, repeats);
                let earlier_in_class = classes.add(class.clone());
                let class = *class_numbers.entry(class).or_insert(ranked.len());
                let rank = own_rank + earlier_in_class + RANKS_PER_REPEAT * distance;
                let round = rounds.add((rank, subject.clone(), kind_of_job, is_counted_from_start));
                ranked.push(RankedFault {
                    point: &call.point,
                    fault,
                    subject: subject.clone(),
                    rank,
                    class,
                    is_first_of_class: earlier_in_class == 0,
                    round,
                });
            }
        }
    }
    sort_by_key(&mut ranked, |fault| (fault.rank, fault.round));
    ranked
}

/// The calls of each request and job, first those at whose effect a test is likely to look.
fn calls_by_task<'a>(baseline: &Baseline, trace: &'a Trace, seed: u64) -> Vec<Vec<&'a TracedCall>> {
    let mut tasks = BTreeMap::<Task, Vec<&TracedCall>>::new();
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
        let mut open_requests = calls.iter().filter_map(|call| call.call.request);
        let is_awaited = open_requests.any(|place| baseline.is_awaited(&trace.requests[place]));
        (!is_awaited, Reverse(commits(calls, &cause.route)), Reverse(baseline.reads_after(cause)))
    });
    tasks
}

/// The first call on each link that a request makes by itself. Holding it shows whether its client has a timeout.
fn first_calls_on_links<'a>(
    tasks: &[Vec<&'a TracedCall>],
    regular: &BTreeSet<&Point>,
) -> BTreeSet<&'a Point> {
    let mut calls = Vec::from_iter(tasks.iter().flatten());
    calls.retain(|call| call.point.request.is_some() && regular.contains(&call.point));
    sort_by_key(&mut calls, |call| call.task);
    let mut by_link = BTreeMap::new();
    for call in calls {
        by_link.entry([&call.point.caller, &call.point.callee]).or_insert(&call.point);
    }
    by_link.into_values().collect()
}

/// The stage of each call of one request or job.
fn stages(calls: &[&TracedCall], route: &str) -> Vec<Stage> {
    let first = calls[0];
    // Taking a job is a step of it.
    let steps = commits(calls, route) + usize::from(first.is_in_job());
    let is_passed_on = !first.is_leaf && calls[1..].iter().all(|call| call.call.parent.is_some());
    let first_commit = calls.iter().position(|call| call.is_commit()).unwrap_or(calls.len());
    let stage = |(index, call): (usize, &&TracedCall)| {
        if steps <= 1 || (index == 0 && is_passed_on) {
            Stage::Indivisible
        } else if index > first_commit || call.is_in_job() {
            Stage::BetweenSteps
        } else {
            Stage::BeforeFirstStep
        }
    };
    calls.iter().enumerate().map(stage).collect()
}

/// How often a request or job commits. All turns on one link count as one commit, and in a read as none.
fn commits(calls: &[&TracedCall], route: &str) -> usize {
    let mut writes = 0;
    let mut links_with_turns = BTreeSet::new();
    for call in calls.iter().filter(|call| call.is_commit()) {
        if call.access() == Access::Write {
            writes += 1;
        } else if !is_read_route(route) {
            links_with_turns.insert(call.kind());
        }
    }
    writes + links_with_turns.len()
}

/// The faults that have different effects at this call, each with its rank. Slow ones come later.
fn distinct_faults(call: &TracedCall, stage: Stage) -> Vec<(CallFault, u32)> {
    // Where requests overlap, a delay shows what they do to each other, and an error shows nothing new.
    let overlaps = !call.is_in_job() && call.point.request.is_none();
    let base = match stage {
        Stage::Indivisible => 2,
        _ if overlaps => 1,
        _ => 0,
    };
    let is_write = call.access() > Access::Read;
    let hold = match call.task {
        _ if overlaps && call.is_leaf && is_write => 0,
        _ if overlaps && call.is_leaf => 7,
        Task::Job(_) if is_write => 6,
        _ if is_write => base + 8,
        _ => base + 14,
    };
    let fail = match stage {
        Stage::BetweenSteps if call.access().may_commit() => base,
        Stage::BetweenSteps => base + 1,
        Stage::Indivisible | Stage::BeforeFirstStep => 2,
    };
    // After the first step of a request, a lost response is much like a failure of the next call.
    let lose = if stage == Stage::BetweenSteps && !call.is_in_job() { base + 1 } else { base };
    let before_callee = [(CallFault::Fail, fail), (CallFault::Hold, hold)];
    let after_callee = [(CallFault::LoseResponse, lose), (CallFault::KillCaller, 2 * base + 3)];
    match call.access() {
        Access::Delivery => after_callee.map(|(fault, rank)| (fault, rank + 1)).to_vec(),
        // The callee keeps nothing of these, so a later fault is like a failure, or like a kill after the last write.
        Access::Read | Access::Uncommitted => before_callee.to_vec(),
        Access::Unknown | Access::Write => [after_callee, before_callee].concat(),
    }
}

#[cfg(test)]
mod tests;
