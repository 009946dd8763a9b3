//! Reads what a run has shown: the faults that took effect, what became of its trials, and what it has cost.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use ordeal_core::{
    CallSequence, EventKind, FaultFields, HarnessEvent, Impact, Injection, InjectionId, Marks, Phase, Reach,
    RunEvent, Timeline, TrialPart,
};
use ordeal_engine::files::saved;
use ordeal_nemesis::disk::CallClass;
use ordeal_runner::{RunDir, log_lines};
use ordeal_search_decisions::explore::log_template;
use ordeal_search_decisions::{NewFailure, RunFeedback, Trace, TrialOutcome};
use serde::Deserialize;
use serde_json::Value;

/// The most different log lines of a recording.
const LINES_MAX: usize = 200;
/// So many operations, or seconds of an idle cluster, cost about as much processor time as the start of a node.
const OPERATIONS_PER_START: u64 = 100;
const SECONDS_PER_START: u64 = 8;
/// A second of a run costs at most so many starts: at a high rate, operations are cheaper.
const STARTS_PER_SECOND_MAX: u64 = 4;

/// What a run has shown.
#[derive(Default)]
pub(crate) struct Observed {
    /// The kinds of fault that took effect, and the number of their injections.
    pub(super) faults: BTreeSet<String>,
    pub(super) steps: u64,
    /// What they did, each with its start.
    pub(super) impacts: Vec<(u64, Impact)>,
    /// What the explorer learns from, without what the verdict says.
    pub(crate) feedback: RunFeedback,
    /// The length of its history, and of the phase `settle`.
    pub(super) run_ns: u64,
    pub(super) settle_ns: u64,
    /// When each step of a scenario began, and the number of that.
    beginnings: BTreeMap<u64, u32>,
    /// When each strike at a class was armed.
    strikes_ns: Vec<u64>,
    /// The time of the load with faults, as the system sees it.
    load_ns: Range<u64>,
}

/// A phase of a node.
struct Recording {
    scenario: u32,
    node: String,
    during_ns: Range<u64>,
    sequence: CallSequence,
    lines: BTreeSet<String>,
}

impl Observed {
    /// Reads a run directory, as far as it can be read.
    pub(crate) fn read(run: &Path) -> Self {
        let run = RunDir::open(run);
        let mut history = Vec::new();
        let mut operations = 0;
        saved::read_events(&run, |event| match event.process.client() {
            Some(_) => operations += u64::from(event.kind == EventKind::Invoke),
            None => history.push(event.clone()),
        });
        let Timeline { phases, injections, .. } = Timeline::of(&history);
        let proved: Vec<&Injection> = injections.iter().filter(|fault| fault.proved).collect();
        let began_ns = |phase| phases.began(phase).map_or(u64::MAX, |(time_ns, _)| time_ns);
        let run_ns = history.last().map_or(0, |event| event.time);
        let settled_ns = began_ns(Phase::FinalReads).min(began_ns(Phase::Stop)).min(run_ns);
        let mut observed = Observed {
            run_ns,
            settle_ns: settled_ns.saturating_sub(began_ns(Phase::Settle)),
            faults: proved.iter().map(|fault| fault.fault.clone()).collect(),
            steps: proved.len() as u64,
            impacts: proved
                .iter()
                .filter_map(|fault| Some((fault.from_ns, ordeal_campaign::impact(fault)?)))
                .collect(),
            load_ns: began_ns(Phase::Load)..began_ns(Phase::Heal),
            ..Observed::default()
        };
        observed.add_steps(&history, &injections);
        observed.add_recordings(&history, &run);
        observed.feedback.work = work(&history, operations, run_ns / 1_000_000_000);
        observed
    }

    /// Adds that the run has a violation that no earlier one has, which was complete at this time.
    pub(super) fn add_new_failure(&mut self, time_ns: u64) {
        let strikes = self.strikes_ns.partition_point(|armed_ns| *armed_ns <= time_ns);
        let last = self.beginnings.range(..=time_ns).next_back();
        self.feedback.new_failure = last.map(|(_, &scenario)| NewFailure { scenario, strikes });
    }

    /// Adds how long the whole run took, as the system sees it.
    pub(super) fn add_duration(&mut self, took: Duration) {
        let has_load_ended = self.load_ns.end < u64::MAX;
        if has_load_ended {
            let load = Duration::from_nanos(self.load_ns.end.saturating_sub(self.load_ns.start));
            self.feedback.overhead_ms = Some(took.saturating_sub(load).as_millis() as u64);
        }
    }

