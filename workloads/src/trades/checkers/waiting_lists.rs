//! No request waits longer than the node permits (`entry-too-old`), and none is left at the end (`entry-leaked`).
//! Every entry is about a trade that a client has named (`invented-entry`).

use std::collections::HashSet;

use ordeal_checkers::Phases;
use ordeal_core::internal::TimeBound;
use ordeal_core::{Effect, Finding, History, Injection, Operation, Timeline, Verdict};

use super::super::answers::WaitingList;
use super::{conclude, trade_of};
use crate::batch::Batch;
use crate::report::{anomaly_of, answered, ended_ns, node, parsed};

const NAME: &str = "waiting-lists";
/// The tolerance for measurement errors, in milliseconds.
const SLACK_MS: u64 = 500;

pub(in crate::trades) const WAITING_LISTS: Batch = Batch::new(NAME, check);

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let phases = Phases::of(history);
    let injections = Timeline::of(&history.events).injections;
    let requested: HashSet<&str> = operations.iter().filter_map(trade_of).collect();
    let (mut anomalies, mut unread, mut entries, mut finals) = (Vec::new(), Vec::new(), 0, 0);
    for op in operations.iter().filter(|op| op.f() == "waiting-list") {
        let Some(list) = parsed::<WaitingList>(op, &mut unread) else { continue };
        let is_final = phases.is_final(op.invoke);
        finals += usize::from(is_final);
        for entry in list.pending {
            entries += 1;
            let trade = Some(&*entry.correlation_id);
            if !requested.contains(&*entry.correlation_id) {
                let message = format!("{} with a request for this trade, which nobody sent.", answered(op));
                anomalies.push(anomaly_of("invented-entry", trade, message, &[op]));
            }
            if entry.age_ms.saturating_sub(paused_ms(op, entry.age_ms, &injections))
                > list.expiry_ms + SLACK_MS
            {
                let message = format!(
                    "{} with a request that has waited {} ms for {}, though `expiry_ms` is {}.",
                    answered(op),
                    entry.age_ms,
                    entry.waits_for,
                    list.expiry_ms
                );
                anomalies.push(anomaly_of("entry-too-old", trade, message, &[op]).time_bound());
            }
            if is_final {
                let message = format!(
                    "{}, in the end, with a request that still waits for {}. It has waited {} ms.",
                    answered(op),
                    entry.waits_for,
                    entry.age_ms
                );
                anomalies.push(anomaly_of("entry-leaked", trade, message, &[op]));
            }
        }
    }
    let otherwise = match (finals, entries) {
        (0, _) => (Verdict::Unknown, "the final reads include no waiting list".to_owned()),
        (_, 0) => (
            Verdict::Vacuous,
            "no waiting request was observed; `--faults partition` makes requests wait".to_owned(),
        ),
        _ => (
            Verdict::Valid,
            format!("{entries} waiting requests observed, none too old and none left at the end"),
        ),
    };
    conclude(NAME, anomalies, &unread, otherwise)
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
    use crate::by_hand::{Line, fault, history, verdict_of};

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
}
