use ordeal_core::{
    Effect, Effects, EventKind, FaultReport, History, InjectionId, NodeExit, Plan, Restart, Role, Settings,
};
use serde_json::json;

use super::decision::Reason;
use super::*;
use crate::doubts::detect::{self, Stage};
use crate::doubts::tests::{documented, variants, word};
use crate::findings::Subject;

const S: u64 = 1_000_000_000;
const STACK: &str = "Traceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 1\n";
const UNDECIDED: (Verdict, Option<&str>) = (Verdict::Unknown, None);
const NODE: (Verdict, Option<&str>) = (Verdict::Invalid, Some("unusable-node"));

/// Three nodes that have served clients, and are healed at 10 s. The run waits for 20 s.
#[derive(Clone)]
struct Run {
    plan: Plan,
    topology: Topology,
    events: Vec<Event>,
    /// What n3 printed, by seconds.
    printed: Vec<(u64, String)>,
}

fn started(node: &str) -> HarnessEvent {
    HarnessEvent::NodeStarted { node: node.to_owned(), version: None }
}

impl Run {
    fn new() -> Run {
        let plan = Plan { nodes: 3, ready_timeout_ms: 20_000, ..Plan::nothing("register", "x") };
        let run = Run { plan, topology: Topology::default(), events: Vec::new(), printed: Vec::new() };
        let serve = |run: Run, node| run.with(0, &started(node)).op(1, node, "read", None);
        let run = ["n1", "n2", "n3"].into_iter().fold(run, serve).op(2, "n1", "write", None);
        run.with(10, &HarnessEvent::Phase(Phase::Settle))
    }

    fn with(self, at_s: u64, event: &HarnessEvent) -> Run {
        self.and(event.at(at_s * S))
    }

    fn and(mut self, event: Event) -> Run {
        self.events.push(event);
        self
    }

    fn op(self, at_s: u64, node: &str, f: &str, error: Option<&str>) -> Run {
        let event = json!({
            "index": 0, "time": at_s * S, "process": self.events.len(), "type": "invoke", "f": f, "value": 1, "node": node,
        });
        let invoke: Event = serde_json::from_value(event).unwrap();
        let kind = if error.is_some() { EventKind::Fail } else { EventKind::Ok };
        let end = Event { kind, time: invoke.time + 1, error: error.map(Into::into), ..invoke.clone() };
        self.and(invoke).and(end)
    }

    fn unready(self, node: &str, after_s: u64) -> Run {
        let after_ms = Some(after_s * 1_000);
        self.with(10 + after_s, &HarnessEvent::NodeNotReady { node: node.to_owned(), after_ms })
    }

    fn failing(self, error: &str) -> Run {
        self.op(11, "n3", "read", Some(error)).op(31, "n3", "read", Some(error))
    }

    fn no_write(self) -> Run {
        let error = Some("no leader".to_owned());
        self.and(RunEvent::FinalWrite { operation: String::new(), after_ms: 20_000, error }.at(31 * S))
    }

    fn prints(mut self, at_s: u64, text: &str) -> Run {
        self.printed.push((at_s, text.to_owned()));
        self
    }

    fn progressing(self) -> Run {
        let sign = "it changed `log`".to_owned();
        self.and(RunEvent::StillProgressing { node: "n3".to_owned(), sign }.at(30 * S))
    }

    fn dead_thread(self) -> Run {
        self.prints(5, &format!("Exception in thread raft:\n{STACK}"))
    }

    fn promise(mut self, name: &str, value: &str) -> Run {
        match name {
            "unclaimed" => self.plan.settings.unclaimed = Some(vec![value.to_owned()]),
            _ => self.plan.set_promise(name, value).unwrap(),
        }
        self
    }

    fn fault(self, effect: Effect, nodes: &[&str]) -> Run {
        let effects = Effects::new(&[effect], &json!({ "nodes": nodes }));
        let report = FaultReport { fault: "new".to_owned(), ..FaultReport::default() };
        let events =
            [HarnessEvent::Inject { fault: "new".to_owned(), args: json!({}) }, HarnessEvent::Healed(report)];
        events.iter().fold(self, |run, it| run.and(it.of_injection(3 * S, InjectionId::new(1), &effects)))
    }

