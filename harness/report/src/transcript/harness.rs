//! The harness's events in words, without those that only keep its books.

use std::collections::{HashMap, HashSet};

use ordeal_core::suite::{Repetition, SuiteEvent};
use ordeal_core::{
    Event, FaultWindow, HarnessEvent, History, NodeNames, PROBE_EVENT, Phase, RunEvent, TestEvent,
    TestOutcome, Timeline,
};

use super::row::{Content, Row};
use crate::fields::abridged;
use crate::format;

/// Bookkeeping that is neither a [`HarnessEvent`] nor a [`RunEvent`].
const BOOKKEEPING: [&str; 6] = ["obligations", "traffic", "calls", "examined", "explored", PROBE_EVENT];
/// The most characters of the value of an event that has no wording.
const VALUE_CHARS: usize = 160;

pub(super) struct Harness {
    pub(super) names: NodeNames,
    /// By the index of the event that begins the injection.
    faults: HashMap<u64, FaultWindow>,
    /// When all faults were healed.
    final_from_ns: Option<u64>,
    /// The nodes that have exited by themselves, and are still down.
    exited: HashSet<String>,
}

impl Harness {
    pub(super) fn of(history: &History) -> Harness {
        let timeline = Timeline::of(&history.events);
        let is_injection =
            |event: &&Event| matches!(HarnessEvent::of(event), Some(HarnessEvent::Inject { .. }));
        let indices = history.events.iter().filter(is_injection).map(|event| event.index);
        let began = |phase: Phase| timeline.phases.began(phase).map(|(time_ns, _)| time_ns);
        Harness {
            names: format::names(history),
            faults: indices.zip(timeline.lasting()).collect(),
            final_from_ns: began(Phase::Settle).or_else(|| began(Phase::FinalReads)),
            exited: HashSet::new(),
        }
    }

    pub(super) fn name(&self, node: &str) -> String {
        self.names.get(node).to_owned()
    }

    pub(super) fn is_final(&self, time_ns: u64) -> bool {
        self.final_from_ns.is_some_and(|from_ns| from_ns <= time_ns)
    }

    /// `None` for bookkeeping, unless a violation cites it.
    pub(super) fn row(&mut self, event: &Event, is_cited: bool) -> Option<Row> {
        let row = match self.faults.get(&event.index) {
            Some(fault) => self.fault(fault),
            None => {
                let content = self.content(event).or_else(|| is_cited.then(|| as_recorded(event)))?;
                Row::at(event.time, content)
            }
        };
        Some(Row { index: Some(event.index), is_cited, ..row })
    }

    fn fault(&self, fault: &FaultWindow) -> Row {
        let (kind, text) = if fault.proved {
            (fault.fault.clone(), self.names.fault(&fault.fault, &fault.installed))
        } else {
            let kind = format!("{} (not seen to take effect)", fault.fault);
            (kind.clone(), kind)
        };
        let to_ns = if fault.failed { fault.in_force_ns } else { fault.to_ns };
        Row { to_ns, ..Row::at(fault.from_ns, Content::Background { kind, text }) }
    }

    fn content(&mut self, event: &Event) -> Option<Content> {
        if let Some(known) = HarnessEvent::of(event) {
            return self.of_harness(known, event.time).map(Content::Note);
        }
        if let Some(known) = RunEvent::of(event) {
            return self.of_runner(known);
        }
        if let Some(test) = TestEvent::of(event) {
            return Some(Content::Note(of_test(&test)));
        }
        if let Some(SuiteEvent::Repetition(repetition)) = SuiteEvent::of(event) {
            return Some(Content::Note(of_repetition(&repetition)));
        }
        if BOOKKEEPING.contains(&&*event.f) { None } else { Some(as_recorded(event)) }
    }

    fn of_harness(&mut self, event: HarnessEvent, time_ns: u64) -> Option<String> {
        Some(match event {
            HarnessEvent::Phase(Phase::Settle | Phase::FinalReads) if self.final_from_ns == Some(time_ns) => {
                "the load has ended; the final reads begin".to_owned()
            }
            HarnessEvent::NodeExited(exit) => {
                let status = exit.status.map_or_else(String::new, |status| format!(" ({status})"));
                let text = format!("{} exited by itself{status}", self.name(&exit.node));
                self.exited.insert(exit.node);
                text
            }
            HarnessEvent::NodeStarted { node, .. } if self.exited.contains(&node) => {
                self.exited.remove(&node);
                format!("{} was started again", self.name(&node))
            }
            HarnessEvent::NodeNotReady { node, .. } => format!("{} did not become ready", self.name(&node)),
            HarnessEvent::Healed(report) => format!("healing {} failed: {}", report.fault, report.error?),
            HarnessEvent::Interrupted => "the run was interrupted".to_owned(),
            HarnessEvent::StoppedAtViolation { anomaly } => format!("the load was stopped at `{anomaly}`"),
            HarnessEvent::Failed(why) => format!("the run could not be completed: {why}"),
            _ => return None,
        })
    }

    fn of_runner(&self, event: RunEvent) -> Option<Content> {
        let note = match event {
            RunEvent::Primaries { nodes } => {
                let names = Vec::from_iter(nodes.iter().map(|node| self.names.get(node)));
                let verb = if names.len() == 1 { "is primary" } else { "are primaries" };
                let text = format!("{} {verb}", names.join(" and "));
                return Some(Content::Background { kind: "change of primary".to_owned(), text });
            }
            RunEvent::PrimariesAwaited { several, .. } if !several.is_empty() => {
                let names = Vec::from_iter(several.iter().map(|node| self.name(node)));
                format!("{} are still primaries", names.join(" and "))
            }
            RunEvent::LeftOut { what } => format!("left out: {what}"),
            RunEvent::NotApplicable { fault, why } => format!("{fault} does not apply: {why}"),
            RunEvent::Stalled { for_ms } => format!("Ordeal itself did not run for {for_ms} ms"),
            RunEvent::FinalWrite { operation, error, .. } => {
                format!("the final write, {operation}, failed: {}", error?)
            }
            RunEvent::WriteStuck { operation, error, .. } => format!("{operation} still failed: {error}"),
            RunEvent::ConsumerAsked(trial) if !trial.has_taken => {
                format!("{} took none of {} new jobs", self.name(&trial.node), trial.offered)
            }
            RunEvent::SessionEnded { command, exit_code } => {
                format!("`{}` ended with exit code {}", command?, exit_code?)
            }
            _ => return None,
        };
        Some(Content::Note(note))
    }
}

fn of_test(test: &TestEvent) -> String {
    let outcome = match test.outcome {
        None => "begins",
        Some(TestOutcome::Passed) => "passed",
        Some(TestOutcome::Failed) => "failed",
        Some(TestOutcome::Skipped) => "was skipped",
    };
    let failure = test.failure.as_ref().map_or_else(String::new, |failure| format!(": {failure}"));
    format!("the test {} {outcome}{failure}", test.name)
}

fn of_repetition(repetition: &Repetition) -> String {
    let end = match repetition.exit_code {
        Some(code) => format!("ended with exit code {code}"),
        None => "was stopped".to_owned(),
    };
    let faults = repetition.conditions().unwrap_or_else(|| "no fault".to_owned());
    format!("repetition {} of the tests {end}; {faults}", repetition.number)
}

fn as_recorded(event: &Event) -> Content {
    Content::Note(format!("{} {}", event.f, abridged(&event.value, None, VALUE_CHARS)))
}
