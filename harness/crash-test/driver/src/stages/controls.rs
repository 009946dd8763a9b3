//! Trials whose results say what those of the others mean. Each returns `None` if it is interrupted.

use std::time::Duration;

use ordeal_campaign::internal::general_line;
use ordeal_core::internal::DiskModel;
use ordeal_crash_test_decisions::{Crash, Loss, Moment, State};
use ordeal_engine::error::Result;
use ordeal_engine::pool::Engine;
use ordeal_nemesis::internal::disk::Files;

use crate::layout;
use crate::stages::states::Trials;
use crate::worker::system::{TrialOrder, TrialResult};
use crate::worker::{self, Alone, Order, Reply};

/// Damage of this size at the end of a file lets most programs open it.
const SLIGHT_DAMAGE_BYTES: u64 = 64;

/// If a power loss after the whole load fails anyway, one after a failed sync shows nothing about that sync.
pub(crate) fn survives_power_loss(
    engine: &Engine,
    trials: &mut Trials<'_, '_>,
    disk: DiskModel,
) -> Result<Option<bool>> {
    let state = trials.explorer.state(Crash { disk, loss: Loss::Unsynced, ..after_load(trials) });
    Ok(start(engine, trials, state)?.map(|reply| reply.result == TrialResult::Passed))
}

/// Whether the check passes on emptied and on scrambled files, with all that the load has acknowledged.
pub(crate) fn is_blind(engine: &Engine, trials: &mut Trials<'_, '_>) -> Result<Option<bool>> {
    let whole = trials.explorer.state(after_load(trials));
    let damages: [fn(&Files) -> Files; 4] = [
        Files::emptied,
        Files::clone,
        |files| files.scrambled(SLIGHT_DAMAGE_BYTES),
        |files| files.scrambled(u64::MAX),
    ];
    let mut last_lines = Vec::new();
    for damage in damages {
        let state = State { files: whole.files.iter().map(damage).collect(), ..whole.clone() };
        let Some(reply) = start(engine, trials, state)? else { return Ok(None) };
        if reply.result != TrialResult::Passed {
            return Ok(Some(false));
        }
        last_lines.push(reply.observed.last_line.as_deref().map(general_line));
        // It has seen the damage, and passed. That it fails on files that it cannot open would prove nothing.
        if matches!(&last_lines[..], [_, undamaged, damaged] if undamaged != damaged) {
            break;
        }
    }
    Ok(Some(true))
}

fn after_load(trials: &Trials<'_, '_>) -> Crash {
    Crash::kill(Moment::last_with(trials.campaign.results.calls as usize))
}

fn start(
    engine: &Engine,
    Trials { campaign, timeouts, .. }: &Trials<'_, '_>,
    state: State,
) -> Result<Option<Reply>> {
    let order = TrialOrder::alone(campaign.results.is_short, state.acknowledged, timeouts.of_start(true));
    let out = campaign.dir.join(layout::TRIALS).join("control");
    let job = worker::job((), out, Order::Try(TrialOrder { only_checks: true, ..order }), state.files);
    Ok(match worker::alone(engine, job, Duration::MAX)? {
        Alone::Ended(reply) => Some(*reply),
        Alone::Interrupted | Alone::TimedOut => None,
    })
}
