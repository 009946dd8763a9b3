//! `ordeal shrink`: reduces a run with a violation to the smallest plan that still fails.
//!
//! [`ordeal_campaign::Shrinker`] decides what to try; this module carries out the runs and records them.
//!
//! The directory of the search becomes the run directory of the result. Its folder `shrink/` has the outcomes of all
//! runs, so an interrupted search can continue.

mod journal;
mod result;
mod sentence;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;
use ordeal_campaign::{Candidate, Decided, Moment, Next as Proposed, Outcome, Settings, Shrinker, Trial};

use self::journal::{Begun, Journal};
use crate::args::ShrinkArgs;
use crate::exit::{Exit, eprint, print, usage};
use crate::runs::{self, Campaign, Confirmed, Job, Next, Ran, Source, carry_out, why_not_run};
use crate::terminal::argument;
use crate::{index, stamp};

/// Number of fresh runs that measure the result.
const MEASURED: u32 = 10;
/// The search ends after this many consecutive aborted runs.
const BROKEN: u32 = 3;
/// The least part of the time that is reserved for measuring.
const FOR_MEASURING: f64 = 0.2;

pub(crate) fn main(args: &ShrinkArgs) -> anyhow::Result<Exit> {
    let (found, interrupted) = shrink(args)?;
    print(&found.text);
    Ok(if found.fails && !interrupted { Exit::Valid } else { Exit::Undecided })
}

/// Shrinks a run. Also returns whether it was interrupted.
pub(super) fn shrink(args: &ShrinkArgs) -> anyhow::Result<(result::Found, bool)> {
    let source = Source::read(&args.dir)?;
    let begun = begin(args, &source)?;
    let dir = args.out.clone().unwrap_or_else(|| Path::new("results/shrink").join(stamp::now()));
    let journal = Journal::open(&dir, &begun)?;
    eprint(&format!("ordeal: shrinking {} in {}", args.dir.display(), dir.display()));
    let settings = Settings { bound: args.failure_rate, measured: MEASURED };
    let jobs = args.jobs.map_or_else(runs::cores, usize::from);
    let mut search = Search {
        shrinker: Shrinker::new(begun.plan.clone(), begun.seen, settings),
        journal,
        dir: dir.clone(),
        anomaly: begun.anomaly.clone(),
        speed: begun.plan.speed(),
        trials: HashMap::new(),
        again: Vec::new(),
        broken: 0,
        failing: HashMap::new(),
        began: Instant::now(),
        budget: args.budget,
        rounds: f64::from(MEASURED) / jobs as f64,
        run_time: Duration::ZERO,
        runs: 0,
    };
    let changes: String =
        args.run.iter().map(|word| format!(" {}", ordeal_report::shell_word(word))).collect();
    let dashes = if changes.is_empty() { "" } else { " --" };
    let again = format!(
        "`ordeal shrink {} --out {}{dashes}{changes}` continues",
        argument(&args.dir),
        argument(&dir)
    );
    let interrupted =
        carry_out(&mut search, args.jobs).with_context(|| format!("the search stopped, and {again}"))?;
    let confirmed = (search.speed > 1 && !interrupted).then(|| search.confirm(args.jobs)).transpose()?;
    let interrupted = interrupted || confirmed.as_ref().is_some_and(|confirmed| confirmed.interrupted);
    let found = result::write(&search, confirmed.as_ref(), &args.dir)?;
    match args.out {
        None => index::update_above(&dir),
        Some(_) => index::update_around(&dir),
    }
    if interrupted {
        eprint(&format!("ordeal: interrupted; {again}"));
    }
    Ok((found, interrupted))
}

