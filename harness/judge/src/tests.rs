//! Whole runs, written by hand: the rules of their verdicts, and their standstills.

mod damage;

use std::fs;
use std::path::Path;
use std::sync::Arc;

use ordeal_core::assertions::Demand;
use ordeal_core::rules::RuleOutcome;
use ordeal_core::{
    Anomaly, Caveat, Event, FaultReport, Finding, HarnessEvent, History, Judgement, Limits, NodeExit, Phase,
    Plan, Remark, RunEvent, Settings, TestEvent, TestOutcome, Verdict, Workload,
};
use ordeal_formats::{ReadError, Reader};
use ordeal_report::{RuleList, rule_results_of};
use ordeal_runner::RunDir;
use serde_json::{Value, json};

use crate::rules::{note_rules_of_run, rules_of};
use crate::run::{findings_in, violations};
use crate::{OPTIONS, RunJudged, judge_run};

const S: u64 = 1_000_000_000;

/// A register on one node, with a write at 1 s.
struct Run {
    plan: Plan,
    events: Vec<Event>,
    log: Option<&'static str>,
}

impl Run {
    fn new() -> Self {
        let plan = Plan { nodes: 1, ..Plan::nothing("register", "x") };
        Run { plan, events: vec![HarnessEvent::Phase(Phase::Load).at(0)], log: Some("") }.write(1, "ok")
    }

    fn write(self, at_s: u64, outcome: &str) -> Self {
        self.op(at_s, "write", json!(at_s), outcome, None)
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

    fn with(mut self, event: Event) -> Self {
        self.events.push(event);
        self
    }

    /// An operation of a client of its own; a read has its value only in the end.
    fn op(mut self, at_s: u64, f: &str, value: Value, outcome: &str, error: Option<&str>) -> Self {
        let input = if matches!(f, "read" | "dequeue" | "drain") { Value::Null } else { value.clone() };
        for (kind, value, error) in [("invoke", input, None), (outcome, value, error)] {
            let event = json!({
                "index": 0, "time": at_s * S, "process": at_s, "type": kind, "f": f, "key": 0, "value": value,
                "node": "n1", "error": error,
            });
            self.events.push(serde_json::from_value(event).unwrap());
        }
        self
    }

    /// Writes its directory.
    fn save(&self, folder: &Path) -> RunDir {
        let dir = RunDir::create(&folder.join("run")).unwrap();
        fs::create_dir_all(dir.node("n1")).unwrap();
        if let Some(log) = self.log {
            fs::write(dir.node("n1").join("stdout.log"), "").unwrap();
            fs::write(dir.node("n1").join("stderr.log"), log).unwrap();
        }
        let mut events = self.events.clone();
        events.sort_by_key(|event| event.time);
        let line = |(index, event)| format!("{}\n", json!(Event { index, ..event }));
        fs::write(dir.history(), (0..).zip(events).map(line).collect::<String>()).unwrap();
        dir
    }

    fn workload(&self) -> Arc<dyn Workload> {
        (ordeal_workloads::find(&self.plan.workload).unwrap().build)().into()
    }

    fn judge(&self, dir: &RunDir) -> Result<RunJudged, ReadError> {
        judge_run(dir, self.plan.clone(), &*self.workload(), reader(dir)?, &Limits::default())
    }

    fn judgement(&self) -> Judgement {
        let folder = tempfile::tempdir().unwrap();
        self.judge(&self.save(folder.path())).unwrap().judgement
    }

    fn list(self) -> RuleList {
        let folder = tempfile::tempdir().unwrap();
        let dir = self.save(folder.path());
        let run = self.judge(&dir).unwrap();
        for finding in &run.judgement.findings {
            assert!(rules_of(Some("register"), true, &finding.checker).is_some(), "{}", finding.checker);
        }
        RuleList::of(&run.judged(&dir))
    }
}

fn reader(dir: &RunDir) -> Result<Reader, ReadError> {
    Reader::open(Box::new(fs::File::open(dir.history()).unwrap()), &OPTIONS)
}

fn assertion(demand: Demand, result: Option<bool>) -> Event {
    let assertion =
        json!({ "demand": demand, "message": "has stock", "result": result, "by": "n1", "place": "" });
    RunEvent::Assertion(serde_json::from_value(assertion).unwrap()).at(S)
}

fn exit(at_s: u64, disk_full: bool) -> Event {
    let status = Some(ordeal_core::ExitReason::Code(1));
    HarnessEvent::NodeExited(NodeExit { node: "n1".to_owned(), status, log: Vec::new(), disk_full })
        .at(at_s * S)
}

fn outcome<'l>(list: &'l RuleList, rule: &str) -> &'l RuleOutcome {
    let listed = list.rules.iter().find(|listed| listed.result.rule == rule);
    &listed.unwrap_or_else(|| panic!("{rule}: {list:#?}")).result.outcome
}

