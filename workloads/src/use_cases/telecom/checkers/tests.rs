//! Small hand-written histories: valid ones, and one for every anomaly.

use ordeal_core::rules::CheckerRules;
use ordeal_core::{History, Verdict};

use super::*;
use crate::checking::by_hand::{
    self, CheckResult, Line, VALID, assert_includes, checked, explanation, found, outcomes, phase, verdict_of,
};

/// All faults are healed after 10 s, and the final reads begin after 20 s.
fn history(lines: &[Line]) -> History {
    by_hand::history(lines, vec![phase(10_000, "settle"), phase(20_000, "final-reads")])
}

fn check(checker: &impl Checker, lines: &[Line]) -> CheckResult {
    verdict_of(checker, &history(lines))
}

const A: &str = "r1/a";

fn by(node: &str, epoch: u64) -> Value {
    json!({"node": node, "shard": 1, "epoch": epoch})
}

fn with(mut value: Value, more: &Value) -> Value {
    for (name, field) in more.as_object().unwrap() {
        value[name] = field.clone();
    }
    value
}

/// A call of 10 cents at this time, with its number among the customer's calls.
fn put(from: u64, request: u64, version: u64, by: Value) -> Line {
    let done = json!({"version": version, "plan": format!("p{request}"), "balance": -10 * version as i64});
    Line::new(from, "put", json!([request, 10]), with(by, &done)).on(A)
}

fn read(from: u64, calls: &[u64], by: Value) -> Line {
    let plan = calls.last().map(|call| format!("p{call}"));
    let customer =
        json!({"version": calls.len(), "plan": plan, "balance": -10 * calls.len() as i64, "calls": calls});
    Line::new(from, "read", Value::Null, with(by, &customer)).on(A)
}

fn called(f: &str, line: Line) -> Line {
    Line { f: f.to_owned(), ..line }
}

fn life() -> Vec<Line> {
    vec![
        read(0, &[], by("n4", 1)),
        put(10, 1, 1, by("n4", 1)),
        read(20, &[1], by("n4", 1)),
        put(30, 2, 2, by("n5", 2)),
        called("put-again", put(40, 1, 1, by("n5", 2))),
        read(50, &[1, 2], by("n5", 2)),
    ]
}

#[test]
fn every_call_is_recorded_once_and_adds_up() {
    assert_eq!(check(&RECORDS, &life()), VALID);
    assert_eq!(check(&RECORDS, &[]).0, Verdict::Vacuous);
    let and = |line: Line| [life(), vec![line]].concat();
    assert_eq!(check(&RECORDS, &and(read(60, &[1, 2, 1], by("n5", 2)))), found("call-recorded-twice"));
    assert_eq!(check(&RECORDS, &and(read(60, &[1], by("n5", 2)))), found("lost-call"));
    assert_eq!(check(&RECORDS, &and(read(60, &[1, 2, 9], by("n5", 2)))), found("unasked-call"));
    let early = [put(100, 3, 3, by("n5", 2)), read(60, &[1, 2, 3], by("n5", 2))];
    assert_eq!(check(&RECORDS, &[life(), early.to_vec()].concat()), found("unasked-call"));
    let failed = [put(55, 3, 3, by("n5", 2)).ended("fail"), read(60, &[1, 2, 3], by("n5", 2))];
    assert_eq!(check(&RECORDS, &[life(), failed.to_vec()].concat()), found("unasked-call"));
    let unknown = [put(55, 3, 3, by("n5", 2)).ended("info"), read(60, &[1, 2, 3], by("n5", 2))];
    assert_eq!(check(&RECORDS, &[life(), unknown.to_vec()].concat()), VALID);
    let mut wrong = read(60, &[1, 2], by("n5", 2));
    wrong.output["balance"] = json!(-10);
    assert_eq!(check(&RECORDS, &and(wrong)), found("wrong-record"));
    let mut miscounted = read(60, &[1, 2], by("n5", 2));
    miscounted.output["version"] = json!(3);
    assert_eq!(check(&RECORDS, &and(miscounted)), found("wrong-record"));
    for (field, told) in [("balance", json!(-10)), ("plan", json!("p1"))] {
        let mut mistold = life();
        mistold[3].output[field] = told;
        assert_eq!(check(&RECORDS, &mistold), found("wrong-record"), "in the response to a call");
    }
    let again = called("put-again", put(60, 1, 3, by("n5", 2)));
    assert_eq!(check(&RECORDS, &and(again)), found("retry-done-again"));
    let mut unreadable = read(60, &[], by("n5", 2));
    unreadable.output = json!({"calls": "?"});
    assert_eq!(check(&RECORDS, &and(unreadable)).0, Verdict::Unknown);
}

