//! Rules: the promises that checkers test, each in one sentence, and what a finding says about them.
//!
//! A rule stands beside its checker. The checker names the evidence that it had for each, and reports list the results.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::numbers::thousands;
use crate::{Anomaly, Finding, Verdict};

/// The measurement with a number or a reason for each rule, by the name of its first anomaly.
const EVIDENCE: &str = "evidence";
/// The measurement with the number of violations of each anomaly, if the finding does not list them all.
pub const COUNTS: &str = "violations_by_anomaly";
/// The measurement with the reason why an invalid finding could not judge everything.
pub const INCOMPLETE: &str = "incomplete";
/// The measurement that lists how work has stopped, such as "nothing was delivered in the last 70 s". It may explain
/// the violations, so reports print it before them.
pub const STANDSTILLS: &str = "standstills";
/// The field of an anomaly's details that says what is wrong with the result of the blamed operation.
const MARK: &str = "mark";

/// A promise that users would recognise as one of their system.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// One plain sentence without a full stop: "A confirmed trade keeps its details". Rules of several checkers with the
    /// same sentence are one rule.
    pub sentence: &'static str,
    /// The names of the anomalies that break it.
    pub anomalies: &'static [&'static str],
    /// Their usual cause, as a clause in lower case: "a retry is executed again".
    pub cause: &'static str,
    /// What its checker counts as evidence; "(s)" marks the plural: "confirmed trade(s)". Empty if it counts nothing;
    /// the summary of the finding is the evidence then.
    pub evidence: &'static str,
}

/// The rules of one checker.
#[derive(Clone, Copy, Debug)]
pub struct CheckerRules {
    /// The name of its findings. Without parentheses, it stands for all its variants: `list-append`.
    pub checker: &'static str,
    /// What it always checks. A checker that only describes the run has no rules at all.
    pub always: &'static [Rule],
    /// What it only checks under some promises or options. These are listed if they are broken or have [`Evidence`].
    pub optional: &'static [Rule],
}

impl CheckerRules {
    /// Without optional rules.
    pub const fn new(checker: &'static str, always: &'static [Rule]) -> Self {
        CheckerRules { checker, always, optional: &[] }
    }

    /// The entry of a table for the findings with this name.
    pub fn find<'t>(table: &'t [CheckerRules], checker: &str) -> Option<&'t CheckerRules> {
        let family = checker.split('(').next().unwrap_or_default();
        let named = |name: &str| table.iter().find(|entry| entry.checker == name);
        named(checker).or_else(|| named(family))
    }

    /// All its rules.
    pub fn all(&self) -> impl Iterator<Item = &'static Rule> + use<> {
        self.always.iter().chain(self.optional)
    }
}

/// Records how much a check could have failed.
pub trait Evidence {
    /// The history had this many things of the rule's `evidence`. With none, the rule was not tested.
    #[must_use]
    fn tested(self, rule: &Rule, count: usize) -> Self;

    /// The rule was not tested. `reason` says why, and what would test it: "no lease is promised; set `lease-ms`".
    #[must_use]
    fn not_tested(self, rule: &Rule, reason: &str) -> Self;
}

impl Evidence for Finding {
    fn tested(self, rule: &Rule, count: usize) -> Self {
        with_evidence(self, rule, count.into())
    }

    fn not_tested(self, rule: &Rule, reason: &str) -> Self {
        with_evidence(self, rule, reason.into())
    }
}

fn with_evidence(mut finding: Finding, rule: &Rule, evidence: Value) -> Finding {
    if let Some(name) = rule.anomalies.first() {
        finding.measurements.entry(EVIDENCE.to_owned()).or_default()[name] = evidence;
    }
    finding
}

/// Marks the wrong value of an anomaly.
pub trait Marked {
    /// Says in a few words what is wrong with the result of the blamed operation: `lacks "e975"`, `price 128, not 131`.
    /// Reports print it after that result, in place of the message. Call it after the details are set.
    #[must_use]
    fn marking(self, wrong: impl Into<String>) -> Self;

    /// Those words.
    fn mark(&self) -> Option<&str>;
}

impl Marked for Anomaly {
    fn marking(mut self, wrong: impl Into<String>) -> Self {
        if self.details.is_object() || self.details.is_null() {
            self.details[MARK] = wrong.into().into();
        }
        self
    }

    fn mark(&self) -> Option<&str> {
        self.details[MARK].as_str()
    }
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
        /// The usual cause; empty if none is known.
        cause: String,
    },
    /// There is no evidence either way.
    NotTested {
        /// Why, and what would test it.
        reason: String,
    },
}

