//! Puts the events of the engine into words, on standard error.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;
use std::sync::Mutex;

use ordeal_campaign::Decided;
use ordeal_core::Plan;
use ordeal_engine::pool::backend::JobResult;
use ordeal_engine::quote::argument;
use ordeal_engine::{Engine, Event, Events};
use ordeal_os::mutex::lock;
use ordeal_planner::this_program;
use ordeal_report::{Style, count};

use crate::progress::{Counted, Watcher, print_above};
use crate::terminal::{error_width, warn};

/// The progress that is being shown.
static WATCHER: Mutex<Option<Watcher>> = Mutex::new(None);
static STATUS: Mutex<String> = Mutex::new(String::new());
static BAR: Mutex<Option<Counted>> = Mutex::new(None);

pub(crate) fn events() -> Events {
    Events::new(show)
}

pub(crate) fn engine(jobs: Option<u16>) -> anyhow::Result<Engine> {
    Ok(Engine::new(this_program()?, jobs, events()))
}

pub(crate) fn show(event: Event<'_>) {
    match event {
        Event::Note(text) => note(text),
        Event::WaitingForPipe(pipe) => note(format!("waiting for data on the pipe {}", pipe.display())),
        Event::IndexNotWritten(page, error) => {
            warn(&format!("ordeal: cannot write {}: {}", page.display(), error.with_causes()));
        }
        Event::VerdictNotSaved(error) => {
            warn(&format!("ordeal: cannot save the verdict: {}", error.with_causes()));
        }
        Event::ClusterStarting(progress) => *lock(&WATCHER) = Some(Watcher::start(progress)),
        Event::Judging(reading) => *lock(&WATCHER) = Some(Watcher::judging(reading)),
        Event::ProgressEnded => {
            lock(&WATCHER).take().into_iter().for_each(Watcher::finish);
            lock(&BAR).take().inspect(Counted::finish);
        }

        Event::RunCreated { plan, target, dir } => announce(plan, target, dir),
        Event::TooFewFiles { needed, allowed } => note(format!(
            "this run needs about {needed} open files, but the limit is {allowed}: raise it (`ulimit -n`), or faults may fail"
        )),
        Event::ViolationSeen { anomaly, ends_load: true, .. } => {
            note(format!("found `{anomaly}`; the load ends"));
        }
        Event::ViolationSeen { anomaly, wanted, .. } => {
            note(format!("found `{anomaly}`; the load continues until there is {}", wanted.join(", ")));
        }
        Event::ViolationsCertain(judged) => {
            let style = Style { width: error_width(), ..Style::default() };
            print_above(&ordeal_report::violations(judged, style));
        }
        Event::RunSlowed { from, to } => note(format!(
            "the machine does not keep up with --speed {from}; starting again with --speed {to}"
        )),
        Event::RunInterrupted => note("interrupted; healing and stopping (again to stop at once)"),
        Event::RunAborted { dir, is_recorded: true } => {
            note(format!("interrupted; the run is saved, check it with `ordeal check {}`", argument(dir)));
        }
        Event::RunAborted { dir, .. } => {
            note(format!("stopped at once; what was recorded is in {}", argument(dir)));
        }
        Event::DataNotDeleted(dir, error) => {
            note(format!("cannot delete the nodes' data in {}: {error}", dir.display()));
        }
        Event::StartFailed(error) => warn(&format!("ordeal: {error}")),
        // What these mean depends on the command.
        Event::SessionReady(_) | Event::CheckBegan(_) => {}

        Event::StoredHistoryChosen(history) => note(format!("checking {}", history.display())),
        Event::ModelNotRun => {
            note("a model's finding is the saved one; `--model PROGRAM` checks the run again");
        }
        Event::HistoryNote(history, text) => note(format!("{}: {text}", history.display())),
        Event::OrderNotFound(file) => {
            note(format!("did not write {}: no valid order was found", file.display()));
        }
        Event::ReportWritten(page) => note(format!("wrote the report {}", page.display())),

        Event::CampaignInterrupted => note("interrupted; healing and stopping the runs"),
        Event::LeftOut(what) => note(format!("left out: {what}")),
        Event::CampaignSlowed { from, to } => {
            note(format!("the machine does not keep up with --speed {from}; further runs have --speed {to}"));
        }
        Event::Progress { after_s, text } => timed(after_s, text),
        Event::Status { after_s, text } => {
            *lock(&STATUS) = format!("{after_s:>5} s  {text}");
            lock(&WATCHER).get_or_insert_with(|| Watcher::status(&STATUS));
        }
        Event::RepeatBegan { runs, dir } => {
            note(format!("trying {}, in {}", count(runs, "run"), dir.display()));
            *lock(&BAR) = Some(Counted::start(runs as usize));
        }
        Event::Repeated { number, outcome } => {
            if let Some(bar) = &*lock(&BAR) {
                bar.advance(&format!("run {number}: {}", in_words(outcome)), None);
            }
        }
        Event::RepeatTooFast(anomaly) => {
            note(format!("`{anomaly}` is about time, so faster runs that show it are undecided"));
        }
        Event::ShrinkBegan { run, dir } => note(format!("shrinking {} in {}", run.display(), dir.display())),
        Event::ShrinkSlowed(anomaly) => {
            note(format!("`{anomaly}` is about time, so all runs have the normal speed"));
        }
        Event::ShrinkDecided { after_s, decided, is_measurement } => {
            timed(after_s, decision(decided, is_measurement));
        }
        Event::ShrinkOutOfTime { after_s } => {
            timed(after_s, "time is running out; measuring the smallest plan so far");
        }
        Event::AuditBegan { dir, subjects } => {
            note(format!("audit in {}", dir.display()));
            *lock(&BAR) = Some(Counted::start(subjects));
        }
        Event::Audited { subject, seed, run, subjects_done } => {
            let line = format!("{subject}, seed {seed}: {}", run.words());
            lock(&BAR).iter().for_each(|bar| bar.advance(&line, Some(subjects_done)));
        }
        Event::ComparedRunBegan { name, dir } => note(format!("{name}, in {}", dir.display())),
        Event::DuplicatePart { shard, used, ignored } => {
            note(format!("duplicate part {shard}: using {}, ignoring {}", used.display(), ignored.display()));
        }
        Event::MissingParts { first, more } => {
            let mut named: Vec<String> = first.iter().map(ToString::to_string).collect();
            named.extend((more > 0).then(|| format!("and {more} more")));
            warn(&format!("ordeal: missing parts: {}; the whole cannot pass without them", named.join(", ")));
        }
    }
}

