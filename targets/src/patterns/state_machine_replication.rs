//! State machine replication: the reference target of the `iot` workload.
//!
//! Three or five nodes keep the machines of a factory as one replicated state machine over a Raft log.

use clap::FromArgMatches;
use ordeal_core::Bug;
use ordeal_state_machine_replication::{Args, BUGS as KNOWN, run};
use ordeal_workloads::iot;

use super::reference::{Reference, SERVE_MS, block_on, bug};
use crate::{Entry, Kind};

/// The target's entry in the registry.
pub(crate) const ENTRY: Entry = Entry {
    name: "state-machine-replication",
    about: "reference: machines of a factory as one state machine, replicated over a Raft log",
    default_workload: iot::NAME,
    default_nodes: 3,
    joining: None,
    nodes: 1..=5,
    bugs: BUGS,
    options: &[],
    kind: Kind::Reference(Reference {
        // Below the clients' default timeout, so that they learn that the outcome is unknown, and retry.
        flags: |_| Ok(vec![("request-timeout-ms", "800".to_owned())]),
        leads: Some("/raft/status"),
        serve_ms: Some(SERVE_MS),
        ..Reference::of::<Args>(KNOWN, |matches| block_on(run(Args::from_arg_matches(matches)?)))
    }),
};

/// The planted bugs, with the anomalies that reveal them and the faults that trigger them.
const BUGS: &[Bug] = &[
    bug(
        KNOWN,
        "ack-before-quorum",
        &["lost-transition", "contradicted-answer", "nonlinearizable"],
        "partition,kill,pause",
    ),
    bug(KNOWN, "read-without-read-index", &["stale-answer", "nonlinearizable"], "partition,kill,pause"),
    bug(KNOWN, "log-not-persisted", &["lost-transition", "log-shrunk", "nonlinearizable"], "power-loss"),
    bug(
        KNOWN,
        "follower-applies-out-of-order",
        &["log-disorder", "log-fork", "nonlinearizable"],
        "partition,kill,pause",
    ),
    bug(KNOWN, "retry-applied-twice", &["applied-twice", "nonlinearizable"], "partition,kill,pause"),
    bug(KNOWN, "event-skipped-after-restart", &["event-gap"], "kill"),
    bug(KNOWN, "needs-every-node", &["stopped-serving"], "kill(n1) at 1s until end"),
];
