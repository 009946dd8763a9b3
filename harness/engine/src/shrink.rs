//! Reduces a run with a violation to the smallest plan that still fails.
//!
//! [`ordeal_campaign::Shrinker`] decides what to try; this module makes the runs and records them.
//!
//! Its directory becomes the run directory of the result. Its folder `shrink/` has the outcomes of all
//! runs, so that it can continue after an interruption.

mod clues;
pub mod confirm;
mod outcomes;
mod result;
mod sentence;
mod trials;

use std::path::{Path, PathBuf};

use ordeal_campaign::{Clues, Moment, Settings, Shrinker};
use ordeal_core::{Plan, Symptom};
use ordeal_nemesis::Registry;
use ordeal_report::count;

pub use self::outcomes::KIND;
use self::outcomes::Origin;
pub use self::result::Smallest;
use self::result::{Finished, MEASURING_RUNS};
use self::trials::Trials;
use crate::campaign::report::Report;
use crate::campaign::tested::Subject;
use crate::campaign::{Campaign, Options};
use crate::error::{Result, usage};
use crate::event::{Event, Events};
use crate::exit::{Conclusion, Exit};
use crate::files::outcome::RunOutcome;
use crate::files::source::Source;
use crate::pool::Engine;
use crate::pool::limits::cores;
use crate::pool::run_backend::RunCommand;
use crate::pool::stage::Completion;
use crate::quote::argument;

#[derive(Clone, Debug)]
pub struct ShrinkRequest {
    /// The directory of a run with a violation.
    pub run: PathBuf,
    pub changes: RunCommand,
    /// The anomaly that must remain; `None`: the earliest.
    pub anomaly: Option<String>,
    /// The share of runs in which a smaller plan must fail.
    pub failure_rate: f64,
    pub options: Options,
}

struct Start {
    plan: Plan,
    original: RunOutcome,
    /// What must remain.
    symptom: Symptom,
    /// When it was complete.
    seen: Moment,
    clues: Clues,
}

pub fn shrink(engine: &Engine, request: &ShrinkRequest) -> Result<(Smallest, Conclusion)> {
    shrink_symptom(engine, request, None)
}

/// `fatal_line`: the one that must remain, if the anomaly has several; `None`: its first.
pub fn shrink_symptom(
    engine: &Engine,
    request: &ShrinkRequest,
    fatal_line: Option<String>,
) -> Result<(Smallest, Conclusion)> {
    let events = &engine.events;
    let source = Source::read(&request.run, events)?;
    let Start { plan, original, mut symptom, seen, clues } = begin(&source, request, events)?;
    symptom.fatal_line = fatal_line.or(symptom.fatal_line);
    let speed = plan.speed();
    let mut subject = Box::new(Subject::of(source.request(&request.changes.request), &engine.program));
    subject.settings.insert("--speed".to_owned(), speed.to_string());
    let (mut campaign, earlier) =
        Campaign::open(engine, &request.options, Origin::new(&plan, &symptom)?, subject)?;
    campaign.save()?;
    events.send(Event::ShrinkBegan { run: &request.run, dir: &campaign.dir });
    let shrinker = Shrinker::with(
        plan,
        seen,
        clues,
        Settings { bound: request.failure_rate, measured: MEASURING_RUNS },
        Registry::BUILT_IN,
    );
    let jobs = engine.jobs.map_or_else(cores, usize::from);
    let mut trials = Trials::new(campaign, earlier, shrinker, original, symptom, jobs);
    let mut completion = engine.execute(&mut trials)?;
    let mut confirmed = None;
    if completion == Completion::Finished {
        trials.shrinker.settle_for_confirmed();
        if speed > 1 {
            completion = confirmed.insert(trials.confirm(engine)?).completion;
        }
    }
    let confirmed = confirmed.as_ref();
    let finished = Finished {
        shrinker: &trials.shrinker,
        original: &request.run,
        dir: &trials.campaign.dir,
        anomaly: &trials.symptom.anomaly,
        failing: confirmed.and_then(|confirmed| confirmed.run.as_ref()).or(trials.best_run()),
        confirmed,
        completion,
    };
    let smallest = result::write(&finished, events)?;
    trials.tidy();
    let report = report(&trials, &smallest);
    let conclusion = trials.campaign.finish(Ok(completion), |_, _| report)?;
    Ok((smallest, conclusion))
}

fn report(trials: &Trials, smallest: &Smallest) -> Report {
    let exit = if smallest.is_confirmed { Exit::Valid } else { Exit::Undecided };
    let mut report = Report::new(count(trials.tried, "run"), smallest.text.clone(), exit);
    report.findings = trials.other_failures.findings("run", &trials.campaign.dir);
    for finding in &mut report.findings {
        finding.section.title.insert_str(0, "Also found ");
        // The exit code only says whether the result is confirmed.
        finding.signatures.clear();
    }
    report
}

/// The plan to shrink, and the anomaly that must remain.
fn begin(source: &Source, request: &ShrinkRequest, events: &Events) -> Result<Start> {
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
    let mut clues = clues::read(run, outcome, &anomaly, &plan).unwrap_or_default();
    clues.is_about_time = source.is_time_bound(&anomaly);
    Ok(Start { plan, original: outcome.clone(), symptom: outcome.symptom(&anomaly), seen, clues })
}

#[cfg(test)]
mod tests;
