//! Reads what a run has shown: the faults that took effect, and the events at which later runs can strike.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::time::Duration;

use ordeal_campaign::explore::{Cause, Event, log_template};
use ordeal_campaign::internal::{Impact, Shown, StepShown};
use ordeal_core::internal::{Marks, Reach};
use ordeal_core::{HarnessEvent, Injection, InjectionId, Phase, RunEvent, Timeline};
use ordeal_os::beneath;
use ordeal_runner::{RunDir, log_lines};

use crate::error::Result;
use crate::saved;

/// For so long after its healing, a fault counts as the cause of an event.
const AFTERMATH_NS: u64 = 3_000_000_000;
/// The most that is read of a log that has no times.
const LOG_BYTES: u64 = 8 << 20;
/// The most events of a run.
const EVENTS_MAX: usize = 1_000;

/// How often each call was made on each pattern of paths.
type FileCalls = BTreeMap<String, BTreeMap<String, u64>>;

/// What a run has shown.
#[derive(Default)]
pub(crate) struct Observed {
    /// The kinds of fault that took effect.
    pub(super) faults: BTreeSet<String>,
    /// What they did, each with its start.
    pub(super) impacts: Vec<(u64, Impact)>,
    /// What the explorer learns from, without what the verdict says.
    pub(crate) shown: Shown,
    /// The length of its history, and of the phase `settle`.
    pub(super) run_ns: u64,
    pub(super) settle_ns: u64,
    /// When each injection of a scenario began, and the number of that.
    beginnings: Vec<(u64, u32)>,
    /// The time of the load with faults, as the system sees it.
    load_ns: std::ops::Range<u64>,
}

