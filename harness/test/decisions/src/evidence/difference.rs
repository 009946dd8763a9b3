//! Judges a failed repetition by its first difference from the repetitions without faults.
//!
//! A difference either excuses a failure (an answer was refused, missing or late), or it does not (an answer had other
//! content, or the suite left out a request). What comes after the first may follow from it, so it decides nothing. It can
//! only keep a suspicion from being proved. Traffic that behaves as it does without faults is no difference.

use ordeal_core::suite::{Call, Difference, InconclusiveReason};

use crate::baseline::Baseline;
use crate::baseline::series::Series;
use crate::counter::Counter;
use crate::observation::Observation;
use crate::observation::output::has_failed_assertion;
use crate::observation::request::{Moment, Request};

/// A read that takes this long may use up the time for which a test polls, so that it polls only once. The second limit
/// is for a route on which the suite was seen to poll.
const SLOW_MS: u64 = 1_000;
const SLOW_POLL_MS: u64 = 200;

/// What a failure means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// An answer was refused, missing or late, which a fault may cause.
    Excused(InconclusiveReason),
    /// A request was refused after the healing. That is excused if it ends with the recovery.
    Refused(Difference),
    /// Nothing excuses it.
    Suspect(Suspicion),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Suspicion {
    /// `None` if the answers differ only where they vary anyway.
    pub(crate) difference: Option<Difference>,
    /// The request after which the suite had failed, if that is known. Later faults are not needed.
    pub(crate) until: Option<Call>,
    /// Whether nothing but an answer can have made the suite fail.
    pub(crate) is_provable: bool,
}

/// Something that went wrong with an exchange, apart from the content of its answer.
struct Disruption {
    at: Moment,
    cause: Cause,
}

/// The disruptions of one repetition.
struct Disruptions {
    /// The first of an exchange for which the suite was waiting.
    first: Option<Disruption>,
    /// Those of heartbeats and subscriptions.
    in_background: Vec<Disruption>,
    /// The port of an idle connection that its node has ended.
    dropped_port: Option<u16>,
    /// Whether the suite has ended by itself, and is known to have got each answer of HTTP in time.
    has_all_answers: bool,
}

