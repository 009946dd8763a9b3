//! Reduces a run with a violation to the smallest plan that still fails.
//!
//! [`ordeal_campaign::Shrinker`] decides what to try; this module carries out the runs and records them.
//!
//! The directory of the search becomes the run directory of the result. Its folder `shrink/` has the outcomes of all
//! runs, so an interrupted search can continue.

mod outcomes;
mod result;
mod sentence;

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::internal::Symptom;
use ordeal_campaign::{Candidate, Moment, Next, Outcome, Settings, Shrinker, Trial};
use ordeal_judge::SkipFinalReads;

use self::outcomes::{Begun, Outcomes};
pub use self::result::Smallest;
use self::result::{Finished, MEASURING_RUNS};
use crate::budget::Budget;
use crate::confirm::{Confirmed, confirm};
use crate::error::{Context, Error, Result, usage};
use crate::event::{Event, Events};
use crate::index;
use crate::limits::cores;
use crate::outcome::{discard, log, why_not_run};
use crate::quote::argument;
use crate::runs::{Campaign, Ended, Engine, Job, RunCommand};
use crate::source::Source;
use crate::tested::{Compare, Subject};

/// The search ends after this many consecutive aborted runs.
const ABORTED_MAX: u32 = 3;
/// The least part of the time that is reserved for measuring.
const FOR_MEASURING: f64 = 0.2;

#[derive(Clone, Debug)]
pub struct ShrinkRequest {
    /// The directory of a run with a violation.
    pub run: PathBuf,
    pub changes: RunCommand,
    /// The anomaly that must remain; `None`: the earliest.
    pub anomaly: Option<String>,
    /// The share of runs in which a smaller plan must fail.
    pub failure_rate: f64,
    pub budget: Duration,
    pub out: Option<PathBuf>,
}

pub fn shrink(engine: &Engine, request: &ShrinkRequest) -> Result<Smallest> {
    shrink_symptom(engine, request, None)
}

/// `fatal_line`: the one that must remain, if the anomaly has several; `None`: its first.
pub(crate) fn shrink_symptom(
    engine: &Engine,
    request: &ShrinkRequest,
    fatal_line: Option<String>,
) -> Result<Smallest> {
    let events = &engine.events;
    let source = Source::read(&request.run, events)?;
    let mut begun = begin(&source, request, events)?;
    begun.symptom.fatal_line = fatal_line.or(begun.symptom.fatal_line);
    let dir = index::campaign_dir(request.out.as_deref(), "shrink");
    let subject = Subject {
        requests: vec![source.request(&request.changes.request)],
        settings: BTreeMap::from([("--speed".to_owned(), begun.plan.speed().to_string())]),
        program: engine.program.clone(),
        compare: Compare::All,
    };
    let outcomes = Outcomes::open(&dir, &begun, subject)?;
    events.send(Event::ShrinkBegan { run: &request.run, dir: &dir });
    let speed = begun.plan.speed();
    let settings = Settings { bound: request.failure_rate, measured: MEASURING_RUNS };
    let jobs = engine.jobs.map_or_else(cores, usize::from);
    let mut search = Search {
        shrinker: Shrinker::new(begun.plan, begun.seen, settings),
        outcomes,
        events,
        symptom: begun.symptom,
        again: Vec::new(),
        aborted: 0,
        failing: HashMap::new(),
        budget: Budget::start(request.budget, Duration::ZERO),
        rounds: f64::from(MEASURING_RUNS) / jobs as f64,
        run_time: Duration::ZERO,
        runs: 0,
    };
    let changes: String =
        request.changes.words.iter().map(|word| format!(" {}", ordeal_report::shell_word(word))).collect();
    let dashes = if changes.is_empty() { "" } else { " --" };
    let again = format!(
        "`ordeal shrink {} --out {}{dashes}{changes}` continues",
        argument(&request.run),
        argument(&dir)
    );
    let interrupted = match engine.carry_out(&mut search) {
        Err(error @ Error::Changed(_)) => return Err(error),
        ended => ended.context(format!("the search stopped, and {again}"))?,
    };
    let confirmed = (speed > 1 && !interrupted).then(|| search.confirm(engine)).transpose()?;
    let interrupted = interrupted || confirmed.as_ref().is_some_and(|confirmed| confirmed.interrupted);
    let Search { shrinker, symptom: Symptom { anomaly, .. }, failing, .. } = &search;
    let confirmed = confirmed.as_ref();
    let of_search = places(&shrinker.best().candidate).iter().find_map(|key| failing.get(key));
    let failing = confirmed.and_then(|confirmed| confirmed.run.as_ref()).or(of_search);
    let finished =
        Finished { shrinker, original: &request.run, dir: &dir, anomaly, failing, confirmed, interrupted };
    let mut smallest = result::write(&finished, events)?;
    smallest.text += &search.outcomes.watch.tested.doubts();
    search.outcomes.tidy();
    index::update_after(request.out.as_deref(), &dir, events);
    if interrupted {
        events.send(Event::ShrinkInterrupted(&again));
    }
    Ok(smallest)
}

