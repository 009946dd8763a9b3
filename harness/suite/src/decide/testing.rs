//! Repetitions for tests.

use ordeal_core::FaultStep;
use ordeal_core::internal::suite::{Call, Placement};

use super::connection::Connection;
use super::ran::Ran;
use super::request::{Moment, Request, Work};
use super::script::Strike;
use crate::proxy::Message;

/// Reads `METHOD PATH STATUS WORD…; TCP WORD…; …`. A word is `=BODY` or a flag. Requests go to node 0, which calls node 1,
/// and connections go to node 1.
pub(super) fn ran(text: &str) -> Ran {
    let mut ran = Ran { exit_code: Some(1), ..Ran::default() };
    let mut now_ms = 0;
    for line in text.split(';').filter(|line| !line.trim().is_empty()) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let has = |word| words.contains(&word);
        let began_ms = if has("overlaps") { now_ms - 1 } else { now_ms + if has("sleep") { 500 } else { 2 } };
        now_ms = began_ms + if has("slow") { 2_000 } else { 5 };
        if has("struck") && ran.struck_ms == 0 {
            ran.struck_ms = began_ms;
        }
        if has("TCP") {
            let [began, ended] = [began_ms, now_ms].map(|ms| Moment::after(ran.requests.len(), ms));
            let mut connection = Connection::new(5432, 1, Some(has("forked").into()), began, 0);
            connection.is_struck = has("struck");
            connection.client_sent(began, 20);
            if !has("cut") {
                connection.node_sent(ended);
            }
            if has("cut") || has("dropped") {
                connection.node_ended(ended);
            }
            connection.client_ended(ended);
            ran.connections.push(connection);
            continue;
        }
        let body = words.iter().find_map(|word| word.strip_prefix('=')).unwrap_or_default();
        let status = words[2].parse().ok();
        let answer = Message::parsed(format!("HTTP/1.1 {}\r\n\r\n{body}", words[2]).as_bytes());
        ran.requests.push(Request {
            place: ran.requests.len(),
            port: 80,
            method: words[0].to_owned(),
            path: words[1].to_owned(),
            has_key: has("key"),
            began_ms,
            sent_ms: began_ms,
            ended_ms: (!has("open")).then_some(now_ms),
            attempts: if has("twice") { 2 } else { 1 },
            may_have_applied: has("twice"),
            has_met_fault: has("struck"),
            status,
            reply: (status.is_some() && !has("cut")).then(|| crate::reply::read(&answer, &[])),
            work: Vec::from_iter((!has("alone")).then_some(Work { node: 1, segments: 1, within_us: 5_000 })),
            ..Request::default()
        });
    }
    ran
}

pub(super) fn requests(text: &str) -> Vec<Request> {
    ran(text).requests
}

/// A kill during the first call of this route.
pub(super) fn strike(route: &str) -> Strike {
    let step = FaultStep {
        at_ms: 0,
        for_ms: 1,
        fault: "kill".to_owned(),
        args: serde_json::json!({}),
        trigger: None,
    };
    Strike {
        step,
        placement: Placement::During { call: Call { route: route.to_owned(), nth: 1 }, requests: 1 },
    }
}
