use ordeal_core::{Checker, Event, EventKind, Finding, History, Key, Process, Verdict};
use serde_json::{Value, json};

use super::{ANSWERS, EVENT_STREAM, TRANSITION_LOG};
use crate::by_hand::checked;

/// A history built from operations with their times.
#[derive(Default)]
struct Script(Vec<Event>);

impl Script {
    fn op(
        mut self,
        f: &'static str,
        machine: &str,
        node: &str,
        at: (u64, u64),
        input: Value,
        end: (EventKind, Value),
    ) -> Self {
        let process = Process::Client(self.0.len() as u64);
        let key = (!machine.is_empty()).then(|| Key::Text(machine.to_owned()));
        let event = |time_ms: u64, kind, value| Event {
            index: 0,
            time: time_ms * 1_000_000,
            process: process.clone(),
            kind,
            f: f.into(),
            value,
            key: key.clone(),
            node: Some(node.to_owned().into()),
            error: None,
        };
        self.0.push(event(at.0, EventKind::Invoke, input));
        self.0.push(event(at.1, end.0, end.1));
        self
    }

    /// A temperature above the first threshold of m1, answered with this state at this index.
    fn reading(self, request: &str, at: u64, index: u64, state: &str) -> Self {
        let done = json!({ "state": state, "index": index, "term": 1 });
        self.op("reading", "m1", "n1", (at, at + 1), sent(request), (EventKind::Ok, done))
    }

    fn unanswered(self, request: &str, at: u64, kind: EventKind) -> Self {
        self.op("reading", "m1", "n1", (at, at + 1), sent(request), (kind, Value::Null))
    }

    fn reset(self, request: &str, at: u64, index: u64) -> Self {
        let done = json!({ "state": "running", "index": index, "term": 1 });
        let input = json!({ "request": request, "again": false });
        self.op("reset", "m1", "n1", (at, at + 1), input, (EventKind::Ok, done))
    }

    fn read(self, at: u64, index: u64, state: &str) -> Self {
        let answer = (EventKind::Ok, json!({ "state": state, "index": index }));
        self.op("read", "m1", "n2", (at, at + 1), Value::Null, answer)
    }

    fn page(
        self,
        f: &'static str,
        node: &str,
        at: u64,
        span: (u64, u64),
        applied: u64,
        items: Vec<Value>,
    ) -> Self {
        let answer =
            json!({ "from": span.0, "next": span.1, "applied": applied, "items": Value::Array(items) });
        self.op(f, "", node, (at, at + 1), Value::Null, (EventKind::Ok, answer))
    }

    fn whole_log(self, node: &str, at: u64, items: Vec<Value>) -> Self {
        let applied = items.last().map_or(0, |last| last["index"].as_u64().unwrap());
        self.page("read-log", node, at, (0, applied + 1), applied, items)
    }

    fn all_events(self, node: &str, at: u64, applied: u64, items: Vec<Value>) -> Self {
        let next = 1 + items.len() as u64;
        self.page("read-events", node, at, (1, next), applied, items)
    }

    fn checked(mut self, checker: &dyn Checker) -> Finding {
        self.0.sort_by_key(|event| event.time);
        for (index, event) in (0..).zip(&mut self.0) {
            event.index = index;
        }
        checked(checker, &History { events: self.0, truncated: None })
    }

    #[track_caller]
    fn passes(self, checker: &dyn Checker) {
        let finding = self.checked(checker);
        assert_eq!(finding.verdict, Verdict::Valid, "{finding:#?}");
    }

    #[track_caller]
    fn shows(self, checker: &dyn Checker, anomaly: &str) {
        let finding = self.checked(checker);
        assert_eq!(finding.verdict, Verdict::Invalid, "{finding:#?}");
        assert!(finding.anomalies.iter().any(|a| a.name == anomaly && !a.events.is_empty()), "{finding:#?}");
    }

