//! Builds observations for tests from a short notation.

use ordeal_calls::{Access, CallAnswer, Label};
use ordeal_core::FaultStep;
use ordeal_core::suite::{Call, CallFault, Placement, TURN};

use crate::observation::Observation;
use crate::observation::connection::Connection;
use crate::observation::request::{Moment, NodeTraffic, Reply, Request};
use crate::observation::service_call::ServiceCall;
use crate::observation::test_span::TestSpan;
use crate::trials::script::PlacedFault;

/// Reads `METHOD PATH STATUS WORD…; TCP WORD…; …`. A word is `=BODY`, `@LOCATION` or a flag. Requests go to node 0, which calls node 1,
/// and connections go to node 1. `CALLER>CALLEE VERB OBJECT WORD…` is a call after the last request. `FAILED …` is a line of
/// the output, and fails the current test. `TEST FILE::NAME` begins a test that takes a second, and `BODY` ends its fixtures.
///
/// A request with `waiting` was open during a fault at a call, and `was:STATUS` is what it got then. One with `unsettled`
/// was repeated until a wait was over.
pub(super) fn ran(text: &str) -> Observation {
    let mut observed = Observation { exit_code: Some(1), ..Observation::default() };
    let mut now_ms = 0;
    for line in text.split(';').filter(|line| !line.trim().is_empty()) {
        let words: Vec<&str> = line.split_whitespace().collect();
        if let ["TEST", _] | ["BODY"] = words[..] {
            now_ms += 1;
            note_test(&mut observed, words.get(1).copied(), now_ms);
            now_ms += 1_000;
            continue;
        }
        let has = |word| words.contains(&word);
        if words[0] == "FAILED" {
            observed.output += &format!("{line}\n");
            if let Some(test) = observed.tests.last_mut() {
                test.has_failed = true;
            }
            continue;
        }
        let began_ms = if has("overlaps") { now_ms - 1 } else { now_ms + if has("sleep") { 500 } else { 2 } };
        now_ms = began_ms + if has("slow") { 2_000 } else { 5 };
        if has("hit") && observed.first_fault_ms == 0 {
            observed.first_fault_ms = began_ms;
        }
        if has("TCP") {
            let [began, ended] = [began_ms, now_ms].map(|ms| Moment::after(observed.requests.len(), ms));
            let mut connection = Connection::new(5432, 1, Some(has("forked").into()), began, 0);
            connection.is_hit = has("hit");
            connection.client_sent(began, 20);
            if !has("cut") {
                connection.node_sent(ended);
            }
            if has("cut") || has("dropped") {
                connection.node_ended(ended);
            }
            connection.client_ended(ended);
            observed.connections.push(connection);
            continue;
        }
        if let Some((caller, callee)) = words[0].split_once('>') {
            let (label, access) = match words[1] {
                TURN => (TURN.to_owned(), Access::Unknown),
                "GET" => (words[1..3].join(" "), Access::Read),
                "POP" => (words[1..3].join(" "), Access::Delivery),
                _ => (words[1..3].join(" "), Access::Write),
            };
            observed.calls.push(ServiceCall {
                caller: caller.into(),
                callee: callee.into(),
                label: Label::new(label, access, ()),
                began_ms: now_ms,
                request: observed.requests.len().checked_sub(1),
                parent: None,
                is_awaited: caller != "worker",
                is_routine: false,
                answer: if has("fails") {
                    None
                } else {
                    Some(CallAnswer { size: has("rows").into(), is_error: false })
                },
                fault: match (has("fails"), has("lost")) {
                    (true, _) => Some(CallFault::Fail),
                    (_, true) => Some(CallFault::LoseResponse),
                    _ => None,
                },
            });
            continue;
        }
        let body = words.iter().find_map(|word| word.strip_prefix('=')).unwrap_or_default();
        let status = words[2].parse().ok();
        let is_refusal =
            matches!(status, Some(400 | 405..=408 | 413..)) || body.contains("error") || has("named");
        let digest = ordeal_core::Rng::fork(0, body).next_u64();
        let reply = Reply {
            body: if has("encoded") { None } else { Some(body.into()) },
            digest,
            is_refusal,
            is_named_refusal: has("named"),
            location: words.iter().find_map(|word| word.strip_prefix('@')).map(Into::into),
            head: Some("".into()),
        };
        observed.requests.push(Request {
            place: observed.requests.len(),
            port: 80,
            method: words[0].to_owned(),
            path: words[1].to_owned(),
            sent: words[1].into(),
            has_key: has("key"),
            began_ms,
            sent_ms: began_ms,
            ended_ms: (!has("open")).then_some(now_ms),
            attempts: if has("twice") { 2 } else { 1 },
            may_have_applied: has("twice"),
            has_met_fault: has("hit"),
            is_hit: has("waiting"),
            is_abandoned: has("abandoned"),
            first_status: words.iter().find_map(|word| word.strip_prefix("was:")?.parse().ok()),
            status,
            reply: (status.is_some() && !has("cut")).then_some(reply),
            traffic: if has("alone") {
                Vec::new()
            } else {
                vec![NodeTraffic { node: 1, segments: 1, within_us: 5_000 }]
            },
            ..Request::default()
        });
        if has("unsettled") {
            let request = observed.requests[observed.requests.len() - 1].clone();
            observed.aftermath.unsettled = Some((first(&words[..2].join(" ")), request));
        }
    }
    if let Some(last) = observed.tests.last_mut() {
        last.ended_ms = now_ms;
        observed.took_ms = now_ms;
    }
    observed
}

/// Begins the test of this name, or else the body of the last one.
fn note_test(observed: &mut Observation, name: Option<&str>, now_ms: u64) {
    if let Some(last) = observed.tests.last_mut() {
        *(if name.is_some() { &mut last.ended_ms } else { &mut last.body_ms }) = now_ms;
    }
    if let Some(name) = name {
        let file = name.split("::").next().unwrap().to_owned();
        observed.tests.push(TestSpan {
            file,
            name: name.to_owned(),
            began_ms: now_ms,
            body_ms: now_ms,
            ended_ms: now_ms,
            has_failed: false,
        });
    }
}

pub(super) fn requests(text: &str) -> Vec<Request> {
    ran(text).requests
}

/// A kill during the first call of this route.
pub(super) fn kill_during(route: &str) -> PlacedFault {
    let step = FaultStep::new("kill", serde_json::json!({}), 0, 1);
    PlacedFault { step, placement: Placement::During { call: first(route), requests: 1 } }
}

/// The first request of this route.
pub(super) fn first(route: &str) -> Call {
    Call { route: route.to_owned(), nth: 1 }
}
