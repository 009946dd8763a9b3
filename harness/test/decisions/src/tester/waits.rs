//! The steps by which a fault at a call is examined: it is repeated while the stack gets time to complete or undo its work.
//!
//! Each `expect_…` function returns only if the suspicion stands. Otherwise it ends the examination with an [`EarlyEnd`].

use ordeal_core::suite::Examination;

use super::attempts::{Attempt, Attempts, MISSES_MAX, Reproduction};
use super::health::Resilience;
use super::stack::Stack;
use super::state::{RedeliveryWait, Tester};
use crate::baseline::trace::{Trace, TracedCall, WriteBalance};
use crate::evidence::call_failure::{CallEvidence, may_have_failed_over_wait};
use crate::evidence::control::{self, ControlFinding};
use crate::evidence::not_judged::NotJudged;
use crate::evidence::repetition::RepetitionResult;
use crate::observation::Aftermath;
use crate::observation::output::is_same_failure;
use crate::trials::script::{DueWrites, Script, Wait};

/// The first wait, unless the stack is known to need longer.
pub(super) const SHORT_WAIT_MS: u64 = 6_000;
/// The whole wait if nothing is promised, and no service works in the background. Otherwise it is that for a recovery.
const PLAIN_WAIT_MS: u64 = 20_000;
/// The repetitions with the short wait and with the whole one count as recurrences.
const RECURRENCES_WITH_WAIT: u32 = 2;
/// How often a fault is aimed at a call that is not made.
const AIMS_MAX: u32 = 3;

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

    /// The tests have timed out during this wait. Ordeal may still have seen the wrong answer become right.
    pub(super) fn after_suite_gave_up<E>(&self, wait: &Aftermath) -> EarlyEnd<E> {
        let has_settled = wait.settled.is_some() && wait.settled.as_ref() == self.evidence.call();
        if has_settled && !wait.is_waited_out {
            EarlyEnd::Passed
        } else {
            EarlyEnd::NotJudged(NotJudged::SuiteGaveUp)
        }
    }

    /// What repeats it, and what it looked like.
    pub(super) fn to_repeat(&self) -> (&Script, &RepetitionResult) {
        (&self.script, &self.result)
    }
}

