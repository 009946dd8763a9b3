//! What makes the steps of a plan a series of scenarios.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Not;

use serde::{Deserialize, Serialize};

/// The most different calls of a sequence, and its greatest length. Further calls are left out.
const SHAPES_MAX: usize = 200;
const SEQUENCE_MAX: usize = 20_000;

/// How a step relates to the others of its scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ScenarioMark {
    /// The scenario, from 1.
    pub number: u32,
    /// The position in it, from 1.
    pub step: u32,
    /// A name for its nodes. The first step of the scenario with this name finds them, and the others take the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Whether its name keeps the nodes that it had in the previous scenario.
    #[serde(skip_serializing_if = "Not::not")]
    pub keeps_nodes: bool,
    /// The names of nodes that it avoids.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub besides: Vec<String>,
    /// How many more writes it waits for when its condition `after` is met. Without one, it waits only briefly.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub writes_before: Option<u64>,
    /// For how long it then waits without load, so that the system can finish those writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rest_ms: Option<u64>,
    /// How many more writes it waits for before its end, when its condition `until` is met.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub writes: Option<u64>,
    /// How long it waits for its nodes, its trigger or call, writes, or a new primary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wait_ms: Option<u64>,
    /// The time of the load after which it does not begin any more; the load then ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest_ms: Option<u64>,
    /// Whether the next step begins only when this one is in force, or waits for its call. It then waits until its end.
    #[serde(skip_serializing_if = "Not::not")]
    pub armed: bool,
    /// Whether the members' copies are compared when they are ready for it. If these differ, the load ends.
    #[serde(skip_serializing_if = "Not::not")]
    pub compares: bool,
    /// Its part in a trial.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub part: Option<TrialPart>,
    /// For how long an injection or a recording lasts when its condition `until` is met.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub linger_ms: Option<u64>,
    /// For how long an injection that hits is repeated, with the steps of its scenario that begin before it ends. If it
    /// misses, the history gets the calls of its node, as from a recording.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeat_ms: Option<u64>,
}

/// The part of a step in a trial: a scenario that leads a node through a phase, and injects a fault at one point of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TrialPart {
    /// It waits for its point, and ends as soon as it has hit that.
    #[serde(rename = "strike")]
    Injection,
    /// It is not injected. The history gets the calls that its node makes on files meanwhile.
    Recording,
    /// It is left out if the injection has missed.
    Epilogue,
}

/// How often each call was made on each pattern of paths.
pub type FileCalls = BTreeMap<String, BTreeMap<String, u64>>;

/// The calls that a node has made on its files, in their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallSequence {
    /// The different calls, each as its kind and the pattern of its path. That of a rename is its source.
    pub shapes: Vec<(String, String)>,
    /// Each call, as its position in `shapes`.
    pub order: Vec<usize>,
    /// The patterns of the source and the target of each different rename.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub renames: BTreeSet<(String, String)>,
}

impl CallSequence {
    /// Appends a call. Only a rename has a target.
    pub fn push(&mut self, call: String, pattern: String, target: Option<String>) {
        if let Some(target) = target
            && self.renames.len() < SHAPES_MAX
        {
            self.renames.insert((pattern.clone(), target));
        }
        let shape = (call, pattern);
        let position = self.shapes.iter().position(|known| *known == shape).unwrap_or(self.shapes.len());
        if position == SHAPES_MAX || self.order.len() == SEQUENCE_MAX {
            return;
        }
        if position == self.shapes.len() {
            self.shapes.push(shape);
        }
        self.order.push(position);
    }
}
