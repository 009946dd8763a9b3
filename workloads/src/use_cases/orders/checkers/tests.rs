//! Small hand-written histories: valid ones, and one for every anomaly.

use ordeal_core::rules::{CheckerRules, rule_results};
use ordeal_core::{Checker, History, Verdict};
use serde_json::{Value, json};

use super::shop::in_order;
use super::*;
use crate::checking::by_hand::{
    self, CheckResult, Line, VALID, assert_includes, explanation, found, phase, verdict_of,
};
use crate::use_cases::orders::{Event, What};

mod correct_node;
mod permitted;

const WINDOW_MS: u64 = 100;

/// The final reads begin after 9000 ms.
fn history(lines: &[Line]) -> History {
    by_hand::history(lines, vec![phase(9_000, "final-reads")])
}

fn check(checker: &impl Checker, lines: &[Line]) -> CheckResult {
    verdict_of(checker, &history(lines))
}

fn sequences(lines: &[Line]) -> CheckResult {
    check(&sequences_checker(2, u64::MAX), lines)
}

fn delays(lines: &[Line]) -> CheckResult {
    check(&delays_checker(2, u64::MAX), lines)
}

fn stock(id: &str, source: &str, timestamp: u64, delta: i64) -> Event {
    let what = What::Stock { sku: "p1".to_owned(), delta };
    Event { id: id.to_owned(), source: source.to_owned(), timestamp, depends_on: Vec::new(), what }
}

fn promotion() -> Event {
    let what = What::Promotion { sku: "p1".to_owned(), percent: 50, from: 1_000, until: 1_020 };
    Event { what, ..stock("m1", "s1", 1_010, 0) }
}

fn order(id: &str, timestamp: u64, quantity: u64, depends_on: &[&str]) -> Event {
    let what = What::Order { sku: "p1".to_owned(), quantity, price: 10 };
    let depends_on = depends_on.iter().map(|id| (*id).to_owned()).collect();
    Event { what, depends_on, ..stock(id, "s2", timestamp, 0) }
}

/// An event that is sent at this time, with the status and the watermark in the response.
fn send(from: u64, event: &Event, status: &str, watermark: u64) -> Line {
    let answer = json!({"id": event.id, "status": status, "watermark": watermark});
    Line::new(from, "send", json!(event), answer).on("p1")
}

fn outcome(status: &str, price: Option<u64>, promotion: Option<&str>, reason: Option<&str>) -> Value {
    json!({"status": status, "price": price, "promotion": promotion, "reason": reason})
}

/// Five events with their outcomes, in the correct order.
fn story() -> Vec<(Event, Value)> {
    vec![
        (stock("k1", "s1", 1_000, 5), outcome("applied", None, None, None)),
        (promotion(), outcome("applied", None, None, None)),
        // Its timestamp is before that of the promotion it depends on.
        (order("o1", 1_005, 2, &["m1"]), outcome("confirmed", Some(10), Some("m1"), None)),
        (order("o2", 1_020, 1, &[]), outcome("confirmed", Some(10), None, None)),
        (order("o3", 1_030, 9, &[]), outcome("rejected", None, None, Some("sold-out"))),
    ]
}

fn steps(story: &[(Event, Value)]) -> Value {
    let step = |(position, (event, outcome)): (usize, &(Event, Value))| json!({"position": position, "event": event, "outcome": outcome});
    json!(story.iter().enumerate().map(step).collect::<Vec<_>>())
}

fn sequence(node: &str, from: u64, story: &[(Event, Value)]) -> Line {
    let steps = json!({"node": node, "events": steps(story)});
    Line::new(from, "sequence", Value::Null, steps).at(node)
}

/// A poll of n2 from position 1 on, which returns this step.
fn processed(step: &Value) -> Line {
    Line::new(420, "processed", json!(1), json!({"node": "n2", "events": [step]})).at("n2")
}

fn status(node: &str, from: u64, watermark: u64, buffered: u64) -> Line {
    let status = json!({"node": node, "watermark": watermark, "buffered": buffered, "capacity": 9,
        "window_ms": WINDOW_MS, "idle_ms": 50});
    Line::new(from, "status", Value::Null, status).at(node)
}

fn read_order(from: u64, id: &str, of: Value, position: Option<u64>) -> Line {
    let mut answer = of;
    answer["order"] = json!(id);
    answer["position"] = json!(position);
    Line::new(from, "order", json!(id), answer).on("p1").at("n2")
}

