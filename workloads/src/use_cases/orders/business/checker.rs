//! The checker of the core. Besides the [stock](super::stock), it checks the status and the price of each order.
//!
//! An order must have the best promotion that preceded it, or a better one that may have.

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Checker, EventKind, Finding, History, Operation, Phase, Phases};
use serde::Deserialize;
use serde_json::{Value, json};

use super::http::Order;
use super::observed::{Sent, Sku, by_sku};
use super::stock::{Bounds, Certain};
use crate::checking::report::{Report, anomaly, answered, which};
use crate::checking::responses::{Constant, response_to};
use crate::checking::whole_history::Batch;
use crate::use_cases::orders::checkers::{
    FORWARDS, LEVEL, NEVER_OVERSOLD, ORDER_READ, PRICE, quiet_ms, total_price, with_advice,
};
use crate::use_cases::orders::event::{Status, Taken, What};

const NAME: &str = "sales";

const REJECTION: Rule = Rule {
    sentence: "An order is only rejected if the stock is too low",
    anomalies: &["wrong-outcome"],
    causes: &[Cause::Plain("a delivery is lost, or an order is subtracted twice")],
    evidence: "order(s) with enough stock",
};
const COMPLETE: Rule = Rule {
    sentence: "Every accepted order is processed",
    anomalies: &["accepted-not-processed"],
    causes: &[Cause::Plain("buffered orders are only processed when another event arrives")],
    evidence: "processed order(s)",
};

pub(super) const RULES: CheckerRules =
    CheckerRules::new(NAME, &[PRICE, NEVER_OVERSOLD, REJECTION, LEVEL, ORDER_READ, FORWARDS, COMPLETE])
        .with_main(&[NEVER_OVERSOLD, COMPLETE]);

/// `window_ms`: the promise, if it is stated.
pub(super) fn sales(window_ms: Option<u64>) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, window_ms))
}

/// What never changes: the response to an event, and the outcome of an order.
pub(super) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    match op.f() {
        "send" => vec![response_to(&op.input()["id"], output)],
        "order" if Order::deserialize(output).is_ok_and(|order| order.is_final()) => {
            vec![(format!("the outcome of order {}", op.input()), output.clone())]
        }
        _ => Vec::new(),
    }
}

fn check(history: &History, operations: &[Operation<'_>], window_ms: Option<u64>) -> Finding {
    let mut unread = Vec::new();
    let skus = by_sku(operations, &mut unread);
    let mut report = Report::of(Vec::new(), &unread);
    let events = || skus.values().flat_map(|sku| sku.events.values());
    let buffers = events().flat_map(|sent| &sent.reads).any(|(order, _)| order.status == Status::Buffered);
    let limit_ms = window_ms.or((!buffers).then_some(0)).map(quiet_ms);
    let phases = Phases::of(history);
    let drained_ns = phases
        .began(Phase::Settle)
        .zip(limit_ms)
        .map(|((ns, _), ms)| ns.saturating_add(ms.saturating_mul(1_000_000)));
    let is_drained = |read: &Operation<'_>| {
        phases.is_final(read.invoke) && drained_ns.is_some_and(|ns| read.invoke.time >= ns)
    };
    events().for_each(|sent| statuses(sent, &mut report));
    let mut certain = Certain::default();
    for sku in skus.values() {
        prices(sku, &mut report);
        let bounds = Bounds::of(sku);
        bounds.check_levels(is_drained, &mut report);
        bounds.check_orders(&mut certain, &mut report);
    }
    for sent in
        events().filter(|sent| matches!(sent.event.what, What::Order { .. }) && sent.outcome().is_none())
    {
        let id = &sent.event.id;
        match sent.reads.last().filter(|(order, _)| order.status == Status::Buffered) {
            Some((_, read)) if is_drained(read) => {
                let message = format!(
                    "{} that order {id} is still buffered, though the promise `window-ms` allows {} ms \
                     after the load.",
                    answered(read),
                    limit_ms.unwrap_or(0)
                );
                let found = anomaly("accepted-not-processed", read.key(), &[sent.op, read], message);
                report.add(found.time_bound().marking("still buffered in the end"));
            }
            Some(_) => report.excuse(
                &COMPLETE,
                format!("order {id} was still buffered"),
                "Set a limit with `--promise window-ms=N`",
            ),
            None if sent.taken == Some(Taken::Accepted) => {
                report.undecided(format!("no `GET /orders/{id}` shows the outcome of that order"));
            }
            None => {}
        }
    }
    let count =
        |has: fn(&Order) -> bool| events().filter_map(Sent::outcome).filter(|(order, _)| has(order)).count();
    let confirmed = count(|order| order.status == Status::Confirmed);
    let reduced = count(|order| order.promotion.is_some());
    let sold_out = count(|order| order.status == Status::Rejected);
    let levels: usize = skus.values().map(|sku| sku.levels.len()).sum();
    let checked = format!(
        "{confirmed} orders confirmed, {reduced} at a lower price; {sold_out} sold out; {levels} reads of stock"
    );
    let is_vacuous = [reduced, sold_out, levels].contains(&0);
    let reads = events().map(|sent| sent.reads.len()).sum();
    report
        .finding(NAME, with_advice(checked, is_vacuous), is_vacuous)
        .tested(&PRICE, confirmed)
        .tested(&NEVER_OVERSOLD, certain.without_stock)
        .tested(&REJECTION, certain.with_stock)
        .tested(&LEVEL, levels)
        .tested(&ORDER_READ, reads)
        .tested(&FORWARDS, events().map(later_reads).sum())
        .tested(&COMPLETE, confirmed + sold_out)
}

