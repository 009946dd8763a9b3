//! Accepts the violations that the user has named as known. They no longer fail the run, but their rules are not held.

use std::collections::BTreeSet;

use ordeal_campaign::impacts_until;
use ordeal_core::rules::{CheckerRules, RuleOutcome};
use ordeal_core::{
    Anomaly, Finding, History, KnownCause, Plan, Remark, Symptom, Timeline, Verdict, Workload, general_line,
};
use ordeal_os::text::without_colours;
use ordeal_workloads::requests;

use crate::findings::{Findings, Subject};
use crate::rules::{rules_in, rules_of};

const ACCEPTED: &str = "accepted by `--known`";

/// The cause that the anomaly names itself, or else the general form of the log line that tells why a node has failed.
pub fn fatal_line(anomaly: &Anomaly) -> Option<String> {
    if let Some(cause) = anomaly.known_as.as_deref() {
        return Some(cause.to_owned());
    }
    let line = general_line(&without_colours(anomaly.fatal_line.as_deref()?));
    line.contains(char::is_alphabetic).then_some(line)
}

pub(crate) fn symptom(anomaly: &Anomaly) -> Symptom {
    Symptom { anomaly: anomaly.name.clone(), fatal_line: fatal_line(anomaly) }
}

/// How a violation may show when it recurs. One race can break its rule under each of that rule's names.
pub fn symptoms(anomaly: &Anomaly) -> Vec<Symptom> {
    let own = symptom(anomaly);
    let mut rules =
        rules_of(Some(requests::NAME), true, requests::NAME).into_iter().flat_map(CheckerRules::all);
    match rules.find(|rule| anomaly.recurred.is_some() && rule.anomalies.contains(&&*anomaly.name)) {
        Some(rule) => {
            rule.anomalies.iter().map(|&name| Symptom { anomaly: name.to_owned(), ..own.clone() }).collect()
        }
        None => vec![own],
    }
}

/// Those of the flags, the manifest and the workload's file. A file of requests judges its pairs itself.
pub(crate) fn causes(plan: &Plan, workload: &dyn Workload) -> Vec<KnownCause> {
    let properties = workload.properties(plan);
    let is_left_to_workload = |cause: &KnownCause| properties.judges_by_replay && requests::is_race(cause);
    plan.settings.accepted(&properties.known).filter(|cause| !is_left_to_workload(cause)).cloned().collect()
}

/// Takes the known violations out of the findings, and names the causes that have none. `history` has the cited events.
pub(crate) fn accept(known: &[KnownCause], plan: &Plan, history: &History, findings: &mut Findings) {
    let injections = Timeline::of(&history.events).injections;
    let covers = |cause: &KnownCause, anomaly: &Anomaly| {
        let cited = history.events.iter().filter(|event| anomaly.events.contains(&event.index));
        let seen_ns = cited.map(|event| event.time).max().unwrap_or(u64::MAX);
        cause.covers(&symptom(anomaly), &impacts_until(&injections, seen_ns))
    };
    let is_matched =
        |cause: &&KnownCause| findings.iter().flat_map(|(_, it)| &it.anomalies).any(|it| covers(cause, it));
    let unmatched = known.iter().filter(|cause| !is_matched(cause));
    let notes =
        Vec::from_iter(unmatched.map(|cause| {
            format!("no violation matches the known `{cause}`. If it is fixed, stop accepting it")
        }));
    for (subject, finding) in findings {
        let is_known = |anomaly: &Anomaly| known.iter().any(|cause| covers(cause, anomaly));
        if finding.verdict == Verdict::Invalid && finding.anomalies.iter().any(is_known) {
            *finding = without(finding, rules_in(plan, &finding.checker), &is_known);
        }
        if *subject == Subject::Obligations && !notes.is_empty() {
            finding.remarks.entry(Remark::Note).or_default().extend(notes.clone());
        }
    }
}

fn without(finding: &Finding, rules: Option<&CheckerRules>, is_known: &dyn Fn(&Anomaly) -> bool) -> Finding {
    let (known, anomalies): (Vec<_>, Vec<_>) = finding.anomalies.iter().cloned().partition(is_known);
    let mut rest = Finding { anomalies, ..finding.clone() };
    let mut names = BTreeSet::new();
    for anomaly in known.iter().filter(|it| names.insert(&it.name)) {
        let phrase = format!("`{}` ({ACCEPTED}: {})", anomaly.name, anomaly.message.headline());
        rest.remarks.entry(Remark::LeftOut).or_default().push(phrase);
    }
    // A finding may count violations that it does not list.
    let mut counted = finding.counts.iter().flatten().filter(|(_, count)| **count > 0).map(|(name, _)| name);
    let has_others =
        counted.any(|name| !names.contains(name) && !is_known(&Anomaly::new(name, "", Vec::new())));
    if rest.anomalies.is_empty() && !has_others {
        if let Some(what) = finding.skipped_search {
            rest.incomplete.get_or_insert(format!(
                "the violation that is {ACCEPTED} has prevented the search for {what}; fix it, or promise a weaker level"
            ));
        }
        rest.verdict = if rest.incomplete.is_some() { Verdict::Unknown } else { Verdict::Valid };
        rest.summary = rest.incomplete.take().unwrap_or(format!("{}, which is {ACCEPTED}", finding.summary));
        rest.counts = None;
    }
    // A violation that may have hidden others still does so.
    for rule in rules.into_iter().flat_map(|rules| rules.applied(finding)) {
        rest = match rule.outcome(finding) {
            RuleOutcome::Broken { .. } => {
                rest.not_tested(rule, &format!("it is broken, which is {ACCEPTED}"))
            }
            RuleOutcome::NotTested { reason } => rest.not_tested(rule, &reason),
            RuleOutcome::Held { .. } => rest,
        };
    }
    if rules.is_none() && rest.verdict == Verdict::Valid {
        rest.rule_results = Some(Vec::new());
    }
    rest
}