/// The plan to shrink, and the anomaly that must remain.
fn begin(source: &Source, request: &ShrinkRequest, events: &Events) -> Result<Begun> {
    let at = argument(&request.run);
    let Some(outcome) = &source.outcome else {
        return usage(format!(
            "{at} has no verdict, so the anomaly to reproduce is unknown: check it with `ordeal check`, or run the plan first"
        ));
    };
    let run = source.file.parent().unwrap_or(Path::new("."));
    let seen = outcome.detections(run);
    let end = Moment { ms: source.plan.duration_ms, writes: 0 };
    let complete = |anomaly: &String| seen.get(anomaly).map_or(end, |seen| seen.load);
    // The earliest anomaly allows the shortest runs.
    let Some(first) = outcome.anomalies.iter().min_by_key(|anomaly| complete(anomaly)) else {
        return usage(format!(
            "{at} has no violation to reproduce; `ordeal repeat {at}` shows whether its plan ever fails"
        ));
    };
    let anomaly = request.anomaly.as_ref().unwrap_or(first).clone();
    if !outcome.anomalies.contains(&anomaly) {
        return usage(format!("{at} has no `{anomaly}`; it has: {}", outcome.anomalies.join(", ")));
    }
    let seen = complete(&anomaly);
    let mut plan = source.changed(&request.changes.request, events)?;
    if plan.speed() > 1 && source.is_time_bound(&anomaly) {
        events.send(Event::ShrinkSlowed(&anomaly));
        plan.set_speed(1);
    }
    Ok(Begun { plan, symptom: outcome.symptom(&anomaly), seen })
}

/// A search in progress.
struct Search<'a> {
    shrinker: Shrinker,
    outcomes: Outcomes,
    events: &'a Events,
    symptom: Symptom,
    /// Trials to repeat, because their runs were aborted.
    again: Vec<Trial>,
    /// Consecutive aborted runs.
    aborted: u32,
    /// For each candidate that still matters, the directory of a failing run.
    failing: HashMap<String, PathBuf>,
    budget: Budget,
    /// Rounds of parallel runs that measure the result.
    rounds: f64,
    /// The average duration of the last runs.
    run_time: Duration,
    runs: u32,
}

