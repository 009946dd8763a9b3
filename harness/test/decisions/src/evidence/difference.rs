//! Judges a failed repetition by its first difference from the repetitions without faults.
//!
//! A difference either excuses a failure (an answer was refused, missing or late), or it does not (an answer had other
//! content, or the suite left out a request). What comes after the first may follow from it, so it decides nothing. It can
//! only keep a suspicion from being proved. Traffic that behaves as it does without faults is no difference.

use std::collections::BTreeMap;

use ordeal_core::internal::suite::{Call, Difference, InconclusiveReason};

use crate::baseline::{Baseline, Series};
use crate::observation::Ran;
use crate::observation::output::has_failed_assertion;
use crate::observation::request::{Moment, Request};

/// A read that takes this long may use up the time for which a test polls, so that it polls only once. The second limit
/// is for a route on which the suite was seen to poll.
const SLOW_MS: u64 = 1_000;
const SLOW_POLL_MS: u64 = 200;
/// Stale connections do not explain more attempts without an answer.
const ATTEMPTS_MAX: u32 = 10;

/// What a failure means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Excused(InconclusiveReason),
    /// A request was refused after the healing. That is excused if it ends with the recovery.
    Refused(Difference),
    Suspect(Suspicion),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Suspicion {
    /// `None` if the answers differ only where they vary anyway.
    pub(crate) difference: Option<Difference>,
    /// The call after which the suite had failed, if that is known. Later faults are not needed.
    pub(crate) until: Option<Call>,
    /// Whether nothing but an answer can have made the suite fail.
    pub(crate) is_provable: bool,
}

struct Excuse {
    at: Moment,
    cause: Cause,
}

pub(crate) fn first_difference(usual: &Baseline, ran: &Ran) -> Cause {
    let all = usual.series(&ran.requests);
    let on_course = usual.on_course(&all);
    let of_requests = refusals(usual, ran).into_iter().chain(delays(usual, ran, &all)).min_by_key(|it| it.at);
    let of_connections = ran.connections.iter().filter_map(|connection| {
        let at = connection.trouble(&usual.habits, ran.struck_ms)?;
        Some(Excuse { at, cause: Cause::Excused(InconclusiveReason::Connection { port: connection.port }) })
    });
    let has_all_answers = of_requests.is_none() && ran.requests_left_out == 0 && ran.exit_code.is_some();
    // While the suite waits for an answer of HTTP, other exchanges are heartbeats and subscriptions.
    let (in_background, of_connections): (Vec<Excuse>, Vec<_>) = of_connections.partition(|excuse| {
        let is_waiting = |it: &Request| !it.is_stream() && it.start() < excuse.at && excuse.at < it.end();
        !usual.is_parallel && ran.requests.iter().any(is_waiting)
    });
    let excuse = of_connections.into_iter().chain(of_requests).min_by_key(|it| it.at);
    let is_first = |at: Moment| excuse.as_ref().is_none_or(|excuse| at < excuse.at);
    let is_asserted = has_failed_assertion(&ran.output);

    let mut answered = all[..on_course].iter().filter(|series| {
        let last = series.last();
        !last.is_unanswered() && last.end().ms >= ran.struck_ms && is_first(last.end())
    });
    if let Some(difference) =
        answered.clone().find_map(|series| usual.difference(&series.call, series.last()))
    {
        // The suite may not care about a field, and fail over something later.
        let is_drastic = difference.usual.status / 100 != difference.got.status / 100;
        let is_provable = is_drastic
            || (has_all_answers
                && (is_asserted || (excuse.is_none() && in_background.is_empty() && !is_hidden(ran))));
        let until = excuse.as_ref().and(answered.next_back()).map(|series| series.call.clone());
        return Cause::Suspect(Suspicion { difference: Some(difference), until, is_provable });
    }
    if let Some(first) = in_background.into_iter().find(|it| is_first(it.at)) {
        return first.cause;
    }
    // A client may take the end of an idle connection for an error, but no assertion fails over that.
    let dropped = ran.connections.iter().find(|it| it.is_dropped(&usual.habits) && !is_asserted);
    if let (Some(connection), None) = (dropped, &excuse) {
        return Cause::Excused(InconclusiveReason::Connection { port: connection.port });
    }
    let has_failed_before =
        dropped.is_none() && all.get(on_course).is_some_and(|next| is_first(next.requests[0].end()));
    match excuse {
        Some(excuse) if !has_failed_before => excuse.cause,
        _ => Cause::Suspect(Suspicion {
            difference: None,
            until: all[..on_course].last().filter(|_| excuse.is_some()).map(|series| series.call.clone()),
            is_provable: has_all_answers && excuse.is_none() && !is_hidden(ran),
        }),
    }
}

