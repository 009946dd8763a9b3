//! A verdict as the list of its rules. The terminal, the page, Markdown and JSON all present this list.

use std::collections::HashMap;

use ordeal_core::rules::{RuleOutcome, RuleResult, rule_results};
use ordeal_core::{Anomaly, Finding, Judgement, Remark, Verdict, finding_names};
use serde::{Deserialize, Serialize};

use crate::early_end::EarlyEnd;
use crate::example::{Example, Examples, have_same_statements};
use crate::{Judged, sentence};

/// The rules of a run or a campaign.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RuleList {
    /// How work has stopped. That may be the cause of the violations.
    pub standstills: Vec<String>,
    /// The broken rules in the order in which they broke, then those that held, then the others.
    pub rules: Vec<ListedRule>,
}

/// A rule with its outcome.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ListedRule {
    /// Both.
    #[serde(flatten)]
    pub result: RuleResult,
    /// If it is broken, the simplest example of each cause that can be told apart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub examples: Vec<Example>,
}

impl ListedRule {
    /// Whether there is evidence against it.
    pub fn is_broken(&self) -> bool {
        matches!(self.result.outcome, RuleOutcome::Broken { .. })
    }

    /// The usual cause that fits this example; empty if none is known. Only the first example has one.
    pub(crate) fn cause(&self, nth: usize) -> String {
        let (0, RuleOutcome::Broken { cause, .. }) = (nth, &self.result.outcome) else {
            return String::new();
        };
        cause.after(self.examples.first().map(|example| example.earlier_faults).unwrap_or_default())
    }
}

impl RuleList {
    /// The list of a run or a history.
    pub fn of(judged: &Judged<'_>) -> Self {
        RuleList::with(judged, &with_simplest_anomalies(judged))
    }

    /// The same, with these anomalies as the examples.
    pub(crate) fn with(judged: &Judged<'_>, rules: &[(RuleResult, Vec<&Anomaly>)]) -> Self {
        let examples = Examples::of(judged);
        let listed = |(result, anomalies): &(RuleResult, Vec<&Anomaly>)| {
            let of_rule = anomalies_of(judged.judgement, &result.rule);
            let examples = anomalies.iter().map(|anomaly| examples.example(anomaly, &of_rule)).collect();
            ListedRule { result: result.clone(), examples }
        };
        RuleList {
            standstills: judged.judgement.remarks(Remark::Standstill),
            rules: rules.iter().map(listed).collect(),
        }
    }

    /// Puts a reference in place of the reason why the run is undecided, which the headline has.
    pub(crate) fn referring_to_headline(mut self, judgement: &Judgement, reference: &str) -> Self {
        let decisive = sentence::decisive(judgement).filter(|it| it.verdict != Verdict::Invalid);
        for rule in &mut self.rules {
            if let RuleOutcome::NotTested { reason } = &mut rule.result.outcome
                && decisive.is_some_and(|it| it.anomalies.is_empty() && it.summary == *reason)
            {
                reference.clone_into(reason);
            }
        }
        self
    }
}

/// The sentences of those rules that were not tested, grouped by their reason.
pub(crate) fn by_reason<'r>(rules: impl IntoIterator<Item = &'r ListedRule>) -> Vec<(&'r str, Vec<&'r str>)> {
    let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
    for rule in rules {
        let Some(reason) = rule.result.reason() else { continue };
        match groups.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, sentences)) => sentences.push(&rule.result.rule),
            None => groups.push((reason, vec![&rule.result.rule])),
        }
    }
    groups
}

/// The rules in the order of the list, each with the anomalies of its examples.
pub(crate) fn with_simplest_anomalies<'j>(judged: &Judged<'j>) -> Vec<(RuleResult, Vec<&'j Anomaly>)> {
    let examples = Examples::of(judged);
    let is_suite = sentence::is_of_suite(judged.judgement);
    let mut earliest_ns = HashMap::new();
    for anomaly in judged.judgement.findings.iter().flat_map(|finding| &finding.anomalies) {
        if let (Some(key), Some(end_ns)) = (&anomaly.key, examples.end_ns(anomaly)) {
            let known_ns = earliest_ns.entry(key).or_insert(end_ns);
            *known_ns = end_ns.min(*known_ns);
        }
    }
    let is_consequence = |anomaly: &Anomaly| {
        let first_ns = anomaly.key.as_ref().and_then(|key| earliest_ns.get(key));
        first_ns.is_some_and(|&first_ns| Some(first_ns) < examples.end_ns(anomaly))
    };
    let all = judged.judgement.findings.iter().flat_map(|finding| &finding.anomalies);
    let root_cause = all.filter(|it| it.is_root_cause).min_by_key(|it| examples.end_ns(it));
    // With examples of one incident, the other rules can be folded below its cause.
    let is_unrelated = |anomaly: &Anomaly| {
        root_cause.is_some_and(|root| !root.events.iter().any(|index| anomaly.events.contains(index)))
    };
    let mut broken = Vec::new();
    let mut others = Vec::new();
    for result in merged(judged.judgement, EarlyEnd::of_run(judged)) {
        let mut anomalies = anomalies_of(judged.judgement, &result.rule);
        if !matches!(result.outcome, RuleOutcome::Broken { .. }) {
            others.push((result, Vec::new()));
            continue;
        }
        let first_ns = anomalies.iter().filter_map(|anomaly| examples.end_ns(anomaly)).min();
        if is_suite {
            // Its violations have different causes.
            let distinct = sentence::anomalies(judged.judgement);
            anomalies.retain(|anomaly| distinct.contains(anomaly));
        } else if anomalies.iter().any(|anomaly| anomaly.known_as.is_none()) {
            let unscripted = anomalies.extract_if(.., |it| it.script.is_none());
            let simplest = unscripted.min_by_key(|it| {
                (!it.is_root_cause, is_unrelated(it), is_consequence(it), examples.complexity(it))
            });
            anomalies.extend(simplest);
        }
        let mut distinct: Vec<&Anomaly> = Vec::new();
        for anomaly in anomalies {
            if !distinct.iter().any(|it| have_same_statements(it, anomaly)) {
                distinct.push(anomaly);
            }
        }
        let has_root_cause = distinct.iter().any(|it| it.is_root_cause);
        broken.push(((!has_root_cause, first_ns), (result, distinct)));
    }
    // A cause comes before its consequences.
    ordeal_core::sorting::sort_by_key(&mut broken, |(rank, _)| *rank);
    broken.into_iter().map(|(_, rule)| rule).chain(others).collect()
}