#[test]
fn a_call_that_must_not_be_there_is_traced_to_its_request() {
    let call = |from| put(from, 3, 1, by("n4", 1));
    for (sent, mark, cited) in [
        (vec![], "c3 in calls was never sent", vec![60]),
        (vec![call(10).ended("fail")], "c3 in calls was refused", vec![10, 60]),
        (vec![call(10).ended("fail"), call(70)], "c3 in calls was refused", vec![10, 60]),
        (vec![call(70)], "c3 in calls was only sent later", vec![60, 70]),
        (vec![call(10).on("r1/b")], "c3 in calls was sent for another customer", vec![10, 60]),
    ] {
        let lines = [sent, vec![read(60, &[3], by("n4", 1))]].concat();
        assert_eq!(explanation(&RECORDS, &history(&lines), "unasked-call"), (mark.to_owned(), cited));
    }
}

#[test]
fn a_wrong_record_names_the_field_that_is_wrong() {
    for (field, value, mark) in [
        ("balance", json!(-10), "balance -10, but its calls make -20"),
        ("plan", json!("p1"), "plan p1, but its calls make p2"),
        ("version", json!(3), "version 3, but its calls make 2"),
    ] {
        let mut lines = life();
        lines[5].output[field] = value;
        assert_eq!(explanation(&RECORDS, &history(&lines), "wrong-record").0, mark);
    }
}

#[test]
fn the_calls_of_a_customer_are_checked_as_a_list() {
    let mut lines = life();
    assert_eq!(check(&list_checker(), &lines), VALID);
    lines.push(Line::new(70, "final-read", Value::Null, Value::Null).on(A));
    assert_eq!(check(&list_checker(), &lines), VALID, "a read without a response is ignored");
    lines.push(called("final-read", read(80, &[2, 1], by("n5", 2))));
    assert_eq!(check(&list_checker(), &lines).0, Verdict::Invalid);
}

#[test]
fn one_node_owns_a_customer_at_an_epoch_that_does_not_go_back() {
    assert_eq!(check(&OWNERS, &life()), VALID);
    assert_eq!(check(&OWNERS, &[]).0, Verdict::Vacuous);
    let two = vec![read(0, &[], by("n4", 1)), read(10, &[], by("n5", 1))];
    assert_eq!(check(&OWNERS, &two), found("two-owners"));
    let back = vec![read(0, &[], by("n5", 2)), read(10, &[], by("n4", 1))];
    assert_eq!(check(&OWNERS, &back), found("old-epoch-served"));
    let at_once = vec![read(0, &[], by("n5", 2)), read(3, &[], by("n4", 1))];
    assert_eq!(check(&OWNERS, &at_once), VALID, "they overlap");
}

fn shard(n: u64, from: Option<&str>, to: Option<&str>, node: &str) -> Value {
    json!({"shard": n, "from": from, "to": to, "node": node, "epoch": n})
}

fn routing(from: u64, epoch: u64, shards: &[Value]) -> Line {
    let told = json!({"epoch": epoch, "shards": shards, "nodes": ["n4", "n5"]});
    Line::new(from, "routing", Value::Null, told)
}

fn halves() -> Vec<Value> {
    vec![shard(2, Some("r2/-"), None, "n5"), shard(1, None, Some("r2/-"), "n4")]
}

