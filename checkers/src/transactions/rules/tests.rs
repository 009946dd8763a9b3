//! Each rule of the checkers of transactions is broken by one history, held by a second, and not tested by a third.

use ordeal_core::rules::{CheckerRules, RuleOutcome};
use ordeal_core::{EventKind, Finding, History, Verdict};
use serde_json::{Value, json};

use crate::options::Options;
use crate::registry::judge_named;
use crate::registry::rules::RULES;
use crate::testing::record;
use crate::transactions::Level;

/// Transactions one after another, separated by `;`. Each is a client and its steps: `wx1` writes 1 to x, `ax1` appends
/// it, `rx1` reads 1, `lx12` reads the list [1, 2], and `rx` reads null. A `!` after the client marks a failure.
fn history(text: &str) -> History {
    let mut history = History::default();
    for txn in text.split(';') {
        let (client, steps) = txn.trim().split_once(' ').unwrap();
        let step = |step: &str| {
            let (key, digits) = step[1..].split_at(1);
            let numbers = Vec::from_iter(digits.chars().map(|digit| digit.to_digit(10).unwrap()));
            match &step[..1] {
                "l" => json!(["r", key, numbers]),
                "a" => json!(["append", key, numbers[0]]),
                f => json!([f, key, numbers.first()]),
            }
        };
        let steps = Value::from_iter(steps.split(' ').map(step));
        let kind = if client.ends_with('!') { EventKind::Fail } else { EventKind::Ok };
        for kind in [EventKind::Invoke, kind] {
            record(&mut history, client[..1].parse().unwrap(), kind, "txn", steps.clone());
        }
    }
    history
}

/// `model` may be followed by a level.
fn check(model: &str, text: &str) -> Finding {
    let (name, level) = model.split_once(' ').unwrap_or((model, "strict-serializable"));
    let options = Options { level: Level::named(level).unwrap(), ..Options::default() };
    (judge_named(name).unwrap().judge)(&options).unwrap().check(&history(text))
}

/// The outcome of the rule that this anomaly breaks, with its chances if it is held.
fn outcome(finding: &Finding, anomaly: &str) -> String {
    let rules = CheckerRules::find(RULES, &finding.checker).unwrap();
    let Some(rule) = rules.applied(finding).find(|rule| rule.anomalies.contains(&anomaly)) else {
        return "not listed".to_owned();
    };
    match rule.outcome(finding) {
        RuleOutcome::Held { .. } => format!("held {}", rule.chances(finding).unwrap()),
        RuleOutcome::Broken { .. } => "broken".to_owned(),
        RuleOutcome::NotTested { .. } => "not tested".to_owned(),
    }
}

const RW: &str = "rw-register";
const LIST: &str = "list-append";
const SESSIONS: &str = "session-guarantees";

