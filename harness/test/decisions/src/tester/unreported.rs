//! Examines a suite that has failed without reconnecting, and whose runner does not report its tests.
//!
//! Its process may be stuck, or may have ended at its first failure. So the failure decides nothing, and if it recurs at
//! other moments, the run is undecided.

use ordeal_core::Rng;
use ordeal_core::suite::{Examination, Purpose};

use super::attempts::{Attempt, Attempts, RECURRENCES_MIN, Reproduction};
use super::stack::Stack;
use super::state::Tester;
use crate::evidence::repetition::RepetitionResult;
use crate::trials::connection_rounds::at_another_turn;
use crate::trials::script::Script;

impl<S: Stack> Tester<'_, S> {
    /// Repeats the fault at other moments, each time on a fresh stack.
    pub(super) async fn confirm_unreported(
        &mut self,
        failed: &RepetitionResult,
    ) -> Result<Examination, S::Error> {
        let mut rng = Rng::fork(self.plan.seed ^ u64::from(failed.number()), "elsewhere");
        let reproduction = Attempts::without_miss(RECURRENCES_MIN).run::<S::Error>(async |_| {
            if !self.passes_on_fresh_stack(1).await? {
                return Ok(Attempt::ControlFailed(Examination::AlsoWithout));
            }
            let moved = at_another_turn(&self.recording.baseline, &failed.observed, &mut rng);
            let again = self.repeat(Script::new(Purpose::Recurrence, moved.as_slice())).await?;
            Ok(if again.has_unreported_failure() { Attempt::Recurred } else { Attempt::Missed })
        });
        Ok(match reproduction.await? {
            Reproduction::ControlFailed(result) => result,
            Reproduction::Confirmed { .. } => Examination::Unproven,
            Reproduction::TooRare { .. } => Examination::NotRecurring,
        })
    }
}
