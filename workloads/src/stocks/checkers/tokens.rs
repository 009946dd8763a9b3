//! Fencing tokens in real time: once a token has been used, no older one is accepted.
//!
//! An operation *uses* the token in its response: an acquisition, a renewal, an accepted update, a strong read (with
//! the token of the holder that answered it), or a lookup of the lease. If it began after another operation on the same
//! symbol had ended, its token must not be older. Each token belongs to one node.

use std::collections::BTreeMap;

use ordeal_checkers::format::count;
use ordeal_core::sorting::sort_by_numbers;
use ordeal_core::{Finding, History, Key, Operation, names};

use crate::batch::Batch;
use crate::real_time::went_back;
use crate::report::{Report, answered, node, which};

const NAME: &str = "fencing-tokens";

pub(in super::super) const FENCING_TOKENS: Batch = Batch::new(NAME, check);

/// An operation and the token that it used.
struct Act<'h> {
    op: Operation<'h>,
    token: u64,
}

fn token(op: &Operation<'_>) -> Option<u64> {
    let output = op.output()?;
    match op.f() {
        "acquire" | "renew" => output.as_u64(),
        "update" | "read" | "lookup" => output.get(0)?.as_u64(),
        _ => None,
    }
}

/// The name of the anomaly if this function uses an old token.
fn anomaly_of(f: &str) -> &'static str {
    match f {
        "update" => "older-token-accepted",
        "read" => "older-holder-served",
        "renew" => "lost-lease-renewed",
        "lookup" => "older-lease-shown",
        _ => "token-not-growing",
    }
}

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let mut symbols: BTreeMap<Option<&Key>, Vec<Act<'_>>> = BTreeMap::new();
    for &op in operations {
        if let Some(token) = token(&op) {
            symbols.entry(op.key()).or_default().push(Act { op, token });
        }
    }
    let (mut acts, mut tokens, mut report) = (0, 0, Report::default());
    for (key, mut of_symbol) in symbols {
        sort_by_numbers(&mut of_symbol, |act| (act.op.call, act.op.index()));
        acts += of_symbol.len();
        tokens += holders(key, &of_symbol, &mut report);
        in_order(key, &of_symbol, &mut report);
    }
    let checked = format!("{} by {}", count(acts, "operation"), count(tokens, "token"));
    report.finding(NAME, checked, acts == 0).with("operations", acts).with("tokens", tokens)
}

/// Compares each token with the newest one of the operations that had ended before.
fn in_order(key: Option<&Key>, acts: &[Act<'_>], report: &mut Report) {
    for (newer, act) in went_back(acts, |act| &act.op, |act| act.token) {
        let message = format!(
            "{} under the old token {}, after {} had used the newer token {}.",
            answered(&act.op),
            act.token,
            which(&newer.op),
            newer.token
        );
        report.note(anomaly_of(act.op.f()), key, &[&newer.op, &act.op], message);
    }
}

/// Checks that every token belongs to one node, and returns the number of tokens. Reads do not count, because they may
/// have been forwarded.
fn holders(key: Option<&Key>, acts: &[Act<'_>], report: &mut Report) -> usize {
    let mut holders: BTreeMap<u64, &Act<'_>> = BTreeMap::new();
    for act in acts.iter().filter(|act| matches!(act.op.f(), "acquire" | "renew" | "update")) {
        let first = *holders.entry(act.token).or_insert(act);
        if node(&first.op) != node(&act.op) {
            let message =
                format!("two nodes used token {}: {} and {}.", act.token, which(&first.op), which(&act.op));
            report.note("token-of-two", key, &[&first.op, &act.op], message);
        }
    }
    for lookup in acts.iter().filter(|act| act.op.f() == "lookup") {
        let named = lookup.op.output().and_then(|lease| lease[1].as_str());
        // A system may have its own names for nodes.
        let named = named.filter(|name| names::index(name).is_some());
        if let (Some(named), Some(first)) = (named, holders.get(&lookup.token))
            && named != node(&first.op)
        {
            let message = format!(
                "{} that {named} holds token {}, but {} used it.",
                answered(&lookup.op),
                lookup.token,
                which(&first.op)
            );
            report.note("token-of-two", key, &[&first.op, &lookup.op], message);
        }
    }
    holders.len()
}
