//! The calls of one repetition with their names, grouped by the request or job that makes them.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_calls::Access;
use ordeal_core::suite::{Call, Point, TURN};

use super::Baseline;
use crate::counter::Counter;
use crate::observation::Observation;
use crate::observation::request::{Request, is_read_route};
use crate::observation::service_call::ServiceCall;

/// What makes calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Task {
    /// The request of the suite at this place.
    Request(usize),
    /// The job whose first call is at this place.
    Job(usize),
}

/// The job at which a service works. Without deliveries, each write of the suite begins a new one.
#[derive(Clone, Copy)]
struct CurrentJob {
    task: Task,
    cause: usize,
    is_delivered: bool,
}

/// A call that the suite has caused.
#[derive(Clone, Debug)]
pub(crate) struct TracedCall {
    pub(crate) point: Point,
    pub(crate) call: ServiceCall,
    pub(crate) task: Task,
    /// The place of its request. For a job, that of the last write before it.
    pub(crate) cause: usize,
    /// Whether its callee makes no calls for it.
    pub(crate) is_leaf: bool,
}

impl TracedCall {
    pub(crate) fn access(&self) -> Access {
        self.call.label.access
    }

    /// Whether it is in a protocol that Ordeal cannot read.
    fn is_message(&self) -> bool {
        self.point.label == TURN
    }

    pub(crate) fn is_in_job(&self) -> bool {
        matches!(self.task, Task::Job(_))
    }

    /// Whether it is a write that has taken effect.
    pub(crate) fn has_written(&self) -> bool {
        self.access().may_commit() && self.call.has_succeeded()
    }

    /// Whether it is such a write, which its callee has not merely passed on.
    pub(crate) fn is_commit(&self) -> bool {
        self.is_leaf && self.has_written()
    }

    /// What it has in common with the same call in other requests.
    pub(crate) fn kind(&self) -> [&str; 3] {
        [&self.point.caller, &self.point.callee, &self.point.label]
    }
}

/// How the writes of a repetition with a fault compare with those without. If none is missing, the stack has done its
/// work, and nothing is merely late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteBalance {
    /// A write was not made that follows the call with the fault in the baseline.
    Missing,
    Repeated,
    Even,
    /// A job may have been late, or have an effect without a call, and a new connection adds turns.
    Unclear,
}

#[derive(Clone, Debug)]
pub(crate) struct Trace {
    pub(crate) calls: Vec<TracedCall>,
    /// The names of the requests, by place.
    pub(crate) requests: Vec<Call>,
    /// When they ended.
    ends_ms: Vec<u64>,
}

impl Trace {
    pub(crate) fn of(baseline: &Baseline, observed: &Observation) -> Self {
        Trace::of_traffic(baseline, &observed.requests, &observed.calls)
    }

    /// The same for a repetition that may still be going on.
    pub(crate) fn of_traffic(baseline: &Baseline, sent: &[Request], calls: &[ServiceCall]) -> Self {
        let requests = Vec::from_iter(baseline.named(sent).into_iter().map(|(call, _)| call));
        let mut namer = baseline.call_namer();
        let mut calls_by_place = BTreeMap::<usize, TracedCall>::new();
        let mut jobs_by_service = BTreeMap::new();
        for (place, call) in calls.iter().enumerate() {
            let Some(request) = call.request else { continue };
            let Some(point) = namer.next(call, &requests) else { continue };
            let is_delivery = namer.is_delivery(call, &requests);
            let is_in_job = namer.is_in_job(call, &requests);
            let (task, cause) = match call.parent.and_then(|parent| calls_by_place.get_mut(&parent)) {
                Some(parent) if parent.is_in_job() == is_in_job => {
                    parent.is_leaf = false;
                    (parent.task, parent.cause)
                }
                _ if is_in_job => {
                    let last_write = sent[..=request].iter().rposition(|earlier| !earlier.is_read());
                    let cause = last_write.unwrap_or(request);
                    let new = CurrentJob { task: Task::Job(place), cause, is_delivered: is_delivery };
                    let job = jobs_by_service.entry(&call.caller).or_insert(new);
                    let follows_new_write = job.cause != cause;
                    if is_delivery || (follows_new_write && !job.is_delivered) {
                        *job = new;
                    }
                    (job.task, job.cause)
                }
                _ => (Task::Request(request), request),
            };
            let mut call = call.clone();
            if is_delivery {
                call.label.access = Access::Delivery;
            } else if is_in_job && call.label.is_blocking_pop {
                call.label.access = Access::Read;
            }
            calls_by_place.insert(place, TracedCall { point, call, task, cause, is_leaf: true });
        }
        Trace {
            calls: calls_by_place.into_values().collect(),
            requests,
            ends_ms: sent.iter().map(|request| request.end().ms).collect(),
        }
    }

