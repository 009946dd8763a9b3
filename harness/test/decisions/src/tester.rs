//! Tests one stack: records the suite without faults, lists the faults, and tries them until the time is over.
//!
//! A failure is examined on a fresh stack before it counts, and then the test goes on. `examine` does that for faults of
//! whole services and links, and `at_call` for faults at calls. `narrow` lets the latter run one test in place of the suite.

mod acknowledged;
mod at_call;
mod attempts;
mod confirm;
mod examine;
mod false_refusal;
mod findings;
mod half_applied;
mod health;
mod list;
mod narrow;
mod open_question;
mod probe;
mod record;
mod recovery;
mod repeat;
mod selections;
pub(crate) mod stack;
mod state;
mod unreported;
mod waits;
mod widen;

use ordeal_campaign::FaultShare;
use ordeal_core::{FaultStep, Plan};

use self::findings::Outlook;
use self::selections::Scope;
use self::stack::Stack;
use self::state::Tester;
use crate::evidence::repetition::{RepetitionResult, speaks_for_stack};
use crate::trials::request_queues::Feedback;
use crate::trials::schedule::{Origin, Schedule};
use crate::trials::script::plan_steps;

/// Tests a stack as the plan says. Returns the steps of a plan that repeats the confirmed failures, or else all that was
/// tried.
///
/// # Errors
/// The first error of the stack.
pub async fn test_stack<S: Stack>(
    stack: &mut S,
    plan: &Plan,
    share: &FaultShare,
) -> Result<Vec<FaultStep>, S::Error> {
    let Some(mut tester) = record::record(stack, plan).await? else {
        // The history says why the suite cannot be used, and the verdict reads it from there.
        return Ok(Vec::new());
    };
    let mut schedule = tester.list_faults(share).await?;
    let tried = tester.try_faults(&mut schedule).await?;
    tester.widen().await?;
    tester.finish_examinations().await?;
    tester.stack.record(schedule.restarts.event()).await?;
    tester.stack.record(schedule.progress_event()).await?;
    if tester.findings.confirmed().is_empty() { Ok(tried) } else { Ok(tester.findings.plan_steps()) }
}

impl<S: Stack> Tester<'_, S> {
    /// Runs trials until the schedule has no more. Returns the steps of all faults that were injected.
    async fn try_faults(&mut self, schedule: &mut Schedule) -> Result<Vec<FaultStep>, S::Error> {
        let mut tried = Vec::<FaultStep>::new();
        while let Some((script, origin)) = schedule.next(self.stack.elapsed_ms()) {
            let confirmed_before = self.findings.confirmed().len();
            let is_at_call = script.at_call().is_some();
            let may_narrow = is_at_call && origin != Origin::PlanWithSuite;
            if !may_narrow {
                self.widen().await?;
            }
            let began_ms = self.stack.elapsed_ms();
            let result = if may_narrow {
                self.try_call_narrowly(script.clone()).await?
            } else if is_at_call {
                self.try_call(script.clone()).await?
            } else {
                self.try_service_fault(script.clone()).await?
            };
            let cost_ms = self.stack.elapsed_ms() - began_ms;

            // Steps with the same time would be read as one repetition.
            let earliest_ms = tried.last().map_or(0, |step| step.at_ms + 1);
            tried.extend(plan_steps(result.injected(), began_ms.max(earliest_ms)));

            if is_at_call {
                schedule.charge_calls(cost_ms);
            }
            if origin == Origin::ServiceFaults {
                schedule.take_feedback(&Feedback::of(&result, &self.recording.baseline, cost_ms));
            }
            let is_confirmed = self.findings.confirmed().len() > confirmed_before;
            if origin == Origin::Plan && result.record.selection.is_some() && !is_confirmed {
                schedule.repeat_with_suite(script);
            }
            self.adapt(schedule, &result, confirmed_before);
        }
        Ok(tried)
    }

    /// Steers the schedule away from trials that can show nothing new after this one.
    fn adapt(&self, schedule: &mut Schedule, result: &RepetitionResult, confirmed_before: usize) {
        schedule.restarts.note_trial(&result.observed);
        let is_undecided = self.findings.outlook == Outlook::Undecided;
        if is_undecided || speaks_for_stack(&result.record, self.recording.visibility) {
            schedule.cancel_overtime();
        }
        if result.has_unreadable_failure()
            && let Some(subject) = self.recording.subject(result.injected())
        {
            schedule.postpone_calls_of(&subject);
        }
        for failure in &self.findings.confirmed()[confirmed_before..] {
            schedule.avoid_cause(failure.subject.as_deref(), &failure.faults[0].step);
        }
        if let Scope::Selection(_) = self.selections.scope {
            schedule.stay_in_selection(self.recording.suite_ms, |point| self.is_in_current_selection(point));
        }
    }
}

#[cfg(test)]
mod tests;
