//! What an audit runs. The file `audit.json` stores it, to continue the audit and to merge its parts.

use std::path::Path;

use ordeal_campaign::Shard;
use ordeal_campaign::audit::Settings;
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::{folder, saved};

const FILE: &str = "audit.json";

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
    #[serde(default, with = "crate::shard")]
    pub shard: Option<Shard>,
}

impl AuditRequest {
    /// The duration of the load; `None`: that of a default run.
    pub(super) fn load_ms(&self) -> Option<u64> {
        self.for_ms.or((!self.blind).then_some(30_000))
    }

    pub(super) fn settings(&self) -> Settings {
        Settings { seed: self.seed, runs: self.runs, all_runs: self.all_runs, shard: self.shard }
    }
}

/// The contents of `audit.json`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Stored {
    #[serde(flatten)]
    pub(crate) request: AuditRequest,
    /// Whether all its runs were made; `None` in audits of earlier versions.
    pub(crate) finished: Option<bool>,
}

impl Stored {
    /// `None` if the directory has no audit.
    pub(crate) fn read(dir: &Path) -> Result<Option<Stored>> {
        let read = |text: String| serde_json::from_str(&text).map_err(|_| folder::damaged(&dir.join(FILE)));
        folder::read(dir, FILE)?.map(read).transpose()
    }

    pub(super) fn save(request: &AuditRequest, is_finished: bool, dir: &Path) -> Result<()> {
        let request = AuditRequest { for_ms: request.load_ms(), ..request.clone() };
        let text = serde_json::to_string(&Stored { request, finished: Some(is_finished) })? + "\n";
        saved::replace(&dir.join(FILE), text.as_bytes())
    }
}
