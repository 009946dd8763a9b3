//! Counts how the rules have fared in the cases of a campaign.

use std::collections::BTreeSet;

use ordeal_core::rules::{MAY_BE_HIDDEN, RuleOutcome, RuleResult, UsualCause};
use ordeal_core::{Judgement, Remark};
use ordeal_report::{count, rule_results_of};
use serde::{Deserialize, Serialize};

/// One entry for each rule, however many cases there are.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RuleTally(Vec<Counted>);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Counted {
    rule: String,
    /// Numbers of cases.
    held: u64,
    broken: u64,
    /// Whether a case with a violation of another rule could not test it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    may_be_hidden: bool,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    anomalies: BTreeSet<String>,
    /// Their most common cause.
    #[serde(skip_serializing_if = "String::is_empty")]
    cause: String,
    /// The first reason why a case has not tested it.
    #[serde(skip_serializing_if = "String::is_empty")]
    reason: String,
    /// The number of cases that may have broken it, and what the first of them says.
    #[serde(skip_serializing_if = "Option::is_none")]
    excused: Option<(u64, String)>,
}

impl RuleTally {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The tally of one run.
    pub fn of(judgement: &Judgement) -> Self {
        let mut tally = RuleTally::default();
        tally.add(rule_results_of(judgement));
        let excused = judgement.remarks(Remark::ExcusedRule);
        for counted in tally.0.iter_mut().filter(|counted| excused.contains(&counted.rule)) {
            counted.excused = Some((1, counted.reason.clone()));
        }
        tally
    }

    /// Only the rules that a case may have broken.
    #[must_use]
    pub fn only_excused(mut self) -> Self {
        self.0.retain(|counted| counted.excused.is_some());
        self
    }

    /// Adds the results of one case.
    pub fn add(&mut self, results: Vec<RuleResult>) {
        let has_violation = results.iter().any(|result| matches!(result.outcome, RuleOutcome::Broken { .. }));
        for RuleResult { rule, outcome } in results {
            let new = Counted { rule, ..Counted::default() };
            self.put(match outcome {
                RuleOutcome::Held { .. } => Counted { held: 1, ..new },
                RuleOutcome::Broken { anomalies, cause, .. } => {
                    Counted { broken: 1, anomalies: anomalies.into_iter().collect(), cause: cause.all, ..new }
                }
                RuleOutcome::NotTested { reason } => Counted { reason, may_be_hidden: has_violation, ..new },
            });
        }
    }

    /// Adds another part of the campaign.
    pub fn merge(&mut self, other: RuleTally) {
        for counted in other.0 {
            self.put(counted);
        }
    }

    /// The tally beside a violation that was found outside its cases, and may have broken any of its rules.
    #[must_use]
    pub fn beside_violation(mut self) -> Self {
        self.0.iter_mut().for_each(|counted| counted.may_be_hidden = true);
        self
    }

    fn put(&mut self, new: Counted) {
        let Some(known) = self.0.iter_mut().find(|known| known.rule == new.rule) else {
            return self.0.push(new);
        };
        known.held = known.held.saturating_add(new.held);
        known.broken = known.broken.saturating_add(new.broken);
        known.may_be_hidden |= new.may_be_hidden;
        known.anomalies.extend(new.anomalies);
        if let Some((more, example)) = new.excused {
            let (cases, _) = known.excused.get_or_insert((0, example));
            *cases = cases.saturating_add(more);
        }
        for (ours, theirs) in [(&mut known.cause, new.cause), (&mut known.reason, new.reason)] {
            if ours.is_empty() {
                *ours = theirs;
            }
        }
    }

