//! Injects and heals the faults of one repetition, one at a time. Requests wait while it does so.

use std::sync::{Arc, Mutex};

use ordeal_core::internal::suite::{CallFault, Placement};
use ordeal_core::{BoxFuture, FaultStep};
use ordeal_os::mutex::lock;
use ordeal_test_decisions::{Injection, PlacedFault};
use tokio::time::Instant;

/// The faults of a cluster. Its futures are never cancelled.
pub(crate) trait Injector: Send + Sync {
    /// Returns what it has done; `None` if the fault did not take effect.
    fn inject(&self, step: FaultStep) -> BoxFuture<'_, Option<Injection>>;

    /// Records that the switch has struck a call between these nodes.
    fn record(&self, step: FaultStep, link: (usize, usize)) -> BoxFuture<'_, Option<Injection>>;

    /// Delivers the call or answer that the switch holds.
    fn release(&self);

    /// Heals all faults, and waits for the nodes to be ready.
    fn heal(&self) -> BoxFuture<'_, ()>;
}

/// What the faults of a repetition have done.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    pub(crate) struck: Vec<PlacedFault>,
    pub(crate) injections: Vec<Injection>,
    /// How many injections have begun.
    begun: usize,
    pub(crate) first: Option<Instant>,
    pub(crate) healed: Option<Instant>,
    /// For how long they have been active or healing.
    pub(crate) held_ms: u64,
}

/// The active fault, as a request meets it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Met {
    pub(crate) id: usize,
    pub(crate) hold_ms: u64,
    /// Whether no further request is to meet it.
    pub(crate) is_last: bool,
}

enum State {
    Idle,
    /// The last fault of the log, and how many more requests are to meet it.
    Active {
        id: usize,
        since: Instant,
        left: u32,
    },
    Closed,
}

pub(crate) struct Striker {
    injector: Arc<dyn Injector>,
    budget_ms: u64,
    state: tokio::sync::Mutex<State>,
    log: Mutex<Log>,
}

impl Striker {
    pub(crate) fn new(injector: Arc<dyn Injector>, budget_ms: u64) -> Self {
        Striker { injector, budget_ms, state: State::Idle.into(), log: Mutex::default() }
    }

    /// Injects the fault, unless one is active or the budget is used up. Returns its id.
    pub(crate) async fn begin(&self, strike: &PlacedFault) -> Option<usize> {
        self.inject(&mut *self.state.lock().await, strike).await
    }

    /// The same, but a fault that stops a node is healed before anything can meet it.
    pub(crate) async fn begin_or_restart(&self, strike: &PlacedFault) -> Option<usize> {
        let mut state = self.state.lock().await;
        let id = self.inject(&mut state, strike).await?;
        if lock(&self.log).injections[id].stops {
            self.heal(&mut state, None).await;
        }
        Some(id)
    }

    /// Completes a fault that the switch has begun at a call on this link, and heals it once `lasted` returns. Requests
    /// only wait for a restart.
    pub(crate) async fn at_call(
        &self,
        strike: &PlacedFault,
        link: (usize, usize),
        since: Instant,
        lasted: impl Future<Output = ()>,
    ) {
        let mut step = strike.step.clone();
        let mut state = None;
        let injection = if matches!(strike.placement, Placement::AtCall { fault: CallFault::KillCaller, .. })
        {
            state = Some(self.state.lock().await);
            // Any replica may have made the call.
            step.args["nodes"] = serde_json::json!([link.0]);
            self.injector.inject(step).await
        } else {
            self.injector.record(step, link).await
        };
        lasted.await;
        self.injector.release();
        self.injector.heal().await;
        drop(state);
        let mut log = lock(&self.log);
        log.struck.extend(injection.is_some().then(|| strike.clone()));
        log.injections.extend(injection);
        log.first = Some(since);
        log.held_ms += since.elapsed().as_millis() as u64;
        log.healed = Some(Instant::now());
    }

    /// Waits until no fault is being injected or healed.
    pub(crate) async fn settled(&self) {
        drop(self.state.lock().await);
    }

    /// How many injections have begun.
    pub(crate) fn begun(&self) -> usize {
        lock(&self.log).begun
    }

    async fn inject(&self, state: &mut State, strike: &PlacedFault) -> Option<usize> {
        if !matches!(*state, State::Idle) || lock(&self.log).held_ms >= self.budget_ms {
            return None;
        }
        let since = Instant::now();
        lock(&self.log).begun += 1;
        let injection = self.injector.inject(strike.step.clone()).await?;
        let (mut strike, mut log) = (strike.clone(), lock(&self.log));
        let left = match &mut strike.placement {
            Placement::During { requests, .. } => std::mem::take(requests),
            _ => 0,
        };
        let id = log.struck.len();
        *state = State::Active { id, since, left };
        log.first.get_or_insert(since);
        log.struck.push(strike);
        log.injections.push(injection);
        Some(id)
    }

    /// Injects the fault and heals it at once. Returns whether it has struck.
    pub(crate) async fn come_and_go(&self, strike: &PlacedFault) -> bool {
        let Some(id) = self.begin(strike).await else { return false };
        self.end(Some(id)).await;
        true
    }

    /// Waits until no fault is being injected or healed, and counts a request that meets the active one.
    pub(crate) async fn meet(&self) -> Option<Met> {
        let State::Active { id, left, .. } = &mut *self.state.lock().await else { return None };
        let PlacedFault { step, placement } = &mut lock(&self.log).struck[*id];
        if let (Placement::During { requests, .. }, 1..) = (placement, *left) {
            *requests += 1;
            *left -= 1;
        }
        Some(Met { id: *id, hold_ms: step.for_ms, is_last: *left == 0 })
    }

    /// Heals this fault, if it is still active; without an id, any.
    pub(crate) async fn end(&self, id: Option<usize>) {
        self.heal(&mut *self.state.lock().await, id).await;
    }

    /// Heals the active fault, and refuses further ones.
    pub(crate) async fn close(&self) -> Log {
        let mut state = self.state.lock().await;
        self.heal(&mut state, None).await;
        *state = State::Closed;
        lock(&self.log).clone()
    }

    /// When the last fault was healed.
    pub(crate) fn healed(&self) -> Option<Instant> {
        lock(&self.log).healed
    }

    async fn heal(&self, state: &mut State, wanted: Option<usize>) {
        let State::Active { id, since, .. } = *state else { return };
        if wanted.is_none_or(|wanted| wanted == id) {
            self.injector.heal().await;
            *state = State::Idle;
            let mut log = lock(&self.log);
            log.held_ms += since.elapsed().as_millis() as u64;
            log.healed = Some(Instant::now());
        }
    }
}