/// The model, an anomaly of the rule, a history that breaks it, one that holds it with this many chances, and a near miss.
#[rustfmt::skip]
const CASES: &[(&str, &str, &str, &str, u64, &str)] = &[
    (RW, "unwritten-read", "0 wx1; 1 rx2", "0 wx1; 1 rx1", 1, "0 wx1; 1! rx1"),
    (RW, "internal", "0 wx1; 1 wx2 rx1", "0 wx1; 1 wx2 rx2", 1, "0 wx1; 1 rx1 wx2"),
    (RW, "G1a", "0! wx1; 1 rx1", "0! wx1; 1 rx", 1, "1 rx; 0! wx1"),
    (LIST, "G1b", "0 ax1 ax2; 1 lx1", "0 ax1 ax2; 1 lx12", 1, "0 ax1 ay2; 1 lx1"),
    (LIST, "G0", "0 ax1; 1 ax2; 2 lx12; 3 lx21", "0 ax1; 1 ax2; 2 lx12; 3 lx12", 2, "0 ax1; 2 lx1; 1 ax2"),
    ("list-append serializable", "G1c", "0 ax1 ly1; 1 ay1 lx1", "0 ax1 ly; 1 ay1 lx1", 1, "0 ax1; 1 ay1 lx1"),
    ("read-committed", "non-monotonic-read", "0 wx1; 1 rx1 rx", "0 wx1; 1 rx1 rx1", 1, "0 wx1; 1 rx1 ry"),
    ("read-atomic", "fractured-read", "0 wx1 wy1; 1 rx1 ry", "0 wx1 wy1; 1 rx1 ry1", 1, "0 wx1; 2 wy1; 1 rx1 ry1"),
    ("causal", "causality-violation", "0 wx1; 0 wy1; 1 ry1; 1 rx", "0 wx1; 0 wy1; 1 ry1; 1 rx1", 1, "0 wx1; 0 wy1; 1 ry1; 2 rx1"),
    ("list-append snapshot-isolation", "G-single", "0 lx ax1; 1 lx ax2; 2 lx12", "0 lx ax1; 1 lx1 ax2; 2 lx12", 1, "0 ax1; 1 ax2; 2 lx12"),
    ("rw-register serializable", "G-single", "0 rx ry1; 1 wx1 wy1", "0 rx ry1; 1 wx1; 2 wy1", 1, "0 rx ry; 1 wx1 wy1"),
    ("rw-register serializable", "G2-item", "0 rx wy1; 1 ry wx1", "0 rx wy1; 1 ry1 wx1", 1, "0 rx wx1; 1 ry wy1"),
    ("rw-register strong-session-serializable", "G-single-process", "0 wx1; 0 rx", "0 wx1; 0 rx1", 1, "0 wx1; 1 wy1; 1 rx1"),
    (LIST, "G-single-realtime", "0 ax1; 1 lx", "0 ax1; 1 lx1", 1, "1 lx; 0 ax1"),
    ("sequential", "G-single-process", "0 wx1; 1 rx1; 1 rx", "0 wx1; 1 rx1; 1 rx1", 1, "0 wx1; 1 rx1; 2 rx1"),
    (SESSIONS, "read-your-writes", "0 wx1; 0 rx", "0 wx1; 0 rx1", 1, "0 wx1; 1 rx1"),
    (SESSIONS, "monotonic-reads", "0 wx1; 1 rx1; 1 rx", "0 wx1; 1 rx1; 1 rx1", 1, "0 wx1; 1 rx; 1 rx1"),
    (SESSIONS, "monotonic-writes", "0 wx1 wy1; 1 ry1 rx", "0 wx1 wy1; 1 ry1 rx1", 1, "0 wx1 wy1; 1 rx1 ry1"),
    (SESSIONS, "writes-follow-reads", "0 wx1; 1 rx1 wy1; 2 ry1 rx", "0 wx1; 1 rx1 wy1; 2 ry1 rx1", 1, "0 wx1; 1 wy1 rx1; 2 ry1 rx1"),
    (SESSIONS, "G1a", "0! wx1; 1 rx1", "0! wx1; 1 rx", 1, "0 wx1 wx2; 1 rx2"),
    ("long-fork", "long-fork", "0 rx1 ry; 1 rx ry1", "0 wx1; 0 wy1; 0 rx1 ry; 1 rx ry", 2, "0 wx1; 0 rx1 ry; 1 rx ry"),
    ("lost-update", "lost-update", "0 rx wx1; 1 rx wx2", "0 rx wx1; 1 rx1 wx2", 2, "0 rx wx1; 1 ry wy2; 2 wx3"),
];

#[test]
fn each_rule_is_held_only_if_it_had_a_chance_to_fail() {
    for &(model, anomaly, broken, held, chances, near_miss) in CASES {
        let outcomes = [broken, held, near_miss].map(|text| outcome(&check(model, text), anomaly));
        assert_eq!(outcomes, ["broken", &format!("held {chances}"), "not tested"], "{model}: {anomaly}");
    }
}

