use std::ops::Range;

use ordeal_core::rules::RuleOutcome;
use ordeal_core::{Condition, FaultReport, HarnessEvent, History, Plan, Role, RunEvent};
use serde_json::{Value, json};

use super::*;

pub(crate) const S: u64 = 1_000_000_000;

fn fault(kind: &str, installed: Value, from_s: u64, to_s: u64) -> Vec<Event> {
    let fault = kind.to_owned();
    let report = FaultReport { fault: fault.clone(), installed, proved: true, ..FaultReport::default() };
    vec![
        HarnessEvent::Inject { fault: fault.clone(), args: json!({}) }.at(from_s * S),
        HarnessEvent::Injected(report.clone()).at(from_s * S),
        HarnessEvent::Heal { fault }.at(to_s * S),
        HarnessEvent::Healed(report).at(to_s * S),
    ]
}

pub(crate) fn pause(node: &str, from_s: u64, to_s: u64) -> Vec<Event> {
    fault("pause", json!({ "nodes": [node] }), from_s, to_s)
}

fn started(node: &str, at_s: u64) -> Event {
    HarnessEvent::NodeStarted { node: node.to_owned(), version: None }.at(at_s * S)
}

fn primary(node: &str, at_s: u64) -> Vec<Event> {
    vec![RunEvent::Primaries { nodes: vec![node.to_owned()] }.at(at_s * S)]
}

/// Three nodes, of which n1 is primary. For 100 s, each of the `asked` gets a write every second.
struct Run {
    workload: &'static str,
    promised_s: u64,
    events: Vec<Event>,
    asked: &'static [&'static str],
    /// The seconds in which all writes fail.
    failing: Range<u64>,
    /// A node whose writes also fail in these seconds.
    lagging: (&'static str, Range<u64>),
    error: &'static str,
    names_primary: bool,
}

fn run(events: &[Vec<Event>], failing: Range<u64>) -> Run {
    Run {
        workload: "set",
        promised_s: 10,
        events: events.concat(),
        asked: &["n2", "n3"],
        failing,
        lagging: ("", 0..0),
        error: "no leader",
        names_primary: true,
    }
}

impl Run {
    fn finding(&self) -> Finding {
        let first = if self.names_primary { primary("n1", 0) } else { Vec::new() };
        let harness = [["n1", "n2", "n3"].map(|node| started(node, 0)).to_vec(), first, self.events.clone()];
        let mut events = Vec::from_iter(harness.concat().iter().map(|event| json!(event)));
        let f = if self.workload == "lock" { "acquire" } else { "add" };
        for (second, (process, node)) in
            (0..100).flat_map(|s| self.asked.iter().enumerate().map(move |it| (s, it)))
        {
            let event = |kind: &str, ms: u64| json!({ "time": second * S + ms * MS, "process": process, "type": kind, "f": f, "key": 0, "value": 1, "node": node });
            let mut end = event("ok", 2);
            if self.failing.contains(&second) || *node == self.lagging.0 && self.lagging.1.contains(&second) {
                end = event("fail", 2);
                end["error"] = self.error.into();
            }
            events.extend([event("invoke", 1), end]);
        }
        events.sort_by_key(|event| event["time"].as_u64());
        events.iter_mut().enumerate().for_each(|(index, event)| event["index"] = json!(index));
        let history = History::parse(&events.iter().map(|event| format!("{event}\n")).collect::<String>());
        let mut plan = Plan { nodes: 3, ..Plan::nothing(self.workload, "mine") };
        plan.faults =
            serde_json::from_value(json!([{ "at_ms": 0, "for_ms": 1, "fault": "pause", "args": {} }]))
                .unwrap();
        plan.settings.failover_ms = Some(self.promised_s * 1_000);
        let workload = (ordeal_workloads::find(self.workload).unwrap().build)();
        checker(&plan, &*workload).unwrap().check(&history.unwrap())
    }

