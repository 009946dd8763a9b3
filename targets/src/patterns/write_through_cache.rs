//! A write-through cache with coherence: the reference target of the `scores` workload.
//!
//! The first node is the database, the others are caches, which serve copies under leases.

use clap::FromArgMatches;
use ordeal_core::{Bug, Role};
use ordeal_workloads::scores;
use ordeal_write_through_cache::{Args, BUGS as KNOWN, run};

use super::reference::{Reference, block_on, bug};
use crate::{Entry, Kind, OptionSpec};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "write-through-cache",
    about: "reference: live scores in a database behind coherent write-through caches",
    default_workload: scores::NAME,
    default_nodes: 4,
    joining: None,
    nodes: 2..=8,
    bugs: BUGS,
    options: &[OptionSpec {
        name: LEASE_MS,
        about: "the duration of a cache's lease, in ms",
        default: "1000",
    }],
    kind: Kind::Reference(Reference {
        roles: |config| vec![Role::new("db", [0]), Role::new("cache", 1..config.nodes)],
        flags: |config| {
            let lease_ms = config.number(LEASE_MS, &(50..=600_000))?.unwrap_or(USUAL_LEASE_MS);
            Ok(vec![(LEASE_MS, lease_ms.to_string()), ("request-timeout-ms", REQUEST_TIMEOUT_MS.to_string())])
        },
        // The database is the leader.
        leads: Some("/health"),
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

const LEASE_MS: &str = "lease-ms";
const USUAL_LEASE_MS: usize = 1_000;
/// Below half the clients' default timeout, so that they learn that the outcome is unknown.
const REQUEST_TIMEOUT_MS: u64 = 800;

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(KNOWN, "write-back", &["nonlinearizable", "stale-score", "lost-goal"], "kill,pause,partition"),
    bug(KNOWN, "ack-before-invalidations", OLD_SCORE, "delay,loss"),
    bug(KNOWN, "silent-cache-given-up", OLD_SCORE, "loss(40%, n1) every 5s for 3s from 1s"),
    bug(KNOWN, "serves-past-lease", OLD_SCORE, CACHES_CUT_OFF),
    bug(KNOWN, "lease-from-answer", OLD_SCORE, SLOW_THEN_CUT_OFF),
    bug(KNOWN, "wall-clock-lease", OLD_SCORE, CUT_OFF_IN_THE_PAST),
    bug(KNOWN, "lapsed-lease-renewed", OLD_SCORE, "partition,pause"),
    bug(KNOWN, "missed-invalidations-kept", OLD_SCORE, "partition,pause"),
    bug(KNOWN, "leases-forgotten-on-restart", OLD_SCORE, RESTARTED_UNNOTICED),
    bug(KNOWN, "fill-races-invalidation", OLD_SCORE, "delay,loss"),
    bug(KNOWN, "retry-applied-twice", &["repeated-goal"], "kill,pause,partition"),
    bug(KNOWN, "sequence-not-persisted", &["lost-goal", "nonlinearizable"], "kill(n1)"),
    bug(KNOWN, "ack-before-sync", &["lost-goal", "nonlinearizable"], "kill(n1)"),
];

/// An older score is shown after a newer one.
const OLD_SCORE: &[&str] = &["nonlinearizable", "stale-score", "score-went-back"];

/// Partitions one cache after another from the database, while clients still use it.
const CACHES_CUT_OFF: &str = "partition(n2) every 9s for 2s from 1s; partition(n3) every 9s for 2s from 4s; \
                              partition(n4) every 9s for 2s from 7s";

/// The same, with the clock of the cache set back meanwhile.
const CUT_OFF_IN_THE_PAST: &str = "partition(n2) every 9s for 2s from 1s; clock-step(-1m, n2) every 9s for 1500ms from 1300ms; \
                                   partition(n3) every 9s for 2s from 4s; clock-step(-1m, n3) every 9s for 1500ms from 4300ms; \
                                   partition(n4) every 9s for 2s from 7s; clock-step(-1m, n4) every 9s for 1500ms from 7300ms";

/// Partitions one cache after another. Just before, the database's answers to it are delayed, but arrive before the
/// timeout.
const SLOW_THEN_CUT_OFF: &str = "delay(400ms, n1>n2) every 6s for 1s from 1s; partition(n2) every 6s for 1400ms from 1900ms; \
                                 delay(400ms, n1>n3) every 6s for 1s from 3s; partition(n3) every 6s for 1400ms from 3900ms; \
                                 delay(400ms, n1>n4) every 6s for 1s from 5s; partition(n4) every 6s for 1400ms from 5900ms";

/// Restarts the database while a cache is partitioned, so that the cache keeps its lease.
const RESTARTED_UNNOTICED: &str =
    "kill(n1, at-once) every 2s for 1s; partition(n2) every 2s for 800ms from 900ms";
