//! Tries one fault at one call between services, and chooses how to examine what the suite then says.
//!
//! | the trial | examined in | possible violation |
//! |---|---|---|
//! | does not reach the call | | |
//! | holds the call for long | `timeout_result` | none, only a note |
//! | passes | `acknowledged`, if the call is part of a job | `wrong-answer` |
//! | fails, and exactly one write got an error that a safe retry did not cure | `half_applied` | `half-applied` |
//! | fails otherwise | `acknowledged` | `wrong-answer`, `never-completed` |
//! | is cleared by those, but its write was rejected with a 4xx | `false_refusal` | `wrong-answer` |
//!
//! If that examination cannot judge the failure, `open_question` finds out whether it rules out a valid verdict. A
//! confirmed failure with an [unusual answer](crate::baseline::Baseline::unusual_answer) is a question, and no violation.

use ordeal_core::suite::{Call, CallFault, CallResult, Examination};

use super::stack::Stack;
use super::state::Tester;
use super::waits::{EarlyEnd, OrEarlyEnd};
use crate::evidence::not_judged::NotJudged;
use crate::evidence::promises::is_violation;
use crate::evidence::repetition::RepetitionResult;
use crate::observation::Observation;
use crate::trials::script::Script;

const UNPROVEN: &str = "the failure recurs, but its cause is not proved";
const UNUSUAL: &str = "the failure recurs, but an answer may be an honest refusal";
const NO_PROMISE: &str = "the failure recurs, but only `--completes-within` can make it a violation";

impl<S: Stack> Tester<'_, S> {
    /// Runs the trial, examines it, and records the result for its call. Returns the trial's own repetition.
    pub(super) async fn try_call(&mut self, script: Script) -> Result<RepetitionResult, S::Error> {
        self.ensure_working_stack().await?;
        let fault = self.selections.in_suite(&script.faults[0]);
        let trial = self.repeat_at_call(script).await?;
        let result = match fault.placement.at_call() {
            _ if trial.injected().is_empty() => CallResult::NotReached,
            Some((_, CallFault::Silence)) => timeout_result(&trial.observed),
            _ => self.judge_call(&trial).await?,
        };
        if matches!(result, CallResult::Failed | CallResult::NotJudged { is_open: true, .. }) {
            self.health.forget_unchecked();
        }
        self.record_call(&fault, trial.number(), result).await?;
        Ok(trial)
    }

    /// Examines the trial, and records a failure that is confirmed.
    async fn judge_call(&mut self, trial: &RepetitionResult) -> Result<CallResult, S::Error> {
        let examined = match (self.examine_call(trial).await, &trial.record.rejection) {
            (Err(EarlyEnd::Passed), Some(rejection)) => self.examine_rejection(trial, &rejection.call).await,
            (examined, _) => examined,
        };
        let examination = match examined {
            Err(EarlyEnd::StackError(error)) => return Err(error),
            Err(EarlyEnd::Passed) => return Ok(CallResult::Passed),
            Err(EarlyEnd::NotJudged(why)) => return self.weigh(trial, why).await,
            Ok(Examination::NotRecurring) => return self.weigh(trial, NotJudged::NotRecurring).await,
            Ok(Examination::AlsoWithout) => return self.weigh(trial, NotJudged::AlsoWithout).await,
            Ok(examination) => examination,
        };
        let confirmed = if let Examination::SameCause { first } = examination {
            self.record_examined(trial.number(), examination).await?;
            self.findings.examination_of(first).unwrap_or(examination)
        } else {
            self.record_confirmed(trial, examination, trial.injected().to_vec()).await?;
            examination
        };
        if is_violation(&self.plan.settings, &trial.record, confirmed) {
            return Ok(CallResult::Failed);
        }
        let why = match confirmed {
            _ if trial.record.unusual.is_some() => UNUSUAL,
            Examination::Unproven => UNPROVEN,
            _ => NO_PROMISE,
        };
        Ok(CallResult::NotJudged { why: why.to_owned(), is_open: true, is_excused: false })
    }

    async fn examine_call(&mut self, trial: &RepetitionResult) -> OrEarlyEnd<Examination, S> {
        if trial.has_passed() {
            return self.examine_redelivery(trial).await;
        }
        match &trial.observed.aftermath.errors[..] {
            [write] if !self.has_succeeded_on_safe_retry(trial, write) => {
                self.examine_half_applied(trial, write).await
            }
            _ => self.examine_acknowledged(trial).await,
        }
    }

    /// A write that may be repeated, and then succeeds, counts as acknowledged.
    fn has_succeeded_on_safe_retry(&self, trial: &RepetitionResult, write: &Call) -> bool {
        let baseline = &self.recording.baseline;
        let mut requests = baseline.named(&trial.observed.requests).into_iter();
        requests.any(|(name, request)| {
            name == *write && request.is_safe_to_repeat() && !baseline.is_error(write, request)
        })
    }
}

/// What holding a call for long has shown about the timeout of its caller.
fn timeout_result(observed: &Observation) -> CallResult {
    let waited_ms = observed.injected[0].step.for_ms;
    if observed.aftermath.has_caller_left {
        CallResult::TimedOut
    } else if observed.held_ms >= waited_ms {
        CallResult::NoTimeout { waited_ms }
    } else if observed.requests.iter().any(|request| request.is_hit && request.first_status.is_some()) {
        CallResult::TimedOut
    } else {
        CallResult::NotJudged {
            why: "the tests gave up before the call timed out".to_owned(),
            is_open: false,
            is_excused: false,
        }
    }
}
