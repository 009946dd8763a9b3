//! Disk faults: each node keeps its data on a FUSE file system ([`crate::disk::file_system`]) that loses
//! unsynced data, is slow, fails, or returns wrong data.
//!
//! This module has the arguments that they share.

pub(crate) mod adaptive;
pub(crate) mod crash_point;
pub(crate) mod damage;
pub(crate) mod power_loss;
pub(crate) mod rollback;
pub(crate) mod rules;
pub(crate) mod wipe;

use std::sync::Arc;

use ordeal_core::{Rng, Words};
use serde_json::Value;

use crate::disk::file_system::{Disk, Disks};
use crate::fault::args::{ArgsError, unexpected};

/// Checks that a share is between 0 and 1.
fn check_share(name: &str, share: f64, args: &Value) -> Result<(), ArgsError> {
    match (0.0..=1.0).contains(&share) {
        true => Ok(()),
        false => Err(unexpected(&format!("a `{name}` between 0 and 1"), args)),
    }
}

/// The disks of these nodes.
fn disks_of(disks: &Disks, nodes: &[usize]) -> Result<Vec<(usize, Arc<Disk>)>, String> {
    nodes.iter().map(|&node| Ok((node, disks.of(node)?))).collect()
}

/// Takes `path=glob`.
fn read_path(words: &mut Words) -> Result<Option<String>, String> {
    words.value("path", "a path pattern with * and ?", |text| (!text.is_empty()).then(|| text.to_owned()))
}

/// Takes `seed=number`, if it is there.
fn read_seed(words: &mut Words, drawn: u64) -> Result<u64, String> {
    Ok(words.value("seed", "a number", |text| text.parse().ok())?.unwrap_or(drawn))
}

/// Draws a seed that every JSON reader represents exactly.
fn draw_seed(rng: &mut Rng) -> u64 {
    rng.below(1 << 32)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use std::collections::BTreeSet;

    use super::*;

    fn fault(name: &str) -> crate::Fault {
        crate::registry::find(name).unwrap().build(&Arc::default())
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
