//! Examines a fault at a call after which no write is left with an error: an answer is wrong, or an effect is late or lost.
//!
//! | the trial | further evidence | result |
//! |---|---|---|
//! | fails over an answer that no outstanding work can explain | `confirm_wrong_answer` | `WrongAnswer`, or why not |
//! | fails, and work seems to be missing | it recurs on a fresh stack, and outlasts the whole wait | `NeverCompleted` |
//! | fails, and no work is missing after the wait | the same | `WrongAnswer` |
//! | fails, and nothing shows whether work is missing | the same | `WrongAnswer`, if a time is promised |
//! | passes, but the writes of a job are repeated or missing | it fails again and again if it looks later | `WrongAnswer` |
//!
//! `NeverCompleted` is a violation only with `--completes-within`. Without it, the run is undecided.

use ordeal_core::suite::Examination;

use super::attempts::{Attempt, Attempts, Reproduction};
use super::recovery::WRONG_FOR_MS;
use super::stack::Stack;
use super::state::{RedeliveryWait, Tester};
use super::waits::{CallFailure, EarlyEnd, OrEarlyEnd, SHORT_WAIT_MS};
use crate::baseline::trace::WriteBalance;
use crate::evidence::call_failure::may_have_failed_over_wait;
use crate::evidence::not_judged::NotJudged;
use crate::evidence::repetition::RepetitionResult;
use crate::observation::Observation;
use crate::observation::request::Request;
use crate::trials::script::{Script, Wait};

/// Whether time could make an unexpected answer right.
#[derive(PartialEq, Eq)]
enum Mismatch {
    PlainlyWrong,
    PossiblyLate,
}

