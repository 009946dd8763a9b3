//! Injects and heals the faults of one repetition, one at a time. The suite's requests wait while it does so.

use std::sync::{Arc, Mutex};

use ordeal_core::suite::{CallFault, Placement};
use ordeal_core::{BoxFuture, FaultStep};
use ordeal_os::mutex::lock;
use ordeal_test_decisions::{Injection, PlacedFault};
use tokio::time::Instant;

/// The faults of a cluster. Its futures are never cancelled.
pub(crate) trait Injector: Send + Sync {
    /// Injects a fault. Returns `None` if it did not take effect.
    fn inject(&self, step: FaultStep) -> BoxFuture<'_, Option<Injection>>;

    /// Records that the switch has injected a fault at a call between these nodes.
    fn record(&self, step: FaultStep, link: (usize, usize)) -> BoxFuture<'_, Option<Injection>>;

    /// Delivers the call or answer that the switch holds.
    fn release(&self);

    /// Heals all faults, and waits for the nodes to be ready.
    fn heal(&self) -> BoxFuture<'_, ()>;
}

/// What the faults of a repetition have done.
#[derive(Clone, Debug, Default)]
pub(crate) struct InjectionLog {
    /// The faults that took effect. The id of a fault is its index here and in `injections`.
    pub(crate) faults: Vec<PlacedFault>,
    pub(crate) injections: Vec<Injection>,
    /// How many injections have begun, with or without an effect.
    attempts: usize,
    pub(crate) first_injected_at: Option<Instant>,
    last_healed_at: Option<Instant>,
    /// For how long the faults have been active or healing.
    pub(crate) active_ms: u64,
}

impl InjectionLog {
    fn note_healing(&mut self, injected_at: Instant) {
        self.active_ms += injected_at.elapsed().as_millis() as u64;
        self.last_healed_at = Some(Instant::now());
    }
}

/// The active fault, as a request meets it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ActiveFault {
    pub(crate) id: usize,
    /// The fault is healed if the request has no answer after this time.
    pub(crate) timeout_ms: u64,
    /// Whether no further request is to meet it.
    pub(crate) is_last_request: bool,
}

#[derive(Clone, Copy)]
enum FaultState {
    Idle,
    /// The last fault of the log is active, and `requests_left` more requests are to meet it.
    Active {
        id: usize,
        since: Instant,
        requests_left: u32,
    },
    /// The repetition has ended.
    Closed,
}

/// Decides whether a fault may begin, and keeps the log.
pub(crate) struct FaultController {
    injector: Arc<dyn Injector>,
    /// No further fault begins once faults have been active for this long.
    budget_ms: u64,
    /// It is locked during an injection or a healing, which is what makes requests wait.
    state: tokio::sync::Mutex<FaultState>,
    log: Mutex<InjectionLog>,
}

impl FaultController {
    pub(crate) fn new(injector: Arc<dyn Injector>, budget_ms: u64) -> Self {
        FaultController { injector, budget_ms, state: FaultState::Idle.into(), log: Mutex::default() }
    }

    /// Injects the fault and returns its id, unless one is active or the budget is used up.
    pub(crate) async fn inject(&self, fault: &PlacedFault) -> Option<usize> {
        let mut state = self.state.lock().await;
        self.inject_locked(&mut state, fault).await
    }

    /// Like [`Self::inject`], but a fault that stops a node is healed before anything can meet it.
    pub(crate) async fn inject_or_restart(&self, fault: &PlacedFault) -> Option<usize> {
        let mut state = self.state.lock().await;
        let id = self.inject_locked(&mut state, fault).await?;
        let stops_node = lock(&self.log).injections[id].stops;
        if stops_node {
            self.heal_locked(&mut state).await;
        }
        Some(id)
    }

    /// Injects the fault and heals it at once. Returns its id if it took effect.
    pub(crate) async fn inject_and_heal(&self, fault: &PlacedFault) -> Option<usize> {
        let id = self.inject(fault).await?;
        self.heal(id).await;
        Some(id)
    }