/// How many reads of an order began after a response about it.
fn later_reads(sent: &Sent<'_>) -> usize {
    let shown = sent.reads.iter().find(|(order, _)| order.status != Status::None).map(|(_, read)| read.ret);
    let Some(first) = shown.into_iter().chain(sent.taken.map(|_| sent.op.ret)).min() else { return 0 };
    sent.reads.iter().filter(|(_, read)| first < read.call).count()
}

fn statuses(sent: &Sent<'_>, report: &mut Report) {
    let known = sent.reads.iter().find(|(order, _)| order.status != Status::None);
    for (order, read) in &sent.reads {
        let further = match order.status {
            Status::None => known,
            Status::Buffered => sent.outcome(),
            _ => None,
        };
        let (name, earlier, was) = match (order.status, further) {
            (_, Some((shown, earlier))) if earlier.ret < read.call => {
                ("went-back", *earlier, format!("was shown as {}", json!(shown.status)))
            }
            (Status::None, _) if sent.taken.is_some() && sent.op.ret < read.call => {
                ("went-back", sent.op, format!("was answered with {}", json!(sent.taken)))
            }
            (Status::Late, _) if sent.taken == Some(Taken::Accepted) => {
                ("read-otherwise", sent.op, "was accepted".to_owned())
            }
            (Status::Applied, _) => ("read-otherwise", sent.op, "was sent as an order".to_owned()),
            (Status::Buffered | Status::Confirmed | Status::Rejected, _) if !sent.is_possible() => {
                ("read-otherwise", sent.op, declined(sent).to_owned())
            }
            _ => continue,
        };
        let status = json!(order.status);
        let id = &sent.event.id;
        let message = format!(
            "{} with `status` {status} for order {id}, but it {was} ({}).",
            answered(read),
            which(earlier)
        );
        let found = anomaly(name, read.key(), &[earlier, read], message);
        report.add(found.blaming(read.index()).marking(format!("status {status}, but it {was}")));
    }
}

/// Why an event cannot have been accepted.
fn declined(sent: &Sent<'_>) -> &'static str {
    if sent.op.kind() == EventKind::Fail { "was refused" } else { "was answered as late" }
}

/// The `percent` of a promotion that may have been accepted, and is in force at this time.
fn discount(sent: &Sent<'_>, timestamp: u64) -> Option<u64> {
    let What::Promotion { percent, from, until, .. } = sent.event.what else { return None };
    (sent.is_possible() && (from..until).contains(&timestamp)).then_some(percent)
}

fn prices(sku: &Sku<'_>, report: &mut Report) {
    let mut events: Vec<_> = sku.events.values().collect();
    sort_by_key(&mut events, |sent| sent.event.timestamp);
    let mut promotions = Vec::new();
    for sent in events {
        let timestamp = sent.event.timestamp;
        promotions.push(sent);
        promotions.retain(|it| matches!(it.event.what, What::Promotion { until, .. } if until > timestamp));
        let What::Order { quantity, price, .. } = sent.event.what else { continue };
        let Some((order, read)) = sent.outcome().filter(|(order, _)| order.status == Status::Confirmed)
        else {
            continue;
        };
        let named = order.promotion.as_ref().and_then(|id| sku.events.get(id));
        let percent = named.and_then(|named| discount(named, timestamp));
        let earlier = promotions.iter().filter(|it| it.precedes_from < sent.op.call);
        let best = earlier.max_by_key(|it| discount(it, timestamp));
        let expected = total_price(quantity, price, percent.unwrap_or(0));
        let (promotion, but) = if order.promotion.is_some() && percent.is_none() {
            let why = match named {
                None => "was never sent for this SKU",
                Some(named) if !named.is_possible() => declined(named),
                Some(_) => "is not in force at its timestamp",
            };
            (named, format!("that promotion {why}"))
        } else if let Some(best) = best.filter(|best| discount(best, timestamp) > percent) {
            (Some(*best), format!("promotion {} is the best at its timestamp", best.event.id))
        } else if order.price != Some(expected) {
            (
                named,
                format!(
                    "quantity {quantity} at price {price} with {} % off is {expected}",
                    percent.unwrap_or(0)
                ),
            )
        } else {
            continue;
        };
        let message = format!(
            "{} with `price` {} and `promotion` {} for order {}, but {but}.",
            answered(read),
            json!(order.price),
            json!(order.promotion),
            sent.event.id
        );
        let shown_by: Vec<_> = promotion.map(|it| it.op).into_iter().chain([sent.op, read]).collect();
        report.add(anomaly("wrong-price", read.key(), &shown_by, message).blaming(read.index()).marking(but));
    }
}
