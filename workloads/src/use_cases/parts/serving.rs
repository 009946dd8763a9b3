//! Availability: requests keep being served without some nodes, and during moves.
//!
//! `absences` and `moves` find the periods in which that is required, and sort their requests into streams, such as the
//! writes to one node. A stream breaks the requirement if none of its requests is served for longer than `serve-ms`, although
//! they keep coming. A period that ends while a stream is still unserved decides nothing.
//!
//! A plan without `serve-ms` has none of these rules.

pub(crate) mod absences;
pub(crate) mod derived;
pub(crate) mod moves;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::HashMap;
use std::ops::Range;

use ordeal_checkers::format::seconds;
use ordeal_core::rules::Rule;
use ordeal_core::text::count;
use ordeal_core::{
    Anomaly, AvailabilityRequirement, Disruption, ErrorKind, Event, EventKind, Message, Operation, Plan,
    Promise, RequestKind, Workload,
};

use crate::checking::report::{anomaly, ended_ns};
use crate::promises::{positive, stated};
use crate::use_cases::parts::refusals::request;

/// The name of the checker.
pub const SERVING: &str = ordeal_core::finding_names::SERVING;

pub(crate) const SERVE_MS: Promise = Promise {
    name: AvailabilityRequirement::PROMISE,
    about: "how long the remaining nodes may leave requests unserved when nodes are lost",
    default: "30000",
    check: positive,
};

/// A move needs no failure detector and no election, so it gets less time.
pub(crate) const SERVE_MS_IN_MOVES: Promise =
    Promise { about: "how long a move may hold up data that is not moving", default: "10000", ..SERVE_MS };

const NS_PER_MS: u64 = 1_000_000;
/// Fewer unserved requests may be bad luck, however far apart they are.
const UNSERVED_MIN: usize = 5;
/// A request that began this shortly before the end of its period had no time to be served.
const IN_FLIGHT_NS: u64 = 300 * NS_PER_MS;

/// The requirement with the time that the plan states, if it does.
pub(crate) fn requirement(
    plan: &Plan,
    during: Disruption,
    kinds: &[RequestKind<'_>],
) -> Option<AvailabilityRequirement> {
    Some(AvailabilityRequirement {
        within_ms: stated(plan, &SERVE_MS)?,
        ..AvailabilityRequirement::new(during, kinds)
    })
}

/// Whether a request for a lock may have ended like this because another client held it.
pub fn may_be_contended(completion: &Event) -> bool {
    let error = completion.error_kind();
    let is_refusal =
        completion.kind == EventKind::Fail && error != ErrorKind::NotSent && !error.is_of_client();
    is_refusal || error == ErrorKind::Timeout
}

/// A request that was served or not.
struct Request<'h> {
    op: Operation<'h>,
    kind: &'static str,
    is_served: bool,
    /// When it was first sent. The retry of an old write may be answered from memory.
    first_sent_ns: u64,
}

impl Request<'_> {
    /// Whether it was still open at this time, although it had had time to be served.
    fn hangs_at(&self, time_ns: u64) -> bool {
        ended_ns(&self.op) >= time_ns && self.op.invoke.time + IN_FLIGHT_NS < time_ns
    }
}

/// The requests that the requirement is about, in the order of their invocations.
fn requests<'h>(
    workload: &dyn Workload,
    requirement: &AvailabilityRequirement,
    operations: &[Operation<'h>],
    is_served: &dyn Fn(&Event) -> Option<bool>,
) -> Vec<Request<'h>> {
    let mut writes = HashMap::new();
    let judged = |op: &Operation<'h>| {
        let kind = requirement.kind_of(op.f())?;
        let mut first_sent_ns = op.invoke.time;
        let mutates = workload.mutates(op.f());
        // A transaction that only reads shows nothing about writes.
        if workload.is_write(op.f(), op.input()) != mutates {
            return None;
        }
        // Only the writes of use cases are unique, so that an equal one is a retry.
        if mutates && !requirement.is_derived {
            first_sent_ns = *writes.entry(request(op)).or_insert(first_sent_ns);
        }
        Some(Request { op: *op, kind, is_served: is_served(op.complete?)?, first_sent_ns })
    };
    operations.iter().filter_map(judged).collect()
}

