use ordeal_core::rules::CheckerRules;
use ordeal_core::{Anomaly, Checker, Verdict};
use serde_json::{Value, json};

use super::{ANSWERS, EVENT_STREAM, RULES, TRANSITION_LOG};
use crate::checking::by_hand::{Line, assert_includes, checked, history, outcomes, verdict_of};
use crate::checking::responses::Responses;

/// A history built from operations with their times.
#[derive(Default)]
struct Script(Vec<Line>);

impl Script {
    fn and(mut self, line: Line) -> Self {
        self.0.push(line);
        self
    }

    /// A temperature above the first threshold of m1, answered with this state at this index.
    fn reading(self, request: &str, at: u64, index: u64, state: &str) -> Self {
        let done = json!({ "state": state, "index": index, "term": 1 });
        self.and(on_m1(at, "reading", sent(request), done))
    }

    fn unanswered(self, request: &str, at: u64, kind: &str) -> Self {
        self.and(on_m1(at, "reading", sent(request), Value::Null).ended(kind))
    }

    fn read(self, at: u64, index: u64, state: &str) -> Self {
        self.and(on_m1(at, "read", Value::Null, json!({ "state": state, "index": index })).at("n2"))
    }

    fn page(self, f: &str, node: &str, at: u64, span: (u64, u64), applied: u64, items: Vec<Value>) -> Self {
        let page =
            json!({ "from": span.0, "next": span.1, "applied": applied, "items": Value::Array(items) });
        self.and(Line::new(at, f, Value::Null, page).at(node).until(at + 1))
    }

    fn whole_log(self, node: &str, at: u64, items: Vec<Value>) -> Self {
        let applied = items.last().map_or(0, |last| last["index"].as_u64().unwrap());
        self.page("read-log", node, at, (0, applied + 1), applied, items)
    }

    fn all_events(self, node: &str, at: u64, applied: u64, items: Vec<Value>) -> Self {
        let next = 1 + items.len() as u64;
        self.page("read-events", node, at, (1, next), applied, items)
    }

    #[track_caller]
    fn passes(self, checker: &dyn Checker) {
        self.is(checker, Verdict::Valid);
    }

    #[track_caller]
    fn shows(self, checker: &dyn Checker, anomaly: &str) {
        assert_includes(verdict_of(checker, &history(&self.0, Vec::new())), anomaly);
    }

    /// The first anomaly with this name.
    #[track_caller]
    fn explained(self, checker: &dyn Checker, name: &str) -> Anomaly {
        let finding = checked(checker, &history(&self.0, Vec::new()));
        finding.anomalies.into_iter().find(|anomaly| anomaly.name == name).unwrap()
    }

    /// For each rule of the checker, its chances if it is held, or else its status.
    #[track_caller]
    fn rules(self, checker: &dyn Checker) -> String {
        let finding = checked(checker, &history(&self.0, Vec::new()));
        let outcomes = outcomes(&finding, CheckerRules::find(RULES, &finding.checker).unwrap());
        let first_words = outcomes.iter().map(|outcome| outcome.split(' ').next().unwrap());
        Vec::from_iter(first_words).join(" ").replace("not", "-")
    }

    #[track_caller]
    fn is(self, checker: &dyn Checker, verdict: Verdict) {
        assert_eq!(verdict_of(checker, &history(&self.0, Vec::new())), (verdict, Vec::new()));
    }
}

/// An operation of 1 ms on the machine m1.
fn on_m1(at: u64, f: &str, input: Value, output: Value) -> Line {
    Line::new(at, f, input, output).on("m1").until(at + 1)
}

fn reset(request: &str, at: u64, index: u64) -> Line {
    let done = json!({ "state": "running", "index": index, "term": 1 });
    on_m1(at, "reset", json!({ "request": request, "again": false }), done)
}

fn sent(request: &str) -> Value {
    json!({ "request": request, "sensor": "s1", "kind": "temperature", "value": 90.0, "again": false })
}

/// The reading of [`Script::reading`] as it appears in the log.
fn logged(request: &str, index: u64, before: &str, after: &str) -> Value {
    json!({
        "index": index, "term": 1, "request_id": request, "machine": "m1", "action": "reading", "sensor": "s1",
        "kind": "temperature", "value": 90.0, "before": before, "after": after,
    })
}

