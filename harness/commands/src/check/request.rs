//! What to check, and how.

use std::path::PathBuf;

use ordeal_checkers::Level;
use ordeal_core::Limits;
use ordeal_formats::Format;
use serde_json::Value;

/// Each field is described at the flag of `ordeal check` with the same name.
#[derive(Clone, Debug, Default)]
pub struct CheckRequest {
    pub path: PathBuf,
    pub model: Option<String>,
    pub workload: Option<String>,
    /// `THEIRS=OURS`
    pub renamed: Vec<String>,
    pub format: Option<Format>,
    pub initial: Option<Value>,
    pub independent: bool,
    pub limits: Limits,
    pub shrink_limit_ms: Option<u64>,
    pub level: Option<Isolation>,
    /// `NAME=VALUE`
    pub promise: Vec<String>,
    pub strict: bool,
    pub overdraft: bool,
    pub max_versions: Option<u64>,
    pub max_staleness_ms: Option<u64>,
    pub lease_ms: Option<u64>,
    pub order: Option<PathBuf>,
    /// Whether to write an HTML page, and where if not in its usual place.
    pub report: Option<Option<PathBuf>>,
}

/// An isolation level.
#[derive(Clone, Copy, Debug, Default)]
pub struct Isolation {
    pub level: Level,
    /// Whether lost updates are excluded in addition.
    pub has_stable_cursors: bool,
}
