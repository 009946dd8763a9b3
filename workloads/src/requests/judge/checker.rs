//! The checker of the workload: from the history to the analysis of each file, and from those to one finding.

use std::collections::HashMap;
use std::sync::Arc;

use ordeal_core::{Checker, Event, Finding, Intake, Operation, RunEvent, Timeline};
use serde::Deserialize;
use serde_json::Value;

use super::analysis::Analysis;
use super::finding::finding;
use super::report::{Circumstances, Report};
use super::rules::NAME;
use super::script::Address;
use super::spec::Specification;
use crate::http::local_host;
use crate::requests::answer::Received;
use crate::requests::api::Api;
use crate::requests::terms::Terms;
use crate::requests::trial::{Invocation, Trials};

pub(in crate::requests) struct RequestChecker {
    pub(in crate::requests) api: Arc<Api>,
    /// The position of each file that races, with its terms.
    pub(in crate::requests) terms: Vec<(usize, Terms)>,
}

impl Checker for RequestChecker {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Observed { checker: self, operations: Vec::new(), events: Vec::new() }))
    }
}

struct Observed<'c> {
    checker: &'c RequestChecker,
    /// The input of each, the index and the time of its invocation, its completion without the value, and its answer.
    operations: Vec<(Invocation, (u64, u64), Event, Received)>,
    /// Those of the harness.
    events: Vec<Event>,
}

impl Intake for Observed<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        let end = op.complete.unwrap_or(op.invoke);
        let input =
            Invocation { body: Value::Null, ..Invocation::deserialize(&op.invoke.value).unwrap_or_default() };
        let completion = Event { value: Value::Null, ..end.clone() };
        self.operations.push((input, (op.invoke.index, op.invoke.time), completion, Received::of(end)));
    }

    fn mark(&mut self, event: &Event) {
        self.events.push(event.clone());
    }

    fn finish(self: Box<Self>) -> Finding {
        let Observed { checker: RequestChecker { api, terms }, mut operations, events } = *self;
        let files = Vec::from_iter(terms.iter().map(|(at, _)| &*api.files[*at]));
        let mut places = HashMap::new();
        for (place, file) in files.iter().enumerate() {
            places.extend(file.requests.iter().map(|request| (&*request.name, place)));
        }
        let mut trials = Vec::from_iter(files.iter().map(|_| Trials::default()));
        operations.sort_by_key(|(_, _, end, _)| end.index);
        for (input, invocation, end, answer) in operations {
            if let Some(&place) = places.get(&*end.f) {
                trials[place].add(files[place], &input, invocation, &end, answer);
            }
        }
        for event in events.iter().filter_map(RunEvent::of) {
            if let RunEvent::Steered(schedule) = event {
                trials.iter_mut().for_each(|trials| trials.add_schedule(&schedule));
            }
        }
        let specs =
            Vec::from_iter(files.iter().zip(&trials).map(|(file, trials)| Specification::of(file, trials)));
        let all = specs.iter().zip(&trials).zip(terms);
        let analyses =
            Vec::from_iter(all.map(|((spec, trials), (_, terms))| Analysis::of(spec, trials, terms)));
        let given =
            terms.first().and_then(|(_, terms)| terms.url.clone()).map(|url| Address { url, host: None });
        let address = given.or_else(|| events.iter().find_map(first_node)).unwrap_or_default();
        let circumstances = Circumstances::of(Timeline::of(&events).faults, &trials, address);
        finding(api, &Vec::from_iter(analyses.iter().map(|analysis| Report::of(analysis, &circumstances))))
    }
}

/// A node in a shell of `ordeal up`.
fn first_node(event: &Event) -> Option<Address> {
    let RunEvent::HttpPorts(ports) = RunEvent::of(event)? else { return None };
    let (node, &port) = ports.first_key_value()?;
    Some(Address { url: format!("http://{node}:{port}"), host: Some(local_host(port)) })
}
