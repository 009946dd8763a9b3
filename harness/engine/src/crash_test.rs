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
mod patience;
mod printed;
mod process;
mod recoveries;
mod results;
pub(crate) mod sentence;
mod system;
mod target;
mod text;
mod trials;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ordeal_campaign::Shard;
pub use ordeal_campaign::internal::crashes::CrashKind;
use ordeal_campaign::internal::crashes::{Explorer, Scope};
use ordeal_core::Plan;
use ordeal_core::internal::{DiskModel, Settings};
use ordeal_report::shell_word;

pub use self::again::again;
pub use self::commands::Commands;
pub use self::found::Found;
use self::found::{FORMAT, Standing};
use self::process::{Alone, Order, Reply};
pub use self::process::{TRIAL_COMMAND, serve};
use self::recoveries::{Recoveries, Slots};
use self::results::{Entry, Results};
use self::system::{Recorded, TrialResult};
use self::trials::Trials;
use crate::budget::Budget;
use crate::error::{Error, Result, usage};
use crate::event::Event;
use crate::exit::{Conclusion, Exit};
use crate::journal::{self, Journal};
use crate::outcome::beside;
use crate::quote::argument;
use crate::runs::{Engine, NO_NEW_RUNS, RunCommand};
use crate::tested::{self, Compare, Scripts, Watch};
use crate::{folder, index, saved, shard};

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
    /// The total time, with that before an interruption.
    pub budget: Duration,
    /// When trials are cut off, even if a failure is still being traced.
    pub deadline: Option<Instant>,
    /// That of a target's run.
    pub seed: u64,
    pub shard: Option<Shard>,
    pub out: Option<PathBuf>,
}

pub struct CrashTested {
    pub found: Found,
    pub dir: PathBuf,
    pub conclusion: Conclusion,
}

pub fn crash_test(engine: &Engine, request: &CrashTestRequest) -> Result<CrashTested> {
    let (mut results, earlier) = open(engine, request)?;
    shard::announce(request.shard, &engine.events);
    let is_old =
        results.found.is_exhausted() || (results.found.is_finished && results.budget.left().is_zero());
    let mut ended = Ok(false);
    if !is_old {
        results.found.is_finished = false;
        ended = results.save().and_then(|()| carry_out(engine, request, &mut results, earlier));
        results.found.is_finished = matches!(ended, Ok(false));
        let saved = results.save();
        ended = ended.and_then(|interrupted| saved.map(|()| interrupted));
        results.remove(layout::TRIALS);
        // It stays unless it is empty.
        let _ = std::fs::remove_dir(results.dir.join(layout::UNEXPLAINED));
    }
    let Results { dir, watch, found, .. } = results;
    // What came after a change of the target was not saved, and does not count.
    let found =
        if matches!(ended, Err(Error::Changed(_))) { Found::read(&dir)?.unwrap_or_default() } else { found };
    let at = argument(&dir);
    let note = match ended {
        Ok(false) if is_old => format!(
            "Nothing was run: the crash test in {at} had ended, so this result is not new. For a new recording, use \
             another --out.\n"
        ),
        Ok(false) => String::new(),
        Ok(true) => {
            format!("The crash test was interrupted; the same command with --out {at} continues it.\n")
        }
        Err(error) if matches!(error, Error::Changed(_)) || found.exit() == Exit::Violation => {
            format!("The crash test has stopped: {}.\n", error.with_causes())
        }
        Err(error) => return Err(error),
    };
    let page = dir.join(layout::REPORT);
    let report = match saved::replace(&page, found.report(&dir).page().as_bytes()) {
        Ok(()) => format!("Report: {}\n", page.display()),
        Err(error) => format!("There is no report: {}.\n", error.with_causes()),
    };
    let mut conclusion = found.conclusion(&dir).noting(&(watch.tested.doubts() + &note + &report));
    conclusion.left_out.extend(is_old.then(|| NO_NEW_RUNS.to_owned()));
    Ok(CrashTested { found, dir, conclusion })
}

