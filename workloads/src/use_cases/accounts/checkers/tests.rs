//! Small hand-written histories: valid ones, and one for every anomaly.

use ordeal_checkers::Bank;
use ordeal_core::rules::rule_results;
use ordeal_core::{Checker, Plan, Verdict};
use serde_json::{Value, json};

use super::super::{NAME, as_bank_read};
use super::*;
use crate::checking::adapter::Adapter;
use crate::checking::by_hand::{
    Line, VALID, assert_includes, check, event, explanation, fault, found, outcomes, verdict_of,
    with_final_reads,
};
use crate::use_cases::accounts::op::{ACCOUNTS_MAX, account_count};

fn account(id: &str, version: u64, balance: i64) -> Value {
    json!({"id": id, "version": version, "balance": balance})
}

/// A snapshot of both accounts with these versions and balances.
fn snapshot(from: u64, a: (u64, i64), b: (u64, i64)) -> Line {
    let balances = json!({"balances": {"a": account("a", a.0, a.1), "b": account("b", b.0, b.1)}});
    Line::new(from, "snapshot", json!(["a", "b"]), balances)
}

fn read(from: u64, version: u64, balance: i64) -> Line {
    Line::new(from, "read", Value::Null, account("a", version, balance)).on("a")
}

/// `a` pays `b` this amount, which also names the transfer.
fn transfer(from: u64, amount: i64, a: (u64, i64), b: (u64, i64)) -> Line {
    let request = format!("t{amount}");
    let asked = json!({"request_id": request, "from": "a", "to": "b", "amount": amount});
    let receipt = json!({
        "request_id": request, "amount": amount, "from": account("a", a.0, a.1), "to": account("b", b.0, b.1)
    });
    Line::new(from, "transfer", asked, receipt)
}

/// Two transfers, a retry of the first, and one that succeeded although its outcome was unknown.
fn good() -> Vec<Line> {
    vec![
        snapshot(5, (1, 100), (1, 100)),
        transfer(10, 1, (2, 99), (2, 101)),
        transfer(20, 2, (3, 97), (3, 103)),
        transfer(30, 1, (2, 99), (2, 101)),
        transfer(40, 3, (4, 94), (4, 106)).ended("info"),
        read(50, 4, 94),
        transfer(60, 4, (9, 0), (9, 0)).ended("fail"),
        snapshot(910, (4, 94), (4, 106)),
    ]
}

fn with(more: Line) -> Vec<Line> {
    let mut lines = good();
    lines.push(more);
    lines
}

#[test]
fn correct_runs_are_valid() {
    for lines in [good(), with(read(44, 3, 97)), with(snapshot(44, (4, 94), (4, 106)))] {
        assert_eq!(check(&effects_checker(2), &lines), VALID);
        assert_eq!(check(&ORDER, &lines), VALID);
    }
}

#[test]
fn runs_without_transfers_or_final_reads_are_not_valid() {
    let without_transfers = [snapshot(5, (1, 100), (1, 100)), snapshot(910, (1, 100), (1, 100))];
    assert_eq!(check(&effects_checker(2), &without_transfers).0, Verdict::Vacuous);
    assert_eq!(check(&ORDER, &without_transfers).0, Verdict::Vacuous);
    assert_eq!(check(&effects_checker(2), &good()[..7]).0, Verdict::Unknown, "there are no final reads");
    assert_eq!(check(&effects_checker(2), &[]).0, Verdict::Unknown);
    assert_eq!(check(&moves_checker(2), &[]).0, Verdict::Unknown);
    let garbled = with(Line::new(70, "read", Value::Null, json!({"balance": 1})).on("a"));
    assert_eq!(check(&effects_checker(2), &garbled).0, Verdict::Unknown);
    assert_eq!(check(&ORDER, &garbled).0, Verdict::Unknown);
}

#[test]
fn contradictory_versions_and_receipts_are_found() {
    assert_includes(check(&effects_checker(2), &with(read(55, 3, 98))), "two-balances");
    assert_includes(
        check(&effects_checker(2), &with(transfer(55, 2, (5, 92), (5, 108)))),
        "repeated-transfer",
    );
    assert_includes(
        check(&effects_checker(2), &with(transfer(55, 5, (3, 97), (3, 103)))),
        "version-made-twice",
    );
    let mut other = good();
    other[1].output["amount"] = json!(7);
    assert_includes(check(&effects_checker(2), &other), "other-receipt");
}

