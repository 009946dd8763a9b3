//! Small hand-written histories: valid ones, and one for every anomaly.

use ordeal_checkers::models::RegisterNames;
use ordeal_checkers::{Linearizable, Register, Staleness};
use ordeal_core::rules::{RuleOutcome, rule_results};
use ordeal_core::{Remark, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{CheckResult, Line, VALID, fault, found, history, outcomes, verdict_of};

fn check(checker: &impl Checker, lines: &[Line]) -> CheckResult {
    verdict_of(checker, &history(lines, Vec::new()))
}

fn acquire(node: &str, from: u64, token: u64) -> Line {
    Line::new(from, "acquire", Value::Null, json!(token)).on("s1").at(node)
}

fn update(node: &str, from: u64, token: u64, price: u64, kind: &str) -> Line {
    Line::new(from, "update", json!([token, price]), json!([token, price])).on("s1").at(node).ended(kind)
}

fn read(node: &str, from: u64, token: u64, price: u64) -> Line {
    Line::new(from, "read", Value::Null, json!([token, price])).on("s1").at(node)
}

#[test]
fn increasing_tokens_are_valid() {
    let lines = [
        acquire("n4", 0, 7),
        update("n4", 10, 7, 1, "ok"),
        Line::new(20, "renew", json!(7), json!(7)).on("s1").at("n4"),
        // This read overlaps with the takeover by another node.
        read("n4", 30, 7, 1),
        acquire("n5", 32, 9),
        update("n4", 40, 7, 2, "fail"),
        update("n4", 40, 7, 3, "info"),
        read("n6", 50, 9, 1),
        lookup(60, json!([9, "n5"])),
        lookup(70, Value::Null),
    ];
    assert_eq!(check(&FENCING_TOKENS, &lines), VALID);
    assert_eq!(check(&FENCING_TOKENS, &[]).0, Verdict::Vacuous);
}

#[test]
fn the_use_of_an_older_token_is_found() {
    let cases = [
        (update("n4", 20, 7, 1, "ok"), "older-token-accepted"),
        (read("n6", 20, 7, 1), "older-holder-served"),
        (Line::new(20, "renew", json!(7), json!(7)).on("s1").at("n4"), "lost-lease-renewed"),
        (lookup(20, json!([7, "n4"])), "older-lease-shown"),
        (acquire("n6", 20, 8), "token-not-growing"),
        (acquire("n4", 20, 9), "token-of-two"),
    ];
    for (line, name) in cases {
        assert_eq!(check(&FENCING_TOKENS, &[acquire("n5", 10, 9), line]), found(name));
    }
}

fn feed(node: &str, entries: Value) -> Line {
    Line::new(900, "audit", Value::Null, entries).on("s1").at(node)
}

#[test]
fn incomplete_feeds_are_valid_if_a_majority_has_each_price() {
    let lines = [
        update("n4", 10, 7, 1, "ok"),
        update("n4", 20, 7, 2, "info"),
        update("n5", 30, 9, 3, "ok"),
        update("n5", 40, 7, 4, "fail"),
        // Acknowledged after the feeds were read.
        update("n5", 899, 9, 5, "ok"),
        feed("n4", json!([[7, 1], [7, 2]])),
        feed("n5", json!([[7, 1], [9, 3]])),
        feed("n6", json!([[9, 3]])),
    ];
    assert_eq!(check(&audit_checker(3), &lines), VALID);
    assert_eq!(check(&audit_checker(3), &lines[..6]).0, Verdict::Unknown, "one feed is too few");
    assert_eq!(check(&audit_checker(3), &lines[..7]).0, Verdict::Valid, "two are enough");
    assert_eq!(check(&audit_checker(3), &[]).0, Verdict::Vacuous);
}

#[test]
fn a_price_in_a_minority_is_found_unless_an_unknown_feed_may_have_it() {
    let with = |last: Line, faults| {
        let known = [update("n4", 10, 7, 1, "ok"), feed("n4", json!([[7, 1]])), feed("n5", json!([]))];
        verdict_of(&audit_checker(3), &history(&[&known[..], &[last]].concat(), faults))
    };
    let empty = || feed("n6", json!([]));
    assert_eq!(with(empty(), Vec::new()), found("price-in-minority"));
    assert_eq!(with(empty().ended("fail"), Vec::new()), VALID);
    assert_eq!(with(feed("n6", json!("no feed")), Vec::new()).0, Verdict::Unknown);
    let on = |name, node: usize| fault(name, &json!({"nodes": [node]}), 100, 200);
    assert_eq!(with(empty(), on("rollback", 5)), VALID);
    assert_eq!(with(empty(), on("rollback", 3)), found("price-in-minority"));
    assert_eq!(with(empty(), on("kill", 5)), found("price-in-minority"));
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
        assert_eq!(check(&audit_checker(3), &lines), found(name));
    }
}

const TAKEOVER: Takeover = Takeover { lease_ms: Some(1_500), price_nodes: 3 };

