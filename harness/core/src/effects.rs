//! What an injection does to nodes and links. Checkers, workloads and reports read this instead of a fault's name.
//!
//! In a history, the events of an injection have a field such as
//! `"effects": {"stopped": ["n1"], "link-cut": [["n1", "n2"]]}`. An empty list means that the place is not known.
//! An injection that makes its nodes or links wait also has `"latency-us": 3000000` there.

mod derive;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::fault_words::{links, nodes};
use crate::names;

/// One thing that a fault does to a node or to a directed link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    /// The node's processes are ended. It stays down until the healing, unless it is also [`Effect::Restarted`].
    Stopped,
    /// The stopped node is started again by the injection itself.
    Restarted,
    /// The node's processes exist, but do not run.
    Suspended,
    /// The node or its disk is slow.
    Slowed,
    /// The node is denied memory, file descriptors or its disk, so it may be unable to work.
    Starved,
    /// The node's clock is wrong.
    ClockWrong,
    /// Data that the node had synced is damaged, also after the healing.
    DataDamaged,
    /// A correct node may exit, even with a panic.
    MayExit,
    /// The node is added to the system.
    Joins,
    /// The node is removed from the system, for good or until the healing.
    Leaves,
    /// The node runs another version from now on.
    VersionChanged,
    /// An operator's action runs on the node.
    Operated,
    /// The link drops so many packets that it is of no use.
    LinkCut,
    /// The link works, but badly.
    LinkDegraded,
    /// Some client programs exist, but do not run. No node is affected.
    ClientsSuspended,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
enum Place {
    Node(String),
    /// Sender and receiver: nodes, or `clients`.
    Link(String, String),
}

/// The effects of one injection, each with its nodes or links.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Effects {
    #[serde(flatten)]
    places: BTreeMap<Effect, BTreeSet<Place>>,
    #[serde(rename = "latency-us", skip_serializing_if = "Option::is_none")]
    latency_us: Option<u64>,
}

impl Effects {
    /// The field in which the result of [`crate::Nemesis::inject`] gives [`Effects::latency_us`].
    pub const LATENCY_US: &str = "latency_us";

    /// These effects on the nodes and links in `installed`, the result of [`crate::Nemesis::inject`].
    pub fn new(effects: &[Effect], installed: &Value) -> Self {
        let installed = names::named(installed);
        let places = |effect: Effect| match effect {
            Effect::LinkCut | Effect::LinkDegraded => {
                let links = links(&installed["cut"]).chain(links(&installed["links"]));
                links.map(|(from, to)| Place::Link(from.to_owned(), to.to_owned())).collect()
            }
            _ => nodes(&installed).into_iter().map(|node| Place::Node(node.to_owned())).collect(),
        };
        Effects {
            places: effects.iter().map(|&effect| (effect, places(effect))).collect(),
            latency_us: installed[Self::LATENCY_US].as_u64(),
        }
    }

    /// How long a packet on an [`Effect::LinkDegraded`] link, or a step of an [`Effect::Slowed`] node, may be held up;
    /// 0 if that is not known.
    pub fn latency_us(&self) -> u64 {
        self.latency_us.unwrap_or(0)
    }

    /// Whether it has this effect anywhere.
    pub fn has(&self, effect: Effect) -> bool {
        self.places.contains_key(&effect)
    }

    /// Whether it has one of these effects anywhere.
    pub fn has_any(&self, effects: &[Effect]) -> bool {
        effects.iter().any(|&effect| self.has(effect))
    }

    /// Whether it is one step of a lasting change, which can be neither left out nor repeated.
    pub fn is_lasting(&self) -> bool {
        self.has_any(&[Effect::Joins, Effect::Leaves, Effect::VersionChanged])
    }

    /// Whether it has this effect on the node or one of its links, or in an unknown place.
    pub fn may_affect(&self, effect: Effect, node: &str) -> bool {
        let is_there = |place: &Place| match place {
            Place::Node(name) => name == node,
            Place::Link(from, to) => from == node || to == node,
        };
        self.places.get(&effect).is_some_and(|places| places.is_empty() || places.iter().any(is_there))
    }

    /// The nodes with this effect.
    pub fn nodes(&self, effect: Effect) -> impl Iterator<Item = &str> {
        self.places.get(&effect).into_iter().flatten().filter_map(|place| match place {
            Place::Node(node) => Some(&**node),
            Place::Link(..) => None,
        })
    }

    /// The nodes with any effect. The ends of links are not included.
    pub fn all_nodes(&self) -> BTreeSet<&str> {
        self.places.keys().flat_map(|&effect| self.nodes(effect)).collect()
    }

    /// The links with this effect, as pairs of sender and receiver. An end is a node or `clients`.
    pub fn links(&self, effect: Effect) -> impl Iterator<Item = (&str, &str)> {
        self.places.get(&effect).into_iter().flatten().filter_map(|place| match place {
            Place::Link(from, to) => Some((&**from, &**to)),
            Place::Node(_) => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{FaultReport, HarnessEvent, InjectionId};

    fn injected(fault: &str, installed: Value) -> HarnessEvent {
        HarnessEvent::Injected(FaultReport { fault: fault.to_owned(), installed, ..FaultReport::default() })
    }

    #[test]
    fn recorded_effects_count_whatever_the_name_of_the_fault() {
        let effects = Effects::new(
            &[Effect::Slowed, Effect::LinkCut],
            &json!({"nodes": [1], "cut": [[0, 1]], "latency_us": 7}),
        );
        let mut event =
            injected("kill", json!({"nodes": [0]})).of_injection(5, InjectionId::new(1), &effects);
        assert_eq!(
            event.value["effects"],
            json!({"slowed": ["n2"], "link-cut": [["n1", "n2"]], "latency-us": 7})
        );
        event.value["effects"]["not-invented-yet"] = json!(["n1"]);
        assert_eq!(Effects::of(&event), effects);
    }

    #[test]
    fn effects_are_derived_if_the_history_lacks_them() {
        for (fault, installed, expected) in [
            ("pause", json!({"nodes": [0]}), json!({"suspended": ["n1"]})),
            (
                "kill",
                json!({"nodes": [1], "signal": "SIGQUIT"}),
                json!({"stopped": ["n2"], "may-exit": ["n2"]}),
            ),
            ("crash-point", json!({"killed": [1], "armed": [0, 1]}), json!({"stopped": ["n2"]})),
            ("loss", json!({"links": [[0, 1]], "share": 1.0}), json!({"link-cut": [["n1", "n2"]]})),
            ("loss", json!({"links": [[0, 1]], "share": 0.1}), json!({"link-degraded": [["n1", "n2"]]})),
            ("leave", Value::Null, json!({"stopped": [], "leaves": []})),
        ] {
            assert_eq!(json!(Effects::of(&injected(fault, installed).at(1))), expected);
        }
    }
}