impl<S: Stack> Tester<'_, S> {
    /// Examines a trial that has failed.
    pub(super) async fn examine_acknowledged(
        &mut self,
        trial: &RepetitionResult,
    ) -> OrEarlyEnd<Examination, S> {
        let failure = self.analyse(trial.recurrence(), trial.clone())?;
        // Of the recurrences, the one with the short wait is not on a fresh stack.
        let wrong_answer = Examination::WrongAnswer { recurred: self.recurrences.get() - 1 };
        if self.classify_mismatch(&failure).await? == Mismatch::PlainlyWrong {
            return match self.same_cause(trial, wrong_answer) {
                Some(same) => Ok(same),
                None => Ok(self.confirm_wrong_answer(trial, trial.injected()).await?),
            };
        }
        let has_promise = self.plan.settings.suite_completes_ms.is_some();
        let examination_after = |waited: &CallFailure| {
            // After the promised time, the answer is wrong whatever the reason. Without one, it may still be late.
            if waited.evidence.shows_missing_work || (waited.evidence.is_unfinished && !has_promise) {
                Examination::NeverCompleted { last: waited.result.number() }
            } else {
                wrong_answer
            }
        };
        let waited = self.expect_failure_despite_wait(&failure, self.short_wait_ms()).await?;
        for kind in [examination_after(&waited), Examination::Unproven] {
            if let Some(same) = self.same_cause(trial, kind) {
                return Ok(same);
            }
        }
        self.expect_recurrence_on_fresh_stack(&[failure.to_repeat()], self.control_for(trial)).await?;
        let waited = self.expect_failure_despite_wait(&failure, self.whole_wait_ms()).await?;
        Ok(examination_after(&waited))
    }

    /// Finds out whether outstanding work can explain the failure. That may take a repetition in which reads are retried.
    async fn classify_mismatch(&mut self, failure: &CallFailure) -> OrEarlyEnd<Mismatch, S> {
        let evidence = &failure.evidence;
        if !evidence.is_final {
            return Ok(Mismatch::PossiblyLate);
        }
        if evidence.is_direct && evidence.request().is_some_and(Request::is_read) {
            return Ok(Mismatch::PlainlyWrong);
        }
        // What a refused write has done may be undone later.
        let may_be_late = evidence.is_unfinished || has_only_refused_writes(&failure.result.observed);
        if may_be_late && !evidence.is_direct {
            return Ok(Mismatch::PossiblyLate);
        }
        let promised_ms = self.plan.settings.suite_completes_ms;
        let wait_ms = promised_ms.unwrap_or(WRONG_FOR_MS.max(self.short_wait_ms()));
        self.ensure_working_stack().await?;
        let waited = self.expect_failure(&failure.script.with_wait(Wait::AtReads, wait_ms)).await?;
        let is_waited_out = waited.observed.aftermath.is_waited_out;
        if !is_waited_out && may_have_failed_over_wait(&waited.observed, &failure.result.observed) {
            return Err(failure.after_suite_gave_up(&waited.observed.aftermath));
        }
        Ok(if may_be_late && is_waited_out { Mismatch::PossiblyLate } else { Mismatch::PlainlyWrong })
    }

    /// Examines a trial that has passed. A test stops looking when a job has been done once, so if the job may come again,
    /// this lets the test look only afterwards.
    pub(super) async fn examine_redelivery(
        &mut self,
        trial: &RepetitionResult,
    ) -> OrEarlyEnd<Examination, S> {
        let (script, failed) = match self.expect_harmful_redelivery(trial).await {
            // Nothing has failed at this call yet, so no question is open.
            Err(EarlyEnd::NotJudged(_)) => Err(EarlyEnd::NotJudged(NotJudged::TestsEndFirst)),
            failed => failed,
        }?;
        if let Some(same) = self.same_cause(trial, Examination::WrongAnswer { recurred: 0 }) {
            return Ok(same);
        }
        self.expect_fresh_control_without(&failed, self.control_for(&failed)).await?;
        let attempts = Attempts::with_one_miss(self.recurrences.get());
        let reproduction = attempts.run::<S::Error>(async |attempts| {
            self.ensure_working_stack().await?;
            // That check may have shown the suite to be flaky.
            attempts.needed = self.recurrences.get() + attempts.missed();
            match self.expect_wrong_answer_after_job(&script, &failed).await {
                Ok(_) => Ok(Attempt::Recurred),
                Err(EarlyEnd::Passed | EarlyEnd::NotJudged(_)) => Ok(Attempt::Missed),
                Err(EarlyEnd::StackError(error)) => Err(error),
            }
        });
        Ok(match reproduction.await? {
            Reproduction::Confirmed { recurred } => Examination::WrongAnswer { recurred },
            Reproduction::TooRare { .. } => Examination::NotRecurring,
            Reproduction::ControlFailed(result) => result,
        })
    }

    /// Lets the suite wait for the job of this trial, if that may come again. Returns the script with which it then fails.
    async fn expect_harmful_redelivery(
        &mut self,
        trial: &RepetitionResult,
    ) -> OrEarlyEnd<(Script, RepetitionResult), S> {
        match self.balance_of_hit_job(trial) {
            Some(WriteBalance::Repeated) => {
                let script = trial.recurrence().with_wait(Wait::UntilWork, SHORT_WAIT_MS / 2);
                match self.expect_wrong_answer_after_job(&script, trial).await {
                    // The job is still unfinished, so the repeated writes were those of an older job.
                    Err(EarlyEnd::Passed) if self.waits.backlog_since_ms.is_some() => {}
                    failed => return Ok((script, failed?)),
                }
            }
            Some(WriteBalance::Missing) => {}
            _ => return Err(EarlyEnd::Passed),
        }
        match self.waits.redelivery {
            RedeliveryWait::Worthwhile => {}
            RedeliveryWait::Pointless => return Err(EarlyEnd::Passed),
            RedeliveryWait::TooLong => return Err(EarlyEnd::NotJudged(NotJudged::TestsEndFirst)),
        }
        // Any earlier fault may have left a job behind, whose writes would end the wait too soon.
        self.health.forget_unchecked();
        self.renew().await?;
        let script = trial.recurrence().with_wait(Wait::UntilWork, self.redelivery_wait_ms());
        let failed = self.expect_wrong_answer_after_job(&script, trial).await?;
        Ok((script, failed))
    }

    /// Runs the suite, which must get a wrong answer that no outstanding work explains, and fail like `earlier`.
    async fn expect_wrong_answer_after_job(
        &mut self,
        script: &Script,
        earlier: &RepetitionResult,
    ) -> OrEarlyEnd<RepetitionResult, S> {
        let failed = self.expect_failure(script).await?;
        if may_have_failed_over_wait(&failed.observed, &earlier.observed) {
            self.waits.redelivery = RedeliveryWait::TooLong;
            return Err(EarlyEnd::NotJudged(NotJudged::TestsEndFirst));
        }
        let CallFailure { result, evidence, .. } = self.analyse(script.clone(), failed)?;
        // Without a wrong answer, a test has only missed a deadline because it was held.
        if result.record.difference.is_none() || evidence.is_unfinished {
            return Err(EarlyEnd::NotJudged(NotJudged::TestsEndFirst));
        }
        Ok(result)
    }
}

/// Whether writes were open during the fault, and all of them got an error.
fn has_only_refused_writes(observed: &Observation) -> bool {
    let mut writes =
        observed.requests.iter().filter(|request| request.is_hit && !request.is_read()).peekable();
    writes.peek().is_some() && writes.all(|write| matches!(write.status, Some(400..)))
}