/// The plan to shrink, and the anomaly that must remain.
fn begin(args: &ShrinkArgs, source: &Source) -> anyhow::Result<Begun> {
    let at = argument(&args.dir);
    let Some(ran) = &source.ran else {
        return usage(format!(
            "{at} has no verdict, so the anomaly to reproduce is unknown: check it with `ordeal check`, or run the plan first"
        ));
    };
    let run = source.file.parent().unwrap_or(Path::new("."));
    let seen = ran.detections(run);
    let end = Moment { ms: source.plan.duration_ms, writes: 0 };
    let complete = |anomaly: &String| seen.get(anomaly).map_or(end, |seen| seen.load);
    // The earliest anomaly allows the shortest runs.
    let Some(first) = ran.anomalies.iter().min_by_key(|anomaly| complete(anomaly)) else {
        return usage(format!(
            "{at} has no violation to reproduce; `ordeal repeat {at}` shows whether its plan ever fails"
        ));
    };
    let anomaly = args.anomaly.as_ref().unwrap_or(first).clone();
    if !ran.anomalies.contains(&anomaly) {
        return usage(format!("{at} has no `{anomaly}`; it has: {}", ran.anomalies.join(", ")));
    }
    let seen = complete(&anomaly);
    let (.., mut plan) = source.repeated(&args.run, args.speed)?;
    if plan.speed() > 1 && ordeal_judge::is_time_bound(&anomaly) {
        eprint(&format!("ordeal: `{anomaly}` is about time, so all runs have the normal speed"));
        plan.set_speed(1);
    }
    Ok(Begun { plan, anomaly, seen })
}

/// A search in progress.
struct Search {
    shrinker: Shrinker,
    journal: Journal,
    dir: PathBuf,
    anomaly: String,
    speed: u32,
    /// The runs in progress, by number.
    trials: HashMap<u64, (Trial, Instant)>,
    /// Trials to repeat, because their runs were aborted.
    again: Vec<Trial>,
    /// Consecutive aborted runs.
    broken: u32,
    /// For each candidate that still matters, the directory of a failing run.
    failing: HashMap<String, PathBuf>,
    began: Instant,
    budget: Duration,
    /// Rounds of parallel runs that measure the result.
    rounds: f64,
    /// The average duration of the last runs.
    run_time: Duration,
    runs: u32,
}

impl Search {
    fn is_over(&self) -> bool {
        self.began.elapsed() >= self.budget
    }

    /// Repeats the smallest plan at normal speed.
    fn confirm(&mut self, jobs: Option<u16>) -> anyhow::Result<Confirmed> {
        self.say("repeating the result at normal speed");
        let prefix = self.journal.place(self.runs + 1);
        let plan = prefix.with_extension("json");
        std::fs::write(&plan, self.shrinker.best().candidate.plan.to_json())
            .with_context(|| plan.display().to_string())?;
        runs::confirm(&plan, &self.anomaly, &prefix, jobs)
    }

    /// Whether the remaining time is needed to measure the result.
    fn must_measure(&self) -> bool {
        let least = self.budget.mul_f64(FOR_MEASURING);
        // Without a smaller plan, there is less to measure.
        let found = self.shrinker.steps().len() > 1;
        let needed = if found { self.run_time.mul_f64(self.rounds).max(least) } else { least };
        self.began.elapsed() + needed.min(self.budget / 2) >= self.budget
    }

    fn say(&self, what: &str) {
        eprint(&format!("{:>5} s  {what}", self.began.elapsed().as_secs()));
    }

    fn take(&mut self, trial: &Trial, outcome: Outcome) {
        let measures = trial.reduction.is_none();
        let decided = self.shrinker.ended(trial.number, outcome);
        if let Some(decided) = decided {
            self.decided(&decided, measures, &trial.candidate);
        }
    }

    fn decided(&mut self, decided: &Decided, measures: bool, candidate: &Candidate) {
        let Decided { reduction, taken, tally } = decided;
        let share = tally.share();
        self.say(&match (measures, taken) {
            (true, true) => format!("measured: {share} runs fail"),
            (true, false) => {
                format!("measured: only {share} runs fail; undone: {reduction}")
            }
            (false, true) => format!("smaller: {reduction} ({share} runs fail)"),
            (false, false) => format!("rejected: {reduction} ({share} runs fail)"),
        });
        if *taken {
            let steps = self.shrinker.steps().iter();
            let matter: Vec<String> = steps.flat_map(|step| places(&step.candidate)).collect();
            self.failing.retain(|key, run| {
                let matters = matter.contains(key);
                if !matters {
                    runs::discard(run);
                }
                matters
            });
        } else if !measures && let Some(run) = self.failing.remove(&candidate.key()) {
            runs::discard(&run);
        }
    }
}

