//! What a search may do to a system, and what it knows about it.

use std::collections::BTreeMap;

use ordeal_nemesis::Feature;

use super::kinds::FaultKind;

/// How long to wait for the system to react, unless it promises a time for a failover.
const REACTION_TIMEOUT_MS: u64 = 15_000;
const REACTION_TIMEOUT_MS_MAX: u64 = 45_000;

/// The values that settings may take besides their defaults, by name.
pub type Choices = BTreeMap<String, Vec<String>>;

/// What a search may vary.
#[derive(Clone, Debug, Default)]
pub struct Space {
    /// The kinds of fault that the system is meant to survive.
    pub kinds: Vec<FaultKind>,
    /// Whether the user has fixed so much of the schedule that faults can only be drawn at random.
    pub is_fixed: bool,
    /// The number of initial nodes.
    pub nodes: usize,
    /// Whether faults can select the primary.
    pub has_primary: bool,
    /// The time within which the others must serve clients again when a node is lost.
    pub failover_ms: Option<u64>,
    /// Options of the target.
    pub options: Choices,
    /// Settings of the load.
    pub load: Choices,
    /// The smallest value of each option that is a threshold.
    pub thresholds: BTreeMap<String, String>,
    /// The settings of the load that only add operations.
    pub widening: &'static [&'static str],
    /// Whether it varies the rules of the disks.
    pub varies_disk: bool,
    /// Whether a node that is killed at a call keeps what it has not synced.
    pub keeps_power: bool,
    /// For how long each run waits after its load, whatever happens.
    pub settle_ms: u64,
    /// The roles of the initial nodes; none if all have the same job.
    pub roles: Vec<Role>,
    /// Whether a run with its faults has failovers or long outages.
    pub has_long_faults: bool,
}

/// Initial nodes with the same job.
#[derive(Clone, Debug)]
pub struct Role {
    /// `None` in a system without roles.
    pub name: Option<String>,
    /// Its nodes, of which there is at least one.
    pub nodes: Vec<usize>,
    /// Whether it needs a majority of them to work. Otherwise, one is enough.
    pub needs_majority: bool,
}

impl Role {
    /// Whether it can work without so many of its nodes.
    pub(super) fn can_spare(&self, away: usize) -> bool {
        // Two nodes that replicate are mostly a primary and its standby.
        let needs_majority = self.needs_majority && self.nodes.len() > 2;
        if needs_majority { 2 * away < self.nodes.len() } else { away < self.nodes.len() }
    }
}

impl Space {
    /// Its roles. A system without roles has one for all nodes.
    pub(super) fn all_roles(&self) -> Vec<Role> {
        if self.roles.is_empty() {
            vec![Role { name: None, nodes: (0..self.nodes.max(1)).collect(), needs_majority: true }]
        } else {
            self.roles.clone()
        }
    }

    /// How long to wait for the system to react.
    pub(super) fn reaction_timeout_ms(&self) -> u64 {
        self.failover_ms.unwrap_or(REACTION_TIMEOUT_MS).min(REACTION_TIMEOUT_MS_MAX)
    }

    /// The first kind that meets the condition.
    pub(super) fn kind(&self, condition: impl Fn(&FaultKind) -> bool) -> Option<&FaultKind> {
        self.kinds.iter().find(|kind| condition(kind))
    }

    pub(super) fn kind_named(&self, name: &str) -> Option<&FaultKind> {
        self.kind(|kind| kind.name == name)
    }

    /// The first kind with this feature whose nodes and arguments the search may choose.
    pub(super) fn free_kind(&self, feature: Feature) -> Option<&FaultKind> {
        self.kind(|kind| kind.is_free && kind.is(feature))
    }

    /// The kind that runs this action of an operator.
    pub(super) fn action(&self, name: &str) -> Option<&FaultKind> {
        self.kind(|kind| kind.action.as_deref() == Some(name))
    }
}
