//! Decides `half-applied`: a write that got an error is neither completed nor undone.
//!
//! A fault at a call has given one write of the suite an error. A correct stack may then have applied all of that write,
//! or none of it. Ordeal does not read the stack's data, so it lets the suite test both readings:
//!
//! | reading | what Ordeal does with the error | the suite passes if |
//! |---|---|---|
//! | *resent* | sends the write again | nothing was applied |
//! | *answered* | gives the suite the answer from the baseline | everything was applied |
//!
//! The write is half-applied only if the suite fails under **both** readings, at each of these steps:
//!
//! 1. At once. The trial itself was the reading *resent*.
//! 2. After a short wait, in which the stack may complete or undo the write.
//! 3. On a fresh stack, where a control passes that has the same delays and the substituted answer, but no fault. The
//!    same test must fail again there, once for each reading, and more often if the suite has been flaky.
//! 4. On that stack after the whole wait, which `--completes-within` sets.
//!
//! A pass with the fault clears the stack; only one that needed no help from Ordeal gets a second try. The call is not
//! judged if the baseline's answer cannot be predicted because it has fresh ids, if an answer admits that the work has
//! failed or is pending, or if the tests time out during a wait. If they time out although the stack was idle for the whole
//! wait, the run is undecided.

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
        // Step 1. Even if the trial cannot be judged, a pass of the other reading clears the stack.
        let resent = self.analyse(trial.recurrence(), trial.clone());
        self.require_predictable_answer(write)?;
        let script = Script { on_error: OnError::UsualAnswer, ..trial.recurrence() };
        let answered = self.expect_failure(script.clone()).await?;
        if answered.observed.aftermath.errors != trial.observed.aftermath.errors {
            return Err(EarlyEnd::NotJudged(NotJudged::NotRecurring));
        }
        let readings = [resent?, self.analyse(script, answered)?];

        // Step 2.
        for reading in &readings {
            self.expect_failure_despite_wait(reading, self.short_wait_ms()).await?;
        }
        // The remaining steps are slow, so they are taken only once for each route or job.
        if let Some(same) = self.same_cause(trial, Examination::HalfApplied { resent: 0, answered: 0 }) {
            return Ok(same);
        }

        // Steps 3 and 4.
        let control = Script { substituted: Some(write.clone()), ..self.control_for(trial) };
        self.expect_recurrence_on_fresh_stack(&readings, control).await?;
        let [resent, answered] = &readings;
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
