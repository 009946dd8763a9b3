//! Restates anomalies in the terms of a contract. General checkers only know the history's functions and their models'
//! calls, and say which operation each description stands for.

use std::path::Path;

use ordeal_core::{Anomaly, CitedCall, Event, EventKind, History, Judgement, Key, NoOrder, Operation};
use ordeal_report::{Terms, abridged};

use super::divergence;
use super::quotations::{CHARS, Quotations, caption};
use crate::history::look_up;

/// `history` has the cited events; others are looked up in the file.
pub(super) fn restate(judgement: &mut Judgement, history: &History, path: &Path, terms: Terms<'_>) {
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
        if let Some(no_order) = &mut anomaly.no_order {
            Calls { history, path, terms }.restate(no_order, &mut quotations);
        }
        quotations.restate(&mut anomaly.message);
        restate_states(anomaly, history, terms);
        divergence::restate(anomaly, &operations, terms);
        if !wordings.is_empty() {
            anomaly.wordings = wordings;
        }
    }
}

/// Finds the requests that the calls of a model stand for.
struct Calls<'a> {
    history: &'a History,
    path: &'a Path,
    terms: Terms<'a>,
}

impl Calls<'_> {
    fn restate(&self, no_order: &mut NoOrder, quotations: &mut Quotations) {
        let core = no_order.core.iter_mut().flat_map(|core| &mut core.operations);
        for call in no_order.cannot_be_placed.iter_mut().chain(core).chain(&mut no_order.legal_with) {
            self.note_request(call, quotations);
        }
        // The message does not quote these.
        for call in no_order.longest_order.iter_mut().flat_map(|order| &mut order.last) {
            self.note_request(call, &mut Quotations::default());
        }
    }

    fn note_request(&self, call: &mut CitedCall, quotations: &mut Quotations) {
        let Some(invoke) = self.event(call.invoked) else { return };
        let complete = call.completed.and_then(|index| self.event(index));
        let op = operation(&invoke, complete.as_ref());
        let Some(request) = (self.terms)(&invoke, op.output()) else { return };
        call.request = Some(caption(&request));
        quotations.add(call.op.clone(), &op, request);
    }

    fn event(&self, index: u64) -> Option<Event> {
        self.history.event(index).cloned().or_else(|| look_up(self.path, &[(index, index)])?.pop())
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

fn restate_states(anomaly: &mut Anomaly, history: &History, terms: Terms<'_>) {
    let Anomaly { key, message, mark, no_order: Some(no_order), .. } = anomaly else { return };
    let mut states = Vec::from_iter(&mut no_order.possible_states);
    states.extend(no_order.due.iter_mut().flat_map(|due| &mut due.states));
    if let Some(order) = &mut no_order.longest_order {
        states.extend(order.before.iter_mut().chain(order.last.iter_mut().flat_map(|call| &mut call.state)));
    }
    for state in states {
        let Some(new) = as_request(state, key.as_ref(), history, terms) else { continue };
        message.rewrite(|part| part.replace(&*state, &new));
        *mark = mark.take().map(|mark| mark.replace(&*state, &new));
        *state = new;
    }
}

/// The state of a register is the input of a write. If that is a tuple, it gets the fields of its request.
fn as_request(state: &str, key: Option<&Key>, history: &History, terms: Terms<'_>) -> Option<String> {
    let invocations = history.events.iter().filter(|event| event.kind == EventKind::Invoke);
    let mut writes = invocations.filter(|event| event.key.as_ref() == key && event.value.is_array());
    let (write, rest) =
        writes.find_map(|write| Some((write, state.strip_prefix(&write.value.to_string())?)))?;
    Some(abridged(&terms(write, None)?.body, None, CHARS) + rest)
}
