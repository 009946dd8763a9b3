//! Examines a suite that has failed after its own connection broke, and does not say how many of its tests have.
//!
//! One failed test would be expected, and many would show that its process is stuck. So the failure decides nothing, and
//! if it recurs, the run is undecided.

use ordeal_core::internal::suite::Examination;

use super::attempts::{Attempt, Attempts, Reproduction};
use super::stack::Stack;
use super::state::Tester;
use crate::evidence::repetition::RepetitionResult;

impl<S: Stack> Tester<'_, S> {
    /// Repeats the fault on a fresh stack.
    pub(super) async fn confirm_uncounted(
        &mut self,
        failed: &RepetitionResult,
    ) -> Result<Examination, S::Error> {
        let reproduction = Attempts::without_miss(1).run::<S::Error>(async |_| {
            if !self.passes_on_fresh_stack(1).await? {
                return Ok(Attempt::ControlFailed(Examination::AlsoWithout));
            }
            let again = self.repeat(failed.recurrence()).await?;
            Ok(if again.has_passed() { Attempt::Missed } else { Attempt::Recurred })
        });
        Ok(match reproduction.await? {
            Reproduction::ControlFailed(result) => result,
            Reproduction::Confirmed { .. } => Examination::Unproven,
            Reproduction::TooRare { .. } => Examination::NotRecurring,
        })
    }
}