fn first() -> Value {
    logged("r1", 3, "running", "alert")
}

fn second() -> Value {
    logged("r2", 5, "alert", "slowed")
}

fn both() -> Vec<Value> {
    vec![first(), second()]
}

/// Two acknowledged readings.
fn two() -> Script {
    Script::default().reading("r1", 0, 3, "alert").reading("r2", 10, 5, "slowed")
}

fn event(number: u64, index: u64, before: &str, after: &str) -> Value {
    json!({ "number": number, "index": index, "term": 1, "machine": "m1", "before": before, "after": after })
}

fn alerted() -> Value {
    event(1, 3, "running", "alert")
}

fn slowed() -> Value {
    event(2, 5, "alert", "slowed")
}

fn both_events() -> Vec<Value> {
    vec![alerted(), slowed()]
}

/// Two readings and the whole log.
fn with_log() -> Script {
    two().whole_log("n1", 50, both())
}

#[test]
fn logs_that_agree_are_valid_even_if_one_lags() {
    two()
        .page("poll-log", "n3", 20, (0, 4), 3, vec![first()])
        .page("poll-log", "n2", 22, (4, 6), 5, vec![second()])
        .page("poll-log", "n2", 24, (9, 9), 5, vec![])
        .whole_log("n1", 50, both())
        .whole_log("n2", 51, both())
        .passes(&TRANSITION_LOG);
}

#[test]
fn a_request_with_an_unknown_outcome_may_be_applied_late_or_never() {
    let late = || logged("r3", 6, "slowed", "shutdown");
    let open = || two().unanswered("r3", 20, "info");
    open().whole_log("n1", 50, both()).passes(&TRANSITION_LOG);
    open()
        .whole_log("n1", 50, both())
        .whole_log("n2", 60, vec![first(), second(), late()])
        .passes(&TRANSITION_LOG);
}

#[test]
fn without_reads_the_verdict_is_not_valid() {
    two().page("poll-log", "n1", 20, (0, 6), 5, both()).is(&TRANSITION_LOG, Verdict::Unknown);
    Script::default().whole_log("n1", 5, vec![]).is(&TRANSITION_LOG, Verdict::Vacuous);
    Script::default().is(&EVENT_STREAM, Verdict::Vacuous);
    Script::default().is(&ANSWERS, Verdict::Vacuous);
    Script::default().and(on_m1(0, "read", Value::Null, json!(7))).is(&ANSWERS, Verdict::Unknown);
}

#[test]
fn a_log_out_of_order_is_found() {
    two()
        .page("read-log", "n1", 50, (0, 6), 5, vec![second(), first()])
        .shows(&TRANSITION_LOG, "log-disorder");
}

#[test]
fn a_fork_is_found_whether_an_entry_differs_or_is_missing() {
    let other = logged("r2", 3, "running", "alert");
    with_log().page("poll-log", "n2", 20, (0, 4), 3, vec![other]).shows(&TRANSITION_LOG, "log-fork");
    with_log().page("poll-log", "n2", 20, (0, 6), 5, vec![second()]).shows(&TRANSITION_LOG, "log-fork");
}

#[test]
fn a_log_that_shrinks_is_found() {
    with_log().page("poll-log", "n1", 60, (0, 4), 3, vec![first()]).shows(&TRANSITION_LOG, "log-shrunk");
}

#[test]
fn a_retry_that_was_applied_twice_is_found() {
    let twice = logged("r2", 6, "slowed", "shutdown");
    two().whole_log("n1", 50, vec![first(), second(), twice]).shows(&TRANSITION_LOG, "applied-twice");
}

#[test]
fn the_log_must_not_contain_requests_that_failed_or_were_never_sent() {
    let foreign = logged("r9", 6, "slowed", "shutdown");
    two()
        .whole_log("n1", 50, vec![first(), second(), foreign.clone()])
        .shows(&TRANSITION_LOG, "invented-transition");
    two()
        .unanswered("r9", 20, "fail")
        .whole_log("n1", 50, vec![first(), second(), foreign])
        .shows(&TRANSITION_LOG, "invented-transition");
    let mut altered = second();
    altered["value"] = json!(91.0);
    two().whole_log("n1", 50, vec![first(), altered]).shows(&TRANSITION_LOG, "invented-transition");
}

