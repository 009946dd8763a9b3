//! What an audit runs.

use ordeal_campaign::Shard;
use ordeal_campaign::audit::Settings;
use serde::{Deserialize, Serialize};

/// Each field is described at the flag of `ordeal audit` with the same name.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AuditRequest {
    pub targets: Vec<String>,
    pub bugs: Vec<String>,
    pub sound: bool,
    pub faults: Vec<String>,
    #[serde(default)]
    pub blind: bool,
    pub for_ms: Option<u64>,
    pub runs: u32,
    pub seed: u64,
    pub all_runs: bool,
    pub speed: Option<u32>,
}

impl AuditRequest {
    /// The duration of the load; `None`: that of a default run.
    pub(super) fn load_ms(&self) -> Option<u64> {
        if self.blind { self.for_ms } else { self.for_ms.or(Some(30_000)) }
    }

    pub(super) fn settings(&self, shard: Option<Shard>) -> Settings {
        Settings { seed: self.seed, runs: self.runs, all_runs: self.all_runs, shard }
    }
}
