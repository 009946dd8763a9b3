//! Decides whether a write has taken effect although a fault at a call made the stack reject it with a 4xx.
//!
//! After a 5xx, a correct stack may have applied all of a write. A rejection allows only the hypothesis *resent* of
//! `half_applied.rs`, by which nothing was applied. The calls between services do not prove the opposite, because a
//! write among them may be a lock or a log.
//!
//! | the suite, when the write is sent again | further evidence | result |
//! |---|---|---|
//! | gets a wrong answer | it recurs on a fresh stack, and outlasts the whole wait | `FalseRefusal` |
//! | fails, but passes after a wait | | cleared: the write was undone |
//! | passes | a usual write was not made, or the suite fails if it gets the usual answer | cleared |
//! | anything else | | not judged, and the rule is not held |

use ordeal_core::suite::{Call, Examination, OnError};

use super::stack::Stack;
use super::state::Tester;
use super::waits::{EarlyEnd, OrEarlyEnd};
use crate::evidence::not_judged::NotJudged;
use crate::evidence::repetition::RepetitionResult;
use crate::trials::script::Script;

impl<S: Stack> Tester<'_, S> {
    /// Examines a trial in which `write` was rejected, and has been applied either wholly or not at all.
    pub(super) async fn examine_rejection(
        &mut self,
        trial: &RepetitionResult,
        write: &Call,
    ) -> OrEarlyEnd<Examination, S> {
        let examined = if trial.has_passed() {
            self.clear_rejection(trial, write).await
        } else {
            self.confirm_false_refusal(trial, write).await
        };
        match examined {
            Err(EarlyEnd::NotJudged(_)) => Err(EarlyEnd::NotJudged(NotJudged::Rejected(write.route.clone()))),
            examined => examined,
        }
    }

    async fn confirm_false_refusal(
        &mut self,
        trial: &RepetitionResult,
        write: &Call,
    ) -> OrEarlyEnd<Examination, S> {
        let resent = self.analyse(trial.recurrence(), trial.clone())?;
        self.ensure_working_stack().await?;
        self.expect_wrong_resend_despite_wait(&resent, write, self.short_wait_ms()).await?;
        if let Some(same) = self.same_cause(trial, Examination::FalseRefusal { last: 0 }) {
            return Ok(same);
        }
        self.expect_recurrence_on_fresh_stack(&[resent.to_repeat()], self.control_for(trial)).await?;
        let last = self.expect_wrong_resend_despite_wait(&resent, write, self.whole_wait_ms()).await?.result;
        if last.record.rejection.is_none() {
            return Err(EarlyEnd::NotJudged(NotJudged::NotRecurring));
        }
        Ok(Examination::FalseRefusal { last: last.number() })
    }

    /// A write that may be repeated lets the suite pass even if its first attempt has taken effect.
    async fn clear_rejection(
        &mut self,
        trial: &RepetitionResult,
        write: &Call,
    ) -> OrEarlyEnd<Examination, S> {
        if !trial.observed.aftermath.lacks_writes {
            self.require_predictable_answer(write)?;
            let script = Script { on_error: OnError::UsualAnswer, ..trial.recurrence() };
            let answered = self.repeat_until_reached(&script).await?;
            if answered.has_passed() {
                return Err(EarlyEnd::NotJudged(NotJudged::Rejected(write.route.clone())));
            }
            self.require_usable_answer(&answered, write).await?;
        }
        Err(EarlyEnd::Passed)
    }
}
