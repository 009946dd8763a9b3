//! What a failed repetition with a fault at a call says against the stack, or why it says nothing.

use ordeal_core::suite::{Call, CallFault, InconclusiveReason, OnError};

use super::difference::{Cause, Suspicion, follows_undecoded_answer};
use super::not_judged::NotJudged;
use super::repetition::RepetitionResult;
use crate::baseline::Baseline;
use crate::baseline::recording::Recording;
use crate::baseline::series::Series;
use crate::baseline::trace::{Trace, WriteBalance};
use crate::observation::Observation;
use crate::observation::output::{has_timeout, is_same_failure};
use crate::observation::request::{Form, Request, asks_to_retry};

/// Where a repetition first went wrong.
#[derive(Clone, Debug)]
pub(crate) struct CallEvidence {
    /// The request with its answer; `None` if the answers differ only where they vary anyway.
    wrong: Option<(Call, Request)>,
    /// Whether the suite is known to have left out no request before that one.
    pub(crate) is_in_sequence: bool,
    /// Whether all other answers are like those of the baseline.
    pub(crate) is_only_difference: bool,
    /// Whether the suite took that answer as final, and nothing else can have failed it.
    pub(crate) is_final: bool,
    /// Whether that request has itself waited for the call with the fault.
    pub(crate) is_direct: bool,
    /// Whether the stack may not have done all its work.
    pub(crate) is_unfinished: bool,
    /// Whether a missing write or the answer itself shows that. Calls that cannot be read may as well be doubled.
    pub(crate) shows_missing_work: bool,
}

impl CallEvidence {
    pub(crate) fn of(recording: &Recording, failed: &RepetitionResult) -> Result<Self, NotJudged> {
        let baseline = &recording.baseline;
        let observed = &failed.observed;
        let trace = Trace::of(baseline, observed);
        let hit = trace.hit_call().ok_or(NotJudged::NotReachedAgain)?;
        let all = baseline.series(&observed.requests);
        let in_sequence = &all[..baseline.count_in_sequence(&all)];
        if observed.aftermath.errors.len() > 1 {
            return Err(NotJudged::SeveralErrors);
        }
        let wrong = first_wrong_answer(failed, &all)?;
        if let Some((call, request)) = &wrong {
            reject_excused_answer(failed, call, request)?;
        }

        let wrong_call = wrong.as_ref().map(|(call, _)| call);
        if follows_undecoded_answer(baseline, observed, wrong_call) {
            return Err(NotJudged::Unreadable);
        }
        let is_wrong = |series: &Series<'_>| wrong_call == Some(&series.call);
        let mut others = in_sequence.iter().filter(|series| !is_wrong(series));
        let balance = trace.write_balance(&recording.traces, wrong_call);
        let shows_missing_work = shows_missing_work(baseline, balance, wrong.as_ref());
        let has_surplus = wrong.as_ref().is_some_and(|(call, request)| baseline.has_surplus(call, request));
        Ok(CallEvidence {
            is_in_sequence: baseline.is_ordered && in_sequence.iter().any(is_wrong),
            is_only_difference: others.all(|series| baseline.allows(&series.call, series.last())),
            is_final: matches!(&failed.cause, Some(Cause::Suspect(suspicion)) if suspicion.is_provable),
            is_direct: !hit.is_in_job() && wrong.as_ref().is_some_and(|(_, request)| request.is_hit),
            is_unfinished: shows_missing_work || (balance == Some(WriteBalance::Unclear) && !has_surplus),
            shows_missing_work,
            wrong,
        })
    }

    /// The name of the request with the wrong answer.
    pub(crate) fn call(&self) -> Option<&Call> {
        self.wrong.as_ref().map(|(call, _)| call)
    }

    pub(crate) fn request(&self) -> Option<&Request> {
        self.wrong.as_ref().map(|(_, request)| request)
    }

    /// A write that is refused when it is sent again shows no effect of its first attempt.
    pub(crate) fn reject_refusal_of(&self, write: &Call) -> Result<(), NotJudged> {
        let Some((call, request)) = self.wrong.as_ref().filter(|(call, _)| call == write) else {
            return Ok(());
        };
        let Form::Refusal(status) = request.form() else { return Ok(()) };
        let is_named = request.reply.as_ref().is_some_and(|reply| reply.is_named_refusal);
        if is_named || asks_to_retry(status) || request.first_status == Some(status) {
            Err(NotJudged::Refused(call.route.clone()))
        } else {
            Err(NotJudged::RejectedResend(call.route.clone(), status))
        }
    }
}

