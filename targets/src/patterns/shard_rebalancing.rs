//! Shard rebalancing: the reference target of the `telecom` workload.
//!
//! The first three nodes are metadata nodes on Raft: they decide who owns which customers, and drive splits and moves.
//! The others are data nodes, which store the customers.

use clap::{Args as _, FromArgMatches};
use ordeal_core::{Bug, Role};
use ordeal_shard_rebalancing::{Args, BUGS as KNOWN, METADATA_NODES, STEPS, run};
use ordeal_workloads::telecom;

use super::reference::{REQUEST_TIMEOUT_MS, Reference, block_on, bug};
use crate::{Entry, Kind, OptionSpec};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "shard-rebalancing",
    about: "reference: customers in shards that are split and moved between data nodes by three metadata nodes",
    default_workload: telecom::NAME,
    default_nodes: 5,
    joining: Some(2),
    nodes: 4..=12,
    bugs: BUGS,
    options: &[OptionSpec {
        name: CAPACITY,
        about: "requests per second that a data node can serve; above 90 % of it, load moves to other nodes",
        default: "150",
    }],
    kind: Kind::Reference(Reference {
        roles: |config| {
            let data = Role::new("data", METADATA_NODES..config.nodes + config.joining).with_quorum();
            vec![Role::new("metadata", 0..METADATA_NODES).with_quorum(), data]
        },
        flags: |config| {
            let capacity = config.number(CAPACITY, &(1..=1_000_000))?.unwrap_or(USUAL_CAPACITY);
            Ok(vec![
                (CAPACITY, capacity.to_string()),
                ("regions", telecom::REGIONS.join(",")),
                ("request-timeout-ms", REQUEST_TIMEOUT_MS.to_string()),
                ("snapshot-every", SNAPSHOT_EVERY.to_string()),
            ])
        },
        leads: Some("/raft/status"),
        permanent: |_| Some(METADATA_NODES),
        arguments: |command| Args::augment_args(command).before_help(steps()),
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

const CAPACITY: &str = "capacity";
/// The default load overloads the node that starts with the hot region.
const USUAL_CAPACITY: usize = 150;
/// Every few splits and moves, so that restarts use snapshots.
const SNAPSHOT_EVERY: u64 = 20;

/// Kills the leader in the middle of a move to a joining node.
const CRASH_IN_A_MOVE: &str = "join at 3s; crash-at-line(line=step freeze-decided, n1, n2, n3) at 2s for 12s";
/// Kills the leader when the routing names the target, but the target has not been told. Until there is a new leader,
/// clients can only ask the source, which is frozen.
const CRASH_AT_SWITCH: &str = "join at 3s; kill(that-node) on 'step switched' every 3s for 1s";
/// Partitions a metadata node while customers move to joining nodes.
const CUT_OFF_WHILE_IT_CHANGES: &str = "join at 4s, 13s; partition(n1) every 9s for 6s from 3s";

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(KNOWN, "write-dropped-in-handoff", &["lost-call", "nonlinearizable"], "kill,partition,join"),
    bug(KNOWN, "two-owners-accept", &["old-epoch-served", "lost-call", "nonlinearizable"], CRASH_AT_SWITCH),
    bug(KNOWN, "boundary-key-lost", &["lost-call", "nonlinearizable"], "join,kill"),
    bug(KNOWN, "boundary-key-on-both-sides", &["old-epoch-served", "two-owners", "nonlinearizable"], "join"),
    bug(KNOWN, "old-epoch-accepted", &["old-epoch-served", "lost-call", "nonlinearizable"], CRASH_AT_SWITCH),
    bug(KNOWN, "source-deleted-early", &["customer-unreachable", "orphan-shard"], "join"),
    bug(
        KNOWN,
        "change-orphaned-by-crash",
        &["customer-unreachable", "orphan-shard", "leftover-copy", "uneven-load"],
        CRASH_IN_A_MOVE,
    ),
    bug(KNOWN, "requests-not-moved", &["call-recorded-twice", "retry-done-again"], "kill,partition"),
    bug(
        KNOWN,
        "leaver-not-emptied",
        &["lost-call", "nonlinearizable", "customer-unreachable"],
        "join at 1s; leave at 10s for 6s",
    ),
    bug(KNOWN, "old-shards-given-back", CALLS_LOST, "replace(n5) at 4s for 6s"),
    bug(KNOWN, "stale-routing", &["routing-went-back"], CUT_OFF_WHILE_IT_CHANGES),
    bug(KNOWN, "never-rebalances", &["uneven-load"], "kill,partition"),
    bug(KNOWN, "ack-before-sync", &["lost-call", "nonlinearizable"], "kill"),
    bug(KNOWN, "move-locks-node", &["stopped-by-move"], "join at 1s"),
];

/// Calls are lost.
const CALLS_LOST: &[&str] = &["lost-call", "nonlinearizable"];

/// The steps at which a node can be stopped, for `--help`.
fn steps() -> String {
    let step = |(name, by, about): &(&str, &str, &str)| format!("\n  {name} ({by}): {about}");
    let steps: String = STEPS.iter().map(step).collect();
    format!("Steps of splits and moves, each logged as `step NAME: shard N`:{steps}")
}