fn refused(node: &str, from: u64) -> Line {
    Line::new(from, "acquire", Value::Null, Value::Null).on("s1").at(node).ended("fail")
}

fn lookup(from: u64, lease: Value) -> Line {
    Line::new(from, "lookup", Value::Null, lease).on("s1")
}

#[test]
fn only_lookups_prove_that_no_node_took_over() {
    let verdict = |takeover: Takeover, later: &[Line]| {
        let lines = [&[acquire("n4", 10, 7)], later].concat();
        verdict_of(&takeover, &history(&lines, fault("kill", &json!({"nodes": [3]}), 100, 20_000))).0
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
    let finding = TAKEOVER.check(&history(&lines, fault("kill", &json!({"nodes": [3]}), 100, 20_000)));
    assert_eq!((finding.verdict, &finding.measurements["takeover_ms_max"]), (Verdict::Valid, &json!(1805.0)));
    let other = TAKEOVER.check(&history(&lines, fault("kill", &json!({"nodes": [4]}), 100, 20_000)));
    assert_eq!(other.measurements["takeovers"], json!(0), "the killed node was not the holder");
}

#[test]
fn a_late_takeover_with_another_explanation_is_no_violation() {
    let lines = [acquire("n4", 10, 7), lookup(9_500, json!([7, "n4"]))];
    let hit = |from, to| fault("pause", &json!({"nodes": [3]}), from, to);
    assert_eq!(verdict_of(&TAKEOVER, &history(&lines, hit(100, 20_000))), found("no-takeover"));
    let fine = [
        hit(100, 5_000),
        hit(2_000, 20_000),
        [hit(100, 20_000), fault("partition", &json!({}), 5_000, 6_000)].concat(),
        fault("pause", &json!({"nodes": [3, 4]}), 100, 20_000),
        fault("pause", &json!({"nodes": [0]}), 100, 20_000),
    ];
    for faults in fine {
        assert_eq!(verdict_of(&TAKEOVER, &history(&lines, faults)), VALID);
    }
    let taken = [lines[0].clone(), lines[1].clone(), acquire("n6", 3_000, 9)];
    assert_eq!(verdict_of(&TAKEOVER, &history(&taken, hit(100, 20_000))).0, Verdict::Valid);
}

#[test]
fn register_checkers_see_prices_without_tokens() {
    let names = RegisterNames { read: "read".into(), write: "update".into(), cas: None };
    let checker = || prices(Linearizable::new(Register { names: names.clone(), ..Register::default() }));
    let unread = Line::new(0, "read", Value::Null, json!([7, null])).on("s1").at("n4");
    let mut lines =
        vec![unread, update("n4", 10, 7, 1, "ok"), update("n4", 20, 7, 2, "fail"), read("n4", 30, 7, 1)];
    assert_eq!(check(&checker(), &lines), VALID);
    lines.extend([update("n5", 40, 9, 3, "ok"), read("n4", 50, 7, 1)]);
    let (verdict, names) = check(&checker(), &lines);
    assert_eq!((verdict, &*names[0]), (Verdict::Invalid, "nonlinearizable"));
}

#[test]
fn local_reads_of_old_prices_are_found() {
    let names = RegisterNames { read: "read-local".into(), write: "update".into(), cas: None };
    let bounded = prices(Staleness::new(names).max_ms(Some(1_000)));
    let read = |from, price: u64| Line::new(from, "read-local", Value::Null, json!(price)).on("s1").at("n6");
    let (first, then) = (update("n4", 10, 7, 1, "ok"), update("n4", 20, 7, 2, "ok"));
    assert_eq!(check(&bounded, &[first.clone(), then.clone(), read(900, 1)]).0, Verdict::Valid);
    assert_eq!(check(&bounded, &[first.clone(), then, read(1_100, 1)]), found("stale-too-long"));
    // Whichever of the two overlapping updates came first, its price is read for too long.
    let overlaps = update("n5", 12, 9, 2, "ok");
    assert_eq!(check(&bounded, &[first, overlaps, read(1_100, 1), read(1_200, 2)]), found("not-in-time"));
}

#[test]
fn a_takeover_needs_a_holder_that_is_down_and_has_not_released_its_lease() {
    let release = |kind| Line::new(50, "release", json!(7), json!(7)).on("s1").at("n4").ended(kind);
    for (later, takeovers) in [
        (vec![release("fail"), acquire("n5", 1_900, 9)], 1),
        (vec![release("ok"), acquire("n5", 1_900, 9)], 0),
        (vec![release("info"), acquire("n5", 1_900, 9)], 0),
        (vec![acquire("n5", 3_100, 9)], 0),
        (vec![lookup(1_900, json!([8, "n4"]))], 0),
        (vec![read("n5", 1_900, 9, 1)], 0),
        (vec![read("n5", 500, 7, 1), read("n5", 1_900, 9, 1)], 1),
    ] {
        let lines = [vec![acquire("n4", 10, 7)], later].concat();
        let finding = TAKEOVER.check(&history(&lines, fault("pause", &json!({"nodes": [3]}), 100, 3_000)));
        assert_eq!(finding.measurements["takeovers"], takeovers);
        let left_out =
            finding.remarks.get(&Remark::LeftOut).map(|phrases| phrases.concat()).unwrap_or_default();
        assert_eq!(left_out.contains("takeover of a lease"), takeovers == 0);
    }
}

#[test]
fn the_limit_of_a_takeover_follows_the_promised_lease() {
    let lines = [acquire("n4", 10, 7), lookup(14_000, json!([7, "n4"]))];
    let history = history(&lines, fault("kill", &json!({"nodes": [3]}), 100, 20_000));
    let found = |lease_ms| Takeover { lease_ms, ..TAKEOVER }.check(&history).anomalies;
    assert!(found(None).is_empty() && found(Some(15_000)).is_empty());
    assert!(found(Some(5_000))[0].message.contains("`lease-ms=5000`"));
}

#[test]
fn a_stale_read_without_a_price_is_quoted_as_recorded() {
    let read = Line::new(2_000, "read-local", Value::Null, Value::Null).on("s1").at("n6");
    let history = history(&[update("n4", 10, 7, 1, "ok"), read], Vec::new());
    let found = LocalReads { staleness_ms: Some(1_000) }.check(&history).anomalies;
    assert!(found[0].message.contains("`read-local null`"), "{found:?}");
}

#[test]
fn the_time_of_a_takeover_is_tested_only_by_a_long_fault_and_a_promised_lease() {
    let lines = [acquire("n4", 10, 7), acquire("n5", 1_900, 9), lookup(19_000, json!([9, "n5"]))];
    let is_held = |lease_ms, until_ms| {
        let history = history(&lines, fault("kill", &json!({"nodes": [3]}), 100, until_ms));
        let results =
            rule_results(&Takeover { lease_ms, ..TAKEOVER }.check(&history), Some(&takeover::RULES));
        matches!(results[0].outcome, RuleOutcome::Held { .. })
    };
    assert!(is_held(Some(1_500), 20_000));
    assert!(!is_held(Some(1_500), 3_000));
    assert!(!is_held(None, 20_000));
}

#[test]
fn a_price_under_another_token_cites_its_update() {
    let lines = [update("n4", 10, 7, 1, "info"), feed("n4", json!([[9, 1]]))];
    let found = audit_checker(1).check(&history(&lines, Vec::new())).anomalies;
    assert_eq!(found[0].mark.as_deref(), Some("price 1 of token 9 was sent with token 7"));
    assert!(found[0].events.contains(&0));
}

const UNTESTED: &str = "not tested";

#[test]
fn fencing_is_only_tested_once_a_token_is_outdated() {
    let of = |former: u64| {
        let lines = [
            acquire("n4", 0, former),
            acquire(if former == 9 { "n4" } else { "n5" }, 10, 9),
            update("n4", 20, former, 1, "ok").refused(409),
            update("n4", 20, former, 2, "fail"),
            Line::new(20, "renew", json!(former), Value::Null).on("s1").at("n4").refused(409),
            read("n6", 20, 9, 1),
            lookup(20, json!([9, "holder"])),
            acquire("n4", 30, former + 3).on(if former == 9 { "s2" } else { "s1" }),
        ];
        outcomes(&FENCING_TOKENS.check(&history(&lines, Vec::new())), &tokens::RULES)
    };
    assert_eq!(
        of(7),
        [
            "1 update with an outdated token",
            "1 strong read after a new lease",
            "1 renewal with an outdated token",
            "1 lookup after a new lease",
            "1 acquisition after a new lease",
            "2 later leases"
        ]
    );
    assert_eq!(of(9), [UNTESTED; 6]);
}

#[test]
fn the_order_of_a_feed_is_only_tested_by_two_tokens() {
    let of = |token| {
        let feed = feed("n4", json!([[7, 1], [token, 2]]));
        let lines = [update("n4", 10, 7, 1, "ok"), update("n4", 20, token, 2, "ok"), feed];
        outcomes(&audit_checker(1).check(&history(&lines, Vec::new())), &audit::RULES)
    };
    let (kept, audited) = ("2 acknowledged prices", "2 audited prices");
    assert_eq!(of(9), [kept, "1 change of the token in a feed", audited, UNTESTED, audited]);
    assert_eq!(of(7), [kept, UNTESTED, audited, UNTESTED, audited]);
}

#[test]
fn the_reason_for_an_untimed_takeover_follows_from_the_history() {
    let results = |takeover: Takeover, until_ms| {
        let lines = [acquire("n4", 10, 7), refused("n5", 19_000)];
        let history = history(&lines, fault("kill", &json!({"nodes": [3]}), 100, until_ms));
        json!(rule_results(&takeover.check(&history), Some(&takeover::RULES))).to_string()
    };
    assert!(results(TAKEOVER, 3_000).contains("no holder was down for 8000 ms"));
    assert!(results(TAKEOVER, 20_000).contains("no response showed a new holder"));
    assert_eq!(results(Takeover { price_nodes: 1, ..TAKEOVER }, 20_000), "[]");
}
