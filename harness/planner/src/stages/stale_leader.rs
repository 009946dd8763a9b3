//! A leader wakes from a pause, and nobody can tell it that it has been replaced.
//!
//! A partition alone lets its timers run, and after a pause alone, its successor's messages come first. Source: Kleppmann,
//! "Designing Data-Intensive Applications", chapter 8, "Process Pauses".

use ordeal_nemesis::Argument::AnyNode;

use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "stale-leader",
    about: "The leader is paused and cut off until another node has taken over. It wakes to a burst of clients, and \
            stays cut off for 1 s.",
    plan,
};

/// The least time of the pause, and the time for which the partition outlasts it.
const STEP_MS: u64 = 1_000;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "stale leader");
    let possible = facts.possible_leaders(&mut script.rng);
    if !facts.can_fail_over() && (facts.is_leaderless || possible.is_empty()) {
        return Err(LeftOut::Unsuited);
    }
    facts.may_be_unavailable()?;
    if let Some(at_ms) = script.add_failover("pause", &possible, STEP_MS).map(|pause| pause.at_ms)
        && let Some(partition) = script.add(&["partition"], &[AnyNode], at_ms, STEP_MS)
    {
        partition.marks.outlasts_failover = Some(true);
        partition.marks.few_keys = Some(true);
    } else {
        // The stage `failover` has a pause alone.
        script.steps.clear();
    }
    script.mark_as_extra();
    let duration_ms = script.end_ms() + STEP_MS;
    script.finish(duration_ms)
}
