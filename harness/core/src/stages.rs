//! The stages of a run, as its plan has them. The planner has their table.

use serde::{Deserialize, Serialize};

/// The stage in the warm-up, which has no steps.
pub const BURST_STAGE: &str = "burst";
/// The stage that interrupts each write of a file of requests.
pub const INTERRUPTED_WRITES_STAGE: &str = "interrupted-writes";
/// The stage whose effect the judge looks for itself.
pub const FAILOVER_STAGE: &str = "failover";
/// How long a deposed leader stays cut off once another node has taken over.
pub const DEPOSED_MS: u64 = 2_000;
/// The stage whose violations may be no news to a system that is only meant to survive kills.
pub const POWER_LOSS_STAGE: &str = "power-loss";
/// The stage that fills the time which the others leave.
pub const RANDOM_STAGE: &str = "random";

/// Which stages a plan has.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Stages {
    /// Those that it has, in the order of time.
    pub planned: Vec<String>,
    /// Those that suit the system, but which it lacks as a whole or in part.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<StageLeftOut>,
}

/// A stage that a run lacks.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StageLeftOut {
    /// Its name.
    pub stage: String,
    /// What brings it back.
    pub remedy: String,
}