#[test]
fn a_response_that_differs_from_the_log_is_found() {
    Script::default()
        .reading("r1", 0, 4, "alert")
        .whole_log("n1", 50, vec![first()])
        .shows(&TRANSITION_LOG, "contradicted-answer");
}

#[test]
fn an_acknowledged_request_that_is_in_no_log_is_lost() {
    two().whole_log("n1", 50, vec![first()]).shows(&TRANSITION_LOG, "lost-transition");
    let stale = || two().whole_log("n2", 50, both());
    stale().whole_log("n1", 20, vec![first()]).shows(&TRANSITION_LOG, "stale-log");
    stale().whole_log("n1", 10, vec![first()]).passes(&TRANSITION_LOG);
}

#[test]
fn entries_that_are_no_longer_kept_are_checked_by_earlier_polls() {
    let trimmed = || two().page("read-log", "n1", 50, (4, 6), 5, vec![second()]);
    trimmed().page("poll-log", "n1", 20, (0, 4), 3, vec![first()]).passes(&TRANSITION_LOG);
    trimmed().page("poll-log", "n1", 20, (0, 4), 3, vec![]).shows(&TRANSITION_LOG, "lost-transition");
    trimmed().is(&TRANSITION_LOG, Verdict::Unknown);
}

#[test]
fn a_transition_that_breaks_the_rules_is_found() {
    let wrong = logged("r2", 5, "alert", "alert");
    Script::default()
        .reading("r1", 0, 3, "alert")
        .reading("r2", 10, 5, "alert")
        .whole_log("n1", 50, vec![first(), wrong])
        .shows(&TRANSITION_LOG, "wrong-transition");
    let unfounded = logged("r1", 3, "alert", "slowed");
    Script::default()
        .reading("r1", 0, 3, "slowed")
        .whole_log("n1", 50, vec![unfounded])
        .shows(&TRANSITION_LOG, "wrong-transition");
}

#[test]
fn final_logs_that_differ_are_found() {
    with_log().whole_log("n2", 50, vec![first()]).shows(&TRANSITION_LOG, "unequal-end");
}

#[test]
fn consumers_that_move_between_nodes_see_every_event_once() {
    with_log()
        .page("poll-events", "n1", 12, (1, 2), 3, vec![alerted()])
        .page("poll-events", "n2", 14, (2, 2), 3, vec![])
        .page("follow-events", "n3", 16, (2, 3), 5, vec![slowed()])
        .all_events("n1", 60, 5, both_events())
        .passes(&EVENT_STREAM);
}

#[test]
fn gaps_in_the_stream_are_found() {
    let events = || with_log().all_events("n1", 60, 5, both_events());
    // Pages without the first event: one begins with the second, one is empty although its `next` is 3.
    events().page("poll-events", "n2", 20, (1, 3), 5, vec![slowed()]).shows(&EVENT_STREAM, "event-gap");
    events().page("poll-events", "n2", 20, (1, 3), 5, vec![]).shows(&EVENT_STREAM, "event-gap");
    // Consecutive numbers, although the log has more changes before, between or after them.
    let renumbered = event(1, 5, "alert", "slowed");
    with_log().all_events("n1", 60, 5, vec![renumbered]).shows(&EVENT_STREAM, "event-gap");
    with_log().all_events("n1", 60, 5, vec![alerted()]).shows(&EVENT_STREAM, "event-gap");
    events().all_events("n2", 61, 5, vec![]).shows(&EVENT_STREAM, "event-gap");
    // The node had not applied the second one yet, so it could not return it.
    with_log().all_events("n1", 60, 4, vec![alerted()]).passes(&EVENT_STREAM);
}

