//! The finding about the assertions inside the system, its clients and its load.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::at_time;
use ordeal_checkers::format::quoted;
use ordeal_core::assertions::{Assertion, Demand};
use ordeal_core::rules::{Cause, CheckerRules, Rule, RuleOutcome, RuleResult, rule_results};
use ordeal_core::text::{count, listed};
use ordeal_core::{Anomaly, Event, Finding, History, Judgement, Remark, RunEvent, Verdict, words};

use crate::words::code;

const NAME: &str = "assertions";
/// The most anomalies, the longest name of one, and the most characters of the details in its message.
const ANOMALIES_MAX: usize = 100;
const NAME_CHARS: usize = 60;
const DETAILS_CHARS: usize = 100;

const HOLD: Rule = Rule {
    sentence: "The assertions in your programs hold",
    anomalies: &["failed-assertion-*"],
    causes: &[Cause::Plain("the code violates an invariant, or the assertion is too strict")],
    evidence: "assertion(s) that could fail",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[HOLD]);

/// The result of that rule. Its anomalies are named after the assertions, so it covers whatever the finding has.
pub(crate) fn results(finding: &Finding) -> Vec<RuleResult> {
    let outcome = match rule_results(finding, None).pop().map(|result| result.outcome) {
        Some(RuleOutcome::Broken { anomalies, count, .. }) => {
            RuleOutcome::Broken { anomalies, count, cause: HOLD.usual_cause() }
        }
        _ => HOLD.outcome(finding),
    };
    vec![RuleResult { rule: HOLD.sentence.to_owned(), outcome }]
}

fn events(history: &History) -> impl Iterator<Item = &Event> {
    history.events.iter().filter(|event| event.f == "assertion" && event.process.client().is_none())
}

/// The reports that may have been failed assertions, but could not be read.
pub(crate) fn not_understood(history: &History) -> impl Iterator<Item = &Event> {
    events(history).filter(|event| RunEvent::of(event).is_none())
}

/// `None` if no program has reported an assertion.
pub(crate) fn finding(history: &History) -> Option<Finding> {
    let (mut all, mut coverage, mut anomalies) = (BTreeSet::new(), BTreeMap::new(), Vec::new());
    let mut fallible = BTreeSet::new();
    for event in events(history) {
        let Some(RunEvent::Assertion(assertion)) = RunEvent::of(event) else { continue };
        let name = format!("{} `{}`", assertion.demand.as_str(), assertion.message);
        if let Some(is_covered) = assertion.is_covered() {
            *coverage.entry(name.clone()).or_insert(false) |= is_covered;
        }
        if assertion.is_violated() && anomalies.len() < ANOMALIES_MAX {
            anomalies.push(anomaly(&assertion, event));
        }
        let is_always = matches!(assertion.demand, Demand::Always | Demand::AlwaysOrUnreachable);
        if is_always && assertion.result.is_some() || assertion.demand == Demand::Unreachable {
            fallible.insert(name.clone());
        }
        all.insert(name);
    }
    let with = |wanted: bool| -> Vec<String> {
        coverage.keys().filter(|name| coverage[*name] == wanted).cloned().collect()
    };
    let verdict = if anomalies.is_empty() { Verdict::Valid } else { Verdict::Invalid };
    let summary = summary(&anomalies, all.len(), &with(false));
    let finding = Finding::new(NAME, verdict, summary)
        .with_remarks(Remark::Covered, with(true))
        .with_remarks(Remark::Uncovered, with(false));
    (!all.is_empty()).then_some(Finding { anomalies, ..finding.tested(&HOLD, fallible.len()) })
}

fn summary(anomalies: &[Anomaly], all: usize, uncovered: &[String]) -> String {
    let failed = BTreeSet::from_iter(anomalies.iter().map(|anomaly| &anomaly.name)).len();
    let mut summary = format!("{failed} of {} failed", count(all, "assertion"));
    if !uncovered.is_empty() {
        summary += &format!("; never reached or never true: {}", listed(uncovered, 3, ", "));
    }
    summary
}

/// Each assertion has its own anomaly, so that a search tells them apart.
fn anomaly(Assertion { demand, message, by, place, details, .. }: &Assertion, event: &Event) -> Anomaly {
    let words: Vec<&str> = words(message).collect();
    let name: String = words.join("-").to_lowercase().chars().take(NAME_CHARS).collect();
    let what = if *demand == Demand::Unreachable { "reached" } else { "violated" };
    let place = if place.is_empty() {
        String::new()
    } else {
        format!(" in {}", quoted(place.rsplit('/').next().unwrap_or(place)))
    };
    let is_empty = details.is_null() || details.as_object().is_some_and(|fields| fields.is_empty());
    let with = if is_empty {
        String::new()
    } else {
        format!(", with {}", code(&details.to_string(), DETAILS_CHARS))
    };
    let message = format!("{by} {what} `{}`{place}{}{with}.", demand.as_str(), at_time(event.time));
    Anomaly::new(format!("failed-assertion-{name}"), message, vec![event.index])
        .with_stored_details(event.value.clone())
}

/// The assertions of a run that need a result in some run, such as `sometimes`, each with whether it had it here.
pub fn assertion_coverage(judgement: &Judgement) -> impl Iterator<Item = (String, bool)> {
    let named = |list, is_covered| judgement.remarks(list).into_iter().map(move |name| (name, is_covered));
    named(Remark::Covered, true).chain(named(Remark::Uncovered, false))
}
