//! Lease-based coordination: the reference target of the `stocks` workload.
//!
//! The first nodes are coordinators, which keep leases in a replicated log; the others are price nodes. The holder of a
//! symbol's lease writes its price, with a fencing token that every price node checks.

use clap::FromArgMatches;
use ordeal_core::{Bug, Role, TargetError};
use ordeal_lease_coordination::{Args, BUGS as KNOWN, run};
use ordeal_workloads::stocks;

use super::reference::{Reference, block_on, bug};
use crate::{Config, Entry, Kind, OptionSpec};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "lease-coordination",
    about: "reference: stock prices with one writer each, which has a lease from replicated coordinators",
    default_workload: stocks::NAME,
    default_nodes: 6,
    joining: None,
    nodes: 2..=12,
    bugs: BUGS,
    options: &[
        OptionSpec {
            name: stocks::COORDINATORS,
            about: "how many of the first nodes are coordinators; the others are price nodes",
            default: "half of them",
        },
        OptionSpec {
            name: stocks::LEASE_MS,
            about: "the duration of a lease, in ms",
            default: "1500, so that many expire in a run (the node's own default is 5000)",
        },
        OptionSpec {
            name: stocks::STALENESS_MS,
            about: "the maximum age of a price in a local read, in ms",
            default: "1000",
        },
    ],
    kind: Kind::Reference(Reference {
        roles: |config| {
            let coordinators = coordinators(config).unwrap_or_default();
            vec![
                Role::new("coordinator", 0..coordinators).with_quorum(),
                Role::new("price", coordinators..config.nodes).with_quorum(),
            ]
        },
        flags: |config| {
            let coordinators = coordinators(config)?;
            let lease = config.number(stocks::LEASE_MS, &(300..=600_000))?;
            let staleness = config.number(stocks::STALENESS_MS, &(50..=600_000))?;
            Ok(vec![
                (stocks::COORDINATORS, coordinators.to_string()),
                (stocks::LEASE_MS, lease.unwrap_or(stocks::USUAL_LEASE_MS as usize).to_string()),
                (stocks::STALENESS_MS, staleness.unwrap_or(stocks::USUAL_STALENESS_MS as usize).to_string()),
                // Elections are shorter than a lease, so leases outlast the death of a leader.
                ("heartbeat-ms", "50".to_owned()),
            ])
        },
        stated: |nodes| {
            vec![
                (stocks::COORDINATORS, stocks::usual_coordinators(nodes) as u64),
                (stocks::LEASE_MS, stocks::USUAL_LEASE_MS),
                (stocks::STALENESS_MS, stocks::USUAL_STALENESS_MS),
            ]
        },
        leads: Some("/raft/status"),
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(KNOWN, "token-not-checked", &["older-token-accepted", "token-decreased"], "pause,kill,partition"),
    bug(KNOWN, "wall-clock-lease", BY_WRONG_CLOCKS, "clock"),
    bug(KNOWN, "renewal-after-expiry", SERVED_BY_TWO, "pause,kill,partition"),
    bug(KNOWN, "leases-forgotten-on-restart", SERVED_BY_TWO, "kill(n1, n2, n3, at-once) every 3s for 1s"),
    bug(KNOWN, "holder-serves-after-expiry", SERVED_BY_TWO, "partition(n4) every 7s for 4s; pause"),
    bug(KNOWN, "granted-before-the-old-one-ended", SERVED_BY_TWO, "pause,kill,partition"),
    bug(KNOWN, "takeover-without-recovery", &["nonlinearizable"], CUT_OFF_THEN_ASKED),
    bug(KNOWN, "local-reads-of-any-age", &["stale-too-long", "not-in-time"], "partition,kill,pause"),
];

/// Two nodes both consider themselves the lease holder of a symbol.
const SERVED_BY_TWO: &[&str] = &["nonlinearizable", "older-holder-served", "lost-lease-renewed"];

/// Leases and the age of copies are measured by the wall clock.
const BY_WRONG_CLOCKS: &[&str] = &["nonlinearizable", "older-holder-served", "stale-too-long", "not-in-time"];

/// One price node misses writes, and right after that another one is killed.
const CUT_OFF_THEN_ASKED: &str =
    "partition(n4) every 6s for 3s from 1s; kill(last-acknowledged) every 6s for 2.5s from 4.1s";

fn coordinators(config: &Config) -> Result<usize, TargetError> {
    let usual = stocks::usual_coordinators(config.nodes);
    Ok(config.number(stocks::COORDINATORS, &(1..=config.nodes - 1))?.unwrap_or(usual))
}
