//! Measures how often a plan fails.

pub(crate) mod results;
mod summary;

use std::ffi::OsString;
use std::path::PathBuf;

use ordeal_core::{Plan, Symptom};
use ordeal_engine::campaign::results::Results;
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::campaign::tested::Subject;
use ordeal_engine::campaign::{Campaign, Options};
use ordeal_engine::error::Result;
use ordeal_engine::event::Event;
use ordeal_engine::exit::Conclusion;
use ordeal_engine::files::outcome::discard_output;
use ordeal_engine::files::source::Source;
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::backend::{Backend, JobResult};
use ordeal_engine::pool::run_backend::{Run, RunCommand};
use ordeal_engine::pool::stage::{Directive, Ended, Job, Stage};
use ordeal_judge::SkipFinalReads;
use sha2::{Digest, Sha256};

use self::results::{Entry, Repetitions};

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
    pub options: Options,
}

pub fn repeat(engine: &Engine, request: &RepeatRequest) -> Result<Conclusion> {
    let RepeatRequest { changes, options, .. } = request;
    let events = &engine.events;
    let source = Source::read(&request.source, events)?;
    let names = match (&request.anomaly, &source.outcome) {
        (Some(named), _) => vec![named.clone()],
        (None, Some(recorded)) => recorded.anomalies.clone(),
        (None, None) => Vec::new(),
    };
    let speed = source.changed(&changes.request, events)?.speed();
    if speed > 1
        && let Some(anomaly) = names.iter().find(|anomaly| source.is_time_bound(anomaly))
    {
        events.send(Event::RepeatTooFast(anomaly));
    }
    let plan = ["--plan".into(), source.file.clone().into()];
    let mut run =
        Run::of_arguments(plan.into_iter().chain(changes.words.iter().map(OsString::from))).at_speed(speed);
    run = run.knowing(&options.known);
    if !request.has_stop && !names.is_empty() {
        run = run.stop_at(&names, SkipFinalReads::Never);
    }
    let symptom = |name: &String| match &source.outcome {
        Some(run) => run.symptom(name),
        None => Symptom { anomaly: name.clone(), fatal_line: None },
    };
    let expected = names.iter().map(symptom).collect();
    let what = format!(
        "plan {} for [{}] --speed {speed} {}",
        digest(&source.plan),
        names.join(", "),
        changes.words.join(" ")
    );
    let empty = Repetitions::new(what, request.runs.into(), expected);
    let subject = Box::new(Subject::of(source.request(&changes.request), &engine.program));
    let (mut campaign, _) = Campaign::open(engine, options, empty, subject)?;
    campaign.save()?;
    events.send(Event::RepeatBegan { runs: campaign.results.runs_in_part(), dir: &campaign.dir });
    let ended = engine.execute(&mut Repeat { campaign: &mut campaign, run, last_number: 0 });
    campaign.finish(ended, Repetitions::report)
}

fn digest(plan: &Plan) -> String {
    Sha256::digest(plan.to_json()).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

struct Repeat<'a> {
    campaign: &'a mut Campaign<Repetitions>,
    run: Run,
    /// Runs are numbered from 1 over all parts, so a continuation knows which are done.
    last_number: u64,
}

impl Stage for Repeat<'_> {
    type Id = u64;

    fn next(&mut self) -> Result<Option<Job<u64>>> {
        if self.campaign.budget.left().is_zero() {
            return Ok(None);
        }
        let results = &self.campaign.results;
        let is_due = |number: &u64| results.includes(*number) && !results.entries.contains_key(number);
        let Some(number) = (self.last_number + 1..=results.total).find(is_due) else { return Ok(None) };
        self.last_number = number;
        Ok(Some(Job::new(number, self.run.clone(), self.campaign.place(number.to_string()))))
    }

    fn ended(&mut self, number: u64, job: Ended<'_>) -> Result<()> {
        self.campaign.watch.check()?;
        let outcome = self.run.outcome(job.out);
        if (job.interrupted || job.is_shortened) && outcome.failures().is_empty() {
            // Only a part of it was tried.
            return Ok(());
        }
        self.campaign.events.send(Event::Repeated { number, outcome: &outcome });
        let results = &mut self.campaign.results;
        if let JobResult::NotRun(why) = &outcome {
            // It is not in the journal, so a continuation tries it again.
            results.not_run.push(why.clone());
            return self.campaign.count_error(Some(why));
        }
        let mut faults = Vec::new();
        if let Some(run) = &job.outcome {
            results.left_out.extend(ordeal_judge::left_out(&run.judgement));
            results.rules.merge(RuleTally::of(&run.judgement));
            faults = run.fault_kinds();
        }
        discard_output(job.out);
        let place = number.to_string().into();
        let entry = Entry { number, outcome, is_flaky: false, faults, place, line: results.entries.len() };
        results.entries.insert(number, entry.clone());
        self.campaign.log(entry);
        self.campaign.count_error(None)?;
        self.campaign.save()
    }

    fn directive(&self, _: &u64) -> Directive {
        if self.campaign.budget.left().is_zero() { Directive::EndLoad } else { Directive::Continue }
    }
}

#[cfg(test)]
mod tests;
