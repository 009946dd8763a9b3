//! The outcome of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use ordeal_campaign::Moment;
use ordeal_core::{Anomaly, EventKind, Finding, HarnessEvent, Judgement, Phase, RunEvent, Symptom, Verdict};
use ordeal_judge::fatal_line;
use ordeal_os::{beneath, tail};
use ordeal_planner::workload_of_run;
use ordeal_runner::RunDir;

use crate::files::saved;

/// How much of the end of a run's output is read to find its error.
const OUTPUT_BYTES: u64 = 64 << 10;

/// A run with a verdict.
#[derive(Clone, Debug)]
pub struct RunOutcome {
    pub judgement: Judgement,
    /// The names of the anomalies, without duplicates, in the order of the findings. If the run is invalid, they
    /// include the one that ended its load: the whole history may show its cause as another anomaly.
    pub anomalies: Vec<String>,
    /// Why the run did not reach its end; `None` if it did.
    pub cut_short: Option<String>,
}

impl RunOutcome {
    /// Reads a run directory; `None` if it has no verdict.
    pub fn read(run: &Path) -> Option<RunOutcome> {
        let judgement = saved::read_verdict(&RunDir::open(run)).ok()?.judgement;
        let mut anomalies: Vec<String> = Vec::new();
        for anomaly in violations(&judgement) {
            if !anomalies.contains(&anomaly.name) {
                anomalies.push(anomaly.name.clone());
            }
        }
        if judgement.verdict == Verdict::Invalid {
            anomalies.extend(stopped_at(run).filter(|anomaly| !anomalies.contains(anomaly)));
        }
        let is_cut_short = |finding: &&Finding| {
            finding.checker == ordeal_judge::COMPLETE && finding.verdict != Verdict::Valid
        };
        let end = judgement.findings.iter().find(is_cut_short);
        let cut_short = end.map(|finding| finding.summary.clone());
        Some(RunOutcome { judgement, anomalies, cut_short })
    }

    /// Whether the harness did not get its turn in time.
    pub(crate) fn has_stalled(&self) -> bool {
        self.judgement.findings.iter().any(|finding| finding.checker == ordeal_judge::STALLS)
    }

    /// The kinds of fault that took effect.
    pub fn fault_kinds(&self) -> Vec<String> {
        let counted = self.judgement.findings.iter().find_map(|it| it.run.faults.as_ref());
        let proved = counted.into_iter().flatten().filter(|(_, counts)| counts.proved > 0);
        proved.map(|(kind, _)| kind.clone()).collect()
    }

    pub fn violations(&self) -> impl Iterator<Item = &Anomaly> {
        violations(&self.judgement)
    }

    /// The first violation with this symptom.
    pub fn violation(&self, symptom: &Symptom) -> Option<&Anomaly> {
        self.violations().find(|it| it.name == symptom.anomaly && fatal_line(it) == symptom.fatal_line)
    }

    /// How the first anomaly of this name shows.
    pub fn symptom(&self, anomaly: &str) -> Symptom {
        Symptom { anomaly: anomaly.to_owned(), fatal_line: self.fatal_lines(anomaly).next() }
    }

    /// Each anomaly, once for each of its fatal lines.
    pub fn symptoms(&self) -> Vec<Symptom> {
        let mut symptoms = Vec::new();
        for anomaly in &self.anomalies {
            let mut lines = BTreeSet::from_iter(self.fatal_lines(anomaly).map(Some));
            if lines.is_empty() {
                lines.insert(None);
            }
            symptoms
                .extend(lines.into_iter().map(|fatal_line| Symptom { anomaly: anomaly.clone(), fatal_line }));
        }
        symptoms
    }

    pub fn shows(&self, wanted: &Symptom) -> bool {
        shows(&self.symptoms(), wanted)
    }

    fn fatal_lines(&self, name: &str) -> impl Iterator<Item = String> {
        self.violations().filter(move |anomaly| anomaly.name == name).filter_map(fatal_line)
    }