#[test]
fn a_routing_table_has_each_customer_once_and_never_goes_back() {
    assert_eq!(check(&ROUTINGS, &[routing(0, 4, &halves()), routing(10, 5, &halves())]), VALID);
    assert_eq!(check(&ROUTINGS, &[]).0, Verdict::Vacuous);
    let back = [routing(0, 5, &halves()), routing(10, 4, &halves())];
    assert_eq!(check(&ROUTINGS, &back), found("routing-went-back"));
    let with = |shards: Vec<Value>| check(&ROUTINGS, &[routing(0, 4, &shards)]);
    assert_eq!(with(Vec::new()), found("customers-without-owner"));
    let gap = vec![shard(1, None, Some("r2/-"), "n4"), shard(2, Some("r2/a"), None, "n5")];
    assert_eq!(with(gap), found("customers-without-owner"));
    assert_eq!(with(vec![shard(1, None, Some("r2/-"), "n4")]), found("customers-without-owner"));
    let twice = vec![shard(1, None, Some("r2/b"), "n4"), shard(2, Some("r2/a"), None, "n5")];
    assert_eq!(with(twice), found("customers-with-two-owners"));
}

fn visit(from: u64, part: u64, served: &Value, unserved: u64) -> Line {
    let visited = json!({"served": served, "unserved": unserved});
    Line::new(from, "visit", json!([part, []]), visited)
}

/// The number of a part that is always in the second half of the visits.
const LATE: u64 = 1_000;

#[test]
fn the_load_is_balanced_at_the_end_after_a_move() {
    let check_parts = |lines: &[Line]| check(&balance_checker(25, 9_000), lines);
    let run = |visits: Vec<Line>| [life(), vec![routing(60, 4, &halves())], visits].concat();
    // Only the second half of the second round counts.
    let early = || vec![visit(12_000, 3, &json!({"n4": 100}), 0), visit(21_000, 1, &json!({"n4": 100}), 0)];
    let late = |served: Value, unserved| visit(22_000, LATE, &served, unserved);
    let even = [early(), vec![late(json!({"n4": 11, "n5": 9}), 0)]].concat();
    assert_eq!(check_parts(&run(even.clone())), VALID);
    let still = [vec![read(0, &[], by("n4", 1)), routing(60, 4, &halves())], even].concat();
    assert_eq!(check_parts(&still).0, Verdict::Vacuous, "nothing moved");
    for served in [json!({"n4": 13, "n5": 7}), json!({"n4": 20})] {
        let uneven = [early(), vec![late(served, 0)]].concat();
        assert_eq!(check_parts(&run(uneven)), found("uneven-load"));
    }
    // A shard moves during the visits.
    let moved = vec![shard(2, Some("r2/-"), None, "n4"), shard(1, None, Some("r2/-"), "n4")];
    let uneven =
        || [early(), vec![late(json!({"n4": 20}), 0), visit(23_000, LATE, &json!({"n4": 20}), 0)]].concat();
    let told = |second: &[Value]| vec![routing(22_100, 4, &halves()), routing(22_200, 5, second)];
    assert_eq!(check_parts(&[run(uneven()), told(&moved)].concat()).0, Verdict::Unknown);
    assert_eq!(check_parts(&[run(uneven()), told(&halves())].concat()), found("uneven-load"));
    // A single customer makes a balanced load impossible.
    let mut one = late(json!({"n4": 20}), 0);
    one.input = json!([LATE, ["r1/a", "r1/a", "r1/b"]]);
    assert_eq!(check_parts(&run([early(), vec![one]].concat())).0, Verdict::Unknown);
    for visits in [early(), vec![late(json!({"n4": 20}), 5)]] {
        assert_eq!(check_parts(&run(visits)).0, Verdict::Unknown, "too few visits were served");
    }
}

