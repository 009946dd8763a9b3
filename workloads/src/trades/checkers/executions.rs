//! The end state of the business core, by what clients were told.
//!
//! - Every final ledger has each trade that was confirmed (`not-executed`) once (`executed-twice`), with the right
//!   position (`wrong-position`), and no other trade or details (`executed-otherwise`).
//! - No final read shows that an accepted request is still undecided (`accepted-then-forgotten`).

use std::collections::BTreeSet;

use ordeal_checkers::Phases;
use ordeal_checkers::format::count;
use ordeal_core::{Anomaly, Finding, History, Operation, Verdict};

use super::ledgers::repeated;
use super::{TradeFacts, Trades, conclude, facts_by_trade, finals};
use crate::batch::Batch;
use crate::report::{anomaly_of, answered, result, which};
use crate::trades::Details;
use crate::trades::answers::{Booking, Bookings, Status};

const NAME: &str = "executions";

pub(in crate::trades) const EXECUTIONS: Batch = Batch::new(NAME, check);

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let phases = Phases::of(history);
    let trades = facts_by_trade(operations, &mut Vec::new());
    let mut unread = Vec::new();
    let ledgers = finals::<Bookings>(history, operations, "ledger", &mut unread);
    let mut anomalies = Vec::new();
    for (Bookings { bookings }, op) in ledgers.values() {
        anomalies.extend(repeated(bookings, op));
        anomalies.extend(bookings.iter().filter_map(|booking| unexpected(booking, &trades, op)));
        let booked: BTreeSet<&str> = bookings.iter().map(|booking| &*booking.correlation_id).collect();
        for (trade, facts) in trades.iter().filter(|(trade, _)| !booked.contains(**trade)) {
            // What is first seen in the final reads may not have reached every ledger yet.
            if let Some((_, by)) = facts.confirmed().filter(|(_, by)| !phases.is_final(by.invoke)) {
                let message = format!(
                    "{} with a ledger that lacks this trade, though {} had shown that it is confirmed.",
                    answered(op),
                    which(by)
                );
                anomalies.push(anomaly_of("not-executed", Some(trade), message, &[by, op]));
            }
        }
    }
    anomalies.extend(trades.iter().filter_map(|(trade, facts)| forgotten(trade, facts, &phases)));
    anomalies.extend(undecided_but_booked(operations, &trades, &phases));
    let otherwise = match ledgers.values().map(|(ledger, _)| ledger.bookings.len()).max() {
        None => (Verdict::Vacuous, "no node returned the ledger".to_owned()),
        Some(0) => (Verdict::Vacuous, "nothing was executed".to_owned()),
        Some(lines) => {
            (Verdict::Valid, format!("{} in {}", count(lines, "trade"), count(ledgers.len(), "ledger")))
        }
    };
    conclude(NAME, anomalies, &unread, otherwise)
}

/// The anomaly if a booking does not match the details of its trade: the confirmed ones, or else any that were sent.
fn unexpected(booking: &Booking, trades: &Trades<'_>, op: &Operation<'_>) -> Option<Anomaly> {
    let Booking { correlation_id: trade, volume, counterparty, .. } = booking;
    let fits = |details: &Details| (&details.volume, &details.counterparty) == (volume, counterparty);
    let none = TradeFacts::default();
    let facts = trades.get(&**trade).unwrap_or(&none);
    let rejected = facts.responses.iter().find(|(answer, _)| answer.status == Status::Rejected);
    let (why, by) = match (facts.confirmed(), rejected) {
        (Some((details, _)), _) if fits(details) => return None,
        (Some((details, by)), _) => (format!("{} had confirmed {details}", which(by)), Some(by)),
        (None, Some((_, by))) => (format!("{} had rejected the trade", which(by)), Some(*by)),
        (None, None) if facts.asked.iter().any(|(details, _)| fits(details)) => return None,
        (None, None) => ("nobody had submitted that".to_owned(), None),
    };
    let message = format!("{} that it executed {volume} with {counterparty}, but {why}.", answered(op));
    Some(anomaly_of("executed-otherwise", Some(trade), message, &Vec::from_iter(by.into_iter().chain([op]))))
}

/// The anomalies of trades that a ledger had before the final reads, which show them as undecided.
fn undecided_but_booked(
    operations: &[Operation<'_>],
    trades: &Trades<'_>,
    phases: &Phases<'_>,
) -> Vec<Anomaly> {
    let mut earlier = operations.iter().rev().filter(|op| op.f() == "ledger" && !phases.is_final(op.invoke));
    let Some((ledger, op)) = earlier.find_map(|op| Some((result::<Bookings>(op).ok()??, op))) else {
        return Vec::new();
    };
    let undecided = |booking: &Booking| {
        let trade = &*booking.correlation_id;
        let (last, read) =
            trades.get(trade)?.responses.last().filter(|(_, read)| phases.is_final(read.invoke))?;
        let message = || {
            format!(
                "{} that the trade is {}, though {} had shown it as executed.",
                answered(read),
                last.status,
                which(op)
            )
        };
        (last.status <= Status::Pending)
            .then(|| anomaly_of("executed-otherwise", Some(trade), message(), &[op, read]))
    };
    ledger.bookings.iter().filter_map(undecided).collect()
}

/// The anomaly if a final read is behind a request that was answered as pending.
fn forgotten(trade: &str, facts: &TradeFacts<'_>, phases: &Phases<'_>) -> Option<Anomaly> {
    let (last, read) = facts.responses.last().filter(|(_, op)| phases.is_final(op.invoke))?;
    let (_, request) = facts.responses.iter().find(|(answer, op)| {
        answer.status == Status::Pending && Status::due_after(op.f()).is_some_and(|due| last.status < due)
    })?;
    let message = format!(
        "{} that the trade is {}, though {} had been accepted.",
        answered(read),
        last.status,
        which(request)
    );
    Some(anomaly_of("accepted-then-forgotten", Some(trade), message, &[request, read]))
}
