//! What a finding says about a rule.

use serde::{Deserialize, Serialize};

/// How much a check could have failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Chances {
    /// This many observations could have broken the rule.
    Counted(u64),
    /// The rule was not tested, for this reason.
    NotTested(String),
}

/// What a run or a campaign says about a rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleResult {
    /// Its sentence.
    pub rule: String,
    /// Its outcome.
    #[serde(flatten)]
    pub outcome: RuleOutcome,
}

/// How a rule has fared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "status", rename_all = "kebab-case")]
pub enum RuleOutcome {
    /// It could have been broken, and was not.
    Held {
        /// How much was checked: "1,204 confirmed trades".
        evidence: String,
    },
    /// There is evidence against it.
    Broken {
        /// The anomalies that were found.
        anomalies: Vec<String>,
        /// The number of violations, as far as they were counted.
        count: u64,
        /// What usually breaks it.
        cause: UsualCause,
    },
    /// There is no evidence either way.
    NotTested {
        /// Why, and what would test it.
        reason: String,
    },
}

/// The usual causes of a broken rule, in words. Only `all` is stored; the judge restores the rest from the rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct UsualCause {
    /// All of them; empty if none is known.
    pub all: String,
    /// Those that need no fault; `None` if the rule is not known.
    #[serde(skip)]
    pub without_faults: Option<String>,
}
