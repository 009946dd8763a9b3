//! The course of a crash test: each recording, then its crash states and failing calls in turns, then the failing states
//! without a cause, and last the control of the check.

mod attempt;
mod calls;
mod context;
mod controls;
mod hangs;
mod record;
mod recoveries;
mod states;
mod turn;
mod untraced;

use std::mem;
use std::time::Duration;

use ordeal_core::text::thousands;
use ordeal_crash_test_decisions::{CallScope, CrashKind, CrashScope, Explorer, call_faults};
use ordeal_engine::error::{Error, Result};
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::stage::Completion;
use ordeal_nemesis::disk::{CallKind, POINTS_MAX, Point};
use ordeal_report::count;

use self::calls::{CallQueue, CallTrials};
use self::context::StageContext;
use self::recoveries::{Recoveries, RecoverySlots};
use self::states::StateTrials;
use crate::layout;
use crate::protocol::recording::RecordedLoad;
use crate::request::CrashTestRequest;
use crate::results::journal::{self, JournalEntry};
use crate::results::{CrashCampaign, keep};

/// Runs all stages. `journal` has the lines from before an interruption. `hang_time_min` goes into each trial's order.
pub(crate) fn execute(
    engine: &Engine,
    request: &CrashTestRequest,
    hang_time_min: Option<Duration>,
    campaign: &mut CrashCampaign,
    journal: Vec<JournalEntry>,
) -> Result<Completion> {
    keep::checkpoint(campaign)?;
    campaign.remove(layout::TRIALS);
    let mut journal = journal::of_last_recording(journal);
    if campaign.results.is_short {
        campaign.budget.hold_back(campaign.budget.total / 2);
        let completion = test_recording(engine, request, hang_time_min, campaign, mem::take(&mut journal));
        campaign.budget.hold_back(Duration::ZERO);
        if !is_long_recording_due(campaign, &completion) {
            return completion;
        }
        campaign.results.end_short_recording();
    }
    let completion = test_recording(engine, request, hang_time_min, campaign, journal)?;
    if completion == Completion::Finished {
        // They are in this result. A continuation with a larger budget tests only the long recording.
        campaign.results.hangs_of_short_recording = 0;
    }
    Ok(completion)
}

/// `completion`: how the test of the short recording has ended.
fn is_long_recording_due(campaign: &CrashCampaign, completion: &Result<Completion>) -> bool {
    // It may have been too short for a single write.
    let had_no_calls = campaign.results.calls == 0;
    let can_go_on = campaign.results.obstacle.is_none() && !campaign.budget.left().is_zero();
    match completion {
        Ok(Completion::Finished) => had_no_calls || can_go_on,
        Err(Error::Aborted(_)) => had_no_calls,
        Ok(Completion::Interrupted) | Err(_) => false,
    }
}

/// Records the load, unless the folder has that recording, and tries its crashes.
fn test_recording(
    engine: &Engine,
    request: &CrashTestRequest,
    hang_time_min: Option<Duration>,
    campaign: &mut CrashCampaign,
    mut journal: Vec<JournalEntry>,
) -> Result<Completion> {
    if record::is_due(campaign) {
        record::begin(campaign, &mut journal)?;
        if record::run(engine, request, campaign)?.is_interrupted() {
            return Ok(Completion::Interrupted);
        }
    }
    let Some(recorded) = record::read(request, campaign)? else { return Ok(Completion::Finished) };
    let calls = count(campaign.results.calls, "file call");
    let seconds = campaign.budget.left().as_secs();
    engine.events.note(&format!("trying the crashes of {calls} for up to {seconds} s"));
    try_recording(engine, StageContext::new(request, hang_time_min, campaign), &recorded, journal)
}

