//! Repeats a fault at a call while the stack gets time to complete or undo the write: first a short time, and then the
//! whole on a fresh stack.

use ordeal_core::internal::Settings;

use super::{Course, Stack};
use crate::evidence::call_failure::{Evidence, NotJudged, has_given_up};
use crate::evidence::repetition::Outcome;
use crate::observation::output::is_same_failure;
use crate::trials::script::{Script, Wait};

/// The first wait, unless the stack is known to need longer.
pub(super) const SHORT_WAIT_MS: u64 = 6_000;
/// The whole wait if nothing is promised, and no service works in the background. Otherwise it is that for a recovery.
pub(super) const PLAIN_WAIT_MS: u64 = 20_000;
/// How often a failure may stay away.
pub(super) const MISSES_MAX: u32 = 1;

/// Why an examination ends without a finding.
pub(super) enum Stop<E> {
    Passed,
    NotJudged(NotJudged),
    Failed(E),
}

impl<E> From<NotJudged> for Stop<E> {
    fn from(why: NotJudged) -> Self {
        Stop::NotJudged(why)
    }
}

pub(super) type Examined<T, S> = Result<T, Stop<<S as Stack>::Error>>;

/// A failed repetition, and the way to repeat it.
pub(super) struct Suspect {
    pub(super) script: Script,
    pub(super) outcome: Outcome,
    pub(super) evidence: Evidence,
}

