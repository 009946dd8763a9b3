//! What the run's own stack does about [further stacks](crate::sharing): it takes in their results, and tries what they
//! hand back.

use std::cell::RefCell;

use ordeal_core::FaultStep;
use ordeal_core::internal::suite::{CallResult, Purpose, SuiteEvent};

use super::alone::{pause, wait_until};
use super::stack::Stack;
use super::state::Tester;
use crate::sharing::coordinator::{Coordinator, HandedBack, Work};
use crate::sharing::messages::ClearedTrial;
use crate::trials::schedule::{Origin, Schedule};
use crate::trials::script::{PlacedFault, Script, plan_steps};

/// The longest wait for the further stacks to finish. They are then killed.
const FINISH_MS_MAX: u64 = 600_000;

impl<S: Stack> Tester<'_, S> {
    /// Records the classes of the calls, and lets further stacks take trials at them.
    pub(super) async fn share_calls(&mut self, schedule: &Schedule) -> Result<(), S::Error> {
        let calls = schedule.calls();
        if let Some(classes) = calls.classes() {
            self.stack.record(SuiteEvent::CallClasses(classes)).await?;
        }
        if let Some(others) = self.stack.coordinator() {
            let suite_ms = self.recording.suite_ms;
            others.borrow_mut().open(Work { calls, suite_ms, duration_ms: self.plan.duration_ms });
        }
        Ok(())
    }

    /// The own stack's next trial; `None` once all stacks are done. Adds the faults of further stacks to `tried`.
    pub(super) async fn next_trial(
        &mut self,
        schedule: &mut Schedule,
        tried: &mut Vec<FaultStep>,
    ) -> Result<Option<(Script, Origin)>, S::Error> {
        let Some(others) = self.stack.coordinator() else {
            return Ok(schedule.next(self.stack.elapsed_ms()));
        };
        self.record_open_anomaly(&others).await?;
        others.borrow_mut().own.settling_ms_max = self.waits.settling_ms_max;
        others.borrow_mut().resume();
        loop {
            let cleared = std::mem::take(&mut others.borrow_mut().cleared);
            for (stack, fault, trial) in cleared {
                self.adopt(stack, fault, trial, schedule, tried).await?;
            }
            if let Some(next) = take_handed_back(&others, |trial| !self.is_known_to_fail(trial)) {
                return Ok(Some(next));
            }
            if !others.borrow().cleared.is_empty() {
                continue;
            }
            let next = schedule.next(self.stack.elapsed_ms());
            if next.is_some() {
                return Ok(next);
            }
            if self.stack.elapsed_ms() < self.plan.duration_ms
                && let Some(next) = take_handed_back(&others, |_| true)
            {
                return Ok(Some(next));
            }
            others.borrow_mut().handed_back.clear();
            others.borrow_mut().close();
            if !others.borrow().has_stacks() {
                return Ok(None);
            }
            let has_news = |others: &Coordinator| {
                !others.has_stacks() || !others.handed_back.is_empty() || !others.cleared.is_empty()
            };
            wait_until(self.stack, &others, FINISH_MS_MAX, has_news).await;
        }
    }

    /// Makes this fault the next trial, during which the further stacks pause. Returns `false` if none runs anyway.
    pub(super) async fn retry_alone(&mut self, fault: &PlacedFault) -> bool {
        let Some(others) = self.stack.coordinator() else { return false };
        if !others.borrow().has_stacks() || others.borrow().is_alone() {
            return false;
        }
        pause(self.stack, &others).await;
        let mut others = others.borrow_mut();
        others.own.stays_alone = true;
        others.handed_back.push_front(HandedBack { fault: fault.clone(), anomaly: None });
        true
    }

    /// Whether its request or job has a confirmed failure. Such a trial comes last, and only if there is time.
    fn is_known_to_fail(&self, trial: &HandedBack) -> bool {
        let subject = self.recording.subject(std::slice::from_ref(&trial.fault));
        let is_confirmed = self.findings.confirmed().iter().any(|failure| failure.subject == subject);
        subject.is_some() && is_confirmed && trial.anomaly.is_none()
    }

    /// Leaves a question open if the last trial was to repeat the anomaly of a further stack, and has not.
    async fn record_open_anomaly(&mut self, others: &RefCell<Coordinator>) -> Result<(), S::Error> {
        let retried = others.borrow_mut().own.retried.take();
        let Some(HandedBack { fault, anomaly: Some(anomaly) }) = retried else { return Ok(()) };
        let repetition = others.borrow().own.last_trial;
        let is_confirmed = self.findings.confirmed().iter().any(|failure| failure.repetition == repetition);
        if is_confirmed || others.borrow().own.has_crashed {
            return Ok(());
        }
        let result =
            CallResult::NotJudged { why: format!("with this fault or before it, {anomaly}"), is_open: true };
        self.record_call(&fault, repetition, result).await
    }

    /// Adds a trial of a further stack to the history, with the next numbers.
    async fn adopt(
        &mut self,
        stack: u32,
        fault: PlacedFault,
        trial: ClearedTrial,
        schedule: &mut Schedule,
        tried: &mut Vec<FaultStep>,
    ) -> Result<(), S::Error> {
        let mut own_number = 0;
        for mut repetition in trial.repetitions {
            let number = self.next_number();
            if repetition.record.number == trial.number {
                own_number = number;
            }
            repetition.record.number = number;
            repetition.record.stack = Some(stack);
            let record = self.stack.adopt(repetition)?;
            self.stack.record(SuiteEvent::Repetition(record)).await?;
        }
        let faults = std::slice::from_ref(&fault);
        if trial.result != CallResult::NotReached {
            tried.extend(plan_steps(faults, tried.last().map_or(0, |step| step.at_ms + 1)));
        }
        if trial.has_unreadable_failure
            && let Some(subject) = self.recording.subject(faults)
        {
            schedule.postpone_calls_of(&subject);
        }
        self.record_call(&fault, own_number, trial.result).await
    }
}

/// Makes the first trial that was handed back and `is_due` the own stack's next one.
fn take_handed_back(
    others: &RefCell<Coordinator>,
    is_due: impl Fn(&HandedBack) -> bool,
) -> Option<(Script, Origin)> {
    let mut others = others.borrow_mut();
    let place = others.handed_back.iter().position(is_due)?;
    let trial = others.handed_back.remove(place)?;
    let script = Script::new(Purpose::Faults, std::slice::from_ref(&trial.fault));
    others.own.retried = Some(trial);
    Some((script, Origin::Calls))
}
