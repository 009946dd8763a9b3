//! Measures how often a plan fails.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use ordeal_campaign::internal::Symptom;
use ordeal_campaign::{Share, median};
use ordeal_core::Verdict;
use ordeal_judge::SkipFinalReads;

use crate::error::{Context, Result, unusable};
use crate::event::{Event, Events};
use crate::exit::Exit;
use crate::index;
use crate::outcome::{RunOutcome, left_out_text, log, why_not_run};
use crate::runs::{Campaign, Ended, Engine, Job, RunCommand};
use crate::source::Source;

#[derive(Clone, Debug)]
pub struct RepeatRequest {
    /// A run directory, or a plan.
    pub source: PathBuf,
    pub changes: RunCommand,
    /// Whether the changes say at which violation the load ends.
    pub has_stop: bool,
    pub runs: u32,
    /// `None`: the anomalies of the recorded run.
    pub anomaly: Option<String>,
    pub out: Option<PathBuf>,
}

pub fn repeat(engine: &Engine, request: &RepeatRequest) -> Result<Counts> {
    let events = &engine.events;
    let source = Source::read(&request.source, events)?;
    let recorded = || source.outcome.iter().flat_map(|outcome| outcome.anomalies.clone()).collect();
    let expected = request.anomaly.clone().map_or_else(recorded, |named| vec![named]);
    let speed = source.changed(&request.changes.request, events)?.speed();
    if let Some(anomaly) = expected.iter().find(|anomaly| speed > 1 && source.is_time_bound(anomaly)) {
        events.send(Event::RepeatTooFast(anomaly));
    }
    let dir = index::campaign_dir(request.out.as_deref(), "repeat");
    let parent = dir.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(parent).at(parent)?;
    std::fs::create_dir(&dir).map_err(unusable(&dir))?;
    events.send(Event::RepeatBegan { runs: request.runs, plan: &source.file, dir: &dir });
    let symptoms =
        source.outcome.iter().flat_map(|run| expected.iter().map(|name| run.symptom(name))).collect();
    let counts = Counts { expected, symptoms, ..Counts::default() };
    let mut repeat = Repeat { request, events, plan: &source.file, speed, dir: &dir, begun: 0, counts };
    engine.carry_out(&mut repeat)?;
    index::update_after(request.out.as_deref(), &dir, events);
    Ok(repeat.counts)
}

struct Repeat<'a> {
    request: &'a RepeatRequest,
    events: &'a Events,
    plan: &'a Path,
    speed: u32,
    dir: &'a Path,
    begun: u32,
    counts: Counts,
}

impl Campaign for Repeat<'_> {
    type Id = u32;

    fn next(&mut self) -> Result<Option<Job<u32>>> {
        let Counts { runs, undecided, not_run, expected, .. } = &self.counts;
        // Stop if most runs cannot be carried out.
        if self.begun == self.request.runs || not_run.len() as u32 > runs + undecided {
            return Ok(None);
        }
        self.begun += 1;
        let changes = self.request.changes.words.iter().map(OsString::from);
        let words = ["--plan".into(), self.plan.into()].into_iter().chain(changes);
        let mut job = Job::new(self.begun, words, self.dir.join(self.begun.to_string()));
        job.speed = Some(self.speed);
        let adds_stop = !self.request.has_stop && !expected.is_empty();
        Ok(Some(if adds_stop { job.stop_at(expected, SkipFinalReads::Never) } else { job }))
    }

    fn ended(&mut self, number: u32, Ended { out, outcome, .. }: Ended<'_>) -> Result<()> {
        let Some(outcome) = outcome else {
            let why = why_not_run(out);
            self.events.send(Event::Repeated { number, outcome: Err(&why) });
            self.counts.not_run.push(why);
            return Ok(());
        };
        self.counts.add(&outcome, out);
        self.events.send(Event::Repeated { number, outcome: Ok(&outcome) });
        // With a verdict, the output is not needed.
        let _ = std::fs::remove_file(log(out));
        Ok(())
    }
}