fn try_recording(
    engine: &Engine,
    context: StageContext<'_>,
    recorded: &RecordedLoad,
    journal: Vec<JournalEntry>,
) -> Result<Completion> {
    let request = context.request;
    let slots = RecoverySlots::default();
    // What a second load acknowledges is in no recording.
    let loads_again = request.commands().is_some_and(|commands| commands.loads_again);
    let recoveries = Recoveries::new(if request.crashes_recovery && !loads_again { &slots } else { &[] });
    let scope = CrashScope {
        crash: request.crash,
        disks: context.campaign.results.disks.clone(),
        shard: request.options.shard,
        first_write: recorded.first_write,
    };
    let explorer = Explorer::new(&recorded.recording, &recorded.acknowledged, scope);

    // Only a real kill shows what memory holds for a mapped file.
    let wants_kills = request.crash == CrashKind::Kill || request.io_errors;
    let has_mapped_files = !explorer.mapped_files().is_empty();
    context.campaign.results.failing_calls.has_kills =
        wants_kills && has_mapped_files && !recorded.points.is_empty();

    let mut queue = CallQueue::new(recorded, request.subject_kind(), &journal);
    let mut states = StateTrials::new(context, explorer, recoveries, recorded.first_write);
    states.recall(journal)?;
    let completion = run_trials(engine, &mut states, &mut queue, &recorded.points);
    states.note_coverage();
    let suspected_hangs = states.suspected_hangs() + queue.suspected_hangs();
    let results = &mut states.context.campaign.results;
    results.suspected_hangs = suspected_hangs.saturating_add(results.hangs_of_short_recording);
    completion
}

fn run_trials(
    engine: &Engine,
    states: &mut StateTrials<'_, '_>,
    queue: &mut CallQueue<'_>,
    points: &[Point],
) -> Result<Completion> {
    if list_failing_calls(engine, states, queue, points)?.is_interrupted() {
        return Ok(Completion::Interrupted);
    }
    if take_turns(engine, states, queue)?.is_interrupted() {
        return Ok(Completion::Interrupted);
    }
    if untraced::confirm(engine, &mut states.context)?.is_interrupted() {
        return Ok(Completion::Interrupted);
    }
    controls::try_damaged_files(engine, states)
}

/// Fills the queue, if calls are to fail at all. The states have a turn first, because their controls tell whether
/// anything can be tested, and how long a start takes.
fn list_failing_calls(
    engine: &Engine,
    states: &mut StateTrials<'_, '_>,
    queue: &mut CallQueue<'_>,
    points: &[Point],
) -> Result<Completion> {
    let results = &states.context.campaign.results;
    let mut scope = CallScope {
        errors: results.failing_calls.has_errors,
        kills: results.failing_calls.has_kills,
        signals: results.failing_calls.has_signals,
        power_loss: None,
        shard: results.shard,
    };
    if !scope.errors && !scope.kills && !scope.signals {
        return Ok(Completion::Finished);
    }
    states.context.begin_turn();
    let completion = engine.execute(states)?;
    let results = &states.context.campaign.results;
    if completion.is_interrupted() || results.obstacle.is_some() {
        return Ok(completion);
    }

    let has_syncs = points.iter().any(|point| point.call == CallKind::Fsync);
    if results.crash == CrashKind::Power
        && has_syncs
        && results.unseen_syncs.is_none()
        && let Some(&disk) = results.disks.last()
    {
        if controls::try_power_loss(engine, states, disk)?.is_interrupted() {
            return Ok(Completion::Interrupted);
        }
        if states.context.campaign.results.failing_calls.survives_power_loss == Some(true) {
            scope.power_loss = Some(disk);
        }
    }

    queue.fill(call_faults(points, scope));
    let results = &mut states.context.campaign.results;
    results.failing_calls.left = queue.len() as u64;
    if points.len() >= POINTS_MAX {
        results.notes.insert(format!("Only the first {} calls can fail.", thousands(POINTS_MAX as u64)));
    }
    Ok(Completion::Finished)
}

/// Lets failing calls and crash states take turns. Once no call is left, the states get all remaining time.
fn take_turns(
    engine: &Engine,
    states: &mut StateTrials<'_, '_>,
    queue: &mut CallQueue<'_>,
) -> Result<Completion> {
    loop {
        states.context.begin_turn();
        let mut calls = CallTrials::new(queue, &mut states.context);
        if calls.has_work() && engine.execute(&mut calls)?.is_interrupted() {
            return Ok(Completion::Interrupted);
        }
        if !calls.has_work() {
            states.context.turn.begin_last();
            return engine.execute(states);
        }
        states.context.begin_turn();
        if engine.execute(states)?.is_interrupted() {
            return Ok(Completion::Interrupted);
        }
    }
}
