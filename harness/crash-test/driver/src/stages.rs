//! The course of a crash test: each recording, then its crash states and failing calls, and last the control of the check.
//!
//! Each function returns whether it was interrupted.

mod attempt;
mod calls;
mod controls;
mod hangs;
mod recoveries;
mod states;
mod timeouts;
mod turn;

use std::collections::HashSet;
use std::time::Duration;

use ordeal_crash_test_decisions::{CallScope, CrashKind, Explorer, Scope, call_faults};
use ordeal_engine::campaign::Campaign;
use ordeal_engine::campaign::results::Format;
use ordeal_engine::error::{Error, Result, usage};
use ordeal_engine::pool::Engine;
use ordeal_engine::stored::folder;
use ordeal_nemesis::internal::disk::{CallKind, POINTS_MAX};
use ordeal_report::{count, thousands};

use crate::layout;
use crate::request::CrashTestRequest;
use crate::results::keep::RecordResults;
use crate::results::status::Status;
use crate::results::{Coverage, CrashResults, Entry};
use crate::stages::calls::{CallAttempt, CallQueue, CallTrials};
use crate::stages::recoveries::{Recoveries, Slots};
use crate::stages::states::Trials;
use crate::worker::system::{Recorded, TrialResult};
use crate::worker::{self, Alone, Order};

/// Commands have this long for their recording, even with a smaller budget.
const RECORDING_TIME_MIN: Duration = Duration::from_secs(60);

/// `journal`: its lines from before an interruption.
pub(crate) fn execute(
    engine: &Engine,
    request: &CrashTestRequest,
    campaign: &mut Campaign<CrashResults>,
    mut journal: Vec<Entry>,
) -> Result<bool> {
    campaign.remove(layout::TRIALS);
    journal.drain(..journal.iter().rposition(|entry| matches!(entry, Entry::Recording)).unwrap_or(0));
    let mut suspected_hangs = 0;
    if campaign.results.is_short {
        campaign.budget.hold_back(campaign.budget.total / 2);
        let ended = test_recording(engine, request, campaign, std::mem::take(&mut journal));
        campaign.budget.hold_back(Duration::ZERO);
        let found = &mut campaign.results;
        match ended {
            // It may have been too short for a single write.
            Err(Error::Aborted(_)) if found.calls == 0 => {}
            Ok(false)
                if found.calls == 0 || (found.obstacle.is_none() && !campaign.budget.left().is_zero()) => {}
            ended => return ended,
        }
        if found.calls > 0 {
            found.notes.insert(format!(
                "The counts include a short first recording, of {} calls.",
                thousands(found.calls)
            ));
        }
        suspected_hangs = found.suspected_hangs;
        let untried = std::mem::take(&mut found.failing_calls.left);
        if untried > 0 {
            found.notes.insert(format!(
                "They omit {} failing calls of that recording that were not tried.",
                thousands(untried)
            ));
        }
        *found = CrashResults {
            is_short: false,
            coverage: Coverage::SomeClasses,
            calls: 0,
            crashed_calls: 0,
            recoveries: 0,
            ..found.clone()
        };
    }
    let ended = test_recording(engine, request, campaign, journal);
    campaign.results.suspected_hangs += suspected_hangs;
    ended
}

fn test_recording(
    engine: &Engine,
    request: &CrashTestRequest,
    campaign: &mut Campaign<CrashResults>,
    mut journal: Vec<Entry>,
) -> Result<bool> {
    let folder = layout::of_recording(&campaign.dir, campaign.results.is_short);
    let has_cases = campaign.results.has_cases();
    if !has_cases || (campaign.results.calls == 0 && !folder.join(layout::CALLS).exists()) {
        if has_cases || !journal.is_empty() {
            journal.clear();
            campaign.log(Entry::Recording);
            campaign.checkpoint()?;
        }
        if record(engine, request, campaign)? {
            return Ok(true);
        }
    }
    if campaign.results.has(Status::Recorded) && !folder.join(layout::CALLS).exists() {
        return Ok(false);
    }
    let recorded: Recorded = layout::read(&folder, layout::CALLS)?;
    let Recorded { recording, acknowledged, notes, outside, .. } = &recorded;
    if acknowledged.len() != recording.calls.len() + 1 {
        return Err(folder::damaged(&folder.join(layout::CALLS)));
    }
    let found = &mut campaign.results;
    found.calls = recording.calls.len() as u64;
    found.nodes = recording.bases.len();
    found.is_vacuous |= found.states() == 0 && acknowledged.last() != Some(&0);
    found.notes.extend(notes.clone());
    found.outside.of_load.clone_from(outside);
    found.outside.changed.extend(outside.clone());
    found.obstacle = recording.calls.is_empty().then(|| {
        let place =
            request.commands().map_or("the nodes' data directories", |_| "the working directory of --load");
        let remedy = if outside.is_empty() {
            "Let the program keep its data there"
        } else {
            "Name the directory of its files with --data"
        };
        format!("no file has changed in {place}, so there is no crash to try. {remedy}.")
    });
    if found.obstacle.is_some() {
        return Ok(false);
    }
    let calls = count(found.calls, "file call");
    let seconds = campaign.budget.left().as_secs();
    engine.events.note(&format!("trying the crashes of {calls} for up to {seconds} s"));
    try_all(engine, request, campaign, &recorded, journal)
}