    /// When each anomaly was first complete, by name, as far as the history tells. The history is read once, and only
    /// if there is an anomaly.
    pub fn detections(&self, run: &Path) -> BTreeMap<String, Detection> {
        let events = violations(&self.judgement).flat_map(|anomaly| &anomaly.events);
        let mut times: BTreeMap<u64, Option<u64>> = events.map(|index| (*index, None)).collect();
        if times.is_empty() {
            return BTreeMap::new();
        }
        let Some(starts) = Starts::read(run, &mut times) else { return BTreeMap::new() };
        let mut seen: BTreeMap<String, u64> = BTreeMap::new();
        for anomaly in violations(&self.judgement) {
            let times = anomaly.events.iter().filter_map(|index| times.get(index).copied().flatten());
            let Some(complete_ns) = times.max() else { continue };
            let first = seen.entry(anomaly.name.clone()).or_insert(complete_ns);
            *first = complete_ns.min(*first);
        }
        seen.into_iter().map(|(name, complete_ns)| (name, starts.until(complete_ns))).collect()
    }
}

/// Whether the symptoms of a case have the wanted anomaly, and no fatal line points to another cause.
pub fn shows<'a>(symptoms: impl IntoIterator<Item = &'a Symptom>, wanted: &Symptom) -> bool {
    let line = |symptom: &Symptom| symptom.fatal_line.clone().filter(|line| names_a_failure(line));
    let named = Vec::from_iter(symptoms.into_iter().filter(|symptom| symptom.anomaly == wanted.anomaly));
    let lines = Vec::from_iter(named.iter().copied().filter_map(line));
    !named.is_empty() && line(wanted).is_none_or(|line| lines.is_empty() || lines.contains(&line))
}

/// The anomaly that ended the load early. The verdict only names it if the final reads were skipped.
fn stopped_at(run: &Path) -> Option<String> {
    let mut found = None;
    saved::read_events(&RunDir::open(run), |event| {
        if let Some(HarnessEvent::StoppedAtViolation { anomaly }) = HarnessEvent::of(event) {
            found = Some(anomaly);
        }
    })?;
    found
}

fn violations(judgement: &Judgement) -> impl Iterator<Item = &Anomaly> {
    let invalid = judgement.findings.iter().filter(|finding| finding.verdict == Verdict::Invalid);
    invalid.flat_map(|finding| &finding.anomalies)
}

/// After a silent exit, the fatal line is whatever the node happened to print last.
fn names_a_failure(line: &str) -> bool {
    const WORDS: [&str; 9] =
        ["abort", "assert", "cannot", "corrupt", "error", "exception", "fail", "fatal", "panic"];
    let line = line.to_lowercase();
    WORDS.iter().any(|word| line.contains(word))
}

/// When a violation was complete.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Detection {
    /// In the times of the history.
    pub time_ns: u64,
    /// From the first operation, in seconds.
    pub after_s: f64,
    /// From the start of the load with faults, in the times of the plan.
    pub load: Moment,
}

/// When the first operation and the load with faults started, if they did, and when writes were acknowledged during the
/// load.
#[derive(Default)]
pub struct Starts {
    first_ns: Option<u64>,
    load_ns: Option<u64>,
    writes_ns: Vec<u64>,
    /// From when on the schedule was how far behind its plan, in nanoseconds.
    delays_ns: Vec<(u64, u64)>,
}

impl Starts {
    /// Reads a history, and notes the times of these events.
    pub fn read(run: &Path, times: &mut BTreeMap<u64, Option<u64>>) -> Option<Starts> {
        let mut starts = Starts::default();
        let Starts { first_ns, load_ns, writes_ns, delays_ns } = &mut starts;
        let run = RunDir::open(run);
        let workload = ordeal_planner::read_plan(&run.plan())
            .ok()
            .and_then(|plan| workload_of_run(&run, &plan, None).ok());
        let is_write =
            |op: &ordeal_core::Event| workload.as_ref().is_some_and(|w| w.is_write(&op.f, &op.value));
        saved::read_events(&run, |event| {
            if first_ns.is_none() && event.process.client().is_some() {
                *first_ns = Some(event.time);
            }
            if load_ns.is_none() && HarnessEvent::of(event) == Some(HarnessEvent::Phase(Phase::Load)) {
                *load_ns = Some(event.time);
            }
            if load_ns.is_some() && event.kind == EventKind::Ok && is_write(event) {
                writes_ns.push(event.time);
            }
            if let Some(RunEvent::Delayed { by_ms }) = RunEvent::of(event) {
                delays_ns.push((event.time, by_ms.saturating_mul(1_000_000)));
            }
            if let Some(time) = times.get_mut(&event.index) {
                *time = Some(event.time);
            }
        })?;
        Some(starts)
    }

