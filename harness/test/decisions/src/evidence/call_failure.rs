//! What a failed repetition with a fault at a call says against the stack.

use std::fmt;

use ordeal_core::internal::suite::{Call, InconclusiveReason, OnError};

use crate::baseline::Baseline;
use crate::baseline::trace::{Balance, Trace};
use crate::evidence::difference::Cause;
use crate::evidence::repetition::Outcome;
use crate::observation::output::{has_failed_assertion, has_timeout, is_same_failure};
use crate::observation::request::{Request, asks_to_retry};

/// Why a failure shows nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NotJudged {
    Inconclusive(InconclusiveReason),
    FreshAnswer(String),
    SeveralErrors,
    NotReachedAgain,
    AdmitsFailure(String),
    Deferred(String),
    Unreadable,
    Crash,
    /// With whether the stack did nothing in the whole wait.
    SuiteGaveUp {
        was_idle: bool,
    },
    NotRecurring,
    AlsoWithout,
}

impl fmt::Display for NotJudged {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotJudged::Inconclusive(doubt) => doubt.fmt(out),
            NotJudged::FreshAnswer(route) => {
                write!(out, "`{route}` got an error, and its usual answer has fresh ids")
            }
            NotJudged::SeveralErrors => write!(out, "several writes got an error"),
            NotJudged::NotReachedAgain => write!(out, "a later repetition did not reach the call"),
            NotJudged::AdmitsFailure(route) => write!(out, "`{route}` says itself that the work has failed"),
            NotJudged::Deferred(route) => write!(out, "`{route}` says itself that the work is not done yet"),
            NotJudged::Unreadable => write!(out, "no answer that Ordeal can read explains the failure"),
            NotJudged::Crash => write!(out, "a service crashed, which is reported by itself"),
            NotJudged::SuiteGaveUp { .. } => {
                write!(
                    out,
                    "the stack was still at work when the tests timed out; they need a longer timeout"
                )
            }
            NotJudged::NotRecurring => write!(out, "the failure did not recur"),
            NotJudged::AlsoWithout => {
                write!(out, "the tests also fail without the fault, with the same delays and answers")
            }
        }
    }
}

/// Where a repetition first went wrong.
#[derive(Clone, Debug)]
pub(crate) struct Evidence {
    /// The request with its answer; `None` if the answers differ only where they vary anyway.
    pub(crate) at: Option<(Call, Request)>,
    /// Whether the suite is known to have left out no request before it, and whether all other answers are usual.
    pub(crate) is_on_course: bool,
    pub(crate) is_only: bool,
    /// Whether the suite took that answer as final, and nothing else can have failed it.
    pub(crate) is_final: bool,
    /// Whether that request has itself waited for the struck call.
    pub(crate) is_direct: bool,
    /// Whether the stack seems not to have done all its work.
    pub(crate) is_unfinished: bool,
}

impl Evidence {
    pub(crate) fn of(usual: &Baseline, baselines: &[Trace; 2], failed: &Outcome) -> Result<Self, NotJudged> {
        let Outcome { record, ran, cause } = failed;
        let trace = Trace::of(usual, ran);
        let struck = trace.struck().ok_or(NotJudged::NotReachedAgain)?;
        let all = usual.series(&ran.requests);
        let on_course = &all[..usual.on_course(&all)];
        let answers = on_course.iter().map(|series| (&series.call, series.last()));
        let answers = ran.aftermath.unsettled.iter().map(|(call, last)| (call, last)).chain(answers);
        for (call, request) in answers.filter(|(_, it)| it.end().ms >= ran.struck_ms) {
            if usual.admits_failure(call, request) {
                return Err(NotJudged::AdmitsFailure(call.route.clone()));
            } else if !request.is_read() && usual.defers(call, request) {
                return Err(NotJudged::Deferred(call.route.clone()));
            }
        }
        if ran.aftermath.errors.len() > 1 {
            return Err(NotJudged::SeveralErrors);
        }
        let at = match &ran.aftermath.unsettled {
            Some(unsettled) => Some(unsettled.clone()),
            None => {
                let call = first_wrong(failed)?;
                all.iter().find(|it| Some(&it.call) == call).map(|it| (it.call.clone(), it.last().clone()))
            }
        };
        if let Some((call, _)) = &at
            && record.on_error == Some(OnError::UsualAnswer)
            && ran.aftermath.errors.contains(call)
        {
            return Err(NotJudged::FreshAnswer(call.route.clone()));
        }
        // A write that is sent again may get any error, because a part of it is there already.
        if let Some((call, request)) = &at
            && request.status.is_none_or(|status| {
                asks_to_retry(status)
                    && !(record.on_error == Some(OnError::Resend) && ran.aftermath.errors.contains(call))
            })
        {
            return Err(NotJudged::Inconclusive(InconclusiveReason::Unanswered {
                call: call.clone(),
                status: request.status,
            }));
        }
        let balance = trace.balance(baselines, at.as_ref().map(|(call, _)| call));
        let has_surplus = at.as_ref().is_some_and(|(call, it)| usual.has_surplus(call, it));
        let is_at = |call: &Call| at.as_ref().is_some_and(|(own, _)| own == call);
        Ok(Evidence {
            is_on_course: usual.is_ordered && on_course.iter().any(|it| is_at(&it.call)),
            is_only: on_course.iter().all(|it| is_at(&it.call) || usual.allows(&it.call, it.last())),
            is_final: matches!(cause, Some(Cause::Suspect(it)) if it.is_provable),
            is_direct: !struck.is_in_job() && at.as_ref().is_some_and(|(_, request)| request.is_struck),
            is_unfinished: balance == Some(Balance::Missing)
                || (balance == Some(Balance::Unclear) && !has_surplus)
                || at.as_ref().is_some_and(|(call, it)| it.is_read() && usual.looks_unfinished(call, it)),
            at,
        })
    }

    pub(crate) fn call(&self) -> Option<&Call> {
        self.at.as_ref().map(|(call, _)| call)
    }
}

/// The first request whose answer speaks against the stack.
fn first_wrong(Outcome { record, ran, cause }: &Outcome) -> Result<Option<&Call>, NotJudged> {
    match (cause, &record.inconclusive) {
        (Some(Cause::Suspect(it)), None)
            if it.is_provable || it.difference.is_some() || has_failed_assertion(&ran.output) =>
        {
            Ok(it.difference.as_ref().map(|difference| &difference.call))
        }
        (
            _,
            Some(
                InconclusiveReason::Polling { call }
                | InconclusiveReason::RetryRefused { call, .. }
                | InconclusiveReason::Unanswered { call, .. },
            ),
        ) => Ok(Some(call)),
        (_, Some(doubt)) => Err(NotJudged::Inconclusive(doubt.clone())),
        (_, None) if ran.has_crash => Err(NotJudged::Crash),
        (_, None) => Err(NotJudged::Unreadable),
    }
}

/// Whether the suite may have failed only because of the wait. `hasty`: the same repetition without one.
pub(crate) fn has_given_up(patient: &Outcome, hasty: &Outcome) -> bool {
    let [patient, hasty] = [patient, hasty].map(|it| &it.ran);
    patient.aftermath.waited_ms.is_some()
        && (patient.requests.iter().any(|it| it.is_abandoned && it.status.is_none())
            || has_timeout(&patient.output)
            || !is_same_failure(&hasty.output, &patient.output))
}
