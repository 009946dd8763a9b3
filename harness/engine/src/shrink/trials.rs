//! Runs the plans that the shrinker proposes, and keeps the failing runs that matter.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::{Candidate, Moment, Next, Outcome, Shrinker, Trial};
use ordeal_core::Symptom;
use ordeal_judge::SkipFinalReads;

use super::outcomes::{Entry, Origin, Recalled, SHRINK_FOLDER};
use super::result::MEASURING_RUNS;
use crate::campaign::Campaign;
use crate::campaign::groups::Groups;
use crate::error::{Context, Result};
use crate::event::Event;
use crate::files::folder;
use crate::files::outcome::{RunOutcome, discard, discard_output, why_not_run};
use crate::pool::Engine;
use crate::pool::run_backend::{Run, failures};
use crate::pool::stage::{Directive, Ended, Job, Stage};
use crate::shrink::confirm::{Confirmed, confirm};

/// The least part of the time that is reserved for measuring.
const FOR_MEASURING: f64 = 0.2;

/// After this part of the time, a confirmed plan matters more than a smaller one.
const HURRY_AFTER: f64 = 0.3;
/// How long runs may wait for their final reads after the end of the budget.
const OVERTIME: Duration = Duration::from_secs(10);

pub(super) struct Trials {
    pub(super) campaign: Campaign<Origin>,
    pub(super) shrinker: Shrinker,
    /// What must remain.
    pub(super) symptom: Symptom,
    /// The runs that have failed in a way in which the original run has not.
    pub(super) other_failures: Groups,
    /// How many runs have ended, with those before an interruption.
    pub(super) tried: u64,
    original: RunOutcome,
    recalled: Recalled,
    /// Trials to repeat, because their runs were aborted.
    aborted: Vec<Trial>,
    /// For each candidate that still matters, the directory of a failing run.
    failing: HashMap<String, PathBuf>,
    /// The number of the last trial that was to give the result a complete run.
    complete_trial: Option<u64>,
    /// Rounds of parallel runs that measure the result.
    rounds: f64,
    /// The average duration of the last runs.
    run_time: Duration,
    /// The highest number of a run, also of earlier processes.
    last_number: u64,
}

impl Trials {
    pub(super) fn new(
        campaign: Campaign<Origin>,
        earlier: Vec<Entry>,
        shrinker: Shrinker,
        original: RunOutcome,
        symptom: Symptom,
        jobs: usize,
    ) -> Self {
        let runs = campaign.dir.join(SHRINK_FOLDER);
        let numbers = folder::numbers(&runs).filter(|number| u32::try_from(*number).is_ok());
        Trials {
            campaign,
            shrinker,
            symptom,
            other_failures: Groups::default(),
            tried: earlier.len() as u64,
            original,
            recalled: Recalled::new(earlier),
            aborted: Vec::new(),
            failing: HashMap::new(),
            complete_trial: None,
            rounds: f64::from(MEASURING_RUNS) / jobs as f64,
            run_time: Duration::ZERO,
            last_number: numbers.max().unwrap_or(0),
        }
    }

    /// Repeats the smallest plan at normal speed.
    pub(super) fn confirm(&mut self, engine: &Engine) -> Result<Confirmed> {
        self.campaign.announce("repeating the result at normal speed");
        let prefix = self.next_place();
        confirm(engine, self.shrinker.best().candidate.plan.clone(), &self.symptom, &prefix)
    }

    /// A failing run of the smallest plan.
    pub(super) fn best_run(&self) -> Option<&PathBuf> {
        places(&self.shrinker.best().candidate).iter().find_map(|key| self.failing.get(key))
    }

    /// Deletes the runs that were only steps towards the result.
    pub(super) fn tidy(&self) {
        let runs = self.campaign.dir.join(SHRINK_FOLDER);
        for number in Vec::from_iter(folder::numbers(&runs)) {
            discard(&runs.join(number.to_string()));
        }
    }

    fn next_place(&mut self) -> PathBuf {
        self.last_number += 1;
        self.campaign.place(self.last_number.to_string())
    }

    /// Moves a run aside if it is an example of another failure.
    fn keep_other_failure(&mut self, run: &RunOutcome, out: &Path) -> Result<()> {
        if run.anomalies.is_empty() {
            return Ok(());
        }
        let mut failures = failures(run, out);
        failures.retain(|failure| !self.original.shows(&failure.symptom));
        let name = format!("{}-other", out.file_name().unwrap_or_default().display());
        let place = Path::new(SHRINK_FOLDER).join(name);
        if self.other_failures.add(&failures, &place) {
            std::fs::rename(out, self.campaign.dir.join(place)).at(out)?;
        }
        Ok(())
    }

    /// Final reads can take longer than the load, so only the run that is saved with the result always has them.
    fn final_reads(&mut self, trial: &Trial) -> SkipFinalReads {
        let measures = trial.reduction.is_none();
        let [complete, _] = places(&trial.candidate);
        let is_under_way =
            self.complete_trial.is_some_and(|other| other != trial.number && self.shrinker.is_wanted(other));
        if measures && !is_under_way && !self.failing.contains_key(&complete) {
            self.complete_trial = Some(trial.number);
            SkipFinalReads::Never
        } else if self.reduced(trial).whole {
            SkipFinalReads::AfterViolation
        } else {
            SkipFinalReads::Always
        }
    }

