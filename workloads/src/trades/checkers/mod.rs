//! The checkers of `trades`, and what they share.

mod answers;
mod constants;
mod copies;
mod decisions;
mod executions;
mod ledgers;
mod waiting_lists;

use std::collections::BTreeMap;

pub(super) use answers::ANSWERS;
pub(super) use constants::constants;
pub(super) use copies::copies_checker;
pub(super) use decisions::DECISIONS;
pub(super) use executions::EXECUTIONS;
pub(super) use ledgers::ledgers_checker;
use ordeal_checkers::Phases;
use ordeal_core::{Anomaly, EventKind, Finding, History, Key, Operation, Verdict};
use serde::Deserialize;
pub(super) use waiting_lists::WAITING_LISTS;

use super::Details;
use super::answers::{Answer, Status};
use crate::report::{Report, node, result, which};

/// The requests and responses for one trade.
#[derive(Default)]
struct TradeFacts<'a> {
    /// Submissions that may have taken effect.
    asked: Vec<(Details, &'a Operation<'a>)>,
    /// Responses about this trade.
    responses: Vec<(Answer, &'a Operation<'a>)>,
}

impl<'a> TradeFacts<'a> {
    /// The first response with the status confirmed or a later one, with its details.
    fn confirmed(&self) -> Option<(&Details, &'a Operation<'a>)> {
        self.responses_at_least(Status::Confirmed).next()
    }

    /// Responses with this status or a later one, with their details.
    fn responses_at_least(&self, status: Status) -> impl Iterator<Item = (&Details, &'a Operation<'a>)> {
        let those = self.responses.iter().filter(move |(answer, _)| answer.status >= status);
        those.filter_map(|(answer, op)| Some((answer.details.as_ref()?, *op)))
    }
}

/// The requests and responses of all trades, and why others could not be parsed.
fn facts_by_trade<'a>(operations: &'a [Operation<'a>]) -> (BTreeMap<&'a str, TradeFacts<'a>>, Vec<String>) {
    let mut facts_by_trade: BTreeMap<&str, TradeFacts<'_>> = BTreeMap::new();
    let mut unread = Vec::new();
    for op in operations {
        let Some(trade) = trade_of(op) else { continue };
        let facts = facts_by_trade.entry(trade).or_default();
        if op.f() == "submit" && op.kind() != EventKind::Fail {
            match Details::deserialize(op.input()) {
                Ok(details) => facts.asked.push((details, op)),
                Err(e) => unread.push(format!("the input of {} has no details: {e}", which(op))),
            }
        }
        match result::<Answer>(op) {
            // Responses about another trade are reported by [`ANSWERS`].
            Ok(answer) => {
                facts.responses.extend(answer.filter(|a| a.correlation_id == trade).map(|a| (a, op)));
            }
            Err(why) => unread.push(why),
        }
    }
    (facts_by_trade, unread)
}

/// The trade that the operation is about.
fn trade_of<'a>(op: &Operation<'a>) -> Option<&'a str> {
    match op.key() {
        Some(Key::Text(trade)) if matches!(op.f(), "submit" | "settle" | "read") => Some(trade),
        _ => None,
    }
}

/// The first response of each node to `f` in the final reads, and why others could not be parsed.
fn finals<'a, T: Deserialize<'a>>(
    history: &'a History,
    operations: &'a [Operation<'a>],
    f: &str,
) -> (BTreeMap<&'a str, (T, &'a Operation<'a>)>, Vec<String>) {
    let (mut found, mut unread) = (BTreeMap::new(), Vec::new());
    let phases = Phases::of(history);
    for op in operations.iter().filter(|op| op.f() == f && phases.is_final(op.invoke)) {
        match result(op) {
            Ok(Some(answer)) => drop(found.entry(node(op)).or_insert((answer, op))),
            Ok(None) => {}
            Err(why) => unread.push(why),
        }
    }
    (found, unread)
}

/// The finding: the anomalies, otherwise `Unknown` if outputs could not be parsed, otherwise `otherwise`.
fn conclude(name: &str, anomalies: Vec<Anomaly>, unread: &[String], otherwise: (Verdict, String)) -> Finding {
    let mut report = Report::of(anomalies, unread);
    match otherwise {
        (Verdict::Unknown, why) => {
            report.undecided(why);
            report.finding(name, "not everything could be checked".to_owned(), false)
        }
        (verdict, checked) => report.finding(name, checked, verdict == Verdict::Vacuous),
    }
}

#[cfg(test)]
mod tests;
