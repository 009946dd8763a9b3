//! Fixed partitions: the reference target of the `accounts` workload.
//!
//! The initial members replicate the map of partitions; nodes that join take over whole partitions.

use clap::FromArgMatches;
use ordeal_core::Bug;
use ordeal_fixed_partitions::{Args, BUGS as KNOWN, PARTITIONS_MAX, run};
use ordeal_workloads::accounts;

use super::reference::{REQUEST_TIMEOUT_MS, Reference, block_on, bug};
use crate::{Entry, Kind, OptionSpec};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "fixed-partitions",
    about: "reference: bank accounts in a fixed number of partitions, which move as a whole to nodes that join",
    default_workload: accounts::NAME,
    default_nodes: 3,
    nodes: 3..=9,
    joining: Some(2),
    bugs: BUGS,
    options: &[OptionSpec {
        name: PARTITIONS,
        about: "the number of partitions, which never changes",
        default: "8",
    }],
    kind: Kind::Reference(Reference {
        flags: |config| {
            let partitions =
                config.number(PARTITIONS, &(1..=usize::from(PARTITIONS_MAX)))?.unwrap_or(PARTITIONS_USUAL);
            Ok(vec![
                (PARTITIONS, partitions.to_string()),
                ("request-timeout-ms", REQUEST_TIMEOUT_MS.to_string()),
                ("snapshot-every", SNAPSHOT_EVERY.to_string()),
            ])
        },
        leads: Some("/raft/status"),
        permanent: |cluster| Some(cluster.founders),
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

const PARTITIONS: &str = "partitions";
const PARTITIONS_USUAL: usize = 8;
/// Low, because the map changes rarely but runs should use snapshots.
const SNAPSHOT_EVERY: u64 = 10;

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(KNOWN, "routing-by-node-count", &["partition-changed", "missing-account"], "join"),
    bug(KNOWN, "all-partitions-moved", &["moved-needlessly"], "join"),
    bug(KNOWN, "leaver-not-emptied", &["missing-account"], "join at 1s; leave at 8s for 4s"),
    bug(KNOWN, "old-partitions-given-back", &["missing-account"], "join at 1s; replace at 8s for 4s"),
    bug(KNOWN, "handoff-without-fencing", MONEY_NOT_CONSERVED, SLOW_HANDOFF),
    bug(KNOWN, "requests-left-behind", &["repeated-transfer"], "join"),
    bug(KNOWN, "half-transfer", MONEY_NOT_CONSERVED, "kill"),
    bug(KNOWN, "lost-commit-record", MONEY_NOT_CONSERVED, SLOW_AND_KILLED),
    bug(KNOWN, "payee-not-locked", MONEY_NOT_CONSERVED, "partition,kill"),
    bug(KNOWN, "prepare-not-durable", MONEY_NOT_CONSERVED, SLOW_SYNC_AND_KILLED),
    bug(KNOWN, "in-doubt-commits", MONEY_NOT_CONSERVED, VOTES_LOST),
    bug(KNOWN, "in-doubt-aborts", MONEY_NOT_CONSERVED, ALL_SLOW_AND_KILLED),
    bug(KNOWN, "retry-applied-twice", &["repeated-transfer"], "kill,partition"),
    bug(KNOWN, "snapshot-not-confirmed", &["wrong-total", "not-serializable"], "delay,loss"),
    bug(KNOWN, "locked-read", &["wrong-total", "not-serializable"], "partition,kill"),
    bug(KNOWN, "ack-before-sync", MONEY_NOT_CONSERVED, "kill"),
    bug(KNOWN, "handoff-locks-node", &["stopped-by-move"], "join at 1s"),
];

/// Kills a node while its syncs are slow.
const SLOW_SYNC_AND_KILLED: &str =
    "slow-disk(40ms, fsync, n1) every 6s for 4s from 1s; kill(n1) every 6s for 1s from 3s";

/// Delays the traffic of one node, so that transfers are between their two phases when a node is killed.
const SLOW_AND_KILLED: &str = "delay(60ms, n1) every 4s for 3s from 1s; kill(n1) every 8s for 1s from 3s; \
                               kill(n2) every 8s for 1s from 7s";

/// Kills all nodes while a decision is on its way to the participant.
const ALL_SLOW_AND_KILLED: &str =
    "delay(60ms, all) at 0s until end; kill(all, at-once) on 'decided to commit' every 4s for 500ms";

/// A node receives requests to prepare, but its votes are lost.
const VOTES_LOST: &str = "partition(one, one-way=out) every 2s for 1200ms";

/// Delays the traffic of a joining node while partitions move to it.
const SLOW_HANDOFF: &str =
    "join at 4s; join at 10s; delay(150ms, n4) at 3s for 5s; delay(150ms, n5) at 9s for 5s";

/// Money is lost or exists twice.
const MONEY_NOT_CONSERVED: &[&str] = &[
    "lost-transfer",
    "half-transfer",
    "version-made-twice",
    "wrong-total",
    "two-balances",
    "unexplained-balance",
];
