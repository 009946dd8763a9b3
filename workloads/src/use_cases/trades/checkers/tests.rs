//! Small hand-written histories: valid ones, and one for every anomaly.

use ordeal_core::rules::CheckerRules;
use ordeal_core::{Checker, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{
    Line, VALID, assert_includes, check, checked, fault, found, outcomes, with_final_reads,
};

fn details(price: u64) -> Value {
    json!({"price": price, "volume": 10, "counterparty": "p1"})
}

/// A response about a trade; a price of 0 means no details.
fn answer(trade: &str, status: &str, price: u64) -> Value {
    let details = if price == 0 { Value::Null } else { details(price) };
    json!({"correlation_id": trade, "status": status, "details": details})
}

/// Submits the trade `t1` with this price at this time; the response has this status.
fn submit(from: u64, price: u64, status: &str) -> Line {
    let response = answer("t1", status, price);
    Line::new(from, "submit", details(price), response).on("t1")
}

fn read(from: u64, status: &str, price: u64) -> Line {
    Line::new(from, "read", Value::Null, answer("t1", status, price)).on("t1").at("n2")
}

fn settle(from: u64, status: &str) -> Line {
    Line::new(from, "settle", Value::Null, answer("t1", status, 1)).on("t1").at("n2")
}

#[test]
fn decisions_about_trades_are_final() {
    let facts = || {
        vec![read(5, "none", 0), submit(10, 1, "confirmed"), read(20, "confirmed", 1), settle(30, "settled")]
    };
    let with = |more: Vec<Line>| [facts(), more].concat();
    assert_eq!(check(&DECISIONS, &facts()), VALID);
    assert_eq!(check(&DECISIONS, &with(vec![read(40, "settled", 1), submit(50, 1, "confirmed")])), VALID);
    assert_eq!(check(&DECISIONS, &facts()[..3]).0, Verdict::Vacuous, "nothing was settled");
    assert_eq!(check(&DECISIONS, &facts()[..1]).0, Verdict::Vacuous, "nothing was confirmed");
    // Accepting a request again says nothing about the decision, and the outcome of the last request is unknown.
    let pending =
        with(vec![submit(50, 1, "pending"), settle(60, "pending"), submit(70, 1, "").ended("info")]);
    assert_eq!(check(&DECISIONS, &pending), VALID);
    // This read overlaps with the confirmation.
    assert_eq!(check(&DECISIONS, &with(vec![read(12, "pending", 0)])), VALID);
    let cases = [
        (read(27, "pending", 0), "went-back"),
        (read(27, "none", 0), "went-back"),
        (read(40, "confirmed", 1), "went-back"),
        (submit(40, 1, "rejected"), "confirmed-and-rejected"),
        (submit(12, 2, "confirmed"), "two-details-confirmed"),
    ];
    for (line, name) in cases {
        assert_eq!(check(&DECISIONS, &with(vec![line])), found(name));
    }
    let unasked = [
        submit(8, 2, "").ended("fail"),
        submit(10, 1, "pending"),
        read(20, "confirmed", 2),
        settle(30, "settled"),
    ];
    assert_includes(check(&DECISIONS, &unasked), "confirmed-unasked");
    let later = [read(20, "confirmed", 1), submit(40, 1, "confirmed"), settle(50, "settled")];
    assert_eq!(check(&DECISIONS, &later), found("confirmed-unasked"));
    let rejected = [submit(10, 1, "rejected"), read(20, "pending", 0)];
    assert_eq!(check(&DECISIONS, &rejected), found("went-back"));
    let mut garbled = settle(60, "settled");
    garbled.output = json!("done");
    assert_eq!(check(&DECISIONS, &with(vec![garbled])).0, Verdict::Unknown);
}

#[test]
fn every_client_gets_the_response_to_its_own_request() {
    let lines = [
        submit(10, 1, "confirmed"),
        submit(20, 2, "rejected"),
        submit(30, 1, "pending"),
        read(40, "none", 0),
    ];
    assert_eq!(check(&ANSWERS, &lines), VALID);
    assert_eq!(check(&ANSWERS, &[]).0, Verdict::Vacuous);
    let mut of_another = lines.clone();
    of_another[0].output = answer("t2", "confirmed", 1);
    assert_eq!(check(&ANSWERS, &of_another), found("swapped-reply"));
    // The other checkers ignore this response.
    assert_eq!(check(&DECISIONS, &of_another[..1]).0, Verdict::Vacuous);
    for response in [answer("t1", "confirmed", 2), answer("t1", "confirmed", 0), answer("t1", "pending", 2)] {
        let mut other_details = lines.clone();
        other_details[0].output = response;
        assert_eq!(check(&ANSWERS, &other_details), found("swapped-reply"));
    }
}

/// A node's copy of a trade.
fn copy(status: &str, price: u64, vote: u64, settlement_confirmed: bool) -> Value {
    let details = |price| if price == 0 { Value::Null } else { details(price) };
    let (details, vote) = (details(price), details(vote));
    json!({"status": status, "details": details, "vote": vote, "settlement_confirmed": settlement_confirmed})
}

/// The final copies of `t1` at three nodes, of which the last is a settlement node. Null means no copy.
fn final_copies(of: [Value; 3]) -> Vec<Line> {
    let nodes = ["n1", "n2", "n3"].into_iter().zip(["trading", "clearing", "settlement"]);
    let line = |((node, role), copy): ((&str, &str), Value)| {
        let all = if copy.is_null() { json!({}) } else { json!({"t1": copy}) };
        let answer = json!({"node": node, "role": role, "copies": all});
        Line::new(950, "copies", Value::Null, answer).at(node)
    };
    nodes.zip(of).map(line).collect()
}

fn settled(vote: u64, settlement_confirmed: bool) -> Value {
    copy("settled", 1, vote, settlement_confirmed)
}

#[test]
fn copies_agree_with_responses() {
    let told = [submit(10, 1, "confirmed"), settle(20, "settled")];
    let with = |of: [Value; 3]| [told.to_vec(), final_copies(of)].concat();
    let right = || [settled(1, false), settled(1, false), settled(0, true)];
    assert_eq!(check(&copies_checker(3), &with(right())), VALID);
    assert_eq!(check(&copies_checker(3), &final_copies(right())), VALID, "no client was informed");
    let missing_one = || with(right())[..4].to_vec();
    assert_eq!(check(&copies_checker(3), &missing_one()).0, Verdict::Unknown);
    assert_eq!(check(&copies_checker(3), &told).0, Verdict::Unknown);
    let only_confirmed = || copy("confirmed", 1, 1, false);
    let nothing_settled =
        [vec![told[0].clone()], final_copies([only_confirmed(), only_confirmed(), only_confirmed()])]
            .concat();
    assert_eq!(check(&copies_checker(3), &nothing_settled).0, Verdict::Vacuous);
    let cases = [
        ([settled(1, false), settled(2, false), settled(0, true)], "confirmed-without-majority"),
        ([settled(1, false), copy("pending", 0, 1, false), settled(0, true)], "confirmed-trade-missing"),
        ([settled(1, false), settled(1, false), Value::Null], "confirmed-trade-missing"),
        ([settled(1, false), settled(1, false), settled(1, false)], "settled-below-high-water-mark"),
        ([settled(1, false), settled(1, false), copy("rejected", 0, 1, true)], "copies-disagree"),
        ([settled(1, false), settled(1, false), copy("settled", 2, 2, true)], "copies-disagree"),
    ];
    for (of, name) in cases {
        assert_includes(check(&copies_checker(3), &with(of)), name);
    }
    // The node that did not respond may have confirmed it.
    let mut unheard = missing_one();
    unheard.pop();
    assert_eq!(check(&copies_checker(3), &unheard).0, Verdict::Unknown);
}

/// A node's own copy of `t1` at this time.
fn own_copy(from: u64, node: &str, role: &str, mut copy: Value) -> Line {
    copy["role"] = json!(role);
    Line::new(from, "copy", Value::Null, copy).on("t1").at(node)
}

#[test]
fn copies_count_from_the_moment_a_client_was_informed() {
    let told = [submit(10, 1, "confirmed"), settle(20, "settled")];
    let right = [settled(1, false), settled(1, false), settled(1, true)];
    let with =
        |early: &[Line]| check(&copies_checker(3), &[&told, &*final_copies(right.clone()), early].concat());
    let nothing = || copy("none", 0, 0, false);
    let confirmed = |vote| copy("confirmed", 1, vote, false);
    // These are valid: no client had been informed yet; only one node lacks the trade; or the node that has not
    // confirmed the settlement is no settlement node.
    for early in [
        [own_copy(12, "n1", "trading", nothing()), own_copy(13, "n2", "clearing", nothing())],
        [own_copy(16, "n2", "clearing", nothing()), own_copy(17, "n2", "clearing", nothing())],
        [own_copy(30, "n1", "trading", confirmed(1)), own_copy(22, "n3", "settlement", nothing())],
    ] {
        assert_eq!(with(&early), VALID, "{early:?}");
    }
    let minority = [own_copy(16, "n1", "trading", nothing()), own_copy(40, "n2", "clearing", confirmed(2))];
    assert_eq!(with(&minority), found("confirmed-without-majority"));
    let unsettled = own_copy(26, "n3", "settlement", confirmed(1));
    assert_eq!(with(&[unsettled]), found("settled-below-high-water-mark"));
    let rejected = own_copy(26, "n1", "trading", copy("rejected", 0, 1, false));
    assert_eq!(with(&[rejected]), found("copies-disagree"));
    let mut garbled = own_copy(30, "n1", "trading", confirmed(1));
    garbled.output = json!("all");
    assert_eq!(with(&[garbled]).0, Verdict::Unknown);
}

#[test]
fn accepted_requests_are_decided_in_the_end() {
    let pending = || copy("pending", 1, 1, false);
    let undecided = || final_copies([pending(), pending(), pending()]);
    let with = |told: Line, of: Vec<Line>| check(&copies_checker(3), &[vec![told], of].concat());
    assert_eq!(with(submit(10, 1, "pending"), undecided()), found("accepted-then-forgotten"));
    assert_eq!(with(submit(10, 1, "").ended("info"), undecided()).0, Verdict::Vacuous, "not acknowledged");
    let rejected = || copy("rejected", 0, 1, false);
    let decided = || final_copies([rejected(), pending(), pending()]);
    assert_eq!(with(submit(10, 1, "pending"), decided()).0, Verdict::Vacuous);
    let confirmed = || copy("confirmed", 1, 1, true);
    let not_settled = final_copies([confirmed(), confirmed(), confirmed()]);
    assert_eq!(with(settle(10, "pending"), not_settled), found("accepted-then-forgotten"));
    let is_settled = final_copies([settled(1, false), settled(1, false), settled(1, true)]);
    assert_eq!(with(settle(10, "pending"), is_settled), VALID);
}

fn ledger(lines: &[(&str, u64, u64)]) -> Line {
    let booking = |(trade, volume, position): &(&str, u64, u64)| json!({"correlation_id": trade, "counterparty": "p1", "volume": volume, "position": position});
    let bookings: Vec<Value> = lines.iter().map(booking).collect();
    Line::new(960, "ledger", Value::Null, json!({"node": "n1", "bookings": bookings}))
}

#[test]
fn every_node_executes_a_confirmed_trade_once() {
    let at_one = |ledger: Line| {
        let copies = json!({"t1": copy("confirmed", 1, 1, false), "t2": copy("rejected", 0, 1, false)});
        let copies = json!({"node": "n1", "role": "trading", "copies": copies});
        check(&ledgers_checker(1), &[Line::new(950, "copies", Value::Null, copies), ledger])
    };
    assert_eq!(at_one(ledger(&[("t1", 10, 10)])), VALID);
    assert_eq!(at_one(ledger(&[("t1", 10, 10), ("t1", 10, 20)])), found("executed-twice"));
    assert_eq!(at_one(ledger(&[("t1", 10, 20)])), found("wrong-position"));
    assert_eq!(at_one(ledger(&[])), found("not-executed"));
    assert_eq!(at_one(ledger(&[("t1", 10, 10), ("t2", 5, 15)])), found("executed-otherwise"));
    assert_eq!(at_one(ledger(&[("t1", 11, 11)])), found("executed-otherwise"));
    let other = Line::new(10, "read", Value::Null, answer("t1", "none", 0)).on("t1");
    assert_eq!(check(&ledgers_checker(1), &[other]).0, Verdict::Unknown);
}

fn waiting(from: u64, ages_ms: &[u64]) -> Line {
    let entry = |age_ms: &u64| json!({"correlation_id": "t1", "waits_for": "confirmation", "age_ms": age_ms});
    let pending: Vec<Value> = ages_ms.iter().map(entry).collect();
    let answer = json!({"expiry_ms": 800, "pending": pending});
    Line::new(from, "waiting-list", Value::Null, answer)
}

#[test]
fn no_request_waits_too_long_or_at_the_end() {
    assert_eq!(check(&WAITING_LISTS, &[waiting(10, &[3]), waiting(950, &[])]), found("invented-entry"));
    let request: [Line; 1] = [Line::new(1, "settle", Value::Null, Value::Null).on("t1").ended("info")];
    let after = |lines: &[Line]| check(&WAITING_LISTS, &[&request[..], lines].concat());
    assert_eq!(after(&[waiting(10, &[3, 800]), waiting(950, &[])]), VALID);
    assert_eq!(after(&[waiting(10, &[1_301]), waiting(950, &[])]), found("entry-too-old"));
    assert_eq!(after(&[waiting(10, &[]), waiting(950, &[5])]), found("entry-leaked"));
    assert_eq!(after(&[waiting(10, &[3])]).0, Verdict::Unknown, "there are no final reads");
    assert_eq!(after(&[waiting(10, &[]), waiting(950, &[])]).0, Verdict::Vacuous);
}

/// The first anomaly with this name.
#[track_caller]
fn explained(checker: &dyn Checker, lines: &[Line], name: &str) -> Anomaly {
    let finding = checked(checker, &with_final_reads(lines, Vec::new()));
    finding.anomalies.into_iter().find(|anomaly| anomaly.name == name).unwrap()
}

#[test]
fn a_refused_submission_that_is_confirmed_is_cited() {
    let after = |price| {
        let lines = [submit(10, price, "").ended("fail"), read(20, "confirmed", 5)];
        explained(&DECISIONS, &lines, "confirmed-unasked")
    };
    let refused = after(5);
    assert!(
        refused.message.ends_with("`submit` on n1 at 0.015 s with these details was refused."),
        "{refused:?}"
    );
    assert_eq!((&refused.events[..], refused.blamed), (&[0, 1, 2, 3][..], Some(0)));
    let never_sent = after(6);
    assert_eq!(never_sent.mark.as_deref(), Some("nobody had submitted these details"));
    assert_eq!(never_sent.events, [0, 1, 2, 3], "the other submission is part of the proof");
}

#[test]
fn a_refused_submission_that_is_executed_is_cited() {
    let lines = [submit(10, 5, "").ended("fail"), ledger(&[("t1", 10, 10)])];
    let finding = EXECUTIONS.check(&with_final_reads(&lines, Vec::new()));
    assert_eq!(finding.anomalies[0].mark.as_deref(), Some("t1 was refused"));
    assert!(finding.anomalies[0].events.contains(&0));
}

#[test]
fn a_final_copy_is_described_by_what_differs() {
    let ending = |copy| {
        let lines = [submit(10, 5, "confirmed"), final_copies([copy, Value::Null, Value::Null]).remove(0)];
        explained(&copies_checker(3), &lines, "confirmed-trade-missing")
    };
    let other = ending(copy("confirmed", 6, 6, false));
    let both =
        "confirmed as 10 pieces at 5 with p1, but in the end n1 has it confirmed as 10 pieces at 6 with p1.";
    assert!(other.message.ends_with(both), "{other:?}");
    assert_eq!(other.mark.as_deref(), Some("t1: price 6, not 5"));
    assert_eq!(ending(copy("pending", 0, 5, false)).mark.as_deref(), Some("t1: pending, not confirmed"));
    assert_eq!(ending(Value::Null).mark.as_deref(), Some("lacks t1"));
}

const UNTESTED: &str = "not tested";

fn evidence(checker: &dyn Checker, rules: &CheckerRules, lines: &[Line]) -> Vec<String> {
    outcomes(&checked(checker, &with_final_reads(lines, Vec::new())), rules)
}

#[test]
fn a_decision_counts_if_another_response_could_have_contradicted_it() {
    let of = |more: &[Line]| {
        let told = [submit(10, 1, "confirmed"), settle(20, "settled")];
        evidence(&DECISIONS, &decisions::RULES, &[&told, more].concat())
    };
    let (decided, confirmed) = ("1 trade with several decided responses", "1 confirmed trade");
    assert_eq!(
        of(&[submit(11, 2, "").refused(409), read(30, "settled", 1)]),
        [decided, "1 contested trade", confirmed, "1 read after a decision"]
    );
    assert_eq!(of(&[read(12, "pending", 0)]), [decided, UNTESTED, confirmed, UNTESTED]);
}

#[test]
fn a_waiting_list_tests_the_expiry_only_if_a_request_could_have_been_too_old() {
    let of = |last_ms| {
        let lines = [submit(1, 1, "pending"), waiting(10, &[3]), waiting(last_ms, &[])];
        evidence(&WAITING_LISTS, &waiting_lists::RULES, &lines)
    };
    assert_eq!(
        of(1_400),
        ["1 waiting list read after an expiry", "1 final waiting list", "1 waiting request"]
    );
    assert_eq!(of(950)[0], UNTESTED);
}

#[test]
fn a_ledger_of_the_core_can_only_lack_a_trade_that_was_confirmed() {
    let of = |status| {
        evidence(&EXECUTIONS, &executions::RULES, &[submit(10, 1, status), ledger(&[("t1", 10, 10)])])
    };
    assert_eq!(of("confirmed"), ["1 confirmed trade", "1 booking", "1 booking", "1 booking", UNTESTED]);
    assert_eq!(of("pending")[0], UNTESTED);
}

#[test]
fn a_partition_is_only_suggested_if_none_ran() {
    let summary = |events| WAITING_LISTS.check(&with_final_reads(&[waiting(950, &[])], events)).summary;
    assert!(summary(Vec::new()).ends_with("`--faults partition` makes requests wait"));
    let partition = fault("partition", &json!({"cut": [["n1", "n2"]]}), 100, 200);
    assert_eq!(summary(partition), "no waiting request was observed, although links were cut");
}

#[test]
fn copies_say_nothing_about_the_second_details_that_were_confirmed() {
    let of = |price| {
        let told = vec![submit(10, 1, "confirmed"), settle(20, "settled"), submit(30, price, "settled")];
        let copies = final_copies([settled(1, false), settled(1, false), settled(1, true)]);
        evidence(&copies_checker(3), &copies::RULES, &[told, copies].concat())
    };
    let (confirmed, settled, decided) = ("1 confirmed trade", "1 settled trade", "1 decided trade");
    assert_eq!(of(1), [confirmed, settled, decided, confirmed, UNTESTED]);
    assert_eq!(of(2), [UNTESTED, settled, decided, UNTESTED, UNTESTED]);
}
