//! Confirms on a fresh stack that an answer is wrong, or that the suite's process does not recover.
//!
//! | attempts with the faults | controls without them | result |
//! |---|---|---|
//! | | fail on a fresh stack | `AlsoWithout` |
//! | recur often enough | pass | `Stuck`; `WrongAnswer` if most recurrences prove it, or else `Unproven` |
//! | stay away too often | pass | `NotRecurring`; `Unproven` if it has recurred, and may be a race |

use ordeal_core::Rng;
use ordeal_core::internal::Settings;
use ordeal_core::internal::suite::{Examination, InconclusiveReason, Purpose};

use super::attempts::{Attempt, Attempts, RECURRENCES_MAX, RECURRENCES_MIN, Reproduction};
use super::recovery::RECOVERY_PAUSE_MS;
use super::stack::Stack;
use super::state::Tester;
use crate::evidence::difference::Cause;
use crate::evidence::reconnect::breaks_promise;
use crate::evidence::repetition::RepetitionResult;
use crate::observation::output::is_same_failure;
use crate::trials::connection_rounds::at_another_turn;
use crate::trials::script::{PlacedFault, Script};

/// How many more recurrences are needed after a control has failed by chance.
const RECURRENCES_PER_FLAKY_CONTROL: u32 = 2;

/// How a repetition with the same faults compares with a failure.
enum Likeness {
    /// The same test fails, and nothing but an answer can be the cause.
    SameAndProved,
    /// The same test fails, but perhaps over something that Ordeal cannot read.
    SameButUnproved,
    Different,
}

/// Whether the stack passes the suite without faults.
#[derive(PartialEq, Eq)]
enum Control {
    Passed,
    FailedOnFreshStack,
}

impl<S: Stack> Tester<'_, S> {
    /// Runs the suite on a fresh stack without the faults and with them, in turns.
    pub(super) async fn confirm_wrong_answer(
        &mut self,
        wrong: &RepetitionResult,
        faults: &[PlacedFault],
    ) -> Result<Examination, S::Error> {
        let control = self.control_for(wrong);
        let mut script = Script::new(Purpose::Recurrence, faults);
        if let Some(Cause::Refused(_)) = wrong.cause {
            // The probe has shown that waiting does not help.
            script.retry_ms = RECOVERY_PAUSE_MS;
        }
        self.renew().await?;
        let mut proved = 0;
        let attempts = Attempts::with_one_miss(self.recurrences.get());
        let reproduction = attempts.run::<S::Error>(async |attempts| {
            if self.run_control(&control, attempts).await? == Control::FailedOnFreshStack {
                return Ok(Attempt::ControlFailed);
            }
            let again = self.repeat(script.clone()).await?;
            match likeness(wrong, &again) {
                Likeness::SameAndProved => proved += 1,
                Likeness::SameButUnproved => {}
                Likeness::Different => return Ok(Attempt::Missed),
            }
            Ok(Attempt::Recurred)
        });
        Ok(match reproduction.await? {
            Reproduction::ControlFailed => Examination::AlsoWithout,
            Reproduction::Confirmed { recurred } if 2 * proved > recurred => {
                Examination::WrongAnswer { recurred }
            }
            Reproduction::Confirmed { .. } => Examination::Unproven,
            Reproduction::TooRare { recurred } => {
                self.recurrences.note_flakiness();
                // An answer that is wrong again is no flaky test, but may be a race.
                let may_be_race = recurred > 0 && wrong.record.difference.is_some();
                if may_be_race { Examination::Unproven } else { Examination::NotRecurring }
            }
        })
    }

    /// Runs the control before an attempt. Its failure only counts on a fresh stack.
    async fn run_control(&mut self, control: &Script, attempts: &mut Attempts) -> Result<Control, S::Error> {
        let first = self.repeat(control.clone()).await?;
        if first.has_passed() {
            return Ok(Control::Passed);
        }
        if attempts.made() == 0 {
            return Ok(Control::FailedOnFreshStack);
        }
        // The suite fails by chance, or the last attempt has left something behind.
        if self.repeat(control.clone()).await?.has_passed() {
            if first.has_unexcused_failure() {
                let raised = (attempts.needed + RECURRENCES_PER_FLAKY_CONTROL).min(RECURRENCES_MAX);
                attempts.needed = attempts.needed.max(raised);
            }
            return Ok(Control::Passed);
        }
        self.renew().await?;
        let on_fresh_stack = self.repeat(control.clone()).await?;
        Ok(if on_fresh_stack.has_passed() { Control::Passed } else { Control::FailedOnFreshStack })
    }

    /// Repeats a fault after which the suite's process did not recover. Only a promise makes that a violation, and then it
    /// must not depend on the moment of the fault.
    pub(super) async fn confirm_stuck(&mut self, stuck: &RepetitionResult) -> Result<Examination, S::Error> {
        let mut rng = Rng::fork(self.plan.seed ^ u64::from(stuck.number()), "elsewhere");
        let is_promised = breaks_promise(&Settings::of(self.plan), stuck.record.reconnection);
        let has_hung = stuck.observed.exit_code.is_none();
        let attempts = Attempts::without_miss(if is_promised { RECURRENCES_MIN } else { 1 });
        let reproduction = attempts.run::<S::Error>(async |attempts| {
            if !self.passes_on_fresh_stack(1).await? {
                return Ok(Attempt::ControlFailed);
            }
            let is_moved = attempts.made() > 0 && !has_hung;
            let mut faults = stuck.injected().to_vec();
            if is_moved
                && let Some(moved) = at_another_turn(&self.recording.baseline, &stuck.observed, &mut rng)
            {
                faults = vec![moved];
            }
            let again = self.repeat(Script::new(Purpose::Recurrence, &faults)).await?;
            let has_hung_again = again.observed.exit_code.is_none();
            let is_same = again.is_stuck() && has_hung_again == has_hung;
            // After a later moment, too few tests may be left to tell.
            let is_cut_short = is_moved && again.record.inconclusive == Some(InconclusiveReason::EndedEarly);
            Ok(if is_same || is_cut_short { Attempt::Recurred } else { Attempt::Missed })
        });
        Ok(match reproduction.await? {
            Reproduction::ControlFailed => Examination::AlsoWithout,
            Reproduction::Confirmed { recurred } => Examination::Stuck { recurred },
            Reproduction::TooRare { recurred: 0 } => Examination::NotRecurring,
            Reproduction::TooRare { .. } => Examination::Unproven,
        })
    }
}

fn likeness(wrong: &RepetitionResult, again: &RepetitionResult) -> Likeness {
    if !is_same_failure(&wrong.observed.output, &again.observed.output) {
        return Likeness::Different;
    }
    match (&wrong.cause, &again.cause) {
        (Some(Cause::Refused(first)), Some(Cause::Refused(now))) if first.call.route == now.call.route => {
            Likeness::SameAndProved
        }
        (_, Some(Cause::Suspect(suspicion))) if suspicion.is_provable => Likeness::SameAndProved,
        (_, Some(Cause::Suspect(_))) => Likeness::SameButUnproved,
        _ => Likeness::Different,
    }
}