#[test]
fn the_balance_is_judged_by_the_promise_and_by_the_reads_that_were_sent() {
    let finding = |imbalance_percent, served: [u64; 2]| {
        let mut part = visit(22_000, LATE, &json!({"n4": served[0], "n5": served[1]}), 0);
        part.input[1] = (0..1_000).map(|n| format!("r1/{n}")).collect();
        let lines = [life(), vec![routing(60, 4, &halves()), part]].concat();
        checked(&balance_checker(imbalance_percent, 9_000), &history(&lines))
    };
    assert_eq!(finding(50, [700, 300]).verdict, Verdict::Valid);
    assert!(finding(30, [700, 300]).anomalies[0].message.contains("imbalance-percent=30"));
    for (sample, verdict) in [
        ([55, 45], Verdict::Valid),
        ([70, 30], Verdict::Unknown),
        ([95, 5], Verdict::Invalid),
        ([5, 5], Verdict::Unknown),
    ] {
        assert_eq!(finding(25, sample).verdict, verdict, "{sample:?}");
    }
}

#[test]
fn a_service_without_shards_learns_the_remedy() {
    let lines = [
        routing(0, 1, &[]).refused(404),
        visit(22_000, LATE, &json!({}), 20),
        called("final-read", read(30_000, &[], by("n4", 1))),
    ];
    let checkers: [&dyn Checker; 3] = [&ROUTINGS, &balance_checker(25, 9_000), &leftovers_checker(5_000)];
    for checker in checkers {
        let finding = checked(checker, &history(&lines));
        assert!(
            finding.verdict != Verdict::Valid && finding.summary.contains("pattern=false"),
            "{finding:?}"
        );
    }
}

fn held(n: u64, state: &str) -> Value {
    json!({"shard": n, "epoch": n, "state": state, "customers": 1, "rate": 0.5})
}

fn load(from: u64, d1: Vec<Value>, d2: Vec<Value>, age_ms: Option<u64>) -> Line {
    let node = |name: &str, shards, age_ms| json!({"node": name, "capacity": 150.0, "rate": 1.0, "age_ms": age_ms, "shards": shards});
    let nodes = [node("n4", d1, Some(1)), node("n5", d2, age_ms)];
    Line::new(from, "load", Value::Null, json!({"nodes": nodes}))
}

#[test]
fn interrupted_moves_leave_nothing_behind() {
    let told = || vec![routing(15_500, 4, &halves())];
    let read_at_end = || vec![called("final-read", read(30_000, &[], by("n4", 1)))];
    let run = |looks: Vec<Line>| check(&leftovers_checker(5_000), &[told(), looks, read_at_end()].concat());
    let clean = |from| load(from, vec![held(1, "owned")], vec![held(2, "owned")], Some(1));
    let moving =
        |from| load(from, vec![held(1, "owned")], vec![held(2, "owned"), held(1, "incoming")], Some(1));
    let orphan = |from| load(from, vec![held(1, "frozen")], vec![held(2, "owned")], Some(1));
    assert_eq!(run(vec![clean(16_000), clean(22_000)]), VALID);
    assert_eq!(run(vec![moving(16_000), clean(19_000), moving(22_000)]), VALID, "not a lasting copy");
    assert_eq!(run(vec![moving(16_000), moving(22_000)]), found("leftover-copy"));
    let goes_late = vec![moving(16_000), moving(22_000), clean(23_000)];
    assert_eq!(run(goes_late), found("leftover-copy"), "the difference lasted too long");
    assert_includes(run(vec![orphan(16_000), orphan(22_000)]), "orphan-shard");
    assert_eq!(run(vec![orphan(16_000), orphan(18_500)]).0, Verdict::Unknown, "observed too briefly");
    let unheard = |from| load(from, vec![held(1, "owned")], vec![], Some(5_000));
    assert_eq!(run(vec![unheard(16_000), unheard(22_000)]).0, Verdict::Unknown);
    assert_includes(run(vec![unheard(16_000), unheard(27_000)]), "orphan-shard");
    let slow =
        [vec![routing(20_500, 4, &halves()), moving(21_000), moving(28_000), clean(32_000)], read_at_end()];
    assert_eq!(check(&leftovers_checker(10_000), &slow.concat()), VALID, "its moves may take that long");
    let unread = Line::new(21_000, "final-read", Value::Null, Value::Null).on(A);
    let lines = [told(), vec![clean(16_000), clean(22_000), unread]].concat();
    assert_eq!(check(&leftovers_checker(5_000), &lines), found("customer-unreachable"));
    let then = called("final-read", read(21_010, &[], by("n4", 1)));
    assert_eq!(
        check(&leftovers_checker(5_000), &[lines, vec![then]].concat()),
        VALID,
        "the second read was served"
    );
    let nobody = [told(), vec![clean(16_000), clean(22_000)]].concat();
    assert_eq!(check(&leftovers_checker(5_000), &nobody).0, Verdict::Unknown, "there are no final reads");
    let other = read(30, &[], by("n5", 1)).on("r2/b");
    assert_eq!(run(vec![clean(16_000), clean(22_000), other]).0, Verdict::Unknown, "r2/b was not read");
}

