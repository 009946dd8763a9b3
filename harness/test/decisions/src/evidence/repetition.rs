//! The result of one repetition: what was observed, and how that compares with the baseline.

use ordeal_core::suite::{Difference, InconclusiveReason, InjectedFault, Purpose, Reconnection, Repetition};

use super::difference::{Cause, first_difference, unanswered};
use super::{reach, reconnect, sequence};
use crate::baseline::Baseline;
use crate::baseline::recording::{Recording, Visibility};
use crate::observation::Observation;
use crate::observation::output::excerpt;
use crate::observation::request::asks_to_retry;
use crate::trials::script::{PlacedFault, Script};

#[derive(Clone)]
pub(crate) struct RepetitionResult {
    /// What the history keeps of it.
    pub(crate) record: Repetition,
    pub(crate) observed: Observation,
    /// What its failure means; `None` if it has passed, or its answers were not judged.
    pub(crate) cause: Option<Cause>,
}

impl RepetitionResult {
    /// A result that is not compared with the baseline yet.
    pub(crate) fn new(number: u32, script: &Script, observed: Observation) -> Self {
        let inconclusive = if observed.has_lost_service {
            Some(InconclusiveReason::ServiceExited)
        } else if observed.exit_code.is_none() {
            Some(InconclusiveReason::TimedOut)
        } else if has_missed_its_faults(script, &observed) {
            Some(InconclusiveReason::NoFault)
        } else {
            None
        };
        let faults = observed.injected.iter().zip(&observed.injections).map(|(fault, injection)| {
            InjectedFault { fault: injection.words.clone(), placement: fault.placement.clone() }
        });
        let record = Repetition {
            number,
            purpose: script.purpose,
            selection: script.selection.as_ref().map(ToString::to_string),
            stack: None,
            began_ns: observed.began_ns,
            exit_code: observed.exit_code,
            requests: (observed.requests.len() + observed.connections.len()) as u64
                + observed.requests_left_out,
            repeated: observed.requests.iter().filter(|request| request.attempts > 1).count() as u64,
            faults: faults.collect(),
            met: if observed.injected.is_empty() { None } else { Some(0) },
            difference: None,
            unusual: None,
            rejection: None,
            reconnection: None,
            on_error: if observed.aftermath.errors.is_empty() { None } else { Some(script.on_error) },
            waited_ms: observed.aftermath.waited_ms,
            sequence: None,
            failure: if observed.exit_code == Some(0) { Vec::new() } else { excerpt(&observed.output) },
            inconclusive,
            output: observed.file.clone(),
        };
        RepetitionResult { record, observed, cause: None }
    }

    /// Compares it with the baseline, which learns from it if it has passed.
    pub(crate) fn compare(&mut self, script: &Script, recording: &mut Recording) {
        let is_void = self.observed.has_lost_service || has_missed_its_faults(script, &self.observed);
        if !is_void {
            match recording.visibility {
                Visibility::Answers => self.compare_answers(recording),
                Visibility::ConnectionsOnly => self.compare_connections(&recording.baseline),
            }
        }
        if !self.has_passed() {
            self.record.sequence = sequence::around_fault(recording, &self.observed).map(Box::new);
            if let Some(difference) = self.difference_after_wait(&recording.baseline) {
                self.record.difference = Some(Box::new(difference));
            }
        }
    }

    fn compare_answers(&mut self, recording: &mut Recording) {
        if !self.injected().is_empty() {
            let idle = &recording.services.idle_traffic;
            self.record.met = Some(reach::faults_met(&recording.baseline, idle, &self.observed));
        }
        let aftermath = &self.observed.aftermath;
        if let ([write], Some(error)) = (&aftermath.errors[..], &aftermath.first_error)
            && error.is_rejected()
        {
            self.record.rejection = recording.baseline.difference(write, error).map(Box::new);
        }
        if self.observed.exit_code == Some(0) {
            self.learn_from_pass(&mut recording.baseline);
        } else {
            self.explain_failure(&recording.baseline);
        }
    }

    fn learn_from_pass(&mut self, baseline: &mut Baseline) {
        let requests = &self.observed.requests;
        if self.injected().is_empty() && self.record.repeated == 0 {
            baseline.check_predictions(requests);
        }
        // A test may overlook that a write was done twice, so the answers after an error are not learnt.
        let may_have_repeated_write = !self.observed.aftermath.errors.is_empty();
        if 2 * requests.len() < baseline.sites.len() {
            self.record.inconclusive = Some(InconclusiveReason::Skipped);
        } else if !may_have_repeated_write {
            baseline.learn(requests);
        }
    }