/// The first request whose answer speaks against the stack.
fn first_wrong_answer(
    failed: &RepetitionResult,
    all: &[Series<'_>],
) -> Result<Option<(Call, Request)>, NotJudged> {
    let observed = &failed.observed;
    if let Some(unsettled) = &observed.aftermath.unsettled {
        return Ok(Some(unsettled.clone()));
    }
    let call = match (&failed.record.inconclusive, &failed.cause) {
        (
            Some(
                InconclusiveReason::Polling { call }
                | InconclusiveReason::RetryRefused { call, .. }
                | InconclusiveReason::Unanswered { call, .. },
            ),
            _,
        ) => call,
        (Some(InconclusiveReason::TimedOut), _) => return Err(NotJudged::SuiteHung),
        (Some(InconclusiveReason::Connection { port }), _) if !may_disrupt(observed, *port) => {
            return Err(NotJudged::Unreadable);
        }
        (Some(reason), _) => return Err(NotJudged::Inconclusive(reason.clone())),
        (None, Some(Cause::Suspect(Suspicion { difference: Some(difference), .. }))) => &difference.call,
        (None, Some(Cause::Suspect(suspicion))) if suspicion.is_provable => {
            return Ok(None);
        }
        (None, _) if observed.has_crash => return Err(NotJudged::Crash),
        (None, _) => return Err(NotJudged::Unreadable),
    };
    let series = all.iter().find(|series| series.call == *call);
    Ok(series.map(|series| (call.clone(), series.last().clone())))
}

/// Whether the fault itself can have delayed or broken the suite's connections to this port.
fn may_disrupt(observed: &Observation, port: u16) -> bool {
    let fault = observed.injected.first().and_then(|fault| fault.placement.at_call());
    let is_stopped = |node| observed.injections.iter().any(|fault| fault.stops && fault.nodes.contains(node));
    matches!(fault, Some((_, CallFault::Hold | CallFault::Silence)))
        || observed
            .connections
            .iter()
            .any(|connection| connection.port == port && is_stopped(&connection.node))
}

/// An answer says nothing if Ordeal has substituted it, or if it is missing, asks for a retry or reports a failure.
fn reject_excused_answer(failed: &RepetitionResult, call: &Call, request: &Request) -> Result<(), NotJudged> {
    let has_got_error = failed.observed.aftermath.errors.contains(call);
    let treatment = if has_got_error { failed.record.on_error } else { None };
    let is_unanswered = match treatment {
        Some(OnError::UsualAnswer) => return Err(NotJudged::FreshAnswer(call.route.clone())),
        // A refusal may yet end during a wait, so `reject_refusal_of` looks at it afterwards.
        Some(OnError::Resend) => request.status.is_none(),
        None => request.status.is_none_or(asks_to_retry) || request.reports_failure(),
    };
    if !is_unanswered {
        return Ok(());
    }
    Err(match &failed.cause {
        Some(Cause::Refused(refusal)) if refusal.call == *call => NotJudged::RefusedAfterFault(call.clone()),
        _ => {
            let reason = InconclusiveReason::Unanswered { call: call.clone(), status: request.status };
            NotJudged::Inconclusive(reason)
        }
    })
}

/// Whether the calls between services, or the wrong answer, show that work is missing.
fn shows_missing_work(
    baseline: &Baseline,
    balance: Option<WriteBalance>,
    wrong: Option<&(Call, Request)>,
) -> bool {
    balance == Some(WriteBalance::Missing)
        || wrong.is_some_and(|(call, request)| request.is_read() && baseline.looks_unfinished(call, request))
}

/// Whether the suite may have failed only because Ordeal has made it wait.
pub(crate) fn may_have_failed_over_wait(with_wait: &Observation, without_wait: &Observation) -> bool {
    if with_wait.aftermath.waited_ms.is_none() {
        return false;
    }
    let has_abandoned_request =
        with_wait.requests.iter().any(|request| request.is_abandoned && request.status.is_none());
    has_abandoned_request
        || has_timeout(&with_wait.output)
        || !is_same_failure(&without_wait.output, &with_wait.output)
}
