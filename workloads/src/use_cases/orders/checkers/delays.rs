//! How long events wait in the buffer, and how many. `drain.rs` says when it must be empty.
//!
//! An accepted order that is not processed is `overdue` once two sources have certainly advanced one window past its
//! timestamp, or two windows if it has dependencies. This only depends on event time, so it holds under any fault. The
//! delay in real time, from acceptance until an event was first seen processed, is measured but not checked.

use std::collections::{BTreeMap, HashMap};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{Checker, EventKind, Finding, History, Message, Operation};
use serde_json::json;

use super::super::event::{Status, Taken};
use super::drain::Drain;
use super::marks::Marks;
use super::observed::{Observed, no_window, with_advice};
use crate::checking::report::{Report, anomaly_of, answered, ended_ns, left_out, node};
use crate::checking::whole_history::Batch;
use crate::http::ended_with_status;

const NAME: &str = "delays";

const IN_TIME: Rule = Rule {
    sentence: "An order does not stay buffered after its window has passed",
    anomalies: &["overdue"],
    causes: &[Cause::Plain("the buffer loses the order, or is not drained when the watermark advances")],
    evidence: "read(s) of an order that was due",
};
const BOUNDED: Rule = Rule {
    sentence: "The buffer never exceeds its capacity",
    anomalies: &["buffer-over-capacity"],
    causes: &[Cause::Plain("the capacity check and the insertion are not atomic")],
    evidence: "response(s) of a full buffer",
};
const DRAINED: Rule = Rule {
    sentence: "In the end, the buffer is drained",
    anomalies: &["buffer-not-drained"],
    causes: &[Cause::Plain("event time does not advance while no event arrives")],
    evidence: "node(s)",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[IN_TIME, BOUNDED, DRAINED]);

/// The checker for this many nodes. `planned_ms`: the window by which the run has timed its final reads.
pub(in crate::use_cases::orders) fn delays_checker(nodes: usize, planned_ms: u64) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, nodes, planned_ms))
}