fn note(text: impl Display) {
    print_above(&format!("ordeal: {text}"));
}

fn timed(after_s: u64, text: impl Display) {
    print_above(&format!("{after_s:>5} s  {text}"));
}

fn announce(plan: &Plan, target: &str, dir: &Path) {
    let has_workload = plan.workload != Plan::COMMAND && plan.load_command().is_none();
    let what = if has_workload { format!("{} on", plan.workload) } else { "starting".to_owned() };
    note(format!("{what} {target}, seed {}, in {}", plan.seed, dir.display()));
    let mut without: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (fault, why) in &plan.faults_skipped {
        without.entry(why).or_default().push(fault);
    }
    for (why, faults) in without {
        note(format!("without {}: {why}", faults.join(", ")));
    }
}

fn in_words(outcome: &JobResult) -> String {
    match outcome {
        JobResult::Passed => "valid".to_owned(),
        JobResult::Failed(failures) => {
            Vec::from_iter(failures.iter().map(|it| &*it.symptom.anomaly)).join(", ")
        }
        JobResult::Undecided(why) => format!("undecided: {why}"),
        JobResult::NotRun(why) => format!("not carried out: {why}"),
    }
}

fn decision(Decided { reduction, taken, tally }: &Decided, is_measurement: bool) -> String {
    let share = tally.share();
    match (is_measurement, taken) {
        (true, true) => format!("measured: {share} runs fail"),
        (true, false) => format!("measured: only {share} runs fail; undone: {reduction}"),
        (false, true) => format!("smaller: {reduction} ({share} runs fail)"),
        (false, false) => format!("rejected: {reduction} ({share} runs fail)"),
    }
}