/// Whether the suite has got answers after the first fault that Ordeal cannot read. They may be refusals.
fn is_hidden(ran: &Ran) -> bool {
    ran.connections.iter().any(|it| it.active_ms >= ran.struck_ms)
        || ran.requests.iter().any(|it| it.body().is_none() && it.end().ms >= ran.struck_ms)
}

/// The requests that were refused or got no answer, beyond the errors that the suite provokes itself.
pub(crate) fn unanswered<'a>(usual: &Baseline, requests: &'a [Request]) -> Vec<(Call, &'a Request)> {
    let mut counts = BTreeMap::<_, usize>::new();
    let mut found = Vec::new();
    let all = usual.series(requests);
    let on_course = all.get(usual.on_course(&all)).map_or(requests.len(), |next| next.requests[0].place);
    for (call, request) in usual.named(requests).into_iter().filter(|(_, it)| it.is_unanswered()) {
        let count = counts.entry((call.route.clone(), request.form())).or_default();
        *count += 1;
        let is_usual = *count <= usual.errors(&call.route, request.form())
            && usual
                .patterns(&call, found.is_empty() && request.place < on_course)
                .any(|pattern| pattern.allows(request));
        if !is_usual {
            found.push((call, request));
        }
    }
    found
}

fn refusals(usual: &Baseline, ran: &Ran) -> Vec<Excuse> {
    let mut excuses = Vec::new();
    for (call, request) in usual.named(&ran.requests) {
        if let Some(status) = request.status.filter(|_| request.is_refused_retry())
            && !usual.patterns(&call, true).any(|pattern| pattern.allows(request))
        {
            excuses.push(Excuse {
                at: request.start(),
                cause: Cause::Excused(InconclusiveReason::RetryRefused { call, status }),
            });
        }
    }
    for (call, request) in unanswered(usual, &ran.requests) {
        let is_healed = !ran.struck.is_empty() && !request.has_met_fault && request.sent_ms >= ran.struck_ms;
        let status = request.status.filter(|_| request.reply.is_some());
        let cause = match usual.difference(&call, request).filter(|_| is_healed && status.is_some()) {
            Some(difference) => Cause::Refused(difference),
            // The healed stack has taken it again and again, and never answered.
            None if is_healed
                && status.is_none()
                && request.attempts > ATTEMPTS_MAX
                && !request.is_abandoned =>
            {
                Cause::Suspect(Suspicion::default())
            }
            None => Cause::Excused(InconclusiveReason::Unanswered { call, status }),
        };
        excuses.push(Excuse { at: request.start(), cause });
    }
    excuses
}

fn delays(usual: &Baseline, ran: &Ran, all: &[Series<'_>]) -> Vec<Excuse> {
    let repeated = usual.repeated(&ran.requests);
    let given_up = repeated.iter().filter(|series| has_given_up(usual, series));
    let late = all.iter().filter(|series| !series.last().is_stream() && may_be_late(usual, series));
    let polls = given_up.chain(late).map(|series| (series, series.requests[0].start()));
    // A stream may be open beside other tests, so only its end tells when the suite has given it up.
    let streams = all.iter().filter(|series| {
        let stream = series.last();
        stream.is_stream()
            && stream.took_ms() >= 2 * usual.took_ms(&series.call) + SLOW_POLL_MS
            && stream.has_met_fault
    });
    polls
        .chain(streams.map(|series| (series, Moment { order: usize::MAX, ..series.last().end() })))
        .filter(|(series, _)| series.last().end().ms >= ran.struck_ms)
        .map(|(series, at)| Excuse {
            at,
            cause: Cause::Excused(InconclusiveReason::Polling { call: series.call.clone() }),
        })
        .collect()
}

/// Whether the suite has repeated a request more often than usual, and stopped without a change in the answer.
fn has_given_up(usual: &Baseline, series: &Series<'_>) -> bool {
    let most = usual.most.get(&series.call.route).copied().unwrap_or_default();
    // A test may send a write twice to see that it counts once.
    let harmless = if series.last().is_read() { 1 } else { 2 };
    // With a time in the body, no two answers are equal.
    let always_changes = series.requests.windows(2).all(|pair| !pair[0].has_same_answer(pair[1]));
    series.unchanged() > most.unchanged.max(harmless)
        || (always_changes
            && series.requests.len() > most.requests.max(2)
            && !usual.has_expected_answer(series))
}

/// Whether time has passed before an answer that is not the usual one: the suite has slept, or the read was slow.
fn may_be_late(usual: &Baseline, series: &Series<'_>) -> bool {
    let route = &series.call.route;
    let slow_ms = if usual.is_polled(route) { SLOW_POLL_MS } else { SLOW_MS };
    let is_slow = series.requests.iter().any(|request| request.is_read() && request.took_ms() >= slow_ms);
    let has_slept = series.follows_pause && usual.pauses_before(route);
    (is_slow || has_slept) && !usual.has_expected_answer(series)
}

#[cfg(test)]
mod tests;
