//! What a repetition has shown.

use ordeal_core::internal::suite::{InconclusiveReason, Purpose, Reconnection, Repetition, Struck};

use crate::baseline::Baseline;
use crate::evidence::difference::{Cause, first_difference, unanswered};
use crate::evidence::{reach, reconnect};
use crate::observation::Ran;
use crate::observation::output::excerpt;
use crate::observation::request::{Work, asks_to_retry};

#[derive(Clone)]
pub(crate) struct Outcome {
    pub(crate) record: Repetition,
    pub(crate) ran: Ran,
    /// If it failed, and its answers were judged.
    pub(crate) cause: Option<Cause>,
}

/// Whether this failure without faults may come from what an earlier test has left behind, such as a name that is taken.
pub(crate) fn may_be_leftovers(failed: &Repetition) -> bool {
    match failed.inconclusive {
        Some(InconclusiveReason::Unanswered { status: Some(status), .. }) => !asks_to_retry(status),
        Some(_) => false,
        None => true,
    }
}

impl Outcome {
    /// One that is not compared with others yet.
    pub(crate) fn of(number: u32, purpose: Purpose, ran: Ran) -> Self {
        let faults = ran.struck.iter().zip(&ran.injections);
        let record = Repetition {
            number,
            purpose,
            began_ns: ran.began_ns,
            exit_code: ran.exit_code,
            requests: (ran.requests.len() + ran.connections.len()) as u64 + ran.requests_left_out,
            repeated: ran.requests.iter().filter(|request| request.attempts > 1).count() as u64,
            faults: faults
                .map(|(strike, it)| Struck { fault: it.words.clone(), placement: strike.placement.clone() })
                .collect(),
            met: (!ran.struck.is_empty()).then_some(0),
            difference: None,
            reconnection: None,
            on_error: None,
            waited_ms: ran.aftermath.waited_ms,
            sequence: None,
            failure: if ran.exit_code == Some(0) { Vec::new() } else { excerpt(&ran.output) },
            inconclusive: ran.exit_code.is_none().then_some(InconclusiveReason::TimedOut),
            output: ran.file.clone(),
        };
        Outcome { record, ran, cause: None }
    }

    pub(crate) fn judge_answers(&mut self, usual: &mut Baseline, idle: &[Work]) {
        let Outcome { record, ran, cause } = self;
        record.met = record.met.map(|_| reach::met(usual, idle, ran));
        if ran.exit_code == Some(0) && ran.struck.is_empty() && record.repeated == 0 {
            usual.check_templates(&ran.requests);
        }
        match ran.exit_code {
            Some(0) if 2 * ran.requests.len() < usual.sites.len() => {
                record.inconclusive = Some(InconclusiveReason::Skipped);
            }
            // A test may overlook that a write was done twice.
            Some(0) if !ran.aftermath.errors.is_empty() => {}
            Some(0) => usual.learn(&ran.requests),
            _ => match cause.insert(first_difference(usual, ran)).clone() {
                Cause::Excused(doubt) => record.inconclusive = Some(doubt),
                Cause::Refused(it) => {
                    record.inconclusive = Some(InconclusiveReason::Unanswered {
                        call: it.call.clone(),
                        status: Some(it.got.status),
                    });
                    record.difference = Some(Box::new(it));
                }
                Cause::Suspect(_) if ran.requests_left_out > 0 && ran.struck.is_empty() => {
                    record.inconclusive = Some(InconclusiveReason::TooManyRequests);
                }
                Cause::Suspect(suspicion) => record.difference = suspicion.difference.map(Box::new),
            },
        }
    }

    pub(crate) fn judge_connections(&mut self, usual: &Baseline) {
        let Outcome { record, ran, .. } = self;
        record.met = record.met.map(|_| reconnect::has_met(ran).into());
        if ran.exit_code == Some(0) && ran.connections.iter().all(|it| it.answers == 0) {
            record.inconclusive = Some(InconclusiveReason::Skipped);
        } else if ran.connections.iter().any(|it| it.is_struck) {
            let judged = reconnect::judge(usual, ran);
            record.reconnection = judged.clone().unwrap_or_default();
            record.inconclusive = judged.err();
        } else if ran.exit_code.is_some_and(|code| code != 0) {
            let failed = ran.connections.iter().find(|it| it.answers == 0 || it.is_dropped(&usual.habits));
            record.inconclusive = failed.map(|it| InconclusiveReason::Connection { port: it.port });
        }
    }

    /// An answer that may have been late is a difference once Ordeal has waited for it.
    pub(crate) fn note_difference_after_wait(&mut self, usual: &Baseline) {
        let Outcome { record, ran, .. } = self;
        let unsettled =
            ran.aftermath.unsettled.as_ref().and_then(|(call, last)| usual.difference(call, last));
        let awaited = || {
            let Some(InconclusiveReason::Polling { call }) =
                record.inconclusive.as_ref().filter(|_| record.waited_ms.is_some())
            else {
                return None;
            };
            let (_, last) = usual.named(&ran.requests).into_iter().rfind(|(name, _)| name == call)?;
            usual.difference(call, last).filter(|_| last.status.is_some())
        };
        record.difference = unsettled.or_else(awaited).map(Box::new).or(record.difference.take());
    }

    /// Whether it has failed over something that Ordeal cannot read.
    pub(crate) fn is_unprovable(&self) -> bool {
        matches!(&self.cause, Some(Cause::Suspect(it)) if !it.is_provable && it.until.is_none())
    }

    pub(crate) fn is_wrong(&self) -> bool {
        !self.record.has_passed() && self.record.inconclusive.is_none()
    }

    pub(crate) fn is_stuck(&self) -> bool {
        self.record.reconnection.is_some_and(|it| it != Reconnection::Reconnected)
    }

    /// Whether it has failed for lack of answers, and only while a fault was active.
    pub(crate) fn is_expected(&self, usual: &Baseline) -> bool {
        matches!(self.cause, Some(Cause::Excused(InconclusiveReason::Unanswered { .. })))
            && unanswered(usual, &self.ran.requests).iter().all(|(_, it)| it.has_met_fault)
    }
}

/// Whether a repetition with faults speaks for the stack.
pub(crate) fn is_evidence(repetition: &Repetition, sees_answers: bool) -> bool {
    if sees_answers {
        repetition.has_passed() && repetition.inconclusive.is_none() && repetition.met != Some(0)
    } else {
        repetition.reconnection == Some(Reconnection::Reconnected)
    }
}
