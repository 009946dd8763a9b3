//! Disk faults: each node keeps its data on a FUSE file system ([`crate::disk`]) that loses
//! unsynced data, is slow, fails, or returns wrong data.
//!
//! This module has the arguments that they share, and how their nodes are drawn.

pub(crate) mod adaptive;
pub(crate) mod crash_point;
pub(crate) mod damage;
pub(crate) mod power_loss;
pub(crate) mod rollback;
pub(crate) mod rules;

use std::sync::Arc;

use ordeal_core::{Rng, Words, names};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::args::parse;
use crate::disk::{Call, Disk, Disks};
use crate::selection;

/// How nodes are drawn if none are given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NodeChoice {
    /// As for most faults.
    Anyone,
    /// The same, but more often all nodes.
    OftenAll,
    /// Always from the same few, the last ones: damage persists, in this run also for the
    /// next fault, and no system survives the loss of most copies.
    SameFew,
}

impl NodeChoice {
    /// Draws the nodes, and adds them to the other arguments.
    fn add_to(self, mut args: Value, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        args["nodes"] = match self {
            NodeChoice::OftenAll if rng.chance(0.3) => json!("all"),
            NodeChoice::Anyone | NodeChoice::OftenAll => {
                selection::draw(rng, nodes, has_primary)["nodes"].take()
            }
            NodeChoice::SameFew => {
                let few = (nodes.saturating_sub(1) / 2).max(1);
                let count = rng.between(1, few as u64) as usize;
                let first = nodes.saturating_sub(few);
                let these = selection::some(rng, few, count).into_iter().map(|node| first + node);
                json!(these.collect::<Vec<usize>>())
            }
        };
        args
    }
}

/// Checks that a share is between 0 and 1.
fn checked_share(name: &str, share: f64, args: &Value) -> Result<f64, String> {
    match (0.0..=1.0).contains(&share) {
        true => Ok(share),
        false => Err(format!("expected a `{name}` between 0 and 1, found {}", names::named(args))),
    }
}

/// The disks of these nodes.
fn disks_of(disks: &Disks, nodes: &[usize]) -> Result<Vec<(usize, Arc<Disk>)>, String> {
    nodes.iter().map(|&node| Ok((node, disks.of(node)?))).collect()
}

/// Takes the name of a kind of call.
fn take_call(words: &mut Words) -> Option<Call> {
    words.take(|word| serde_json::from_value(json!(word)).ok())
}

/// The arguments of faults that only take a path and a seed.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PathAndSeed {
    /// Read by [`selection::resolve`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    path: Option<String>,
    seed: u64,
}

impl PathAndSeed {
    const EXPECTED: &str = r#"{"nodes": …, "path": "*.wal" or null, "seed": number}"#;
    const WORDS: &str = "path=*.wal, seed=number";

    fn draw(rng: &mut Rng) -> Value {
        json!({ "path": null, "seed": draw_seed(rng) })
    }

    fn parse(args: &Value) -> Result<Self, String> {
        parse(args, Self::EXPECTED)
    }
}

/// Takes `path=glob` and `seed=number`.
fn read_path_and_seed(words: &mut Words, args: &mut Value) -> Result<(), String> {
    read_path(words, args)?;
    read_seed(words, args)
}

/// Takes `path=glob`.
fn read_path(words: &mut Words, args: &mut Value) -> Result<(), String> {
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    if let Some(path) = words.value("path", "a path pattern with * and ?", some)? {
        args["path"] = json!(path);
    }
    Ok(())
}

/// Takes `seed=number`.
fn read_seed(words: &mut Words, args: &mut Value) -> Result<(), String> {
    if let Some(seed) = words.value("seed", "a number", |text| text.parse::<u64>().ok())? {
        args["seed"] = json!(seed);
    }
    Ok(())
}