    fn outcome(&self) -> &'static str {
        match FAILS_OVER.outcome(&self.finding()) {
            RuleOutcome::Held { .. } => "held",
            RuleOutcome::Broken { .. } => "broken",
            RuleOutcome::NotTested { .. } => "not tested",
        }
    }
}

#[test]
fn a_takeover_must_reach_the_clients() {
    let finding = run(&[pause("n1", 5, 30), primary("n2", 7)], 5..30).finding();
    assert_eq!(finding.verdict, Verdict::Invalid);
    assert!(finding.anomalies[0].message.ends_with("n2 had taken over, but that did not reach the clients."));
    assert_eq!(run(&[pause("n1", 5, 30)], 5..20).outcome(), "broken", "it came, but late");
    assert_eq!(run(&[pause("n1", 5, 30)], 9..30).outcome(), "broken", "the old primary went on for a while");
}

#[test]
fn it_must_reach_each_node_if_all_accept_writes() {
    let with = |lagging| Run { asked: &["n1", "n2", "n3"], lagging, ..run(&[pause("n1", 5, 30)], 5..7) };
    let finding = with(("n3", 5..30)).finding();
    assert!(finding.anomalies[0].message.starts_with("No write succeeded at n3 for"), "{finding:?}");
    assert_eq!(with(("n3", 5..14)).outcome(), "held");
    assert_eq!(with(("n1", 5..30)).outcome(), "held", "it is the lost node");
    assert_eq!(with(("n3", 0..100)).outcome(), "held", "it never accepts writes");
    let healed_early = Run { events: [pause("n1", 5, 12), primary("n2", 7)].concat(), ..with(("n3", 5..12)) };
    assert_eq!(healed_early.outcome(), "not tested");
}

#[test]
fn a_failover_in_time_holds_however_slow_it_is() {
    assert_eq!(run(&[pause("n1", 5, 9), primary("n2", 7)], 5..7).outcome(), "held");
    assert_eq!(run(&[pause("n1", 5, 30)], 5..14).outcome(), "held");
    let slow = run(&[pause("n1", 5, 48), primary("n2", 45)], 5..45);
    assert_eq!(Run { promised_s: 60, ..slow }.outcome(), "held");
}

#[test]
fn a_failover_that_seems_late_takes_the_tick_from_those_in_time() {
    let events = [pause("n1", 5, 30), pause("n1", 50, 61)];
    assert_eq!(run(&events, 0..0).outcome(), "held");
    let finding = run(&events, 50..70).finding();
    assert!(finding.anomalies.is_empty());
    assert!(matches!(FAILS_OVER.outcome(&finding), RuleOutcome::NotTested { .. }));
}

#[test]
fn a_short_absence_tests_nothing() {
    assert_eq!(run(&[pause("n1", 5, 14)], 5..40).outcome(), "not tested");
    assert_eq!(run(&[pause("n1", 5, 14)], 0..0).outcome(), "not tested");
}

#[test]
fn without_a_named_primary_a_quick_failover_counts_for_the_last_node_that_a_step_tried() {
    let guess = |node, from_s| {
        let mut events = pause(node, from_s, from_s + 4);
        let args = json!({ "stage": "failover", "leader_among": [0, 1, 2] });
        events[0] = HarnessEvent::Inject { fault: "pause".to_owned(), args }.at(from_s * S);
        events
    };
    let chances = |events: &[Vec<Event>], names_primary| {
        FAILS_OVER.chances(&Run { names_primary, ..run(events, 15..17) }.finding())
    };
    assert_eq!(chances(&[guess("n2", 5), guess("n1", 15)], false), Some(1));
    assert_eq!(chances(&[guess("n2", 5), guess("n1", 15)], true), None);
    assert_eq!(chances(&[pause("n1", 15, 19)], false), None);
}

