//! A rule counts the observations that could have broken it, and is not held without any.

use ordeal_checkers::{Crashes, Options, RULES, Recovery, judge_named};
use ordeal_core::rules::{CheckerRules, RuleOutcome};
use ordeal_core::{Checker, Event, EventKind, Finding, HarnessEvent, History, Phase, Verdict};
use serde_json::Value;

use crate::histories::{event, numbered};

/// The history of operations like `read null 7`: the function, its input and its result, which may be `fail` or `info`.
/// Semicolons separate operations that follow one another, and `&` those that overlap. After `2:`, the second client
/// asks the second node. `final` begins the final reads. An event takes a millisecond.
fn history(text: &'static str) -> History {
    let mut events = Vec::new();
    for group in text.split("; ") {
        if group == "final" {
            events.push(HarnessEvent::Phase(Phase::FinalReads).at(0));
            continue;
        }
        let (invocations, completions): (Vec<_>, Vec<_>) = group.split(" & ").map(operation).unzip();
        events.extend(invocations.into_iter().chain(completions));
    }
    numbered((1..).zip(events).map(|(ms, event)| Event { time: ms * 1_000_000, ..event }))
}

fn operation(text: &'static str) -> (Event, Event) {
    let (client, node, text) = text.strip_prefix("2:").map_or((1, "n1", text), |rest| (2, "n2", rest));
    let [f, input, result] = text.split(' ').collect::<Vec<_>>()[..] else { panic!("{text}") };
    let event = |kind, value: &str| Event {
        node: Some(node.into()),
        ..event(0, client, kind, f, serde_json::from_str::<Value>(value).unwrap())
    };
    let completion = match result {
        "fail" => event(EventKind::Fail, input),
        "info" => event(EventKind::Info, input),
        _ => event(EventKind::Ok, result),
    };
    (event(EventKind::Invoke, input), completion)
}

/// The chances of the rule with this anomaly, in a finding without violations.
fn chances(finding: &Finding, anomaly: &str) -> u64 {
    assert_ne!(finding.verdict, Verdict::Invalid, "{finding:#?}");
    let rules = CheckerRules::find(RULES, &finding.checker).unwrap();
    let rule = rules.all().find(|rule| rule.anomalies.contains(&anomaly)).unwrap();
    let chances = rule.chances(finding).unwrap_or_else(|| panic!("{anomaly}: {finding:#?}"));
    assert_eq!(matches!(rule.outcome(finding), RuleOutcome::Held { .. }), chances > 0, "{finding:#?}");
    chances
}

