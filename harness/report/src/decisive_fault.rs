//! Names the faults that are closest to a violation, where its example spans many.
//!
//! A stop of a node after an earlier answer may have lost what that answer promised. A fault during the wrong answer may
//! have kept its node from knowing better.

use ordeal_core::{EventKind, Operation, names};

use crate::during::{Faults, span};
use crate::format::seconds;

/// The most faults that are named for one request.
const NAMED_MAX: usize = 2;
/// A stop that comes later after an answer explains less than a fault during that request.
const SOON_NS: u64 = 5_000_000_000;

/// An operation of an example.
pub(crate) struct Cited<'h> {
    pub(crate) op: Operation<'h>,
    pub(crate) is_wrong: bool,
    pub(crate) is_read: bool,
}

/// How much a fault after an answer can take from it, in descending order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Threat {
    /// It stopped the node that answered, or one of another role, such as its database.
    OwnStop,
    PeerStop,
    Other,
}

/// A fault after an answer.
struct Later {
    threat: Threat,
    is_soon: bool,
    fault: String,
    when: String,
}

/// `None` if no fault came during these operations, or between them and the wrong one.
pub(crate) fn in_words(faults: &Faults, cited: &[Cited<'_>]) -> Option<String> {
    let wrong = cited.iter().find(|it| it.is_wrong).or(cited.last())?;
    let meanwhile = during(faults, wrong);
    match (first_after_answer(faults, cited, wrong), meanwhile) {
        (Some(Later { threat: Threat::Other, .. }) | None, Some(meanwhile)) => {
            Some(format!("during {meanwhile}"))
        }
        (Some(Later { fault, when, .. }), Some(meanwhile)) if meanwhile != fault => {
            Some(format!("`{fault}` came {when}; later {meanwhile}"))
        }
        (Some(Later { threat, is_soon, fault, when }), _) => {
            let earlier = cited.iter().find_map(|it| during_earlier(faults, it));
            Some(match earlier {
                Some(earlier) if threat == Threat::Other || !is_soon => earlier,
                _ => format!("`{fault}` came {when}"),
            })
        }
        (None, None) => cited.iter().find_map(|it| during_earlier(faults, it)),
    }
}

fn node<'h>(op: &Operation<'h>) -> &'h str {
    op.complete.and_then(|end| end.node.as_deref()).or(op.node()).unwrap_or_default()
}

/// The latest faults during an operation.
fn during(faults: &Faults, cited: &Cited<'_>) -> Option<String> {
    let all = faults.during_at(span(&cited.op), node(&cited.op));
    (!all.is_empty()).then(|| all[all.len().saturating_sub(NAMED_MAX)..].join(", "))
}

fn during_earlier(faults: &Faults, cited: &Cited<'_>) -> Option<String> {
    Some(format!(
        "the request of {} s was sent during {}",
        seconds(cited.op.invoke.time),
        during(faults, cited)?
    ))
}

/// The most threatening fault between an earlier answer and the end of the wrong one, and how soon it came.
fn first_after_answer(faults: &Faults, cited: &[Cited<'_>], wrong: &Cited<'_>) -> Option<Later> {
    let role = |node: &str| Some(&faults.topology.role_of(names::index(node)?)?.name);
    let (wrong_from_ns, wrong_to_ns) = span(&wrong.op);
    let mut found = Vec::new();
    for earlier in cited.iter().filter(|it| it.op.kind() == EventKind::Ok && span(&it.op).1 < wrong_from_ns) {
        let own = node(&earlier.op);
        let answered_ns = span(&earlier.op).1;
        for (time_ns, fault, stopped) in faults.begun((answered_ns, wrong_to_ns)) {
            let threat = match stopped {
                Some(node) if node == own || role(node) != role(own) => Threat::OwnStop,
                Some(_) => Threat::PeerStop,
                None => Threat::Other,
            };
            found.push(((threat, earlier.is_read, time_ns - answered_ns), fault, own, answered_ns));
        }
    }
    let ((threat, is_read, after_ns), fault, own, answered_ns) = found.into_iter().min()?;
    let who = if own.is_empty() { "a node" } else { faults.names.get(own) };
    let did = if is_read { "answered" } else { "acknowledged a request" };
    let when = format!("{} s after {who} {did} at {} s", seconds(after_ns), seconds(answered_ns));
    Some(Later { threat, is_soon: after_ns <= SOON_NS, fault, when })
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FaultReport, HarnessEvent, History};
    use serde_json::json;

    use super::*;

    const MS: u64 = 1_000_000;

    /// n2 acknowledges a write at 1 s, and answers wrongly at 50 s. Each fault lasts 50 ms.
    fn words(faults: &[(&str, &str, u64)]) -> String {
        let mut events = Vec::new();
        for &(kind, node, ms) in faults {
            let fault = kind.to_owned();
            let installed = json!({ "nodes": [node] });
            let report =
                FaultReport { fault: fault.clone(), installed, proved: true, ..FaultReport::default() };
            events.push(HarnessEvent::Inject { fault: fault.clone(), args: json!({}) }.at(ms * MS));
            events.push(HarnessEvent::Injected(report.clone()).at(ms * MS));
            if kind == "kill" {
                events.push(HarnessEvent::NodeStopped { node: node.to_owned(), status: None }.at(ms * MS));
                events.push(
                    HarnessEvent::NodeStarted { node: node.to_owned(), version: None }.at((ms + 40) * MS),
                );
            }
            events.push(HarnessEvent::Heal { fault }.at((ms + 50) * MS));
            events.push(HarnessEvent::Healed(report).at((ms + 50) * MS));
        }
        for (ms, kind, f) in
            [(990, "invoke", "add"), (1_000, "ok", "add"), (50_000, "invoke", "read"), (50_010, "ok", "read")]
        {
            let event = json!({ "index": 0, "time": ms * MS, "process": 0, "type": kind, "f": f, "value": null, "node": "n2" });
            events.push(serde_json::from_value(event).unwrap());
        }
        events.sort_by_key(|event| event.time);
        (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
        let history = History { events, truncated: None };
        let operations = history.operations().unwrap().into_iter();
        let cited = operations.map(|op| Cited { op, is_wrong: op.f() == "read", is_read: op.f() == "read" });
        in_words(&Faults::of(&history), &Vec::from_iter(cited)).unwrap()
    }

    #[test]
    fn of_many_faults_the_stop_of_the_node_that_acknowledged_is_named() {
        let words = words(&[("pause", "n2", 1_100), ("kill", "n3", 1_200), ("kill", "n2", 1_300)]);
        assert_eq!(words, "`kill n2` came 0.300 s after n2 acknowledged a request at 1.000 s");
    }

    #[test]
    fn a_fault_during_the_write_explains_more_than_a_much_later_stop() {
        let words = words(&[("pause", "n3", 980), ("kill", "n2", 40_000)]);
        assert_eq!(words, "the request of 0.990 s was sent during pause n3");
    }
}
