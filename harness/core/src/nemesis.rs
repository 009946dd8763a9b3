//! All that the runner knows about faults.

use std::sync::Arc;

use serde_json::Value;

use super::arming::Arming;
use super::scenario::CallSequence;
use crate::{BoxFuture, Cluster, Effect, FaultStep, Lock, Probe};

/// What a call to a fault returns.
pub type FaultFuture<'a, T> = BoxFuture<'a, Result<T, FaultError>>;

/// A kind of fault in one run. An instance serves one injection at a time.
pub trait Nemesis: Send + Sync {
    /// What holds for all of its injections.
    fn profile(&self) -> FaultProfile;

    /// Sets up or removes what its injections need.
    fn set_up<'a>(&'a self, cluster: &'a dyn Cluster, stage: SetupStage) -> FaultFuture<'a, ()>;

    /// Finds the target that a step selects now, and leaves the cluster as it is.
    fn aim<'a>(&'a self, cluster: &'a dyn Cluster, step: &'a FaultStep) -> FaultFuture<'a, Aimed>;

    /// Injects a step, and returns what it did, for the history. A fault that waits for a point does so for half of the
    /// step's duration or, with `arming`, until it is disarmed. Must not be cancelled.
    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
        arming: Option<Arc<Arming>>,
    ) -> FaultFuture<'a, Value>;

    /// Observes whether the injection has taken effect.
    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe>;

    /// Whether the injection is waiting for more of the system's traffic to act on.
    fn awaits_traffic(&self) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(false))
    }

    /// Reverts the injection, also a failed one, and verifies that it is gone. Idempotent.
    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a, Probe>;

    /// An instance with the same setup, for an overlapping injection; `None` if injections cannot overlap.
    fn another(&self) -> Option<Arc<dyn Nemesis>>;

    /// Records the calls that a node makes on the files that faults can reach, until the result is called.
    fn record_calls(&self, _node: usize) -> Box<dyn FnOnce() -> CallSequence + Send> {
        Box::new(CallSequence::default)
    }
}

/// What holds for all injections of a kind of fault.
#[derive(Clone, Copy, Debug)]
pub struct FaultProfile {
    /// The name in plans.
    pub name: &'static str,
    /// Whether it stays active for its planned duration. Otherwise, it is healed directly after its injection.
    pub lasts: bool,
    /// Whether it needs the user-space switch.
    pub needs_switch: bool,
}

/// When [`Nemesis::set_up`] is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetupStage {
    /// Before the first node starts.
    BeforeStart,
    /// When the system has started and is set up.
    AfterStart,
    /// After the last node has stopped, even if the other stages were not reached.
    AfterStop,
}

/// An injection that is about to begin.
#[derive(Clone, Debug)]
pub struct Aimed {
    /// Its step, with selections such as `primary` resolved to nodes.
    pub step: FaultStep,
    /// What it holds until it is healed.
    pub locks: Vec<Lock>,
    /// What it does to its nodes or links.
    pub effects: Vec<Effect>,
    /// The nodes that it is aimed at, as far as they are known.
    pub targets: Vec<usize>,
}

impl Aimed {
    /// The nodes of its locks.
    pub fn nodes(&self) -> Vec<usize> {
        self.locks.iter().filter_map(|lock| lock.node).collect()
    }
}

/// Why a fault was not set up, injected or healed.
#[derive(Debug, thiserror::Error)]
pub enum FaultError {
    /// Its arguments are wrong.
    #[error("{0}")]
    Args(String),
    /// There is nothing to hit now, such as a primary.
    #[error("{0}")]
    NoTarget(String),
    /// The machine or the system did not do what was asked.
    #[error("{0}")]
    Failed(String),
}

impl From<String> for FaultError {
    fn from(why: String) -> Self {
        FaultError::Failed(why)
    }
}
