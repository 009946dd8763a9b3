//! The nodes' waiting lists hold only clients' requests, and each only for a limited time.

use std::collections::{HashMap, HashSet};

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::{
    Effect, EventKind, Finding, History, Injection, Message, Operation, Phases, Timeline, Verdict,
};

use super::super::answers::WaitingList;
use super::accepted::without_waiting;
use super::{conclude, trade_of};
use crate::checking::report::{anomaly_of, answered, ended_ns, node, parsed};
use crate::checking::whole_history::Batch;

const NAME: &str = "waiting-lists";
/// The tolerance for measurement errors, in milliseconds.
const SLACK_MS: u64 = 500;

pub(in crate::use_cases::trades) const WAITING_LISTS: Batch = Batch::new(NAME, check);

const EXPIRES: Rule = Rule {
    sentence: "No request waits longer than `expiry_ms`",
    anomalies: &["entry-too-old"],
    causes: &[Cause::Plain("a waiting-list entry has no timer, or stays after its request was answered")],
    evidence: "waiting list(s) read after an expiry",
};
const EMPTY_AT_END: Rule = Rule {
    sentence: "The waiting lists are empty in the end",
    anomalies: &["entry-leaked"],
    causes: &[Cause::Plain("an entry is not removed when its request expires or its client leaves")],
    evidence: "final waiting list(s)",
};
const REQUESTED: Rule = Rule {
    sentence: "A waiting list has only trades from clients' requests",
    anomalies: &["invented-entry"],
    causes: &[Cause::Plain("an entry has an internal id instead of the client's `correlation_id`")],
    evidence: "waiting request(s)",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[EXPIRES, EMPTY_AT_END, REQUESTED]);

const WRONG_CLOCK: Ground = Ground::Allowed("That is not demanded of a node whose clock has been wrong");

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let phases = Phases::of(history);
    let injections = Timeline::of(&history.events).injections;
    let requested: HashSet<&str> = operations.iter().filter_map(trade_of).collect();
    let mut first_request_ns = HashMap::new();
    for op in
        operations.iter().filter(|op| matches!(op.f(), "submit" | "settle") && op.kind() != EventKind::Fail)
    {
        first_request_ns.entry(node(op)).or_insert(op.invoke.time);
    }
    let mut anomalies = Vec::new();
    let mut excused = Vec::new();
    let mut after_expiry = 0;
    let mut unread = Vec::new();
    let mut entries = 0;
    let mut finals = 0;
    for op in operations.iter().filter(|op| op.f() == "waiting-list") {
        let Some(list) = parsed::<WaitingList>(op, &mut unread) else { continue };
        let is_final = phases.is_final(op.invoke);
        finals += usize::from(is_final);
        let is_too_old = |age_ms: u64| {
            age_ms.saturating_sub(paused_ms(op, age_ms, &injections)) > list.expiry_ms + SLACK_MS
        };
        let is_excused = had_wrong_clock(op, &injections);
        let oldest_ms =
            first_request_ns.get(node(op)).map(|ns| op.invoke.time.saturating_sub(*ns) / 1_000_000);
        after_expiry += usize::from(!is_excused && oldest_ms.is_some_and(is_too_old));
        for entry in &list.pending {
            entries += 1;
            let trade = &*entry.correlation_id;
            let found = |name, message: Message| anomaly_of(name, Some(trade), message, &[op]);
            if !requested.contains(trade) {
                let message = format!("{} with a request for this trade, which nobody sent.", answered(op));
                anomalies
                    .push(found("invented-entry", message.into()).marking(format!("nobody sent {trade}")));
            }
            if is_too_old(u64::try_from(entry.age_ms).unwrap_or(0)) {
                let message = format!(
                    "{} with a request that has waited {} ms for {}, though `expiry_ms` is {}.",
                    answered(op),
                    entry.age_ms,
                    entry.waits_for,
                    list.expiry_ms
                );
                let mark = format!("{trade} has waited {} ms, over {}", entry.age_ms, list.expiry_ms);
                let list = if is_excused { &mut excused } else { &mut anomalies };
                list.push(found("entry-too-old", message.into()).time_bound().marking(mark));
            }
            if is_final {
                let message = Message::new(format!(
                    "{}, in the end, with a request that still waits for {}.",
                    answered(op),
                    entry.waits_for
                ))
                .and(format!("It has waited {} ms.", entry.age_ms));
                anomalies
                    .push(found("entry-leaked", message).marking(format!("{trade} still waits in the end")));
            }
        }
    }
    let otherwise = match (finals, entries) {
        (0, _) => (Verdict::Unknown, "the final reads include no waiting list".to_owned()),
        (_, 0) => (Verdict::Vacuous, without_waiting(history, "no waiting request was observed")),
        _ => (
            Verdict::Valid,
            format!("{entries} waiting requests observed, none too old and none left at the end"),
        ),
    };
    conclude(NAME, anomalies, &unread, otherwise)
        .tested(&EXPIRES, after_expiry)
        .tested(&EMPTY_AT_END, finals)
        .tested(&REQUESTED, entries)
        .independent(&REQUESTED, &[EXPIRES, EMPTY_AT_END])
        .excusing(&RULES, &EXPIRES, &Excuse::of(&excused, WRONG_CLOCK))
}

