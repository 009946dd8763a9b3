//! Collects what leads from a verdict to the operations behind it.

mod contract;
mod curl;
mod divergence;
mod listing;
mod quotations;
mod races;
#[cfg(test)]
mod tests;

use std::path::Path;

use ordeal_core::{Event, History, Judgement, Key};
use ordeal_formats::ReadOptions;
use ordeal_os::secrets;
use ordeal_report::{Request, list_operations};
use ordeal_workloads::{find_pattern, http_exchange};
use serde_json::Value;

use crate::history::HistoryJudged;

/// An invocation and its output in the terms of this workload's contract; `None` unless it is a use case.
pub fn request(workload: &str, invoke: &Event, output: Option<&Value>) -> Option<Request> {
    let exchange = http_exchange(workload, invoke, output)?;
    Some(Request {
        operation: exchange.operation.unwrap_or(&invoke.f).to_owned(),
        line: format!("{} {}", exchange.method, exchange.url),
        is_get: exchange.method == "GET",
        body: exchange.body,
        response: exchange.response,
    })
}

/// Takes the secrets out of the keys and values that a verdict or a report may quote. The stored history keeps them.
pub fn mask_operations(history: &mut History) {
    if !secrets::any() {
        return;
    }
    for event in history.events.iter_mut().filter(|event| event.process.client().is_some()) {
        secrets::mask_value(&mut event.value);
        if let Some(Key::Text(key)) = &mut event.key {
            *key = secrets::mask(key);
        }
    }
}

/// Restates the violations of a use case in the terms of its contract, adds the commands that send their requests
/// again and their steered races, and, if there will be a report, lists operations for its table. `file` must have the
/// cited events.
pub fn add_evidence(
    path: &Path,
    options: &ReadOptions,
    workload: Option<&str>,
    judgement: &mut Judgement,
    file: &mut HistoryJudged,
    drawn: bool,
) {
    let terms = |invoke: &Event, output: Option<&Value>| request(workload?, invoke, output);
    let is_use_case = workload.and_then(find_pattern).is_some();
    if is_use_case {
        contract::restate(judgement, &file.history, path, &terms);
    }
    if let Some(workload) = workload {
        curl::note(workload, judgement, &file.history);
    }
    races::note_schedules(judgement, &file.history);
    races::note_races(
        judgement,
        &file.history,
        path,
        options,
        if is_use_case { &terms } else { &|_, _| None },
    );
    if drawn {
        let mut part = listing::part(path, options, judgement, file);
        mask_operations(&mut part);
        list_operations(&mut file.operations, &part, judgement, &terms);
    }
}