    /// A rule is broken if any case has broken it, and else holds if any has tested it, and so has each with a
    /// violation or an excuse. `unit`: what a case is called.
    pub fn results(&self, unit: &str) -> Vec<RuleResult> {
        let result = |counted: &Counted| {
            let Counted { rule, held, broken, may_be_hidden, anomalies, cause, reason, excused } =
                counted.clone();
            let outcome = if broken > 0 {
                let cause = UsualCause { all: cause, each: &[] };
                RuleOutcome::Broken { anomalies: anomalies.into_iter().collect(), count: broken, cause }
            } else if let Some((cases, example)) = excused {
                let reason = format!("{} may have broken it, such as this: {example}", count(cases, unit));
                RuleOutcome::NotTested { reason }
            } else if held > 0 && may_be_hidden {
                let reason = format!("it held in {}, but {MAY_BE_HIDDEN}", count(held, unit));
                RuleOutcome::NotTested { reason }
            } else if held > 0 {
                RuleOutcome::Held { evidence: format!("in {}", count(held, unit)) }
            } else {
                RuleOutcome::NotTested { reason }
            };
            RuleResult { rule, outcome }
        };
        self.0.iter().map(result).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(outcomes: &[&RuleOutcome]) -> RuleTally {
        let mut tally = RuleTally::default();
        for &outcome in outcomes {
            tally.add(vec![RuleResult { rule: "Nothing is lost".to_owned(), outcome: outcome.clone() }]);
        }
        tally
    }

    #[test]
    fn a_rule_holds_in_the_runs_that_have_tested_it_unless_one_breaks_it() {
        let held = |evidence: &str| RuleOutcome::Held { evidence: evidence.to_owned() };
        let broken = |count| RuleOutcome::Broken {
            anomalies: vec!["lost".to_owned()],
            count,
            cause: UsualCause { all: "why".to_owned(), each: &[] },
        };
        let untested = RuleOutcome::NotTested { reason: "no write".to_owned() };
        let mut all = tally(&[&untested]);
        assert_eq!(all.results("run")[0].outcome, untested);
        all.merge(tally(&[&held("9 reads"), &untested, &held("7 reads")]));
        assert_eq!(all.results("run")[0].outcome, held("in 2 runs"));
        all.merge(tally(&[&broken(30), &held("")]));
        assert_eq!(all.results("run")[0].outcome, broken(1));
        assert_eq!(all.0.len(), 1);
    }

    #[test]
    fn no_number_of_runs_makes_up_for_one_that_may_have_broken_a_rule() {
        let run = |verdict, excused: &[&str]| {
            let finding = ordeal_core::Finding::new("mine", verdict, "7 may be lost");
            RuleTally::of(&Judgement::of(vec![finding.with_remarks(Remark::ExcusedRule, excused.to_vec())]))
        };
        let mut all = run(ordeal_core::Verdict::Valid, &[]);
        all.merge(run(ordeal_core::Verdict::Unknown, &[]));
        assert_eq!(all.results("run")[0].reason(), None);
        for _ in 0..2 {
            all.merge(run(ordeal_core::Verdict::Unknown, &["The check `mine` passes"]));
        }
        let stored: RuleTally = serde_json::from_value(serde_json::json!(all)).unwrap();
        assert_eq!(
            stored.results("run")[0].reason().unwrap(),
            "2 runs may have broken it, such as this: 7 may be lost"
        );
    }

    #[test]
    fn a_rule_holds_beside_a_violation_only_if_it_held_in_that_run_too() {
        let held = RuleOutcome::Held { evidence: "in 2 runs".to_owned() };
        let untested = |reason: &str| RuleOutcome::NotTested { reason: reason.to_owned() };
        let hidden = untested("it held in 1 run, but another violation may hide it; fix that first");
        for (beside_violation, expected) in [(held.clone(), &held), (untested("hidden"), &hidden)] {
            let stale = RuleOutcome::Broken { anomalies: Vec::new(), count: 1, cause: Default::default() };
            let mut part = RuleTally::default();
            part.add(vec![
                RuleResult { rule: "Reads are fresh".to_owned(), outcome: stale },
                RuleResult { rule: "Nothing is lost".to_owned(), outcome: beside_violation },
            ]);
            let mut all = tally(&[&held]);
            all.merge(serde_json::from_value(serde_json::json!(part)).unwrap());
            assert_eq!(all.results("run")[0].outcome, *expected);
        }
    }
}