impl Rule {
    /// Its result in a finding of its checker.
    fn outcome(&self, finding: &Finding) -> RuleOutcome {
        let not_tested = |reason: &str| RuleOutcome::NotTested { reason: reason.to_owned() };
        if let Some(broken) = broken(finding, self.anomalies, self.cause) {
            return broken;
        }
        if let Some(reason) = finding.measurements.get(INCOMPLETE).and_then(Value::as_str) {
            return not_tested(reason);
        }
        match (finding.verdict, self.recorded(finding)) {
            (Verdict::Vacuous | Verdict::Unknown, _) => not_tested(&finding.summary),
            (_, Some(Value::String(reason))) => not_tested(reason),
            (_, Some(count)) if count == 0 => {
                not_tested(&format!("there were no {}; a longer run may have some", self.noun(0)))
            }
            (_, Some(Value::Number(count))) if !self.evidence.is_empty() => {
                let count = count.as_u64().unwrap_or_default();
                RuleOutcome::Held { evidence: format!("{} {}", thousands(count), self.noun(count)) }
            }
            (Verdict::Valid, _) => RuleOutcome::Held { evidence: finding.summary.clone() },
            (Verdict::Invalid, _) => not_tested("another violation may hide it; fix that first"),
        }
    }

    fn recorded<'f>(&self, finding: &'f Finding) -> Option<&'f Value> {
        let by_anomaly = finding.measurements.get(EVIDENCE)?;
        self.anomalies.iter().find_map(|name| by_anomaly.get(name))
    }

    fn noun(&self, count: u64) -> String {
        self.evidence.replace("(s)", if count == 1 { "" } else { "s" })
    }
}

/// `None` unless the finding has violations with these names.
fn broken(finding: &Finding, names: &[&str], cause: &str) -> Option<RuleOutcome> {
    let is_found = |name: &&&str| finding.anomalies.iter().any(|anomaly| anomaly.name == **name);
    let found = Vec::from_iter(names.iter().filter(is_found).map(|name| (*name).to_owned()));
    if finding.verdict != Verdict::Invalid || found.is_empty() {
        return None;
    }
    let count = found.iter().map(|name| violations(finding, name)).sum();
    Some(RuleOutcome::Broken { anomalies: found, count, cause: cause.to_owned() })
}

fn violations(finding: &Finding, name: &str) -> u64 {
    let counted = finding.measurements.get(COUNTS).and_then(|counts| counts[name].as_u64());
    let listed = finding.anomalies.iter().filter(|anomaly| anomaly.name == name);
    counted.unwrap_or_else(|| listed.map(|anomaly| anomaly.details["total"].as_u64().unwrap_or(1)).sum())
}

/// The results of the rules of a finding. A checker without `rules` is the user's own, and is one rule.
pub fn rule_results(finding: &Finding, rules: Option<&CheckerRules>) -> Vec<RuleResult> {
    let mut other_names = Vec::from_iter(finding.anomalies.iter().map(|anomaly| anomaly.name.as_str()));
    other_names.sort_unstable();
    other_names.dedup();
    let own_rule = |outcome| RuleResult { rule: format!("The check `{}` passes", finding.checker), outcome };
    let nameless = || RuleOutcome::Broken { anomalies: Vec::new(), count: 1, cause: String::new() };
    let Some(rules) = rules else {
        return vec![own_rule(match finding.verdict {
            Verdict::Valid => RuleOutcome::Held { evidence: finding.summary.clone() },
            Verdict::Invalid => broken(finding, &other_names, "").unwrap_or_else(nameless),
            Verdict::Vacuous | Verdict::Unknown => RuleOutcome::NotTested { reason: finding.summary.clone() },
        })];
    };
    let applies =
        |rule: &&Rule| rule.recorded(finding).is_some() || broken(finding, rule.anomalies, "").is_some();
    let applied = rules.always.iter().chain(rules.optional.iter().filter(applies));
    let result = |rule: &Rule| RuleResult { rule: rule.sentence.to_owned(), outcome: rule.outcome(finding) };
    let mut results = Vec::from_iter(applied.map(result));
    // No violation may be missing from the list, whatever its name.
    other_names.retain(|name| rules.all().all(|rule| !rule.anomalies.contains(name)));
    results.extend(broken(finding, &other_names, "").map(own_rule));
    if finding.verdict == Verdict::Invalid && finding.anomalies.is_empty() {
        results.push(own_rule(nameless()));
    }
    results
}