    /// The candidate of a trial, as it was run while the plan was reduced.
    fn reduced<'a>(&'a self, trial: &'a Trial) -> &'a Candidate {
        if trial.reduction.is_none() { &self.shrinker.best().candidate } else { &trial.candidate }
    }

    /// Whether the remaining time is needed to measure the result.
    fn must_measure(&self) -> bool {
        let least = self.campaign.budget.total.mul_f64(FOR_MEASURING);
        // Without a smaller plan, there is less to measure.
        let found = self.shrinker.steps().len() > 1;
        let needed = if found { self.run_time.mul_f64(self.rounds).max(least) } else { least };
        self.campaign.budget.left() <= needed.min(self.campaign.budget.total / 2)
    }

    fn is_overdue(&self) -> bool {
        self.campaign.budget.left_with(OVERTIME).is_zero()
    }

    fn take(&mut self, trial: &Trial, outcome: Outcome) {
        let measures = trial.reduction.is_none();
        let Some(decided) = &self.shrinker.ended(trial.number, outcome) else { return };
        self.campaign.events.send(Event::ShrinkDecided {
            after_s: self.campaign.budget.used_s(),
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

/// The keys in `failing` for runs of a candidate: first a complete run that measured it, then one that has tried it.
fn places(candidate: &Candidate) -> [String; 2] {
    let measured = Candidate { whole: true, ..candidate.clone() };
    [format!("measured {}", measured.key()), candidate.key()]
}

impl Stage for Trials {
    type Id = Trial;

    fn next(&mut self) -> Result<Option<Job<Trial>>> {
        if self.campaign.budget.used() >= self.campaign.budget.total.mul_f64(HURRY_AFTER) {
            self.shrinker.hurry();
        }
        if !self.shrinker.is_measuring() && self.must_measure() {
            self.campaign.events.send(Event::ShrinkOutOfTime { after_s: self.campaign.budget.used_s() });
            self.shrinker.finish();
        }
        loop {
            let next = match self.aborted.pop() {
                Some(trial) if self.shrinker.is_wanted(trial.number) => Next::Run(Box::new(trial)),
                _ => self.shrinker.next_trial(),
            };
            let trial = match next {
                Next::Run(trial) if !self.campaign.budget.left().is_zero() => *trial,
                _ => return Ok(None),
            };
            // The result is measured by fresh runs.
            if let Some(outcome) = self.recalled.take(&trial.candidate)
                && trial.reduction.is_some()
            {
                self.take(&trial, outcome);
                continue;
            }
            let skip = self.final_reads(&trial);
            let run = Run::of_plan(&trial.candidate.plan).stop_at(&[&*self.symptom.anomaly], skip);
            return Ok(Some(Job::new(trial, run, self.next_place())));
        }
    }

    fn ended(&mut self, trial: Trial, job: Ended<'_>) -> Result<()> {
        let Ended { out, outcome, took, interrupted, is_shortened } = job;
        self.campaign.watch.check()?;
        self.tried += 1;
        if let Some(run) = outcome.as_ref().filter(|run| !run.shows(&self.symptom)) {
            self.keep_other_failure(run, out)?;
        }
        let measures = trial.reduction.is_none();
        let outcome = match outcome {
            Some(outcome) if outcome.shows(&self.symptom) => {
                let seen = outcome.detections(out);
                let end = Moment { ms: trial.candidate.plan.duration_ms, writes: 0 };
                Outcome::Failed(seen.get(&self.symptom.anomaly).map_or(end, |seen| seen.load))
            }
            _ if interrupted || is_shortened || self.is_overdue() => {
                discard(out);
                return Ok(());
            }
            Some(_) => Outcome::Held,
            None if out.exists() || measures => {
                // A failure of the machine, not of the plan.
                let why = why_not_run(out);
                discard(out);
                self.campaign.count_error(Some(&why))?;
                self.aborted.push(trial);
                return Ok(());
            }
            None => Outcome::Impossible,
        };
        self.campaign.count_error(None)?;
        self.run_time = if self.run_time.is_zero() { took } else { (self.run_time + took) / 2 };
        let [complete, tried] = places(self.reduced(&trial));
        let key = if self.complete_trial == Some(trial.number) { complete } else { tried };
        match outcome {
            Outcome::Failed(_) if !self.failing.contains_key(&key) => {
                discard_output(out);
                self.failing.insert(key, out.to_owned());
            }
            _ => discard(out),
        }
        if !measures && outcome != Outcome::Impossible {
            self.campaign.log(Entry::new(&trial.candidate, outcome));
            self.campaign.save()?;
        }
        self.take(&trial, outcome);
        Ok(())
    }

    fn directive(&self, trial: &Trial) -> Directive {
        if !self.shrinker.is_wanted(trial.number) {
            Directive::Cancel
        } else if self.is_overdue() {
            Directive::Interrupt
        } else if self.campaign.budget.left().is_zero() {
            Directive::EndLoad
        } else {
            Directive::Continue
        }
    }
}