    fn judge(mut self) -> Finding {
        let folder = tempfile::tempdir().unwrap();
        let dir = RunDir::create(&folder.path().join("run")).unwrap();
        std::fs::create_dir_all(dir.node("n3")).unwrap();
        let (mut log, mut times) = (String::new(), String::new());
        for (at_s, text) in &self.printed {
            log += text;
            times += &format!(
                "{}\n",
                json!({"time": at_s * S, "node": "n3", "log": "stderr.log", "bytes": log.len()})
            );
        }
        std::fs::write(dir.node("n3").join("stderr.log"), log).unwrap();
        std::fs::write(dir.log_times(), times).unwrap();
        self.events.sort_by_key(|event| event.time);
        (0..).zip(&mut self.events).for_each(|(index, event)| event.index = index);
        let history = History { events: self.events, truncated: None };
        let workload = (ordeal_workloads::find("register").unwrap().build)();
        let plan = self.plan.clone();
        let finding = checker(&dir, &plan, &self.topology, &*workload).check(&history);
        assert!(finding.anomalies.iter().all(|anomaly| RECOVERS.anomalies.contains(&&*anomaly.name)));
        let mut findings = vec![(Subject::Recovery, finding)];
        for doubt in detect::of_run(&dir, &plan, &history, Stage::InProgress) {
            doubt.apply(&mut findings, &history, &|_| None);
        }
        findings.remove(0).1
    }

    #[track_caller]
    fn is(self, expected: (Verdict, Option<&str>)) -> Finding {
        let finding = self.judge();
        let found = (finding.verdict, finding.anomalies.first().map(|anomaly| &*anomaly.name));
        assert_eq!(found, expected, "{finding:?}");
        finding
    }
}

#[test]
fn if_all_nodes_but_one_refuse_after_the_healing_the_verdict_names_the_promise_of_a_primary() {
    let is_named = |error| {
        let run = Run::new().op(11, "n2", "read", Some(error)).op(12, "n1", "read", None).failing(error);
        run.judge().summary.contains("answers=primary")
    };
    assert!(is_named("no leader") && !is_named("not sent: Connection refused"));
    assert!(!Run::new().failing("no leader").judge().summary.contains("answers=primary"));
}

#[test]
fn the_readme_has_the_reasons() {
    let text = String::new;
    let all = [
        Reason::Unhealed { fault: text() },
        Reason::Unclaimed { fault: text() },
        Reason::DamagedMajority,
        Reason::Exited { node: text() },
        Reason::Damaged { node: text() },
        Reason::LastingError,
        Reason::RepeatedRequest,
        Reason::RepeatedWrite,
        Reason::Progress { node: text(), sign: text() },
        Reason::Stuck,
        Reason::NoPromise,
    ];
    assert_eq!(variants(include_str!("decision.rs"), "Reason"), all.len(), "a reason is missing here");
    assert_eq!(Vec::from_iter(documented("reason").map(|cells| cells[1])), all.each_ref().map(word));
}

fn unusable() -> [Run; 3] {
    [Run::new().unready("n3", 20), Run::new().failing("no leader"), Run::new().no_write()]
}

#[test]
fn an_unusable_node_is_a_violation_if_a_thread_of_its_current_life_has_died() {
    for run in unusable() {
        assert!(run.clone().is(UNDECIDED).summary.contains("--promise recovery="));
        run.clone().prints(5, STACK).is(UNDECIDED);
        let found = &run.clone().dead_thread().is(NODE).anomalies[0];
        assert_eq!((found.node.as_deref(), found.fatal_line.as_deref()), (Some("n3"), Some("KeyError: 1")));
        run.clone().dead_thread().with(4, &started("n3")).is(NODE);
        run.clone().dead_thread().with(6, &started("n3")).is(UNDECIDED);
        // The start is recorded after the first lines.
        let stopped = HarnessEvent::NodeStopped { node: "n3".to_owned(), status: None };
        run.clone().with(2, &stopped).dead_thread().with(6, &started("n3")).is(NODE);
        run.clone().dead_thread().and(RunEvent::Stalled { for_ms: 600 }.at(12 * S)).is(NODE);
        run.dead_thread().and(RunEvent::Stalled { for_ms: 19_000 }.at(29 * S)).is(UNDECIDED);
    }
    Run::new().dead_thread().is((Verdict::Valid, None));
    Run::new().dead_thread().unready("n2", 20).is(UNDECIDED);
    Run::new().dead_thread().unready("n3", 1).with(11, &HarnessEvent::Interrupted).is(UNDECIDED);
}

#[test]
fn a_promised_time_counts_if_the_machine_has_kept_time() {
    for (run, name) in unusable().into_iter().zip(["unusable-node", "unusable-node", "unusable-system"]) {
        let run = run.promise("recovery", "20s");
        run.clone().is((Verdict::Invalid, Some(name)));
        run.clone().and(RunEvent::Stalled { for_ms: 600 }.at(5 * S)).is((Verdict::Invalid, Some(name)));
        run.clone().and(RunEvent::Stalled { for_ms: 600 }.at(12 * S)).is(UNDECIDED);
        assert_ne!(run.promise("speed", "2").judge().verdict, Verdict::Invalid);
    }
    Run::new().promise("recovery", "5s").unready("n3", 5).is(NODE);
    let late = Run::new().failing("no leader").op(32, "n3", "read", None);
    late.clone().promise("recovery", "5s").is(NODE);
    late.clone().promise("recovery", "25s").is((Verdict::Valid, None));
    late.dead_thread().is((Verdict::Valid, None));
}