/// Whether the clock of the node has been wrong. It may measure ages and expiry by that clock.
fn had_wrong_clock(op: &Operation<'_>, injections: &[Injection]) -> bool {
    injections
        .iter()
        .any(|it| it.from_ns < ended_ns(op) && it.effects.may_affect(Effect::ClockWrong, node(op)))
}

/// For how much of an entry's age its node may have been paused, and so could not expire it.
fn paused_ms(read: &Operation<'_>, age_ms: u64, injections: &[Injection]) -> u64 {
    let since_ns = read.invoke.time.saturating_sub(age_ms.saturating_mul(1_000_000));
    let pauses = injections.iter().filter(|fault| {
        fault.effects.has(Effect::Suspended) && fault.effects.all_nodes().contains(node(read))
    });
    pauses
        .map(|pause| pause.to_ns.min(ended_ns(read)).saturating_sub(pause.from_ns.max(since_ns)) / 1_000_000)
        .sum()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, fault, history, verdict_of};

    #[test]
    fn a_pause_of_its_node_does_not_count_towards_the_age_of_a_request() {
        let anomalies = |paused: &str, until_ms| {
            let entry = json!({"correlation_id": "t1", "waits_for": "confirmation", "age_ms": 4_000});
            let lines = [
                Line::new(0, "settle", Value::Null, Value::Null).on("t1").ended("info"),
                Line::new(4_000, "waiting-list", Value::Null, json!({"expiry_ms": 800, "pending": [entry]})),
            ];
            let mut pause = fault("pause", &json!({}), 100, until_ms);
            for event in &mut pause {
                event.value["effects"] = json!({"suspended": [paused]});
            }
            verdict_of(&WAITING_LISTS, &history(&lines, pause)).1
        };
        assert!(anomalies("n1", 3_990).is_empty());
        assert_eq!(anomalies("n1", 1_000), ["entry-too-old"]);
        assert_eq!(anomalies("n2", 3_990), ["entry-too-old"]);
    }

    #[test]
    fn no_age_is_demanded_of_a_node_whose_clock_was_wrong() {
        let anomalies = |node: usize| {
            let entry =
                |age_ms| json!({"correlation_id": "t1", "waits_for": "confirmation", "age_ms": age_ms});
            let list = json!({"expiry_ms": 800, "pending": [entry(60_000), entry(-60_000)]});
            let lines = [
                Line::new(0, "settle", Value::Null, Value::Null).on("t1").ended("info"),
                Line::new(400, "waiting-list", Value::Null, list),
            ];
            verdict_of(
                &WAITING_LISTS,
                &history(&lines, fault("clock-step", &json!({"nodes": [node]}), 100, 200)),
            )
            .1
        };
        assert!(anomalies(0).is_empty());
        assert_eq!(anomalies(1), ["entry-too-old"]);
    }
}