impl<S: Stack> Course<'_, S> {
    pub(super) async fn repeat_at_call(&mut self, script: Script) -> Result<Outcome, S::Error> {
        // Jobs that outlast a repetition would shift the numbers of the calls in the next.
        let points = self.usual.as_ref().map(|usual| usual.points()).unwrap_or_default();
        let last_job = self
            .services
            .idle_calls
            .iter()
            .rfind(|call| call.label.access.may_commit() && !points.is_polling(call));
        if let Some(call) =
            last_job.filter(|_| script.at_call().is_some_and(|(point, _)| point.request.is_none()))
        {
            self.stack.sleep(2 * call.began_ms).await;
        }
        let outcome = self.repeat(script).await?;
        self.check_later(&outcome);
        Ok(outcome)
    }

    pub(super) async fn pass_on_fresh_stack(&mut self, control: Script) -> Examined<(), S> {
        self.unchecked.clear();
        self.renew().await.map_err(Stop::Failed)?;
        if !self.repeat(control).await.map_err(Stop::Failed)?.record.has_passed() {
            return Err(NotJudged::AlsoWithout.into());
        }
        Ok(())
    }

    /// Repeats failures on a fresh stack on which the control passes, at last with the whole wait.
    pub(super) async fn on_fresh_stack(
        &mut self,
        suspects: &[Suspect],
        control: Script,
    ) -> Examined<Vec<Suspect>, S> {
        self.pass_on_fresh_stack(control).await?;
        // Two of the recurrences are those with a wait.
        for suspect in suspects.iter().cycle().take(suspects.len() * (self.recurrences as usize - 2)) {
            self.restore().await.map_err(Stop::Failed)?;
            if !is_same_failure(
                &self.fail_again(suspect.script.clone()).await?.ran.output,
                &suspect.outcome.ran.output,
            ) {
                return Err(NotJudged::NotRecurring.into());
            }
        }
        let mut last = Vec::new();
        for suspect in suspects {
            last.push(self.outlast(suspect, self.whole_wait_ms()).await?);
        }
        Ok(last)
    }

    /// Returns a repetition that fails in the same way although the stack has had all this time.
    pub(super) async fn outlast(&mut self, hasty: &Suspect, wait_ms: u64) -> Examined<Suspect, S> {
        let is_whole = wait_ms >= self.whole_wait_ms();
        for wait in [Wait::AtReads, Wait::UntilWork, Wait::Whole] {
            if is_whole || self.is_fragile {
                self.restore().await.map_err(Stop::Failed)?;
            }
            let script = Script { wait: Some((wait, wait_ms)), ..hasty.script.clone() };
            let outcome = self.fail_again(script.clone()).await?;
            let aftermath = outcome.ran.aftermath.clone();
            let was_idle = aftermath.is_waited_out && aftermath.was_quiet;
            // Ordeal has itself seen that waiting does not help, so it does not need the suite's word.
            let is_seen = aftermath.unsettled.as_ref().is_some_and(|(call, _)| {
                was_idle
                    || (aftermath.is_unchanged
                        && hasty.evidence.is_only
                        && hasty.evidence.call() == Some(call))
            });
            if !is_seen && has_given_up(&outcome, &hasty.outcome) {
                if was_idle && !is_whole {
                    return self.suspect(script, hasty.outcome.clone()).map_err(Stop::NotJudged);
                }
                return Err(NotJudged::SuiteGaveUp { was_idle }.into());
            }
            if aftermath.is_waited_out && aftermath.errors == hasty.outcome.ran.aftermath.errors {
                let patient = self.suspect(script, outcome)?;
                // After a failed test, later reads differ anyway.
                if wait != Wait::AtReads
                    || patient.evidence.is_on_course
                    || patient.evidence.call() == hasty.evidence.call()
                {
                    return Ok(patient);
                }
            }
        }
        Err(NotJudged::NotRecurring.into())
    }

    /// Runs the suite, which must reach the call and fail for the examination to go on.
    pub(super) async fn fail(&mut self, script: Script) -> Examined<Outcome, S> {
        let outcome = self.repeat_at_call(script).await.map_err(Stop::Failed)?;
        self.expect_failure(outcome)
    }

    /// The same for a failure that is known. If the suite passes without any help from Ordeal, it has won a race or the
    /// fault has struck a neighbouring job, so it gets a second try.
    async fn fail_again(&mut self, script: Script) -> Examined<Outcome, S> {
        for _ in 0..=MISSES_MAX {
            let outcome = self.repeat_at_call(script.clone()).await.map_err(Stop::Failed)?;
            let record = &outcome.record;
            if !record.has_passed() || record.waited_ms.is_some() || record.on_error.is_some() {
                return self.expect_failure(outcome);
            }
        }
        Err(NotJudged::NotRecurring.into())
    }

    fn expect_failure(&mut self, outcome: Outcome) -> Examined<Outcome, S> {
        if outcome.ran.struck.is_empty() {
            return Err(NotJudged::NotReachedAgain.into());
        }
        let aftermath = &outcome.ran.aftermath;
        if !aftermath.is_waited_out {
            self.settled_ms = self.settled_ms.max(aftermath.waited_ms.unwrap_or(0));
        }
        if outcome.record.has_passed() {
            self.skips_redelivery_wait |= aftermath.is_waited_out && aftermath.was_quiet;
            return Err(Stop::Passed);
        }
        Ok(outcome)
    }

    pub(super) fn suspect(&self, script: Script, outcome: Outcome) -> Result<Suspect, NotJudged> {
        let evidence =
            Evidence::of(self.usual.as_ref().ok_or(NotJudged::Unreadable)?, &self.traces, &outcome)?;
        Ok(Suspect { script, outcome, evidence })
    }

    fn has_background_work(&self) -> bool {
        !self.services.idle_calls.is_empty() || self.traces[1].calls.iter().any(|call| call.is_in_job())
    }

    pub(super) fn whole_wait_ms(&self) -> u64 {
        let default_ms = if self.has_background_work() { self.recovery_ms() } else { PLAIN_WAIT_MS };
        Settings::of(self.plan).suite_completes_ms.unwrap_or(default_ms)
    }

    pub(super) fn short_wait_ms(&self) -> u64 {
        SHORT_WAIT_MS.max(self.settled_ms * 3 / 2).min(self.whole_wait_ms())
    }
}
