//! A failover by each kind of fault. Random faults are too short to replace most primaries.

use ordeal_core::FAILOVER_STAGE;

use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: FAILOVER_STAGE,
    about: "The primary is cut off, paused and killed, each time until another node has taken over. If nobody says \
            who leads, each replica is cut off and paused in turn until the others write.",
    plan,
};

/// A partition is first, because only there the former primary keeps working.
const FAULTS: [&str; 3] = ["partition", "pause", "kill"];
/// The planned time of a failover. It lasts longer if the system needs that.
const FAILOVER_MS: u64 = 1_000;
/// The system may have no leader, so a short load spends its time on the random faults and on `availability` first.
const PRIORITY_WITHOUT_LEADER: u8 = 9;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "failovers");
    let possible = facts.possible_leaders(&mut script.rng);
    if !facts.can_fail_over() && possible.is_empty() {
        return Err(LeftOut::Unsuited);
    }
    let is_named = possible.is_empty() || facts.may_name_leader;
    // To find the leader by kills takes a restart of each node, which only a promise is worth.
    let has_kill = is_named || facts.promises_failover;
    for fault in if has_kill { &FAULTS[..] } else { &FAULTS[..2] } {
        script.add_failover(fault, &possible, FAILOVER_MS);
    }
    let duration_ms = script.end_ms();
    let mut steps = script.finish(duration_ms)?;
    if !is_named {
        steps.priority = Some(PRIORITY_WITHOUT_LEADER);
        if !facts.is_leaderless && !has_kill {
            steps.lacking = Some(facts.without_leader());
        }
    }
    Ok(steps)
}
