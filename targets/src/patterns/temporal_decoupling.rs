//! Temporal decoupling: the reference target of the `orders` workload.
//!
//! Three or five nodes share a delay buffer, replicated over a Raft log. It releases the events of a flash sale in the
//! order of their timestamps.

use clap::FromArgMatches;
use ordeal_core::Bug;
use ordeal_temporal_decoupling::{Args, BUGS as KNOWN, run};
use ordeal_workloads::orders;

use super::reference::{REQUEST_TIMEOUT_MS, Reference, block_on, bug};
use crate::{Entry, Kind, OptionSpec};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "temporal-decoupling",
    about: "reference: events of a flash sale in a replicated delay buffer, processed in the order of their timestamps",
    default_workload: orders::NAME,
    default_nodes: 3,
    joining: None,
    nodes: 1..=5,
    bugs: BUGS,
    options: &[
        OptionSpec {
            name: orders::WINDOW_MS,
            about: "how late an event may arrive, measured by the timestamps of others, in ms",
            default: "1000",
        },
        OptionSpec { name: BUFFER, about: "how many events the buffer holds", default: "150" },
    ],
    kind: Kind::Reference(Reference {
        flags: |config| {
            let window_ms =
                config.number(orders::WINDOW_MS, &(1..=60_000))?.unwrap_or(orders::USUAL_WINDOW_MS as usize);
            let buffer = config.number(BUFFER, &(1..=100_000))?.unwrap_or(150);
            Ok(vec![
                (orders::WINDOW_MS, window_ms.to_string()),
                (BUFFER, buffer.to_string()),
                ("request-timeout-ms", REQUEST_TIMEOUT_MS.to_string()),
                ("snapshot-every", SNAPSHOT_EVERY.to_string()),
            ])
        },
        leads: Some("/raft/status"),
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

const BUFFER: &str = "buffer";
/// Every few seconds under the default load, so that restarts and lagging nodes use snapshots in every run.
const SNAPSHOT_EVERY: u64 = 300;

/// The leader continues alone, and proposes the idle time that it has measured as soon as it can.
const LEADER_CUT_OFF: &str = "partition(primary, one-way=in) every 5s for 4s from 500ms";

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(KNOWN, "processed-on-arrival", &["out-of-order"], "partition,kill"),
    bug(KNOWN, "ties-by-hash", &["sequences-differ", "out-of-order"], "partition,kill"),
    bug(KNOWN, "buffer-lost-on-crash", &["sequences-differ", "accepted-not-processed", "overdue"], "kill"),
    bug(KNOWN, "watermark-from-clock", &["watermark-too-high"], "clock-step,clock-drift"),
    bug(KNOWN, "one-source-decides", &["watermark-too-high"], "partition,kill"),
    bug(KNOWN, "idle-unchecked", &["watermark-too-high"], LEADER_CUT_OFF),
    bug(KNOWN, "no-dedupe", &["processed-twice", "answered-otherwise"], "partition,kill"),
    bug(KNOWN, "dependency-ignored", &["out-of-order", "wrong-outcome"], "partition,kill"),
    bug(KNOWN, "late-dropped-silently", &["accepted-not-processed", "accepted-too-late"], "partition,kill"),
    bug(KNOWN, "late-accepted", &["out-of-order", "accepted-too-late"], "partition,kill"),
    bug(KNOWN, "promotion-at-its-end", &["wrong-price"], "partition,kill"),
    bug(KNOWN, "oversell", &["oversold", "negative-stock"], "partition,kill"),
    bug(KNOWN, "refused-yet-kept", &["refused-yet-processed"], "partition,kill"),
    bug(KNOWN, "overflow-drops-oldest", &["accepted-not-processed", "overdue"], "partition,kill"),
    bug(KNOWN, "ack-before-quorum", &["accepted-not-processed", "answered-otherwise"], "partition,kill"),
    bug(KNOWN, "stale-read", &["went-back"], "partition,pause"),
];