    pub fn until(&self, time_ns: u64) -> Detection {
        let since = |from_ns: Option<u64>| time_ns.saturating_sub(from_ns.unwrap_or(0));
        let writes = self.writes_ns.partition_point(|at_ns| *at_ns <= time_ns) as u64;
        // The plan's clock stood still before each further delay was recorded.
        let (earlier, later) =
            self.delays_ns.split_at(self.delays_ns.partition_point(|(at, _)| *at <= time_ns));
        let running_ns = time_ns.saturating_sub(earlier.last().map_or(0, |(_, by_ns)| *by_ns));
        let planned_ns = later.first().map_or(running_ns, |(at, by)| running_ns.min(at.saturating_sub(*by)));
        Detection {
            time_ns,
            after_s: since(self.first_ns) as f64 / 1e9,
            load: Moment { ms: planned_ns.saturating_sub(self.load_ns.unwrap_or(0)) / 1_000_000, writes },
        }
    }
}

/// Why a run has no verdict: the first line of its error, or else the last line of its output.
pub fn why_not_run(out: &Path) -> String {
    let [error, log] =
        [error_file(out), log(out)].map(|file| tail::of_file(&file, OUTPUT_BYTES).unwrap_or_default());
    let why = error.lines().next().or_else(|| log.lines().rfind(|line| !line.trim().is_empty()));
    why.unwrap_or("it printed nothing").to_owned()
}

/// The file in which a run leaves the error that has ended it.
pub(crate) fn error_file(out: &Path) -> PathBuf {
    beside(out, ".error")
}

/// The file with the output of a run.
pub fn log(out: &Path) -> PathBuf {
    beside(out, ".log")
}

/// The file from which a run in progress has read its plan.
pub fn plan_file(out: &Path) -> PathBuf {
    beside(out, ".json")
}

/// The file from which it has read its order, if it has one.
pub(crate) fn order_file(out: &Path) -> PathBuf {
    beside(out, ".order.json")
}

/// Deletes the plan and the order of a job that has ended.
pub(crate) fn remove_inputs(out: &Path) {
    for file in [plan_file(out), order_file(out)] {
        let _ = std::fs::remove_file(file);
    }
}

/// The path with a longer name.
pub fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

/// Deletes the files of a run. Failures only cost disk space.
pub fn discard(out: &Path) {
    let _ = beneath::remove(out.parent().unwrap_or(out), out);
    discard_output(out);
}

/// Deletes only its output and its error.
pub fn discard_output(out: &Path) {
    for file in [log(out), error_file(out)] {
        let _ = beneath::remove(out.parent().unwrap_or(out), &file);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_of_a_run_counts_before_its_output() {
        let folder = tempfile::tempdir().unwrap();
        let out = folder.path().join("7");
        std::fs::write(log(&out), "ordeal: a note\nKilled\n\n").unwrap();
        assert_eq!(why_not_run(&out), "Killed");
        std::fs::write(error_file(&out), "n1 has exited\n    its last line").unwrap();
        assert_eq!(why_not_run(&out), "n1 has exited");
        discard(&out);
        assert_eq!(why_not_run(&out), "it printed nothing");
    }

    #[test]
    fn the_colours_of_a_fatal_line_are_no_part_of_it() {
        let line = "\u{1b}[1;31mFATAL\u{1b}[0m entry 7 is \u{1b}[3mempty\u{1b}[m";
        let anomaly = Anomaly { fatal_line: Some(line.to_owned()), ..Anomaly::default() };
        assert_eq!(fatal_line(&anomaly).as_deref(), Some("FATAL entry … is empty"));
    }
}