#[test]
fn the_unavailability_of_customers_is_measured() {
    let mut lines = life();
    lines.insert(3, read(22, &[], by("n4", 1)).ended("fail"));
    lines.insert(4, read(26, &[], by("n4", 1)).ended("fail"));
    let finding = checked(&HANDOVERS, &history(&lines));
    assert_eq!((finding.verdict, &finding.measurements["changes"]), (Verdict::Valid, &json!(1)));
    // From the first request after the last response of the old node until the first response of the new one.
    assert_eq!(finding.measurements["unavailable_ms_max"], json!(9.0));
    assert_eq!(check(&HANDOVERS, &lines[..3]).0, Verdict::Vacuous);
}

#[test]
fn a_run_that_ended_early_blames_neither_the_speed_nor_the_design_of_the_service() {
    let summary = |checker: &dyn Checker, more: &[Line]| {
        checked(checker, &history(&[&life()[..3], more].concat())).summary
    };
    let balance = balance_checker(25, 9_000);
    let unfinished = visit(22_000, LATE, &json!({}), 0).ended("info");
    for (summary, reason) in [
        (summary(&balance, &[]), "the run ended before the load was measured"),
        (summary(&balance, &[unfinished]), "the reads that measure the load at the end did not complete"),
        (summary(&ROUTINGS, &[]), "the run ended before `GET /routing` was sent"),
    ] {
        assert!(summary.starts_with(reason) && !summary.contains("promise"), "{summary}");
    }
}

const UNTESTED: &str = "not tested";

fn evidence(checker: &dyn Checker, rules: &CheckerRules, lines: &[Line]) -> Vec<String> {
    outcomes(&checked(checker, &history(lines)), rules)
}

#[test]
fn calls_count_if_they_were_read_or_repeated() {
    let of = |lines: &[Line]| evidence(&RECORDS, &records::RULES, lines);
    assert_eq!(of(&life()), ["2 reads after a call", "1 repeated request", "3 reads", "3 reads"]);
    assert_eq!(of(&life()[..2]), [UNTESTED, UNTESTED, "1 read", "1 read"]);
    let unserved = Line::new(21_000, "final-read", Value::Null, Value::Null).on(A);
    assert_eq!(of(&[life(), vec![unserved]].concat())[0], UNTESTED, "the calls may be gone");
}

#[test]
fn an_epoch_can_only_go_back_after_a_new_one() {
    let of_owners = |lines: &[Line]| evidence(&OWNERS, &owners::RULES, lines);
    assert_eq!(of_owners(&life()), ["4 later responses in an epoch", "2 responses after a new epoch"]);
    assert_eq!(of_owners(&life()[2..4]), [UNTESTED; 2]);
    for (epochs, expected) in
        [([4, 5, 5], "1 routing table after a new epoch"), ([4, 4, 5], UNTESTED), ([4, 5, 4], "broken × 1")]
    {
        let tables = Vec::from_iter((0..).zip(epochs).map(|(n, epoch)| routing(10 * n, epoch, &halves())));
        assert_eq!(evidence(&ROUTINGS, &routings::RULES, &tables), ["3 routing tables", expected]);
    }
}