fn record(
    engine: &Engine,
    request: &CrashTestRequest,
    campaign: &mut Campaign<CrashResults>,
) -> Result<bool> {
    let is_short = campaign.results.is_short;
    let folder = layout::of_recording(&campaign.dir, is_short);
    engine.events.note(&format!("recording one run, in {}", folder.display()));
    // The run of a target has its own limits.
    let limit = request.commands().map_or(Duration::MAX, |_| campaign.budget.total.max(RECORDING_TIME_MIN));
    let job =
        worker::job((), campaign.dir.join(layout::TRIALS).join("0"), Order::Record { is_short }, Vec::new());
    match worker::alone(engine, job, limit)? {
        Alone::Ended(reply) => {
            if let TrialResult::Failed { symptom, detail } = reply.result {
                campaign.add_recorded(symptom, detail);
                campaign.checkpoint()?;
            }
            Ok(false)
        }
        Alone::Interrupted => Ok(true),
        Alone::TimedOut => {
            let seconds = limit.as_secs();
            usage(format!(
                "--setup and --load did not end within {seconds} s: shorten them, or raise --budget"
            ))
        }
    }
}

fn try_all(
    engine: &Engine,
    request: &CrashTestRequest,
    campaign: &mut Campaign<CrashResults>,
    recorded: &Recorded,
    journal: Vec<Entry>,
) -> Result<bool> {
    let &Recorded { ref recording, ref acknowledged, first_write, load_time, .. } = recorded;
    let commands = request.commands();
    let slots = Slots::default();
    // What a second load acknowledges is in no recording.
    let crashes_recovery = request.crashes_recovery && !commands.is_some_and(|it| it.loads_again);
    let recoveries = Recoveries::new(if crashes_recovery { &slots } else { &[] });
    let scope = Scope {
        crash: request.crash,
        disks: campaign.results.disks.clone(),
        shard: request.options.shard,
        first_write,
    };
    let explorer = Explorer::new(recording, acknowledged, scope);
    // Only a real kill shows what memory holds for a mapped file.
    campaign.results.failing_calls.has_kills = !explorer.mapped_files().is_empty()
        && !recorded.points.is_empty()
        && (request.crash == CrashKind::Kill || request.io_errors);
    let done = journal
        .iter()
        .filter_map(|entry| if let Entry::Call(number) = entry { Some(*number) } else { None })
        .collect();
    let mut trials = Trials::new(campaign, commands, explorer, recoveries, first_write, request.deadline);
    journal.into_iter().try_for_each(|entry| trials.recall(entry))?;
    let mut queue =
        CallQueue { attempts: [].into(), base: commands.map(|_| &recording.bases[..]), load_time };
    let mut stages = || {
        Ok(list_calls(engine, &mut trials, recorded, &done, &mut queue)?
            || take_turns(engine, &mut trials, &mut queue)?
            || control_check(engine, request, &mut trials)?)
    };
    let interrupted = stages();
    trials.finish();
    campaign.results.suspected_hangs += queue.suspects();
    interrupted
}

/// The states have the first turn, because their controls tell whether anything can be tested, and how long a start takes.
fn list_calls(
    engine: &Engine,
    trials: &mut Trials<'_, '_>,
    Recorded { points, .. }: &Recorded,
    done: &HashSet<usize>,
    queue: &mut CallQueue<'_>,
) -> Result<bool> {
    let CrashResults { failing_calls, shard, crash, disks, .. } = trials.campaign.results.clone();
    let mut scope = CallScope {
        errors: failing_calls.has_errors,
        kills: failing_calls.has_kills,
        power_loss: None,
        shard,
    };
    if !scope.errors && !scope.kills {
        return Ok(false);
    }
    trials.turn.begin(&trials.campaign.budget, false);
    let interrupted = engine.execute(trials)?.is_interrupted();
    if interrupted || trials.campaign.results.obstacle.is_some() {
        return Ok(interrupted);
    }
    let has_syncs = points.iter().any(|point| point.call == CallKind::Fsync);
    if let Some(&disk) = disks.last().filter(|_| crash == CrashKind::Power && has_syncs) {
        let survives = match failing_calls.survives_power_loss {
            None => controls::survives_power_loss(engine, trials, disk)?,
            known => known,
        };
        trials.campaign.results.failing_calls.survives_power_loss = survives;
        let Some(survives) = survives else { return Ok(true) };
        scope.power_loss = survives.then_some(disk);
    }
    let left =
        call_faults(points, scope).into_iter().enumerate().filter(|(number, _)| !done.contains(number));
    queue.attempts.extend(left.map(CallAttempt::new));
    let found = &mut trials.campaign.results;
    found.failing_calls.left = queue.attempts.len() as u64;
    if points.len() >= POINTS_MAX {
        found.notes.insert(format!("Only the first {} calls can fail.", thousands(POINTS_MAX as u64)));
    }
    Ok(false)
}

fn take_turns(engine: &Engine, trials: &mut Trials<'_, '_>, queue: &mut CallQueue<'_>) -> Result<bool> {
    loop {
        let Trials { campaign, timeouts, turn, .. } = trials;
        turn.begin(&campaign.budget, false);
        let mut calls = CallTrials { queue, campaign, timeouts, turn };
        if calls.has_work() && engine.execute(&mut calls)?.is_interrupted() {
            return Ok(true);
        }
        let is_last = !calls.has_work();
        turn.begin(&campaign.budget, is_last);
        let interrupted = engine.execute(trials)?.is_interrupted();
        if interrupted || is_last {
            return Ok(interrupted);
        }
    }
}

/// A check that has never failed must show that it can.
fn control_check(engine: &Engine, request: &CrashTestRequest, trials: &mut Trials<'_, '_>) -> Result<bool> {
    let found = &trials.campaign.results;
    let is_needed = request.commands().is_some_and(|commands| !commands.accepts_loss)
        && found.obstacle.is_none()
        && found.failed + found.failing_calls.failed == 0;
    let is_blind = if is_needed { controls::is_blind(engine, trials)? } else { Some(false) };
    trials.campaign.results.is_blind = is_blind == Some(true);
    Ok(is_blind.is_none())
}