fn check(history: &History, operations: &[Operation<'_>], nodes: usize, planned_ms: u64) -> Finding {
    let observed = &Observed::of(history, operations);
    let mut report = Report::of(Vec::new(), &observed.unread);
    if observed.window_ms().is_none() {
        report.undecided(no_window(operations));
    }
    let due = overdue(observed, &mut report);
    over_capacity(observed, &mut report);
    let (drained, unplanned_ms) = drained(observed, planned_ms, &mut report);
    if drained < nodes {
        report.undecided(format!("{drained} of {nodes} nodes reported their final buffer"));
    }
    let delays_ms = delays_ms(observed);
    let full = observed.sent.values().flat_map(|sent| &sent.attempts).filter(|attempt| {
        let end = attempt.op.complete.filter(|end| end.kind == EventKind::Fail);
        end.is_some_and(|end| ended_with_status(end, 429))
    });
    let full = full.count();
    let at_capacity =
        observed.statuses.iter().filter(|(status, ..)| status.buffered >= status.capacity).count();
    let fullest = observed.statuses.iter().map(|(status, ..)| status.buffered).max().unwrap_or(0);
    let at = |percent: usize| delays_ms.get(delays_ms.len() * percent / 100).copied();
    let checked = match (at(50), at(99)) {
        (Some(p50), Some(p99)) => {
            format!("{} events waited {p50} ms at the median, {p99} ms at 99 %", delays_ms.len())
        }
        _ => "no processed event was observed".to_owned(),
    };
    let is_vacuous = delays_ms.is_empty() || fullest == 0;
    let checked = if fullest == 0 && !delays_ms.is_empty() {
        checked + "; no `GET /status` showed an event in the buffer"
    } else {
        with_advice(checked, is_vacuous)
    };
    let finding = report
        .finding(NAME, checked, is_vacuous)
        .with("delay_ms", json!({ "p50": at(50), "p99": at(99), "max": delays_ms.last() }))
        .with("buffered_max", fullest)
        .with("refused_as_full", full)
        .tested(&IN_TIME, due);
    let finding = match full + at_capacity {
        0 => left_out(finding, &BOUNDED, "a full buffer (raise `--rate`, or lower its capacity)"),
        responses => finding.tested(&BOUNDED, responses),
    };
    match unplanned_ms {
        Some(window_ms) => {
            let phrase = format!("draining the buffer (`--promise window-ms={window_ms}` waits for it)");
            left_out(finding, &DRAINED, &phrase)
        }
        None => finding.tested(&DRAINED, drained),
    }
}

/// Checks the reads of orders whose window had passed, and returns their number.
fn overdue(observed: &Observed<'_>, report: &mut Report) -> usize {
    let Some(window_ms) = observed.window_ms() else { return 0 };
    let marks = Marks::of(observed);
    let mut due = 0;
    for (order, op) in &observed.orders {
        let Some(sent) = observed.sent.get(&order.order) else { continue };
        let accepted = sent.answered(Taken::Accepted).is_some_and(|attempt| attempt.op.ret < op.call);
        if !accepted && order.outcome.status != Status::Buffered {
            continue;
        }
        let windows = if sent.event.depends_on.is_empty() { 1 } else { 2 };
        let reached = marks.at_least(op.invoke.time);
        let is_due = reached >= sent.event.timestamp.saturating_add(window_ms.saturating_mul(windows));
        due += usize::from(is_due);
        if is_due && order.position.is_none() {
            let message = Message::new(format!(
                "{} that the order with timestamp {} is {}, though two sources had reached {reached}.",
                answered(op),
                sent.event.timestamp,
                if order.outcome.status == Status::Buffered { "still buffered" } else { "not processed" }
            ))
            .and(format!("The nodes report a `window_ms` of {window_ms}."));
            let mark = format!("timestamp {} is overdue at event time {reached}", sent.event.timestamp);
            let found = anomaly_of("overdue", Some(&order.order), message, &observed.shown(&order.order, op));
            report.add(found.blaming(op.index()).marking(mark));
        }
    }
    due
}

fn over_capacity(observed: &Observed<'_>, report: &mut Report) {
    for (status, op, _) in observed.statuses.iter().filter(|(status, ..)| status.buffered > status.capacity) {
        let message = format!(
            "{} with {} waiting events, though its `capacity` is {}.",
            answered(op),
            status.buffered,
            status.capacity
        );
        let mark = format!("buffered {}, capacity {}", status.buffered, status.capacity);
        report.add(anomaly_of("buffer-over-capacity", None, message, &[op]).marking(mark));
    }
}

/// Checks the buffers in the final reads. Returns how many nodes reported theirs, and their window if the run has not
/// waited for it.
fn drained(observed: &Observed<'_>, planned_ms: u64, report: &mut Report) -> (usize, Option<u64>) {
    let mut unplanned_ms = None;
    let mut last = BTreeMap::new();
    for (status, op, _) in observed.statuses.iter().filter(|(.., is_final)| *is_final) {
        last.insert(node(op), (status, op));
    }
    let drain = Drain::of(observed);
    for (status, op) in last.values().filter(|(status, _)| status.buffered > 0) {
        if let Some(window_ms) = drain.as_ref().and_then(|drain| drain.unplanned_window_ms(op, planned_ms)) {
            unplanned_ms = Some(window_ms);
            continue;
        }
        let until = drain.as_ref().and_then(|drain| drain.until(op));
        let may_wait = until.map(|until| {
            let possible = observed.sent.values().filter(|sent| sent.possible_ns().is_some());
            possible.filter(|sent| sent.event.timestamp >= until).count() as u64
        });
        let message = format!(
            "{}, in the end, with {} in its buffer",
            answered(op),
            count(status.buffered as usize, "waiting event")
        );
        if may_wait.is_none_or(|may_wait| status.buffered <= may_wait) {
            report.excuse(&DRAINED, message, "They may not have been due yet");
        } else {
            let mark = format!("{} still buffered in the end", status.buffered);
            report.add(anomaly_of("buffer-not-drained", None, message + ".", &[op]).marking(mark));
        }
    }
    (last.len(), unplanned_ms)
}

/// The time from the acceptance of each event until it was first seen processed, in milliseconds, sorted.
fn delays_ms(observed: &Observed<'_>) -> Vec<u64> {
    let by_page = observed
        .pages
        .iter()
        // Whole sequences are read at the end and would distort the delays.
        .filter(|(_, op)| op.f() == "processed")
        .flat_map(|(page, op)| page.events.iter().map(|step| (&*step.event.id, ended_ns(op))));
    let by_order = observed
        .orders
        .iter()
        .filter(|(order, _)| order.position.is_some())
        .map(|(order, op)| (&*order.order, ended_ns(op)));
    let mut first: HashMap<&str, u64> = HashMap::new();
    for (id, seen_ns) in by_page.chain(by_order) {
        let seen = first.entry(id).or_insert(seen_ns);
        *seen = seen_ns.min(*seen);
    }
    let waited = first.iter().filter_map(|(id, seen_ns)| {
        let accepted = observed.sent.get(*id)?.answered(Taken::Accepted)?;
        Some(seen_ns.saturating_sub(ended_ns(accepted.op)) / 1_000_000)
    });
    let mut waited: Vec<u64> = waited.collect();
    waited.sort_unstable();
    waited
}
