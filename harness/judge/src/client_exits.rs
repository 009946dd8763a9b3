//! Client programs that exited instead of answering. A correct one may do so when a fault cuts its connection. Any other
//! exit may have been caused by the very answer that shows a violation, so it leaves the run undecided.
//!
//! A fault anywhere explains an exit, because nodes and clients may depend on other nodes. It does so until the client's
//! node has recovered, and after that for a program that had not used its connection since.

use std::collections::{HashMap, HashSet};

use ordeal_checkers::format::seconds;
use ordeal_checkers::series::Instants;
use ordeal_core::text::{count, cut};
use ordeal_core::{Effect, ErrorKind, Event, EventKind, Finding, Intake, Operation, Timeline, Verdict};

use crate::node_logs::starts;

pub(crate) const NAME: &str = "client-exits";
/// How long a cluster may still drop connections after its first success, while it elects a leader, for example.
const AFTERMATH_NS: u64 = 3_000_000_000;
/// Clients may notice the exit of a node this much earlier than the harness.
const NOTICE_NS: u64 = 500_000_000;
/// The longest error in a summary.
const QUOTED_CHARS: usize = 400;

/// Checks that a fault explains each exit of a client.
#[derive(Default)]
pub(crate) struct ClientExits {
    marks: Vec<Event>,
    /// When the successful operations of each node began. Clients that choose nodes themselves share the empty name.
    successes_ns: Vec<(String, Instants)>,
    /// The running program of each client.
    programs: HashMap<u64, Program>,
    exits: Vec<Exit>,
}

struct Program {
    started_ns: u64,
    /// When each function last succeeded. Reads and writes may use different connections.
    succeeded_ns: Vec<(String, u64)>,
}

struct Exit {
    node: String,
    f: String,
    error: String,
    at_ns: u64,
    /// Since when its connection may have been broken.
    since_ns: u64,
}

/// The entry of a name in a short list; adds it if it is missing.
fn entry<'l, T: Default>(list: &'l mut Vec<(String, T)>, name: &str) -> &'l mut T {
    let at = list.iter().position(|(known, _)| known == name).unwrap_or_else(|| {
        list.push((name.to_owned(), T::default()));
        list.len() - 1
    });
    &mut list[at].1
}

impl Intake for ClientExits {
    fn take(&mut self, op: &Operation<'_>) {
        let Some(end) = op.complete else { return };
        let (node, from_ns) = (op.invoke.node.as_deref().unwrap_or_default(), op.invoke.time);
        let start = || Program { started_ns: from_ns, succeeded_ns: Vec::new() };
        let program = self.programs.entry(op.process()).or_insert_with(start);
        if end.kind == EventKind::Ok {
            entry(&mut self.successes_ns, node).add(from_ns);
            // A client that chooses the node has a connection to each.
            if !node.is_empty() {
                *entry(&mut program.succeeded_ns, op.f()) = from_ns;
            }
        } else if let Some(error) = &end.error
            && end.error_kind() == ErrorKind::ClientExited
        {
            let since_ns = program.started_ns.max(*entry(&mut program.succeeded_ns, op.f()));
            let (node, f) = (node.to_owned(), op.f().to_owned());
            let error = cut(error, QUOTED_CHARS).to_string();
            self.exits.push(Exit { node, f, error, at_ns: end.time, since_ns });
            self.programs.remove(&op.process());
        }
    }

    fn mark(&mut self, event: &Event) {
        self.marks.push(event.clone());
    }

    fn finish(mut self: Box<Self>) -> Finding {
        if self.exits.is_empty() {
            return Finding::new(NAME, Verdict::Valid, "");
        }
        let successes_ns = std::mem::take(&mut self.successes_ns).into_iter();
        let successes_ns: HashMap<_, _> = successes_ns.map(|(node, times)| (node, times.ranked())).collect();
        let disturbances = disturbances(&Timeline::of(&self.marks));
        let nodes = starts(&self.marks).collect::<HashSet<_>>().len();
        let aftermath_ns = if nodes > 1 { AFTERMATH_NS } else { 0 };
        let is_explained = |exit: &&Exit| {
            let successes = successes_ns.get(&exit.node);
            disturbances.iter().any(|&(from_ns, to_ns)| {
                let recovered_ns = successes.and_then(|times| times.from(to_ns.checked_add(1)?).next());
                from_ns <= exit.at_ns && recovered_ns.is_none_or(|ns| exit.since_ns < ns + aftermath_ns)
            })
        };
        let unexplained = Vec::from_iter(self.exits.iter().filter(|exit| !is_explained(exit)));
        let verdict = if unexplained.is_empty() { Verdict::Valid } else { Verdict::Unknown };
        let mut finding = Finding::new(NAME, verdict, summary(self.exits.len(), &unexplained));
        finding.run.client_exits = Some(self.exits.len());
        finding
    }
}

