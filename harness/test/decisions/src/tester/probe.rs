//! After a fault of a whole service or link, finds out whether time cures an answer.
//!
//! A *probe* repeats the faults, and sends that request again and again on the healed stack.
//!
//! | the answer | the probe | result |
//! |---|---|---|
//! | a refusal after the healing | is accepted in the time for a recovery | none |
//! | the same | is a write that may be refused as a duplicate | `Unproven` |
//! | the same | stays refused, but the stack makes progress | `StillRecovering` |
//! | the same | stays refused, and that recurs | **`WrongAnswer`** |
//! | unusual, and it may be late | gets the usual answer during the whole wait | `Late` |
//! | the same | does not, that recurs, and work seems to be missing | **`NeverCompleted`** |
//! | the same | does not, that recurs, and nothing shows that work is missing | **`WrongAnswer`** |
//! | the same | cannot tell when the answer is right, and the failure recurs | `Unproven` |

use ordeal_core::suite::{Call, Examination, Purpose};

use super::recovery::Recovery;
use super::stack::Stack;
use super::state::Tester;
use crate::baseline::trace::Trace;
use crate::evidence::repetition::RepetitionResult;
use crate::observation::ProbeResult;
use crate::observation::request::Request;
use crate::trials::script::{PlacedFault, Probe, ProbeGoal, Script};

impl<S: Stack> Tester<'_, S> {
    pub(super) async fn examine_refusal(
        &mut self,
        failed: &RepetitionResult,
        faults: &[PlacedFault],
        call: &Call,
        recovery: &Recovery,
    ) -> Result<Option<Examination>, S::Error> {
        let key = (failed.observed.injections[0].words.clone(), call.clone());
        if self.findings.probed_refusals.contains(&key) {
            return Ok(None);
        }
        let probe = self.probe_of_refusal(failed, call);
        let Some(probed) = self.probe(faults, probe, recovery).await? else { return Ok(None) };
        let Some(result) = probed.observed.probed else { return Ok(None) };
        self.findings.probed_refusals.insert(key);
        Ok(Some(match result {
            ProbeResult::Answered => return Ok(None),
            ProbeResult::Unclear => Examination::Unproven,
            ProbeResult::Outlasted if self.is_only_slow().await => {
                Examination::StillRecovering { last: probed.number() }
            }
            ProbeResult::Outlasted => self.confirm_wrong_answer(failed, faults).await?,
        }))
    }

    /// The probe that shows whether this refusal ends with the recovery.
    pub(super) fn probe_of_refusal(&self, failed: &RepetitionResult, call: &Call) -> Probe {
        // A test may expect another refusal with the same status there, so only the usual answer shows a recovery.
        let form = self.last_request(failed, call).map(Request::form);
        let is_expected = form.is_some_and(|form| self.recording.baseline.expects(call, form, true));
        let goal = if is_expected { ProbeGoal::UsualAnswer } else { ProbeGoal::Accepted };
        Probe { call: call.clone(), goal, for_ms: self.recovery_ms() }
    }

    /// Whether work that is still to come can make this wrong answer right.
    pub(super) fn may_be_late(&self, failed: &RepetitionResult, call: &Call) -> bool {
        let has_promise = self.plan.settings.suite_completes_ms.is_some();
        // What a service answers while its own call fails is a fallback, and was given for good.
        let is_after_fault = |request: &Request| !request.has_met_fault && can_be_probed(request);
        self.lacks_writes(failed, call)
            || (has_promise && self.last_request(failed, call).is_some_and(is_after_fault))
    }

    pub(super) async fn examine_late_answer(
        &mut self,
        failed: &RepetitionResult,
        faults: &[PlacedFault],
        call: &Call,
        recovery: &Recovery,
    ) -> Result<Option<Examination>, S::Error> {
        let Some(request) = self.last_request(failed, call) else { return Ok(None) };
        let baseline = &self.recording.baseline;
        let has_promise = self.plan.settings.suite_completes_ms.is_some();
        // A test that polls may also wait in vain because the work was done twice.
        let may_lack_work = !has_promise || baseline.looks_unfinished(call, request);
        let is_unfinished = self.lacks_writes(failed, call)
            || (baseline.is_polled(&call.route) && may_lack_work)
            || baseline.defers(call, request);
        let is_recognisable = !baseline.allows(call, request);
        let has_given_up_during_fault = !is_recognisable && request.has_met_fault;
        if has_given_up_during_fault || request.reports_failure() {
            return Ok(None);
        }

        let mut outlasted = None;
        if is_recognisable && can_be_probed(request) {
            let probe =
                Probe { call: call.clone(), goal: ProbeGoal::UsualAnswer, for_ms: self.whole_wait_ms() };
            let Some(probed) = self.probe(faults, probe, recovery).await? else { return Ok(None) };
            match probed.observed.probed {
                Some(ProbeResult::Answered) => return Ok(Some(Examination::Late)),
                Some(ProbeResult::Outlasted) => outlasted = Some(probed.number()),
                None if probed.has_passed() => return Ok(Some(Examination::NotRecurring)),
                None | Some(ProbeResult::Unclear) => {}
            }
        }
        Ok(Some(match (self.confirm_wrong_answer(failed, faults).await?, outlasted) {
            (Examination::WrongAnswer { .. }, None) => Examination::Unproven,
            (Examination::WrongAnswer { .. }, Some(last)) if is_unfinished => {
                Examination::NeverCompleted { last }
            }
            (examination, _) => examination,
        }))
    }

    /// Returns the repetition with the probe; `None` if a fresh stack does not work.
    async fn probe(
        &mut self,
        faults: &[PlacedFault],
        probe: Probe,
        recovery: &Recovery,
    ) -> Result<Option<RepetitionResult>, S::Error> {
        if let Recovery::Broken(_) = recovery
            && !self.passes_on_fresh_stack(1).await?
        {
            return Ok(None);
        }
        let script = Script { probe: Some(probe), ..Script::new(Purpose::Probe, faults) };
        Ok(Some(self.repeat(script).await?))
    }

    fn lacks_writes(&self, failed: &RepetitionResult, call: &Call) -> bool {
        Trace::of(&self.recording.baseline, &failed.observed)
            .lacks_writes_before(&self.recording.traces, call)
    }

    fn last_request<'a>(&self, result: &'a RepetitionResult, call: &Call) -> Option<&'a Request> {
        self.recording.baseline.last_request(&result.observed.requests, call)
    }
}

/// Whether it may be sent again: it is a read, or a write that was rejected.
fn can_be_probed(request: &Request) -> bool {
    request.is_read() || matches!(request.status, Some(400..))
}
