//! Decides `half-applied`: a write that got an error is neither completed nor undone.
//!
//! It applies if a fault at a call has given exactly one write of the suite an error, and no safe retry has cured it. A
//! correct stack may then have applied all of that write, or none of it. Ordeal does not read the stack's data, so it
//! lets the suite test both hypotheses:
//!
//! | hypothesis | what Ordeal does with the error | the suite passes if |
//! |---|---|---|
//! | *resent* | sends the write again | nothing was applied |
//! | *answered* | gives the suite the answer from the baseline, with its old ids | everything was applied |
//!
//! The write is half-applied only if the suite fails under **both** hypotheses, at each of these steps:
//!
//! 1. At once. The trial itself has tested the hypothesis *resent*.
//! 2. After a short wait, in which the stack may complete or undo the write: 6 s, or more if it has needed that before.
//! 3. On a fresh stack, where a control passes that has the same delays and the substituted answer, but no fault. The
//!    same test must fail again there, once for each hypothesis, and more often if the suite has been flaky.
//! 4. On that stack after the whole wait: the time of `--completes-within`, or else 20 s.
//!
//! That is a violation only with `--completes-within`. Without it, a compensation may still come, and the run is undecided.
//!
//! Each `?` below can end the examination early. There is no violation if the suite passes after Ordeal has waited, resent
//! the write or substituted its answer. `evidence/not_judged.rs` has the other early ends, such as a resend that is only
//! refused. If the tests need a value of the real answer, the calls between services stand in for the hypothesis
//! *answered*: they can clear the stack, but not convict it.

use ordeal_core::suite::{Call, Examination, OnError};

use super::stack::Stack;
use super::state::Tester;
use super::waits::{CallFailure, EarlyEnd, OrEarlyEnd};
use crate::evidence::not_judged::NotJudged;
use crate::evidence::repetition::RepetitionResult;
use crate::trials::script::{Script, Wait};

impl<S: Stack> Tester<'_, S> {
    /// Examines a trial that has failed after `write` got an error, and was sent again.
    pub(super) async fn examine_half_applied(
        &mut self,
        trial: &RepetitionResult,
        write: &Call,
    ) -> OrEarlyEnd<Examination, S> {
        match self.test_both_hypotheses(trial, write).await {
            Err(EarlyEnd::NotJudged(NotJudged::FreshAnswer(_))) => self.clear_by_calls(trial, write).await,
            examined => examined,
        }
    }

    async fn test_both_hypotheses(
        &mut self,
        trial: &RepetitionResult,
        write: &Call,
    ) -> OrEarlyEnd<Examination, S> {
        // Step 1. Even if the trial cannot be judged, a pass of the other hypothesis rules out a violation.
        let resent = self.analyse(trial.recurrence(), trial.clone());
        self.require_predictable_answer(write)?;
        let script = Script { on_error: OnError::UsualAnswer, ..trial.recurrence() };
        let answered = self.expect_failure(&script).await?;
        if answered.observed.aftermath.errors != trial.observed.aftermath.errors {
            return Err(EarlyEnd::NotJudged(NotJudged::NotRecurring));
        }
        self.require_usable_answer(&answered, write).await?;
        let resent = resent?;
        let answered = self.analyse(script, answered)?;

        // Step 2.
        self.expect_wrong_resend_despite_wait(&resent, write, self.short_wait_ms()).await?;
        self.expect_failure_despite_wait(&answered, self.short_wait_ms()).await?;
        // The remaining steps are slow, so they are taken only once for each route or job.
        // Only the kind of the result is compared, not its numbers.
        let kind = Examination::HalfApplied { resent: 0, answered: 0 };
        if let Some(same) = self.same_cause(trial, kind) {
            return Ok(same);
        }

        // Steps 3 and 4.
        let control = Script { substituted: Some(write.clone()), ..self.control_for(trial) };
        self.expect_recurrence_on_fresh_stack(&[resent.to_repeat(), answered.to_repeat()], control).await?;
        let resent = self.expect_wrong_resend_despite_wait(&resent, write, self.whole_wait_ms()).await?;
        let answered = self.expect_failure_despite_wait(&answered, self.whole_wait_ms()).await?;

        // A repetition without faults may meanwhile have refuted the predicted answer.
        self.require_predictable_answer(write)?;
        Ok(Examination::HalfApplied { resent: resent.result.number(), answered: answered.result.number() })
    }

    /// Clears the stack if the request has made all its usual writes, at once or later, or if it is undone in time.
    async fn clear_by_calls(&mut self, trial: &RepetitionResult, write: &Call) -> OrEarlyEnd<Examination, S> {
        if !trial.observed.aftermath.lacks_writes {
            return Err(EarlyEnd::Passed);
        }
        let resent = self.analyse(trial.recurrence(), trial.clone())?;
        let mut waits_ms = vec![self.short_wait_ms(), self.whole_wait_ms()];
        waits_ms.dedup();
        for wait_ms in waits_ms {
            self.expect_wrong_resend_despite_wait(&resent, write, wait_ms).await?;
            let waited = self.expect_failure(&resent.script.with_wait(Wait::UntilWork, wait_ms)).await?;
            let aftermath = &waited.observed.aftermath;
            if !aftermath.errors.is_empty() && !aftermath.lacks_writes {
                return Err(EarlyEnd::Passed);
            }
            if self.has_open_question(trial) {
                break;
            }
        }
        Err(EarlyEnd::NotJudged(NotJudged::FreshAnswer(write.route.clone())))
    }

    pub(super) async fn expect_wrong_resend_despite_wait(
        &mut self,
        resent: &CallFailure,
        write: &Call,
        wait_ms: u64,
    ) -> OrEarlyEnd<CallFailure, S> {
        let waited = self.expect_failure_despite_wait(resent, wait_ms).await?;
        waited.evidence.reject_refusal_of(write).map_err(EarlyEnd::NotJudged)?;
        Ok(waited)
    }

    pub(super) fn require_predictable_answer(&self, write: &Call) -> OrEarlyEnd<(), S> {
        if self.recording.baseline.can_predict_answer(write) {
            Ok(())
        } else {
            Err(EarlyEnd::NotJudged(NotJudged::FreshAnswer(write.route.clone())))
        }
    }

    /// Makes sure that an old id in the substituted answer is not by itself what has failed the suite.
    pub(super) async fn require_usable_answer(
        &mut self,
        answered: &RepetitionResult,
        write: &Call,
    ) -> OrEarlyEnd<(), S> {
        // A pass without faults may also correct the prediction.
        self.ensure_working_stack().await?;
        self.require_predictable_answer(write)?;
        if !self.recording.baseline.has_fresh_answer(write) {
            return Ok(());
        }
        let control = Script { substituted: Some(write.clone()), ..self.control_for(answered) };
        match self.expect_control_without(answered, control).await {
            Err(EarlyEnd::NotJudged(_)) => {
                Err(EarlyEnd::NotJudged(NotJudged::FreshAnswer(write.route.clone())))
            }
            usable => usable,
        }
    }
}