#[test]
fn a_balance_that_no_transfer_explains_is_found() {
    let mut made_up = good();
    made_up[7] = snapshot(910, (5, 90), (4, 106));
    // The balance falls by 4, but the transfer of 4 had failed.
    assert_includes(check(&effects_checker(2), &made_up), "unexplained-balance");
    let mut twice = good();
    twice.push(read(70, 5, 91));
    assert_includes(check(&effects_checker(2), &twice), "repeated-transfer");
}

#[test]
fn an_unexplained_balance_is_traced_to_the_transfer_with_its_amount() {
    for (balance, mark, cited) in [
        (90, "a changed -4, by t4, which was refused", vec![50, 60, 70]),
        (92, "a changed -2, by t2, whose receipt has another version", vec![20, 50, 70]),
        (85, "a changed -9, which is the amount of no transfer", vec![50, 70]),
    ] {
        let history = with_final_reads(&with(read(70, 5, balance)), Vec::new());
        assert_eq!(
            explanation(&effects_checker(2), &history, "unexplained-balance"),
            (mark.to_owned(), cited)
        );
    }
}

#[test]
fn a_cycle_of_two_operations_has_a_mark() {
    let mark = |read| {
        let history = with_final_reads(&[transfer(10, 1, (2, 99), (2, 101)), read], Vec::new());
        explanation(&ORDER, &history, "not-serializable").0
    };
    assert_eq!(mark(read(20, 1, 100)), "a has version 1, after 2");
    assert_eq!(mark(snapshot(12, (2, 99), (1, 100))), "b lacks t1, but a has it");
}

#[test]
fn more_versions_than_transfers_are_found() {
    let mut skipped = good();
    skipped[7] = snapshot(910, (4, 94), (9, 106));
    assert_eq!(check(&effects_checker(2), &skipped), found("version-skipped"));
    // Version 4 before the third transfer was requested, though it is possible after that.
    assert_includes(check(&effects_checker(2), &with(read(34, 4, 94))), "version-skipped");
}

#[test]
fn responses_about_other_accounts_are_found_and_incomplete_ones_are_not_checked() {
    let mut other = read(70, 4, 106);
    other.output["id"] = json!("b");
    assert_eq!(check(&effects_checker(2), &with(other)), found("other-account"));
    let mut swapped = snapshot(70, (4, 94), (4, 106));
    swapped.output["balances"]["a"] = account("b", 4, 106);
    assert_eq!(check(&effects_checker(2), &with(swapped)), found("other-account"));
    let (mut more, mut less) = (snapshot(70, (4, 94), (4, 106)), snapshot(70, (4, 94), (4, 106)));
    more.input = json!(["a"]);
    assert_eq!(check(&effects_checker(2), &with(more)), found("other-account"));
    less.input = json!(["a", "b", "c"]);
    assert_eq!(check(&effects_checker(2), &with(less)).0, Verdict::Unknown);
}

#[test]
fn a_snapshot_before_all_accounts_are_open_is_no_wrong_total() {
    let bank = Adapter::of_events(Box::new(Bank::default()), as_bank_read);
    let mut not_yet = snapshot(70, (4, 94), (4, 106));
    not_yet.output["balances"]["b"] = Value::Null;
    assert_eq!(check(&bank, &with(not_yet)), VALID);
    assert_eq!(check(&bank, &with(snapshot(70, (4, 94), (4, 107)))), found("wrong-total"));
}

#[test]
fn there_are_no_more_accounts_than_fit_into_one_request() {
    let plan = |keys| Plan { keys, ..Plan::nothing(NAME, "") };
    assert_eq!([0, 7, 5_000].map(|keys| account_count(&plan(keys))), [2, 7, ACCOUNTS_MAX]);
}

