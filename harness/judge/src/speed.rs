//! States the speed of a faster run, and keeps it from giving verdicts about time: to the system, processors and disks
//! were slower than they are.

use std::collections::BTreeSet;

use ordeal_core::internal::TypedPlan;
use ordeal_core::{Anomaly, Finding, Judgement, Verdict};

use crate::timing::{is_about_time, set_aside};

/// The finding about the speed.
pub(crate) const SPEED: &str = "speed";
/// Its measurement that names the anomalies about time that were seen.
const SUSPECTED: &str = "suspected";

/// Removes the anomalies about time, and adds the finding about the speed.
pub(crate) fn note(judgement: &mut Judgement, plan: &TypedPlan) {
    let factor = plan.speed();
    if factor == 1 {
        return;
    }
    let mut findings = std::mem::take(&mut judgement.findings);
    let mut suspected = BTreeSet::new();
    for finding in &mut findings {
        let has_deadline =
            plan.checks.iter().any(|check| check.name == finding.checker && plan.within_ms(check).is_some());
        let is_in_doubt = |anomaly: &Anomaly| has_deadline || is_about_time(anomaly);
        let why = "a faster run gives no verdict about time; run the plan again with --speed 1";
        suspected.extend(set_aside(finding, is_in_doubt, why).into_iter().map(|anomaly| anomaly.name));
    }
    let summary = format!(
        "time ran {factor} times as fast; all times are those that the system saw, and limits of time are not judged"
    );
    let speed = Finding::new(SPEED, Verdict::Valid, summary).with("factor", factor);
    findings.push(speed.with(SUSPECTED, Vec::from_iter(suspected)));
    *judgement = Judgement::of(findings);
}

/// The anomalies about time that a faster run has seen. Only a run at normal speed can confirm them.
pub fn suspected(judgement: &Judgement) -> Vec<String> {
    let finding = judgement.findings.iter().find(|finding| finding.checker == SPEED);
    let names = finding.and_then(|finding| finding.measurements.get(SUSPECTED)?.as_array());
    names.into_iter().flatten().filter_map(|name| Some(name.as_str()?.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use ordeal_core::internal::TimeBound;
    use ordeal_core::{Check, CheckTime, History, Plan};

    use super::*;

    #[test]
    fn a_faster_run_reports_safety_violations_and_only_suspects_those_about_time() {
        let check = Check { name: "shipped".to_owned(), command: Vec::new(), when: CheckTime::Healed };
        let mut plan = Plan { checks: vec![check], ..Plan::nothing("lock", "memory") };
        plan.set_within_ms("shipped", 1_000);
        for (speed, checker, anomalies, verdict, expected) in [
            (1, "locks", &["two-holders"][..], Verdict::Invalid, &[][..]),
            (5, "locks", &["two-holders"], Verdict::Unknown, &["two-holders"]),
            (5, "locks", &["slow", "lost-write"], Verdict::Invalid, &["slow"]),
            (5, "shipped", &["late"], Verdict::Unknown, &["late"]),
        ] {
            let mut finding = Finding::new(checker, Verdict::Invalid, "");
            for name in anomalies {
                let anomaly = serde_json::json!({ "name": name, "message": "", "events": [] });
                let anomaly: Anomaly = serde_json::from_value(anomaly).unwrap();
                finding.anomalies.push(if *name == "slow" { anomaly.time_bound() } else { anomaly });
            }
            let mut judgement = Judgement::of(vec![finding]);
            plan.set_speed(speed);
            note(&mut judgement, &TypedPlan::of(&plan));
            assert_eq!(judgement.verdict, verdict, "{anomalies:?}");
            assert_eq!(suspected(&judgement), expected);
        }
    }

    #[test]
    fn a_faster_run_only_suspects_reads_of_being_stale_for_too_long() {
        let mut plan = Plan::nothing("stocks", "lease-coordination");
        plan.set_speed(5);
        for (option, ms) in [("lease-ms", "1500"), ("staleness-ms", "1000")] {
            plan.options.insert(option.to_owned(), ms.to_owned());
        }
        let checkers = (ordeal_workloads::find("stocks").unwrap().build)().checkers(&plan);
        for name in ["stale-too-long", "not-in-time"] {
            let file = format!("{}/../../workloads/golden/stocks/{name}.jsonl", env!("CARGO_MANIFEST_DIR"));
            let history = History::parse(&std::fs::read_to_string(file).unwrap()).unwrap();
            let mut judgement = Judgement::of(crate::check_all(&checkers, &history));
            note(&mut judgement, &TypedPlan::of(&plan));
            assert_eq!(judgement.verdict, Verdict::Unknown, "{judgement:#?}");
            assert_eq!(suspected(&judgement), [name]);
            assert!(crate::is_time_bound(name), "also in an old verdict");
        }
    }
}