/// Begins a crash test in a new directory, or continues the same one. Also returns the lines of its journal.
fn open(engine: &Engine, request: &CrashTestRequest) -> Result<(Results, Vec<Entry>)> {
    let plan = match &request.subject {
        Subject::Target(run) => Some(target::plan(run, request.seed, &engine.events)?),
        Subject::Commands(_) => None,
    };
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        return Err(Error::Aborted(format!("cannot record file calls: {why}")));
    }
    let new = unstarted(request, plan.as_ref());
    let dir = request.out.clone().unwrap_or_else(new_dir);
    let foreign = || {
        usage(format!(
            "{} exists already, and does not hold this crash test: only one with the same commands and settings \
             continues there. Use another --out",
            dir.display()
        ))
    };
    if !dir.join(layout::FOUND).exists() && !folder::has_only(&dir, &[journal::FILE, tested::FILE]) {
        return foreign();
    }
    let (journal, entries) = Journal::open(&dir)?;
    // One that has tried nothing begins again, perhaps with corrected commands.
    let earlier = Found::read(&dir)?
        .filter(|found| found.states() > 0 || !entries.is_empty() || found.has(Standing::Recorded));
    if earlier.as_ref().is_some_and(|found| found.what != new.what) {
        return foreign();
    }
    earlier.iter().try_for_each(|found| shard::expect_same(found.shard, new.shard, &dir))?;
    let is_new = earlier.is_none();
    let watch = watch(engine, request, &dir, !is_new)?;
    let found = earlier.unwrap_or(new);
    let budget = Budget::start(request.budget, Duration::from_secs(found.seconds));
    let mut results = Results { dir, found, budget, watch, journal, unsaved: Vec::new() };
    if is_new {
        results.save()?;
        for name in [layout::COMMANDS, layout::CALLS, layout::RECORDING, layout::UNEXPLAINED, layout::REPORT]
        {
            results.remove(name);
        }
    }
    // The folder may be somebody else's, and must not decide what is run.
    match (&request.subject, plan) {
        (Subject::Commands(commands), _) => layout::write(&results.dir, layout::COMMANDS, commands)?,
        (_, plan) => {
            results.remove(layout::COMMANDS);
            let json = plan.as_ref().map(Plan::to_json).unwrap_or_default();
            saved::replace(&results.dir.join(layout::PLAN), json.as_bytes())?;
        }
    }
    Ok((results, entries))
}

/// Several crash tests can begin within one second.
fn new_dir() -> PathBuf {
    let first = index::campaign_dir(None, "crash-test");
    let others = (2..).map(|number| beside(&first, &format!("-{number}")));
    [first.clone()].into_iter().chain(others).find(|dir| !dir.exists()).unwrap_or(first)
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
    Found {
        format: FORMAT,
        what: words.join(" "),
        shard: request.shard,
        crash: request.crash,
        disks,
        ..Found::default()
    }
}

fn watch(engine: &Engine, request: &CrashTestRequest, dir: &Path, has_runs: bool) -> Result<Watch> {
    match &request.subject {
        Subject::Commands(all) => {
            Watch::begin(Scripts(all.scripts().map(|(_, script)| script.clone()).collect()), dir, has_runs)
        }
        Subject::Target(run) => {
            let mut run = run.request.clone();
            run.seed = Some(request.seed);
            let subject = tested::Subject {
                requests: vec![run],
                settings: BTreeMap::new(),
                program: engine.program.clone(),
                compare: Compare::All,
            };
            Watch::begin(subject, dir, has_runs)
        }
    }
}

/// Returns whether it was interrupted.
fn carry_out(
    engine: &Engine,
    request: &CrashTestRequest,
    results: &mut Results,
    earlier: Vec<Entry>,
) -> Result<bool> {
    let commands = if let Subject::Commands(commands) = &request.subject { Some(commands) } else { None };
    results.remove(layout::TRIALS);
    if results.found.states() == 0 {
        engine.events.send(Event::CrashRecordingBegan(&results.dir));
        // The run of a target has its own limits.
        let limit = commands.map_or(Duration::MAX, |_| request.budget.max(RECORDING_TIME_MIN));
        let job = process::job((), results.dir.join(layout::TRIALS).join("0"), Order::Record, Vec::new());
        match process::alone(engine, job, limit)? {
            Alone::Ended(Reply { result: TrialResult::Failed { symptom, detail }, .. }) => {
                results.add_recorded(symptom, detail);
                return Ok(false);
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
    let Recorded { recording, acknowledged, first_write, notes } = layout::read(&results.dir, layout::CALLS)?;
    if acknowledged.len() != recording.calls.len() + 1 {
        return Err(folder::damaged(&results.dir.join(layout::CALLS)));
    }
    let found = &mut results.found;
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
    engine.events.send(Event::CrashTrialsBegan { calls: found.calls, left: results.budget.left() });
    let slots = Slots::default();
    let recoveries = Recoveries::new(if request.crashes_recovery { &slots } else { &[] });
    let scope = Scope { crash: request.crash, disks: found.disks.clone(), shard: request.shard, first_write };
    let explorer = Explorer::new(&recording, &acknowledged, scope);
    let mut trials =
        Trials::new(results, &engine.events, commands, explorer, recoveries, first_write, request.deadline);
    earlier.into_iter().try_for_each(|entry| trials.recall(entry))?;
    let interrupted = engine.carry_out(&mut trials);
    trials.finish();
    interrupted
}