/// The outcomes of the runs.
#[derive(Default)]
pub struct Counts {
    /// The anomalies that were looked for.
    expected: Vec<String>,
    /// How they showed in the recorded run.
    symptoms: Vec<Symptom>,
    /// The runs that had one of them for another cause, by the anomaly and its fatal line.
    other_causes: BTreeMap<(String, String), u32>,
    left_out: BTreeSet<String>,
    /// Runs that are valid or invalid.
    runs: u32,
    failed: u32,
    undecided: u32,
    /// For each anomaly its time in each run, in seconds from the first operation, if it is known.
    anomalies: BTreeMap<String, Vec<Option<f64>>>,
    /// Why runs could not be carried out.
    not_run: Vec<String>,
}

impl Counts {
    fn add(&mut self, outcome: &RunOutcome, out: &Path) {
        let verdict = outcome.judgement.verdict;
        self.left_out.extend(ordeal_judge::internal::left_out(&outcome.judgement));
        if matches!(verdict, Verdict::Unknown | Verdict::Vacuous) {
            self.undecided += 1;
            return;
        }
        self.runs += 1;
        self.failed += u32::from(verdict == Verdict::Invalid);
        let seen = outcome.detections(out);
        for name in &outcome.anomalies {
            if self.symptoms.iter().any(|symptom| symptom.anomaly == *name && !outcome.shows(symptom)) {
                let line = outcome.symptom(name).fatal_line.unwrap_or_default();
                *self.other_causes.entry((name.clone(), line)).or_default() += 1;
                continue;
            }
            let after_s = seen.get(name).map(|seen| seen.after_s);
            self.anomalies.entry(name.clone()).or_default().push(after_s);
        }
    }

    pub fn text(&self) -> String {
        let &Counts { runs, ref expected, .. } = self;
        let share = |name: &String| Share { hits: self.anomalies.get(name).map_or(0, Vec::len) as u32, runs };
        // Expected anomalies come first, then the most frequent.
        let mut names: Vec<&String> = self.anomalies.keys().chain(expected).collect();
        let place = |name: &String| expected.iter().position(|expected| expected == name);
        names.sort_by_key(|name| (place(name).is_none(), Reverse(share(name).hits), place(name), *name));
        names.dedup();
        let mut out = String::new();
        for (place, name) in names.iter().enumerate() {
            let share = share(name);
            let when =
                self.anomalies.get(*name).and_then(|times| median(times.iter().copied().flatten().collect()));
            let when = when.map_or_else(String::new, |s| format!(", after {s:.1} s (median)"));
            out += &match place {
                0 => format!("{share} runs fail with `{name}`; {}{when}\n", share.in_words()),
                _ => format!("   {share} with `{name}`{when}\n"),
            };
        }
        if names.is_empty() {
            let share = Share { hits: self.failed, runs };
            out += &format!("{share} runs fail; {}\n", share.in_words());
        }
        for ((name, line), &hits) in &self.other_causes {
            out += &format!("   {} with `{name}` for another cause: {line}\n", Share { hits, runs });
        }
        if self.undecided > 0 {
            out += &format!(
                "   {} undecided, not counted above; `ordeal show` prints the reason\n",
                self.undecided
            );
        }
        if let Some(why) = self.not_run.first() {
            out += &format!("   {} could not be carried out: {why}\n", self.not_run.len());
        }
        out + &left_out_text(&self.left_out)
    }

    pub fn exit(&self) -> Exit {
        let share = Share { hits: self.failed, runs: self.runs };
        match (self.failed, self.runs + self.undecided) {
            (0, 0) if !self.not_run.is_empty() => Exit::Harness,
            (0, _) if share.is_representative(self.undecided + self.not_run.len() as u32) => Exit::Valid,
            (0, _) => Exit::Undecided,
            _ => Exit::Violation,
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Finding, Judgement};

    use super::*;

    #[test]
    fn undecided_runs_are_not_passes() {
        let mut counts = Counts::default();
        for (verdict, exit) in [
            (Verdict::Unknown, Exit::Undecided),
            (Verdict::Valid, Exit::Valid),
            (Verdict::Vacuous, Exit::Undecided),
        ] {
            let judgement = Judgement::of(vec![Finding::new("check", verdict, "")]);
            counts.add(&RunOutcome { judgement, anomalies: Vec::new(), cut_short: None }, Path::new(""));
            assert_eq!(counts.exit(), exit);
        }
        let text = counts.text();
        assert!(text.starts_with("0 of 1 runs fail; below 95 %") && text.contains("2 undecided"), "{text}");
    }
}
