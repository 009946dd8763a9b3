//! Records one run, and tries the states that its crashes could leave, and a failure of each of its calls.
//!
//! [`ordeal_crash_test_decisions`] chooses the states and explains the failures. The recording stays in the
//! folder, so an interrupted crash test continues with the same states.

#![doc(hidden)]

mod again;
mod layout;
mod request;
mod results;
mod stages;
mod text;
mod worker;

use std::path::PathBuf;
use std::time::Duration;

use ordeal_core::Plan;
use ordeal_core::internal::Settings;
pub use ordeal_crash_test_decisions::CrashKind;
use ordeal_engine::campaign::Campaign;
use ordeal_engine::campaign::budget::Budget;
use ordeal_engine::campaign::report::PAGE;
use ordeal_engine::campaign::results::{Format, Results};
use ordeal_engine::campaign::tested::{self, Scripts, Survey};
use ordeal_engine::error::{Error, Result};
use ordeal_engine::event::Event;
use ordeal_engine::exit::{Conclusion, Exit};
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::stage::Completion;
use ordeal_engine::quote::argument;
use ordeal_engine::stored::saved;
use ordeal_report::shell_word;

pub use self::again::again;
pub use self::request::{CrashTestRequest, Subject};
pub use self::results::CrashResults;
use self::results::Entry;
use self::results::calls::CallResults;
use self::results::keep::RecordResults;
pub use self::text::rules::RULES;
pub use self::worker::commands::Commands;
pub use self::worker::{TRIAL_COMMAND, serve};

pub struct CrashTested {
    pub found: CrashResults,
    pub dir: PathBuf,
    pub conclusion: Conclusion,
}

pub fn crash_test(engine: &Engine, request: &CrashTestRequest) -> Result<CrashTested> {
    let (mut campaign, earlier) = open(engine, request)?;
    campaign.has_run = !has_ended(&campaign);
    let mut ended = Ok(false);
    if campaign.has_run {
        ended = campaign.checkpoint().and_then(|()| stages::execute(engine, request, &mut campaign, earlier));
        campaign.remove(layout::TRIALS);
        // It stays unless it is empty.
        let _ = std::fs::remove_dir(campaign.dir.join(layout::UNEXPLAINED));
    }
    let conclusion = campaign.finish(
        ended.map(|interrupted| if interrupted { Completion::Interrupted } else { Completion::Finished }),
        CrashResults::report,
    )?;
    Ok(CrashTested { found: campaign.results, dir: campaign.dir, conclusion })
}

fn has_ended(Campaign { results: found, budget, .. }: &Campaign<CrashResults>) -> bool {
    found.is_exhausted() || (found.is_finished && budget.left().is_zero())
}

/// Begins a crash test in a new directory, or continues the same one. Also returns the lines of its journal.
fn open(engine: &Engine, request: &CrashTestRequest) -> Result<(Campaign<CrashResults>, Vec<Entry>)> {
    let plan = match &request.subject {
        Subject::Target(run) => Some(worker::target::plan(run, request.seed, &engine.events)?),
        Subject::Commands(_) => None,
    };
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        return Err(Error::Aborted(format!("cannot record file calls: {why}")));
    }
    let empty = unstarted(request, plan.as_ref());
    let subject = subject(engine, request);
    let (mut campaign, entries) = Campaign::open(engine, &request.options, empty.clone(), subject)?;
    // No digest covers all that a shell command runs, so only a violation is reported again without a test.
    if request.commands().is_some()
        && has_ended(&campaign)
        && campaign.results.report(&campaign.dir).exit(&request.options.known, true) != Exit::Violation
    {
        engine
            .events
            .send(Event::Note("this crash test had ended, but the programs may have changed; starting anew"));
        let header = campaign.results.header();
        campaign.results = empty;
        campaign.results.set_header(header);
        campaign.budget = Budget::start(engine.clock(), campaign.budget.total, Duration::ZERO);
    }
    // One that has tried nothing begins again, perhaps with corrected commands.
    if !campaign.results.has_cases() {
        campaign.save()?;
        for name in [layout::CALLS, layout::FAILURES, layout::UNEXPLAINED, PAGE] {
            campaign.remove(name);
        }
    }
    // The folder may be somebody else's, and must not decide what is run.
    match (&request.subject, plan) {
        (Subject::Commands(commands), _) => layout::write(&campaign.dir, layout::COMMANDS, commands)?,
        (_, plan) => {
            campaign.remove(layout::COMMANDS);
            let json = plan.as_ref().map(Plan::to_json).unwrap_or_default();
            saved::replace(&campaign.dir.join(layout::PLAN), json.as_bytes())?;
        }
    }
    Ok((campaign, entries))
}

fn unstarted(request: &CrashTestRequest, plan: Option<&Plan>) -> CrashResults {
    let mut disks = request.disks.clone();
    if disks.is_empty() {
        disks.push(plan.and_then(|plan| Settings::of(plan).disk).unwrap_or_default());
    }
    disks.sort();
    disks.dedup();
    let mut words: Vec<String> = match &request.subject {
        Subject::Commands(all) => {
            all.scripts().map(|(flag, script)| format!("{flag} {}", shell_word(script))).collect()
        }
        Subject::Target(run) => [&run.words[..], &[format!("--seed {}", request.seed)]].concat(),
    };
    words.push(match request.crash {
        CrashKind::Kill => "--crash kill".to_owned(),
        CrashKind::Power => {
            format!("--disk {}", Vec::from_iter(disks.iter().map(|disk| disk.name())).join(","))
        }
    });
    words.extend((!request.crashes_recovery).then(|| "--single-crash".to_owned()));
    words.extend(request.io_errors.then(|| "--io-errors".to_owned()));
    if let Some(commands) = request.commands() {
        words.extend(commands.loads_again.then(|| "--load-again".to_owned()));
        words.extend(commands.ends_within.map(|time| format!("--ends-within {}ms", time.as_millis())));
        words.extend(commands.data.iter().map(|folder| format!("--data {}", argument(folder))));
    }
    CrashResults {
        what: words.join(" "),
        crash: request.crash,
        disks,
        is_short: request.begins_short(),
        failing_calls: CallResults { has_errors: request.io_errors, ..CallResults::default() },
        loads_again: request.commands().map(|commands| commands.loads_again),
        ..CrashResults::default()
    }
}

fn subject(engine: &Engine, request: &CrashTestRequest) -> Box<dyn Survey> {
    match &request.subject {
        Subject::Commands(all) => {
            Box::new(Scripts(all.scripts().map(|(_, script)| script.clone()).collect()))
        }
        Subject::Target(run) => {
            let mut run = run.request.clone();
            run.seed = Some(request.seed);
            Box::new(tested::Subject::of(run, &engine.program))
        }
    }
}
