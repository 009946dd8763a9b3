//! What makes the steps of a plan a series of scenarios.

use serde::{Deserialize, Serialize};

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
    /// The names of nodes that it avoids.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub besides: Vec<String>,
    /// How many more writes it waits for when its condition `after` is met.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub writes_before: Option<u64>,
    /// How many more writes it lasts when its condition `until` is met.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub writes: Option<u64>,
    /// How long it waits for its nodes, its trigger or call, writes, or a new primary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wait_ms: Option<u64>,
    /// The time of the load after which it does not begin any more; the load then ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest_ms: Option<u64>,
}