/// What became of some requests that began in a period.
struct Stream<'h> {
    is_served: bool,
    /// Whether it was served in the end, or had no request that could have been.
    is_decided: bool,
    /// The gaps that outlast the limit.
    gaps: Vec<Gap<'h>>,
}

/// The unserved requests that began between two successes.
struct Gap<'h> {
    first: Operation<'h>,
    /// The first that proves the violation. The anomaly cites no later one, so that no later stall puts it in doubt.
    overdue: Operation<'h>,
    last: Operation<'h>,
    requests: usize,
    follows_success: bool,
}

impl<'h> Stream<'h> {
    fn of(requests: &[&Request<'h>], period: &Range<u64>, limit_ms: u64) -> Self {
        let ended = || requests.iter().filter(|it| ended_ns(&it.op) < period.end);
        let successes = ended().filter(|it| it.is_served && it.first_sent_ns >= period.start);
        let mut served_ns = Vec::from_iter(successes.map(|it| ended_ns(&it.op)));
        served_ns.sort_unstable();
        let earlier_successes = |op: &Operation<'_>| served_ns.partition_point(|ns| *ns < op.invoke.time);
        let unserved = Vec::from_iter(ended().filter(|it| !it.is_served).map(|it| it.op));
        let gaps = unserved
            .chunk_by(|a, b| earlier_successes(a) == earlier_successes(b))
            .filter_map(|ops| Gap::of(ops, earlier_successes(&ops[0]) > 0, limit_ms));
        let is_served = !served_ns.is_empty();
        let ends_unserved = unserved.last().is_some_and(|op| earlier_successes(op) == served_ns.len());
        let is_decided = !ends_unserved && (is_served || !requests.iter().any(|it| it.hangs_at(period.end)));
        Stream { is_served, is_decided, gaps: gaps.collect() }
    }
}

impl<'h> Gap<'h> {
    /// The gap of these unserved requests, if it outlasts the limit.
    fn of(unserved: &[Operation<'h>], follows_success: bool, limit_ms: u64) -> Option<Self> {
        let (&first, &last) = unserved.first().zip(unserved.last())?;
        let is_overdue =
            |op: &&Operation<'_>| op.invoke.time.saturating_sub(first.invoke.time) > limit_ms * NS_PER_MS;
        let &overdue = unserved.iter().skip(UNSERVED_MIN - 1).find(is_overdue)?;
        Some(Gap { first, overdue, last, requests: unserved.len(), follows_success })
    }

    /// `what`: the requests, such as "writes to n2". `when`: the disruption, such as "while n1 was away".
    fn anomaly(&self, rule: &Rule, what: &str, when: &str, limit_ms: u64) -> Anomaly {
        let message = Message::new(format!(
            "No {what} were served for {} {when}.",
            seconds(self.last.invoke.time - self.first.invoke.time)
        ))
        .and(format!(
            "The limit is {}, and {} failed in that time; a system that needs longer states it with \
                 `--promise {}=N`.",
            seconds(limit_ms * NS_PER_MS),
            count(self.requests, "request"),
            AvailabilityRequirement::PROMISE
        ));
        let mut found = anomaly(rule.anomalies[0], None, &[&self.first, &self.overdue], message)
            .marking(format!(
                "still not served after {}; the limit is {}",
                seconds(self.overdue.invoke.time - self.first.invoke.time),
                seconds(limit_ms * NS_PER_MS)
            ))
            .time_bound();
        let error = self.overdue.complete.and_then(|end| end.error.as_deref());
        if error.is_some_and(|error| ErrorKind::of(error).status().is_none()) {
            found
                .alternatives
                .push("If the system answers, but later than clients wait, raise `--op-timeout`.".into());
        }
        found
    }
}
