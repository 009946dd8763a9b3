//! The steps by which a fault at a call is examined: it is repeated while the stack gets time to complete or undo its work.
//!
//! Each `expect_…` function returns only if the suspicion stands. Otherwise it ends the examination with an [`EarlyEnd`].

use ordeal_core::internal::Settings;
use ordeal_core::internal::suite::Examination;

use super::attempts::{Attempt, Attempts, MISSES_MAX, Reproduction};
use super::health::Resilience;
use super::stack::Stack;
use super::state::{RedeliveryWait, Tester};
use crate::evidence::call_failure::{CallEvidence, NotJudged, may_have_failed_over_wait};
use crate::evidence::repetition::RepetitionResult;
use crate::observation::Aftermath;
use crate::observation::output::is_same_failure;
use crate::trials::script::{Script, Wait};

/// The first wait, unless the stack is known to need longer.
pub(super) const SHORT_WAIT_MS: u64 = 6_000;
/// The whole wait if nothing is promised, and no service works in the background. Otherwise it is that for a recovery.
pub(super) const PLAIN_WAIT_MS: u64 = 20_000;
/// The repetitions with the short wait and with the whole one count as recurrences.
const RECURRENCES_WITH_WAIT: u32 = 2;

/// Why an examination ends without a confirmed failure.
pub(super) enum EarlyEnd<E> {
    /// The suite has passed with the fault, which clears the stack.
    Passed,
    NotJudged(NotJudged),
    StackError(E),
}

impl<E> From<E> for EarlyEnd<E> {
    fn from(error: E) -> Self {
        EarlyEnd::StackError(error)
    }
}

pub(super) type OrEarlyEnd<T, S> = Result<T, EarlyEnd<<S as Stack>::Error>>;

/// A repetition that has failed with a fault at a call, and the script that repeats it.
pub(super) struct CallFailure {
    pub(super) script: Script,
    pub(super) result: RepetitionResult,
    pub(super) evidence: CallEvidence,
}

impl CallFailure {
    /// Whether Ordeal has itself seen that waiting does not help this failure, so that it does not need the suite's word.
    fn is_seen_to_outlast(&self, wait: &Aftermath) -> bool {
        let Some((unsettled, _)) = &wait.unsettled else { return false };
        let is_same_answer =
            wait.is_unchanged && self.evidence.is_only_difference && self.evidence.call() == Some(unsettled);
        wait.was_idle_throughout() || is_same_answer
    }
}