fn read_stock(from: u64, level: i64, processed: u64) -> Line {
    let answer = json!({"sku": "p1", "level": level, "processed": processed});
    Line::new(from, "stock", Value::Null, answer).on("p1").at("n2")
}

fn buffered(from: u64, id: &str) -> Line {
    read_order(from, id, outcome("buffered", None, None, None), None)
}

/// All events of the story, sent out of order within the window; a retry of the first one; and another event that is
/// too late.
fn sent() -> Vec<Line> {
    let story = story();
    let mut lines: Vec<Line> = [3, 2, 0, 4, 1]
        .iter()
        .zip(0..)
        .map(|(event, n)| send(100 + 10 * n, &story[*event].0, "accepted", 0))
        .collect();
    lines.push(send(130, &story[0].0, "accepted", 0));
    lines.push(send(200, &stock("k9", "s1", 900, 1), "late", 910));
    lines.push(status("n1", 160, 910, 5));
    lines
}

/// The final reads of both nodes.
fn ends(story: &[(Event, Value)]) -> Vec<Line> {
    vec![
        status("n1", 9_010, 0, 0),
        status("n2", 9_010, 0, 0),
        sequence("n1", 9_020, story),
        sequence("n2", 9_020, &story[..story.len().min(5)]),
    ]
}

fn whole(more: Vec<Line>) -> Vec<Line> {
    [sent(), ends(&story()), more].concat()
}

/// The whole run, with this final sequence.
fn with(story: &[(Event, Value)]) -> Vec<Line> {
    [sent(), ends(story)].concat()
}

#[test]
fn correct_runs_are_valid_and_missing_reads_are_not() {
    let read = vec![
        buffered(115, "o1"),
        read_order(400, "o1", story()[2].1.clone(), Some(2)),
        read_stock(410, 3, 3),
        processed(&steps(&story())[1]),
    ];
    let lines = whole(read);
    assert_eq!(sequences(&lines), VALID);
    assert_eq!(check(&promises_checker(true), &lines), VALID);
    assert_eq!(check(&OUTCOMES, &lines), VALID);
    assert_eq!(delays(&lines), VALID);
    assert_eq!(sequences(&with(&[])).0, Verdict::Invalid, "no accepted event was processed");
    assert_eq!(sequences(&ends(&[])).0, Verdict::Vacuous);
    assert_eq!(check(&promises_checker(true), &ends(&[])).0, Verdict::Vacuous);
    assert_eq!(check(&OUTCOMES, &ends(&[])).0, Verdict::Vacuous);
    assert_eq!(delays(&ends(&[])).0, Verdict::Vacuous);
    let nobody = sent();
    assert_eq!(sequences(&nobody).0, Verdict::Unknown);
    assert_eq!(check(&OUTCOMES, &nobody).0, Verdict::Unknown);
    assert_eq!(delays(&nobody).0, Verdict::Unknown);
    let not_late: Vec<Line> = lines.into_iter().filter(|line| line.output["status"] != "late").collect();
    assert_eq!(check(&promises_checker(true), &not_late).0, Verdict::Vacuous, "no event was late");
}

#[test]
fn wrong_sequences_are_found() {
    let all = story();
    let step = |n: usize| all[n].clone();
    let in_another_order = [step(0), step(2), step(1), step(3), step(4)];
    assert_eq!(sequences(&with(&in_another_order)), found("out-of-order"));
    let twice = [all.clone(), vec![step(4)]].concat();
    assert_eq!(sequences(&with(&twice)), found("processed-twice"));
    assert_eq!(sequences(&with(&all[..4])), found("accepted-not-processed"));
    let strange = |event: Event| {
        let strange = [all.clone(), vec![(event, outcome("applied", None, None, None))]].concat();
        with(&strange)
    };
    assert_eq!(sequences(&strange(stock("k7", "s1", 1_040, 1))), found("unknown-event"));
    let of = |line: Line, event: Event| [vec![line], strange(event)].concat();
    let k7 = stock("k7", "s1", 1_040, 1);
    assert_eq!(
        sequences(&of(send(150, &k7, "", 0).ended("fail"), k7.clone())),
        found("refused-yet-processed")
    );
    assert_eq!(sequences(&of(send(150, &k7, "", 0).ended("info"), k7.clone())), VALID);
    assert_eq!(sequences(&of(send(150, &k7, "late", 1_050), k7.clone())), found("late-yet-processed"));
    let otherwise = stock("k7", "s1", 1_040, 2);
    assert_includes(sequences(&of(send(150, &k7, "accepted", 0), otherwise)), "unknown-event");
    let mut differ = with(&all);
    let other =
        [all[..4].to_vec(), vec![(all[4].0.clone(), outcome("confirmed", Some(90), None, None))]].concat();
    differ.retain(|line| line.node != "n2" || line.f != "sequence");
    differ.push(sequence("n2", 9_020, &other));
    assert_eq!(sequences(&differ), found("sequences-differ"));
    let mut gap = with(&all);
    for line in gap.iter_mut().filter(|line| line.f == "sequence") {
        line.output["events"][4]["position"] = json!(5);
    }
    assert_eq!(sequences(&gap), found("sequence-gap"));
    let changed = processed(&json!({"position": 1, "event": all[3].0, "outcome": all[3].1}));
    assert_eq!(sequences(&whole(vec![changed])), found("sequence-changed"));
}