/// Asserts that the first history gives a rule exactly one chance, and that the second gives it none.
#[track_caller]
fn assert_one_and_none(name: &str, options: &Options, anomaly: &str, histories: [&'static str; 2]) {
    let checker = (judge_named(name).unwrap().judge)(options).unwrap();
    for (text, expected) in histories.into_iter().zip([1, 0]) {
        let history = history(text);
        assert_eq!(chances(&checker.check(&history), anomaly), expected, "{name}, {anomaly}: {text}");
        // Retried requests reach a checker after all other operations.
        let mut intake = checker.intake().unwrap();
        history.events.iter().filter(|it| it.process.client().is_none()).for_each(|it| intake.mark(it));
        history.operations().unwrap().iter().rev().for_each(|op| intake.take(op));
        assert_eq!(chances(&intake.finish(), anomaly), expected, "{name}, {anomaly}, backwards: {text}");
    }
}

#[test]
fn a_model_counts_answers_that_depend_on_an_earlier_change() {
    #[rustfmt::skip]
    let cases = [
        ("register", "write 1 1; read null 1", "write 1 1; read null fail; write 2 2; read null fail"),
        ("register", "write 1 1; cas [1,2] null", "read null null; write 1 1 & 2:read null 1"),
        ("register", "2:write 1 info; read null 1; read null 1", "2:write 1 info; read null null; read null null"),
        ("versioned-register", "write 1 [1,1]; read null [1,1]", "write 1 [1,1]; write 2 [2,2]"),
        ("versioned-register", "write 1 1; read null 1", "read null null; write 1 1; write 2 2"),
        ("multi-register", r#"txn [["w",1,1]] [["w",1,1]]; txn [["r",1,null]] [["r",1,1]]"#, r#"txn [["w",1,1]] [["w",1,1]]; txn [["w",1,2]] [["w",1,2]]"#),
        ("kv", "put 1 1; delete null null; get null null", r#"get null null; put "a" null; append "b" null"#),
        ("counter", "add 1 1; read null 1", "add 1 1; add 1 1; add 0 0"),
        ("counter", "add 1 1; add -1 -1; read null 0", "read null 0; add 1 1"),
        ("grow-set", "add 1 1; read null [1]", "read null []; add 1 1; add 2 2"),
        ("set", "add 1 null; remove 1 true", "add 1 null; contains 2 false; remove 1 null"),
        ("set", "add 1 null; read null [1]", "read null []; add 1 null"),
        ("list", "append 7 null; read null [7]", "read null []; append 7 null; append 8 null"),
        ("queue", "enqueue 1 1; dequeue null 1; enqueue 2 2", "enqueue 1 1; enqueue 2 2; dequeue null fail"),
        ("unordered-queue", "enqueue 1 1; dequeue null 1", "dequeue null null; dequeue null null; enqueue 1 1"),
        ("stack", "push 1 1; pop null 1", "push 1 1; push 2 2; pop null info"),
        ("priority-queue", "insert 1 1; peek null 1", "poll null null; insert 1 1; insert 2 2"),
        ("lock", "acquire null null; 2:acquire null fail", "acquire null null; release null null; 2:acquire null null"),
        ("lock", "acquire null null; 2:acquire null false", "acquire null null; 2:acquire null info"),
        ("fenced-lock", "acquire null 1; 2:acquire null 2 & release 1 null", "acquire null 1; release 1 null; acquire null 2"),
        ("ledger", r#"transfer {"from":1,"to":2,"amount":1} null; read null {"2":1}"#, r#"read null {"2":0}; transfer {"from":1,"to":2,"amount":1} null"#),
        ("claim", r#"submit null null; read null "submitted""#, "read null null; submit null null"),
        ("machine", r#"reading {"kind":"energy","value":60} null; read null "alert""#, r#"reset null null; read null "running""#),
        ("trade", r#"submit {} null; read null "confirmed""#, "read null null; submit {} null"),
    ];
    for (model, one, none) in cases {
        assert_one_and_none(model, &Options::default(), "nonlinearizable", [one, none]);
    }
}

#[test]
fn checkers_of_objects_count_what_could_break_each_rule() {
    #[rustfmt::skip]
    let cases = [
        ("convergence", "divergence", "add 1 1; final; read null [1]; 2:read null [1]", "final; read null [0,null]; 2:read null [0,null]"),
        ("eventual-counter", "not-converged", "add 1 1; final; read null 1", "2:add 1 info; final; read null 1"),
        ("eventual-counter", "impossible-sum", "add 1 1; read null 0; final; read null 1", "add 1 1; final; read null 1"),
        ("counter-bounds", "read-too-low", "add 1 1; read null 1", "read null 0; add 1 1"),
        ("counter-bounds", "read-too-high", "add 1 1; read null 1", "read null 0; add 1 1"),
        ("unique-ids", "duplicate-identifier", "generate null 1; generate null 2", "generate null 1; generate null fail"),
        ("lock-exclusivity", "two-holders", "acquire null null; 2:acquire null fail", "acquire null null; release null null; 2:acquire null null"),
        ("lock-exclusivity", "two-holders", "acquire null null; 2:acquire null null & release null null", "acquire null null; acquire null null; 2:acquire null info"),
        ("lock-exclusivity", "token-repeated", "acquire null 1; release 1 null; acquire null 2", "acquire null 1; release 1 null"),
        ("log-offsets", "offset-reused", "append 7 0; poll 0 [[0,7]]", "append 7 null; poll 0 [[0,7]]"),
        ("log-offsets", "entry-skipped", "append 7 0; append 8 1; poll 0 [[0,7],[1,8]]", "append 7 0; append 8 1; poll 1 [[1,8]]"),
        ("log-offsets", "poll-disordered", "append 7 0; poll 0 [[0,7]]", "append 7 0; poll 0 []"),
        ("log-prefix", "log-fork", "read null [7]; 2:read null [7]", "read null []; 2:read null [7]"),
        ("log-prefix", "entry-moved", "append 7 0; append 8 1; read null [7,8]", "append 7 0; append 8 1; read null [7]"),
        ("log-prefix", "log-shrunk", "read null [7]; read null [7]", "read null [7]; 2:read null [7]"),
        ("log-prefix", "unequal-end", "final; read null [7]; 2:read null [7]", "final; read null []; 2:read null []"),
        ("total-queue", "lost-value", "enqueue 1 1; drain null [1]", "dequeue null null; enqueue 1 1; dequeue null 1"),
        ("total-queue", "resurrected-value", "enqueue 1 fail; enqueue 2 2; drain null [2]", "enqueue 1 fail; enqueue 1 1; drain null [1]"),
        ("total-queue", "unexpected-value", "enqueue 1 1; drain null [1]", "drain null []; enqueue 1 1"),
        ("staleness", "unwritten-value", "write 1 1; read null 1", "write 1 1; read null fail"),
        ("staleness", "resurrected-value", "write 1 1; write 2 fail; read null 1", "write 1 1; read null 1; write 2 fail"),
        ("versioned-staleness", "version-repeated", "write 1 [1,1]; read null [1,1]", "write 1 null; read null [1,1]"),
    ];
    for (checker, anomaly, one, none) in cases {
        assert_one_and_none(checker, &Options::default(), anomaly, [one, none]);
    }
}

#[test]
fn a_wrong_last_read_that_may_only_have_lagged_is_named_and_holds_no_rule() {
    for (name, text, part) in [
        ("eventual-counter", "add 1 1; read null 1 & 2:read null 0; read null fail", "returned 0"),
        ("convergence", "add 1 1; final; read null [1]; 2:add 2 2; 2:read null [1,2]", "the nodes differ"),
    ] {
        let finding = (judge_named(name).unwrap().judge)(&Options::default()).unwrap().check(&history(text));
        assert!(finding.remarks.contains_key(&ordeal_core::Remark::ExcusedRule), "{finding:#?}");
        assert!(format!("{finding:?}").contains(part), "{finding:#?}");
    }
}

#[test]
fn checkers_of_sets_count_what_the_last_read_could_show() {
    #[rustfmt::skip]
    let cases = [
        ("lost-element", "add 1 1; final; read null [1]", "final; add 1 1 & 2:read null [1]"),
        ("resurrected-element", "add 1 fail; add 2 2; final; read null [2]", "add 1 fail; add 1 1; final; read null [1]"),
        ("unexpected-element", "add 1 1; final; read null [1]", "add 1 1; final; read null fail"),
        ("duplicate-element", "add 1 1; final; read null [1]", "final; read null []; add 1 1"),
    ];
    for checker in ["set-durability", "set-final", "set-full"] {
        for (anomaly, one, none) in cases {
            assert_one_and_none(checker, &Options::default(), anomaly, [one, none]);
        }
    }
}

#[test]
fn a_bound_is_tested_only_by_answers_that_could_exceed_it() {
    let options = Options {
        strict: true,
        max_versions: Some(1),
        max_ms: Some(2),
        lease_ms: Some(4),
        ..Options::default()
    };
    #[rustfmt::skip]
    let cases = [
        ("staleness", "too-stale", "write 1 1; write 2 2; read null 2", "write 1 1; read null 1; write 2 2"),
        ("staleness", "stale-too-long", "write 1 1; read null 1; read null 1", "write 1 1; read null 1"),
        ("versioned-staleness", "too-stale", "write 1 [1,1]; write 2 [2,2]; read null [2,2]", "write 1 [1,1]; read null [1,1]"),
        ("set-full", "stale-element", "add 1 1; read null [1]", "add 1 1 & 2:read null [1]"),
        ("total-queue", "duplicate-value", "enqueue 1 1; drain null [1]", "drain null []; enqueue 1 1"),
        ("lock-exclusivity", "two-holders", "acquire null null; 2:acquire null fail", "acquire null null; acquire null fail; 2:acquire null fail"),
    ];
    for (checker, anomaly, one, none) in cases {
        assert_one_and_none(checker, &options, anomaly, [one, none]);
    }
}

#[test]
fn kafka_counts_what_could_break_each_rule() {
    let anomalies = [
        "inconsistent-offsets",
        "duplicate",
        "lost-write",
        "unwritten-read",
        "G1a",
        "poll-skip",
        "nonmonotonic-send",
    ];
    #[rustfmt::skip]
    let cases = [
        (r#"send [["send",1,7]] [["send",1,[0,7]]]; poll [["poll"]] [["poll",{}]]"#, [0, 0, 0, 0, 0, 0, 0]),
        (r#"send [["send",1,7]] [["send",1,[0,7]]]; poll [["poll"]] [["poll",{"1":[[0,7]]}]]"#, [1, 1, 0, 1, 0, 0, 0]),
        (r#"send [["send",1,7],["send",1,8]] [["send",1,[0,7]],["send",1,[1,8]]]; send [["send",1,9]] fail; poll [["poll"]] [["poll",{"1":[[0,7],[1,8]]}]]"#, [2, 2, 1, 2, 1, 1, 1]),
    ];
    let checker = (judge_named("kafka").unwrap().judge)(&Options::default()).unwrap();
    for (text, expected) in cases {
        let finding = checker.check(&history(text));
        assert_eq!(anomalies.map(|anomaly| chances(&finding, anomaly)), expected, "{text}");
    }
}

#[test]
fn crashes_need_operations_and_recovery_needs_faults() {
    assert_eq!(chances(&Crashes.check(&history("write 1 1; read null info")), "crash"), 2);
    assert_eq!(chances(&Crashes.check(&history("final")), "crash"), 0);
    assert_eq!(chances(&Recovery.check(&history("write 1 1")), "unusable-node"), 0);
}
