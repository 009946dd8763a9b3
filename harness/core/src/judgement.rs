//! The result of a run, and the file that stores it.

use serde::{Deserialize, Serialize};

use crate::{Finding, Remark, Verdict};

/// The format version of `verdict.json`.
pub const VERDICT_VERSION: u32 = 1;

/// The contents of `verdict.json`.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VerdictFile {
    /// The format version.
    #[serde(default = "first_version")]
    pub version: u32,
    /// The verdict and all findings.
    #[serde(flatten)]
    pub judgement: Judgement,
    /// The size of the history, if it is recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub totals: Option<Totals>,
    /// An incomplete last line of the history, which was ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_off: Option<String>,
}

fn first_version() -> u32 {
    1
}

/// The size of a history.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Operations that took effect.
    pub ok: u64,
    /// Operations that certainly did not take effect.
    pub fail: u64,
    /// Operations with an unknown outcome.
    pub info: u64,
    /// The latest timestamp, in nanoseconds; 0 if there are none.
    pub time_ns_max: u64,
}

/// The result of a run: all findings and the most severe verdict among them.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Judgement {
    /// The most severe verdict of all findings.
    pub verdict: Verdict,
    /// One per checker.
    #[cfg_attr(feature = "schema", schemars(with = "Vec<crate::stored::verdict::StoredFinding>"))]
    pub findings: Vec<Finding>,
}

impl Judgement {
    /// Merges findings. Without any, the verdict is `Vacuous`, never `Valid`.
    pub fn of(findings: Vec<Finding>) -> Self {
        let verdict = findings.iter().map(|f| f.verdict).max().unwrap_or(Verdict::Vacuous);
        Judgement { verdict, findings }
    }

    /// The remarks of one kind in all findings.
    pub fn remarks(&self, kind: Remark) -> Vec<String> {
        self.findings.iter().filter_map(|finding| finding.remarks.get(&kind)).flatten().cloned().collect()
    }
}
