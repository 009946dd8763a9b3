//! Single trials whose results say what those of the others mean.

use std::time::Duration;

use ordeal_core::{DiskModel, general_line};
use ordeal_crash_test_decisions::{Crash, CrashState, Loss, MachineSharing, TrialResult};
use ordeal_engine::error::Result;
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::stage::Completion;
use ordeal_nemesis::disk::Files;

use super::context::StageContext;
use super::states::StateTrials;
use crate::layout;
use crate::protocol::job::{JobEnd, run_single, worker_job};
use crate::protocol::order::{TrialOrder, WorkerOrder};

/// Damage of this size at the end of a file lets most programs open it.
const SLIGHT_DAMAGE_BYTES: u64 = 64;

/// Notes whether the system passes a power loss after its whole load, unless that is known. If it does not, a power
/// loss after a failed sync shows nothing about that sync.
pub(super) fn try_power_loss(
    engine: &Engine,
    states: &mut StateTrials<'_, '_>,
    disk: DiskModel,
) -> Result<Completion> {
    if states.context.campaign.results.failing_calls.survives_power_loss.is_some() {
        return Ok(Completion::Finished);
    }
    let state =
        states.explorer.state(Crash { disk, loss: Loss::Unsynced, ..states.context.kill_after_load() });
    let JobEnd::Replied(reply) = check(engine, &states.context, state)? else {
        return Ok(Completion::Interrupted);
    };
    states.context.campaign.results.failing_calls.survives_power_loss =
        Some(reply.result == TrialResult::Passed);
    Ok(Completion::Finished)
}

/// A check that has never failed must show that it can. It is blind if it passes on emptied and on scrambled files,
/// with all that the load has acknowledged.
pub(super) fn try_damaged_files(engine: &Engine, states: &mut StateTrials<'_, '_>) -> Result<Completion> {
    let must_notice_damage = states.context.request.commands().is_some_and(|commands| !commands.accepts_loss);
    let results = &mut states.context.campaign.results;
    results.is_blind = false;
    let has_failed = results.failed > 0 || results.failing_calls.failed > 0;
    if !must_notice_damage || has_failed || results.obstacle.is_some() {
        return Ok(Completion::Finished);
    }

    let whole = states.explorer.state(states.context.kill_after_load());
    let damages: [fn(&Files) -> Files; 4] = [
        Files::emptied,
        Files::clone,
        |files| files.scrambled(SLIGHT_DAMAGE_BYTES),
        |files| files.scrambled(u64::MAX),
    ];
    let mut last_lines = Vec::new();
    for damage in damages {
        let state = CrashState { files: whole.files.iter().map(damage).collect(), ..whole.clone() };
        let JobEnd::Replied(reply) = check(engine, &states.context, state)? else {
            return Ok(Completion::Interrupted);
        };
        if reply.result != TrialResult::Passed {
            return Ok(Completion::Finished);
        }
        last_lines.push(reply.observed.last_line.as_deref().map(general_line));
        // It has seen the slight damage, and passed. That it fails on files that it cannot open would prove nothing.
        if let [_emptied, undamaged, slightly_damaged] = &last_lines[..]
            && undamaged != slightly_damaged
        {
            break;
        }
    }
    states.context.campaign.results.is_blind = true;
    Ok(Completion::Finished)
}

/// Tries a state alone, without `--load-again`.
fn check(engine: &Engine, context: &StageContext<'_>, state: CrashState) -> Result<JobEnd> {
    let timeout = context.timeouts.of_start(MachineSharing::Alone);
    let order = TrialOrder { only_checks: true, ..context.last_try_order(state.acknowledged, None, timeout) };
    let out = layout::of_trial(&context.campaign.dir, "control");
    run_single(engine, worker_job((), out, WorkerOrder::Try(order), state.files), Duration::MAX)
}