#[test]
fn every_anomaly_of_the_judge_breaks_a_rule() {
    let mut run = Run::new().fault(3).write(4, "fail").end(5, 20, Some("no leader"));
    run.log = Some("thread 'main' panicked at src/main.rs:1:1:\n");
    run.plan.set_promise("availability", "total").unwrap();
    run.plan.set_promise("recovery", "5s").unwrap();
    run.events.push(assertion(Demand::Always, Some(false)));
    let list = run.list();
    for (rule, anomaly) in [
        ("No node logs a panic of Rust, Go or C", "panic"),
        ("The promised share of operations succeeds", "unavailable"),
        ("After healing, every node serves requests again", "unusable-system"),
        ("The assertions in your programs hold", "failed-assertion-has-stock"),
    ] {
        let RuleOutcome::Broken { anomalies, cause, .. } = outcome(&list, rule) else { panic!("{list:#?}") };
        assert!(*anomalies == [anomaly] && !cause.all.is_empty(), "{rule}: {anomalies:?}");
    }
    assert!(!list.rules.iter().any(|listed| listed.result.rule.starts_with("The check `")), "{list:#?}");
}

#[test]
fn a_known_violation_that_prevents_the_search_for_cycles_leaves_it_undecided() {
    let mut run = Run::new();
    run.plan.workload = "append".to_owned();
    run.plan.set_promise("level", "read-committed").unwrap();
    run.events.truncate(1);
    let steps =
        [json!(["append", 0, 1]), json!(["append", 0, 2]), json!(["r", 0, [1, 2]]), json!(["r", 0, [2, 1]])];
    for (at_s, step) in (1..).zip(steps) {
        run = run.op(at_s, "txn", json!([step]), "ok", None);
    }
    let of_lists =
        |run: &Run| run.judgement().findings.into_iter().find(|it| it.checker == "list-append").unwrap();
    let known = of_lists(&run).anomalies.iter().map(|it| it.name.parse().unwrap()).collect();
    run.plan.settings.known = Some(known);
    let finding = of_lists(&run);
    assert_eq!(finding.verdict, Verdict::Unknown, "{finding:?}");
    assert!(finding.summary.contains("the search for cycles"), "{finding:?}");
}

#[test]
fn a_race_about_which_again_asks_is_accepted_under_none_of_its_names() {
    let known_as = Some("`a` with `b`".to_owned());
    let race = Anomaly { known_as, recurred: Some([6, 6]), ..Anomaly::new("both-accepted", "", Vec::new()) };
    let settings = Settings { asked: Some(crate::symptoms(&race)), ..Settings::default() };
    let known = ["wrong-state", "a with b", "wrong-state: a with b", "failed-request: a with b", "a with a"];
    let known = known.map(|text| text.parse().unwrap());
    assert_eq!(Vec::from_iter(settings.accepted(&known)), [&known[3], &known[4]]);
}

