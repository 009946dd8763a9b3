//! Finds out whether a healed stack recovers, and confirms `no-recovery` if it does not.

use std::time::Duration;

use ordeal_core::TimeLimit;
use ordeal_core::suite::{InconclusiveReason, Placement, Purpose, Repetition};

use super::repeat::RECOVERY_REPETITIONS_MIN;
use super::stack::Stack;
use super::state::Tester;
use crate::evidence::repetition::{RepetitionResult, may_be_leftovers};
use crate::trials::script::{PlacedFault, Script};

/// For how long a healed stack may give wrong answers, unless the user has promised a longer time.
pub(super) const WRONG_FOR_MS: u64 = 10_000;
/// The shortest pause between repetitions while a stack does not recover.
pub(super) const RECOVERY_PAUSE_MS: u64 = 1_000;

/// How the repetitions on a healed stack have ended.
pub(super) enum Recovery {
    Recovered,
    /// The suite kept failing, the last time in this repetition.
    Broken(Box<Repetition>),
    /// The suite still failed in this repetition, but the stack was making progress.
    Progressing {
        last: u32,
    },
}

impl<S: Stack> Tester<'_, S> {
    /// Repeats the suite on the healed stack until it passes, or the stack has had its time.
    pub(super) async fn await_recovery(&mut self) -> Result<Recovery, S::Error> {
        let began_ms = self.stack.elapsed_ms();
        let settings = &self.plan.settings;
        let promised_ms = settings.recovery_ms.max(settings.suite_completes_ms).unwrap_or(0);
        let mut failures = 0;
        let mut wrong_in_a_row = 0;
        loop {
            let healed = self.repeat(Script::without_faults(Purpose::Healed)).await?;
            if healed.has_passed() {
                if wrong_in_a_row > 0 {
                    self.recurrences.note_flakiness();
                }
                return Ok(Recovery::Recovered);
            }
            failures += 1;
            wrong_in_a_row = if healed.has_unexcused_failure() { wrong_in_a_row + 1 } else { 0 };
            let waited_ms = self.stack.elapsed_ms() - began_ms;
            let has_hung = healed.observed.exit_code.is_none();
            let is_out_of_time =
                waited_ms >= self.recovery_ms() && (has_hung || failures >= RECOVERY_REPETITIONS_MIN);
            let stays_wrong = waited_ms >= WRONG_FOR_MS && wrong_in_a_row >= RECOVERY_REPETITIONS_MIN;
            let may_catch_up = wrong_in_a_row > 0 && waited_ms < promised_ms;
            if (is_out_of_time || stays_wrong) && !may_catch_up {
                if !self.is_only_slow().await {
                    return Ok(Recovery::Broken(Box::new(healed.record)));
                }
                let limit = TimeLimit::chosen(Duration::from_millis(self.recovery_ms()));
                if Duration::from_millis(waited_ms) >= limit.bound() {
                    return Ok(Recovery::Progressing { last: healed.number() });
                }
            }
            self.stack.sleep(RECOVERY_PAUSE_MS.max(waited_ms / 4)).await;
        }
    }

    /// Checks that a fresh stack stops working after these faults, and that another one works without them. If so, returns
    /// the number of the last repetition that failed.
    pub(super) async fn confirm_no_recovery(
        &mut self,
        faults: &[PlacedFault],
    ) -> Result<Option<u32>, S::Error> {
        // A service may only connect to others at its first request.
        if !self.passes_on_fresh_stack(1).await? {
            return Ok(None);
        }
        let trial = self.repeat(Script::new(Purpose::Recurrence, faults)).await?;
        let fault = &faults[0];
        let may_have_broken_stack = match fault.placement {
            // The whole suite has run after the fault, so a pass shows a recovery.
            Placement::BeforeSuite => !trial.has_passed(),
            Placement::AtCall { .. } => true,
            // Such faults are only repeated if the suite has passed with them. A failure may leave something behind.
            _ => trial.has_passed(),
        };
        if trial.injected().is_empty() || !may_have_broken_stack {
            return Ok(None);
        }
        let Recovery::Broken(last) = self.await_recovery().await? else { return Ok(None) };
        let is_explained_by_leftovers = may_have_left_data(&trial, fault) && may_be_leftovers(&last);
        let has_skipped_tests = last.inconclusive == Some(InconclusiveReason::Skipped);
        if is_explained_by_leftovers || has_skipped_tests {
            return Ok(None);
        }
        // The suite has failed from its third repetition on, at the latest, so the control needs as many.
        if self.passes_on_fresh_stack(3).await? { Ok(Some(last.number)) } else { Ok(None) }
    }
}

/// Whether the fault has cut a test short that may have written something.
fn may_have_left_data(trial: &RepetitionResult, fault: &PlacedFault) -> bool {
    let has_failed_at_call = fault.is_at_call() && !trial.has_passed();
    let was_cut_short = trial.record.inconclusive.is_some() || has_failed_at_call;
    let mut writes = trial.observed.requests.iter().filter(|request| !request.is_read());
    let has_written = writes.any(|write| matches!(write.status, Some(200..300)));
    let has_opaque_traffic = !trial.observed.connections.is_empty();
    was_cut_short && (has_written || has_opaque_traffic)
}
