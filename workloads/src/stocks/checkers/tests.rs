//! Small hand-written histories: valid ones, and one for every anomaly.

use ordeal_checkers::Staleness;
use ordeal_checkers::models::RegisterNames;
use ordeal_core::{History, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::by_hand::{self, Written, event, found, verdict_of};

/// `(node, f, input, from ms, to ms, kind, output)` of operations on one symbol, each by its own client.
type Line = (&'static str, &'static str, Value, u64, u64, &'static str, Value);

fn history(lines: &[Line], others: Vec<Value>) -> History {
    let written = lines.iter().enumerate().map(|(process, (node, f, input, from, to, kind, output))| {
        let (process, key) = (process as u64, Some("s1"));
        Written { process, node, f, key, input, ms: (*from, *to), kind, output }
    });
    by_hand::history(written, others)
}

fn acquire(node: &'static str, from: u64, token: u64) -> Line {
    (node, "acquire", Value::Null, from, from + 5, "ok", json!(token))
}

fn update(node: &'static str, from: u64, token: u64, price: u64, kind: &'static str) -> Line {
    (node, "update", json!([token, price]), from, from + 5, kind, json!([token, price]))
}

fn read(node: &'static str, from: u64, token: u64, price: u64) -> Line {
    (node, "read", Value::Null, from, from + 5, "ok", json!([token, price]))
}

#[test]
fn increasing_tokens_are_valid() {
    let lines = [
        acquire("n4", 0, 7),
        update("n4", 10, 7, 1, "ok"),
        ("n4", "renew", json!(7), 20, 25, "ok", json!(7)),
        // This read overlaps with the takeover by another node.
        read("n4", 30, 7, 1),
        acquire("n5", 32, 9),
        update("n4", 40, 7, 2, "fail"),
        update("n4", 40, 7, 3, "info"),
        read("n6", 50, 9, 1),
        ("n1", "lookup", Value::Null, 60, 65, "ok", json!([9, "n5"])),
        ("n1", "lookup", Value::Null, 70, 75, "ok", Value::Null),
    ];
    assert_eq!(verdict_of(&FENCING_TOKENS, &history(&lines, vec![])), (Verdict::Valid, vec![]));
    assert_eq!(verdict_of(&FENCING_TOKENS, &history(&[], vec![])).0, Verdict::Vacuous);
}

#[test]
fn the_use_of_an_older_token_is_found() {
    let cases = [
        (update("n4", 20, 7, 1, "ok"), "older-token-accepted"),
        (read("n6", 20, 7, 1), "older-holder-served"),
        (("n4", "renew", json!(7), 20, 25, "ok", json!(7)), "lost-lease-renewed"),
        (("n1", "lookup", Value::Null, 20, 25, "ok", json!([7, "n4"])), "older-lease-shown"),
        (acquire("n6", 20, 8), "token-not-growing"),
        (acquire("n4", 20, 9), "token-of-two"),
    ];
    for (line, name) in cases {
        let found = verdict_of(&FENCING_TOKENS, &history(&[acquire("n5", 10, 9), line], vec![]));
        assert_eq!(found, (Verdict::Invalid, vec![name.to_owned()]));
    }
}

fn feed(node: &'static str, entries: Value) -> Line {
    (node, "audit", Value::Null, 900, 905, "ok", entries)
}

#[test]
fn incomplete_feeds_are_valid_if_together_they_are_complete() {
    let lines = [
        update("n4", 10, 7, 1, "ok"),
        update("n4", 20, 7, 2, "info"),
        update("n5", 30, 9, 3, "ok"),
        update("n5", 40, 7, 4, "fail"),
        // Acknowledged after the feeds were read.
        update("n5", 899, 9, 5, "ok"),
        feed("n4", json!([[7, 1], [7, 2]])),
        feed("n5", json!([[7, 1], [9, 3]])),
        feed("n6", json!([])),
    ];
    assert_eq!(verdict_of(&audit_checker(3), &history(&lines, vec![])), (Verdict::Valid, vec![]));
    assert_eq!(
        verdict_of(&audit_checker(3), &history(&lines[..6], vec![])).0,
        Verdict::Unknown,
        "one feed is too few"
    );
    assert_eq!(
        verdict_of(&audit_checker(3), &history(&lines[..7], vec![])).0,
        Verdict::Valid,
        "two are enough"
    );
    assert_eq!(verdict_of(&audit_checker(3), &history(&[], vec![])).0, Verdict::Vacuous);
}

#[test]
fn feeds_that_contradict_the_updates_are_found() {
    let cases = [
        (json!([[7, 1]]), "lost-price"),
        (json!([[9, 3], [7, 1]]), "token-decreased"),
        (json!([[7, 1], [9, 3], [9, 8]]), "invented-price"),
        (json!([[7, 1], [9, 3], [9, 4]]), "refused-yet-audited"),
        (json!([[7, 1], [9, 3], [9, 3]]), "doubled-price"),
    ];
    for (entries, name) in cases {
        let lines = [
            update("n4", 10, 7, 1, "ok"),
            update("n5", 30, 9, 3, "ok"),
            update("n5", 40, 9, 4, "fail"),
            feed("n4", entries),
            feed("n5", json!([])),
        ];
        let found = verdict_of(&audit_checker(3), &history(&lines, vec![]));
        assert_eq!(found, (Verdict::Invalid, vec![name.to_owned()]));
    }
}

fn fault(fault: &str, nodes: &Value, from: u64, to: u64) -> Vec<Value> {
    let nemesis = &json!("nemesis");
    let proof = json!({"fault": fault, "installed": {"nodes": nodes}, "proved": true});
    vec![
        event(from, nemesis, "invoke", "inject", &json!({"fault": fault, "args": {}})),
        event(from + 1, nemesis, "info", "inject", &proof),
        event(to - 1, nemesis, "invoke", "heal", &json!({"fault": fault})),
        event(to, nemesis, "info", "heal", &json!({"fault": fault, "proved": true})),
    ]
}

const TAKEOVER: Takeover = Takeover { lease_ms: 1_500, price_nodes: 3 };

fn refused(node: &'static str, from: u64) -> Line {
    (node, "acquire", Value::Null, from, from + 5, "fail", Value::Null)
}

fn lookup(from: u64, lease: Value) -> Line {
    ("n1", "lookup", Value::Null, from, from + 5, "ok", lease)
}

#[test]
fn only_lookups_prove_that_no_node_took_over() {
    let verdict = |takeover: Takeover, later: &[Line]| {
        let lines = [&[acquire("n4", 10, 7)], later].concat();
        verdict_of(&takeover, &history(&lines, fault("kill", &json!([3]), 100, 20_000))).0
    };
    assert_eq!(verdict(TAKEOVER, &[refused("n6", 9_500), lookup(12_000, json!([9, "n5"]))]), Verdict::Valid);
    let free = [lookup(9_500, Value::Null), lookup(9_600, Value::Null), lookup(12_000, Value::Null)];
    assert_eq!(verdict(TAKEOVER, &free), Verdict::Invalid);
    assert_eq!(verdict(TAKEOVER, &free[..2]), Verdict::Valid);
    assert_eq!(verdict(Takeover { price_nodes: 2, ..TAKEOVER }, &free), Verdict::Valid);
}

#[test]
fn a_takeover_is_measured() {
    let lines = [acquire("n4", 10, 7), refused("n5", 1_000), acquire("n5", 1_900, 9)];
    let finding = TAKEOVER.check(&history(&lines, fault("kill", &json!([3]), 100, 20_000)));
    assert_eq!((finding.verdict, &finding.measurements["takeover_ms_max"]), (Verdict::Valid, &json!(1805.0)));
    let other = TAKEOVER.check(&history(&lines, fault("kill", &json!([4]), 100, 20_000)));
    assert_eq!(other.measurements["takeovers"], json!(0), "the killed node was not the holder");
}

#[test]
fn a_late_takeover_with_another_explanation_is_no_violation() {
    let lines = [acquire("n4", 10, 7), lookup(9_500, json!([7, "n4"]))];
    let hit = |from, to| fault("pause", &json!([3]), from, to);
    let late = verdict_of(&TAKEOVER, &history(&lines, hit(100, 20_000)));
    assert_eq!(late, (Verdict::Invalid, vec!["no-takeover".to_owned()]));
    let fine = [
        hit(100, 5_000),
        hit(2_000, 20_000),
        [hit(100, 20_000), fault("partition", &json!(null), 5_000, 6_000)].concat(),
        fault("pause", &json!([3, 4]), 100, 20_000),
        fault("pause", &json!([0]), 100, 20_000),
    ];
    for faults in fine {
        assert_eq!(verdict_of(&TAKEOVER, &history(&lines, faults)), (Verdict::Valid, vec![]));
    }
    let taken = [lines[0].clone(), lines[1].clone(), acquire("n6", 3_000, 9)];
    assert_eq!(verdict_of(&TAKEOVER, &history(&taken, hit(100, 20_000))).0, Verdict::Valid);
}

#[test]
fn register_checkers_see_prices_without_tokens() {
    use ordeal_checkers::models::RegisterNames;
    use ordeal_checkers::{Linearizable, Register};
    let names = RegisterNames { read: "read".into(), write: "update".into(), cas: None };
    let checker = || prices(Linearizable::new(Register { names: names.clone(), ..Register::default() }));
    let unread = ("n4", "read", Value::Null, 0, 5, "ok", json!([7, null]));
    let mut lines =
        vec![unread, update("n4", 10, 7, 1, "ok"), update("n4", 20, 7, 2, "fail"), read("n4", 30, 7, 1)];
    assert_eq!(verdict_of(&checker(), &history(&lines, vec![])), (Verdict::Valid, vec![]));
    lines.extend([update("n5", 40, 9, 3, "ok"), read("n4", 50, 7, 1)]);
    let (verdict, names) = verdict_of(&checker(), &history(&lines, vec![]));
    assert_eq!((verdict, &*names[0]), (Verdict::Invalid, "nonlinearizable"));
}

#[test]
fn local_reads_of_old_prices_are_found() {
    let names = RegisterNames { read: "read-local".into(), write: "update".into(), cas: None };
    let bounded = prices(Staleness::new(names).max_ms(Some(1_000)));
    let read = |from, price: u64| ("n6", "read-local", Value::Null, from, from + 5, "ok", json!(price));
    let checked = |lines: &[Line]| verdict_of(&bounded, &history(lines, vec![]));
    let (first, then) = (update("n4", 10, 7, 1, "ok"), update("n4", 20, 7, 2, "ok"));
    assert_eq!(checked(&[first.clone(), then.clone(), read(900, 1)]).0, Verdict::Valid);
    assert_eq!(checked(&[first.clone(), then, read(1_100, 1)]), found("stale-too-long"));
    // Whichever of the two overlapping updates came first, its price is read for too long.
    let overlaps = update("n5", 12, 9, 2, "ok");
    assert_eq!(checked(&[first, overlaps, read(1_100, 1), read(1_200, 2)]), found("not-in-time"));
}
