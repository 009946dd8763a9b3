//! Version vectors: the reference target of the `inventory` workload.
//!
//! Every node is a warehouse that accepts movements and stock-takes on its own, even while partitioned. Anti-entropy
//! merges the states; version vectors say which updates are concurrent.

use clap::FromArgMatches;
use ordeal_core::Bug;
use ordeal_version_vectors::{Args, BUGS as KNOWN, run};
use ordeal_workloads::inventory;

use super::reference::{Reference, block_on, bug};
use crate::{Entry, Kind, OptionSpec};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "version-vectors",
    about: "reference: stock levels in warehouses that stay available when partitioned and converge by version vectors",
    default_workload: inventory::NAME,
    default_nodes: 3,
    joining: None,
    nodes: 2..=9,
    bugs: BUGS,
    options: &[OptionSpec {
        name: EXCHANGE_MS,
        about: "how often each warehouse asks every other one for new updates, in ms",
        default: "200",
    }],
    kind: Kind::Reference(Reference {
        flags: |config| {
            let exchange_ms = config.number(EXCHANGE_MS, &(1..=2_000))?.unwrap_or(200);
            let priority = format!("{}={}", inventory::PRIORITY_PREFIX, inventory::PRIORITY_WAREHOUSE);
            Ok(vec![(EXCHANGE_MS, exchange_ms.to_string()), ("priority", priority)])
        },
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

const EXCHANGE_MS: &str = "exchange-ms";

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(KNOWN, "last-writer-wins", &["conflict-missed", "sibling-missing"], "partition"),
    bug(KNOWN, "vector-not-merged", &["lost-update", "divergence"], "partition,kill,pause"),
    bug(KNOWN, "counter-reused-after-restart", &["number-used-twice", "vector-went-back"], "kill"),
    bug(KNOWN, "maximum-instead-of-sum", &["wrong-level"], "partition,kill,pause"),
    bug(KNOWN, "merge-by-maximum", &["wrong-level", "divergence"], "partition,kill,pause"),
    bug(KNOWN, "sibling-dropped", &["sibling-missing"], "partition"),
    bug(KNOWN, "anti-entropy-stops", &["lost-update", "divergence"], "partition"),
    bug(KNOWN, "count-wipes-movements", &["wrong-level", "divergence"], "partition"),
    bug(KNOWN, "conflict-on-every-count", &["false-conflict"], "partition,kill,pause"),
    bug(KNOWN, "priority-ignored", &["wrong-level"], "partition"),
    bug(KNOWN, "retry-applied-twice", &["applied-twice", "unasked-update"], "partition,kill,pause"),
    bug(KNOWN, "majority-needed", &["stopped-accepting"], "partition"),
    bug(KNOWN, "ack-before-sync", &["number-used-twice", "vector-went-back", "lost-update"], "kill"),
];