impl<S: Stack> Tester<'_, S> {
    /// Runs the suite with a fault at a call.
    pub(super) async fn repeat_at_call(&mut self, script: Script) -> Result<RepetitionResult, S::Error> {
        // Jobs that outlast a repetition would shift the numbers of the calls that are counted from its start.
        let is_counted_from_start = script.at_call().is_some_and(|(point, _)| point.request.is_none());
        if is_counted_from_start && let Some(last_write_ms) = self.recording.last_trailing_write_ms() {
            self.stack.sleep(2 * last_write_ms).await;
        }
        let result = self.repeat(script).await?;
        self.health.check_later(&result);
        Ok(result)
    }

    /// Finds where a failed repetition first went wrong, unless it cannot be judged.
    pub(super) fn analyse(&self, script: Script, result: RepetitionResult) -> OrEarlyEnd<CallFailure, S> {
        let evidence = CallEvidence::of(&self.recording, &result).map_err(EarlyEnd::NotJudged)?;
        Ok(CallFailure { script, result, evidence })
    }

    /// Refers to an earlier failure of this kind in the same request or job, if there is one.
    pub(super) fn same_cause(&self, trial: &RepetitionResult, kind: Examination) -> Option<Examination> {
        let subject = self.recording.subject(trial.injected())?;
        let first = self.findings.earlier_failure_of(&subject, kind)?;
        Some(Examination::SameCause { first })
    }

    /// Runs the suite, which must reach the call and fail.
    pub(super) async fn expect_failure(&mut self, script: Script) -> OrEarlyEnd<RepetitionResult, S> {
        let result = self.repeat_at_call(script).await?;
        self.require_failure(result)
    }

    /// The same for a failure that is known. If the suite passes without any help from Ordeal, it has won a race or the
    /// fault has hit a neighbouring job, so the failure gets a second try.
    async fn expect_failure_again(&mut self, script: &Script) -> OrEarlyEnd<RepetitionResult, S> {
        for _ in 0..=MISSES_MAX {
            let result = self.repeat_at_call(script.clone()).await?;
            let was_helped = result.record.waited_ms.is_some() || result.record.on_error.is_some();
            if was_helped || !result.has_passed() {
                return self.require_failure(result);
            }
        }
        Err(EarlyEnd::NotJudged(NotJudged::NotRecurring))
    }

    /// Learns from the wait of a repetition, and ends the examination unless the suite has reached the call and failed.
    fn require_failure(&mut self, result: RepetitionResult) -> OrEarlyEnd<RepetitionResult, S> {
        if result.injected().is_empty() {
            return Err(EarlyEnd::NotJudged(NotJudged::NotReachedAgain));
        }
        let aftermath = &result.observed.aftermath;
        if !aftermath.is_waited_out
            && let Some(waited_ms) = aftermath.waited_ms
        {
            self.waits.settling_ms_max = self.waits.settling_ms_max.max(waited_ms);
        }
        if result.has_passed() {
            if aftermath.was_idle_throughout() {
                self.waits.redelivery = RedeliveryWait::Pointless;
            }
            return Err(EarlyEnd::Passed);
        }
        Ok(result)
    }

    /// Renews the stack, on which this control must pass.
    pub(super) async fn expect_pass_on_fresh_stack(&mut self, control: Script) -> OrEarlyEnd<(), S> {
        self.health.forget_unchecked();
        self.renew().await?;
        if self.repeat(control).await?.has_passed() {
            Ok(())
        } else {
            Err(EarlyEnd::NotJudged(NotJudged::AlsoWithout))
        }
    }

    /// Repeats these failures in turns, without a wait, on a fresh stack on which the control passes.
    pub(super) async fn expect_recurrence_on_fresh_stack(
        &mut self,
        failures: &[CallFailure],
        control: Script,
    ) -> OrEarlyEnd<(), S> {
        self.expect_pass_on_fresh_stack(control).await?;
        let rounds = self.recurrences.get() - RECURRENCES_WITH_WAIT;
        let attempts = Attempts::without_miss(rounds * failures.len() as u32);
        let reproduction = attempts.run::<EarlyEnd<S::Error>>(async |attempts| {
            let failure = &failures[attempts.made() as usize % failures.len()];
            self.ensure_working_stack().await?;
            let again = self.expect_failure_again(&failure.script).await?;
            let is_same = is_same_failure(&again.observed.output, &failure.result.observed.output);
            Ok(if is_same { Attempt::Recurred } else { Attempt::Missed })
        });
        match reproduction.await? {
            Reproduction::Confirmed { .. } => Ok(()),
            Reproduction::TooRare { .. } => Err(EarlyEnd::NotJudged(NotJudged::NotRecurring)),
            Reproduction::ControlFailed => Err(EarlyEnd::NotJudged(NotJudged::AlsoWithout)),
        }
    }

    /// Returns a repetition that fails in the same way although the stack has had all this time. The ways to wait are
    /// tried from the cheapest on, until one has really taken that long.
    pub(super) async fn expect_failure_despite_wait(
        &mut self,
        failure: &CallFailure,
        wait_ms: u64,
    ) -> OrEarlyEnd<CallFailure, S> {
        let is_whole_wait = wait_ms >= self.whole_wait_ms();
        for wait in [Wait::AtReads, Wait::UntilWork, Wait::Whole] {
            if is_whole_wait || self.health.resilience() == Resilience::Fragile {
                self.ensure_working_stack().await?;
            }
            let script = failure.script.with_wait(wait, wait_ms);
            let result = self.expect_failure_again(&script).await?;
            let aftermath = &result.observed.aftermath;
            let has_suite_given_up = !failure.is_seen_to_outlast(aftermath)
                && may_have_failed_over_wait(&result.observed, &failure.result.observed);
            if has_suite_given_up {
                return if !aftermath.was_idle_throughout() {
                    Err(EarlyEnd::NotJudged(NotJudged::SuiteGaveUp))
                } else if is_whole_wait {
                    Err(EarlyEnd::NotJudged(NotJudged::SuiteGaveUpOnIdleStack))
                } else {
                    // The stack has done nothing, so the failure without a wait stands until the whole wait decides.
                    self.analyse(script, failure.result.clone())
                };
            }
            if aftermath.is_waited_out && aftermath.errors == failure.result.observed.aftermath.errors {
                let waited = self.analyse(script, result)?;
                // After a failed test, later reads differ anyway, so the time may have gone into the wrong read.
                let has_waited_at_right_read =
                    waited.evidence.is_in_sequence || waited.evidence.call() == failure.evidence.call();
                if wait != Wait::AtReads || has_waited_at_right_read {
                    return Ok(waited);
                }
            }
        }
        Err(EarlyEnd::NotJudged(NotJudged::NotRecurring))
    }

    /// All the time that the stack gets to complete or undo a write.
    pub(super) fn whole_wait_ms(&self) -> u64 {
        let default_ms =
            if self.recording.has_background_jobs() { self.recovery_ms() } else { PLAIN_WAIT_MS };
        Settings::of(self.plan).suite_completes_ms.unwrap_or(default_ms)
    }

    /// The time of the first wait, which clears most correct stacks cheaply.
    pub(super) fn short_wait_ms(&self) -> u64 {
        SHORT_WAIT_MS.max(self.waits.settling_ms_max * 3 / 2).min(self.whole_wait_ms())
    }
}
