//! What a live cluster keeps and reports of the faults on request.

use std::collections::BTreeMap;
use std::time::Duration;

use ordeal_core::{Effects, FaultStep, InjectionId};
use serde_json::Value;

/// A fault that has taken effect.
#[derive(Clone, Debug, PartialEq)]
pub struct Injected {
    /// Its id in the history.
    pub id: InjectionId,
    /// Its kind.
    pub fault: String,
    /// What was done, such as which nodes were killed.
    pub installed: Value,
    /// What that does to nodes and links.
    pub effects: Effects,
    /// The time that the fault took to inject.
    pub inject_time: Duration,
    /// The time that its probe took afterwards.
    pub probe_time: Duration,
}

/// A fault that is gone.
#[derive(Clone, Debug, PartialEq)]
pub struct Healed {
    /// Its id in the history.
    pub id: InjectionId,
    /// The time that the fault took to heal, with its probe.
    pub heal_time: Duration,
}

/// The injections on request that took effect.
pub(super) type OnRequest = BTreeMap<InjectionId, Requested>;

pub(super) struct Requested {
    pub(super) injected: Injected,
    /// As a plan has it. Its duration is known once it is healed.
    pub(super) step: FaultStep,
    pub(super) is_active: bool,
}