#[test]
fn lost_accounts_and_transfers_are_found() {
    let mut lost = good();
    lost[7] = snapshot(910, (4, 94), (2, 101));
    assert_includes(check(&effects_checker(2), &lost), "lost-transfer");
    let mut half = good();
    half[7] = snapshot(910, (4, 94), (3, 103));
    assert_eq!(check(&effects_checker(2), &half), found("half-transfer"));
    let gone = Line::new(70, "read", Value::Null, Value::Null).on("a");
    assert_eq!(check(&effects_checker(2), &with(gone)), found("missing-account"));
    let mut not_yet = good();
    not_yet.insert(0, Line::new(1, "read", Value::Null, Value::Null).on("a").until(4));
    assert_eq!(check(&effects_checker(2), &not_yet), VALID);
}

#[test]
fn a_lasting_change_of_the_total_is_traced_to_the_transfer_with_its_amount() {
    let start = [snapshot(5, (1, 100), (1, 100)), transfer(10, 7, (2, 93), (2, 107))];
    let lines = |a, b, last| [start.to_vec(), vec![snapshot(30, a, b), last]].concat();
    for (a, b, mark) in [
        ((2, 93), (1, 100), "t7 took 7 from a, and b never got it: the total has changed by -7"),
        ((1, 100), (2, 107), "t7 gave 7 to b, and a never paid it: the total has changed by +7"),
    ] {
        let history = with_final_reads(&lines(a, b, snapshot(910, a, b)), Vec::new());
        assert_eq!(
            explanation(&effects_checker(2), &history, "half-transfer"),
            (mark.to_owned(), vec![10, 30])
        );
        let passing = lines(a, b, snapshot(910, (2, 93), (2, 107)));
        assert_eq!(check(&effects_checker(2), &passing), VALID, "only the read was torn");
    }
    let long_after = lines((2, 93), (2, 107), snapshot(910, (2, 93), (1, 100)));
    assert_eq!(check(&effects_checker(2), &long_after), found("lost-transfer"));
}

#[test]
fn responses_without_a_serial_order_are_found() {
    // A stale read: version 3 already existed.
    assert_eq!(check(&ORDER, &with(read(31, 2, 99))), found("not-serializable"));
    // Half a transfer: `a` after it, `b` before it.
    assert_eq!(check(&ORDER, &with(snapshot(44, (4, 94), (3, 103)))), found("not-serializable"));
    assert_eq!(check(&ORDER, &with(snapshot(11, (2, 99), (1, 100)))), found("not-serializable"));
    // A read from the future.
    assert_eq!(check(&ORDER, &with(read(1, 2, 99))), found("not-serializable"));
}

/// The partition map: the owners of four partitions (1 means `n1`), each with its epoch.
fn map(from: u64, owners: [(u64, u64); 4], nodes: usize, partition_of_a: u64) -> Line {
    let owners = owners.iter().enumerate();
    let owned =
        owners.map(|(n, (node, epoch))| json!({"partition": n, "node": format!("n{node}"), "epoch": epoch}));
    let names: Vec<String> = (1..=nodes).map(|n| format!("n{n}")).collect();
    let map = json!({
        "partitions": owned.collect::<Vec<_>>(), "nodes": names, "accounts": {"a": partition_of_a}
    });
    Line::new(from, "partitions", json!(["a"]), map)
}

const FIRST: [(u64, u64); 4] = [(1, 1), (2, 1), (1, 1), (2, 1)];
const JOINED: [(u64, u64); 4] = [(3, 2), (2, 1), (1, 1), (2, 1)];

#[test]
fn necessary_moves_of_partitions_are_valid() {
    let moved = [map(5, FIRST, 2, 1), map(10, JOINED, 3, 1), map(910, JOINED, 3, 1)];
    assert_eq!(check(&moves_checker(2), &moved), VALID);
    let alone = [map(5, FIRST, 2, 1), map(910, FIRST, 2, 1)];
    assert_eq!(check(&moves_checker(2), &alone), VALID);
    let four = moves_checker(4);
    let nothing_to_take = [map(910, [(1, 1), (2, 1), (3, 1), (4, 1)], 5, 1)];
    assert_eq!(check(&four, &nothing_to_take).0, Verdict::Vacuous, "a node has joined, and nothing moved");
    assert_eq!(check(&moves_checker(2), &moved[..2]).0, Verdict::Unknown, "there are no final reads");
}