    /// The first call that a fault has hit.
    pub(crate) fn hit_call(&self) -> Option<&TracedCall> {
        self.calls.iter().find(|traced| traced.call.fault.is_some())
    }

    pub(crate) fn find(&self, point: &Point) -> Option<&TracedCall> {
        self.calls.iter().find(|call| call.point == *point)
    }

    pub(crate) fn points(&self) -> BTreeSet<&Point> {
        self.calls.iter().map(|call| &call.point).collect()
    }

    /// What violations at this call have in common: the route of its request, or the service that does its job.
    pub(crate) fn subject(&self, call: &TracedCall) -> String {
        if call.is_in_job() {
            let first = self.calls.iter().find(|other| other.task == call.task).unwrap_or(call);
            job_of(&first.point.caller)
        } else {
            self.requests[call.cause].route.clone()
        }
    }

    /// The calls until the end of this request; without one, all.
    fn until(&self, request: Option<&Call>) -> impl Iterator<Item = &TracedCall> {
        let place = self.requests.iter().rposition(|name| Some(name) == request);
        let end_ms = place.map_or(u64::MAX, |place| self.ends_ms[place]);
        self.calls.iter().filter(move |traced| traced.call.began_ms <= end_ms)
    }

    /// How many writes of each kind have taken effect until the end of this request.
    fn writes_until(&self, request: Option<&Call>) -> Counter<[&str; 3]> {
        self.until(request).filter(|call| call.has_written()).map(TracedCall::kind).collect()
    }

    /// Whether earlier writes of the suite, or jobs, have made fewer writes by the end of this request than without faults.
    pub(crate) fn lacks_writes_before(&self, without_faults: &[Trace; 2], request: &Call) -> bool {
        let made = self.writes_until(Some(request));
        let [first, second] = without_faults.each_ref().map(|trace| trace.earlier_writes(request));
        first.iter().any(|(kind, count)| made.get(kind) < count.min(second.get(kind)))
    }

    /// The writes on which the answer to this request may rest. What a read writes, such as a cache's entry, does not count.
    fn earlier_writes(&self, request: &Call) -> Counter<[&str; 3]> {
        let is_earlier = |call: &TracedCall| {
            let cause = &self.requests[call.cause];
            call.is_in_job() || (cause != request && !is_read_route(&cause.route))
        };
        let writes = self.until(Some(request)).filter(|call| call.has_written() && is_earlier(call));
        writes.map(TracedCall::kind).collect()
    }

    /// Compares the writes until the end of this request with those without faults; `None` if no call was hit.
    pub(crate) fn write_balance(
        &self,
        without_faults: &[Trace; 2],
        request: Option<&Call>,
    ) -> Option<WriteBalance> {
        let hit = self.hit_call()?;
        let made = self.writes_until(request);
        let expected = without_faults.each_ref().map(|trace| trace.writes_until(request));
        let is_missing = |call: &TracedCall| {
            expected.iter().all(|expected| made.get(&call.kind()) < expected.get(&call.kind()))
        };
        let is_repeated = |call: &TracedCall| {
            expected.iter().all(|expected| made.get(&call.kind()) > expected.get(&call.kind()))
        };

        let mut from_hit = without_faults[1].until(request).skip_while(|call| call.point != hit.point);
        let mut certain_writes =
            without_faults[1].until(request).filter(|call| call.access().may_commit() && !call.is_message());
        Some(if from_hit.any(is_missing) {
            WriteBalance::Missing
        } else if certain_writes.any(is_repeated) {
            WriteBalance::Repeated
        } else if hit.is_in_job() || hit.is_message() {
            WriteBalance::Unclear
        } else {
            WriteBalance::Even
        })
    }
}

/// The subject of the jobs of a service.
pub(crate) fn job_of(service: &str) -> String {
    format!("a job of {service}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::services::Services;
    use crate::testing::ran;

    #[test]
    fn a_blocking_pop_is_a_write_only_if_a_request_waits_for_it() {
        let mut observed = ran("POST /take 200; api>db BLPOP pool; worker>db BLPOP jobs");
        for call in &mut observed.calls {
            call.label.is_blocking_pop = true;
        }
        let mut baseline = Baseline::of(&observed, &observed);
        baseline.learn_calls(&[observed.clone(), observed.clone()], &Services::default());
        let accesses = Vec::from_iter(Trace::of(&baseline, &observed).calls.iter().map(TracedCall::access));
        assert_eq!(accesses, [Access::Write, Access::Read]);
    }
}
