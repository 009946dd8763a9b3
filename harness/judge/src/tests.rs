//! Whole runs, written by hand: the rules of their verdicts, and their standstills.

use std::fs;

use ordeal_checkers::internal::keyless_anomaly;
use ordeal_core::assertions::{Assertion, Demand};
use ordeal_core::internal::rules::RuleOutcome;
use ordeal_core::{
    Event, FaultReport, Finding, HarnessEvent, History, Judgement, Limits, Phase, Plan, RunEvent, Verdict,
};
use ordeal_formats::Reader;
use ordeal_report::internal::{RuleList, rule_results_of};
use ordeal_runner::RunDir;
use serde_json::{Value, json};

use crate::rules::{note_rules_of_run, rules_of};
use crate::{OPTIONS, judge_run};

const S: u64 = 1_000_000_000;

/// A register on one node, with a write at 1 s.
struct Run {
    plan: Plan,
    events: Vec<Event>,
    log: &'static str,
}

impl Run {
    fn new() -> Self {
        let plan = Plan { nodes: 1, ..Plan::nothing("register", "x") };
        Run { plan, events: vec![HarnessEvent::Phase(Phase::Load).at(0)], log: "" }.write(1, "ok")
    }

    fn write(mut self, at_s: u64, outcome: &str) -> Self {
        for kind in ["invoke", outcome] {
            let event = json!({
                "index": 0, "time": at_s * S, "process": at_s, "type": kind, "f": "write", "key": 0, "value": at_s,
                "node": "n1",
            });
            self.events.push(serde_json::from_value(event).unwrap());
        }
        self
    }

    /// With a fault from 2 s until this time.
    fn fault(mut self, to_s: u64) -> Self {
        let fault = || "partition".to_owned();
        let report = FaultReport { fault: fault(), proved: true, ..FaultReport::default() };
        self.plan.faults_skipped.insert(fault(), String::new());
        self.events.extend([
            HarnessEvent::Inject { fault: fault(), args: json!({}) }.at(2 * S),
            HarnessEvent::Injected(report.clone()).at(2 * S),
            HarnessEvent::Heal { fault: fault() }.at(to_s * S),
            HarnessEvent::Healed(report).at(to_s * S),
        ]);
        self
    }

    /// With the healing at this time, and a final write that is tried for so long.
    fn end(mut self, at_s: u64, for_s: u64, error: Option<&str>) -> Self {
        let error = error.map(str::to_owned);
        let write = RunEvent::FinalWrite { operation: "write".to_owned(), after_ms: 1_000 * for_s, error };
        self.events.extend([Phase::Heal, Phase::Settle].map(|phase| HarnessEvent::Phase(phase).at(at_s * S)));
        self.events
            .extend([write.at((at_s + for_s) * S), HarnessEvent::Phase(Phase::Stop).at((at_s + for_s) * S)]);
        self
    }

    fn list(mut self) -> RuleList {
        let folder = tempfile::tempdir().unwrap();
        let dir = RunDir::create(&folder.path().join("run")).unwrap();
        fs::create_dir_all(dir.node("n1")).unwrap();
        fs::write(dir.node("n1").join("stderr.log"), self.log).unwrap();
        self.events.sort_by_key(|event| event.time);
        let line = |(index, event)| format!("{}\n", json!(Event { index, ..event }));
        fs::write(dir.history(), (0..).zip(self.events).map(line).collect::<String>()).unwrap();
        let reader = Reader::open(Box::new(fs::File::open(dir.history()).unwrap()), &OPTIONS).unwrap();
        let workload = (ordeal_workloads::find("register").unwrap().build)();
        let run = judge_run(&dir, self.plan, &*workload, reader, &Limits::default()).unwrap();
        for finding in &run.judgement.findings {
            assert!(rules_of(Some("register"), true, &finding.checker).is_some(), "{}", finding.checker);
        }
        RuleList::of(&run.judged(&dir))
    }
}

