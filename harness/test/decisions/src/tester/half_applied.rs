//! Decides `half-applied`: a write that got an error is neither completed nor undone.
//!
//! It applies if a fault at a call has given exactly one write of the suite an error, and no safe retry has cured it. A
//! correct stack may then have applied all of that write, or none of it. Ordeal does not read the stack's data, so it
//! lets the suite test both hypotheses:
//!
//! | hypothesis | what Ordeal does with the error | the suite passes if |
//! |---|---|---|
//! | *resent* | sends the write again | nothing was applied |
//! | *answered* | gives the suite the answer from the baseline | everything was applied |
//!
//! The write is half-applied only if the suite fails under **both** hypotheses, at each of these steps:
//!
//! 1. At once. The trial itself has tested the hypothesis *resent*.
//! 2. After a short wait, in which the stack may complete or undo the write: 6 s, or more if it has needed that before.
//! 3. On a fresh stack, where a control passes that has the same delays and the substituted answer, but no fault. The
//!    same test must fail again there, once for each hypothesis, and more often if the suite has been flaky.
//! 4. On that stack after the whole wait: 20 s, or the time of `--completes-within`.
//!
//! Each `?` below can end the examination early, with one of these results:
//!
//! - There is no violation if the suite passes after Ordeal has waited, resent the write or substituted its answer.
//! - The call is not judged if a known failure is missing twice without such help, if the baseline's answer has ids that
//!   differ in each run, if an answer admits that the work has failed or is pending, or if the tests time out during a wait.
//! - The run is undecided if they time out although the stack was idle for the whole wait.

use ordeal_core::internal::suite::{Call, Examination, OnError};

use super::stack::Stack;
use super::state::Tester;
use super::waits::{EarlyEnd, OrEarlyEnd};
use crate::evidence::call_failure::NotJudged;
use crate::evidence::repetition::RepetitionResult;
use crate::trials::script::Script;

impl<S: Stack> Tester<'_, S> {
    /// Examines a trial that has failed after `write` got an error, and was sent again.
    pub(super) async fn examine_half_applied(
        &mut self,
        trial: &RepetitionResult,
        write: &Call,
    ) -> OrEarlyEnd<Examination, S> {
        // Step 1. Even if the trial cannot be judged, a pass of the other hypothesis rules out a violation.
        let resent = self.analyse(trial.recurrence(), trial.clone());
        self.require_predictable_answer(write)?;
        let script = Script { on_error: OnError::UsualAnswer, ..trial.recurrence() };
        let answered = self.expect_failure(script.clone()).await?;
        if answered.observed.aftermath.errors != trial.observed.aftermath.errors {
            return Err(EarlyEnd::NotJudged(NotJudged::NotRecurring));
        }
        let hypotheses = [resent?, self.analyse(script, answered)?];

        // Step 2.
        for hypothesis in &hypotheses {
            self.expect_failure_despite_wait(hypothesis, self.short_wait_ms()).await?;
        }
        // The remaining steps are slow, so they are taken only once for each route or job.
        // Only the kind of the result is compared, not its numbers.
        let kind = Examination::HalfApplied { resent: 0, answered: 0 };
        if let Some(same) = self.same_cause(trial, kind) {
            return Ok(same);
        }

        // Steps 3 and 4.
        let control = Script { substituted: Some(write.clone()), ..self.control_for(trial) };
        self.expect_recurrence_on_fresh_stack(&hypotheses, control).await?;
        let [resent, answered] = &hypotheses;
        let resent = self.expect_failure_despite_wait(resent, self.whole_wait_ms()).await?;
        let answered = self.expect_failure_despite_wait(answered, self.whole_wait_ms()).await?;

        // A repetition without faults may meanwhile have refuted the predicted answer.
        self.require_predictable_answer(write)?;
        Ok(Examination::HalfApplied { resent: resent.result.number(), answered: answered.result.number() })
    }

    fn require_predictable_answer(&self, write: &Call) -> OrEarlyEnd<(), S> {
        if self.recording.baseline.can_predict_answer(write) {
            Ok(())
        } else {
            Err(EarlyEnd::NotJudged(NotJudged::FreshAnswer(write.route.clone())))
        }
    }
}
