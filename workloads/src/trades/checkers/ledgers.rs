//! Every node executes every confirmed trade once: its ledger has one booking, and the counterparty's position changes
//! by the trade's volume.
//!
//! In the final reads, no ledger has a trade twice (`executed-twice`), all positions are correct (`wrong-position`),
//! and the ledger contains every trade that the node has as confirmed (`not-executed`) and nothing else
//! (`executed-otherwise`).

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::format::count;
use ordeal_core::{Anomaly, Checker, EventKind, Finding, History, Operation, Verdict};

use super::super::Details;
use super::super::answers::{Booking, Copies, Ledger, Status};
use super::{conclude, finals, trade_of};
use crate::batch::Batch;
use crate::report::{anomaly_of, answered};

const NAME: &str = "ledgers";

/// The checker for this many nodes.
pub(in crate::trades) fn ledgers_checker(nodes: usize) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, nodes))
}

fn check(history: &History, operations: &[Operation<'_>], nodes: usize) -> Finding {
    let mut unread = Vec::new();
    let ledgers = finals::<Ledger>(history, operations, "ledger", &mut unread);
    let copies = finals::<Copies>(history, operations, "copies", &mut unread);
    let mut anomalies = Vec::new();
    let mut lines = 0;
    // A request with an unknown outcome may take effect between the reads of a node's copies and its ledger.
    let open: BTreeSet<&str> =
        operations.iter().filter(|op| op.kind() == EventKind::Info).filter_map(trade_of).collect();
    for (node, (ledger, op)) in &ledgers {
        lines += ledger.bookings.len();
        anomalies.extend(repeated(&ledger.bookings, op));
        if let Some((copies, _)) = copies.get(node) {
            anomalies.extend(compared(ledger, copies, &open, op));
        }
    }
    let otherwise = if ledgers.len() < nodes || copies.len() < nodes {
        (Verdict::Unknown, format!("{} of {} nodes returned their ledgers", ledgers.len(), nodes))
    } else if lines == 0 {
        (Verdict::Vacuous, "nothing was executed".to_owned())
    } else {
        (Verdict::Valid, format!("{} at {} nodes", count(lines, "execution"), nodes))
    };
    conclude(NAME, anomalies, &unread, otherwise)
}

/// Checks that no trade appears twice and that positions add up.
pub(super) fn repeated(bookings: &[Booking], op: &Operation<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let (mut seen, mut positions) = (BTreeSet::new(), BTreeMap::<&str, u64>::new());
    for (line, booking) in bookings.iter().enumerate() {
        let trade = &*booking.correlation_id;
        let position = positions.entry(&booking.counterparty).or_default();
        *position = position.saturating_add(booking.volume);
        if !seen.insert(trade) {
            let message = format!(
                "{} with a ledger that has this trade twice, the second time in line {line}.",
                answered(op)
            );
            anomalies.push(anomaly_of("executed-twice", Some(trade), message, &[op]));
        }
        if *position != booking.position {
            let message = format!(
                "{} with a position of {} for {} in line {line} of its ledger, which adds up to {position}.",
                answered(op),
                booking.position,
                booking.counterparty
            );
            anomalies.push(anomaly_of("wrong-position", Some(trade), message, &[op]));
            // Later bookings are compared with this position.
            *position = booking.position;
        }
    }
    anomalies
}

/// Compares the ledger with the same node's copies, which were read just before. `open`: trades with requests of
/// unknown outcome.
fn compared(ledger: &Ledger, copies: &Copies, open: &BTreeSet<&str>, op: &Operation<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let mut booked = BTreeSet::new();
    for booking in &ledger.bookings {
        let trade = &*booking.correlation_id;
        booked.insert(trade);
        let copy = copies.copies.get(trade).filter(|copy| copy.status >= Status::Confirmed);
        let details = copy.and_then(|copy| copy.details.as_ref());
        if details.is_none() && open.contains(trade) {
            continue;
        }
        if details.is_none_or(|d| (d.volume, &d.counterparty) != (booking.volume, &booking.counterparty)) {
            let message = format!(
                "{} that it executed {} with {}, but it has the trade as {}.",
                answered(op),
                booking.volume,
                booking.counterparty,
                details.map_or_else(|| "not confirmed".to_owned(), Details::to_string)
            );
            anomalies.push(anomaly_of("executed-otherwise", Some(trade), message, &[op]));
        }
    }
    for (trade, copy) in &copies.copies {
        if copy.status >= Status::Confirmed && !booked.contains(&**trade) {
            let message = format!(
                "{} with a ledger that lacks this trade, though that node has it as confirmed.",
                answered(op)
            );
            anomalies.push(anomaly_of("not-executed", Some(trade), message, &[op]));
        }
    }
    anomalies
}
