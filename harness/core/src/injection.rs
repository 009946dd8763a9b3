//! One injection of a fault: its id, its target, what it locks while it is active, and what its probes see.

use std::fmt;

use serde::Serialize;
use serde_json::{Value, json};

use crate::{Event, Rng};

/// The number of an injection within its run: the field `id` of its events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct InjectionId(u64);

impl fmt::Display for InjectionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl InjectionId {
    /// Its number.
    pub fn number(self) -> u64 {
        self.0
    }

    /// The id with this number.
    pub fn new(number: u64) -> Self {
        InjectionId(number)
    }

    /// The id in an event that injects or heals a fault. In a history without ids, at most one
    /// injection of a kind is active at a time.
    pub fn of(event: &Event) -> Option<Self> {
        event.value["id"].as_u64().map(InjectionId)
    }
}

/// Something that only one injection can use at a time, such as the processes of a node or its clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lock {
    resource: &'static str,
    /// A hash of the name of the part, if it is only a part of the resource.
    part: Option<u64>,
    pub(crate) node: Option<usize>,
}

impl Lock {
    /// A resource of one node.
    pub fn node(resource: &'static str, node: usize) -> Self {
        Lock { resource, part: None, node: Some(node) }
    }

    /// A resource in the whole cluster.
    pub fn cluster(resource: &'static str) -> Self {
        Lock { resource, part: None, node: None }
    }

    /// The same lock, but only on the part of the resource that has this name.
    pub fn part(self, name: &str) -> Self {
        Lock { part: Some(Rng::fork(0, name).next_u64()), ..self }
    }

    /// Whether two injections cannot hold these locks at the same time.
    pub fn conflicts(&self, other: &Lock) -> bool {
        let shares_part = self.part.zip(other.part).is_none_or(|(a, b)| a == b);
        let shares_node = self.node.zip(other.node).is_none_or(|(a, b)| a == b);
        self.resource == other.resource && shares_part && shares_node
    }
}

/// The result of a probe.
#[derive(Clone, Debug, PartialEq)]
pub struct Probe {
    /// Whether the probe observed that the fault is active (after injection) or completely gone (after healing).
    pub proved: bool,
    /// What was observed, for the history.
    pub seen: Value,
}

impl Probe {
    /// A probe that failed, and therefore proves nothing.
    pub fn failed(why: &str) -> Self {
        Probe { proved: false, seen: json!({ "error": why }) }
    }
}
