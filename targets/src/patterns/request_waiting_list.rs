//! Request waiting list: the reference target of the `trades` workload.
//!
//! The first nodes trade, the next ones clear, the last ones settle. Any node accepts any request. A trade waits for a
//! majority of all nodes, a settlement for every settlement node.

use clap::FromArgMatches;
use ordeal_core::{Bug, Role};
use ordeal_request_waiting_list::{Args, BUGS as KNOWN, run};
use ordeal_workloads::trades;

use super::reference::{Reference, SERVE_MS, block_on, bug};
use crate::{Entry, Kind, OptionSpec};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "request-waiting-list",
    about: "reference: trades confirmed by a majority and settled by all settlement nodes, from a waiting list",
    default_workload: trades::NAME,
    default_nodes: 5,
    joining: None,
    nodes: 3..=9,
    bugs: BUGS,
    options: &[OptionSpec {
        name: EXPIRY_MS,
        about: "how long a request waits for other nodes before its client is told that it is pending, in ms",
        default: "800",
    }],
    kind: Kind::Reference(Reference {
        roles: |config| {
            let mut first = 0;
            let role = |(name, count)| {
                first += count;
                // A trade needs a majority of all nodes, which a majority of each role ensures.
                Role::new(name, first - count..first).with_quorum()
            };
            ordeal_request_waiting_list::role_sizes(config.nodes).map(role).into()
        },
        flags: |config| {
            let expiry_ms = config.number(EXPIRY_MS, &(50..=60_000))?.unwrap_or(800);
            Ok(vec![(EXPIRY_MS, expiry_ms.to_string())])
        },
        serve_ms: Some(SERVE_MS),
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

const EXPIRY_MS: &str = "expiry-ms";

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(KNOWN, "first-confirmation", CONFIRMED_BY_MINORITY, "partition"),
    bug(KNOWN, "counted-twice", CONFIRMED_BY_MINORITY, "partition"),
    bug(KNOWN, "mismatch-counted", &["two-details-confirmed", "copies-disagree"], "partition,kill,pause"),
    bug(KNOWN, "mismatch-rejects", &["confirmed-and-rejected", "copies-disagree"], "partition,kill,pause"),
    bug(KNOWN, "callback-runs-twice", &["executed-twice"], "partition,kill,pause"),
    bug(KNOWN, "entry-leaks", &["entry-too-old", "entry-leaked"], "partition"),
    bug(KNOWN, "replies-swapped", &["swapped-reply"], "partition,kill,pause"),
    bug(KNOWN, "list-lost", &["accepted-then-forgotten"], "partition,kill,pause"),
    bug(
        KNOWN,
        "vote-not-kept",
        &["two-details-confirmed", "confirmed-without-majority"],
        "partition,kill,pause",
    ),
    bug(KNOWN, "below-high-water-mark", &["settled-below-high-water-mark"], "partition,kill,pause"),
    bug(KNOWN, "settled-untold", &["went-back"], "partition,kill,pause"),
    bug(KNOWN, "retry-executes-twice", &["executed-twice"], "partition,kill,pause"),
    bug(KNOWN, "expiry-confirms", &["went-back", "two-details-confirmed"], "partition"),
    bug(KNOWN, "expiry-rejects", &["confirmed-and-rejected"], "partition"),
    bug(KNOWN, "reads-own-copy", &["went-back"], "partition,kill,pause"),
    bug(KNOWN, "unclear-is-pending", &["went-back"], "partition(ring)"),
    bug(KNOWN, "following-stops", &["confirmed-trade-missing"], "partition"),
    bug(KNOWN, "ack-before-sync", &["confirmed-without-majority"], "power-loss"),
    bug(KNOWN, "needs-every-node", &["stopped-serving"], "kill(n1) at 1s until end"),
];

/// A trade is reported as confirmed without a majority.
const CONFIRMED_BY_MINORITY: &[&str] = &["confirmed-without-majority", "went-back"];
