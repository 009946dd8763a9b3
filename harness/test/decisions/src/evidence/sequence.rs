//! Chooses the calls for the diagram of a failure.

use ordeal_core::internal::suite::{Arrow, Sequence};

use crate::baseline::trace::{Task, Trace, Traced};
use crate::observation::Ran;
use crate::observation::service_call::Access;

/// The most arrows before the struck call, and after it.
const AROUND_MAX: usize = 20;

/// `baseline`: a repetition without faults. `services`: that of each node.
pub(crate) fn of(trace: &Trace, baseline: &Trace, ran: &Ran, services: &[String]) -> Option<Sequence> {
    let struck = trace.struck()?;
    let request = &ran.requests[struck.cause];
    let is_shown = |it: &&Traced| {
        if struck.is_in_job() {
            // With the attempts that follow.
            it.task >= struck.task && it.cause == struck.cause
        } else if struck.point.request.is_none() {
            !it.is_in_job() && ran.requests[it.cause].overlaps(request)
        } else {
            it.task == struck.task
                && (request.attempts == 1
                    || it.call.began_ms < request.sent_ms
                    || it.call.began_ms <= struck.call.began_ms)
        }
    };
    let made = Vec::from_iter(trace.calls.iter().filter(is_shown));
    let mut calls = arrows(made.iter().copied());
    let at = calls.iter().position(|it| it.fault.is_some())?;
    calls.truncate(at + AROUND_MAX);
    // The first says who does a job.
    calls.drain(1..at.saturating_sub(AROUND_MAX).max(1));
    let task = baseline.find(&struck.point).map(|it| it.task);
    let later =
        baseline.calls.iter().skip_while(|it| it.point != struck.point).filter(|it| Some(it.task) == task);
    for missing in later.filter(|it| it.is_leaf && it.has_written()).take(AROUND_MAX) {
        let unmade = Arrow { times: 0, is_committed: false, ..arrow(missing) };
        if made.iter().all(|it| it.kind() != missing.kind()) && !calls.contains(&unmade) {
            calls.push(unmade);
        }
    }
    let mut job = Vec::new();
    if struck.is_in_job() {
        let of_request = trace.calls.iter().filter(|it| it.task == Task::Request(struck.cause));
        job = std::mem::replace(&mut calls, arrows(of_request.take(AROUND_MAX)));
    }
    Some(Sequence {
        route: trace.requests[struck.cause].route.clone(),
        service: services.get(request.node)?.clone(),
        status: if request.is_struck { request.first_status } else { request.status },
        job,
        calls,
    })
}

/// Equal calls in a row share one.
fn arrows<'a>(made: impl Iterator<Item = &'a Traced>) -> Vec<Arrow> {
    let mut calls = Vec::<Arrow>::new();
    for call in made {
        match calls.last_mut() {
            Some(last) if *last == (Arrow { times: last.times, ..arrow(call) }) => last.times += 1,
            _ => calls.push(arrow(call)),
        }
    }
    calls
}

fn arrow(call: &Traced) -> Arrow {
    let [caller, callee, label] = call.kind().map(str::to_owned);
    Arrow {
        caller,
        callee,
        label,
        times: 1,
        is_committed: call.is_leaf && call.access() == Access::Write && call.call.has_succeeded(),
        is_delivery: call.access() == Access::Delivery,
        fault: call.call.fault,
    }
}
