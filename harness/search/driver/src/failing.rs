//! Describes a run that is not valid, for the results of a search.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Anomaly, Finding, Impact, Judgement, Plan, Symptom, Verdict, finding_names};
use ordeal_engine::files::outcome::{Detection, RunOutcome};
use ordeal_judge::fatal_line;
use ordeal_search_decisions::{Example, Variant};

use crate::observed::Observed;
use crate::results::UndecidedRuns;

/// A symptom of a run, and where it shows.
struct ObservedSymptom<'a> {
    symptom: Symptom,
    /// `None` for the anomaly that ended the load, if it is in no finding.
    anomaly: Option<&'a Anomaly>,
}

impl ObservedSymptom<'_> {
    fn is_on_node_of(&self, other: &Anomaly) -> bool {
        self.anomaly.is_some_and(|anomaly| anomaly.node == other.node)
    }
}

/// A variant for each fatal line of a run, and for each anomaly without one.
pub(crate) fn variants(
    outcome: &RunOutcome,
    detections: &BTreeMap<String, Detection>,
    plan: &Plan,
    observed: &Observed,
    after_s: u64,
) -> Vec<Variant> {
    let symptoms = symptoms(outcome);
    let has_fatal_line = symptoms.iter().any(|found| found.symptom.fatal_line.is_some());
    let run = plan.seed.to_string();
    let mut variants = Vec::new();
    for ObservedSymptom { symptom, anomaly } in symptoms {
        let impacts = impacts_until(observed, detected_ns(detections, &symptom));
        // The model of the disk only matters after a loss of power.
        let disk = if impacts.contains(&Impact::UnsyncedLost) { plan.settings.disk } else { None };
        let mut smallest = Example::new(run.clone(), headline(&outcome.judgement, anomaly), plan);
        // A sweep repeats the steps of its plan.
        smallest.faults = smallest.faults.max(observed.steps);
        variants.push(Variant {
            symptom,
            impacts: Some(impacts),
            common_impacts: None,
            faults: observed.faults.clone(),
            disk,
            runs: 1,
            runs_with_line: has_fatal_line.into(),
            first_s: after_s,
            smallest,
            kept: vec![run.clone()],
        });
    }
    variants
}

/// When a symptom was complete. If the history does not tell, that is after everything else.
pub(crate) fn detected_ns(detections: &BTreeMap<String, Detection>, symptom: &Symptom) -> u64 {
    detections.get(&symptom.anomaly).map_or(u64::MAX, |detection| detection.time_ns)
}

/// What the faults that had begun by this time have done.
fn impacts_until(observed: &Observed, time_ns: u64) -> BTreeSet<Impact> {
    observed.impacts.iter().filter(|(from_ns, _)| *from_ns <= time_ns).map(|(_, impact)| *impact).collect()
}

fn symptoms(outcome: &RunOutcome) -> Vec<ObservedSymptom<'_>> {
    // Each exit of a node counts. Of the panics in its log only the first does, because the others may follow from it.
    let is_only_logged = |anomaly: &Anomaly| anomaly.events.is_empty();
    let mut anomalies: Vec<&Anomaly> = outcome.violations().collect();
    sort_by_key(&mut anomalies, |anomaly| is_only_logged(anomaly));
    let mut symptoms: Vec<ObservedSymptom<'_>> = Vec::new();
    for &anomaly in &anomalies {
        let Some(line) = fatal_line(anomaly) else { continue };
        let is_line_known = symptoms.iter().any(|known| known.symptom.fatal_line.as_ref() == Some(&line));
        let is_later_panic =
            is_only_logged(anomaly) && symptoms.iter().any(|known| known.is_on_node_of(anomaly));
        if !is_line_known && !is_later_panic {
            let symptom = Symptom { anomaly: anomaly.name.clone(), fatal_line: Some(line) };
            symptoms.push(ObservedSymptom { symptom, anomaly: Some(anomaly) });
        }
    }
    for name in &outcome.anomalies {
        if symptoms.iter().all(|known| known.symptom.anomaly != *name) {
            let symptom = Symptom { anomaly: name.clone(), fatal_line: None };
            let first = anomalies.iter().copied().find(|anomaly| anomaly.name == *name);
            symptoms.push(ObservedSymptom { symptom, anomaly: first });
        }
    }
    symptoms
}

/// One anomaly of a run in one line, or else the whole judgement.
fn headline(judgement: &Judgement, anomaly: Option<&Anomaly>) -> String {
    let headline = match anomaly {
        Some(anomaly) => {
            let finding =
                Finding { anomalies: vec![anomaly.clone()], ..Finding::new("", Verdict::Invalid, "") };
            ordeal_report::headline(&Judgement::of(vec![finding]))
        }
        None => ordeal_report::headline(judgement),
    };
    headline.unwrap_or_default()
}

/// Whether a run shows nothing wrong, but none of its faults took effect.
pub(crate) fn only_lacks_faults(judgement: &Judgement) -> bool {
    let lacks_faults =
        |finding: &Finding| finding.checker == finding_names::FAULTS && finding.verdict == Verdict::Vacuous;
    judgement.verdict == Verdict::Vacuous && judgement.findings.iter().any(lacks_faults)
}

/// The names of the findings that left a run undecided, and the run.
pub(crate) fn undecided(judgement: &Judgement, run: String) -> (String, UndecidedRuns) {
    let mut undecided = UndecidedRuns::one(run, ordeal_report::headline(judgement).unwrap_or_default());
    let mut checkers = Vec::new();
    for finding in judgement.findings.iter().filter(|finding| finding.verdict != Verdict::Valid) {
        checkers.push(finding.checker.as_str());
        let line = format!("{}: {}", finding.checker, finding.summary);
        if !undecided.headline.contains(&line) {
            undecided.findings.push(line);
        }
    }
    (checkers.join(", "), undecided)
}