    #[track_caller]
    fn is(self, checker: &dyn Checker, verdict: Verdict) {
        let finding = self.checked(checker);
        assert_eq!(finding.verdict, verdict, "{finding:#?}");
    }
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

/// Two acknowledged readings.
fn two() -> Script {
    Script::default().reading("r1", 0, 3, "alert").reading("r2", 10, 5, "slowed")
}

fn event(number: u64, index: u64, before: &str, after: &str) -> Value {
    json!({ "number": number, "index": index, "term": 1, "machine": "m1", "before": before, "after": after })
}

fn both_events() -> Vec<Value> {
    vec![event(1, 3, "running", "alert"), event(2, 5, "alert", "slowed")]
}

/// Two readings and the whole log.
fn with_log() -> Script {
    two().whole_log("n1", 50, vec![first(), second()])
}

#[test]
fn logs_that_agree_are_valid_even_if_one_lags() {
    two()
        .page("poll-log", "n3", 20, (0, 4), 3, vec![first()])
        .page("poll-log", "n2", 22, (4, 6), 5, vec![second()])
        .page("poll-log", "n2", 24, (9, 9), 5, vec![])
        .whole_log("n1", 50, vec![first(), second()])
        .whole_log("n2", 51, vec![first(), second()])
        .passes(&TRANSITION_LOG);
}

#[test]
fn a_request_with_an_unknown_outcome_may_be_applied_late_or_never() {
    let late = || logged("r3", 6, "slowed", "shutdown");
    let open = || two().unanswered("r3", 20, EventKind::Info);
    open().whole_log("n1", 50, vec![first(), second()]).passes(&TRANSITION_LOG);
    open()
        .whole_log("n1", 50, vec![first(), second()])
        .whole_log("n2", 60, vec![first(), second(), late()])
        .passes(&TRANSITION_LOG);
}

#[test]
fn without_reads_the_verdict_is_not_valid() {
    two()
        .page("poll-log", "n1", 20, (0, 6), 5, vec![first(), second()])
        .is(&TRANSITION_LOG, Verdict::Unknown);
    Script::default().whole_log("n1", 5, vec![]).is(&TRANSITION_LOG, Verdict::Vacuous);
    Script::default().is(&EVENT_STREAM, Verdict::Vacuous);
    Script::default().is(&ANSWERS, Verdict::Vacuous);
    Script::default()
        .op("read", "m1", "n1", (0, 1), Value::Null, (EventKind::Ok, json!(7)))
        .is(&ANSWERS, Verdict::Unknown);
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
        .unanswered("r9", 20, EventKind::Fail)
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
    let stale = || two().whole_log("n2", 50, vec![first(), second()]);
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
    two()
        .whole_log("n1", 50, vec![first(), second()])
        .whole_log("n2", 50, vec![first()])
        .shows(&TRANSITION_LOG, "unequal-end");
}

#[test]
fn consumers_that_move_between_nodes_see_every_event_once() {
    with_log()
        .page("poll-events", "n1", 12, (1, 2), 3, vec![event(1, 3, "running", "alert")])
        .page("poll-events", "n2", 14, (2, 2), 3, vec![])
        .page("follow-events", "n3", 16, (2, 3), 5, vec![event(2, 5, "alert", "slowed")])
        .all_events("n1", 60, 5, both_events())
        .passes(&EVENT_STREAM);
}

#[test]
fn gaps_in_the_stream_are_found() {
    let events = || with_log().all_events("n1", 60, 5, both_events());
    // Pages without the first event: one begins with the second, one is empty although its `next` is 3.
    let second = || event(2, 5, "alert", "slowed");
    events().page("poll-events", "n2", 20, (1, 3), 5, vec![second()]).shows(&EVENT_STREAM, "event-gap");
    events().page("poll-events", "n2", 20, (1, 3), 5, vec![]).shows(&EVENT_STREAM, "event-gap");
    // Consecutive numbers, although the log has more changes before, between or after them.
    let renumbered = event(1, 5, "alert", "slowed");
    with_log().all_events("n1", 60, 5, vec![renumbered]).shows(&EVENT_STREAM, "event-gap");
    with_log()
        .all_events("n1", 60, 5, vec![event(1, 3, "running", "alert")])
        .shows(&EVENT_STREAM, "event-gap");
    events().all_events("n2", 61, 5, vec![]).shows(&EVENT_STREAM, "event-gap");
    // The node had not applied the second one yet, so it could not return it.
    with_log().all_events("n1", 60, 4, vec![event(1, 3, "running", "alert")]).passes(&EVENT_STREAM);
}

#[test]
fn repeats_disorder_and_forks_in_the_stream_are_found() {
    let page = |items| {
        with_log().all_events("n1", 60, 5, both_events()).page("poll-events", "n2", 20, (2, 3), 5, items)
    };
    let [one, two] = [both_events().remove(0), both_events().remove(1)];
    page(vec![one.clone(), two.clone()]).shows(&EVENT_STREAM, "event-repeated");
    page(vec![two.clone(), two]).shows(&EVENT_STREAM, "event-repeated");
    let early = event(2, 3, "alert", "slowed");
    with_log().all_events("n1", 60, 5, vec![one, early.clone()]).shows(&EVENT_STREAM, "event-disorder");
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
    two().read(20, 5, "slowed").reset("r3", 30, 7).read(40, 7, "running").passes(&ANSWERS);
    // During a reset, the machine may be in either state.
    Script::default().read(0, 3, "shutdown").reset("r3", 10, 7).read(10, 7, "running").passes(&ANSWERS);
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
    let told = |index| {
        Script::default().op("reading", "m1", "n1", (0, 1), sent("r1"), (EventKind::Ok, answer(index)))
    };
    told(3).passes(&ANSWERS);
    told(4).shows(&ANSWERS, "retry-answered-differently");
}

#[test]
fn a_shutdown_is_never_forgotten() {
    let shut = || Script::default().reading("r1", 0, 3, "shutdown");
    shut().read(20, 4, "running").shows(&ANSWERS, "shutdown-forgotten");
    shut().reset("r2", 10, 4).read(20, 4, "running").passes(&ANSWERS);
    let asked = |kind| {
        shut().op(
            "reset",
            "m1",
            "n1",
            (10, 11),
            json!({ "request": "r2", "again": false }),
            (kind, Value::Null),
        )
    };
    asked(EventKind::Info).read(20, 4, "running").passes(&ANSWERS);
    asked(EventKind::Fail).read(20, 4, "running").shows(&ANSWERS, "shutdown-forgotten");
    // A reset before the shutdown does not explain it.
    Script::default()
        .reset("r0", 0, 2)
        .reading("r1", 10, 3, "shutdown")
        .read(20, 4, "alert")
        .shows(&ANSWERS, "shutdown-forgotten");
}