#[test]
fn a_load_that_fails_breaks_its_rule() {
    let mut finding = Finding::new(Plan::LOAD, Verdict::Invalid, "it failed");
    finding.anomalies.push(Anomaly::new(Plan::LOAD, "it failed".to_owned(), Vec::new()));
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
    let unfinished = Run::new().fault(3).with(HarnessEvent::Phase(Phase::Stop).at(4 * S)).list();
    assert!(matches!(outcome(&unfinished, rule), RuleOutcome::NotTested { .. }));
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

#[test]
fn the_rules_of_the_judge_are_held_only_if_they_could_have_been_broken() {
    let asserting = |demand, result| Run::new().with(assertion(demand, result));
    let promising = |share: &str| {
        let mut run = Run::new();
        run.plan.set_promise("availability", share).unwrap();
        run
    };
    let (holds, available) =
        ("The assertions in your programs hold", "The promised share of operations succeeds");
    for (run, rule, expected) in [
        (asserting(Demand::Always, Some(true)), holds, Some("1 assertion that could fail")),
        (asserting(Demand::Unreachable, None), holds, Some("1 assertion that could fail")),
        (asserting(Demand::Always, None), holds, None),
        (asserting(Demand::Sometimes, Some(true)), holds, None),
        (promising("0.5"), available, Some("1 operation")),
        (promising("0"), available, None),
    ] {
        let list = run.end(5, 0, None).list();
        match (outcome(&list, rule), expected) {
            (RuleOutcome::Held { evidence }, Some(expected)) => assert_eq!(evidence, expected),
            (RuleOutcome::NotTested { .. }, None) => {}
            (outcome, _) => panic!("{rule}: {outcome:?}, not {expected:?}"),
        }
    }
    let without_panic = Run::new().end(5, 0, None).list();
    assert!(!without_panic.rules.iter().any(|listed| listed.result.rule.contains("logs a panic")));
}

#[test]
fn a_load_that_succeeds_holds_its_rule() {
    let mut run = Run::new().end(5, 0, None);
    let when = ordeal_core::CheckTime::Load;
    run.plan.checks.push(ordeal_core::Check {
        name: Plan::LOAD.to_owned(),
        command: vec!["true".to_owned()],
        when,
    });
    let folder = tempfile::tempdir().unwrap();
    let dir = run.save(folder.path());
    let rule = "The load command succeeds";
    let list = || RuleList::of(&run.judge(&dir).unwrap().judged(&dir));
    assert!(matches!(outcome(&list(), rule), RuleOutcome::NotTested { .. }));
    fs::create_dir_all(dir.checks()).unwrap();
    fs::write(
        dir.checks().join("load.json"),
        json!(Finding::new(Plan::LOAD, Verdict::Valid, "")).to_string(),
    )
    .unwrap();
    assert_eq!(*outcome(&list(), rule), RuleOutcome::Held { evidence: "1 run of the command".to_owned() });
}

#[test]
fn a_stored_verdict_regains_the_causes_that_need_no_fault() {
    let mut finding = Finding::new("requests", Verdict::Invalid, "");
    finding.anomalies.push(Anomaly::new("wrong-state", "", Vec::new()));
    let plan = Plan::nothing("requests", "x");
    let mut judged = Judgement::of(vec![finding]);
    note_rules_of_run(&mut judged, &History::default(), &plan);
    let mut stored: Judgement = serde_json::from_value(json!(judged)).unwrap();
    assert_ne!(stored, judged);
    note_rules_of_run(&mut stored, &History::default(), &plan);
    assert_eq!(stored, judged);
}

#[test]
fn a_stored_verdict_keeps_the_results_of_its_rules() {
    let saved = json!([{ "rule": "An old rule", "status": "held", "evidence": "2 operations" }]);
    let mut finding = Finding::new("linearizable(register)", Verdict::Valid, "");
    finding.rule_results = serde_json::from_value(saved).unwrap();
    let stored = Judgement::of(vec![finding]);
    let mut shown = stored.clone();
    note_rules_of_run(&mut shown, &History::default(), &Plan::nothing("register", "x"));
    assert_eq!(shown, stored);
}

#[test]
fn the_early_stop_has_the_doubts_of_the_verdict() {
    let stale = || Run::new().write(2, "ok").op(3, "read", json!(1), "ok", None);
    let value = json!({ "node": "n1", "kind": "explained-exit", "why": "it lacked a device" });
    let caveat = Event { f: Caveat::F.into(), value, ..exit(0, false) };
    for (run, record, is_violation) in [
        (stale(), None, true),
        (stale(), Some(("surplus-answer.txt", "{}")), false),
        (stale(), Some(("maelstrom.txt", "dropped a message to n9")), false),
        (stale().with(caveat), None, false),
        (Run::new().with(exit(2, false)), None, true),
        (Run::new().with(exit(2, false)).with(exit(3, true)), None, false),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let dir = run.save(folder.path());
        if let Some((file, text)) = record {
            fs::write(dir.node("n1").join(file), text).unwrap();
        }
        let early =
            violations(findings_in(&dir, &run.plan, &*run.workload(), reader(&dir).unwrap()).unwrap());
        assert_eq!(!early.is_empty(), is_violation, "{:?}", run.events);
        let other = tempfile::tempdir().unwrap();
        let ended = run.end(5, 0, None);
        fs::copy(ended.save(other.path()).history(), dir.history()).unwrap();
        let expected = if is_violation { Verdict::Invalid } else { Verdict::Unknown };
        assert_eq!(ended.judge(&dir).unwrap().judgement.verdict, expected, "{:?}", ended.events);
    }
}

#[test]
fn a_failure_is_questioned_only_if_it_was_sent_and_excuses_no_arbitrary_loss() {
    let is_questioned = |run: Run| {
        let judgement = run.end(9, 5, None).judgement();
        assert_eq!(judgement.verdict, Verdict::Invalid, "{judgement:?}");
        let mut anomalies = judgement.findings.iter().flat_map(|finding| &finding.anomalies);
        anomalies.any(|anomaly| anomaly.alternatives.iter().any(|it| it.contains("disappears if")))
    };
    let register =
        |error| Run::new().op(2, "write", json!(2), "fail", Some(error)).op(3, "read", json!(2), "ok", None);
    assert!(is_questioned(register("broken")));
    assert!(!is_questioned(register("not sent: Connection refused")));

    let of = |workload: &str| {
        let mut run = Run::new();
        run.plan.workload = workload.to_owned();
        run.events.truncate(1);
        run
    };
    let counter = |first: i64| {
        let run = of("counter").op(1, "add", json!(first), "ok", None);
        run.op(2, "add", json!(1), "fail", Some("broken")).op(3, "read", json!(first + 1), "ok", None)
    };
    assert!(is_questioned(counter(1)));
    assert!(!is_questioned(counter(-1)));

    let queue = of("queue").op(1, "enqueue", json!(1), "ok", None).op(2, "enqueue", json!(2), "ok", None);
    let queue = queue.op(3, "dequeue", Value::Null, "fail", Some("busy"));
    let queue = queue.with(HarnessEvent::Phase(Phase::FinalReads).at(10 * S));
    assert!(!is_questioned(queue.op(11, "drain", json!([2]), "ok", None).op(
        12,
        "drain",
        json!([]),
        "ok",
        None
    )));
}

#[test]
fn a_fault_that_was_requested_is_not_suggested() {
    let untried = Run::new().fault(3).end(5, 0, None).judgement().remarks(Remark::UntriedGroup);
    assert_eq!(untried, ordeal_nemesis::groups_without(&["partition".to_owned()]));
    assert!(untried.len() < ordeal_nemesis::groups_without(&[]).len());
}

#[test]
fn a_longer_wait_is_not_advised_after_an_error_that_lasts() {
    for (error, is_advised) in [("HTTP 503", true), ("HTTP 501", false), ("client error: no JSON", false)] {
        let run = Run::new().with(HarnessEvent::Phase(Phase::FinalReads).at(6 * S));
        let judgement = run.op(7, "read", Value::Null, "fail", Some(error)).end(5, 3, None).judgement();
        let summary = &judgement.findings.last().unwrap().summary;
        assert!(summary.contains("not read back"), "{summary}");
        assert_eq!(summary.contains("--ready-timeout"), is_advised, "{summary}");
    }
}

#[test]
fn a_session_is_judged_by_its_command_or_else_by_its_tests_and_operations() {
    use TestOutcome::{Failed, Passed, Skipped};
    use Verdict::{Unknown, Vacuous, Valid};
    for (command, exit_code, outcomes, has_operations, verdict, words) in [
        (Some("make"), Some(0), &[Failed][..], false, Valid, "`make` succeeded"),
        (Some("make"), Some(2), &[Failed], true, Unknown, "`make` failed with exit code 2; `sum` failed"),
        (Some("make"), None, &[], true, Unknown, "`make` did not finish; to have a test suite judged"),
        (None, None, &[Failed, Passed], true, Unknown, "`sum` failed"),
        (None, None, &[Passed], false, Valid, "`sum` passed"),
        (None, None, &[Skipped], true, Valid, "faults and operations were chosen"),
        (None, None, &[Skipped], false, Vacuous, "no operation went through"),
    ] {
        let test =
            |&it| TestEvent { name: "sum".to_owned(), outcome: Some(it), ..TestEvent::default() }.at(S);
        let mut events = Vec::from_iter(outcomes.iter().map(test));
        events.push(RunEvent::SessionEnded { command: command.map(str::to_owned), exit_code }.at(S));
        let finding = crate::session::finding(&History { events, truncated: None }, has_operations).unwrap();
        assert!(finding.verdict == verdict && finding.summary.starts_with(words), "{words}: {finding:?}");
    }
}
