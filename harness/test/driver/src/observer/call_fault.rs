//! Follows a fault at a call from the moment at which the switch injects it until it is healed.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::suite::CallFault;
use tokio::time::{Instant, sleep, timeout};

use super::call_log::CallHit;
use super::state::RepetitionState;

/// How often a held call is looked at, and how long its callee gets to act on it.
const HOLD_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs beside each repetition. It marks the fault as ended also if there was none.
pub(super) async fn follow(state: Arc<RepetitionState>) {
    if let Some(hit) = until_hit(&state).await
        && let Some((_, kind)) = state.script.at_call()
    {
        complete(&state, hit, kind).await;
    }
    state.call_fault.send_modify(|progress| progress.ended_at = Some(Instant::now()));
}

/// Waits for the switch to inject the fault. Returns `None` if the fault is cancelled first.
async fn until_hit(state: &RepetitionState) -> Option<CallHit> {
    let mut receiver = state.call_fault.subscribe();
    let progress = receiver.wait_for(|progress| progress.hit.is_some() || progress.is_cancelled).await;
    progress.ok()?.hit
}

async fn complete(state: &RepetitionState, hit: CallHit, kind: CallFault) {
    let fault = &state.script.faults[0];
    match kind {
        CallFault::Hold | CallFault::Silence => {
            let held = timeout(Duration::from_millis(fault.step.for_ms), until_overtaken(state, hit));
            state.faults.complete_at_call(fault, hit.link, hit.at, async { _ = held.await }).await;
            sleep(HOLD_POLL_INTERVAL).await;
        }
        CallFault::Fail | CallFault::LoseResponse | CallFault::KillCaller => {
            state.faults.complete_at_call(fault, hit.link, hit.at, async {}).await;
        }
    }
}

/// Returns when holding the call can show no more, because the requests beside its own have ended.
async fn until_overtaken(state: &RepetitionState, hit: CallHit) {
    let at_first = RequestCounts::of(state);
    let mut previous = at_first;
    while !state.call_fault_progress().is_cancelled {
        sleep(HOLD_POLL_INTERVAL).await;
        let now = RequestCounts::of(state);
        let was_overtaken = now.answered > at_first.answered;
        let others_have_ended = now.open <= 1 && now.answered == previous.answered;
        if hit.is_awaited && was_overtaken && others_have_ended {
            return;
        }
        previous = now;
    }
}

#[derive(Clone, Copy)]
struct RequestCounts {
    answered: usize,
    open: usize,
}

impl RequestCounts {
    fn of(state: &RepetitionState) -> Self {
        let observations = state.observations();
        let open = observations.open_requests.len();
        RequestCounts { answered: observations.requests.len() - open, open }
    }
}
