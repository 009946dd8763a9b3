//! Tries one fault at one call between services, and chooses how to examine what the suite then says.
//!
//! | the trial | examined in | possible violation |
//! |---|---|---|
//! | does not reach the call | | |
//! | holds the call for long | `timeout_result` | none, only a note |
//! | passes | `acknowledged`, if the call is part of a job | `wrong-answer` |
//! | fails, and exactly one write got an error that a safe retry did not cure | `half_applied` | `half-applied` |
//! | fails otherwise | `acknowledged` | `wrong-answer`, `never-completed` |

use ordeal_core::internal::suite::{Call, CallFault, CallResult, Examination, SuiteEvent};

use super::stack::Stack;
use super::state::Tester;
use super::waits::{EarlyEnd, OrEarlyEnd};
use crate::evidence::call_failure::NotJudged;
use crate::evidence::repetition::RepetitionResult;
use crate::observation::Observation;
use crate::trials::call_queue::{call_id, trial_id};
use crate::trials::script::Script;

impl<S: Stack> Tester<'_, S> {
    /// Runs the trial, examines it, and records the result for its call. Returns the trial's own repetition.
    pub(super) async fn try_call(&mut self, script: Script) -> Result<RepetitionResult, S::Error> {
        self.ensure_working_stack().await?;
        let fault = script.faults[0].clone();
        let trial = self.repeat_at_call(script).await?;
        let result = match fault.placement.at_call() {
            _ if trial.injected().is_empty() => CallResult::NotReached,
            Some((_, CallFault::Silence)) => timeout_result(&trial.observed),
            _ => self.judge_call(&trial).await?,
        };
        if result == CallResult::Failed {
            self.health.forget_unchecked();
        }
        let repetition = trial.number();
        let event =
            SuiteEvent::CallTried { call: call_id(&fault), trial: trial_id(&fault), repetition, result };
        self.stack.record(event).await?;
        Ok(trial)
    }

    /// Examines the trial, and records a failure that is confirmed.
    async fn judge_call(&mut self, trial: &RepetitionResult) -> Result<CallResult, S::Error> {
        let not_judged = |why: NotJudged| Ok(CallResult::NotJudged { why: why.to_string(), is_open: false });
        let examination = match self.examine_call(trial).await {
            Err(EarlyEnd::StackError(error)) => return Err(error),
            Err(EarlyEnd::Passed) => return Ok(CallResult::Passed),
            Err(EarlyEnd::NotJudged(NotJudged::SuiteGaveUpOnIdleStack)) => Examination::Unproven,
            Err(EarlyEnd::NotJudged(why)) => return not_judged(why),
            Ok(Examination::NotRecurring) => return not_judged(NotJudged::NotRecurring),
            Ok(Examination::AlsoWithout) => return not_judged(NotJudged::AlsoWithout),
            Ok(examination) => examination,
        };
        if let Examination::SameCause { .. } = examination {
            self.record_examined(trial.number(), examination).await?;
        } else {
            self.record_confirmed(trial, examination, trial.injected().to_vec()).await?;
        }
        Ok(CallResult::Failed)
    }

    async fn examine_call(&mut self, trial: &RepetitionResult) -> OrEarlyEnd<Examination, S> {
        if trial.has_passed() {
            return match self.examine_redelivery(trial).await {
                Err(EarlyEnd::NotJudged(_)) => Err(EarlyEnd::Passed),
                examined => examined,
            };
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
        }
    }
}