#[test]
fn broken_promises_are_found() {
    let k1 = story()[0].0.clone();
    let k8 = stock("k8", "s1", 950, 1);
    // A single source advances further, which does not advance event time. In the last case, a second one follows.
    let ahead = |from| send(from, &stock("k5", "s3", 5_000, 1), "accepted", 0);
    let follows = send(160, &stock("k6", "s4", 2_000, 1), "accepted", 0);
    let cases = [
        (vec![send(300, &k1, "late", 1_000)], "answered-otherwise"),
        (vec![send(300, &k8, "late", 940)], "late-without-reason"),
        (vec![send(300, &k8, "accepted", 950)], "accepted-too-late"),
        (vec![ahead(150), send(200, &k8, "late", 3_000)], "watermark-too-high"),
        (vec![ahead(150), status("n1", 200, 3_000, 0)], "watermark-too-high"),
        (vec![ahead(150), follows, send(300, &k8, "accepted", 0)], "accepted-too-late"),
    ];
    for (more, name) in cases {
        assert_eq!(check(&promises_checker(true), &whole(more)), found(name), "{name}");
    }
    let mut foreign = send(300, &k8, "accepted", 0);
    foreign.output["id"] = json!("k1");
    assert_eq!(check(&promises_checker(true), &whole(vec![foreign])), found("answered-otherwise"));
}

#[test]
fn event_time_only_advances_with_real_time_while_no_event_is_accepted() {
    let after_quiet = |watermark| whole(vec![send(600, &stock("k8", "s1", 950, 1), "late", watermark)]);
    // The agreed time is 1010 at 145 ms. The last event was accepted at 140 ms or later, so at most 465 ms may have
    // passed.
    assert_eq!(check(&promises_checker(true), &after_quiet(1_010 + 450 - 100)), VALID);
    assert_eq!(check(&promises_checker(true), &after_quiet(1_010 + 480 - 100)), found("watermark-too-high"));
    let mut busy = after_quiet(1_010 + 450 - 100);
    for n in 0..9 {
        busy.push(send(150 + 50 * n, &stock(&format!("a{n}"), "s1", 1_015, 1), "accepted", 0));
    }
    assert_eq!(check(&promises_checker(true), &busy), found("watermark-too-high"));
}

#[test]
fn wrong_outcomes_are_found() {
    let all = story();
    let but = |place: usize, outcome: Value| {
        let mut story = all.clone();
        story[place].1 = outcome;
        story
    };
    let cases = [
        (but(3, outcome("confirmed", Some(5), Some("m1"), None)), "wrong-price"),
        (but(4, outcome("confirmed", Some(90), None, None)), "oversold"),
        (but(2, outcome("rejected", None, None, Some("missing-dependency"))), "wrong-outcome"),
    ];
    for (story, name) in cases {
        assert_includes(check(&OUTCOMES, &with(&story)), name);
    }
    let confirmed = all[2].1.clone();
    let nothing = outcome("none", None, None, None);
    let cases = [
        (vec![read_order(400, "o1", all[3].1.clone(), Some(3))], "read-otherwise"),
        (vec![read_order(400, "o1", outcome("confirmed", Some(20), None, None), Some(2))], "read-otherwise"),
        (vec![read_stock(400, 5, 3)], "wrong-level"),
        (vec![read_stock(400, 2, 7)], "wrong-level"),
        (vec![read_stock(400, -1, 3)], "negative-stock"),
        (vec![read_stock(400, 3, 3), read_stock(410, 5, 1)], "went-back"),
        (vec![read_order(400, "o1", confirmed, Some(2)), read_stock(410, 5, 2)], "went-back"),
        (vec![read_stock(400, 2, 4), buffered(410, "o2")], "went-back"),
        (vec![read_order(400, "o2", nothing, None)], "went-back"),
    ];
    for (more, name) in cases {
        assert_eq!(check(&OUTCOMES, &whole(more)), found(name), "{name}");
    }
}

