//! Chooses the calls for the diagram of a failure.

use ordeal_calls::Access;
use ordeal_core::suite::{Arrow, Sequence};

use crate::baseline::recording::Recording;
use crate::baseline::trace::{Task, Trace, TracedCall};
use crate::observation::Observation;

/// The most arrows before the call with the fault, and after it.
const AROUND_MAX: usize = 20;

/// The calls of the request or job in which a fault has hit a call; `None` if none was hit.
pub(super) fn around_fault(recording: &Recording, observed: &Observation) -> Option<Sequence> {
    let trace = Trace::of(&recording.baseline, observed);
    let hit = trace.hit_call()?;
    let made = Vec::from_iter(trace.calls.iter().filter(|call| is_shown_with(call, hit, observed)));
    let mut shown = arrows(made.iter().copied());
    let at = shown.iter().position(|arrow| arrow.fault.is_some())?;
    shown.truncate(at + AROUND_MAX);
    // The first arrow stays, because it says who does a job.
    shown.drain(1..at.saturating_sub(AROUND_MAX).max(1));
    for expected in later_commits(&recording.traces[1], hit) {
        let was_made = made.iter().any(|call| call.kind() == expected.kind());
        let missing = Arrow { times: 0, is_committed: false, ..arrow(expected) };
        if !was_made && !shown.contains(&missing) {
            shown.push(missing);
        }
    }
    let (calls, job) = if hit.is_in_job() {
        let of_request = trace.calls.iter().filter(|call| call.task == Task::Request(hit.cause));
        (arrows(of_request.take(AROUND_MAX)), shown)
    } else {
        (shown, Vec::new())
    };
    let request = &observed.requests[hit.cause];
    Some(Sequence {
        route: trace.requests[hit.cause].route.clone(),
        service: recording.services.names.get(request.node)?.clone(),
        status: if request.is_hit { request.first_status } else { request.status },
        job,
        calls,
    })
}

fn is_shown_with(call: &TracedCall, hit: &TracedCall, observed: &Observation) -> bool {
    let request = &observed.requests[hit.cause];
    if hit.is_in_job() {
        // The job is shown with the attempts that follow it.
        call.task >= hit.task && call.cause == hit.cause
    } else if hit.point.request.is_none() {
        // Where requests overlap, the call may belong to any of them.
        !call.is_in_job() && observed.requests[call.cause].overlaps(request)
    } else {
        let began_ms = call.call.began_ms;
        let is_of_retry =
            request.attempts != 1 && began_ms >= request.sent_ms && began_ms > hit.call.began_ms;
        call.task == hit.task && !is_of_retry
    }
}

/// The commits that the request or job makes without faults, from this call on.
fn later_commits<'a>(without_faults: &'a Trace, hit: &TracedCall) -> Vec<&'a TracedCall> {
    let Some(same) = without_faults.find(&hit.point) else { return Vec::new() };
    let later = without_faults.calls.iter().skip_while(|call| call.point != hit.point);
    later.filter(|call| call.task == same.task && call.is_commit()).take(AROUND_MAX).collect()
}

/// Equal calls in a row share one arrow.
fn arrows<'a>(made: impl Iterator<Item = &'a TracedCall>) -> Vec<Arrow> {
    let mut arrows = Vec::<Arrow>::new();
    for call in made {
        match arrows.last_mut() {
            Some(last) if *last == (Arrow { times: last.times, ..arrow(call) }) => last.times += 1,
            _ => arrows.push(arrow(call)),
        }
    }
    arrows
}

fn arrow(call: &TracedCall) -> Arrow {
    let [caller, callee, label] = call.kind().map(str::to_owned);
    Arrow {
        caller,
        callee,
        label,
        times: 1,
        is_committed: call.is_commit() && call.access() == Access::Write,
        is_delivery: call.access() == Access::Delivery,
        fault: call.call.fault,
    }
}