#[test]
fn neither_a_clients_mistake_nor_a_followers_refusal_makes_a_node_unusable() {
    let run = Run::new().dead_thread().promise("recovery", "5s");
    run.clone().failing("client error: no answer").is((Verdict::Valid, None));
    run.clone()
        .op(11, "n3", "scan", Some("unknown"))
        .op(31, "n3", "scan", Some("unknown"))
        .is((Verdict::Valid, None));
    let run = run.promise("answers", "primary").failing("not the primary");
    run.clone().op(12, "n1", "read", None).is((Verdict::Valid, None));
    run.is(NODE);
}

#[test]
fn only_faults_that_the_system_claims_to_survive_count() {
    let run = Run::new().unready("n3", 20).dead_thread().promise("recovery", "20s");
    run.clone().fault(Effect::Starved, &["n3"]).is(NODE);
    let unclaimed = run.clone().promise("unclaimed", "new");
    unclaimed.clone().is(NODE);
    assert!(unclaimed.fault(Effect::Starved, &["n1"]).is(UNDECIDED).summary.contains("`survives`"));
    run.clone().fault(Effect::DataDamaged, &["n1"]).is(UNDECIDED);
    let handled = run.clone().promise("damage", "handled");
    handled.clone().fault(Effect::DataDamaged, &["n1"]).is(NODE);
    handled.clone().fault(Effect::DataDamaged, &["n3"]).is(UNDECIDED);
    handled.fault(Effect::DataDamaged, &["n1", "n2"]).is(UNDECIDED);
    let unhealed = FaultReport { error: Some("no".to_owned()), ..FaultReport::default() };
    run.with(9, &HarnessEvent::Healed(unhealed)).is(UNDECIDED);
}

#[test]
fn a_node_that_ends_with_an_exception_whenever_it_is_started_is_unusable() {
    let exit = |code: i32| {
        let status = Some(ordeal_core::ExitReason::Code(code));
        HarnessEvent::NodeExited(NodeExit { node: "n3".to_owned(), status, ..NodeExit::default() })
    };
    let again = Run::new().with(11, &started("n3")).prints(12, STACK);
    let stopped = HarnessEvent::NodeStopped { node: "n3".to_owned(), status: None };
    again.clone().with(12, &stopped).unready("n3", 3).is(NODE);
    Run::new().prints(12, STACK).with(12, &stopped).unready("n3", 3).promise("recovery", "1s").is(UNDECIDED);
    let mut looping = again.with(13, &started("n3")).unready("n3", 20);
    looping.clone().with(12, &exit(1)).is(UNDECIDED);
    let mut worker = Role::new("worker", [2]);
    worker.restart = Restart::Always;
    looping.topology = Topology::new(vec![Role::new("db", [0, 1]), worker]);
    looping.clone().with(12, &exit(1)).is(NODE);
    looping.clone().with(12, &exit(137)).is(UNDECIDED);
    looping.with(12, &exit(1)).unready("n1", 20).is(UNDECIDED);
}

#[test]
fn progress_excuses_an_exception_but_no_broken_promise() {
    for run in unusable().map(Run::dead_thread).map(Run::progressing) {
        let summary = run.clone().is(UNDECIDED).summary;
        assert!(
            summary.contains("n3 was still making progress (it changed `log`); raise `--ready-timeout`"),
            "{summary}"
        );
    }
    Run::new().unready("n3", 20).progressing().promise("recovery", "15s").is(NODE);
}

#[test]
fn an_exception_proves_nothing_while_a_node_that_may_be_needed_is_not_ready() {
    Run::new().dead_thread().no_write().unready("n1", 20).is(UNDECIDED);
    for mut run in unusable().map(Run::dead_thread) {
        run.topology = Topology::new(vec![Role::new("db", [0, 1]), Role::new("api", [2])]);
        run.clone().is(NODE);
        run.unready("n1", 20).is(UNDECIDED);
    }
}

