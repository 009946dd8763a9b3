//! Verdicts: the possible results of a checker, and how the results of several checkers are merged.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Key, newer};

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

/// One violation, with the operations that show it.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Anomaly {
    /// The established name, e.g. `nonlinearizable`, `lost-element`, `divergence`.
    pub name: String,
    /// An explanation in one or two sentences.
    pub message: String,
    /// The object (key) concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Key>,
    /// The indices of the events that show the violation, in the order in which to read them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<u64>,
    /// Further details as data.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub details: Value,
}

/// The field of an anomaly's details that holds the blamed operation.
const BLAMED: &str = "blamed";

impl Anomaly {
    /// Records the operation whose result is wrong, by the index of its invocation. Reports mark it.
    #[must_use]
    pub fn blaming(mut self, invocation: u64) -> Self {
        if self.details.is_object() || self.details.is_null() {
            self.details[BLAMED] = invocation.into();
        }
        self
    }

    /// The index of the invocation whose result is wrong; `None` if no single operation is to blame.
    pub fn blamed(&self) -> Option<u64> {
        self.details[BLAMED].as_u64()
    }

    /// The first sentence of the message, without the leading key and the full stop. Reports show it alone. Full stops
    /// within backticks do not end it.
    pub fn sentence(&self) -> &str {
        let of_key = self.key.as_ref().map(|key| format!("key {key}: "));
        let message = of_key.and_then(|of_key| self.message.strip_prefix(&*of_key)).unwrap_or(&self.message);
        let line = message.lines().next().unwrap_or_default();
        let mut quoted = false;
        for (at, c) in line.char_indices() {
            if c == '`' {
                // A quoted name may itself contain a backtick. So a quotation does not begin after a letter or digit,
                // nor end before one.
                let after_word = line[..at].ends_with(char::is_alphanumeric);
                let before_word = line[at + 1..].starts_with(char::is_alphanumeric);
                quoted = if quoted { before_word } else { !after_word };
            }
            // `[.. 7 8]` is a list whose beginning was left out, not the end of a sentence.
            if !quoted && line[at..].starts_with(". ") && !line[..at].ends_with('.') {
                return &line[..at];
            }
        }
        line.trim_end_matches('.')
    }
}

/// The result of one checker.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Finding {
    /// The checker's name.
    pub checker: String,
    /// Its verdict.
    pub verdict: Verdict,
    /// One line: what was checked, or why it could not be.
    pub summary: String,
    /// The violations, most severe first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub anomalies: Vec<Anomaly>,
    /// Measurements by name; the name includes the unit, e.g. `latency_ms_p99`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub measurements: BTreeMap<String, Value>,
}

impl Finding {
    /// A finding without anomalies.
    pub fn new(checker: impl Into<String>, verdict: Verdict, summary: impl Into<String>) -> Self {
        Finding {
            checker: checker.into(),
            verdict,
            summary: summary.into(),
            anomalies: Vec::new(),
            measurements: BTreeMap::new(),
        }
    }

    /// Adds a measurement.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.measurements.insert(name.to_owned(), value.into());
        self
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
    /// The size of the history; missing in files of the first releases.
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

impl VerdictFile {
    /// Reads a verdict of this version or an older one.
    ///
    /// # Errors
    /// Why the file cannot be read, in one sentence.
    pub fn from_json(text: &str) -> Result<VerdictFile, String> {
        let value: Value = serde_json::from_str(text).map_err(|e| format!("not a verdict: {e}"))?;
        match value.get("version").and_then(Value::as_u64) {
            Some(version) if version > u64::from(VERDICT_VERSION) => {
                Err(newer("verdict", version, VERDICT_VERSION))
            }
            _ => serde_json::from_value(value).map_err(|e| format!("not a verdict: {e}")),
        }
    }
}

/// The result of a run: all findings and the most severe verdict among them.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Judgement {
    /// The most severe verdict of all findings.
    pub verdict: Verdict,
    /// One per checker.
    pub findings: Vec<Finding>,
}

impl Judgement {
    /// Merges findings. Without any, the verdict is `Vacuous`, never `Valid`.
    pub fn of(findings: Vec<Finding>) -> Self {
        let verdict = findings.iter().map(|f| f.verdict).max().unwrap_or(Verdict::Vacuous);
        Judgement { verdict, findings }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_stops_in_quotations_do_not_end_a_sentence() {
        for (message, sentence) in [
            ("n1 answered `a. b` late. It was asked.", "n1 answered `a. b` late"),
            ("at 1.5 s nothing came.\nMore.", "at 1.5 s nothing came"),
            ("`open. end", "`open. end"),
            ("n`1 answered `read. ` late. More.", "n`1 answered `read. ` late"),
            ("`n1 answered `read. 1` late. More.", "`n1 answered `read. 1` late"),
            ("n1` answered late. More.", "n1` answered late"),
            ("it read [.. 6 7] late. More.", "it read [.. 6 7] late"),
            ("key a. b: `x` is gone. More.", "`x` is gone"),
            ("", ""),
        ] {
            let anomaly = Anomaly {
                name: "lost".to_owned(),
                message: message.to_owned(),
                key: Some(Key::Text("a. b".to_owned())),
                events: Vec::new(),
                details: Value::Null,
            };
            assert_eq!(anomaly.sentence(), sentence);
        }
    }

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
    fn a_verdict_without_a_version_has_version_1() {
        let first = r#"{"verdict": "valid", "findings": []}"#;
        let file = VerdictFile::from_json(first).unwrap();
        assert_eq!((file.version, file.judgement.verdict, file.totals), (1, Verdict::Valid, None));
        let now = VerdictFile { totals: Some(Totals { ok: 3, ..Totals::default() }), ..file };
        assert_eq!(VerdictFile::from_json(&serde_json::to_string(&now).unwrap()), Ok(now));
        let later = VerdictFile::from_json(r#"{"version": 2, "verdicts": []}"#).unwrap_err();
        assert!(later.contains("written by a later ordeal"), "{later}");
    }

    #[test]
    fn a_run_without_findings_is_vacuous() {
        assert_eq!(Judgement::of(Vec::new()).verdict, Verdict::Vacuous);
    }
}