fn summary(exits: usize, unexplained: &[&Exit]) -> String {
    let Some(Exit { f, error, at_ns, .. }) = unexplained.iter().min_by_key(|exit| exit.at_ns) else {
        return format!("{} of clients, each when a fault may have cut its connection", count(exits, "exit"));
    };
    format!(
        "{} of clients that no fault explains may hide a violation: make the client answer every operation. The \
         first was in `{f}` at {}: {error}",
        count(unexplained.len(), "exit"),
        seconds(*at_ns)
    )
}

/// The periods in which a fault was active or a node was down.
fn disturbances(timeline: &Timeline) -> Vec<(u64, u64)> {
    let mut periods = Vec::new();
    for fault in &timeline.injections {
        // Of a restart, only the time until the node is back counts.
        let restarts = fault.effects.has(Effect::Restarted) && !fault.effects.has(Effect::DataDamaged);
        periods.push((fault.from_ns, if restarts { fault.in_force_ns } else { fault.to_ns }));
    }
    for stop in timeline.outages().into_iter().filter(|outage| outage.down) {
        // Of a node that never comes back, only the exit counts.
        let to_ns = if stop.to_ns == u64::MAX { stop.from_ns } else { stop.to_ns };
        periods.push((stop.from_ns.saturating_sub(NOTICE_NS), to_ns));
    }
    periods
}

#[cfg(test)]
mod tests {
    use ordeal_core::{HarnessEvent, History};
    use serde_json::json;

    use super::*;

    /// A node is down from 10 to 12 s. Each read has its client, its time in seconds, and whether the client exits.
    fn verdict(nodes: &[&str], reads: &[(u64, u64, bool)]) -> Verdict {
        const S: u64 = 1_000_000_000;
        let started =
            |node: &str, at| HarnessEvent::NodeStarted { node: node.to_owned(), version: None }.at(at);
        let mut events = Vec::from_iter(nodes.iter().map(|node| started(node, 0)));
        events.push(HarnessEvent::NodeStopped { node: nodes[0].to_owned(), status: None }.at(10 * S));
        events.push(started(nodes[0], 12 * S));
        for &(process, at, exits) in reads {
            let end = if exits { ("fail", Some("client exited")) } else { ("ok", None) };
            for (after, (kind, error)) in [(1, ("invoke", None)), (2, end)] {
                let event = json!({
                    "index": 0, "time": at * S + after, "process": process, "type": kind, "f": "read", "value": null,
                    "node": "n1", "error": error,
                });
                events.push(serde_json::from_value(event).unwrap());
            }
        }
        events.sort_by_key(|event| event.time);
        (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
        crate::checking::streaming(NAME, ClientExits::default)
            .check(&History { events, truncated: None })
            .verdict
    }

    #[test]
    fn only_a_fault_explains_the_exit_of_a_client() {
        for (reads, expected, why) in [
            (&[(0, 1, false), (0, 2, true)][..], Verdict::Unknown, "before the fault"),
            (&[(0, 11, true), (0, 14, true), (0, 15, false)], Verdict::Valid, "until the node has recovered"),
            (&[(0, 13, false), (0, 14, true)], Verdict::Unknown, "its connection worked again"),
            (&[(0, 9, false), (1, 13, false), (0, 30, true)], Verdict::Valid, "an idle connection was cut"),
            (
                &[(0, 9, false), (1, 13, false), (0, 30, true), (0, 31, true)],
                Verdict::Unknown,
                "but only once",
            ),
        ] {
            assert_eq!(verdict(&["n1"], reads), expected, "{why}");
        }
        assert_eq!(verdict(&["n2", "n1"], &[(0, 11, true), (0, 13, false), (0, 14, true)]), Verdict::Valid);
        assert_eq!(
            verdict(&["n2", "n1"], &[(0, 13, false), (0, 20, false), (0, 21, true)]),
            Verdict::Unknown
        );
    }
}
