//! Keeps standbys away for as long as a failover took, so that their sessions and leases end while the primary stays.
//!
//! That comes last in a schedule, because a later fault could remove a second leader that it has caused.

use ordeal_core::internal::Marks;
use ordeal_core::{Condition, Effect, FaultStep, Rng, Words, names};

use super::leeway::{Leeway, Schedule};
use super::{Asked, Setting, When};
use crate::fault::kinds::Feature;

/// So many are away, one after the other. They are not alike: one of them is next in line.
const STANDBYS_MAX: usize = 2;
/// The least time for which each is away.
const AWAY_MS: u64 = 1_000;
/// The same with the time after it.
const PERIOD_MS: u64 = 1_500;

/// Prolongs a schedule that has failovers, if it may pause any node.
pub(super) fn append(
    schedule: &mut Schedule,
    asked: &[Asked<'_>],
    setting: Setting,
    leeway: Leeway<'_>,
) -> Result<(), String> {
    let may_pause = |asked: &&Asked<'_>| {
        let clause = asked.clause;
        let spec = clause.kind.spec();
        let is_open = clause.when == When::Drawn && clause.words.are_all(|word| word == "one");
        spec.is(Feature::FailsOver) && spec.has(Effect::Suspended) && (leeway.are_defaults || is_open)
    };
    let has_failovers = schedule.steps.iter().any(|step| step.until() == Some(Condition::NewPrimary));
    if !has_failovers || !leeway.may_prolong {
        return Ok(());
    }
    let Some(pause) = asked.iter().find(may_pause) else { return Ok(()) };
    let rng = &mut Rng::fork(setting.seed, "standbys");
    for position in 0..STANDBYS_MAX.min(setting.nodes - setting.joining - 1) {
        // The run puts the standby in the place of this node.
        let mut args = pause.fault.read(Words::parse(&names::node(0)), rng, setting.nodes, true)?;
        Marks::edit(&mut args, |marks| {
            marks.standby = Some(position);
            marks.after = Some(Condition::Ready);
        });
        let fault = pause.fault.name().to_owned();
        schedule.steps.push(FaultStep {
            at_ms: schedule.duration_ms,
            for_ms: AWAY_MS,
            fault,
            args,
            trigger: None,
        });
        schedule.duration_ms += PERIOD_MS;
    }
    Ok(())
}