fn outcome<'l>(list: &'l RuleList, rule: &str) -> &'l RuleOutcome {
    let listed = list.rules.iter().find(|listed| listed.result.rule == rule);
    &listed.unwrap_or_else(|| panic!("{rule}: {list:#?}")).result.outcome
}

#[test]
fn every_anomaly_of_the_judge_breaks_a_rule() {
    let mut run = Run::new().fault(3).write(4, "fail").end(5, 20, Some("no leader"));
    run.log = "thread 'main' panicked at src/main.rs:1:1:\n";
    run.plan
        .promise
        .extend([("availability", "total"), ("recovery", "5s")].map(|(a, b)| (a.into(), b.into())));
    let assertion =
        json!({ "demand": Demand::Always, "message": "has stock", "result": false, "by": "n1", "place": "" });
    let assertion: Assertion = serde_json::from_value(assertion).unwrap();
    run.events.push(RunEvent::Assertion(assertion).at(S));
    let list = run.list();
    for (rule, anomaly) in [
        ("No node logs a panic of Rust, Go or C", "panic"),
        ("The promised share of operations succeeds", "unavailable"),
        ("After healing, every node serves requests again", "unusable-system"),
        ("The assertions in your programs hold", "failed-assertion-has-stock"),
    ] {
        let RuleOutcome::Broken { anomalies, cause, .. } = outcome(&list, rule) else { panic!("{list:#?}") };
        assert!(*anomalies == [anomaly] && !cause.is_empty(), "{rule}: {anomalies:?}");
    }
    assert!(!list.rules.iter().any(|listed| listed.result.rule.starts_with("The check `")), "{list:#?}");
}

#[test]
fn a_load_that_fails_breaks_its_rule() {
    let mut finding = Finding::new(Plan::LOAD, Verdict::Invalid, "it failed");
    finding.anomalies.push(keyless_anomaly(Plan::LOAD, "it failed".to_owned(), Vec::new(), Value::Null));
    let mut judgement = Judgement::of(vec![finding]);
    let history = History { events: Vec::new(), truncated: None };
    note_rules_of_run(&mut judgement, &history, &Plan::nothing(Plan::COMMAND, "x"));
    let results = rule_results_of(&judgement);
    assert_eq!(results.len(), 1);
    assert_eq!(results[0].rule, "The load command succeeds");
    assert!(matches!(results[0].outcome, RuleOutcome::Broken { .. }));
}

#[test]
fn only_a_fault_tests_recovery() {
    let rule = "After healing, every node serves requests again";
    let calm = Run::new().end(5, 0, None).list();
    assert!(matches!(outcome(&calm, rule), RuleOutcome::NotTested { .. }));
    let disturbed = Run::new().fault(3).end(5, 0, None).list();
    assert_eq!(*outcome(&disturbed, rule), RuleOutcome::Held { evidence: "1 fault".to_owned() });
}

#[test]
fn writes_that_fail_long_after_the_faults_are_one_standstill() {
    let failing = || Run::new().fault(3).write(4, "fail").write(15, "info");
    assert_eq!(
        failing().end(16, 60, Some("no leader")).list().standstills,
        ["no write succeeded in the last 75 s"]
    );
    assert_eq!(failing().list().standstills, ["no write succeeded in the last 14 s"]);
    let without_faults = Run::new().end(5, 20, Some("no leader")).list();
    assert_eq!(without_faults.standstills, ["in the end, the system accepted no write within 20.0 s"]);
}

#[test]
fn a_system_that_comes_back_or_has_had_no_time_is_at_no_standstill() {
    let comes_back = Run::new().fault(3).write(4, "fail").write(30, "fail").end(31, 20, None);
    let cut_short = Run::new().fault(30).write(4, "fail").write(31, "fail");
    for run in [Run::new().fault(3).write(30, "ok").end(31, 0, None), comes_back, cut_short] {
        assert_eq!(run.list().standstills, [""; 0]);
    }
}
