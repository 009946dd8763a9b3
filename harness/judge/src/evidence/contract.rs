//! Restates anomalies in the terms of a contract. General checkers only know the history's functions and their models'
//! calls, and say in their details which operation each description stands for.

use std::path::Path;

use ordeal_core::{Anomaly, Event, EventKind, History, Judgement, Operation};
use ordeal_report::{Terms, abridged};
use serde_json::Value;

use super::divergence;
use super::quotations::{CHARS, Quotations, caption};
use crate::history::look_up;

/// The details of `nonlinearizable` with operations that its message may quote.
const QUOTED: [&str; 3] = ["/cannot_be_placed", "/core/operations", "/legal_with"];
/// Those that only a report shows.
const ORDER: &str = "/longest_order/last";

/// `history` has the cited events; others are looked up in the file.
pub(super) fn restate(judgement: &mut Judgement, history: &History, path: &Path, terms: Terms<'_>) {
    let event = |index: &Value| {
        let index = index.as_u64()?;
        history.event(index).cloned().or_else(|| look_up(path, &[(index, index)])?.pop())
    };
    for anomaly in judgement.findings.iter_mut().flat_map(|finding| &mut finding.anomalies) {
        let operations = cited(anomaly, history);
        let mut quotations = Quotations::default();
        let mut wordings = Vec::new();
        for op in &operations {
            let Some(request) = terms(op.invoke, op.output()) else { continue };
            let events = [op.invoke].into_iter().chain(op.complete);
            wordings.extend(events.map(|event| request.wording_in(anomaly, event)));
            quotations.add_recorded(op, &request);
        }
        for pointer in QUOTED.into_iter().chain([ORDER]) {
            for described in items(&mut anomaly.details, pointer) {
                let Some(invoke) = event(&described["invoked"]) else { continue };
                let complete = event(&described["completed"]);
                let op = operation(&invoke, complete.as_ref());
                let Some(request) = terms(&invoke, op.output()) else { continue };
                described["request"] = caption(&request).into();
                if let Some(text) = described["op"].as_str().filter(|_| pointer != ORDER) {
                    quotations.add(text.to_owned(), &op, request);
                }
            }
        }
        anomaly.message = quotations.replace(&anomaly.message);
        restate_states(anomaly, history, terms);
        divergence::restate(anomaly, &operations, terms);
        if !wordings.is_empty() {
            anomaly.wordings = wordings;
        }
    }
}

/// The elements of the list at this place, or its one value.
fn items<'v>(details: &'v mut Value, pointer: &str) -> &'v mut [Value] {
    match details.pointer_mut(pointer) {
        Some(Value::Array(items)) => items,
        Some(item) => std::slice::from_mut(item),
        None => &mut [],
    }
}

fn operation<'h>(invoke: &'h Event, complete: Option<&'h Event>) -> Operation<'h> {
    let ret = complete.filter(|end| end.kind != EventKind::Info).map_or(Operation::OPEN, |end| end.time);
    Operation { invoke, complete, call: invoke.time, ret }
}

/// The cited operations. A completion follows its invocation; that of a repeated request may be another client's.
fn cited<'h>(anomaly: &Anomaly, history: &'h History) -> Vec<Operation<'h>> {
    let mut operations: Vec<Operation<'h>> = Vec::new();
    let events = anomaly.events.iter().filter_map(|index| history.event(*index));
    for event in events.filter(|event| event.process.client().is_some()) {
        if event.kind == EventKind::Invoke {
            operations.push(operation(event, None));
            continue;
        }
        let is_open = |op: &&mut Operation<'_>| {
            op.complete.is_none() && op.invoke.f == event.f && op.invoke.key == event.key
        };
        if let Some(op) =
            operations.iter_mut().filter(is_open).max_by_key(|op| op.invoke.process == event.process)
        {
            *op = operation(op.invoke, Some(event));
        }
    }
    operations
}

/// The state of a register is the input of a write. If that is a tuple, it gets the fields of its request.
fn restate_states(anomaly: &mut Anomaly, history: &History, terms: Terms<'_>) {
    let Anomaly { key, message, mark, details, .. } = anomaly;
    let restated = |state: &Value| {
        let state = state.as_str().filter(|state| state.starts_with('['))?;
        let tuple: Value = state[..=state.rfind(']')?].parse().ok()?;
        let rest = state.strip_prefix(&tuple.to_string())?;
        let is_write =
            |event: &&Event| event.kind == EventKind::Invoke && event.key == *key && event.value == tuple;
        let request = terms(history.events.iter().find(is_write)?, None)?;
        Some((state.to_owned(), abridged(&request.body, None, CHARS) + rest))
    };
    let mut restate = |state: &mut Value| {
        if let Some((old, new)) = restated(state) {
            *message = message.replace(&old, &new);
            *mark = mark.take().map(|mark| mark.replace(&old, &new));
            *state = new.into();
        }
    };
    for pointer in ["/possible_states", "/due/states", "/longest_order/before"] {
        items(details, pointer).iter_mut().for_each(&mut restate);
    }
    items(details, ORDER).iter_mut().filter_map(|op| op.get_mut("state")).for_each(restate);
}
