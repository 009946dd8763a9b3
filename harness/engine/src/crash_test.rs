//! Records one run, and tries the states that its crashes could leave.
//!
//! [`ordeal_campaign::internal::crashes`] chooses the states and explains the failures. The recording stays in the
//! folder, so an interrupted crash test continues with the same states.

mod again;
mod attempt;
mod commands;
pub(crate) mod found;
mod hangs;
mod layout;
mod printed;
mod process;
mod recoveries;
mod results;
pub(crate) mod sentence;
mod system;
mod target;
mod text;
mod timeouts;
mod trials;

use std::path::PathBuf;
use std::time::{Duration, Instant};

pub use ordeal_campaign::internal::crashes::CrashKind;
use ordeal_campaign::internal::crashes::{Explorer, Scope};
use ordeal_core::Plan;
use ordeal_core::internal::{DiskModel, Settings};
use ordeal_report::shell_word;

pub use self::again::again;
pub use self::commands::Commands;
pub use self::found::Found;
use self::found::{Entry, FORMAT, Status};
use self::process::{Alone, Order, Reply};
pub use self::process::{TRIAL_COMMAND, serve};
use self::recoveries::{Recoveries, Slots};
use self::system::{Recorded, TrialResult};
use self::trials::Trials;
use crate::campaign::report::PAGE;
use crate::campaign::results::{Format, Results};
use crate::campaign::{Campaign, Options};
use crate::error::{Error, Result, usage};
use crate::event::Event;
use crate::exit::Conclusion;
use crate::pool::Engine;
use crate::run_backend::RunCommand;
use crate::tested::{self, Scripts, Survey};
use crate::{folder, saved};

/// Commands have this long for their recording, even with a smaller budget.
const RECORDING_TIME_MIN: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "there is one")]
pub enum Subject {
    Commands(Commands),
    Target(RunCommand),
}

#[derive(Clone, Debug)]
pub struct CrashTestRequest {
    pub subject: Subject,
    /// Empty: the target's disk, or else the default.
    pub disks: Vec<DiskModel>,
    pub crash: CrashKind,
    /// Whether recoveries are crashed too.
    pub crashes_recovery: bool,
    /// When trials are cut off, even if a failure is still being traced.
    pub deadline: Option<Instant>,
    /// That of a target's run.
    pub seed: u64,
    pub options: Options,
}

pub struct CrashTested {
    pub found: Found,
    pub dir: PathBuf,
    pub conclusion: Conclusion,
}

pub fn crash_test(engine: &Engine, request: &CrashTestRequest) -> Result<CrashTested> {
    let (mut campaign, earlier) = open(engine, request)?;
    let found = &campaign.results;
    campaign.has_run = !(found.is_exhausted() || (found.is_finished && campaign.budget.left().is_zero()));
    let mut ended = Ok(false);
    if campaign.has_run {
        ended = campaign.checkpoint().and_then(|()| execute(engine, request, &mut campaign, earlier));
        campaign.remove(layout::TRIALS);
        // It stays unless it is empty.
        let _ = std::fs::remove_dir(campaign.dir.join(layout::UNEXPLAINED));
    }
    let conclusion = campaign.finish(ended, Found::report)?;
    Ok(CrashTested { found: campaign.results, dir: campaign.dir, conclusion })
}

/// Begins a crash test in a new directory, or continues the same one. Also returns the lines of its journal.
fn open(engine: &Engine, request: &CrashTestRequest) -> Result<(Campaign<Found>, Vec<Entry>)> {
    let plan = match &request.subject {
        Subject::Target(run) => Some(target::plan(run, request.seed, &engine.events)?),
        Subject::Commands(_) => None,
    };
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        return Err(Error::Aborted(format!("cannot record file calls: {why}")));
    }
    let empty = unstarted(request, plan.as_ref());
    let subject = subject(engine, request);
    let (mut campaign, entries) =
        Campaign::open("crash-test", &request.options, empty, subject, &engine.events)?;
    // One that has tried nothing begins again, perhaps with corrected commands.
    if !campaign.results.has_cases() {
        campaign.save()?;
        campaign.remove(layout::UNEXPLAINED);
        campaign.remove(PAGE);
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

fn unstarted(request: &CrashTestRequest, plan: Option<&Plan>) -> Found {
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
    Found { format: FORMAT, what: words.join(" "), crash: request.crash, disks, ..Found::default() }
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

/// Returns whether it was interrupted.
fn execute(
    engine: &Engine,
    request: &CrashTestRequest,
    campaign: &mut Campaign<Found>,
    earlier: Vec<Entry>,
) -> Result<bool> {
    let commands = if let Subject::Commands(commands) = &request.subject { Some(commands) } else { None };
    campaign.remove(layout::TRIALS);
    if !campaign.results.has_cases() {
        engine.events.send(Event::CrashRecordingBegan(&campaign.dir));
        // The run of a target has its own limits.
        let limit = commands.map_or(Duration::MAX, |_| campaign.budget.total.max(RECORDING_TIME_MIN));
        let job = process::job((), campaign.dir.join(layout::TRIALS).join("0"), Order::Record, Vec::new());
        match process::alone(engine, job, limit)? {
            Alone::Ended(Reply { result: TrialResult::Failed { symptom, detail }, .. }) => {
                campaign.add_recorded(symptom, detail);
                campaign.checkpoint()?;
            }
            Alone::Ended(_) => {}
            Alone::Interrupted => return Ok(true),
            Alone::TimedOut => {
                let seconds = limit.as_secs();
                return usage(format!(
                    "--setup and --load did not end within {seconds} s: shorten them, or raise --budget"
                ));
            }
        }
    }
    if campaign.results.has(Status::Recorded) && !campaign.dir.join(layout::CALLS).exists() {
        return Ok(false);
    }
    let Recorded { recording, acknowledged, first_write, notes } =
        layout::read(&campaign.dir, layout::CALLS)?;
    if acknowledged.len() != recording.calls.len() + 1 {
        return Err(folder::damaged(&campaign.dir.join(layout::CALLS)));
    }
    let found = &mut campaign.results;
    found.calls = recording.calls.len() as u64;
    found.nodes = recording.bases.len();
    found.is_vacuous |= found.states() == 0 && acknowledged.last() != Some(&0);
    found.notes.extend(notes);
    found.obstacle = recording.calls.is_empty().then(|| {
        let place = commands.map_or("the nodes' data directories", |_| "the working directory of --load");
        format!("no file has changed in {place}, so there is no crash to try. Let the program keep its data there.")
    });
    if found.obstacle.is_some() {
        return Ok(false);
    }
    engine.events.send(Event::CrashTrialsBegan { calls: found.calls, left: campaign.budget.left() });
    let slots = Slots::default();
    let recoveries = Recoveries::new(if request.crashes_recovery { &slots } else { &[] });
    let scope =
        Scope { crash: request.crash, disks: found.disks.clone(), shard: request.options.shard, first_write };
    let explorer = Explorer::new(&recording, &acknowledged, scope);
    let mut trials = Trials::new(campaign, commands, explorer, recoveries, first_write, request.deadline);
    earlier.into_iter().try_for_each(|entry| trials.recall(entry))?;
    let interrupted = engine.execute(&mut trials);
    trials.finish();
    interrupted
}
