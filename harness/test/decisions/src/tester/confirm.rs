//! Confirms on a fresh stack that an answer is wrong, or that the suite's process does not recover.
//!
//! | attempts with the faults | controls without them | result |
//! |---|---|---|
//! | | have the same failure on a fresh stack | `AlsoWithout` |
//! | | fail in the same tests, but in another way | `Unproven` |
//! | recur often enough | pass those tests | `Stuck`; `WrongAnswer` if most recurrences prove it, or else `Unproven` |
//! | stay away too often | pass those tests | `NotRecurring`; `Unproven` if it has recurred, and may be a race |

use ordeal_core::Rng;
use ordeal_core::suite::{Examination, InconclusiveReason, Purpose};

use super::attempts::{Attempt, Attempts, RECURRENCES_MAX, RECURRENCES_MIN, Reproduction};
use super::recovery::RECOVERY_PAUSE_MS;
use super::stack::Stack;
use super::state::Tester;
use crate::evidence::control::{self, ControlFinding};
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

impl<S: Stack> Tester<'_, S> {
    /// Runs the suite on a fresh stack without the faults and with them, in turns.
    pub(super) async fn confirm_wrong_answer(
        &mut self,
        wrong: &RepetitionResult,
        faults: &[PlacedFault],
    ) -> Result<Examination, S::Error> {
        let control = self.control_for_first(wrong, faults.len());
        let mut script = Script::new(Purpose::Recurrence, faults);
        if let Some(Cause::Refused(_)) = wrong.cause {
            // The probe has shown that waiting does not help.
            script.retry_ms = RECOVERY_PAUSE_MS;
        }
        self.renew().await?;
        let mut proved = 0;
        let attempts = Attempts::with_one_miss(self.recurrences.get());
        let reproduction = attempts.run::<S::Error>(async |attempts| {
            let without = self.run_control(wrong, &control, attempts).await?;
            match control::compare(&self.recording.baseline, wrong, &without) {
                ControlFinding::NeedsFault => {}
                ControlFinding::Excuses => return Ok(Attempt::ControlFailed(Examination::AlsoWithout)),
                ControlFinding::Obscures => return Ok(Attempt::ControlFailed(Examination::Unproven)),
            }
            let again = self.repeat(script.clone()).await?;
            match likeness(wrong, &again, &without) {
                Likeness::SameAndProved => proved += 1,
                Likeness::SameButUnproved => {}
                Likeness::Different => return Ok(Attempt::Missed),
            }
            Ok(Attempt::Recurred)
        });
        Ok(match reproduction.await? {
            Reproduction::ControlFailed(result) => result,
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

    /// Runs the control before an attempt. If it has the failure too, that only counts on a fresh stack.
    async fn run_control(
        &mut self,
        wrong: &RepetitionResult,
        control: &Script,
        attempts: &mut Attempts,
    ) -> Result<RepetitionResult, S::Error> {
        let first = self.repeat(control.clone()).await?;
        if attempts.made() == 0 || self.lacks_failure(&first, wrong) {
            return Ok(first);
        }
        // The suite fails by chance, or the last attempt has left something behind.
        let second = self.repeat(control.clone()).await?;
        if self.lacks_failure(&second, wrong) {
            if first.has_unexcused_failure() {
                let raised = (attempts.needed + RECURRENCES_PER_FLAKY_CONTROL).min(RECURRENCES_MAX);
                attempts.needed = attempts.needed.max(raised);
            }
            return Ok(second);
        }
        self.renew().await?;
        self.repeat(control.clone()).await
    }

    fn lacks_failure(&self, control: &RepetitionResult, wrong: &RepetitionResult) -> bool {
        control::compare(&self.recording.baseline, wrong, control) == ControlFinding::NeedsFault
    }

    /// Repeats a fault after which the suite's process did not recover. Only a promise makes that a violation, and then it
    /// must not depend on the moment of the fault.
    pub(super) async fn confirm_stuck(&mut self, stuck: &RepetitionResult) -> Result<Examination, S::Error> {
        let mut rng = Rng::fork(self.plan.seed ^ u64::from(stuck.number()), "elsewhere");
        let is_promised = breaks_promise(&self.plan.settings, stuck.record.reconnection);
        let has_hung = stuck.observed.exit_code.is_none();
        let attempts = Attempts::without_miss(if is_promised { RECURRENCES_MIN } else { 1 });
        let reproduction = attempts.run::<S::Error>(async |attempts| {
            if !self.passes_on_fresh_stack(1).await? {
                return Ok(Attempt::ControlFailed(Examination::AlsoWithout));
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
            Reproduction::ControlFailed(result) => result,
            Reproduction::Confirmed { recurred } => Examination::Stuck { recurred },
            Reproduction::TooRare { recurred: 0 } => Examination::NotRecurring,
            Reproduction::TooRare { .. } => Examination::Unproven,
        })
    }
}

fn likeness(wrong: &RepetitionResult, again: &RepetitionResult, control: &RepetitionResult) -> Likeness {
    let is_same = if control.has_passed() {
        is_same_failure(&wrong.observed.output, &again.observed.output)
    } else {
        !control::own_failures(wrong, control).is_disjoint(&control::own_failures(again, control))
    };
    if !is_same {
        return Likeness::Different;
    }
    match (&wrong.cause, &again.cause) {
        (Some(Cause::Refused(first)), Some(Cause::Refused(now))) if first.call.route == now.call.route => {
            Likeness::SameAndProved
        }
        // A probe has shown what comes of waiting for that answer.
        (
            Some(Cause::Excused(InconclusiveReason::Polling { call: first })),
            Some(Cause::Excused(InconclusiveReason::Polling { call: now })),
        ) if first.route == now.route => Likeness::SameAndProved,
        (_, Some(Cause::Suspect(suspicion))) if suspicion.is_provable => Likeness::SameAndProved,
        (_, Some(Cause::Suspect(_))) => Likeness::SameButUnproved,
        _ => Likeness::Different,
    }
}
