//! Finds out whether a failure at a call that cannot be judged recurs. If it does, the run is undecided.

use ordeal_core::suite::{CallResult, TURN};

use super::stack::Stack;
use super::state::Tester;
use super::waits::{EarlyEnd, OrEarlyEnd};
use crate::evidence::not_judged::{Consequence, NotJudged};
use crate::evidence::repetition::RepetitionResult;
use crate::observation::ProbeResult;
use crate::trials::script::{Script, Wait};

impl<S: Stack> Tester<'_, S> {
    /// The result of a trial whose examination has ended for this reason.
    pub(super) async fn weigh(
        &mut self,
        trial: &RepetitionResult,
        why: NotJudged,
    ) -> Result<CallResult, S::Error> {
        let mut why = why;
        if why.consequence() == Consequence::OpenIfItRecurs {
            match self.expect_lasting_recurrence(trial, &why).await {
                Ok(()) => {}
                Err(EarlyEnd::Passed) => return Ok(CallResult::Passed),
                Err(EarlyEnd::NotJudged(other)) => why = other,
                Err(EarlyEnd::StackError(error)) => return Err(error),
            }
        }
        let call = trial.injected()[0].placement.at_call();
        if why == NotJudged::NotRecurring && call.is_some_and(|(point, _)| point.label == TURN) {
            why = NotJudged::LostAtMessage;
        }
        let is_open = !matches!(why.consequence(), Consequence::Listed | Consequence::Excused);
        if is_open {
            self.findings.open_subjects.extend(self.recording.subject(trial.injected()));
        }
        Ok(CallResult::NotJudged {
            why: why.to_string(),
            is_open,
            is_excused: why.consequence() == Consequence::Excused,
        })
    }

    /// Whether another fault in the same request or job has left a question open. A second one changes no verdict.
    pub(super) fn has_open_question(&self, trial: &RepetitionResult) -> bool {
        let subject = self.recording.subject(trial.injected());
        subject.is_some_and(|subject| self.findings.open_subjects.contains(&subject))
    }

    /// Returns if time does not cure the failure, and it recurs on a fresh stack.
    async fn expect_lasting_recurrence(
        &mut self,
        trial: &RepetitionResult,
        why: &NotJudged,
    ) -> OrEarlyEnd<(), S> {
        self.ensure_working_stack().await?;
        let script = trial.recurrence();
        match why {
            NotJudged::RefusedAfterFault(call) => {
                let probe = self.probe_of_refusal(trial, call);
                let probed =
                    self.repeat_until_reached(&Script { probe: Some(probe), ..script.clone() }).await?;
                match probed.observed.probed {
                    Some(ProbeResult::Answered) => return Err(EarlyEnd::Passed),
                    Some(ProbeResult::Outlasted | ProbeResult::Unclear) => {}
                    None => return Err(EarlyEnd::NotJudged(NotJudged::NotRecurring)),
                }
            }
            NotJudged::Unreadable => {
                self.expect_failure(&script.with_wait(Wait::UntilWork, self.short_wait_ms())).await?;
                if !self.has_open_question(trial) && self.whole_wait_ms() > self.short_wait_ms() {
                    self.expect_failure(&script.with_wait(Wait::UntilWork, self.whole_wait_ms())).await?;
                }
            }
            // The examination has waited already, or a wait would not help.
            _ => {}
        }
        if self.has_open_question(trial) {
            return Ok(());
        }
        self.expect_recurrence_on_fresh_stack(&[(&script, trial)], self.control_for(trial)).await
    }
}
