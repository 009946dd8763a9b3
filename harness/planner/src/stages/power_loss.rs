//! A power loss of all nodes. A kill leaves the kernel's cache, so only this shows whether a write was synced.

use ordeal_core::{Condition, POWER_LOSS_STAGE};
use ordeal_nemesis::Argument::All;

use super::script::{RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, MissingFault, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: POWER_LOSS_STAGE,
    about: "If the contract says that writes are durable, or `survives` has it, all nodes lose power right after \
            acknowledged writes, twice.",
    plan,
};

const FAULT: &str = "power-loss";
/// The second follows the first writes after a recovery, which may have left files unsynced too.
const TIMES: usize = 2;
const DOWN_MS: u64 = 300;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    if !facts.has_writes {
        return Err(LeftOut::Unsuited);
    }
    // Many systems trade this for speed, so somebody must have promised it.
    if !facts.is_durable && facts.allowed.is_none() {
        return Err(LeftOut::Faults(vec![MissingFault::NotAllowed(FAULT.to_owned())]));
    }
    let mut script = Script::new(facts, "power loss");
    for _ in 0..TIMES {
        if let Some(step) = script.add(&[FAULT], &[All], script.end_ms(), DOWN_MS) {
            step.marks.after = Some(Condition::Ready);
        }
    }
    let duration_ms = script.end_ms() + RECOVERY_MS;
    script.finish(duration_ms)
}
