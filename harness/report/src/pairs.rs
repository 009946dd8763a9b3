//! Pairs invocations with completions in a history that may be incomplete.

use std::collections::{BTreeSet, HashMap, HashSet};

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Anomaly, Event, EventKind, History, Judgement, Operation};
use serde_json::Value;

/// All operations of which the events are kept, by the index of their invocation. `call` and `ret` are times, or
/// positions in a history without times.
///
/// Of a long history, only ranges of events are kept. After a gap, a completion may belong to an invocation that was
/// left out, unless it is cited: anomalies cite completions only with their invocations.
pub(crate) fn known<'h>(history: &'h History, judgement: &Judgement) -> Vec<Operation<'h>> {
    let anomalies = judgement.findings.iter().flat_map(|finding| &finding.anomalies);
    let cited: HashSet<u64> = anomalies.flat_map(|anomaly| anomaly.events.iter().copied()).collect();
    let stamped = is_stamped(history);
    let moment = |event: &Event| if stamped { event.time } else { event.index };
    let (mut next, mut gaps) = (0, 0);
    let mut open: HashMap<u64, (usize, usize)> = HashMap::new();
    let mut operations: Vec<Operation<'h>> = Vec::new();
    for event in &history.events {
        gaps += usize::from(event.index > next);
        next = event.index + 1;
        let Some(client) = event.process.client() else { continue };
        if event.kind == EventKind::Invoke {
            open.insert(client, (operations.len(), gaps));
            let (call, ret) = (moment(event), Operation::OPEN);
            operations.push(Operation { invoke: event, complete: None, call, ret });
        } else if let Some((at, before)) = open.remove(&client)
            && operations[at].invoke.f == event.f
            && (before == gaps || cited.contains(&event.index))
        {
            operations[at].complete = Some(event);
            operations[at].ret = moment(event);
        }
    }
    sort_by_number(&mut operations, Operation::index);
    operations
}

/// Those of the known operations whose invocation the anomaly cites, by their start.
///
/// Checkers see all attempts of a request as one operation, and cite the first invocation with the first
/// acknowledgement. Such an operation ends with that acknowledgement here too.
pub(crate) fn cited<'h>(
    known: &[Operation<'h>],
    anomaly: &Anomaly,
    history: &'h History,
) -> Vec<Operation<'h>> {
    let indices: BTreeSet<u64> = anomaly.events.iter().copied().collect();
    let at = |index: u64| known.binary_search_by_key(&index, Operation::index).ok();
    let mut operations: Vec<_> = indices.iter().filter_map(|index| Some(known[at(*index)?])).collect();
    for op in operations.iter_mut().filter(|op| op.complete.is_none_or(|end| !indices.contains(&end.index))) {
        let next = anomaly.events.iter().skip_while(|index| **index != op.index()).nth(1);
        if let Some(end) = next.and_then(|index| history.event(*index))
            && (end.kind, &end.f, &end.key) == (EventKind::Ok, &op.invoke.f, &op.invoke.key)
            && !known.iter().any(|other| {
                indices.contains(&other.index()) && other.complete.is_some_and(|it| it.index == end.index)
            })
        {
            op.complete = Some(end);
            op.ret = if end.time > 0 { end.time } else { end.index };
        }
    }
    sort_by_number(&mut operations, |op| op.call);
    operations
}

/// Whether the history has times, rather than only an order.
pub(crate) fn is_stamped(history: &History) -> bool {
    history.events.iter().any(|event| event.time > 0)
}

/// An operation with its value, such as `read 3`; of a long list only the end.
pub(crate) fn in_words(op: &Operation<'_>) -> String {
    let value = op.output().filter(|value| !value.is_null()).unwrap_or_else(|| op.input());
    if value.is_null() { op.f().to_owned() } else { format!("{} {}", op.f(), brief(value)) }
}

/// The same with the key, such as `p5: read 3`.
pub(crate) fn with_key(op: &Operation<'_>) -> String {
    op.key().map_or_else(|| in_words(op), |key| format!("{key}: {}", in_words(op)))
}

fn brief(value: &Value) -> String {
    const LAST: usize = 5;
    match value {
        Value::Array(items) => {
            let left_out = items.len().saturating_sub(LAST + 1);
            let first = if left_out > 0 { "… " } else { "" };
            let last: Vec<String> =
                items.iter().skip(if left_out > 0 { left_out + 1 } else { 0 }).map(brief).collect();
            format!("[{first}{}]", last.join(" "))
        }
        other => other.to_string(),
    }
}

/// Shortens a text to this many characters.
pub(crate) fn cut(text: &str, room: usize) -> String {
    match text.char_indices().nth(room.max(1)) {
        None => text.to_owned(),
        Some(_) => text.chars().take(room.max(1) - 1).chain(['…']).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_request_that_was_sent_again_ends_with_its_acknowledgement() {
        let attempts =
            [(1, 0, "invoke", "put"), (2, 0, "info", "put"), (3, 1, "invoke", "put"), (4, 1, "ok", "put")];
        let history = crate::testing::history(&attempts);
        let known = known(&history, &Judgement::of(Vec::new()));
        let ends = |events: &[u64]| {
            let operations = cited(&known, &crate::testing::anomaly("", events, Value::Null), &history);
            Vec::from_iter(operations.iter().map(|op| (op.kind(), op.ret)))
        };
        assert_eq!(ends(&[0, 3]), [(EventKind::Ok, 4)]);
        assert_eq!(ends(&[0, 3, 2]), [(EventKind::Info, 2), (EventKind::Ok, 4)]);
    }

    #[test]
    fn long_lists_are_shortened_to_their_end() {
        assert_eq!(brief(&json!([1, "a", [2, null]])), r#"[1 "a" [2 null]]"#);
        assert_eq!(brief(&json!([1, 2, 3, 4, 5, 6])), "[1 2 3 4 5 6]");
        assert_eq!(brief(&json!([1, 2, 3, 4, 5, 6, 7])), "[… 3 4 5 6 7]");
        assert_eq!((cut("äbcd", 3), cut("äbcd", 4)), ("äb…".to_owned(), "äbcd".to_owned()));
    }
}