#[test]
fn the_promised_time_counts_from_the_healing_unless_nobody_asked_in_time() {
    let refusing = |from_s, to_s, then| {
        let run = Run::new().promise("recovery", "15s");
        let refuses = |run: Run, at_s| run.op(at_s, "n3", "read", Some("no leader"));
        [from_s, to_s].into_iter().fold(run, refuses).op(29, then, "read", None)
    };
    refusing(20, 26, "n3").is(NODE);
    refusing(20, 24, "n3").is((Verdict::Valid, None));
    refusing(26, 27, "n3").is((Verdict::Valid, None));
    refusing(24, 26, "n1").promise("answers", "primary").is((Verdict::Valid, None));
}

#[test]
fn a_member_that_is_stuck_while_the_others_serve_is_a_violation_the_second_time() {
    let written = RunEvent::FinalWrite { operation: String::new(), after_ms: 1, error: None };
    let no_growth =
        |node: &str| RunEvent::NoGrowth { nodes: vec![node.to_owned()], for_ms: 10_000 }.at(32 * S);
    let again = |run: Run| run.promise(Settings::STUCK_BEFORE, "true");
    for useless in [Run::new().unready("n3", 20), Run::new().failing("no leader")] {
        let stuck = useless.clone().and(no_growth("n3")).and(written.at(33 * S));
        assert!(stuck.clone().is(UNDECIDED).run.is_stuck);
        again(stuck.clone()).is(NODE);
        for excused in [
            useless.clone().and(no_growth("n2")).and(written.at(33 * S)),
            useless.and(no_growth("n3")).no_write(),
            stuck.clone().unready("n2", 20),
            stuck.clone().promise("unclaimed", "new").fault(Effect::Stopped, &["n1"]),
            stuck.promise("damage", "handled").fault(Effect::DataDamaged, &["n3"]),
        ] {
            assert!(!again(excused).is(UNDECIDED).run.is_stuck);
        }
    }
}

fn stuck_write(error: &str) -> Run {
    let operation = "`add` of 7 at n1".to_owned();
    Run::new().and(RunEvent::WriteStuck { operation, after_ms: 20_000, error: error.to_owned() }.at(31 * S))
}

#[test]
fn an_error_of_a_repeated_write_is_quoted_and_breaks_no_promise() {
    let conflict = || stuck_write("OSError: 409 conflict");
    for run in [conflict(), conflict().progressing(), conflict().promise("recovery", "5s")] {
        let summary = run.is(UNDECIDED).summary;
        for part in ["answered with `OSError: 409 conflict`", "may have arrived before", "`ok` or `fail`"] {
            assert!(summary.contains(part), "{part}: {summary}");
        }
        assert!(!summary.contains("not answered") && !summary.contains("--ready-timeout"), "{summary}");
    }
}

#[test]
fn a_repeated_write_is_late_if_it_times_out_or_a_contract_demands_its_answer() {
    let silent = stuck_write("no answer within 1000 ms");
    let summary = silent.clone().is(UNDECIDED).summary;
    assert!(
        summary.contains("was not answered for 20.0 s") && summary.contains("--ready-timeout"),
        "{summary}"
    );
    let mut of_use_case = stuck_write("HTTP 500");
    of_use_case.plan.workload = "accounts".to_owned();
    let summary = of_use_case.clone().is(UNDECIDED).summary;
    assert!(summary.contains("the contract demands") && !summary.contains("--ready-timeout"), "{summary}");
    for run in [silent, of_use_case] {
        run.promise("recovery", "5s").is((Verdict::Invalid, Some("unusable-system")));
    }
}

#[test]
fn a_longer_wait_is_only_advised_after_an_error_that_may_pass() {
    for (error, may_pass) in
        [("HTTP 503", true), ("no leader", true), ("HTTP 404", false), ("HTTP 501", false)]
    {
        let write = RunEvent::FinalWrite {
            operation: String::new(),
            after_ms: 20_000,
            error: Some(error.to_owned()),
        };
        for run in [Run::new().failing(error), Run::new().and(write.at(31 * S))] {
            let summary = run.is(UNDECIDED).summary;
            assert!(summary.contains(error), "{summary}");
            assert_eq!(summary.contains("--ready-timeout"), may_pass, "{summary}");
        }
    }
}

#[test]
fn a_node_that_has_never_served_leaves_the_run_undecided_unless_only_a_primary_answers() {
    let failing =
        |f: &str, times: u64| (0..times).fold(Run::new(), |run, _| run.op(3, "n4", f, Some("HTTP 503")));
    let summary = failing("read", 5).is(UNDECIDED).summary;
    assert!(summary.starts_with("n4 has served none of 5 requests (`read`: HTTP 503)"), "{summary}");
    for run in [
        failing("read", 4),
        failing("read", 5).op(4, "n4", "read", None),
        failing("cas", 5).op(4, "n1", "cas", None),
        failing("read", 5).promise(Plan::ANSWERS, "primary"),
    ] {
        run.is((Verdict::Valid, None));
    }
}