impl Search<'_> {
    /// Repeats the smallest plan at normal speed.
    fn confirm(&self, engine: &Engine) -> Result<Confirmed> {
        self.events.send(Event::Confirming { after_s: self.budget.used_s(), anomaly: None });
        let plan = self.shrinker.best().candidate.plan.clone();
        confirm(engine, plan, &self.symptom, &self.outcomes.place(self.runs + 1))
    }

    /// Whether the remaining time is needed to measure the result.
    fn must_measure(&self) -> bool {
        let least = self.budget.total.mul_f64(FOR_MEASURING);
        // Without a smaller plan, there is less to measure.
        let found = self.shrinker.steps().len() > 1;
        let needed = if found { self.run_time.mul_f64(self.rounds).max(least) } else { least };
        self.budget.left() <= needed.min(self.budget.total / 2)
    }

    fn take(&mut self, trial: &Trial, outcome: Outcome) {
        let measures = trial.reduction.is_none();
        let Some(decided) = &self.shrinker.ended(trial.number, outcome) else { return };
        self.events.send(Event::ShrinkDecided {
            after_s: self.budget.used_s(),
            decided,
            is_measurement: measures,
        });
        if decided.taken {
            let steps = self.shrinker.steps().iter();
            let matter: Vec<String> = steps.flat_map(|step| places(&step.candidate)).collect();
            self.failing.retain(|key, run| {
                let matters = matter.contains(key);
                if !matters {
                    discard(run);
                }
                matters
            });
        } else if !measures && let Some(run) = self.failing.remove(&trial.candidate.key()) {
            discard(&run);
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

impl Campaign for Search<'_> {
    type Id = Trial;

    fn next(&mut self) -> Result<Option<Job<Trial>>> {
        if !self.shrinker.is_measuring() && self.must_measure() {
            self.events.send(Event::ShrinkOutOfTime { after_s: self.budget.used_s() });
            self.shrinker.finish();
        }
        loop {
            let again = self.again.pop().filter(|trial| self.shrinker.is_wanted(trial.number));
            let next = again.map_or_else(|| self.shrinker.next_trial(), |trial| Next::Run(Box::new(trial)));
            let trial = match next {
                Next::Run(trial) if !self.budget.left().is_zero() => *trial,
                _ => return Ok(None),
            };
            let measures = trial.reduction.is_none();
            if let Some(outcome) = self.outcomes.known(&trial.candidate).filter(|_| !measures) {
                self.take(&trial, outcome);
                continue;
            }
            self.runs += 1;
            // The failing run that is saved with the result must be complete.
            let skip = match trial.candidate.whole {
                _ if measures && !self.failing.contains_key(&place(&trial)) => SkipFinalReads::Never,
                true => SkipFinalReads::AfterViolation,
                false => SkipFinalReads::Always,
            };
            let plan = trial.candidate.plan.clone();
            let job = Job::of_plan(trial, &plan, self.outcomes.place(self.runs))?;
            return Ok(Some(job.stop_at(&[&*self.symptom.anomaly], skip)));
        }
    }

    fn ended(&mut self, trial: Trial, Ended { out, outcome, took, interrupted }: Ended<'_>) -> Result<()> {
        self.outcomes.watch.check()?;
        let measures = trial.reduction.is_none();
        let outcome = match outcome {
            Some(outcome) if outcome.shows(&self.symptom) => {
                let seen = outcome.detections(out);
                let end = Moment { ms: trial.candidate.plan.duration_ms, writes: 0 };
                Outcome::Failed(seen.get(&self.symptom.anomaly).map_or(end, |seen| seen.load))
            }
            _ if interrupted => {
                discard(out);
                return Ok(());
            }
            Some(_) => Outcome::Held,
            None if out.exists() || measures => {
                // A failure of the machine, not of the plan.
                let why = why_not_run(out);
                discard(out);
                self.aborted += 1;
                if self.aborted >= ABORTED_MAX {
                    return Err(Error::Aborted(format!(
                        "{ABORTED_MAX} consecutive runs were aborted: {why}"
                    )));
                }
                self.again.push(trial);
                return Ok(());
            }
            None => Outcome::Impossible,
        };
        self.aborted = 0;
        self.run_time = (self.run_time + took) / if self.run_time.is_zero() { 1 } else { 2 };
        let key = place(&trial);
        match outcome {
            Outcome::Failed(_) if !self.failing.contains_key(&key) => {
                let _ = std::fs::remove_file(log(out));
                self.failing.insert(key, out.to_owned());
            }
            _ => discard(out),
        }
        if !measures && outcome != Outcome::Impossible {
            self.outcomes.add(&trial.candidate, outcome)?;
        }
        self.take(&trial, outcome);
        Ok(())
    }

    fn is_wanted(&self, trial: &Trial) -> bool {
        !self.budget.left().is_zero() && self.shrinker.is_wanted(trial.number)
    }
}
