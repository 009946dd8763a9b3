//! Pauses the [further stacks](crate::sharing) for those repetitions of the own stack that they must not disturb.

use std::cell::RefCell;

use ordeal_core::internal::suite::Purpose;

use super::stack::Stack;
use crate::baseline::Baseline;
use crate::observation::Observation;
use crate::sharing::coordinator::Coordinator;
use crate::trials::script::Script;

const POLL_MS: u64 = 50;
/// The longest wait for the further stacks to pause. They are then killed.
const PAUSE_MS_MAX: u64 = 120_000;

/// Runs the suite like [`Stack::repeat`], but alone if a failure could count against the stack.
pub(super) async fn repeat_beside_others<S: Stack>(
    stack: &mut S,
    number: u32,
    script: Script,
    baseline: Option<&Baseline>,
) -> Result<Observation, S::Error> {
    let Some(others) = stack.coordinator() else { return stack.repeat(number, script, baseline).await };
    // One failure without faults is common: it shows what a failed trial has left behind.
    let may_not_recover = others.borrow().own.failures_without_fault > 1;
    if matches!(script.purpose, Purpose::Control | Purpose::Setup) || may_not_recover {
        pause(stack, &others).await;
    }
    let mut observed = stack.repeat(number, script.clone(), baseline).await?;
    others.borrow_mut().own.has_crashed |= observed.has_crash;
    if may_be_disturbed(&others.borrow(), &observed) {
        pause(stack, &others).await;
        observed = stack.repeat(number, script.clone(), baseline).await?;
        if observed.exit_code == Some(0) || !observed.injected.is_empty() {
            others
                .borrow_mut()
                .dismiss("the tests have failed without faults beside other stacks, but not alone");
        }
    }

    let own = &mut others.borrow_mut().own;
    let has_failed = observed.exit_code != Some(0);
    own.has_crashed |= observed.has_crash;
    own.failures = if has_failed { own.failures + 1 } else { 0 };
    own.failures_without_fault =
        if has_failed && observed.injected.is_empty() { own.failures_without_fault + 1 } else { 0 };
    if script.purpose == Purpose::Faults {
        own.last_trial = number;
    }
    Ok(observed)
}

/// Whether the suite has failed beside other stacks, although no fault, crash or earlier failure explains that.
fn may_be_disturbed(others: &Coordinator, observed: &Observation) -> bool {
    let is_explained = !observed.injected.is_empty() || observed.has_crash || others.own.failures > 0;
    observed.exit_code != Some(0) && !is_explained && others.has_stacks() && !others.is_alone()
}

/// Returns when no further stack does anything. They go on with the own stack's next trial.
pub(super) async fn pause<S: Stack>(stack: &mut S, others: &RefCell<Coordinator>) {
    others.borrow_mut().pause();
    wait_until(stack, others, PAUSE_MS_MAX, Coordinator::is_alone).await;
}

/// The condition must hold once there are no further stacks.
pub(super) async fn wait_until<S: Stack>(
    stack: &mut S,
    others: &RefCell<Coordinator>,
    wait_ms_max: u64,
    is_met: fn(&Coordinator) -> bool,
) {
    let deadline_ms = stack.elapsed_ms() + wait_ms_max;
    while !is_met(&others.borrow()) {
        if stack.elapsed_ms() > deadline_ms {
            return others.borrow_mut().lose_all("it does not answer");
        }
        stack.sleep(POLL_MS).await;
    }
}