/// All anomalies that break this rule.
pub(crate) fn anomalies_of<'j>(judgement: &'j Judgement, rule: &str) -> Vec<&'j Anomaly> {
    let mut found = Vec::new();
    for finding in &judgement.findings {
        for result in of_finding(finding).into_iter().filter(|result| result.rule == rule) {
            if let RuleOutcome::Broken { anomalies: names, .. } = result.outcome {
                found.extend(finding.anomalies.iter().filter(|anomaly| names.contains(&anomaly.name)));
            }
        }
    }
    found
}

/// The results of a finding. If no judge has noted any, it is one rule.
pub(crate) fn of_finding(finding: &Finding) -> Vec<RuleResult> {
    let only_describes =
        finding.verdict != Verdict::Invalid && finding_names::ALL.contains(&&*finding.checker);
    match &finding.rule_results {
        Some(noted) => noted.clone(),
        None if only_describes => Vec::new(),
        None => rule_results(finding, None),
    }
}

/// The result of each rule, without examples: the broken ones, then those that held, then the others.
pub fn results(judgement: &Judgement) -> Vec<RuleResult> {
    merged(judgement, EarlyEnd::of(judgement))
}

fn merged(judgement: &Judgement, early_end: Option<EarlyEnd>) -> Vec<RuleResult> {
    let left_out = sentence::left_out(judgement);
    let mut merged: Vec<RuleResult> = Vec::new();
    for finding in &judgement.findings {
        for mut result in of_finding(finding) {
            if let Some(reason) = early_end.and_then(|end| end.reason(finding))
                && result.reason().is_some_and(|own| !left_out.contains(own))
            {
                result.outcome = RuleOutcome::NotTested { reason: reason.to_owned() };
            }
            match merged.iter_mut().find(|known| known.rule == result.rule) {
                Some(known) => merge(&mut known.outcome, result.outcome),
                None => merged.push(result),
            }
        }
    }
    ordeal_core::sorting::sort_by_number(&mut merged, |result| match result.outcome {
        RuleOutcome::Broken { .. } => 0,
        RuleOutcome::Held { .. } => 1,
        RuleOutcome::NotTested { .. } => 2,
    });
    merged
}

/// Several checkers share a rule: it held only if it held for each. They test different parts of it, and a violation
/// may be hidden from the one that could not test it.
fn merge(known: &mut RuleOutcome, other: RuleOutcome) {
    match (&mut *known, other) {
        (
            RuleOutcome::Broken { anomalies, count, .. },
            RuleOutcome::Broken { anomalies: more, count: added, .. },
        ) => {
            // They may have seen the same violations.
            *count = added.max(*count);
            for name in more {
                if !anomalies.contains(&name) {
                    anomalies.push(name);
                }
            }
        }
        (_, other @ RuleOutcome::Broken { .. })
        | (RuleOutcome::Held { .. }, other @ RuleOutcome::NotTested { .. }) => *known = other,
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_rule_held_only_if_it_held_for_each_checker() {
        let held = RuleOutcome::Held { evidence: "9 reads".to_owned() };
        let hidden = RuleOutcome::NotTested { reason: "another violation may hide it".to_owned() };
        let broken =
            RuleOutcome::Broken { anomalies: vec!["lost".to_owned()], count: 1, cause: Default::default() };
        let finding = |outcome: &RuleOutcome| {
            let result = RuleResult { rule: "Nothing is lost".to_owned(), outcome: outcome.clone() };
            Finding { rule_results: Some(vec![result]), ..Finding::new("any", Verdict::Valid, "") }
        };
        let by_severity = [held, hidden, broken];
        for order in (0..27_usize).map(|nth| [nth % 3, nth / 3 % 3, nth / 9]) {
            let judgement = Judgement::of(order.iter().map(|&at| finding(&by_severity[at])).collect());
            let outcomes = Vec::from_iter(results(&judgement).into_iter().map(|result| result.outcome));
            assert_eq!(outcomes, [by_severity[order.into_iter().max().unwrap()].clone()], "{order:?}");
        }
    }
}
