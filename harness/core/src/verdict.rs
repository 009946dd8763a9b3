//! Verdicts: the possible results of a checker, and how the results of several checkers are merged.

use serde::{Deserialize, Serialize};

use crate::{Finding, Remark};

/// The format version of `verdict.json`.
pub const VERDICT_VERSION: u32 = 1;

/// The result of a checker or of a whole run. Variants are ordered by severity and merging takes the maximum, so an
/// undecided checker never hides a violation.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// No violation in this history.
    #[default]
    Valid,
    /// The run proves nothing: some kind of operation never succeeded, or no planned fault was verified to have taken
    /// effect.
    Vacuous,
    /// Undecided: the checker ran out of time or memory, or could not read the history.
    Unknown,
    /// A violation; the anomalies show where.
    Invalid,
}

impl Verdict {
    /// The more severe of the two.
    #[must_use]
    pub fn merge(self, other: Verdict) -> Verdict {
        self.max(other)
    }

    /// The name in `verdict.json`.
    pub fn as_str(self) -> &'static str {
        match self {
            Verdict::Valid => "valid",
            Verdict::Vacuous => "vacuous",
            Verdict::Unknown => "unknown",
            Verdict::Invalid => "invalid",
        }
    }
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_violation_is_never_masked() {
        use Verdict::{Invalid, Unknown, Vacuous, Valid};
        for other in [Valid, Vacuous, Unknown, Invalid] {
            assert_eq!(Invalid.merge(other), Invalid);
            assert_eq!(other.merge(Invalid), Invalid);
        }
        assert_eq!(Valid.merge(Vacuous), Vacuous);
        assert_eq!(Vacuous.merge(Unknown), Unknown);
    }

    #[test]
    fn a_run_without_findings_is_vacuous() {
        assert_eq!(Judgement::of(Vec::new()).verdict, Verdict::Vacuous);
    }
}
