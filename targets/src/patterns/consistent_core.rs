//! A consistent core: the reference target of the `claims` workload.
//!
//! The first 3 or 5 nodes are a Raft core that decides claims and premium adjustments. The others, 1 to 20, store bulk
//! documents and follow the core's versions.

use std::ops::RangeInclusive;

use clap::FromArgMatches;
use ordeal_consistent_core::{Args, BUGS as KNOWN, run};
use ordeal_core::{Bug, Role, TargetError};
use ordeal_workloads::claims;

use super::reference::{REQUEST_TIMEOUT_MS, Reference, SERVE_MS, block_on, bug};
use crate::{Config, Entry, Kind, OptionSpec};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "consistent-core",
    about: "reference: insurance claims decided by a small Raft core, with many data nodes",
    default_workload: claims::NAME,
    default_nodes: 7,
    joining: None,
    nodes: 4..=25,
    bugs: BUGS,
    options: &[
        OptionSpec { name: CORE, about: "how many nodes are the core: 3 or 5", default: "3" },
        OptionSpec {
            name: LEASE_MS,
            about: "how long the lease of a premium adjustment lasts without progress",
            default: "500",
        },
    ],
    kind: Kind::Reference(Reference {
        roles: |config| {
            let core = core_nodes(config).unwrap_or_default();
            vec![
                Role::new("core", 0..core).with_quorum(),
                Role::new("data", core..config.nodes).with_quorum(),
            ]
        },
        flags: |config| {
            let core = core_nodes(config)?;
            let lease_ms = config.number(LEASE_MS, &(1..=60_000))?.unwrap_or(500);
            Ok(vec![
                (CORE, core.to_string()),
                (LEASE_MS, lease_ms.to_string()),
                ("request-timeout-ms", REQUEST_TIMEOUT_MS.to_string()),
                ("snapshot-every", SNAPSHOT_EVERY.to_string()),
            ])
        },
        leads: Some("/raft/status"),
        serve_ms: Some(SERVE_MS),
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

const CORE: &str = "core";
const LEASE_MS: &str = "lease-ms";
/// Data nodes in addition to the core.
const DATA_NODES: RangeInclusive<usize> = 1..=20;
/// Every few seconds under the default load, so that restarts and lagging nodes use snapshots in every run.
const SNAPSHOT_EVERY: u64 = 300;

/// Pauses one core node after another for slightly longer than a lease, so that one of them is in the middle of an
/// adjustment. Random pauses often stop a majority, and then no other node takes over the lease.
const ONE_AFTER_ANOTHER: &str = "pause(n1) every 6s for 1500ms from 1s; pause(n2) every 6s for 1500ms from 3s; \
                                 pause(n3) every 6s for 1500ms from 5s";

/// Pauses data nodes while the core goes on. Faults on random nodes mostly stop the core too.
const DATA_NODES_LAG: &str = "pause(n4, n5)";

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(KNOWN, "one-vote-suffices", &["approved-without-two", "nonlinearizable"], "kill,pause,partition"),
    bug(KNOWN, "votes-lost-on-restart", &["nonlinearizable", "decision-forgotten"], "kill"),
    bug(KNOWN, "stale-core-read", &["stale-core", "nonlinearizable"], "partition,pause"),
    bug(KNOWN, "epoch-ignored", &["version-not-reached"], "partition,pause"),
    bug(
        KNOWN,
        "lease-without-fencing",
        &["lost-adjustment", "partial-adjustment", "unexplained-premium"],
        ONE_AFTER_ANOTHER,
    ),
    bug(KNOWN, "adjusted-again", &["repeated-adjustment", "unexplained-premium"], "kill,pause,partition"),
    bug(KNOWN, "watch-gap", &["contradicts-core"], DATA_NODES_LAG),
    bug(KNOWN, "one-home-suffices", &["lost-document", "lost-element"], "partition,kill"),
    bug(KNOWN, "all-homes-needed", &["stopped-serving"], "kill(n4) at 1s until end"),
    bug(KNOWN, "lease-never-expires", &["lease-not-taken-over"], LOSES_A_HOLDER),
];

/// One of the kills meets a node that holds the lease. The last one lasts long enough to judge.
const LOSES_A_HOLDER: &str = "kill(n1) every 1s for 300ms from 1s until 9s; kill(n1) at 10s until end";

fn core_nodes(config: &Config) -> Result<usize, TargetError> {
    let core = config.number(CORE, &(3..=5))?.unwrap_or(3);
    if core == 4 {
        return Err(TargetError::Unsupported("a core has 3 or 5 nodes: a fourth adds no safety".to_owned()));
    }
    let data = config.nodes.saturating_sub(core);
    if !DATA_NODES.contains(&data) {
        return Err(TargetError::Unsupported(format!(
            "a core of {core} needs {} to {} data nodes, not {data}",
            DATA_NODES.start(),
            DATA_NODES.end()
        )));
    }
    Ok(core)
}