    /// Adds what became of its steps.
    fn add_steps(&mut self, history: &[ordeal_core::Event], injections: &[Injection]) {
        // Only its healing tells whether a fault on connections has hit anything.
        let has_missed = |event: &&ordeal_core::Event| match HarnessEvent::of(event) {
            Some(HarnessEvent::Healed(report)) => Reach::of(&report.seen).missed.is_some(),
            _ => false,
        };
        let missed = Vec::from_iter(history.iter().filter(has_missed).filter_map(InjectionId::of));
        for event in history {
            match HarnessEvent::of(event) {
                Some(HarnessEvent::Inject { fault, args }) => {
                    let injection = injections.iter().find(|it| Some(it.id) == InjectionId::of(event));
                    let has_effect = injection.is_some_and(|it| it.proved && !missed.contains(&it.id));
                    self.add_step(&fault, &args, has_effect);
                    let Some(mark) = Marks::of(&args).scenario else { continue };
                    self.beginnings.insert(event.time, mark.number);
                    let strike =
                        injection.and_then(|it| CallClass::deserialize(&it.installed[CallClass::FIELD]).ok());
                    if let Some(strike) = strike.filter(|_| has_effect) {
                        self.feedback.strikes.push((mark.number, strike));
                        self.strikes_ns.push(event.time);
                    }
                }
                Some(HarnessEvent::Injected(report)) if report.was_skipped() => {
                    self.add_step(&report.fault, &report.args, false);
                }
                _ => {}
            }
        }
    }

    fn add_step(&mut self, fault: &str, args: &Value, has_effect: bool) {
        let label = FaultFields(args).action().unwrap_or(fault);
        *self.feedback.effects.entry(label.to_owned()).or_default() |= has_effect;
        if let Some(mark) = Marks::of(args).scenario.filter(|mark| mark.part == Some(TrialPart::Injection)) {
            let outcome = if has_effect { TrialOutcome::Hit } else { TrialOutcome::Missed };
            self.feedback.trials.insert(mark.number, outcome);
        }
    }

    fn add_recordings(&mut self, history: &[ordeal_core::Event], run: &RunDir) {
        let recording = |event: &ordeal_core::Event| match RunEvent::of(event)? {
            RunEvent::Recorded { scenario, node, from_ns, sequence } => Some(Recording {
                scenario,
                node,
                during_ns: from_ns..event.time,
                sequence,
                lines: BTreeSet::new(),
            }),
            _ => None,
        };
        let mut recordings = Vec::from_iter(history.iter().filter_map(recording));
        if recordings.is_empty() {
            return;
        }
        log_lines(run, &mut |node, time_ns, line| {
            let recording =
                recordings.iter_mut().find(|it| it.node == node && it.during_ns.contains(&time_ns));
            if let Some(Recording { lines, .. }) = recording.filter(|it| it.lines.len() < LINES_MAX) {
                lines.extend(log_template(line).map(str::to_owned));
            }
        });
        for Recording { scenario, during_ns, sequence, lines, .. } in recordings {
            self.feedback.trials.insert(scenario, TrialOutcome::Traced(Trace::new(sequence, lines)));
            self.beginnings.insert(during_ns.start, scenario);
        }
    }
}

/// See [`RunFeedback::work`]. It cannot be measured: the time of a killed node is added to no parent.
fn work(history: &[ordeal_core::Event], operations: u64, seconds: u64) -> u64 {
    let is_start = |event: &&_| matches!(HarnessEvent::of(event), Some(HarnessEvent::NodeStarted { .. }));
    let of_load = (operations / OPERATIONS_PER_START).min(STARTS_PER_SECOND_MAX * seconds);
    history.iter().filter(is_start).count() as u64 + of_load + seconds / SECONDS_PER_START + 1
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn settle_ns(phases: &[(&str, u64)]) -> u64 {
        let run = tempfile::tempdir().unwrap();
        let lines = phases.iter().enumerate().map(|(index, (phase, time))| {
            let event = json!({
                "index": index, "time": time, "process": "nemesis", "type": "info", "f": "phase", "value": phase
            });
            event.to_string() + "\n"
        });
        std::fs::write(run.path().join("history.jsonl"), lines.collect::<String>()).unwrap();
        Observed::read(run.path()).settle_ns
    }

    #[test]
    fn settling_lasts_until_the_next_phase() {
        assert_eq!(settle_ns(&[("load", 1), ("settle", 10), ("final-reads", 14), ("stop", 30)]), 4);
        assert_eq!(settle_ns(&[("load", 1), ("settle", 10), ("stop", 30)]), 20);
        assert_eq!(settle_ns(&[("load", 1), ("stop", 30)]), 0);
    }
}