#[test]
fn wrong_moves_of_partitions_are_found() {
    let checked = |lines: &[Line]| check(&moves_checker(2), lines);
    let end = || map(910, JOINED, 3, 1);
    assert_eq!(checked(&[map(5, FIRST, 2, 0), end()]), found("partition-changed"));
    assert_eq!(checked(&[map(5, [(3, 2), (1, 1), (1, 1), (2, 1)], 3, 1), end()]), found("two-owners"));
    assert_eq!(checked(&[map(5, JOINED, 3, 1), map(20, FIRST, 2, 1), end()]), found("epoch-went-back"));
    assert_eq!(checked(&[map(5, JOINED, 3, 1), map(8, FIRST, 2, 1), end()]), VALID, "the reads overlap");
    let all = [(3, 2), (1, 2), (2, 2), (3, 2)];
    assert_eq!(checked(&[map(910, all, 3, 1)]), found("moved-needlessly"));
    let uneven = [(3, 2), (2, 1), (2, 1), (2, 1)];
    assert_eq!(checked(&[map(910, uneven, 3, 1)]), found("unbalanced"));
}

#[test]
fn incomplete_partition_maps_are_found() {
    let names = |lines: &[Line]| check(&moves_checker(2), lines).1;
    let end = || map(910, FIRST, 2, 1);
    let with_map = |change: fn(&mut Value)| {
        let mut line = map(5, FIRST, 2, 1);
        change(&mut line.output);
        names(&[map(1, FIRST, 2, 1), line, end()])
    };
    let missing = vec!["partition-missing".to_owned()];
    assert_eq!(with_map(|map| map["partitions"] = json!([])), missing);
    assert_eq!(with_map(|map| drop(map["partitions"].as_array_mut().unwrap().pop())), missing);
    assert_eq!(with_map(|map| drop(map["partitions"].as_array_mut().unwrap().remove(0))), missing);
    // One partition twice, one missing.
    assert_eq!(with_map(|map| map["partitions"][3] = map["partitions"][2].clone()), missing);
    assert_eq!(with_map(|_| {}), Vec::<String>::new());
    assert_eq!(names(&[map(910, [(3, 1), (2, 1), (1, 1), (2, 1)], 2, 1)])[0], "unknown-owner");
    assert_eq!(with_map(|map| map["accounts"] = json!({"a": 1, "b": 1})), ["other-account"]);
    let mut nothing = end();
    nothing.output = json!({"partitions": [], "nodes": [], "accounts": {}});
    assert_eq!(names(&[nothing]), ["partition-missing", "member-lost"]);
    let mut left_out = end();
    left_out.output["accounts"] = json!({});
    assert_eq!(check(&moves_checker(2), &[left_out]).0, Verdict::Unknown);
}

#[test]
fn a_member_that_is_lost_is_found() {
    let checked = |f: &str, value: Value, lines: &[Line]| {
        let noted = event(20, "info", f, &value);
        verdict_of(&moves_checker(2), &with_final_reads(lines, vec![noted]))
    };
    let join = |proved: bool| json!({"fault": "join", "installed": {"node": 2}, "proved": proved});
    let heal = json!({"fault": "join", "seen": {"nodes": 3}, "proved": true});
    let forgotten = [map(5, FIRST, 2, 1), map(30, FIRST, 2, 1), map(910, FIRST, 2, 1)];
    assert_eq!(checked("inject", join(true), &forgotten), found("member-lost"));
    assert_eq!(checked("heal", heal.clone(), &forgotten), found("member-lost"));
    assert_eq!(checked("inject", join(false), &forgotten), VALID);
    let kept = [map(5, FIRST, 2, 1), map(18, FIRST, 2, 1), map(30, FIRST, 3, 1), map(910, JOINED, 3, 1)];
    assert_eq!(checked("inject", join(true), &kept), VALID);
    assert_eq!(checked("heal", heal, &kept), VALID);
    // A member until the end, but without partitions.
    let idle = [map(5, FIRST, 2, 1), map(910, FIRST, 3, 1)];
    assert_eq!(checked("inject", join(true), &idle), found("unbalanced"));
}

