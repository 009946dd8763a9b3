//! A failover by each kind of fault. Random faults are too short to replace most primaries.

use ordeal_core::{Condition, FAILOVER_STAGE};
use ordeal_nemesis::Argument::Primary;

use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: FAILOVER_STAGE,
    about: "The primary is cut off, paused and killed, each time until another node has taken over.",
    plan,
};

/// A partition is first, because only there the former primary keeps working.
const FAULTS: [&str; 3] = ["partition", "pause", "kill"];
/// The time before each fault.
const REST_MS: u64 = 500;
/// The planned time of a failover. It lasts longer if the system needs that.
const FAILOVER_MS: u64 = 1_000;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    if !facts.can_fail_over() {
        return Err(LeftOut::Unsuited);
    }
    let mut script = Script::new(facts, "failovers");
    for fault in FAULTS {
        if let Some(step) = script.add(&[fault], &[Primary], script.end_ms() + REST_MS, FAILOVER_MS) {
            step.marks.after = Some(Condition::Ready);
            step.marks.until = Some(Condition::NewPrimary);
        }
    }
    let duration_ms = script.end_ms();
    script.finish(duration_ms)
}
