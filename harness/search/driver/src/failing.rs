//! Describes a run that is not valid, for the results of a search.

use std::collections::BTreeMap;

use ordeal_campaign::Example;
use ordeal_campaign::internal::{Impact, Symptom, Variant};
use ordeal_core::internal::{Settings, finding_names};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Anomaly, Finding, Judgement, Plan, Verdict};
use ordeal_engine::stored::outcome::{Detection, RunOutcome, fatal_line};

use super::found::Undecided;
use super::observed::Observed;

/// A variant for each fatal line of a run, and for each anomaly without one.
pub(super) fn variants(
    outcome: &RunOutcome,
    seen: &BTreeMap<String, Detection>,
    plan: &Plan,
    observed: &Observed,
    after_s: u64,
) -> Vec<Variant> {
    let mut symptoms: Vec<(Symptom, Option<&Anomaly>)> = Vec::new();
    let mut anomalies: Vec<&Anomaly> = outcome.violations().collect();
    // Each exit of a node counts. Of the panics in its log only the first does, because the others may follow from it.
    sort_by_key(&mut anomalies, |anomaly| anomaly.events.is_empty());
    for anomaly in &anomalies {
        let Some(line) = fatal_line(anomaly) else { continue };
        let is_known = |(known, of): &(Symptom, Option<&Anomaly>)| {
            let is_of_node = of.is_some_and(|of| of.details["node"] == anomaly.details["node"]);
            known.fatal_line.as_ref() == Some(&line) || (is_of_node && anomaly.events.is_empty())
        };
        if !symptoms.iter().any(is_known) {
            symptoms.push((Symptom { anomaly: anomaly.name.clone(), fatal_line: Some(line) }, Some(anomaly)));
        }
    }
    let has_line = !symptoms.is_empty();
    for name in &outcome.anomalies {
        if symptoms.iter().all(|(known, _)| known.anomaly != *name) {
            let first = anomalies.iter().copied().find(|anomaly| anomaly.name == *name);
            symptoms.push((Symptom { anomaly: name.clone(), fatal_line: None }, first));
        }
    }
    let variant = |(symptom, anomaly): (Symptom, Option<&Anomaly>)| {
        let complete_ns = seen.get(&symptom.anomaly).map_or(u64::MAX, |seen| seen.time_ns);
        let earlier = observed.impacts.iter().filter(|(from_ns, _)| *from_ns <= complete_ns);
        let has_crashed = earlier.clone().any(|(_, impact)| *impact == Impact::UnsyncedLost);
        Variant {
            symptom,
            impacts: Some(earlier.map(|(_, impact)| *impact).collect()),
            common_impacts: None,
            faults: observed.faults.clone(),
            disk: Settings::of(plan).disk.filter(|_| has_crashed),
            runs: 1,
            runs_with_line: has_line.into(),
            first_s: after_s,
            smallest: Example::new(plan.seed.to_string(), headline(&outcome.judgement, anomaly), plan),
            kept: vec![plan.seed.to_string()],
        }
    };
    symptoms.into_iter().map(variant).collect()
}

/// One anomaly of a run, in one line. The anomaly that ended the load may be in no finding.
fn headline(judgement: &Judgement, anomaly: Option<&Anomaly>) -> String {
    let one = anomaly.map(|anomaly| {
        Judgement::of(vec![Finding {
            anomalies: vec![anomaly.clone()],
            ..Finding::new("", Verdict::Invalid, "")
        }])
    });
    ordeal_report::headline(one.as_ref().unwrap_or(judgement)).unwrap_or_default()
}

/// Whether a run shows nothing wrong, but none of its faults took effect.
pub(super) fn only_lacks_faults(judgement: &Judgement) -> bool {
    let lacks_faults = |it: &Finding| it.checker == finding_names::FAULTS && it.verdict == Verdict::Vacuous;
    judgement.verdict == Verdict::Vacuous && judgement.findings.iter().any(lacks_faults)
}

/// The names of the findings that left a run undecided, and the run.
pub(super) fn undecided(judgement: &Judgement, run: String) -> (String, Undecided) {
    let open: Vec<&Finding> = judgement.findings.iter().filter(|it| it.verdict != Verdict::Valid).collect();
    let headline = ordeal_report::headline(judgement).unwrap_or_default();
    let lines = open.iter().map(|finding| format!("{}: {}", finding.checker, finding.summary));
    let findings = lines.filter(|line| !headline.contains(line)).collect();
    let names: Vec<&str> = open.iter().map(|finding| &*finding.checker).collect();
    (names.join(", "), Undecided { runs: 1, run, headline, findings, kept: Vec::new() })
}