#[test]
fn transactions_on_different_keys_test_no_main_rule() {
    let lists = "0 lx ax1 lx1; 1 ly ay1 ay2 ly12; 0 lz";
    let registers = "0 rx wx1 rx1; 1 ry wy1 wy2 ry2; 0 rz";
    let weak = ["read-committed", "read-atomic", "causal", "sequential", "lost-update"];
    for (model, text) in
        weak.map(|model| (model, registers)).into_iter().chain([(RW, registers), (LIST, lists)])
    {
        let finding = check(model, text);
        assert_eq!(finding.verdict, Verdict::Valid, "{finding:?}");
        let rules = CheckerRules::find(RULES, &finding.checker).unwrap();
        let most = rules.applied_main(&finding).map(|rule| rule.chances(&finding)).max();
        assert_eq!(most, Some(Some(0)), "{finding:?}");
    }
}

#[test]
fn write_skew_leaves_the_rules_of_snapshot_isolation_intact() {
    for (model, text) in [
        (LIST, "0 lx ay1; 1 ly ax1; 2 au1 au2 av1; 3 lu12 lv1"),
        (RW, "0 rx wy1; 1 ry wx1; 2 wu1 wu2 wv1; 3 ru2 rv1"),
    ] {
        let finding = check(&format!("{model} strong-session-serializable"), text);
        let outcomes = ["G1a", "fractured-read", "G-single", "G2-item"].map(|name| outcome(&finding, name));
        assert_eq!(outcomes, ["held 1", "held 1", "held 2", "broken"], "{finding:?}");
        assert_eq!(outcome(&finding, "G-single-realtime"), "not listed");
    }
}

#[test]
fn a_violation_leaves_the_rules_open_that_it_may_hide() {
    for (model, text, anomaly, expected) in [
        (RW, "0 wx1; 0 rx1; 1 rx", "G-single-process", "not tested"),
        (RW, "0 wx1 wy1; 1 rx1 ry1; 2 rz7", "fractured-read", "not tested"),
        (SESSIONS, "0 wx1; 0 rx1; 1 rx1; 1 rx", "read-your-writes", "held 1"),
        (SESSIONS, "0 wx1; 0 rx1; 0 rx7", "read-your-writes", "not tested"),
        (SESSIONS, "0 wx1 wy1; 1 ry1 rx1 rx", "monotonic-writes", "not tested"),
    ] {
        let finding = check(model, text);
        assert_eq!((finding.verdict, &*outcome(&finding, anomaly)), (Verdict::Invalid, expected), "{text}");
    }
}

#[test]
fn the_rules_of_a_bank_need_transfers() {
    let opened = json!({"a": 5, "b": 5});
    for (initial, amount, second, expected) in [
        (None, None, [5, 5], ["not tested", "not tested", "not listed"]),
        (None, None, [4, 6], ["held 1", "not tested", "not listed"]),
        (Some(&opened), Some(5), [0, 10], ["held 1", "not tested", "held 2"]),
        (Some(&opened), Some(6), [5, 5], ["held 1", "held 1", "held 2"]),
        (Some(&opened), Some(6), [-1, 11], ["held 1", "broken", "held 2"]),
        (Some(&opened), Some(6), [5, 11], ["broken", "held 1", "held 2"]),
    ] {
        let mut history = History::default();
        let transfer = amount.map(|amount| ("transfer", json!({"from": "a", "to": "b", "amount": amount})));
        let last = ("read", json!({"a": second[0], "b": second[1]}));
        for (f, value) in [("read", opened.clone())].into_iter().chain(transfer).chain([last]) {
            record(&mut history, 0, EventKind::Invoke, f, value.clone());
            record(&mut history, 0, EventKind::Ok, f, value);
        }
        let options = Options { initial: initial.cloned(), ..Options::default() };
        let finding = (judge_named("bank").unwrap().judge)(&options).unwrap().check(&history);
        let outcomes =
            ["wrong-total", "negative-value", "missing-account"].map(|name| outcome(&finding, name));
        assert_eq!(outcomes, expected, "{amount:?} {second:?}");
    }
}