#[test]
fn nodes_that_left_again_are_counted_as_joined() {
    let proof = json!({"fault": "join", "installed": {"node": "n3"}, "proved": true});
    let join = |at| event(at, "info", "inject", &proof);
    let there_and_back = [(1, 3), (2, 1), (1, 1), (2, 1)];
    let lines = [map(5, FIRST, 2, 1), map(910, there_and_back, 2, 1)];
    let leave = event(30, "invoke", "inject", &json!({"fault": "leave"}));
    let finding = moves_checker(2).check(&with_final_reads(&lines, vec![join(20), leave, join(40)]));
    assert_eq!(finding.summary, "4 partitions, 2 nodes joined, 2 moves");
}

#[test]
fn members_and_their_names_are_read_from_the_first_map() {
    let renamed = |mut line: Line| {
        for n in 1..=3 {
            let text = line.output.to_string().replace(&format!("n{n}"), &format!("store-{n}"));
            line.output = text.parse().unwrap();
        }
        line
    };
    let checked = |last: Line| {
        let join = event(20, "info", "heal", &json!({"fault": "join", "seen": {"nodes": 7}, "proved": true}));
        verdict_of(
            &moves_checker(4),
            &with_final_reads(&[map(5, FIRST, 2, 1), last].map(renamed), vec![join]),
        )
    };
    assert_eq!(checked(map(910, JOINED, 3, 1)), VALID);
    assert_eq!(checked(map(910, FIRST, 2, 1)), found("member-lost"));
}

#[test]
fn a_departure_does_not_excuse_earlier_moves() {
    let all = [(3, 2), (1, 2), (2, 2), (3, 2)];
    let leave = event(30, "invoke", "inject", &json!({"fault": "leave"}));
    let history =
        with_final_reads(&[map(5, FIRST, 2, 1), map(20, all, 3, 1), map(910, all, 3, 1)], vec![leave]);
    assert_eq!(verdict_of(&moves_checker(2), &history), found("moved-needlessly"));
}

#[test]
fn the_finding_says_what_was_not_tested() {
    let finding = |line| moves_checker(2).check(&with_final_reads(&[line], Vec::new()));
    assert!(finding(map(910, FIRST, 2, 1).refused(404)).summary.contains("pattern=false"));
    assert!(!finding(map(910, FIRST, 2, 1).ended("fail")).summary.contains("pattern=false"));
    let results = rule_results(&finding(map(910, FIRST, 2, 1)), Some(&partition_moves::RULES));
    assert!(
        json!(results).to_string().contains("(no node joined); `--faults join` tests them"),
        "{results:?}"
    );
    let attempt = fault("join", &json!({}), 20, 30)[..1].to_vec();
    let tried = moves_checker(2).check(&with_final_reads(&[map(910, FIRST, 2, 1)], attempt));
    assert!(!json!(tried.stored_measurements()).to_string().contains("--faults"), "{tried:?}");
}

const UNTESTED: &str = "not tested";

#[test]
fn transfers_and_reads_count_if_they_could_have_shown_a_flaw() {
    let of = |lines: &[Line]| {
        let history = with_final_reads(lines, Vec::new());
        [
            outcomes(&effects_checker(2).check(&history), &effects::RULES),
            outcomes(&ORDER.check(&history), &order::RULES),
        ]
        .concat()
    };
    let changes = "6 changes of a balance";
    assert_eq!(
        of(&good()),
        [
            "2 acknowledged transfers",
            "3 transfers that took effect",
            "1 retried transfer with a receipt",
            changes,
            changes,
            "2 reads of an open account",
            "5 responses",
            "3 reads of an account that changed"
        ]
    );
    let mut with_receipts = good();
    with_receipts[4] = transfer(40, 3, (4, 94), (4, 106));
    assert_eq!(of(&with_receipts)[1], "3 transfers that took effect");
    let unread = of(&[snapshot(905, (1, 100), (1, 100)), transfer(906, 1, (2, 99), (2, 101))]);
    assert_eq!([0, 1, 2, 5].map(|rule| &*unread[rule]), [UNTESTED; 4]);
    let mut hidden = good();
    hidden.extend([5, 6].map(|amount| transfer(70, amount, (0, 0), (0, 0)).ended("info")));
    hidden[7] = snapshot(910, (6, 83), (4, 106));
    assert_eq!(check(&effects_checker(2), &hidden), VALID, "nobody has seen version 5");
    assert_eq!([1, 4].map(|rule| of(&hidden).remove(rule)), [UNTESTED; 2]);
    let gone = Line::new(70, "read", Value::Null, Value::Null).on("a");
    for contradiction in [gone, read(55, 4, 95)] {
        assert_eq!(of(&with(contradiction))[7], UNTESTED, "no order explains this read");
    }
}