/// Draws a seed that every JSON reader represents exactly.
fn draw_seed(rng: &mut Rng) -> u64 {
    rng.below(1 << 32)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ordeal_core::{Applies, Fault, Machine};

    use super::*;

    fn fault(name: &str) -> Box<dyn Fault> {
        (crate::find(name).unwrap().build)(&Arc::default())
    }

    #[test]
    fn command_line_arguments_are_parsed() {
        for (name, text, expected) in [
            ("power-loss", "all", json!({"nodes": "all"})),
            ("torn-write", "n3, 30%, seed=5", json!({"nodes": [2], "torn": 0.3, "seed": 5})),
            (
                "disk-error",
                "n1, fsync, ENOSPC, path=*.wal, 30%, seed=5",
                json!({"nodes": [0], "calls": ["fsync"], "path": "*.wal", "errno": "ENOSPC", "chance": 0.3, "seed": 5}),
            ),
            ("disk-full", "primary, path=a?, seed=5", json!({"nodes": "primary", "path": "a?", "seed": 5})),
            (
                "slow-disk",
                "200ms, write, open, last-acknowledged, 50%, seed=5",
                json!({"nodes": "last-acknowledged", "calls": ["write", "open"], "path": null, "delay_us": 200_000, "chance": 0.5, "seed": 5}),
            ),
            ("bit-flip", "n2, 1%, seed=5", json!({"nodes": [1], "path": null, "chance": 0.01, "seed": 5})),
            ("bit-rot", "n2, path=*.db, seed=5", json!({"nodes": [1], "path": "*.db", "seed": 5})),
            (
                "bit-rot",
                "n2, by-file, SIGTERM, seed=5",
                json!({"nodes": [1], "path": null, "by_file": true, "signal": "SIGTERM", "seed": 5}),
            ),
            ("truncate", "n2, path=*.log, bytes=100", json!({"nodes": [1], "path": "*.log", "bytes": 100})),
            ("rollback", "n2, n1", json!({"nodes": [0, 1]})),
            (
                "crash-point",
                "fsync, nth=3, path=*wal*, power, torn=20%, primary, seed=5",
                json!({"nodes": "primary", "call": "fsync", "path": "*wal*", "nth": 3, "power": true, "torn": 0.2, "seed": 5}),
            ),
        ] {
            let read = |text: &str| fault(name).read(Words::parse(text), &mut Rng::new(1), 3, true);
            assert_eq!(read(text), Ok(expected), "{name}({text})");
            let drawn = fault(name).draw(&mut Rng::new(1), 3, true);
            assert_eq!(read(""), Ok(drawn), "missing arguments are drawn");
            let error = read("n1, nonsense").unwrap_err();
            assert!(error.contains("`nonsense`") && error.contains("nodes: names"), "{name}: {error}");
        }
        let crash = fault("crash-point").read(Words::parse("no-power"), &mut Rng::new(1), 3, true).unwrap();
        assert_eq!(crash["power"], json!(false));
    }

    #[test]
    fn the_manner_of_damage_is_only_drawn_if_no_argument_is_given() {
        let fields = |text: &str| -> BTreeSet<String> {
            let read =
                |seed| fault("bit-rot").read(Words::parse(text), &mut Rng::new(seed), 3, true).unwrap();
            (0..30)
                .flat_map(|seed| read(seed).as_object().unwrap().keys().cloned().collect::<Vec<_>>())
                .collect()
        };
        assert_eq!(Vec::from_iter(&fields("") - &fields("n2")), ["by_file", "signal"]);
    }

    #[test]
    fn without_fuse_disk_faults_do_not_apply() {
        let machine = Machine { no_fuse: Some("no /dev/fuse".to_owned()), ..Machine::default() };
        for kind in crate::all().iter().filter(|kind| kind.group == crate::Group::Disk) {
            let fault = fault(kind.name);
            assert_eq!(fault.applies(&machine, 3), Applies::No("no /dev/fuse".to_owned()));
            assert_eq!(fault.applies(&Machine::default(), 3), Applies::Yes);
        }
    }

    #[test]
    fn damage_is_always_drawn_for_the_same_minority_of_nodes() {
        for (nodes, few) in [(1, vec![0]), (2, vec![1]), (3, vec![2]), (5, vec![3, 4])] {
            let mut hit = BTreeSet::new();
            for seed in 0..100 {
                for name in ["bit-rot", "truncate", "rollback", "bit-flip"] {
                    let args = fault(name).draw(&mut Rng::new(seed), nodes, true);
                    hit.extend(serde_json::from_value::<Vec<usize>>(args["nodes"].clone()).unwrap());
                }
            }
            assert_eq!(hit.into_iter().collect::<Vec<_>>(), few, "{nodes} nodes");
        }
    }
}
