//! The random faults, which fill the time that the other stages leave. The nemesis draws them once that time is known.

use ordeal_core::RANDOM_STAGE;

use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: RANDOM_STAGE,
    about: "Brief faults overlap at random times, or by a timetable in the use cases with leases.",
    plan,
};

/// Reserves the least time in which each kind of fault can have an effect.
fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let usual_ms = facts.setting.duration_ms;
    let duration_ms = if facts.has_timetable { usual_ms } else { usual_ms / 2 };
    Ok(Steps { duration_ms, ..Steps::default() })
}