#[test]
fn repeats_disorder_and_forks_in_the_stream_are_found() {
    let page = |items| {
        with_log().all_events("n1", 60, 5, both_events()).page("poll-events", "n2", 20, (2, 3), 5, items)
    };
    page(both_events()).shows(&EVENT_STREAM, "event-repeated");
    page(vec![slowed(), slowed()]).shows(&EVENT_STREAM, "event-repeated");
    let early = event(2, 3, "alert", "slowed");
    with_log().all_events("n1", 60, 5, vec![alerted(), early.clone()]).shows(&EVENT_STREAM, "event-disorder");
    page(vec![early]).shows(&EVENT_STREAM, "event-fork");
}

#[test]
fn events_that_are_not_in_the_log_are_found() {
    let invented = event(3, 6, "slowed", "running");
    let with = |invented| with_log().all_events("n1", 60, 5, [both_events(), vec![invented]].concat());
    with(event(3, 5, "slowed", "running")).shows(&EVENT_STREAM, "event-invented");
    // That part of the log is unknown.
    with(invented).passes(&EVENT_STREAM);
}

#[test]
fn consistent_responses_are_valid() {
    two().read(20, 5, "slowed").and(reset("r3", 30, 7)).read(40, 7, "running").passes(&ANSWERS);
    // During a reset, the machine may be in either state.
    Script::default().read(0, 3, "shutdown").and(reset("r3", 10, 7)).read(10, 7, "running").passes(&ANSWERS);
    Script::default().read(0, 0, "running").passes(&ANSWERS);
}

#[test]
fn two_states_of_one_transition_conflict() {
    two().read(20, 5, "shutdown").shows(&ANSWERS, "conflicting-action");
}

#[test]
fn a_stale_response_is_found() {
    two().read(20, 3, "alert").shows(&ANSWERS, "stale-answer");
    two().reading("r3", 20, 5, "slowed").shows(&ANSWERS, "stale-answer");
    // The two overlap.
    two().read(10, 3, "alert").passes(&ANSWERS);
}

#[test]
fn a_retry_must_return_the_first_response() {
    let answer = |index| json!({ "state": "alert", "index": 3, "term": 1, "again": { "state": "alert", "index": index, "term": 1 } });
    let told = |index| Script::default().and(on_m1(0, "reading", sent("r1"), answer(index)));
    told(3).passes(&ANSWERS);
    told(4).shows(&ANSWERS, "retry-answered-differently");
}

#[test]
fn a_shutdown_is_never_forgotten() {
    let shut = || Script::default().reading("r1", 0, 3, "shutdown");
    shut().read(20, 4, "running").shows(&ANSWERS, "shutdown-forgotten");
    shut().and(reset("r2", 10, 4)).read(20, 4, "running").passes(&ANSWERS);
    let asked = |kind| shut().and(reset("r2", 10, 4).ended(kind));
    asked("info").read(20, 4, "running").passes(&ANSWERS);
    asked("fail").read(20, 4, "running").shows(&ANSWERS, "shutdown-forgotten");
    // A reset before the shutdown does not explain it.
    Script::default()
        .and(reset("r0", 0, 2))
        .reading("r1", 10, 3, "shutdown")
        .read(20, 4, "alert")
        .shows(&ANSWERS, "shutdown-forgotten");
}

#[test]
fn a_wrong_state_is_shown_with_the_expected_one() {
    let input = json!({"kind": "vibration", "value": 11.0});
    let reading = Line::new(0, "reading", input, json!({"state": "alert"})).on("m1");
    let found = super::linearizable().check(&history(&[reading], Vec::new())).anomalies;
    assert_eq!(found[0].mark.as_deref(), Some("the state was running, so shutdown was due"));
}

#[test]
fn a_refused_reset_that_ends_a_shutdown_is_cited() {
    let found = Script::default()
        .reading("r1", 0, 3, "shutdown")
        .and(reset("r2", 10, 4).ended("fail"))
        .read(20, 4, "running")
        .explained(&ANSWERS, "shutdown-forgotten");
    assert!(
        found.message.ends_with("every reset since was refused.") && found.events.contains(&2),
        "{found:?}"
    );
}

