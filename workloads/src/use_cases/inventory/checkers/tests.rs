//! Small hand-written histories: valid ones, and one for every anomaly.

use ordeal_core::rules::{CheckerRules, RuleOutcome, rule_results};
use ordeal_core::{Checker, Remark, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{
    Line, VALID, assert_includes, check, checked, explanation, fault, found, history, outcomes, verdict_of,
    why_untested, with_final_reads,
};

/// An update at this node, by its own client. Its number is the node's entry in the vector.
#[allow(clippy::needless_pass_by_value, reason = "it is written as json! where it is called")]
fn update(f: &str, node: &str, from: u64, asked: [i64; 2], vector: Value) -> Line {
    // The level right after a stock-take is the count; after the first movement, it is its amount.
    let done = json!({"warehouse": node, "number": vector[node], "vector": vector, "level": asked[0]});
    Line::new(from, f, json!(asked), done).on("m0").at(node)
}

fn leaving(level: i64, mut update: Line) -> Line {
    update.output["level"] = json!(level);
    update
}

fn unknown(f: &str, node: &str, from: u64, asked: [i64; 2]) -> Line {
    Line::new(from, f, json!(asked), Value::Null).on("m0").at(node).ended("info")
}

fn sibling(warehouse: &str, request: u64, counted: i64, vector: &Value) -> Value {
    let request_id = format!("r{request}");
    let number = &vector[warehouse];
    json!({"warehouse": warehouse, "number": number, "request_id": request_id, "counted": counted, "vector": vector})
}

#[allow(clippy::needless_pass_by_value, reason = "it is written as json! where it is called")]
fn read(node: &str, from: u64, level: i64, vector: Value, siblings: &[Value]) -> Line {
    let rule = json!({"kind": "merge"});
    let stock = json!({"level": level, "vector": vector, "rule": rule, "siblings": siblings});
    Line::new(from, "read", Value::Null, stock).on("m0").at(node)
}

/// n1 receives 10 pieces and counts 7; meanwhile n2 hands out 4 and counts 9.
fn counted_on_both_sides() -> Vec<Line> {
    vec![
        update("move", "n1", 10, [10, 1], json!({"n1": 1})),
        update("count", "n1", 20, [7, 2], json!({"n1": 2})),
        update("move", "n2", 10, [-4, 3], json!({"n2": 1})),
        update("count", "n2", 20, [9, 4], json!({"n2": 2})),
        leaving(10, update("move", "n2", 30, [1, 5], json!({"n2": 3}))),
    ]
}

fn both() -> [Value; 2] {
    [sibling("n1", 2, 7, &json!({"n1": 2})), sibling("n2", 4, 9, &json!({"n2": 2}))]
}

fn with(lines: &[Line], more: impl IntoIterator<Item = Line>) -> Vec<Line> {
    lines.iter().cloned().chain(more).collect()
}

#[test]
fn levels_that_follow_from_the_updates_are_valid() {
    let lines = counted_on_both_sides();
    // From n1's count: 7 - 4 + 1; from n2's: 9 + 10 + 1.
    let whole = read("n1", 950, 4, json!({"n1": 2, "n2": 3}), &both());
    assert_eq!(check(&LEVELS, &with(&lines, [whole.clone()])), VALID);
    // n1 has priority, although n2 counted less.
    let mut lines_of_p = lines.clone();
    lines_of_p[1] = update("count", "n1", 20, [30, 2], json!({"n1": 2}));
    lines_of_p[3] = update("count", "n2", 20, [2, 4], json!({"n2": 2}));
    lines_of_p[4].output["level"] = json!(3);
    let of_p = |level| {
        let siblings = [sibling("n1", 2, 30, &json!({"n1": 2})), sibling("n2", 4, 2, &json!({"n2": 2}))];
        let mut read = read("n1", 950, level, json!({"n1": 2, "n2": 3}), &siblings);
        read.output["rule"] = json!({"kind": "priority", "warehouse": "n1"});
        Vec::from_iter(lines_of_p.iter().cloned().chain([read]).map(|line| line.on("p1")))
    };
    assert_eq!(check(&LEVELS, &of_p(27)), VALID);
    // 13 follows from n2's count, as by the rule `merge`.
    assert_eq!(check(&LEVELS, &of_p(13)), found("wrong-level"));
    let mut other_rule = whole.clone();
    other_rule.output["rule"] = json!({"kind": "priority", "warehouse": "n1"});
    assert_eq!(check(&LEVELS, &with(&lines, [other_rule])), found("wrong-rule"));
    let mut miscounted = lines.clone();
    miscounted[1].output["level"] = json!(8);
    assert_eq!(check(&LEVELS, &with(&miscounted, [whole.clone()])), found("wrong-level"));
    let early = read("n2", 25, 9, json!({"n2": 2}), &both()[1..]);
    assert_eq!(check(&LEVELS, &with(&lines, [whole, early])), VALID);
    assert_eq!(check(&LEVELS, &lines).0, Verdict::Vacuous, "nothing was read");
    let before_the_end = read("n1", 50, 4, json!({"n1": 2, "n2": 3}), &both());
    assert_eq!(check(&LEVELS, &with(&lines, [before_the_end])).0, Verdict::Unknown);
}

#[test]
fn updates_of_unknown_outcome_permit_a_range_of_levels() {
    let lines = vec![
        update("move", "n1", 10, [10, 1], json!({"n1": 1})),
        unknown("move", "n1", 20, [5, 2]),
        unknown("move", "n1", 20, [-3, 3]),
        leaving(16, update("move", "n1", 30, [1, 4], json!({"n1": 3}))),
    ];
    // Number 2 is one of the two updates of unknown outcome.
    for (level, verdict) in [(16, Verdict::Valid), (8, Verdict::Valid), (7, Verdict::Invalid)] {
        let shown = read("n1", 950, level, json!({"n1": 3}), &[]);
        assert_eq!(check(&LEVELS, &with(&lines, [shown])).0, verdict, "{level}");
    }
    let both_done = read("n1", 950, 13, json!({"n1": 4}), &[]);
    assert_eq!(check(&LEVELS, &with(&lines, [both_done])), VALID);
    let one_more = read("n1", 950, 13, json!({"n1": 5}), &[]);
    assert_eq!(check(&LEVELS, &with(&lines, [one_more])), found("unasked-update"));
    let take = sibling("n1", 2, 7, &json!({"n1": 1}));
    let counted = read("n1", 950, 7, json!({"n1": 1}), &[take]);
    assert_eq!(check(&LEVELS, &[unknown("count", "n1", 20, [7, 2]), counted.clone()]).0, Verdict::Vacuous);
    let later = update("move", "n2", 30, [0, 3], json!({"n2": 1}));
    let mut counted_and_moved = counted;
    counted_and_moved.output["vector"]["n2"] = json!(1);
    let lines = [unknown("count", "n1", 20, [7, 2]), later, counted_and_moved];
    assert_eq!(check(&LEVELS, &lines), VALID);
}

#[test]
fn a_retry_belongs_to_the_original_request() {
    let attempt = |from| update("move", "n1", from, [10, 1], json!({"n1": 1}));
    let first = attempt(10);
    let mut again = attempt(20);
    let shown = read("n1", 950, 10, json!({"n1": 1}), &[]);
    assert_eq!(check(&LEVELS, &[first.clone(), again.clone(), shown]), VALID);
    // The outcome of the first attempt was unknown.
    let lost = unknown("move", "n1", 10, [10, 1]);
    let shown = read("n1", 950, 10, json!({"n1": 1}), &[]);
    assert_eq!(check(&LEVELS, &[lost, again.clone(), shown]), VALID);
    again.output["number"] = json!(2);
    let twice = read("n1", 950, 20, json!({"n1": 2}), &[]);
    let (verdict, names) = check(&LEVELS, &[first, again, twice]);
    assert_eq!((verdict, &*names[0], &*names[1]), (Verdict::Invalid, "applied-twice", "unasked-update"));
}

#[test]
fn a_stock_take_stays_replaced_if_its_successor_is_replaced_by_one_that_has_not_seen_it() {
    let last = json!({"n2": 1, "n3": 1});
    let lines = [
        update("count", "n1", 10, [7, 1], json!({"n1": 1})),
        update("count", "n2", 20, [8, 2], json!({"n1": 1, "n2": 1})),
        update("count", "n3", 30, [9, 3], last.clone()),
        read("n1", 950, 9, json!({"n1": 1, "n2": 1, "n3": 1}), &[sibling("n3", 3, 9, &last)]),
    ];
    assert_eq!(check(&LEVELS, &lines), VALID);
}

#[test]
fn states_that_contradict_the_updates_are_found() {
    let lines = counted_on_both_sides();
    let vector = || json!({"n1": 2, "n2": 3});
    let [one, other] = both();
    let mut altered = one.clone();
    altered["counted"] = json!(6);
    let cases = [
        (read("n1", 950, 5, vector(), &both()), "wrong-level"),
        (read("n1", 950, 4, vector(), &both()[..1]), "sibling-missing"),
        (read("n1", 950, 3, vector(), &[altered, other.clone()]), "invented-sibling"),
        (read("n1", 950, 0, json!({"n1": 2, "n2": 1}), &both()[..1]), "lost-update"),
    ];
    for (shown, name) in cases {
        assert_includes(check(&LEVELS, &with(&lines, [shown])), name);
    }
    let shown = read("n1", 940, 4, vector(), &both());
    let turned = read("n2", 950, 4, vector(), &[other.clone(), one.clone()]);
    assert_eq!(check(&LEVELS, &with(&lines, [shown, turned])), found("one-vector-two-states"));
    // n2 counts again and has seen both stock-takes.
    let settling = update("count", "n2", 40, [8, 6], json!({"n1": 2, "n2": 4}));
    let settled = sibling("n2", 6, 8, &json!({"n1": 2, "n2": 4}));
    let right = read("n1", 950, 8, json!({"n1": 2, "n2": 4}), std::slice::from_ref(&settled));
    let wrong = read("n1", 950, 4, json!({"n1": 2, "n2": 4}), &[one, settled]);
    assert_eq!(check(&LEVELS, &with(&lines, [settling.clone(), right])), VALID);
    assert_eq!(check(&LEVELS, &with(&lines, [settling, wrong])), found("sibling-outlived"));
    // The sibling has seen an update that the vector does not include.
    let ahead = read("n1", 950, 7, json!({"n2": 1}), &both()[..1]);
    assert_eq!(check(&LEVELS, &with(&lines, [ahead])).0, Verdict::Invalid);
    let reused = update("move", "n1", 40, [1, 6], json!({"n1": 2}));
    assert_eq!(check(&LEVELS, &with(&lines, [reused])).1, ["number-used-twice"]);
}

fn report(node: &str, pairs: &Value) -> Line {
    Line::new(960, "conflicts", Value::Null, json!({"m0": pairs})).at(node)
}

#[test]
fn exactly_the_real_conflicts_must_be_reported() {
    // n1 counts again after it has seen n2's stock-take, so that is no conflict.
    let mut lines = counted_on_both_sides();
    lines.push(update("count", "n1", 60, [5, 6], json!({"n1": 3, "n2": 3})));
    let right = json!([[["n2", 2], ["n1", 2]]]);
    let reports = |pairs: &Value| [report("n1", &right), report("n2", pairs)];
    assert_eq!(check(&CONFLICTS, &with(&lines, reports(&right))), VALID);
    assert_eq!(check(&CONFLICTS, &with(&lines, [report("n1", &right)])).0, Verdict::Unknown);
    assert_eq!(check(&CONFLICTS, &lines).0, Verdict::Vacuous);
    let both = json!([[["n1", 2], ["n2", 2]], [["n1", 3], ["n2", 2]]]);
    assert_eq!(check(&CONFLICTS, &with(&lines, reports(&json!([])))), found("conflict-missed"));
    assert_eq!(check(&CONFLICTS, &with(&lines, reports(&both))), found("false-conflict"));
    let beyond = json!([[["n1", 2], ["n2", 2]], [["n1", 2], ["n2", 7]]]);
    assert_eq!(check(&CONFLICTS, &with(&lines, reports(&beyond))), found("invented-conflict"));
    lines.push(unknown("count", "n2", 70, [5, 7]));
    assert_eq!(check(&CONFLICTS, &with(&lines, reports(&beyond))), VALID, "its vector is unknown");
}

#[test]
fn a_node_never_forgets_what_it_has_seen() {
    let vector = |number: u64| json!({"n1": number, "n2": 1});
    let move_by =
        |client, from, request, number| update("move", "n1", from, [1, request], vector(number)).by(client);
    let read_by = |client, from, number| read("n1", from, 0, vector(number), &[]).by(client);
    let fine = [move_by(1, 10, 1, 3), read_by(1, 20, 3), read_by(2, 22, 4), move_by(1, 30, 2, 5)];
    assert_eq!(check(&SESSIONS, &fine), VALID);
    assert_eq!(check(&SESSIONS, &[]).0, Verdict::Vacuous);
    let cases = [
        ([move_by(1, 10, 1, 3), read_by(1, 20, 2)], "read-your-writes"),
        ([move_by(1, 10, 1, 3), move_by(1, 20, 2, 2)], "monotonic-writes"),
        ([read_by(1, 10, 3), read_by(1, 20, 2)], "monotonic-reads"),
        ([read_by(1, 10, 3), move_by(1, 20, 2, 2)], "writes-follow-reads"),
        ([read_by(1, 10, 3), read_by(2, 20, 2)], "vector-went-back"),
    ];
    for (lines, name) in cases {
        assert_eq!(check(&SESSIONS, &lines), found(name));
    }
    // Operations at other nodes, concurrent operations and retries prove nothing.
    let elsewhere = read_by(1, 20, 2).at("n2");
    assert_eq!(check(&SESSIONS, &[read_by(1, 10, 3), elsewhere]), VALID);
    assert_eq!(check(&SESSIONS, &[read_by(1, 10, 3), read_by(2, 14, 2)]), VALID);
    let retried = [move_by(1, 10, 1, 3), read_by(1, 20, 4), move_by(1, 30, 1, 3)];
    assert_eq!(check(&SESSIONS, &retried), VALID);
}

#[test]
fn a_warehouse_that_stops_accepting_in_a_partition_is_found() {
    let cut = json!({"cut": [[0, 1], [1, 0]]});
    let ask = |kind, from: u64| update("move", "n2", from, [1, from as i64], json!({"n2": from})).ended(kind);
    let refused: Vec<Line> = (0..6).map(|n| ask("fail", 1_000 + n * 250)).collect();
    let partition = || fault("partition", &cut, 500, 3_000);
    let all = |lines: &[Line], faults| verdict_of(&AVAILABILITY, &history(lines, faults));
    assert_eq!(all(&refused, partition()), found("stopped-accepting"));
    let hung: Vec<Line> = (0..6).map(|n| ask("info", 1_000 + n * 250)).collect();
    assert_eq!(all(&hung, partition()), found("stopped-accepting"));
    // It takes some time to detect the partition.
    let late = [&[ask("ok", 700)], &refused[..]].concat();
    assert_eq!(all(&late, partition()), found("stopped-accepting"));
    let mut once = refused.clone();
    once.insert(3, ask("ok", 1_600));
    let elsewhere = fault("pause", &json!({"nodes": [2]}), 800, 2_000);
    assert_eq!(all(&refused, [partition(), elsewhere].concat()), found("stopped-accepting"));
    let fine = [
        (&once[..], partition()),
        (&refused[..3], partition()),
        (&refused[..], vec![]),
        (&refused[..], fault("partition", &cut, 500, 1_700)),
        (&refused[..], [partition(), fault("kill", &json!({"nodes": [1]}), 400, 600)].concat()),
        (&refused[..], [partition(), fault("slow-disk", &json!({}), 400, 600)].concat()),
        (&refused[..], fault("partition", &json!({"cut": [[0, 1], ["clients", 1]]}), 500, 3_000)),
    ];
    for (at, (lines, faults)) in fine.into_iter().enumerate() {
        assert_eq!(all(lines, faults), VALID, "case {at}");
    }
}

#[test]
fn a_warehouse_that_hangs_is_as_unavailable_as_one_that_refuses() {
    let verdict = |kind, times: &[(u64, u64)], partitions: &[(u64, u64)]| {
        let moved =
            |&(from, to): &(u64, u64)| update("move", "n2", from, [1, 1], json!({})).until(to).ended(kind);
        let cut = |&(from, to): &(u64, u64)| fault("partition", &json!({"cut": [[0, 1]]}), from, to);
        let lines: Vec<Line> = times.iter().map(moved).collect();
        verdict_of(&AVAILABILITY, &history(&lines, partitions.iter().flat_map(cut).collect())).0
    };
    assert_eq!(verdict("info", &[(600, 2_600), (2_610, 4_610)], &[(500, 4_000)]), Verdict::Invalid);
    // Answered after the healing.
    assert_eq!(verdict("ok", &[(600, 4_100)], &[(500, 4_000)]), Verdict::Invalid);
    assert_eq!(verdict("ok", &[(600, 2_000), (2_010, 3_900)], &[(500, 4_000)]), Verdict::Valid, "only slow");
    let twice = [(600, 2_600), (5_600, 7_600)];
    assert_eq!(verdict("info", &twice, &[(500, 2_000)]), Verdict::Unknown);
    assert_eq!(verdict("info", &twice, &[(500, 2_000), (5_500, 7_000)]), Verdict::Invalid);
}

#[test]
fn the_first_warehouse_has_priority_under_its_own_name() {
    let with_priority = |warehouse: &str| {
        let moved = update("move", "north", 10, [5, 1], json!({"north": 1})).at("n1");
        let mut read = read("n2", 950, 5, json!({"north": 1}), &[]);
        read.output["rule"] = json!({"kind": "priority", "warehouse": warehouse});
        check(&LEVELS, &[moved.on("p1"), read.on("p1")])
    };
    assert_eq!(with_priority("north"), VALID);
    assert_eq!(with_priority("south"), found("wrong-rule"));
}

#[test]
fn conflicts_and_availability_are_not_tested_unless_they_had_an_occasion() {
    let lines = [
        update("count", "n1", 20, [7, 2], json!({"n1": 1})),
        Line::new(950, "conflicts", Value::Null, json!({})),
    ];
    for (checker, rules) in [(CONFLICTS, conflicts::RULES), (AVAILABILITY, availability::RULES)] {
        let finding = checked(&checker, &with_final_reads(&lines, Vec::new()));
        assert!(finding.remarks.contains_key(&Remark::LeftOut), "{}", finding.checker);
        let outcome = rule_results(&finding, Some(&rules)).remove(0).outcome;
        assert!(
            matches!(&outcome, RuleOutcome::NotTested { reason } if reason.contains("--faults")),
            "{outcome:?}"
        );
    }
}

#[test]
fn an_update_that_must_not_be_there_is_traced_to_its_request() {
    let count = update("count", "n1", 20, [7, 2], json!({"n1": 1}));
    let explained = |sent: &[Line], counted, name| {
        let shown =
            read("n1", 950, counted, json!({"n1": 1}), &[sibling("n1", 2, counted, &json!({"n1": 1}))]);
        explanation(&LEVELS, &with_final_reads(&with(sent, [shown]), Vec::new()), name)
    };
    let refused = [count.clone().ended("fail")];
    for (found, mark, cited) in [
        (explained(&[], 7, "invented-sibling"), "r2 in siblings was never sent for this SKU", vec![950]),
        (explained(&refused, 7, "invented-sibling"), "r2 in siblings was refused", vec![20, 950]),
        (explained(&[count], 6, "invented-sibling"), "r2 in siblings counted 7, not 6", vec![20, 950]),
        (explained(&[], 7, "unasked-update"), "vector has n1: 1, at most 0 succeeded", vec![950]),
        (explained(&refused, 7, "unasked-update"), "vector has n1: 1, as if refusals counted", vec![20, 950]),
    ] {
        assert_eq!(found, (mark.to_owned(), cited));
    }
}

/// For each rule of the checker, its chances if it is held, or else its status.
#[track_caller]
fn rules(checker: &dyn Checker, lines: &[Line]) -> String {
    let finding = checked(checker, &with_final_reads(lines, Vec::new()));
    let outcomes = outcomes(&finding, CheckerRules::find(RULES, &finding.checker).unwrap());
    let first_words = outcomes.iter().map(|outcome| outcome.split(' ').next().unwrap());
    Vec::from_iter(first_words).join(" ").replace("not", "-")
}

#[test]
fn a_single_update_tests_only_some_rules_of_levels() {
    let first = || json!({"n1": 1});
    let moved = |from| update("move", "n1", from, [10, 1], first());
    let shown = read("n1", 950, 10, first(), &[]);
    assert_eq!(rules(&LEVELS, &[moved(10), shown.clone()]), "1 - - 1 - 1 1 - - -");
    assert_eq!(rules(&LEVELS, &[moved(10), moved(20), shown]), "1 1 - 1 - 1 1 - - -");
    let unseen = read("n2", 950, 0, json!({}), &[]);
    assert_eq!(rules(&LEVELS, &[moved(948), unseen]), "- - - - - 1 1 - - -");
    let concurrent = read("n1", 950, 4, json!({"n1": 2, "n2": 3}), &both());
    let lines = with(&counted_on_both_sides(), [concurrent.clone(), concurrent.at("n2")]);
    assert_eq!(rules(&LEVELS, &lines), "5 - 3 2 1 2 2 4 2 -");
    let second = json!({"n1": 2});
    let successive = [
        update("count", "n1", 10, [7, 1], first()),
        update("count", "n1", 20, [8, 2], second.clone()),
        read("n1", 950, 8, second.clone(), &[sibling("n1", 2, 8, &second)]),
    ];
    assert_eq!(rules(&LEVELS, &successive), "2 - 1 1 - 1 1 1 - 1");
}

#[test]
fn each_pair_of_stock_takes_tests_one_rule_of_conflicts() {
    let reports = |pairs: Value| [report("n1", &pairs), report("n2", &pairs)];
    let mut lines = counted_on_both_sides();
    assert_eq!(rules(&CONFLICTS, &with(&lines, reports(json!([[["n1", 2], ["n2", 2]]])))), "1 -");
    lines.push(update("count", "n1", 60, [5, 6], json!({"n1": 3, "n2": 3})));
    assert_eq!(rules(&CONFLICTS, &with(&lines, reports(json!([])))), "broken 2");
}

#[test]
fn only_a_later_response_of_the_same_warehouse_tests_its_memory() {
    let moved = update("move", "n1", 10, [10, 1], json!({"n1": 1}));
    for (node, from_ms, expected) in [("n1", 20, "1"), ("n1", 12, "-"), ("n2", 20, "-")] {
        let lines = [moved.clone(), read(node, from_ms, 10, json!({"n1": 1}), &[])];
        assert_eq!(rules(&SESSIONS, &lines), expected, "{node} at {from_ms}");
    }
}

#[test]
fn a_partition_that_ran_is_not_suggested() {
    let lines = [update("count", "n1", 200, [7, 2], json!({"n1": 1})), report("n1", &json!([]))];
    let cut_until =
        |to_ms| with_final_reads(&lines, fault("partition", &json!({"cut": [[0, 1]]}), 100, to_ms));
    for (checker, rules, anomaly) in [
        (CONFLICTS, conflicts::RULES, "conflict-missed"),
        (AVAILABILITY, availability::RULES, "stopped-accepting"),
    ] {
        let reason = why_untested(&checked(&checker, &cut_until(500)), &rules, anomaly);
        assert!(reason.contains("partition") && !reason.contains("--faults"), "{reason}");
    }
    let long = checked(&AVAILABILITY, &cut_until(2_000));
    assert_eq!(outcomes(&long, &availability::RULES), ["1 update accepted during long partitions"]);
}
