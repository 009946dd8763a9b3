//! The properties of Maelstrom's network that a run can choose: its latency, and the topology that nodes are told.

use std::time::Duration;

use ordeal_core::arguments::time_us;
use serde::{Deserialize, Serialize};
use serde_json::Value;

const LATENCY: &str = "latency";
const TOPOLOGY: &str = "topology";
/// The options of every target that speaks Maelstrom's protocol.
pub(crate) const OPTIONS: [&str; 2] = [LATENCY, TOPOLOGY];
const LATENCY_MAX: Duration = Duration::from_secs(60);

/// The topologies, by Maelstrom's names.
const TOPOLOGIES: [(&str, Topology); 7] = [
    ("grid", Topology::Grid),
    ("line", Topology::Tree(1)),
    ("total", Topology::Total),
    ("tree", Topology::Tree(2)),
    ("tree2", Topology::Tree(2)),
    ("tree3", Topology::Tree(3)),
    ("tree4", Topology::Tree(4)),
];

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Network {
    /// The delay of each message between nodes and services.
    pub(super) latency: Duration,
    pub(super) topology: Topology,
}

impl Network {
    /// The network with these values of [`OPTIONS`].
    pub(crate) fn of<'a>(option: impl Fn(&str) -> Option<&'a String>) -> Result<Self, String> {
        Ok(Network {
            latency: option(LATENCY).map(|text| latency(text)).transpose()?.unwrap_or_default(),
            topology: option(TOPOLOGY).map(|name| Topology::named(name)).transpose()?.unwrap_or_default(),
        })
    }
}

/// Reads a duration; a number without a unit means milliseconds.
fn latency(text: &str) -> Result<Duration, String> {
    let latency = time_us(&format!("{text}ms")).or_else(|| time_us(text)).map(Duration::from_micros);
    let latency = latency.filter(|latency| *latency <= LATENCY_MAX);
    latency.ok_or_else(|| format!("the latency must be a time like 100ms, at most a minute, not `{text}`"))
}

/// The neighbours of each node.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(super) enum Topology {
    /// The smallest square, filled row by row.
    #[default]
    Grid,
    Total,
    /// A tree with this many children per node, filled level by level.
    Tree(usize),
}

impl Topology {
    fn named(name: &str) -> Result<Self, String> {
        let found = TOPOLOGIES.iter().find(|known| known.0 == name).map(|known| known.1);
        let names = TOPOLOGIES.iter().map(|known| known.0);
        found.ok_or_else(|| format!("Maelstrom has no topology `{name}`{}", crate::names::known(name, names)))
    }

    /// The neighbours of these nodes, by name.
    pub(super) fn of(self, names: &[&str]) -> Value {
        let side = (1..).find(|side| side * side >= names.len()).unwrap_or(1);
        let are_linked = |low: usize, high: usize| match self {
            Topology::Grid => high == low + side || (high == low + 1 && high / side == low / side),
            Topology::Total => true,
            Topology::Tree(children) => (high - 1) / children == low,
        };
        let neighbours = |at: usize| {
            let others =
                (0..names.len()).filter(|&other| other != at && are_linked(at.min(other), at.max(other)));
            others.map(|other| names[other]).collect::<Value>()
        };
        names.iter().enumerate().map(|(at, name)| (*name, neighbours(at))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topologies_are_those_of_maelstrom() {
        let names = ["a", "b", "c", "d", "e"];
        for (name, expected) in [
            ("grid", ["bd", "ace", "b", "ae", "bd"]),
            ("line", ["b", "ac", "bd", "ce", "d"]),
            ("total", ["bcde", "acde", "abde", "abce", "abcd"]),
            ("tree", ["bc", "ade", "a", "b", "b"]),
            ("tree3", ["bcd", "ae", "a", "a", "b"]),
            ("tree4", ["bcde", "a", "a", "a", "a"]),
        ] {
            let topology = Topology::named(name).unwrap().of(&names);
            let letters = |node| topology[node].to_string().replace(|c: char| !c.is_alphabetic(), "");
            assert_eq!(names.map(letters), expected, "{name}");
        }
    }

    #[test]
    fn a_latency_without_a_unit_is_in_milliseconds() {
        for (text, ms) in [("100", 100), ("0", 0), ("20ms", 20), ("1s", 1_000)] {
            assert_eq!(latency(text), Ok(Duration::from_millis(ms)));
        }
        assert!(["", "-1", "2m", "fast"].iter().all(|text| latency(text).is_err()));
    }
}