#[test]
fn partition_maps_count_if_they_could_have_differed() {
    let of = |lines: &[Line]| {
        outcomes(&moves_checker(2).check(&with_final_reads(lines, Vec::new())), &partition_moves::RULES)
    };
    let (all, later) = ("3 partition maps", "2 later partition maps");
    assert_eq!(
        of(&[map(5, FIRST, 2, 1), map(10, JOINED, 3, 1), map(910, JOINED, 3, 1)]),
        [
            all,
            later,
            "2 repeated lookups of an account",
            later,
            "1 partition map after a move",
            "1 join",
            "4 partitions shared by several nodes",
            "3 responses"
        ]
    );
    assert_eq!(of(&[map(910, FIRST, 2, 1)])[1..6], [UNTESTED; 5]);
    assert_eq!(of(&[map(5, FIRST, 2, 1), map(910, FIRST, 2, 1)])[4], UNTESTED);
}

/// A correct bank: each operation takes effect at one moment between invocation and completion. Some transfers have an
/// unknown outcome, and some are retried.
fn simulated(seed: u64) -> Vec<Line> {
    let mut rng = ordeal_core::Rng::new(seed);
    let mut accounts = [(1_u64, 1_000_000_i64), (1, 1_000_000)];
    let mut made: Vec<(Value, Value)> = Vec::new();
    // The effects are sequential; the operations around them overlap.
    let mut lines = vec![snapshot(1, accounts[0], accounts[1])];
    for n in 1..60_u64 {
        let at = 10 + n * 10;
        let (from, to) = (at - rng.below(9) - 1 - 5 * rng.below(2), at + 1 + rng.below(30));
        let pick = rng.below(10);
        if pick < 6 {
            let again = rng.chance(0.2).then(|| made.last().cloned()).flatten();
            let (asked, receipt) = again.unwrap_or_else(|| {
                let (payer, payee) = if rng.chance(0.5) { (0, 1) } else { (1, 0) };
                let amount = n as i64;
                for (account, change) in [(payer, -amount), (payee, amount)] {
                    accounts[account] = (accounts[account].0 + 1, accounts[account].1 + change);
                }
                let name = |n: usize| ["a", "b"][n];
                let shown = |n: usize| account(name(n), accounts[n].0, accounts[n].1);
                let id = format!("t{n}");
                let asked =
                    json!({"request_id": id, "from": name(payer), "to": name(payee), "amount": amount});
                let receipt =
                    json!({"request_id": id, "amount": amount, "from": shown(payer), "to": shown(payee)});
                made.push((asked.clone(), receipt.clone()));
                (asked, receipt)
            });
            let kind = if rng.chance(0.2) { "info" } else { "ok" };
            lines.push(Line::new(from, "transfer", asked, receipt).until(to).ended(kind));
        } else if pick < 8 {
            lines.push(snapshot(from, accounts[0], accounts[1]).until(to));
        } else {
            lines.push(
                Line::new(from, "read", Value::Null, account("a", accounts[0].0, accounts[0].1))
                    .on("a")
                    .until(to),
            );
        }
    }
    lines.push(snapshot(910, accounts[0], accounts[1]));
    lines
}

#[test]
fn a_correct_bank_causes_no_false_positives() {
    for seed in 0..30 {
        let lines = simulated(seed);
        assert_eq!(check(&effects_checker(2), &lines), VALID, "seed {seed}");
        assert_eq!(check(&ORDER, &lines), VALID, "seed {seed}");
        // A snapshot with an old balance of `b` has no place in a serial order, unless `b` never changed.
        let older = lines[0].output["balances"]["b"].clone();
        let mut mixed = lines;
        let last = &mut mixed.last_mut().unwrap().output["balances"]["b"];
        if *last != older {
            *last = older;
            assert_eq!(check(&ORDER, &mixed).0, Verdict::Invalid, "seed {seed}");
        }
    }
}
