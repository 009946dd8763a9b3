//! What the runner records about a run as a whole. These events are not part of [`crate::HarnessEvent`], because
//! programs match that exhaustively.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::assertions::Assertion;
use crate::{
    CallSequence, Condition, ConsumerTrial, CopyComparison, Event, OperatorStatus, Schedule, Topology,
};

/// An observation of the runner. In a history, it belongs to the process `nemesis`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", content = "value", rename_all = "kebab-case")]
pub enum RunEvent {
    /// The roles of the nodes. It directly follows the start of the run, if the target has roles or routing clients.
    Topology(Topology),
    /// The [declaration](crate::Workload::declaration) of the workload, if it has one. It comes next.
    Workload(Value),
    /// The [ports](crate::Target::http_port) of the nodes that Ordeal's own HTTP clients talk to, by node.
    HttpPorts(BTreeMap<String, u16>),
    /// An assertion in a program of the run was declared, or had this result for the first time.
    Assertion(Assertion),
    /// A person or a test has driven the cluster instead of a plan, and is done.
    SessionEnded {
        /// The command that did so, if there was one.
        command: Option<String>,
        /// Its exit code.
        exit_code: Option<i32>,
    },
    /// The harness did not run for some time before this event.
    Stalled {
        /// For how long.
        for_ms: u64,
    },
    /// The nodes that consider themselves primary differ from those that did before.
    Primaries {
        /// Their names; at least one.
        nodes: Vec<String>,
    },
    /// The schedule has waited for the system.
    Waited {
        /// What it waited for.
        condition: Condition,
        /// For how long.
        for_ms: u64,
        /// Whether the condition was met in the end.
        met: bool,
    },
    /// Before a fault, the schedule has seen that all nodes are ready. Only runs with a promised failover record it.
    NodesReady {},
    /// The healed system was asked for its primaries, until each group that had one before the faults had at most one.
    PrimariesAwaited {
        /// The primaries of a group that still had several when the time was up.
        several: Vec<String>,
        /// For how long it was asked.
        for_ms: u64,
    },
    /// From now on, the schedule is this far behind the times of the plan.
    Delayed {
        /// By how much.
        by_ms: u64,
    },
    /// How often nodes created, renamed, deleted or truncated files so far, by call and pattern of the path. Runs with disk
    /// faults have it at their end.
    FileCalls(BTreeMap<String, BTreeMap<String, u64>>),
    /// A recording of a scenario has ended.
    Recorded {
        /// The number of the scenario.
        scenario: u32,
        /// The node.
        node: String,
        /// When it began, in the times of the history.
        from_ns: u64,
        /// The calls by which the node has changed or synced files since.
        #[serde(default)]
        sequence: CallSequence,
    },
    /// While the run waited for the healed system, these nodes were mostly idle, and made no progress.
    NoGrowth {
        /// Their names.
        nodes: Vec<String>,
        /// For how long.
        for_ms: u64,
    },
    /// A wait for this node, or for the system, has ended while the node was making progress.
    StillProgressing {
        /// Its name.
        node: String,
        /// What showed that last, as a clause.
        sign: String,
    },
    /// The run has no final reads, because what the reads still lacked may yet have come.
    Unsettled {
        /// The time since the first round of reads began.
        after_ms: u64,
        /// The nodes that were running but did not serve. If there are none, the reads were still changing.
        starting: Vec<String>,
    },
    /// These nodes left their data directories empty or, in images, wrote nothing to their volumes after the start. If they
    /// keep data, disk faults have missed it.
    VolumesUnused {
        /// Their names.
        nodes: Vec<String>,
    },
    /// A power loss has discarded data that a call of sync(2) or syncfs(2) may have stored.
    SyncsUnseen {
        /// Why the disk does not see these calls.
        why: String,
    },
    /// A fault has left out a part of its effect.
    LeftOut {
        /// That part, with the reason.
        what: String,
    },
    /// An optional fault has found nothing to act on.
    NotApplicable {
        /// Its kind.
        fault: String,
        /// What was missing.
        why: String,
    },
    /// The runner stopped repeating the final reads.
    Settled {
        /// The time from the first round to the end of the last.
        after_ms: u64,
        /// The number of rounds.
        rounds: u64,
        /// What the last round still lacked; see [`crate::EndState::outstanding`].
        outstanding: u64,
    },
    /// The result of the write to the healed system.
    FinalWrite {
        /// The last attempt and its node, in words.
        operation: String,
        /// The time since the first attempt.
        after_ms: u64,
        /// Why the last attempt failed; `None` if it succeeded.
        error: Option<String>,
    },
    /// A write of the load was sent again after the final write, and was neither made nor refused for a reason.
    WriteStuck {
        /// The last attempt and its node, in words.
        operation: String,
        /// The time since the first attempt.
        after_ms: u64,
        /// The error of the last attempt.
        error: String,
    },
    /// More clients begin to use one node for a moment.
    Burst {
        /// Its name.
        node: String,
        /// How many more.
        clients: u16,
    },
    /// A race was steered at the calls to a store. Its operations have ended, and are the last two that were invoked.
    Steered(Schedule),
    /// A use case or own operations have ended their steered races. Files of requests count theirs in the checker.
    Schedules {
        /// The number of schedules in which an operation was held.
        tried: usize,
        /// The number of all that are known.
        of: usize,
    },
    /// These functions never succeeded, and were answered with status 501. The run has not waited for them.
    NotImplemented {
        /// Their names.
        functions: Vec<String>,
    },
    /// A consumer that had taken nothing since the last fault was offered new jobs.
    ConsumerAsked(ConsumerTrial),
    /// The nodes' own copies were compared after the healing.
    CopiesCompared(CopyComparison),
    /// A node whose files were damaged was asked for its status after the healing.
    OperatorTold {
        /// Its name.
        node: String,
        /// Its answer.
        status: OperatorStatus,
    },
}

impl Topology {
    /// The topology that these events record.
    pub fn of<'e>(events: impl IntoIterator<Item = &'e Event>) -> Self {
        let recorded = |event: &Event| match RunEvent::of(event)? {
            RunEvent::Topology(topology) => Some(topology),
            _ => None,
        };
        events.into_iter().filter(|event| event.f == "topology").find_map(recorded).unwrap_or_default()
    }
}

impl RunEvent {
    /// Parses an event of a history; `None` if it is of another kind.
    pub fn of(event: &Event) -> Option<RunEvent> {
        event.to_tagged()
    }

    /// The history event at this time. Its index is assigned when it is written.
    pub fn at(&self, time_ns: u64) -> Event {
        Event::of_tagged(time_ns, json!(self))
    }
}
