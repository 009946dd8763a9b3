//! The promises that have rules of their own, which a run may fail to test.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

/// A promise with rules of its own. Others, such as `level` or `lease-ms`, only say how a workload's rules are judged.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "each is named like its promise or flag, which has the one description")]
pub enum TestablePromise {
    AgreeMs,
    Availability,
    Failover,
    MaxOutage,
    Recovery,
    RedeliveryMs,
    Renews,
    ReportsLoss,
    ServeMs,
    Sessions,
    StalenessMs,
}

impl TestablePromise {
    /// The one with this name in `--promise`.
    pub fn named(name: &str) -> Option<Self> {
        serde_json::from_value(json!(name)).ok()
    }
}

impl fmt::Display for TestablePromise {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(json!(self).as_str().unwrap_or_default())
    }
}