/// The keys in `failing` for runs of a candidate: first a complete run that measured it, then one of the search.
fn places(candidate: &Candidate) -> [String; 2] {
    let measured = Candidate { whole: true, ..candidate.clone() };
    [format!("measured {}", measured.key()), candidate.key()]
}

fn place(trial: &Trial) -> String {
    let [measured, tried] = places(&trial.candidate);
    if trial.reduction.is_none() { measured } else { tried }
}

impl Campaign for Search {
    type Id = u64;

    fn next(&mut self) -> anyhow::Result<Next<u64>> {
        if !self.shrinker.is_measuring() && self.must_measure() {
            self.say("time is running out; measuring the smallest plan so far");
            self.shrinker.finish();
        }
        loop {
            let again = self.again.pop().filter(|trial| self.shrinker.is_wanted(trial.number));
            let next =
                again.map_or_else(|| self.shrinker.next_trial(), |trial| Proposed::Run(Box::new(trial)));
            let trial = match next {
                Proposed::Run(trial) if !self.is_over() => *trial,
                Proposed::Wait => return Ok(Next::Wait),
                _ => return Ok(Next::Done),
            };
            let measures = trial.reduction.is_none();
            if let Some(outcome) = self.journal.known(&trial.candidate).filter(|_| !measures) {
                self.take(&trial, outcome);
                continue;
            }
            self.runs += 1;
            let out = self.journal.place(self.runs);
            let plan = out.with_extension("json");
            std::fs::write(&plan, trial.candidate.plan.to_json())
                .with_context(|| plan.display().to_string())?;
            let mut arguments = vec!["--plan".into(), plan.into_os_string()];
            arguments.push(format!("--stop-at-violation={}", self.anomaly).into());
            // The failing run that is saved with the result must be complete.
            if !measures || self.failing.contains_key(&place(&trial)) {
                let skip = if trial.candidate.whole { "found" } else { "always" };
                arguments.extend(["--skip-final-reads".into(), skip.into()]);
            }
            let id = trial.number;
            self.trials.insert(id, (trial, Instant::now()));
            return Ok(Next::Run(Job { id, arguments, out }));
        }
    }

    fn speed(&self, _id: &u64) -> Option<u32> {
        Some(self.speed)
    }

    fn ended(&mut self, id: u64, out: &Path, interrupted: bool) -> anyhow::Result<()> {
        let Some((trial, began)) = self.trials.remove(&id) else { return Ok(()) };
        let measures = trial.reduction.is_none();
        let outcome = match Ran::read(out) {
            Some(ran) if ran.anomalies.contains(&self.anomaly) => {
                let seen = ran.detections(out);
                let end = Moment { ms: trial.candidate.plan.duration_ms, writes: 0 };
                Outcome::Failed(seen.get(&self.anomaly).map_or(end, |seen| seen.load))
            }
            _ if interrupted => {
                runs::discard(out);
                return Ok(());
            }
            Some(_) => Outcome::Held,
            None if out.exists() || measures => {
                // A failure of the machine, not of the plan.
                let why = why_not_run(out);
                runs::discard(out);
                self.broken += 1;
                anyhow::ensure!(self.broken < BROKEN, "{BROKEN} consecutive runs were aborted: {why}");
                self.again.push(trial);
                return Ok(());
            }
            None => Outcome::Impossible,
        };
        self.broken = 0;
        self.run_time = (self.run_time + began.elapsed()) / if self.run_time.is_zero() { 1 } else { 2 };
        let key = place(&trial);
        match outcome {
            Outcome::Failed(_) if !self.failing.contains_key(&key) => {
                let _ = std::fs::remove_file(runs::log(out));
                self.failing.insert(key, out.to_owned());
            }
            _ => runs::discard(out),
        }
        if !measures && outcome != Outcome::Impossible {
            self.journal.add(&trial.candidate, outcome)?;
        }
        self.take(&trial, outcome);
        Ok(())
    }

    fn is_wanted(&self, id: &u64) -> bool {
        !self.is_over() && self.shrinker.is_wanted(*id)
    }
}
