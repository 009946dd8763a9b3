//! The final audit feeds contain every acknowledged price and nothing else, and their tokens never decrease.
//!
//! A price is acknowledged once a majority of the price nodes has accepted it, so any set of nodes that omits less than
//! a majority has it in at least one feed. Only the last feed of each node counts.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::format::count;
use ordeal_core::internal::LEFT_OUT;
use ordeal_core::{Checker, EventKind, Finding, History, Key, Operation};
use serde_json::Value;

use crate::batch::Batch;
use crate::report::{Report, answered, node, which};
use crate::stocks::coordinators::Undeclared;
use crate::stocks::op::two_numbers;

const NAME: &str = "audit-feeds";

/// What the history reveals about a symbol.
#[derive(Default)]
struct Symbol<'h> {
    updates: Vec<Operation<'h>>,
    /// The last feed of each node.
    feeds: BTreeMap<&'h str, Operation<'h>>,
}

#[derive(Default)]
struct Total {
    acknowledged: usize,
    entries: usize,
    feeds: usize,
    /// Symbols for which too few feeds are known.
    unread: usize,
    report: Report,
}

/// The checker for this many nodes with audit feeds.
pub(in crate::stocks) fn audit_checker(price_nodes: usize) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, price_nodes))
}

fn check(history: &History, operations: &[Operation<'_>], price_nodes: usize) -> Finding {
    let mut symbols: BTreeMap<Option<&Key>, Symbol<'_>> = BTreeMap::new();
    for &op in operations {
        match op.f() {
            "update" => symbols.entry(op.key()).or_default().updates.push(op),
            "audit" if op.output().is_some() => {
                symbols.entry(op.key()).or_default().feeds.insert(node(&op), op);
            }
            _ => {}
        }
    }
    let undeclared = Undeclared::in_events(&history.events);
    let price_nodes = price_nodes.saturating_sub(undeclared.len());
    let mut total = Total::default();
    for (key, symbol) in &symbols {
        check_symbol(price_nodes, *key, symbol, &mut total);
    }
    if undeclared.is_empty() {
        return total.conclude();
    }
    let left_out = format!("prices on {} (status 421, so taken for coordinators)", undeclared.join(", "));
    total.conclude().with(LEFT_OUT, [left_out])
}

/// Parses a feed.
fn entries(feed: &Value) -> Option<Vec<(u64, u64)>> {
    feed.as_array()?.iter().map(two_numbers).collect()
}

fn check_symbol(price_nodes: usize, key: Option<&Key>, symbol: &Symbol<'_>, total: &mut Total) {
    let asked: BTreeMap<(u64, u64), &Operation<'_>> =
        symbol.updates.iter().filter_map(|op| Some((two_numbers(op.input())?, op))).collect();
    let mut audited: BTreeSet<(u64, u64)> = BTreeSet::new();
    for feed in symbol.feeds.values() {
        let Some(entries) = feed.output().and_then(entries) else {
            total.unread += 1;
            continue;
        };
        total.feeds += 1;
        total.entries += entries.len();
        check_feed(key, feed, &entries, &asked, &mut total.report);
        audited.extend(entries);
    }
    let majority = price_nodes / 2 + 1;
    if symbol.feeds.len() + majority <= price_nodes {
        total.unread += 1;
        return;
    }
    let first_read = symbol.feeds.values().map(|feed| feed.call).min().unwrap_or(0);
    for (what, update) in &asked {
        if update.kind() != EventKind::Ok || update.ret >= first_read {
            continue;
        }
        total.acknowledged += 1;
        if !audited.contains(what) {
            let message = format!(
                "{} was acknowledged, but in the end no audit feed has its price {} under token {}.",
                which(update),
                what.1,
                what.0
            );
            total.report.note("lost-price", key, &[update], message);
        }
    }
}

fn check_feed(
    key: Option<&Key>,
    feed: &Operation<'_>,
    entries: &[(u64, u64)],
    asked: &BTreeMap<(u64, u64), &Operation<'_>>,
    report: &mut Report,
) {
    let mut seen = BTreeSet::new();
    for (place, entry) in entries.iter().enumerate() {
        let (token, price) = *entry;
        let name_it = |what: &str| {
            format!(
                "{} with price {price} by token {token}, which {what}. Its `position` is {place}.",
                answered(feed)
            )
        };
        let before = place.checked_sub(1).map(|before| entries[before].0);
        if let Some(before) = before.filter(|before| *before > token) {
            let what = format!("comes after one by the newer token {before}");
            report.note("token-decreased", key, &[feed], name_it(&what));
        }
        match asked.get(entry) {
            None => {
                report.note("invented-price", key, &[feed], name_it("nobody asked for"));
            }
            Some(update) if update.kind() == EventKind::Fail => {
                let message = name_it("had certainly been refused");
                report.note("refused-yet-audited", key, &[update, feed], message);
            }
            Some(_) => {}
        }
        if !seen.insert(price) {
            report.note("doubled-price", key, &[feed], name_it("is in that feed twice"));
        }
    }
}

impl Total {
    fn conclude(mut self) -> Finding {
        if self.unread > 0 {
            self.report
                .undecided(format!("too few audit feeds were read for {}", count(self.unread, "symbol")));
        }
        let checked = format!(
            "{} in {}",
            count(self.acknowledged, "acknowledged price"),
            count(self.feeds, "audit feed")
        );
        self.report
            .finding(NAME, checked, self.acknowledged == 0 || self.feeds == 0)
            .with("acknowledged", self.acknowledged)
            .with("entries", self.entries)
    }
}
