//! Finds the failures that a stack had seen, but not examined to the end, when it was cut short.
//!
//! A continuation has another seed and little time, so it would meet them again only by chance. It therefore injects their
//! faults first, and the campaign cannot pass before that.
//!
//! | repetition with faults | is due if |
//! |---|---|
//! | it failed, and nothing excuses that | it has no result yet; some failures are put off until the end |
//! | it is among the last ones | the suite has failed since, and that has no result yet |
//! | its failure was confirmed | the run has no verdict that reports it |

use std::collections::BTreeSet;

use ordeal_core::FaultStep;
use ordeal_core::suite::{Purpose, Reconnection, Repetition, SuiteEvent};
use serde::{Deserialize, Serialize};

use super::record::{StackRecord, is_dismissed};
use crate::stack::fault_log;

/// A repetition that has failed, or may have caused a later failure.
#[derive(Serialize, Deserialize)]
pub(super) struct UnexaminedFailure {
    /// The faults that it had, with their placements.
    pub(super) steps: Vec<FaultStep>,
}

/// Returns what would be due if the stack did nothing more.
pub(super) fn failures(record: &StackRecord) -> Vec<UnexaminedFailure> {
    if record.is_complete() {
        return Vec::new();
    }
    let mut due = failures_without_result(record);
    due.extend(suspects_of_open_examination(record));
    if record.outcome.is_none() {
        due.extend(confirmed_failures(record));
    }
    if due.is_empty() {
        return Vec::new();
    }
    let mut steps = fault_log::read(&record.dir);
    due.iter().filter_map(|number| steps.remove(number)).map(|steps| UnexaminedFailure { steps }).collect()
}

/// The number of the repetition whose result this event is.
fn concluded_repetition(event: &SuiteEvent) -> Option<u32> {
    match event {
        SuiteEvent::Examined { repetition, .. } | SuiteEvent::CallTried { repetition, .. } => {
            Some(*repetition)
        }
        _ => None,
    }
}

fn failures_without_result(record: &StackRecord) -> BTreeSet<u32> {
    let is_suspect = |repetition: &&Repetition| {
        let is_excused =
            repetition.inconclusive.is_some() || repetition.reconnection == Some(Reconnection::Reconnected);
        repetition.purpose == Purpose::Faults && !repetition.has_passed() && !is_excused
    };
    let suspects: BTreeSet<u32> =
        record.repetitions().filter(is_suspect).map(|repetition| repetition.number).collect();
    let concluded = record.entries.iter().filter_map(|entry| concluded_repetition(&entry.event)).collect();
    &suspects - &concluded
}

/// The repetitions whose faults may have caused a failure at the end of the history.
///
/// Even an excused failure counts there, because the stack has yet to show that it recovers.
fn suspects_of_open_examination(record: &StackRecord) -> Vec<u32> {
    let mut suspects = Vec::new();
    let mut has_open_failure = false;
    let mut previous_purpose = None;
    // The trials of other stacks say nothing about this one.
    let of_further_stacks: BTreeSet<u32> =
        record.repetitions().filter(|it| it.stack.is_some()).map(|it| it.number).collect();
    for entry in &record.entries {
        if concluded_repetition(&entry.event).is_some_and(|number| !of_further_stacks.contains(&number)) {
            has_open_failure = false;
        }
        if let SuiteEvent::Examined { .. } = entry.event {
            suspects.clear();
        }
        let SuiteEvent::Repetition(repetition) = &entry.event else { continue };
        if repetition.stack.is_some() {
            continue;
        }
        if repetition.purpose == Purpose::Faults {
            // The stack has worked after the earlier faults if this one passes, or if it was checked in between.
            if repetition.has_passed() || previous_purpose != Some(Purpose::Faults) {
                suspects.clear();
                has_open_failure = false;
            }
            suspects.push(repetition.number);
        }
        if !repetition.has_passed() {
            has_open_failure = true;
        }
        previous_purpose = Some(repetition.purpose);
    }
    if has_open_failure { suspects } else { Vec::new() }
}

fn confirmed_failures(record: &StackRecord) -> impl Iterator<Item = u32> {
    record.entries.iter().filter_map(|entry| match entry.event {
        SuiteEvent::Examined { repetition, result } if !is_dismissed(result) => Some(repetition),
        _ => None,
    })
}