#[test]
fn explanations_name_what_differs_and_cite_refusals() {
    let all = story();
    let explained = |checker: &dyn Checker, more, name| explanation(checker, &history(&whole(more)), name);
    let changed = processed(&json!({"position": 1, "event": all[1].0, "outcome": all[4].1}));
    let (mark, _) = explained(&sequences_checker(2, u64::MAX), vec![changed], "sequence-changed");
    assert_eq!(mark, "m1 applied, not m1 rejected as sold-out");
    let (mark, _) = explained(&OUTCOMES, vec![read_stock(400, 2, 7)], "wrong-level");
    assert_eq!(mark, "processed 7, but 5 in the end");
    for (order, mark) in [
        ([0, 2, 3, 1, 4], "o1 did not wait for m1 in its `depends_on`"),
        ([0, 1, 2, 4, 3], "o3 with timestamp 1030 before o2 with 1020"),
    ] {
        let lines = with(&order.map(|place: usize| all[place].clone()));
        assert_eq!(explanation(&sequences_checker(2, u64::MAX), &history(&lines), "out-of-order").0, mark);
    }
    let refused = send(300, &order("o9", 1_040, 1, &[]), "", 0).ended("fail");
    for (more, mark, cited) in [
        (vec![refused, buffered(400, "o9")], r#"status "buffered", but it had been refused"#, vec![300, 400]),
        (vec![buffered(400, "o9")], r#"status "buffered", but nobody had sent it"#, vec![400]),
    ] {
        assert_eq!(explained(&OUTCOMES, more, "read-otherwise"), (mark.to_owned(), cited));
    }
}

#[test]
fn overdue_orders_are_found_by_event_time() {
    let later = |from| {
        let further = |id, source| stock(id, source, 1_120, 1);
        vec![send(from, &further("k5", "s1"), "accepted", 0), send(from, &further("k6", "s3"), "accepted", 0)]
    };
    let seen = || read_order(500, "o1", story()[2].1.clone(), Some(2));
    let lines = |at, id| whole([later(300), vec![buffered(at, id), seen()]].concat());
    assert_eq!(delays(&lines(310, "o2")), found("overdue"));
    assert_eq!(delays(&lines(302, "o2")), VALID, "the later events were not acknowledged yet");
    assert_eq!(delays(&lines(310, "o1")), VALID, "o1 may wait for two windows");
    assert_eq!(delays(&lines(310, "o3")), VALID);
    assert_eq!(delays(&whole(vec![seen(), status("n1", 9_100, 1_100, 1)])), found("buffer-not-drained"));
}

#[test]
fn events_are_ordered_by_timestamp_and_wait_for_dependencies() {
    let after = |id: &str, at, on: &str| Event { depends_on: vec![on.to_owned()], ..stock(id, "s1", at, 1) };
    let ids = |events: &[Event]| {
        let all: Vec<&Event> = events.iter().collect();
        in_order(&all, WINDOW_MS).into_iter().map(|at| &*events[at].id).collect::<Vec<_>>().join(" ")
    };
    let ties =
        [stock("b", "s2", 10, 1), stock("a", "s2", 10, 1), stock("z", "s1", 10, 1), stock("c", "s3", 9, 1)];
    assert_eq!(ids(&ties), "c z a b");
    let chain = [after("a", 10, "b"), after("b", 20, "c"), stock("c", "s2", 30, 1), stock("d", "s1", 40, 1)];
    assert_eq!(ids(&chain), "c b a d");
    let orphan = [after("a", 10, "never"), stock("b", "s1", 109, 1), stock("c", "s1", 110, 1)];
    assert_eq!(ids(&orphan), "b a c");
}

#[test]
fn a_window_that_outlasts_the_run_leaves_only_the_last_events_untested() {
    let with_long_window = |mut lines: Vec<Line>| {
        for line in lines.iter_mut().filter(|line| line.f == "status") {
            line.output["window_ms"] = json!(10_000);
            line.output["buffered"] = json!(1);
        }
        lines
    };
    let mut story = story()[..4].to_vec();
    let waiting = with_long_window(with(&story));
    assert_eq!(check(&sequences_checker(2, 1_000), &waiting), VALID);
    // An event that was seen processed keeps the finding from being vacuous.
    let seen = [waiting, vec![processed(&steps(&story)[1])]].concat();
    let results = rule_results(&delays_checker(2, 1_000).check(&history(&seen)), Some(&delays::RULES));
    assert!(json!(results).to_string().contains("window-ms=10000"), "{results:?}");

    let later = stock("k7", "s1", 11_031, 1);
    story.push((later.clone(), outcome("applied", None, None, None)));
    let skipped = with_long_window([with(&story), vec![send(300, &later, "accepted", 0)]].concat());
    assert_eq!(check(&sequences_checker(2, 1_000), &skipped), found("accepted-not-processed"));
}

const UNTESTED: &str = "not tested";

fn evidence(checker: &dyn Checker, rules: &CheckerRules, lines: &[Line]) -> Vec<String> {
    by_hand::outcomes(&checker.check(&history(lines)), rules)
}

#[test]
fn events_count_if_they_could_have_shown_a_flaw() {
    let of_sequences =
        |nodes, lines: &[Line]| evidence(&sequences_checker(nodes, u64::MAX), &sequences::RULES, lines);
    let of_promises = |lines: &[Line]| evidence(&promises_checker(false), &promises::RULES, lines);
    let lines = whole(vec![processed(&steps(&story())[1])]);
    let all = "5 processed events";
    assert_eq!(
        of_sequences(2, &lines),
        [
            "3 events that arrived out of order",
            "1 earlier read of processed events",
            "5 accepted events",
            "1 retried event",
            "1 refused or late event",
            all,
            all,
            "5 events read at a second node"
        ]
    );
    assert_eq!(
        of_promises(&lines)[..3],
        ["1 repeated response", "5 events after the watermark", "1 late event"]
    );
    let mut plain = whole(Vec::new());
    plain.remove(5);
    plain.retain(|line| line.node == "n1");
    assert_eq!(of_promises(&plain)[0], UNTESTED);
    let alone = of_sequences(1, &plain);
    assert_eq!((&*alone[1], &*alone[3], alone.len()), (UNTESTED, UNTESTED, 7));
}

#[test]
fn reads_count_if_they_could_have_shown_a_flaw() {
    let of_outcomes = |lines: Vec<Line>| evidence(&OUTCOMES, &outcomes::RULES, &lines);
    let of_delays = |more| evidence(&delays_checker(2, u64::MAX), &delays::RULES, &whole(more));
    let seen = || read_order(400, "o2", story()[3].1.clone(), Some(3));
    assert_eq!(
        of_outcomes(whole(vec![seen(), read_stock(410, 2, 4)])),
        [
            "2 confirmed orders",
            "1 order with too little stock",
            "5 processed events",
            "1 read of stock",
            "1 read of an order",
            "1 later read",
            "2 reads"
        ]
    );
    assert_eq!(of_outcomes(whole(vec![seen(), read_stock(402, 2, 4)]))[5], UNTESTED);
    assert_eq!(of_delays(vec![seen()]), [UNTESTED, UNTESTED, "2 nodes"]);
    let further = |id, source| send(300, &stock(id, source, 1_120, 1), "accepted", 0);
    assert_eq!(
        of_delays(vec![further("k5", "s1"), further("k6", "s3"), status("n1", 310, 0, 9), seen()]),
        ["1 read of an order that was due", "1 response of a full buffer", "2 nodes"]
    );
}

#[test]
fn no_rule_of_outcomes_is_held_beside_an_order_that_was_oversold() {
    let mut story = story();
    story[4].1 = outcome("confirmed", Some(90), None, None);
    let found = evidence(&OUTCOMES, &outcomes::RULES, &with(&story));
    assert_eq!(found[..3], [UNTESTED, "broken × 1", UNTESTED]);
}

#[test]
fn only_a_response_shows_that_there_is_no_buffer() {
    let summary = |lines: &[Line]| promises_checker(true).check(&history(lines)).summary;
    assert!(summary(&[]).starts_with("the run ended before `GET /status` was sent"));
    assert!(summary(&[status("n1", 0, 0, 0).refused(404)]).contains("pattern=false"));
}

#[test]
fn a_buffer_that_always_looks_empty_needs_no_longer_run() {
    let mut lines = whole(vec![processed(&steps(&story())[1])]);
    lines.retain(|line| line.output["buffered"] != 5);
    let finding = delays_checker(2, u64::MAX).check(&history(&lines));
    assert_eq!(finding.verdict, Verdict::Vacuous);
    assert!(finding.summary.ends_with("no `GET /status` showed an event in the buffer"), "{finding:?}");
}
