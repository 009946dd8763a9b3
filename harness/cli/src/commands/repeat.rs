//! `ordeal repeat`: measures how often a plan fails.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::Context;
use ordeal_campaign::{Share, median};
use ordeal_core::Verdict;
use ordeal_report::plain;

use crate::args::RepeatArgs;
use crate::exit::{Exit, UsageError, eprint, print};
use crate::progress::Counted;
use crate::runs::{self, Campaign, Job, Next, Ran, Source, carry_out, why_not_run};
use crate::{index, stamp};

pub(crate) fn main(args: &RepeatArgs) -> anyhow::Result<Exit> {
    let source = Source::read(&args.source)?;
    let anomalies = source.anomalies(args.anomaly.as_ref());
    let (mut arguments, run, plan) = source.repeated(&args.run, args.speed)?;
    if let Some(anomaly) =
        anomalies.iter().find(|anomaly| plan.speed() > 1 && ordeal_judge::is_time_bound(anomaly))
    {
        eprint(&format!("ordeal: `{anomaly}` is about time, so faster runs that show it are undecided"));
    }
    if run.stop_at_violation.is_none() && !anomalies.is_empty() {
        arguments.push(format!("--stop-at-violation={}", anomalies.join(",")).into());
    }
    let dir = args.out.clone().unwrap_or_else(|| Path::new("results/repeat").join(stamp::now()));
    let parent = dir.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(parent).with_context(|| parent.display().to_string())?;
    std::fs::create_dir(&dir).map_err(|e| UsageError(format!("{}: {e}", dir.display())))?;
    eprint(&format!("ordeal: {} runs of {}, in {}", args.runs, source.file.display(), dir.display()));
    let progress = Counted::start(args.runs as usize);
    let mut repeat = Repeat {
        arguments,
        speed: plan.speed(),
        dir: dir.clone(),
        runs: args.runs,
        begun: 0,
        counts: Counts::default(),
        progress,
    };
    let interrupted = carry_out(&mut repeat, args.jobs);
    repeat.progress.finish();
    interrupted?;
    match args.out {
        None => index::update_above(&dir),
        Some(_) => index::update_around(&dir),
    }
    let counts = repeat.counts;
    print(&plain(&counts.text(&anomalies)));
    Ok(counts.exit())
}

struct Repeat {
    arguments: Vec<OsString>,
    speed: u32,
    dir: PathBuf,
    runs: u32,
    begun: u32,
    counts: Counts,
    progress: Counted,
}

impl Campaign for Repeat {
    type Id = u32;

    fn next(&mut self) -> anyhow::Result<Next<u32>> {
        // Stop if most runs cannot be carried out.
        if self.begun == self.runs
            || self.counts.not_run.len() as u32 > self.counts.runs + self.counts.undecided
        {
            return Ok(Next::Done);
        }
        self.begun += 1;
        let out = self.dir.join(format!("{}", self.begun));
        Ok(Next::Run(Job { id: self.begun, arguments: self.arguments.clone(), out }))
    }

    fn speed(&self, _id: &u32) -> Option<u32> {
        Some(self.speed)
    }

    fn ended(&mut self, id: u32, out: &Path, _interrupted: bool) -> anyhow::Result<()> {
        let outcome = self.counts.add(Ran::read(out), out);
        self.progress.say(&format!("run {id}: {outcome}"));
        self.progress.advance();
        // With a verdict, the output is not needed.
        if out.join("verdict.json").exists() {
            let _ = std::fs::remove_file(runs::log(out));
        }
        Ok(())
    }
}

/// The outcomes of the runs.
#[derive(Default)]
struct Counts {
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
    /// Counts a run, and returns its outcome in words.
    fn add(&mut self, ran: Option<Ran>, out: &Path) -> String {
        let Some(ran) = ran else {
            self.not_run.push(why_not_run(out));
            return format!("not carried out: {}", why_not_run(out));
        };
        let verdict = ran.judgement.verdict;
        if matches!(verdict, Verdict::Unknown | Verdict::Vacuous) {
            self.undecided += 1;
            return ran.cut_short.unwrap_or_else(|| verdict.as_str().to_owned());
        }
        self.runs += 1;
        self.failed += u32::from(verdict == Verdict::Invalid);
        let seen = ran.detections(out);
        for name in &ran.anomalies {
            let after_s = seen.get(name).map(|seen| seen.after_s);
            self.anomalies.entry(name.clone()).or_default().push(after_s);
        }
        match ran.anomalies.is_empty() {
            true => verdict.as_str().to_owned(),
            false => ran.anomalies.join(", "),
        }
    }

    fn text(&self, expected: &[String]) -> String {
        let runs = self.runs;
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
        if self.undecided > 0 {
            out += &format!(
                "   {} undecided, not counted above; `ordeal show` prints the reason\n",
                self.undecided
            );
        }
        if let Some(why) = self.not_run.first() {
            out += &format!("   {} could not be carried out: {why}\n", self.not_run.len());
        }
        out
    }

    fn exit(&self) -> Exit {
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
            counts.add(Some(Ran { judgement, anomalies: Vec::new(), cut_short: None }), Path::new(""));
            assert_eq!(counts.exit(), exit);
        }
        let text = counts.text(&[]);
        assert!(text.starts_with("0 of 1 runs fail; below 95 %") && text.contains("2 undecided"), "{text}");
    }
}
