//! Keeps standbys away for longer than a failover took, so that their sessions and leases end while the primary stays.

use ordeal_core::Condition;
use ordeal_nemesis::Argument::AnyNode;

use super::failover;
use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "standbys",
    about: "Up to two standbys of the primary are paused, each for longer than a failover has taken.",
    plan,
};

/// So many are away, one after the other. They are not alike: one of them is next in line.
const STANDBYS_MAX: usize = 2;
/// The least time for which each is away.
const AWAY_MS: u64 = 1_000;
/// The time after each.
const REST_MS: u64 = 500;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "standbys");
    if !facts.can_fail_over() {
        if facts.possible_leaders(&mut script.rng).is_empty() {
            return Err(LeftOut::Unsuited);
        }
        if !facts.may_name_leader {
            return Err(facts.without_leader());
        }
    }
    if facts.is_selected(&STAGE) && !facts.is_selected(&failover::STAGE) {
        return Err(LeftOut::Setting("add `failover` to `--stages`, which measures its time".to_owned()));
    }
    let mut duration_ms = 0;
    for position in 0..STANDBYS_MAX.min(facts.initial_members() - 1) {
        // The run puts the standby in the place of this node.
        if let Some(step) = script.add(&["pause"], &[AnyNode], duration_ms, AWAY_MS) {
            step.marks.after = Some(Condition::Ready);
            step.marks.standby = Some(position);
            duration_ms += AWAY_MS + REST_MS;
        }
    }
    if !facts.can_fail_over() {
        script.mark_as_extra();
    }
    script.finish(duration_ms)
}