#[test]
fn transitions_that_differ_only_in_their_terms_are_told_apart() {
    let mut later = first();
    later["term"] = json!(2);
    let script = || with_log().page("poll-log", "n2", 20, (0, 4), 3, vec![later.clone()]);
    assert_eq!(
        script().explained(&TRANSITION_LOG, "log-fork").mark.as_deref(),
        Some("index 3: r1 with term 1, not 2")
    );
    let contradicted = script().explained(&TRANSITION_LOG, "contradicted-answer");
    assert_eq!(contradicted.mark.as_deref(), Some("r1: term 1, not 2 as in the log"));
}

#[test]
fn final_logs_of_equal_length_that_differ_break_the_rule_on_the_end() {
    let swapped = vec![logged("r2", 3, "running", "alert"), logged("r1", 5, "alert", "slowed")];
    let rules = with_log().whole_log("n2", 60, swapped).rules(&TRANSITION_LOG);
    assert_eq!(rules, "broken - - - - - - - - broken");
}

#[test]
fn the_log_tests_its_rules_only_with_later_reads_and_other_nodes() {
    let everywhere = with_log().whole_log("n2", 60, both()).whole_log("n2", 70, both());
    assert_eq!(everywhere.rules(&TRANSITION_LOG), "2 2 2 2 2 2 3 1 3 2");
    // One node is read, while the only request is still running.
    let concurrent = Script::default().reading("r1", 0, 3, "alert").whole_log("n1", 0, vec![first()]);
    assert_eq!(concurrent.rules(&TRANSITION_LOG), "- - 1 1 1 1 1 - - -");
}

#[test]
fn the_stream_tests_its_rules_only_with_the_log_and_other_nodes() {
    let on_n1 = with_log().all_events("n1", 60, 5, both_events());
    assert_eq!(on_n1.all_events("n2", 70, 5, both_events()).rules(&EVENT_STREAM), "2 2 2 2 2");
    assert_eq!(two().all_events("n1", 60, 3, vec![alerted()]).rules(&EVENT_STREAM), "- 1 - - -");
}

#[test]
fn a_response_tests_a_rule_only_after_another() {
    let shut = || Script::default().reading("r1", 0, 3, "shutdown");
    assert_eq!(shut().rules(&ANSWERS), "- - - -");
    assert_eq!(shut().read(20, 3, "shutdown").rules(&ANSWERS), "1 - 1 1");
    assert_eq!(shut().and(reset("r2", 10, 4)).rules(&ANSWERS), "- - 1 -");
    let done = json!({ "state": "alert", "index": 3, "term": 1 });
    let mut twice = done.clone();
    twice["again"] = done;
    assert_eq!(Script::default().and(on_m1(0, "reading", sent("r1"), twice)).rules(&ANSWERS), "- 1 - -");
}

#[test]
fn a_log_is_only_said_to_be_lacking_if_it_was_asked_for() {
    let polled = || two().page("poll-log", "n1", 20, (0, 6), 5, both());
    let refused = Line::new(50, "read-log", Value::Null, Value::Null).refused(404);
    for (script, is_advised) in [(polled(), false), (polled().and(refused), true)] {
        let summary = checked(&TRANSITION_LOG, &history(&script.0, Vec::new())).summary;
        assert_eq!(summary.contains("pattern=false"), is_advised, "{summary}");
    }
}

#[test]
fn an_immediate_retry_that_differs_is_also_a_contradiction() {
    let responses = Responses {
        constants: super::constants,
        has_contract: true,
        retried: crate::checking::attempts::Requests::Of(&[]),
    };
    let answer = |index| json!({ "state": "alert", "index": 3, "term": 1, "again": { "state": "alert", "index": index, "term": 1 } });
    let told = |index| history(&[on_m1(0, "reading", sent("r1"), answer(index))], Vec::new());
    assert_eq!(verdict_of(&responses, &told(3)).0, Verdict::Valid);
    assert_includes(verdict_of(&responses, &told(4)), "contradictory-responses");
}

#[test]
fn readings_must_be_served_without_a_minority() {
    use crate::use_cases::parts::serving::tests::{at_others, checker, without_n3};
    let lines = at_others("reading", "m1", &Value::Null, &(1_000..5_000));
    assert_includes(
        verdict_of(&*checker(&crate::use_cases::iot::Iot), &without_n3(&lines)),
        "stopped-serving",
    );
}