#[test]
fn only_a_partition_that_isolates_one_node_loses_it() {
    let outcome = |cut: Value| run(&[fault("partition", json!({ "cut": cut }), 5, 30)], 5..30).outcome();
    assert_eq!(outcome(json!([["n1", "n2"], ["n2", "n1"], ["n1", "n3"], ["n3", "n1"]])), "broken");
    assert_eq!(outcome(json!([["n1", "n2"], ["n2", "n1"]])), "not tested");
    assert_eq!(outcome(json!([["n1", "n2"], ["n1", "n3"]])), "not tested");
}

#[test]
fn a_system_that_lacks_more_than_one_node_is_not_accused() {
    let away = || pause("n1", 5, 30);
    let stopped = HarnessEvent::NodeStopped { node: "n3".to_owned(), status: None }.at(4 * S);
    let roles = Topology::new(vec![Role::new("db", [0]), Role::new("api", [1, 2])]);
    for events in [
        [away(), fault("kill", json!({ "nodes": ["n2"] }), 8, 30)],
        [fault("kill", json!({ "nodes": ["n2"] }), 3, 30), away()],
        [fault("pause", json!({ "nodes": ["n1", "n2"] }), 5, 30), Vec::new()],
        [vec![stopped], away()],
        [vec![RunEvent::Waited { condition: Condition::Ready, for_ms: 2_000, met: false }.at(4 * S)], away()],
        [vec![RunEvent::Primaries { nodes: vec!["n1".to_owned(), "n2".to_owned()] }.at(S)], away()],
        [vec![RunEvent::Topology(roles).at(0)], away()],
    ] {
        assert_eq!(run(&events, 5..30).outcome(), "not tested", "{events:?}");
    }
    assert_eq!(run(&[pause("n2", 1, 3), away()], 1..30).outcome(), "not tested", "it had not recovered");
}

#[test]
fn a_restarted_node_must_have_been_seen_to_work() {
    let restart = [fault("kill", json!({ "nodes": ["n3"] }), 1, 3), vec![started("n3", 3)]].concat();
    let mut db = Role::new("db", [0, 2]);
    db.clients = false;
    let roles = vec![RunEvent::Topology(Topology::new(vec![Role::new("api", [1]), db])).at(0)];
    let outcome = |ready: Vec<Event>| {
        Run { asked: &["n2"], ..run(&[roles.clone(), restart.clone(), ready, pause("n1", 5, 30)], 5..30) }
            .outcome()
    };
    assert_eq!(outcome(Vec::new()), "not tested");
    assert_eq!(outcome(vec![RunEvent::NodesReady {}.at(4 * S)]), "broken");
    assert_eq!(run(&[restart, pause("n1", 5, 30)], 5..30).outcome(), "broken", "it has acknowledged a write");
}

#[test]
fn failures_with_another_explanation_are_no_evidence() {
    let failed = || run(&[pause("n1", 5, 30)], 5..30);
    assert_eq!(Run { asked: &["n1", "n2"], ..failed() }.outcome(), "not tested", "n3 may be the primary");
    assert_eq!(Run { error: "client error", ..failed() }.outcome(), "not tested");
}

#[test]
fn a_lock_is_late_only_if_its_requests_fail_without_a_refusal() {
    let lock = |failing, error| Run { workload: "lock", error, ..run(&[pause("n1", 5, 30)], failing) };
    assert_eq!(lock(5..14, "taken").outcome(), "held");
    assert_eq!(lock(5..30, "not sent: connection refused").outcome(), "broken");
    let refused = FAILS_OVER.outcome(&lock(5..30, "taken").finding());
    assert!(matches!(refused, RuleOutcome::NotTested { reason } if reason.ends_with("may have been held")));
}

#[test]
fn a_stored_plan_without_the_promise_has_no_checker() {
    let workload = (ordeal_workloads::find("set").unwrap().build)();
    assert!(checker(&Plan::nothing("set", "etcd"), &*workload).is_none());
}
