//! Runs the cases that a strategy chooses. This is all that a new way to choose cases needs.

pub(crate) mod cases;
mod summary;

use std::sync::Arc;

use ordeal_campaign::Share;
use ordeal_planner::RunRequest;
use ordeal_report::internal::rule_results_of;

pub use self::cases::Scope;
use self::cases::{Cases, Entry};
use crate::backend::{Backend, Outcome};
use crate::campaign::groups::Groups;
use crate::campaign::results::Results;
pub use crate::campaign::threshold::Threshold;
use crate::campaign::{Campaign, Options};
use crate::error::Result;
use crate::event::Event;
use crate::exit::Conclusion;
use crate::outcome::{discard, log, shows};
use crate::pool::Engine;
use crate::stage::{Directive, Ended, Job, Stage};
use crate::tested::Subject;

/// Chooses cases, without I/O.
pub trait Strategy {
    /// Its command.
    const NAME: &'static str;
    /// How often a case with a new symptom must fail, the first time included.
    const CONFIRMATION: Threshold = Threshold::ONCE;

    fn scope(&self) -> Scope;

    /// `None` if there is no case until the next outcome. It begins anew in each process, and lists the cases of all
    /// parts: the engine skips those that are done, or that belong to another part.
    fn next(&mut self) -> Option<Case>;

    /// Takes an outcome, also one from before an interruption.
    fn observe(&mut self, _number: u64, _outcome: &Outcome) {}
}

#[derive(Clone)]
pub struct Case {
    /// From 1, and the same in each process.
    pub number: u64,
    pub backend: Arc<dyn Backend>,
}

/// `what`: the arguments that its parts and continuations must share. `target`: a run of the system that it tests.
pub fn run<S: Strategy>(
    engine: &Engine,
    options: &Options,
    what: String,
    mut target: RunRequest,
    strategy: S,
) -> Result<Conclusion> {
    // The digests need the same plan each time.
    target.seed = target.seed.or(target.plan.is_none().then_some(0));
    let subject = Box::new(Subject::of(target, &engine.program));
    let empty = Cases::new(S::NAME, what, strategy.scope());
    let (mut campaign, _) = Campaign::open(S::NAME, options, empty, subject, &engine.events)?;
    campaign.save()?;
    let cases = &campaign.results;
    engine.events.send(Event::CasesBegan {
        total: cases.total(),
        unit: &cases.scope.unit,
        dir: &campaign.dir,
    });
    let mut stage =
        Sweep { strategy, groups: cases.groups(), campaign: &mut campaign, repetitions: Vec::new() };
    let ended = engine.execute(&mut stage);
    campaign.finish(ended, Cases::report)
}

struct Sweep<'a, S> {
    strategy: S,
    campaign: &'a mut Campaign<Cases>,
    groups: Groups,
    /// They go first, also after the end of the budget.
    repetitions: Vec<Attempt>,
}

struct Attempt {
    case: Case,
    /// The failure that it is to confirm, and how the attempts so far have ended.
    confirms: Option<(Entry, Share)>,
}

impl<S: Strategy> Sweep<'_, S> {
    fn next_case(&mut self) -> Option<Case> {
        let cases = &self.campaign.results;
        while !self.campaign.budget.left().is_zero() {
            let case = self.strategy.next()?;
            match cases.entries.get(&case.number) {
                Some(entry) => self.strategy.observe(case.number, &entry.outcome),
                None if cases.includes(case.number) => return Some(case),
                None => {}
            }
        }
        None
    }

    fn confirm(&mut self, case: Case, mut entry: Entry, attempts: Share) -> Result<()> {
        match S::CONFIRMATION.decide(attempts) {
            Some(true) => self.record(entry),
            Some(false) => {
                entry.outcome = Outcome::Undecided(format!("it has failed in only {attempts} attempts"));
                entry.is_flaky = true;
                self.record(entry)
            }
            None => {
                self.repetitions.push(Attempt { case, confirms: Some((entry, attempts)) });
                Ok(())
            }
        }
    }

    fn record(&mut self, entry: Entry) -> Result<()> {
        let Entry { number, outcome, place, .. } = &entry;
        self.strategy.observe(*number, outcome);
        self.campaign.events.send(Event::CaseEnded {
            unit: &self.campaign.results.scope.unit,
            number: *number,
            outcome,
        });
        let cases = &mut self.campaign.results;
        if let Outcome::NotRun(why) = outcome {
            // It is not in the journal, so a continuation tries it again.
            cases.not_run.push(why.clone());
            return self.campaign.count_error(Some(why));
        }
        let is_example =
            self.groups.add(outcome.failures(), place) || matches!(outcome, Outcome::Undecided(_));
        let out = self.campaign.dir.join(place);
        if is_example || cases.scope.is_sample {
            let _ = std::fs::remove_file(log(&out));
        } else {
            discard(&out);
        }
        cases.entries.insert(*number, Entry { line: cases.entries.len(), ..entry.clone() });
        self.campaign.log(entry);
        self.campaign.count_error(None)?;
        self.campaign.save()
    }
}

impl<S: Strategy> Stage for Sweep<'_, S> {
    type Id = Attempt;

    fn next(&mut self) -> Result<Option<Job<Attempt>>> {
        let attempt =
            self.repetitions.pop().or_else(|| Some(Attempt { case: self.next_case()?, confirms: None }));
        Ok(attempt.map(|attempt| {
            let suffix = if attempt.confirms.is_some() { "-again" } else { "" };
            let out = self.campaign.place(format!("{}{suffix}", attempt.case.number));
            Job { out, backend: Arc::clone(&attempt.case.backend), id: attempt }
        }))
    }

    fn ended(&mut self, Attempt { case, confirms }: Attempt, job: Ended<'_>) -> Result<()> {
        self.campaign.watch.check()?;
        let outcome = case.backend.outcome(job.out);
        if (job.interrupted || job.is_shortened) && outcome.failures().is_empty() {
            // Only a part of it was tried.
            return Ok(());
        }
        let symptoms = || outcome.failures().iter().map(|failure| &failure.symptom);
        if let Some((first, Share { hits, runs })) = confirms {
            discard(job.out);
            let has_recurred =
                first.outcome.failures().iter().any(|failure| shows(symptoms(), &failure.symptom));
            return self.confirm(case, first, Share { hits: hits + u32::from(has_recurred), runs: runs + 1 });
        }
        let left_out = job.outcome.iter().flat_map(|run| ordeal_judge::internal::left_out(&run.judgement));
        self.campaign.results.left_out.extend(left_out);
        let run = job.outcome.as_ref();
        self.campaign.results.rules.add(run.map(|run| rule_results_of(&run.judgement)).unwrap_or_default());
        let faults = run.map(|run| run.fault_kinds()).unwrap_or_default();
        let is_new = symptoms().any(|symptom| !self.groups.has(symptom));
        let place = case.number.to_string().into();
        let entry = Entry { number: case.number, outcome, is_flaky: false, faults, place, line: 0 };
        if is_new { self.confirm(case, entry, Share { hits: 1, runs: 1 }) } else { self.record(entry) }
    }

    fn directive(&self, attempt: &Attempt) -> Directive {
        if self.campaign.budget.left().is_zero() && attempt.confirms.is_none() {
            Directive::EndLoad
        } else {
            Directive::Continue
        }
    }
}