impl<S: Stack> Tester<'_, S> {
    /// Runs the suite with a fault at a call.
    pub(super) async fn repeat_at_call(&mut self, mut script: Script) -> Result<RepetitionResult, S::Error> {
        // Jobs that outlast a repetition would shift the numbers of the calls that are counted from its start.
        let is_counted_from_start = script.at_call().is_some_and(|(point, _)| point.request.is_none());
        if is_counted_from_start && let Some(last_write_ms) = self.recording.last_trailing_write_ms() {
            self.stack.sleep(2 * last_write_ms).await;
        }
        let began_ms = self.stack.elapsed_ms();
        if let Some((point, _)) = script.at_call() {
            script.due_writes = DueWrites::from_call(&self.recording.traces, point);
        }
        let is_recent = |since_ms: &u64| began_ms - since_ms < self.whole_wait_ms();
        let backlog_since_ms = self.waits.backlog_since_ms.filter(is_recent);
        script.backlog_ms = backlog_since_ms.map_or(0, |since_ms| began_ms - since_ms);

        let result = self.repeat(script).await?;
        self.health.check_later(&result);

        if self.balance_of_hit_job(&result) == Some(WriteBalance::Missing) {
            self.waits.backlog_since_ms = backlog_since_ms.or(Some(began_ms));
        } else if result.observed.aftermath.waited_ms.is_some() {
            self.waits.backlog_since_ms = None;
        }
        Ok(result)
    }

    /// How the writes of a repetition compare with the baseline's, if its fault has hit a job.
    pub(super) fn balance_of_hit_job(&self, result: &RepetitionResult) -> Option<WriteBalance> {
        let trace = Trace::of(&self.recording.baseline, &result.observed);
        if !trace.hit_call().is_some_and(TracedCall::is_in_job) {
            return None;
        }
        trace.write_balance(&self.recording.traces, None)
    }

    /// Finds where a failed repetition first went wrong, unless it cannot be judged.
    pub(super) fn analyse(&self, script: Script, result: RepetitionResult) -> OrEarlyEnd<CallFailure, S> {
        let evidence = CallEvidence::of(&self.recording, &result).map_err(EarlyEnd::NotJudged)?;
        Ok(CallFailure { script, result, evidence })
    }

    /// Refers to an earlier failure of this kind in the same request or job, if there is one.
    pub(super) fn same_cause(&self, trial: &RepetitionResult, kind: Examination) -> Option<Examination> {
        let subject = self.recording.subject(trial.injected())?;
        let first = self.findings.earlier_failure_of(&subject, kind, trial.record.unusual.is_some())?;
        Some(Examination::SameCause { first })
    }

    /// Runs the suite with a fault at a call, and again if that call was not made.
    pub(super) async fn repeat_until_reached(&mut self, script: &Script) -> OrEarlyEnd<RepetitionResult, S> {
        for _ in 0..AIMS_MAX {
            let result = self.repeat_at_call(script.clone()).await?;
            if !result.injected().is_empty() {
                return Ok(result);
            }
            // What an earlier failure has left behind may stop the tests before the call.
            self.ensure_working_stack().await?;
        }
        Err(EarlyEnd::NotJudged(NotJudged::NotReachedAgain))
    }

    /// Runs the suite, which must reach the call and fail. If the suite passes without any help from Ordeal, it has
    /// won a race or the fault has hit a neighbouring job, so the failure gets a second try.
    pub(super) async fn expect_failure(&mut self, script: &Script) -> OrEarlyEnd<RepetitionResult, S> {
        for _ in 0..=MISSES_MAX {
            let result = self.repeat_until_reached(script).await?;
            let was_helped = result.record.waited_ms.is_some() || result.record.on_error.is_some();
            if was_helped || !result.has_passed() {
                return self.require_failure(result);
            }
        }
        Err(EarlyEnd::NotJudged(NotJudged::NotRecurring))
    }

    /// Learns from the wait of a repetition, and ends the examination unless the suite has failed.
    fn require_failure(&mut self, result: RepetitionResult) -> OrEarlyEnd<RepetitionResult, S> {
        let aftermath = &result.observed.aftermath;
        if !aftermath.is_waited_out
            && let Some(waited_ms) = aftermath.waited_ms
        {
            self.waits.settling_ms_max = self.waits.settling_ms_max.max(waited_ms);
        }
        if result.has_passed() {
            // Answers that Ordeal has made up say nothing for the stack.
            if aftermath.has_simulated_answers
                && let Some(write) = aftermath.errors.first()
            {
                return Err(EarlyEnd::NotJudged(NotJudged::FreshAnswer(write.route.clone())));
            }
            let has_waited_for_redelivery = aftermath.waited_ms >= Some(self.redelivery_wait_ms());
            if has_waited_for_redelivery && aftermath.was_idle_throughout() {
                self.waits.redelivery = RedeliveryWait::Pointless;
            }
            return Err(EarlyEnd::Passed);
        }
        Ok(result)
    }

    /// Runs a control, which must not have this failure.
    pub(super) async fn expect_control_without(
        &mut self,
        failed: &RepetitionResult,
        control: Script,
    ) -> OrEarlyEnd<(), S> {
        let control = self.repeat(control).await?;
        match control::compare(&self.recording.baseline, failed, &control) {
            ControlFinding::NeedsFault => Ok(()),
            ControlFinding::Excuses => Err(EarlyEnd::NotJudged(NotJudged::AlsoWithout)),
            ControlFinding::Obscures => Err(EarlyEnd::NotJudged(NotJudged::ControlObscures)),
        }
    }

    /// The same on a fresh stack.
    pub(super) async fn expect_fresh_control_without(
        &mut self,
        failed: &RepetitionResult,
        control: Script,
    ) -> OrEarlyEnd<(), S> {
        self.health.forget_unchecked();
        self.renew().await?;
        self.expect_control_without(failed, control).await
    }

    /// Repeats these failures in turns, without a wait, on a fresh stack. The control must not have the last of them.
    pub(super) async fn expect_recurrence_on_fresh_stack(
        &mut self,
        failures: &[(&Script, &RepetitionResult)],
        control: Script,
    ) -> OrEarlyEnd<(), S> {
        let (_, last_failure) = failures[failures.len() - 1];
        self.expect_fresh_control_without(last_failure, control).await?;
        let rounds = self.recurrences.get() - RECURRENCES_WITH_WAIT;
        let attempts = Attempts::without_miss(rounds * failures.len() as u32);
        let reproduction = attempts.run::<EarlyEnd<S::Error>>(async |attempts| {
            let (script, failed) = failures[attempts.made() as usize % failures.len()];
            self.ensure_working_stack().await?;
            let again = self.expect_failure(script).await?;
            let is_same = is_same_failure(&again.observed.output, &failed.observed.output);
            Ok(if is_same { Attempt::Recurred } else { Attempt::Missed })
        });
        match reproduction.await? {
            Reproduction::Confirmed { .. } => Ok(()),
            Reproduction::TooRare { .. } | Reproduction::ControlFailed(_) => {
                Err(EarlyEnd::NotJudged(NotJudged::NotRecurring))
            }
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
            let result = self.expect_failure(&script).await?;
            let aftermath = &result.observed.aftermath;
            let has_suite_given_up = !failure.is_seen_to_outlast(aftermath)
                && may_have_failed_over_wait(&result.observed, &failure.result.observed);
            if has_suite_given_up {
                return if aftermath.was_idle_throughout() && !is_whole_wait {
                    // The stack has done nothing, so the failure without a wait stands until the whole wait decides.
                    self.analyse(script, failure.result.clone())
                } else {
                    Err(failure.after_suite_gave_up(aftermath))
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
        self.plan.settings.suite_completes_ms.unwrap_or(default_ms)
    }

    /// How long tests that pass are held for an unfinished job to come again.
    pub(super) fn redelivery_wait_ms(&self) -> u64 {
        self.whole_wait_ms().min(PLAIN_WAIT_MS)
    }

    /// The time of the first wait, which clears most correct stacks cheaply.
    pub(super) fn short_wait_ms(&self) -> u64 {
        SHORT_WAIT_MS.max(self.waits.settling_ms_max * 3 / 2).min(self.whole_wait_ms())
    }
}