    fn explain_failure(&mut self, baseline: &Baseline) {
        let cause = first_difference(baseline, &self.observed);
        match &cause {
            Cause::Excused(reason) => self.record.inconclusive = Some(reason.clone()),
            Cause::Refused(refusal) => {
                let status = Some(refusal.got.status);
                self.record.inconclusive =
                    Some(InconclusiveReason::Unanswered { call: refusal.call.clone(), status });
                self.record.difference = Some(Box::new(refusal.clone()));
            }
            Cause::Suspect(_) if self.observed.requests_left_out > 0 && self.injected().is_empty() => {
                self.record.inconclusive = Some(InconclusiveReason::TooManyRequests);
            }
            Cause::Suspect(suspicion) => self.record.difference = suspicion.difference.clone().map(Box::new),
        }
        if !self.injected().is_empty() {
            self.record.unusual = baseline.unusual_answer(&self.observed).map(Box::new);
        }
        self.cause = Some(cause);
    }

    fn compare_connections(&mut self, baseline: &Baseline) {
        let RepetitionResult { record, observed, .. } = self;
        if !observed.injected.is_empty() {
            record.met = Some(u64::from(reconnect::has_met_connection(observed)));
        }
        let mut connections = observed.connections.iter();
        if observed.exit_code == Some(0) && connections.clone().all(|connection| connection.answers == 0) {
            record.inconclusive = Some(InconclusiveReason::Skipped);
        } else if let Some(hit) = observed.hit_connection() {
            match reconnect::judge(baseline, observed, hit) {
                Ok(reconnection) => {
                    record.reconnection = reconnection;
                    record.inconclusive = None;
                }
                Err(reason) => record.inconclusive = Some(reason),
            }
        } else if observed.exit_code.is_some_and(|code| code != 0) {
            let failed = connections.find(|connection| connection.has_failed(&baseline.connections));
            record.inconclusive =
                failed.map(|connection| InconclusiveReason::Connection { port: connection.port });
        }
    }

    /// An answer that may have been late is a difference once Ordeal has waited for it.
    fn difference_after_wait(&self, baseline: &Baseline) -> Option<Difference> {
        if let Some((call, last)) = &self.observed.aftermath.unsettled
            && let Some(difference) = baseline.difference(call, last)
        {
            return Some(difference);
        }
        let (Some(InconclusiveReason::Polling { call }), Some(_)) =
            (&self.record.inconclusive, self.record.waited_ms)
        else {
            return None;
        };
        let last = baseline.last_request(&self.observed.requests, call)?;
        if last.status.is_some() { baseline.difference(call, last) } else { None }
    }

    pub(crate) fn number(&self) -> u32 {
        self.record.number
    }

    pub(crate) fn has_passed(&self) -> bool {
        self.record.has_passed()
    }

    /// The faults of its script, as far as they were injected.
    pub(crate) fn injected(&self) -> &[PlacedFault] {
        &self.observed.injected
    }

    /// The script that injects those again.
    pub(crate) fn recurrence(&self) -> Script {
        Script::new(Purpose::Recurrence, self.injected())
    }

    /// Whether it may have failed over something that Ordeal cannot read.
    pub(crate) fn has_unreadable_failure(&self) -> bool {
        let Some(Cause::Suspect(suspicion)) = &self.cause else { return false };
        !suspicion.is_provable && suspicion.until.is_none()
    }

    /// Whether it has failed, and no missing or late answer excuses that.
    pub(crate) fn has_unexcused_failure(&self) -> bool {
        !self.has_passed() && self.record.inconclusive.is_none()
    }

    /// Whether the suite's process has not recovered from a fault at its own connections.
    pub(crate) fn is_stuck(&self) -> bool {
        self.record.reconnection.is_some_and(|reconnection| reconnection != Reconnection::Reconnected)
    }

    /// Whether it has failed after such a fault without reconnecting, and its runner does not report its tests.
    pub(crate) fn has_unreported_failure(&self) -> bool {
        let is_judged = self.cause.is_some() || self.record.reconnection.is_some();
        self.has_unexcused_failure() && self.observed.hit_connection().is_some() && !is_judged
    }

    /// Whether it has failed for lack of answers, and only while a fault was active.
    pub(crate) fn has_failed_only_during_fault(&self, baseline: &Baseline) -> bool {
        matches!(self.cause, Some(Cause::Excused(InconclusiveReason::Unanswered { .. })))
            && unanswered(baseline, &self.observed.requests).iter().all(|(_, request)| request.has_met_fault)
    }
}

/// Whether the script has faults, and none of them was injected.
fn has_missed_its_faults(script: &Script, observed: &Observation) -> bool {
    !script.faults.is_empty() && observed.injected.is_empty()
}

/// Whether this failure without faults may come from what an earlier test has left behind, such as a name that is taken.
pub(crate) fn may_be_leftovers(failed: &Repetition) -> bool {
    match failed.inconclusive {
        Some(InconclusiveReason::Unanswered { status: Some(status), .. }) => !asks_to_retry(status),
        Some(_) => false,
        None => true,
    }
}

/// Whether a repetition with faults shows that the stack has withstood them.
pub(crate) fn speaks_for_stack(repetition: &Repetition, visibility: Visibility) -> bool {
    match visibility {
        Visibility::Answers => {
            let has_met_traffic = repetition.met != Some(0);
            repetition.has_passed() && repetition.inconclusive.is_none() && has_met_traffic
        }
        Visibility::ConnectionsOnly => repetition.reconnection == Some(Reconnection::Reconnected),
    }
}
