//! Tries one fault at one call, and judges what the suite then says.
//!
//! A write that got an error may have taken effect wholly or not at all. The suite is run for each of these, and the write
//! is half-applied only if it fails for both.

use std::mem::discriminant;

use ordeal_core::internal::Settings;
use ordeal_core::internal::suite::{Call, CallFault, CallResult, Examination, OnError, Purpose, SuiteEvent};

use super::examine::WRONG_FOR_MS;
use super::waits::{Examined, MISSES_MAX, PLAIN_WAIT_MS, SHORT_WAIT_MS, Stop, Suspect};
use super::{Course, Stack};
use crate::baseline::trace::{Balance, Trace};
use crate::evidence::call_failure::{NotJudged, has_given_up};
use crate::evidence::repetition::Outcome;
use crate::trials::call_queue::ids;
use crate::trials::script::{Script, Wait};

impl<S: Stack> Course<'_, S> {
    /// Returns the first repetition.
    pub(super) async fn try_call(&mut self, script: Script) -> Result<Outcome, S::Error> {
        let strike = script.strikes[0].clone();
        let first = self.repeat_at_call(script).await?;
        let result = match strike.placement.at_call() {
            _ if first.ran.struck.is_empty() => CallResult::NotReached,
            Some((_, CallFault::Silence)) => timeout(&first),
            _ => self.judge_call(&first).await?,
        };
        if result == CallResult::Failed {
            self.unchecked.clear();
        }
        let (call, trial) = ids(&strike);
        self.stack
            .record(SuiteEvent::CallTried { call, trial, repetition: first.record.number, result })
            .await?;
        Ok(first)
    }

    async fn judge_call(&mut self, first: &Outcome) -> Result<CallResult, S::Error> {
        let not_judged = |why: NotJudged| Ok(CallResult::NotJudged { why: why.to_string() });
        let result = match self.examine_call(first).await {
            Err(Stop::Failed(error)) => return Err(error),
            Err(Stop::Passed) => return Ok(CallResult::Passed),
            Err(Stop::NotJudged(NotJudged::SuiteGaveUp { was_idle: true })) => Examination::Unproven,
            Err(Stop::NotJudged(why)) => return not_judged(why),
            Ok(Examination::NotRecurring) => return not_judged(NotJudged::NotRecurring),
            Ok(Examination::AlsoWithout) => return not_judged(NotJudged::AlsoWithout),
            Ok(result) => result,
        };
        if let Examination::SameCause { .. } = result {
            self.conclude(first, result).await?;
        } else {
            self.report(first, result, first.ran.struck.clone()).await?;
        }
        Ok(CallResult::Failed)
    }

    async fn examine_call(&mut self, first: &Outcome) -> Examined<Examination, S> {
        let script = Script::new(Purpose::Recurrence, &first.ran.struck);
        if first.record.has_passed() {
            return match self.examine_redelivery(first, script).await {
                Err(Stop::NotJudged(_)) => Err(Stop::Passed),
                examined => examined,
            };
        }
        let resent = self.suspect(script.clone(), first.clone());
        let (Some(usual), [call]) = (&self.usual, &first.ran.aftermath.errors[..]) else {
            return self.examine_acknowledged(&resent?).await;
        };
        // A write that may be repeated, and then succeeds, is acknowledged.
        let mut requests = usual.named(&first.ran.requests).into_iter();
        if requests.any(|(name, it)| name == *call && it.is_safe_to_repeat() && !usual.is_error(call, it)) {
            return self.examine_acknowledged(&resent?).await;
        }
        self.expect_usual_answer(call)?;
        let script = Script { on_error: OnError::UsualAnswer, ..script };
        // If it passes, it also shows that the stack works.
        let answered = self.fail(script.clone()).await?;
        if answered.ran.aftermath.errors != first.ran.aftermath.errors {
            return Err(NotJudged::NotRecurring.into());
        }
        let both = [resent?, self.suspect(script, answered)?];
        for suspect in &both {
            self.outlast(suspect, self.short_wait_ms()).await?;
        }
        if let Some(same) = self.same_cause(first, Examination::HalfApplied { resent: 0, answered: 0 }) {
            return Ok(same);
        }
        let last = self
            .on_fresh_stack(&both, Script { substituted: Some(call.clone()), ..self.control(first) })
            .await?;
        self.expect_usual_answer(call)?;
        Ok(Examination::HalfApplied {
            resent: last[0].outcome.record.number,
            answered: last[1].outcome.record.number,
        })
    }

    /// A test stops looking when a job has been done once. If the job comes again, this lets the test look only afterwards.
    async fn examine_redelivery(&mut self, passed: &Outcome, script: Script) -> Examined<Examination, S> {
        let trace = self.usual.as_ref().map(|usual| Trace::of(usual, &passed.ran)).unwrap_or_default();
        let wait_ms = match trace.struck().filter(|it| it.is_in_job()).and(trace.balance(&self.traces, None))
        {
            Some(Balance::Repeated) => SHORT_WAIT_MS / 2,
            Some(Balance::Missing) if !self.skips_redelivery_wait => self.whole_wait_ms().min(PLAIN_WAIT_MS),
            _ => return Err(Stop::Passed),
        };
        let script = Script { wait: Some((Wait::UntilWork, wait_ms)), ..script };
        let failed = self.fail_after_work(&script, passed).await?;
        let wrong = Examination::WrongAnswer { recurred: self.recurrences };
        if let Some(same) = self.same_cause(passed, wrong) {
            return Ok(same);
        }
        self.pass_on_fresh_stack(self.control(&failed)).await?;
        let mut recurred = 0;
        let mut missed = 0;
        while recurred < self.recurrences + missed {
            self.restore().await.map_err(Stop::Failed)?;
            match self.fail_after_work(&script, &failed).await {
                Ok(_) => recurred += 1,
                Err(Stop::Failed(error)) => return Err(Stop::Failed(error)),
                Err(_) if missed < MISSES_MAX => missed += 1,
                Err(_) => return Ok(Examination::NotRecurring),
            }
        }
        Ok(Examination::WrongAnswer { recurred })
    }

    /// Runs the suite, which must get a wrong answer that no outstanding work explains, and fail like `earlier`.
    async fn fail_after_work(&mut self, script: &Script, earlier: &Outcome) -> Examined<Outcome, S> {
        let outcome = self.fail(script.clone()).await?;
        if has_given_up(&outcome, earlier) {
            self.skips_redelivery_wait = true;
            return Err(NotJudged::SuiteGaveUp { was_idle: false }.into());
        }
        let Suspect { outcome, evidence, .. } = self.suspect(script.clone(), outcome)?;
        if outcome.record.difference.is_none() || evidence.is_unfinished {
            Err(NotJudged::Unreadable.into())
        } else {
            Ok(outcome)
        }
    }

    fn expect_usual_answer(&self, call: &Call) -> Result<(), NotJudged> {
        let is_known = self.usual.as_ref().is_some_and(|usual| usual.has_usual_answer(call));
        if is_known { Ok(()) } else { Err(NotJudged::FreshAnswer(call.route.clone())) }
    }

    /// No write got an error: an answer is wrong, or an effect is late or lost.
    async fn examine_acknowledged(&mut self, suspect: &Suspect) -> Examined<Examination, S> {
        let first = &suspect.outcome;
        let wrong = Examination::WrongAnswer { recurred: self.recurrences - 1 };
        if self.is_plainly_wrong(suspect).await? {
            return match self.same_cause(first, wrong) {
                Some(same) => Ok(same),
                None => self.confirm(first, &suspect.script.strikes).await.map_err(Stop::Failed),
            };
        }
        let result = |last: &Suspect| {
            if last.evidence.is_unfinished {
                Examination::NeverCompleted { last: last.outcome.record.number }
            } else {
                wrong
            }
        };
        let waited = self.outlast(suspect, self.short_wait_ms()).await?;
        match self.same_cause(first, result(&waited)).or(self.same_cause(first, Examination::Unproven)) {
            Some(same) => Ok(same),
            None => {
                Ok(result(&self.on_fresh_stack(std::slice::from_ref(suspect), self.control(first)).await?[0]))
            }
        }
    }

    /// Whether an answer is wrong that no outstanding work can explain.
    async fn is_plainly_wrong(
        &mut self,
        Suspect { script, outcome, evidence }: &Suspect,
    ) -> Examined<bool, S> {
        if evidence.is_final && evidence.is_direct && evidence.at.as_ref().is_some_and(|(_, it)| it.is_read())
        {
            return Ok(true);
        }
        // What a refused write has done may be undone later.
        let mut struck = outcome.ran.requests.iter().filter(|it| it.is_struck && !it.is_read()).peekable();
        let may_be_late =
            evidence.is_unfinished || (struck.peek().is_some() && struck.all(|it| it.status >= Some(400)));
        if !evidence.is_final || (may_be_late && !evidence.is_direct) {
            return Ok(false);
        }
        let wait_ms =
            Settings::of(self.plan).suite_completes_ms.unwrap_or(WRONG_FOR_MS.max(self.short_wait_ms()));
        self.restore().await.map_err(Stop::Failed)?;
        let patient = self.fail(Script { wait: Some((Wait::AtReads, wait_ms)), ..script.clone() }).await?;
        if !patient.ran.aftermath.is_waited_out && has_given_up(&patient, outcome) {
            return Err(NotJudged::SuiteGaveUp { was_idle: false }.into());
        }
        Ok(!(may_be_late && patient.ran.aftermath.is_waited_out))
    }

    /// The earlier failure of this kind in the same request or job.
    fn same_cause(&self, failed: &Outcome, kind: Examination) -> Option<Examination> {
        let subject = self.subject(failed)?;
        let mut earlier = self.found.iter().filter(|it| it.subject.as_ref() == Some(&subject));
        let first = earlier.find(|it| discriminant(&it.result) == discriminant(&kind))?.repetition;
        Some(Examination::SameCause { first })
    }
}

/// What holding a call for long has shown.
fn timeout(Outcome { ran, .. }: &Outcome) -> CallResult {
    let waited_ms = ran.struck[0].step.for_ms;
    if ran.aftermath.has_caller_left {
        CallResult::TimedOut
    } else if ran.held_ms >= waited_ms {
        CallResult::NoTimeout { waited_ms }
    } else if ran.requests.iter().any(|it| it.is_struck && it.first_status.is_some()) {
        CallResult::TimedOut
    } else {
        CallResult::NotJudged { why: "the tests gave up before the call timed out".to_owned() }
    }
}