impl Observed {
    /// Reads a run directory, as far as it can be read.
    pub(crate) fn read(run: &Path) -> Self {
        let run = RunDir::open(run);
        let mut history = Vec::new();
        saved::read_events(&run, |event| {
            history.extend(event.process.client().is_none().then(|| event.clone()));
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
            impacts: proved.iter().filter_map(|fault| Some((fault.from_ns, Impact::of(fault)?))).collect(),
            load_ns: began_ns(Phase::Load)..began_ns(Phase::Heal),
            ..Observed::default()
        };
        observed.add_steps(&history, &injections);
        // The first count has the calls of the start, which no fault can meet.
        let mut counted: Option<(u64, FileCalls)> = None;
        for event in &history {
            match RunEvent::of(event) {
                Some(RunEvent::Primaries { .. }) => observed.add(Event::Primary, event.time, &proved),
                Some(RunEvent::FileCalls(calls)) if observed.load_ns.contains(&event.time) => {
                    if let Some((since_ns, before)) = &counted {
                        new_calls(before, &calls).for_each(|call| observed.add(call, *since_ns, &proved));
                    }
                    counted = Some((event.time, calls));
                }
                _ => {}
            }
        }
        log_lines(&run, &mut |_, time_ns, line| {
            log_template(line)
                .into_iter()
                .for_each(|text| observed.add(Event::Log(text.to_owned()), time_ns, &proved));
        });
        observed.add_own_logs(&run);
        observed
    }

    /// Adds that the run has a violation, which was complete at this time if that is known.
    pub(super) fn add_failure(&mut self, time_ns: Option<u64>) {
        self.shown.has_failed = true;
        let during_load = time_ns.filter(|time_ns| self.load_ns.contains(time_ns));
        self.shown.failed_in = during_load.and_then(|time_ns| self.scenario_at(time_ns));
    }

    /// Adds how long the whole run took, as the system sees it.
    pub(super) fn add_duration(&mut self, took: Duration) {
        let load_ns =
            Some(self.load_ns.end.saturating_sub(self.load_ns.start)).filter(|_| self.load_ns.end < u64::MAX);
        self.shown.overhead_ms =
            load_ns.map(|ns| took.saturating_sub(Duration::from_nanos(ns)).as_millis() as u64);
    }

    /// Adds what became of the steps of scenarios.
    fn add_steps(&mut self, history: &[ordeal_core::Event], injections: &[Injection]) {
        let place = |args: &serde_json::Value| Marks::of(args).scenario.map(|mark| (mark.number, mark.step));
        let mut places = BTreeMap::new();
        let mut latest = None;
        for event in history {
            let id = InjectionId::of(event);
            match HarnessEvent::of(event) {
                Some(HarnessEvent::Inject { args, .. }) => {
                    let injection = injections.iter().find(|injection| Some(injection.id) == id);
                    let Some((place, injection)) = place(&args).zip(injection) else { continue };
                    let lasted_ms = injection.healing_ns.saturating_sub(injection.from_ns) / 1_000_000;
                    let shown =
                        StepShown { has_effect: injection.proved, lasted_ms, has_waited_in_vain: false };
                    self.shown.steps.insert(place, shown);
                    self.beginnings.push((event.time, place.0));
                    places.insert(id, place);
                    latest = Some(place);
                }
                Some(HarnessEvent::Injected(report)) if report.was_skipped() => {
                    self.shown.steps.extend(place(&report.args).map(|place| (place, StepShown::default())));
                }
                // Only its first healing tells whether it has hit anything.
                Some(HarnessEvent::Healed(report)) => {
                    let shown = places.remove(&id).and_then(|place| self.shown.steps.get_mut(&place));
                    shown
                        .into_iter()
                        .for_each(|it| it.has_effect &= Reach::of(&report.seen).missed.is_none());
                    latest = latest.filter(|latest| places.values().any(|active| active == latest));
                }
                _ if matches!(RunEvent::of(event), Some(RunEvent::Waited { met: false, .. })) => {
                    let shown = latest.and_then(|place| self.shown.steps.get_mut(&place));
                    shown.into_iter().for_each(|it| it.has_waited_in_vain = true);
                }
                _ => {}
            }
        }
    }

    fn scenario_at(&self, time_ns: u64) -> Option<u32> {
        self.beginnings.iter().rfind(|(from_ns, _)| *from_ns <= time_ns).map(|(_, number)| *number)
    }

    /// Adds the lines of the logs that a manifest names. Their times are not known, and so neither are their causes.
    fn add_own_logs(&mut self, run: &RunDir) {
        let entries = |folder: &Path| beneath::list(run.path(), folder).into_iter().flatten();
        for path in entries(&run.path().join("nodes")).flat_map(|node| entries(&node)) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let is_ours = RunDir::NODE_LOGS.contains(&&*name) || name.starts_with("client");
            let Some(file) = (!is_ours).then(|| beneath::open(run.path(), &path).ok()).flatten() else {
                continue;
            };
            for line in BufReader::new(file.take(LOG_BYTES)).split(b'\n').map_while(Result::ok) {
                let line = String::from_utf8_lossy(&line);
                log_template(&line)
                    .into_iter()
                    .for_each(|text| self.insert(Event::Log(text.to_owned()), None, None));
            }
        }
    }

    /// Adds an event, if it occurred during the load with these faults.
    fn add(&mut self, event: Event, time_ns: u64, faults: &[&Injection]) {
        if self.load_ns.contains(&time_ns) {
            self.insert(event, cause(faults, time_ns), self.scenario_at(time_ns));
        }
    }

    fn insert(&mut self, event: Event, cause: Option<Cause>, scenario: Option<u32>) {
        if self.shown.events.len() < EVENTS_MAX {
            // The logs are read one after another.
            let first = self.shown.events.entry((event, cause)).or_insert(scenario);
            *first = scenario.min(*first);
        }
    }
}

/// The calls that were made between two counts.
fn new_calls<'a>(before: &'a FileCalls, after: &'a FileCalls) -> impl Iterator<Item = Event> + 'a {
    after.iter().flat_map(move |(call, paths)| {
        let is_new = move |(path, count): &(&String, &u64)| {
            before.get(call).and_then(|it| it.get(*path)) != Some(*count)
        };
        paths.iter().filter(is_new).map(move |(path, _)| Event::File(call.clone(), path.clone()))
    })
}

/// The last fault that began before this time, unless it was healed long ago.
fn cause(faults: &[&Injection], time_ns: u64) -> Option<Cause> {
    let is_recent =
        |fault: &&&Injection| (fault.from_ns..fault.to_ns.saturating_add(AFTERMATH_NS)).contains(&time_ns);
    let fault = faults.iter().rfind(is_recent)?;
    Some((fault.fault.clone(), fault.installed["action"].as_str().map(str::to_owned)))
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