impl Disruptions {
    fn of(baseline: &Baseline, observed: &Observation, all: &[Series<'_>]) -> Self {
        let mut of_requests = refusals(baseline, observed);
        of_requests.extend(delays(baseline, observed, all));
        let is_complete = observed.requests_left_out == 0 && observed.exit_code.is_some();
        let has_all_answers = is_complete && of_requests.is_empty();

        // While the suite waits for an answer of HTTP, other exchanges are heartbeats and subscriptions.
        let is_in_background = |disruption: &Disruption| {
            let is_awaited = |request: &Request| !request.is_stream() && request.is_open_at(disruption.at);
            !baseline.is_parallel && observed.requests.iter().any(is_awaited)
        };
        let (in_background, in_foreground): (Vec<_>, Vec<_>) =
            connection_failures(baseline, observed).into_iter().partition(is_in_background);
        let first = in_foreground.into_iter().chain(of_requests).min_by_key(|disruption| disruption.at);
        let dropped = observed.connections.iter().find(|it| it.is_dropped(&baseline.connections));
        Disruptions { first, in_background, dropped_port: dropped.map(|it| it.port), has_all_answers }
    }

    /// Whether nothing but the content of an answer can have failed the suite.
    fn is_undisturbed(&self) -> bool {
        self.has_all_answers
            && self.first.is_none()
            && self.in_background.is_empty()
            && self.dropped_port.is_none()
    }

    fn is_before_first(&self, at: Moment) -> bool {
        self.first.as_ref().is_none_or(|first| at < first.at)
    }

    /// The request after which the suite had failed is only known if a disruption follows it.
    fn failed_after(&self, last: Option<&Series<'_>>) -> Option<Call> {
        if self.first.is_some() { last.map(|series| series.call.clone()) } else { None }
    }
}

pub(crate) fn first_difference(baseline: &Baseline, observed: &Observation) -> Cause {
    let all = baseline.series(&observed.requests);
    let (in_sequence, after_gap) = all.split_at(baseline.count_in_sequence(&all));
    let disruptions = Disruptions::of(baseline, observed, &all);
    if let Some(suspicion) = first_wrong_answer(baseline, observed, in_sequence, &disruptions) {
        return Cause::Suspect(suspicion);
    }
    if let Some(early) = disruptions.in_background.iter().find(|early| disruptions.is_before_first(early.at))
    {
        return early.cause.clone();
    }
    // A client may take the end of an idle connection for an error. A failed assertion leaves that open, and proves nothing.
    if let Some(port) = disruptions.dropped_port
        && !has_failed_assertion(&observed.output)
    {
        return match disruptions.first {
            Some(first) => first.cause,
            None => Cause::Excused(InconclusiveReason::Connection { port }),
        };
    }
    // A request that was left out shows that a test had failed by then.
    let has_failed_earlier =
        after_gap.first().is_some_and(|next| disruptions.is_before_first(next.requests[0].end()));
    match &disruptions.first {
        Some(first) if !has_failed_earlier => first.cause.clone(),
        _ => Cause::Suspect(Suspicion {
            difference: None,
            until: disruptions.failed_after(in_sequence.last()),
            is_provable: disruptions.is_undisturbed() && !has_unreadable_answers(observed),
        }),
    }
}

/// Looks for an answer with other content between the first fault and the first disruption.
fn first_wrong_answer(
    baseline: &Baseline,
    observed: &Observation,
    in_sequence: &[Series<'_>],
    disruptions: &Disruptions,
) -> Option<Suspicion> {
    let answered = Vec::from_iter(in_sequence.iter().filter(|series| {
        let last = series.last();
        !last.is_unanswered()
            && last.end().ms >= observed.first_fault_ms
            && disruptions.is_before_first(last.end())
    }));
    let difference = answered.iter().find_map(|series| baseline.difference(&series.call, series.last()))?;
    // The suite may not care about a field, and fail over something later.
    let has_other_class_of_status = difference.usual.status / 100 != difference.got.status / 100;
    let has_no_other_cause =
        disruptions.is_undisturbed() && !follows_undecoded_answer(baseline, observed, None);
    let may_follow_refusal = follows_undecoded_answer(baseline, observed, Some(&difference.call));
    Some(Suspicion {
        difference: Some(difference),
        until: disruptions.failed_after(answered.last().copied()),
        is_provable: !may_follow_refusal && (has_other_class_of_status || has_no_other_cause),
    })
}

/// Whether the suite has got answers after the first fault that Ordeal cannot read. They may be refusals.
fn has_unreadable_answers(observed: &Observation) -> bool {
    let since_ms = observed.first_fault_ms;
    observed.connections.iter().any(|connection| connection.active_ms >= since_ms)
        || observed.requests.iter().any(|request| request.body().is_none() && request.end().ms >= since_ms)
}

/// Whether an answer whose body cannot be read came after the first fault, and before this request or else the end. It may
/// be an honest error, which explains all that follows.
pub(super) fn follows_undecoded_answer(
    baseline: &Baseline,
    observed: &Observation,
    call: Option<&Call>,
) -> bool {
    let named = baseline.named(&observed.requests);
    let mut earlier = named.iter().take_while(|(name, _)| Some(name) != call);
    earlier.any(|(_, request)| request.is_undecoded() && request.end().ms >= observed.first_fault_ms)
}

/// The requests that were refused or got no answer, beyond the errors that the suite provokes itself.
pub(crate) fn unanswered<'a>(baseline: &Baseline, requests: &'a [Request]) -> Vec<(Call, &'a Request)> {
    let all = baseline.series(requests);
    let after_gap = all.get(baseline.count_in_sequence(&all));
    let gap_place = after_gap.map_or(requests.len(), |next| next.requests[0].place);
    let mut errors = Counter::default();
    let mut unexpected = Vec::new();
    for (call, request) in baseline.named(requests).into_iter().filter(|(_, request)| request.is_unanswered())
    {
        let earlier_errors = errors.add((call.route.clone(), request.form()));
        let is_in_sequence = unexpected.is_empty() && request.place < gap_place;
        let is_expected = earlier_errors < baseline.expected_errors(&call.route, request.form())
            && baseline.has_seen_answer(&call, request, is_in_sequence);
        if !is_expected {
            unexpected.push((call, request));
        }
    }
    unexpected
}

fn connection_failures(baseline: &Baseline, observed: &Observation) -> Vec<Disruption> {
    let failures = observed.connections.iter().filter_map(|connection| {
        let at = connection.first_disruption(&baseline.connections, observed.first_fault_ms)?;
        Some(Disruption {
            at,
            cause: Cause::Excused(InconclusiveReason::Connection { port: connection.port }),
        })
    });
    failures.collect()
}

/// The requests that were refused, or got no answer.
fn refusals(baseline: &Baseline, observed: &Observation) -> Vec<Disruption> {
    let mut refusals = Vec::new();
    for (call, request) in baseline.named(&observed.requests) {
        if let Some(status) = request.status
            && request.is_refused_retry()
            && !baseline.has_seen_answer(&call, request, true)
        {
            let cause = Cause::Excused(InconclusiveReason::RetryRefused { call, status });
            refusals.push(Disruption { at: request.start(), cause });
        }
    }
    for (call, request) in unanswered(baseline, &observed.requests) {
        refusals.push(Disruption {
            at: request.start(),
            cause: cause_of_unanswered(baseline, observed, call, request),
        });
    }
    refusals
}

fn cause_of_unanswered(baseline: &Baseline, observed: &Observation, call: Call, request: &Request) -> Cause {
    let is_after_first_fault = !observed.injected.is_empty() && request.sent_ms >= observed.first_fault_ms;
    // A write that has met the fault may get its first error for good, as from an idempotency key.
    let is_resend = !request.is_read() && request.may_have_applied;
    let is_after_healing = is_after_first_fault && !request.has_met_fault && !is_resend;
    // An answer that broke off counts as none.
    let status = if request.reply.is_some() { request.status } else { None };
    if is_after_healing
        && status.is_some()
        && !request.reports_failure()
        && let Some(refusal) = baseline.difference(&call, request)
    {
        return Cause::Refused(refusal);
    }
    Cause::Excused(InconclusiveReason::Unanswered { call, status })
}

/// The requests whose expected answer may only have been late.
fn delays(baseline: &Baseline, observed: &Observation, all: &[Series<'_>]) -> Vec<Disruption> {
    let repeated = baseline.series_with_repeated_writes(&observed.requests);
    let given_up = repeated.iter().filter(|series| has_given_up_polling(baseline, series));
    let late = all.iter().filter(|series| !series.last().is_stream() && may_be_late(baseline, series));
    let polls = given_up.chain(late).map(|series| (series, series.requests[0].start()));
    // A stream may be open beside other tests, so only its end tells when the suite has given it up.
    let stalled = all.iter().filter(|series| is_stalled_stream(baseline, series));
    let streams = stalled.map(|series| (series, Moment::end_of_ms(series.last().end().ms)));

    let mut delays = Vec::new();
    for (series, at) in polls.chain(streams) {
        if series.last().end().ms >= observed.first_fault_ms {
            let cause = Cause::Excused(InconclusiveReason::Polling { call: series.call.clone() });
            delays.push(Disruption { at, cause });
        }
    }
    delays
}

/// Whether the suite has repeated a request more often than in the baseline, and stopped without a change in the answer.
fn has_given_up_polling(baseline: &Baseline, series: &Series<'_>) -> bool {
    let limits = baseline.repeat_limits.get(&series.call.route).copied().unwrap_or_default();
    // A test may send a write twice to see that it counts once.
    let harmless = if series.last().is_read() { 1 } else { 2 };
    if series.unchanged() > limits.unchanged.max(harmless) {
        return true;
    }
    // With a time in the body, no two answers are equal.
    let always_changes = series.requests.windows(2).all(|pair| !pair[0].has_same_answer(pair[1]));
    always_changes && series.requests.len() > limits.requests.max(2) && !baseline.has_expected_answer(series)
}

/// Whether time has passed before an answer that is not the expected one: the suite has slept, or the read was slow.
fn may_be_late(baseline: &Baseline, series: &Series<'_>) -> bool {
    let route = &series.call.route;
    let slow_ms = if baseline.is_polled(route) { SLOW_POLL_MS } else { SLOW_MS };
    let is_slow = series.requests.iter().any(|request| request.is_read() && request.took_ms() >= slow_ms);
    let has_slept = series.follows_pause && baseline.pauses_before(route);
    // What a service answers during the fault is its fallback, unless the test waits there for a job.
    let last = series.last();
    let is_fallback =
        last.has_met_fault && !baseline.is_polled(route) && !baseline.defers(&series.call, last);
    (is_slow || has_slept) && !is_fallback && !baseline.has_expected_answer(series)
}

/// Whether it is a stream that has met a fault, and was open far longer than in the baseline.
fn is_stalled_stream(baseline: &Baseline, series: &Series<'_>) -> bool {
    let request = series.last();
    let limit_ms = 2 * baseline.took_ms(&series.call) + SLOW_POLL_MS;
    request.is_stream() && request.has_met_fault && request.took_ms() >= limit_ms
}

#[cfg(test)]
mod tests;