    /// Completes a fault that the switch has begun at a call on this link, and heals it once `duration` is over.
    /// Requests wait only if the caller is restarted.
    pub(crate) async fn complete_at_call(
        &self,
        fault: &PlacedFault,
        link: (usize, usize),
        since: Instant,
        duration: impl Future<Output = ()>,
    ) {
        let mut step = fault.step.clone();
        let kills_caller = matches!(fault.placement, Placement::AtCall { fault: CallFault::KillCaller, .. });
        let requests_blocked = if kills_caller { Some(self.state.lock().await) } else { None };
        let injection = if kills_caller {
            // Any replica may have made the call.
            step.args["nodes"] = serde_json::json!([link.0]);
            self.injector.inject(step).await
        } else {
            self.injector.record(step, link).await
        };
        duration.await;
        self.injector.release();
        self.injector.heal().await;
        drop(requests_blocked);

        let mut log = lock(&self.log);
        if let Some(injection) = injection {
            log.faults.push(fault.clone());
            log.injections.push(injection);
        }
        log.first_injected_at = Some(since);
        log.note_healing(since);
    }

    /// Waits until no fault is being injected or healed.
    pub(crate) async fn until_settled(&self) {
        drop(self.state.lock().await);
    }

    /// Like [`Self::until_settled`], and counts a request that meets the active fault.
    pub(crate) async fn admit_request(&self) -> Option<ActiveFault> {
        let mut state = self.state.lock().await;
        let FaultState::Active { id, requests_left, .. } = &mut *state else { return None };
        let mut log = lock(&self.log);
        let fault = &mut log.faults[*id];
        if let Placement::During { requests, .. } = &mut fault.placement
            && *requests_left > 0
        {
            *requests += 1;
            *requests_left -= 1;
        }
        Some(ActiveFault { id: *id, timeout_ms: fault.step.for_ms, is_last_request: *requests_left == 0 })
    }

    /// Heals this fault, if it is still active.
    pub(crate) async fn heal(&self, id: usize) {
        let mut state = self.state.lock().await;
        if matches!(*state, FaultState::Active { id: active, .. } if active == id) {
            self.heal_locked(&mut state).await;
        }
    }

    /// Heals whichever fault is active.
    pub(crate) async fn heal_any(&self) {
        let mut state = self.state.lock().await;
        self.heal_locked(&mut state).await;
    }

    /// Heals the active fault, and refuses further ones.
    pub(crate) async fn close(&self) -> InjectionLog {
        let mut state = self.state.lock().await;
        self.heal_locked(&mut state).await;
        *state = FaultState::Closed;
        lock(&self.log).clone()
    }

    /// How many injections have begun.
    pub(crate) fn attempts(&self) -> usize {
        lock(&self.log).attempts
    }

    pub(crate) fn last_healed_at(&self) -> Option<Instant> {
        lock(&self.log).last_healed_at
    }

    async fn inject_locked(&self, state: &mut FaultState, fault: &PlacedFault) -> Option<usize> {
        let is_idle = matches!(state, FaultState::Idle);
        let has_budget = lock(&self.log).active_ms < self.budget_ms;
        if !is_idle || !has_budget {
            return None;
        }
        let since = Instant::now();
        lock(&self.log).attempts += 1;
        let injection = self.injector.inject(fault.step.clone()).await?;

        // The log counts the requests that really meet the fault, so that a repetition of it is exact.
        let mut logged = fault.clone();
        let requests_left = match &mut logged.placement {
            Placement::During { requests, .. } => std::mem::take(requests),
            _ => 0,
        };
        let mut log = lock(&self.log);
        let id = log.faults.len();
        log.first_injected_at.get_or_insert(since);
        log.faults.push(logged);
        log.injections.push(injection);
        *state = FaultState::Active { id, since, requests_left };
        Some(id)
    }

    async fn heal_locked(&self, state: &mut FaultState) {
        let FaultState::Active { since, .. } = *state else { return };
        self.injector.heal().await;
        *state = FaultState::Idle;
        lock(&self.log).note_healing(since);
    }
}
