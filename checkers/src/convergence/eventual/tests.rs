use ordeal_core::rules::{CheckerRules, RuleOutcome};
use ordeal_core::{EventKind, FaultReport, HarnessEvent, History, Phase, Process, Remark, Rng};
use serde_json::json;

use super::*;
use crate::testing::{assert_has_rules, intervals};
use crate::wording::first_sentence;
use crate::{Convergence, RULES};

fn event(ms: u64, client: u64, node: u64, kind: EventKind, f: &str, value: Value) -> Event {
    let (process, node) = (Process::Client(client), Some(format!("n{node}").into()));
    let (f, key) = (f.to_owned().into(), Some(Key::Int(1)));
    Event { index: 0, time: ms * 1_000_000, process, kind, f, value, key, node, error: None }
}

fn numbered(mut events: Vec<Event>) -> History {
    events.sort_by_key(|event| event.time);
    (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
    History { events, truncated: None }
}

/// Operations like `1 write 7` or `2 read null`, each with its node, 10 ms apart. `info` or `fail` may follow, and `1b`
/// is another client of that node.
fn history(text: &str) -> History {
    let mut events = Vec::new();
    for (ms, step) in (1..).map(|n| 10 * n).zip(text.split("; ")) {
        let at_ns = ms * 1_000_000;
        let fault = "clock-step".to_owned();
        match step.split(' ').collect::<Vec<_>>()[..] {
            ["settle"] => events.push(HarnessEvent::Phase(Phase::Settle).at(at_ns)),
            ["final"] => events.push(HarnessEvent::Phase(Phase::FinalReads).at(at_ns)),
            ["restart", node] => {
                events.push(HarnessEvent::NodeStarted { node: node.into(), version: None }.at(at_ns));
            }
            ["skew", ref offset_ms @ ..] => {
                let installed =
                    json!({ "offset_ms": offset_ms.first().map(|ms| ms.parse::<i64>().unwrap()) });
                let report =
                    FaultReport { fault: fault.clone(), proved: true, installed, ..FaultReport::default() };
                events.push(HarnessEvent::Inject { fault, args: json!({}) }.at(at_ns));
                events.push(HarnessEvent::Injected(report).at(at_ns));
            }
            [who, f, value, ref end @ ..] => {
                let node: u64 = who[..1].parse().unwrap();
                let (client, kind) = match end {
                    ["info"] => (100 + ms, EventKind::Info),
                    ["fail"] => (node, EventKind::Fail),
                    _ => (node + 10 * (who.len() as u64 - 1), EventKind::Ok),
                };
                let value: Value = serde_json::from_str(value).unwrap();
                let input = if f == "read" { Value::Null } else { value.clone() };
                events.push(event(ms, client, node, EventKind::Invoke, f, input));
                events.push(event(ms + 1, client, node, kind, f, value));
            }
            _ => panic!("{step}"),
        }
    }
    numbered(events)
}

fn check(checker: &dyn Checker, text: &str) -> Finding {
    let finding = checker.check(&history(text));
    assert_has_rules(RULES, &finding);
    for anomaly in &finding.anomalies {
        first_sentence(anomaly).unwrap();
    }
    finding
}

#[track_caller]
fn assert_anomalies(checker: Eventual, cases: &[(&str, &str)]) {
    for (expected, text) in cases {
        let finding = check(&checker, text);
        let names = Vec::from_iter(finding.anomalies.iter().map(|anomaly| &*anomaly.name));
        assert_eq!(names.join(" "), *expected, "{text}");
        assert_eq!(finding.verdict == Verdict::Valid, expected.is_empty(), "{text}");
    }
}

#[test]
fn a_register_ends_with_any_value_that_was_not_replaced() {
    #[rustfmt::skip]
    let cases = [
        ("overwritten-value", "1 write 1; 2 read 1; 2 write 2; final; 1 read 1"),
        ("overwritten-value", "1 write 1 info; 2b read [4,1]; 2 write 2; final; 1 read [4,1]"),
        ("", "1 write 1; 2 read null; 2 write 2; final; 1 read 1"),
        ("", "1 write 1; 1 read 1; 2 write 2; final; 1 read 1"),
        ("", "1 write 1; 2 read 1; 2 write 2 info; final; 1 read 1"),
        ("", "1 write 1; 2 read 1; restart n2; 2 write 2; final; 1 read 1"),
        ("overwritten-value", "1 write 1; 2 read 1; restart n1; 2 write 2; restart n2; final; 1 read 1"),
        // A client with siblings only replaces what it has read itself.
        ("", "2 read null; 1 write 1; 2b read 1; 2 write 2; final; 1 read 1"),
        ("", "1 write 1; 2 read 1; 2 write 2; 3 write 1; final; 1 read 1"),
        ("deleted-value", "1 write 1; 2 read 1; 2 delete null; final; 1 read 1"),
        ("", "1 write 1; 2 read 1; 2 delete null fail; final; 1 read 1"),
        ("emptied-key", "1 write 1; 1 delete null fail; final; 1 read null"),
        ("emptied-key", "1 write 1; 1 delete null; 1 read null; 1 write 2; final; 1 read null"),
        ("", "1 write 1; 2 delete null; 1 read null; 1 write 2; final; 1 read null"),
        ("", "1 delete null info; 1 read null; 1 write 2; final; 1 read null"),
        ("emptied-key", "1 write 1 info; 1 read 1; final; 1 read null"),
        ("", "1 write 1 info; final; 1 read null"),
        ("overwritten-value", "1 write 1; 1 read 1; 1 write 2 info; 2 read 2; 2 write 3; final; 1 read 1"),
        ("unwritten-value", "1 read 1; 1 write 1; final; 1 read 1"),
        ("unwritten-value", "1 write 1 fail; final; 1 read 1"),
    ];
    assert_anomalies(Eventual::new(Shape::Register), &cases);
}

#[test]
fn an_element_may_end_either_way_unless_its_removal_is_certain_or_impossible() {
    #[rustfmt::skip]
    let cases = [
        ("removed-element", "1 add 1; 2 read [1]; 2 remove 1; final; 1 read [1]"),
        ("", "1 add 1; 2 read []; 2 remove 1; final; 1 read [1]"),
        ("", "1 add 1; 2 read [1]; 2 remove 1 info; final; 1 read [1]; 2 read []"),
        ("lost-element", "1 add 1; 1 add 2; 1 remove 2; 2 remove 1 fail; final; 1 read []"),
        ("", "1 add 1 info; final; 1 read []"),
        ("lost-element", "1 add 1 info; 2 read [1]; final; 1 read []"),
        ("unexpected-element", "1 add 1 fail; final; 1 read [1]"),
        ("duplicate-element", "1 add 1; 1 add 2; final; 1 read [1,2,1]"),
    ];
    assert_anomalies(Eventual::new(Shape::Set), &cases);
    let vanishing = Eventual { may_vanish: true, ..Eventual::new(Shape::Set) };
    assert_anomalies(vanishing, &[("", "1 add 1 info; 2 read [1]; final; 1 read []")]);
}

#[test]
fn an_element_that_is_sent_again_ends_as_the_change_that_follows_all_opposite_ones() {
    let again = Eventual { can_add_again: true, ..Eventual::new(Shape::Set) };
    let lost = "1 add 1; 2 read [1]; 2 remove 1; 2 read []; 2 add 1; final; 1 read []";
    let kept = "1 add 1; 1 add 1; 1 read [1]; 1 remove 1; final; 1 read [1]";
    #[rustfmt::skip]
    let cases = [
        ("lost-element", lost),
        ("removed-element", kept),
        ("duplicate-element", "1 add 1; 2 add 1; final; 1 read [1,1]"),
        ("", "1 add 1; 2 read [1]; 2 remove 1; 2 read []; 2 add 1; final; 1 read [1]"),
        // Add-wins and remove-wins.
        ("", "1 add 1; 1 read [1]; 2 read [1]; 2 add 1; 1 remove 1; final; 1 read [1]"),
        ("", "1 add 1; 1 read [1]; 2 read [1]; 1 remove 1; 2 add 1; final; 1 read []"),
        ("", "1 add 1; 1 remove 1; 2 remove 1; 1 read []; 2 read []; 1 add 1; 2 add 1; final; 1 read []"),
        ("", "1 add 1; 1 remove 1 info; 1 read []; 1 add 1; final; 1 read []"),
        ("", "1 add 1; 1 remove 1; 1 read []; 1 add 1 info; final; 1 read []"),
        ("", "1 add 1; 1 remove 1; restart n1; 1 read []; 1 add 1; final; 1 read []"),
        ("", "1 add 1; 1 add 1 info; 1 read [1]; 1 remove 1; final; 1 read [1]"),
    ];
    assert_anomalies(again, &cases);
    assert_anomalies(Eventual::new(Shape::Set), &[("", lost), ("", kept)]);
    assert_anomalies(Eventual { clock_resolution_ms: Some(50), ..again }, &[("", lost), ("", kept)]);
}

#[test]
fn clocks_excuse_only_ties_and_what_follows_a_skew() {
    let by_clocks = |ms| Eventual { clock_resolution_ms: Some(ms), ..Eventual::new(Shape::Register) };
    let soon = "1 write 1; 2 read 1; 2 write 2; final; 1 read 1; 2 read 1";
    let emptied = "1 delete null; 1 read null; 1 write 2; final; 1 read null";
    let skewed = "skew; 1 write 1; 2 read 1; 2 write 2; final; 1 read 1";
    let later = "1 write 1; 2 read 1; 2 write 2; skew; final; 1 read 1";
    assert_anomalies(
        by_clocks(19),
        &[("overwritten-value", soon), ("emptied-key", emptied), ("overwritten-value", later)],
    );
    assert_anomalies(Eventual::new(Shape::Register), &[("overwritten-value", skewed)]);
    for (offset_ms, expected) in [(30, ""), (-30, ""), (10, "overwritten-value"), (-10, "overwritten-value")]
    {
        assert_anomalies(by_clocks(1), &[(expected, &skewed.replace("skew", &format!("skew {offset_ms}")))]);
    }
    // A clock that falls behind after the change cannot have reordered it.
    assert_anomalies(by_clocks(1), &[("overwritten-value", &later.replace("skew", "skew -500"))]);
    for (ms, text) in [(20, soon), (20, emptied), (1, skewed)] {
        let finding = check(&by_clocks(ms), text);
        assert_eq!(
            (finding.verdict, &finding.measurements["lost_to_clocks"]),
            (Verdict::Valid, &json!(1)),
            "{text}"
        );
        assert!(finding.remarks[&Remark::Note][0].contains("`clock-resolution-ms` allows"));
    }
}

#[test]
fn a_session_sees_its_writes_and_never_goes_back() {
    let sessions = Eventual { has_sessions: true, ..Eventual::new(Shape::Register) };
    let tie = "1 write 1; 1 read 1; 1 write 2; 1 read 1; 1 read 1; final; 3 read 2";
    #[rustfmt::skip]
    let cases = [
        ("read-your-writes", tie),
        ("read-your-writes", "1 write 1; 1 read null; final; 3 read 1"),
        ("read-your-writes", "1 write 1; 1 read 1; 1 delete null; 1 read 1; final; 3 read null"),
        ("monotonic-reads", "2 write 1; 3 write 2; 1 read 1; 1 read 2; 1 read 1; final; 3 read 1"),
        ("monotonic-reads", "2 write 1; 2 read 1; 2 write 2; 1 read 2; 1 read 1; final; 3 read 2"),
        // The sibling that was shown is deleted.
        ("", "2 write 1; 3 write 2; 1 read 1; 1 read 2; 3 read 2; 3 delete null; 1 read 1; final; 3 read 1"),
        ("", "1 write 1; 2 delete null info; 1 read null; final; 3 read 1"),
        ("", "1 write 1; 1b read null; final; 3 read 1"),
        ("", "2 write 1; 1 write 2; 1 read 1; final; 3 read 1"),
        ("", "2 write 1; 1 read 1; restart n1; 1 read null; final; 3 read 1"),
    ];
    assert_anomalies(sessions, &cases);
    assert_anomalies(Eventual::new(Shape::Register), &[("", tie)]);
    assert_anomalies(Eventual { clock_resolution_ms: Some(50), ..sessions }, &[("", tie)]);
}

fn is_held(finding: &Finding, anomaly: &str) -> bool {
    let mut rules = CheckerRules::find(RULES, &finding.checker).unwrap().all();
    matches!(
        rules.find(|rule| rule.anomalies == [anomaly]).unwrap().outcome(finding),
        RuleOutcome::Held { .. }
    )
}

#[test]
fn a_rule_is_held_only_with_a_chance_to_fail() {
    let register = Eventual { has_sessions: true, ..Eventual::new(Shape::Register) };
    let set = Eventual::new(Shape::Set);
    #[rustfmt::skip]
    let cases = [
        (register, "overwritten-value", "1 write 1; 1 read 1; 1 write 2; final; 1 read 2", "1 write 1; 2 write 2; final; 1 read 2"),
        (register, "deleted-value", "1 write 1; 1 read 1; 1 delete null; final; 1 read null", "1 write 1; 2 delete null; final; 1 read null"),
        (register, "emptied-key", "1 write 1; final; 1 read 1", "1 write 1; 2 delete null; final; 1 read 1"),
        (register, "unwritten-value", "1 write 1; final; 1 read 1", "final; 1 read null"),
        (register, "read-your-writes", "1 write 1; final; 1 read 1", "1 write 1; final; 2 read 1"),
        (register, "monotonic-reads", "2 write 1; 1 read 1; final; 1 read 1", "2 write 1; 1 read null; final; 1 read 1"),
        (set, "removed-element", "1 add 1; 1 read [1]; 1 remove 1; final; 1 read []", "1 add 1; 1 remove 1; final; 1 read []"),
        (set, "lost-element", "1 add 1; final; 1 read [1]", "1 add 1; 1 remove 1 info; final; 1 read [1]"),
    ];
    for (checker, anomaly, with, without) in cases {
        assert!(is_held(&check(&checker, with), anomaly), "{with}");
        let finding = check(&checker, without);
        assert!(finding.verdict == Verdict::Valid && !is_held(&finding, anomaly), "{without}");
    }
}

#[test]
fn nodes_diverge_only_if_they_have_stopped_changing() {
    let agreement = Convergence::new(["read"]).of_computed().eventually();
    let ended = |rounds: &str| check(&agreement, &format!("1 write 1; 2 write 2 info; 1 write 3; {rounds}"));
    let stable = ended("settle; 1 read 1; 2 read 2; final; 1 read 1; 2 read 2");
    let message = &stable.anomalies[0].message;
    assert!(
        message.ends_with("disagree about `write 1` on n1 at 0.011 s, `write 2` on n2 at 0.020 s."),
        "{message}"
    );
    let changing = ended("settle; 1 read 1; 2 read 1; final; 1 read 1; 2 read 2");
    assert!(changing.verdict == Verdict::Unknown && changing.summary.contains("settle-ms"), "{changing:?}");
    assert_eq!(ended("final; 1 read 1; 2 read 2").verdict, Verdict::Unknown);
}

#[test]
fn agreement_is_held_only_if_a_write_has_changed_what_is_read() {
    let agreement = Convergence::new(["read"]).eventually();
    let ended = |text| format!(r#"1 read "a"; 1 edit 7; final; 1 read "{text}"; 2 read "{text}""#);
    assert!(is_held(&check(&agreement, &ended("ab")), "divergence"));
    assert!(!is_held(&check(&agreement, &ended("a")), "divergence"));
}

/// An operation of a random history. A change has a value, and a read its answer.
#[derive(Clone, Debug)]
struct Drawn {
    f: &'static str,
    values: Vec<u64>,
    kind: EventKind,
    node: u64,
    from: u64,
    to: u64,
}

fn some_of(rng: &mut Rng, shape: Shape, mut values: Vec<u64>) -> Vec<u64> {
    values.retain(|_| rng.chance(0.7));
    rng.shuffle(&mut values);
    values.truncate(if shape == Shape::Register { 1 } else { usize::MAX });
    values.sort_unstable();
    values
}

/// Each operation has a client of its own, and reads return what had begun to be written.
fn draw(rng: &mut Rng, shape: Shape) -> Vec<Drawn> {
    let mut ops: Vec<Drawn> = Vec::new();
    for (value, (from, to)) in (1..).zip(intervals(rng, 8, 2, 0.0)) {
        let puts = ops.iter().filter(|op| op.f == shape.put() && op.kind != EventKind::Fail);
        let stored = Vec::from_iter(puts.map(|op| op.values[0]));
        let kind =
            *rng.pick(&[EventKind::Ok, EventKind::Ok, EventKind::Ok, EventKind::Info, EventKind::Fail]);
        let has_room = ops.iter().filter(|op| op.f != "read").count() < 5;
        let (f, values, kind) = match rng.below(4) {
            0 if has_room => (shape.put(), vec![value], kind),
            1 if has_room && shape == Shape::Register => (shape.removal(), Vec::new(), kind),
            1 if has_room && !stored.is_empty() => (shape.removal(), vec![*rng.pick(&stored)], kind),
            _ => ("read", some_of(rng, shape, stored), EventKind::Ok),
        };
        ops.push(Drawn { f, values, kind, node: 1 + rng.below(4) / 3, from, to });
    }
    ops
}

/// The same operations, where a put of unknown outcome is done at the end of the first read that shows it.
fn decided(shape: Shape, ops: &[Drawn]) -> Vec<Drawn> {
    let decide = |op: &Drawn| {
        let showing =
            ops.iter().filter(|read| read.f == "read" && op.values.iter().any(|it| read.values.contains(it)));
        match showing.map(|read| read.to).min() {
            Some(to) if op.f == shape.put() && op.kind == EventKind::Info => {
                Drawn { kind: EventKind::Ok, to, ..op.clone() }
            }
            _ => op.clone(),
        }
    };
    ops.iter().map(decide).collect()
}

/// Whether the first change must take effect before the second.
fn must_precede(ops: &[Drawn], first: &Drawn, second: &Drawn) -> bool {
    let reads = ops.iter().filter(|op| op.f == "read" && op.node == second.node && op.to < second.from);
    let (Some(read), EventKind::Ok) = (reads.max_by_key(|read| read.to), second.kind) else { return false };
    match (first.f, second.f) {
        ("write", _) => read.values == first.values,
        ("add", "remove") => first.values == second.values && read.values.contains(&first.values[0]),
        ("delete", "write") => {
            first.kind == EventKind::Ok
                && first.node == read.node
                && first.to < read.from
                && read.values.is_empty()
        }
        _ => false,
    }
}

/// Tries every order of the acknowledged changes, with any of the others that have not failed.
fn can_end_with(shape: Shape, ops: &[Drawn], state: &[u64], left: &[&Drawn], end: &[u64]) -> bool {
    if state == end && left.iter().all(|op| op.kind != EventKind::Ok) {
        return true;
    }
    left.iter().any(|next| {
        let mut rest = left.to_vec();
        rest.retain(|op| op.from != next.from);
        // What had to come before it can only be left out.
        let is_earlier = |op: &&Drawn| must_precede(ops, op, next);
        if rest.iter().any(|op| is_earlier(op) && op.kind == EventKind::Ok) {
            return false;
        }
        rest.retain(|op| !is_earlier(op));
        let mut state = if shape == Shape::Set { state.to_vec() } else { Vec::new() };
        state.retain(|value| !next.values.contains(value));
        if next.f == shape.put() {
            state.extend(&next.values);
        }
        state.sort_unstable();
        can_end_with(shape, ops, &state, &rest, end)
    })
}

fn recorded(shape: Shape, ops: &[Drawn], end: &[u64]) -> History {
    let last = Drawn { f: "read", values: end.to_vec(), kind: EventKind::Ok, node: 1, from: 101, to: 102 };
    let mut events = vec![HarnessEvent::Phase(Phase::FinalReads).at(100_000_000)];
    for (client, op) in (0..).zip(ops.iter().chain([&last])) {
        let value =
            if op.f == "read" && shape == Shape::Set { json!(op.values) } else { json!(op.values.first()) };
        let input = if op.f == "read" { Value::Null } else { value.clone() };
        events.push(event(op.from + 1, client, op.node, EventKind::Invoke, op.f, input));
        events.push(event(op.to + 1, client, op.node, op.kind, op.f, value));
    }
    numbered(events)
}

#[test]
fn the_verdict_equals_that_of_a_search_through_all_orders() {
    for shape in [Shape::Register, Shape::Set] {
        let mut names: BTreeMap<String, u64> = BTreeMap::new();
        for seed in 0..10_000 {
            let rng = &mut Rng::new(seed);
            let ops = draw(rng, shape);
            let sent = ops.iter().filter(|op| op.f == shape.put()).map(|op| op.values[0]).collect();
            let end = some_of(rng, shape, sent);
            let may_vanish = seed % 4 == 0;
            let finding = Eventual { may_vanish, ..Eventual::new(shape) }.check(&recorded(shape, &ops, &end));
            let ops = if may_vanish { ops } else { decided(shape, &ops) };
            let changes =
                Vec::from_iter(ops.iter().filter(|op| op.f != "read" && op.kind != EventKind::Fail));
            let expected = can_end_with(shape, &ops, &[], &changes, &end);
            assert_eq!(finding.verdict == Verdict::Valid, expected, "{end:?} after {ops:#?}: {finding:#?}");
            let name = finding.anomalies.first().map_or("valid", |anomaly| &anomaly.name);
            *names.entry(name.to_owned()).or_default() += 1;
        }
        let outcomes = if shape == Shape::Register { 5 } else { 4 };
        assert!(names.len() == outcomes && names.values().all(|count| *count > 50), "{names:?}");
    }
}

#[test]
fn nodes_must_agree_in_the_promised_time_after_the_last_write_and_fault() {
    let agreement = |ms| Convergence::new(["read"]).eventually().within(ms);
    let ended = |load: &str| format!("1 write 1; 1 read 1; {load}; 2 read 1; final; 1 read 1; 2 read 1");
    let late = ended("2 read null; 2 read null");
    let finding = check(&agreement(Some(25)), &late);
    assert_eq!(
        finding.anomalies[0].message,
        "key 1: `read` on n2 at 0.041 s and `read` on n2 at 0.081 s differ. The last write and the last fault had \
         ended 29.0 ms before, and the nodes must agree within 25 ms."
    );
    assert!(is_held(&check(&agreement(Some(29)), &late), "late-agreement"));
    assert_eq!(check(&agreement(None), &late).verdict, Verdict::Valid);
    for excuse in ["1 write 1", "1 write 1 info", "skew"] {
        let excused = ended(&format!("{excuse}; 2 read null"));
        assert_eq!(check(&agreement(Some(25)), &excused).verdict, Verdict::Valid, "{excuse}");
    }
    assert_eq!(check(&agreement(Some(25)), &ended("1 write 2 fail; 2 read null")).verdict, Verdict::Invalid);
}

#[test]
fn without_that_promise_a_long_lag_gets_a_note() {
    let stale = ["2 read null"; 150].join("; ");
    let history = format!("1 write 1; {stale}; final; 1 read 1; 2 read 1");
    let finding = check(&Convergence::new(["read"]).eventually(), &history);
    let note = &finding.remarks[&Remark::Note][0];
    assert!(note.starts_with("a change did not spread for 1.5 s"), "{note}");
}
