//! Each trade is decided once, and no later response contradicts the decision.
//!
//! - No trade is both confirmed and rejected (`confirmed-and-rejected`), confirmed with two different details
//!   (`two-details-confirmed`), or confirmed with details that nobody had submitted by then (`confirmed-unasked`).
//! - Once a client was told that a trade is decided or settled, no later read returns an earlier status (`went-back`).
//!   The status `pending` in the response to a submission or a settlement only means that the request was accepted.

use ordeal_core::{Anomaly, Finding, History, Operation, Verdict};

use super::super::answers::{Answer, Status};
use super::{TradeFacts, conclude, facts_by_trade};
use crate::batch::Batch;
use crate::report::{anomaly_of, answered, which};

const NAME: &str = "decisions";

pub(in crate::trades) const DECISIONS: Batch = Batch::new(NAME, check);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let mut unread = Vec::new();
    let trades = facts_by_trade(operations, &mut unread);
    let mut anomalies = Vec::new();
    for (trade, facts) in &trades {
        anomalies.extend(contradiction(trade, facts));
        anomalies.extend(unasked(trade, facts));
        anomalies.extend(went_back(trade, facts));
    }
    let count = |status| {
        trades.values().filter(|facts| facts.responses.iter().any(|(a, _)| a.status == status)).count()
    };
    let [confirmed, rejected, settled] = [Status::Confirmed, Status::Rejected, Status::Settled].map(count);
    let otherwise = match (confirmed, settled) {
        (0, _) => (Verdict::Vacuous, "no trade was confirmed".to_owned()),
        (_, 0) => (Verdict::Vacuous, "no trade was settled".to_owned()),
        _ => {
            let counts = format!("{confirmed} trades confirmed, {settled} settled, {rejected} rejected");
            (Verdict::Valid, format!("{counts}, and no decision changed"))
        }
    };
    let finding = conclude(NAME, anomalies, &unread, otherwise);
    finding.with("confirmed", confirmed).with("rejected", rejected).with("settled", settled)
}

fn contradiction(trade: &str, facts: &TradeFacts<'_>) -> Option<Anomaly> {
    let (details, confirmed) = facts.confirmed()?;
    if let Some((_, rejected)) = facts.responses.iter().find(|(answer, _)| answer.status == Status::Rejected)
    {
        let message = format!(
            "{} that the trade is rejected, but {} that it is confirmed.",
            answered(rejected),
            which(confirmed)
        );
        return Some(anomaly_of("confirmed-and-rejected", Some(trade), message, &[confirmed, *rejected]));
    }
    let (other, op) = facts.responses_at_least(Status::Confirmed).find(|(other, _)| *other != details)?;
    let message = format!(
        "{} that the trade is confirmed as {other}, but {} had {details}.",
        answered(op),
        which(confirmed)
    );
    Some(anomaly_of("two-details-confirmed", Some(trade), message, &[confirmed, op]))
}

fn unasked(trade: &str, facts: &TradeFacts<'_>) -> Option<Anomaly> {
    let asked = |details: &_, op: &Operation<'_>| {
        facts.asked.iter().any(|(asked, submit)| asked == details && submit.call < op.ret)
    };
    let (details, op) =
        facts.responses_at_least(Status::Confirmed).find(|(details, op)| !asked(details, op))?;
    let message =
        format!("{} that the trade is confirmed as {details}, which nobody had asked for.", answered(op));
    Some(anomaly_of("confirmed-unasked", Some(trade), message, &[op]))
}

/// How final the status is: 0 undecided, 1 decided, 2 settled.
fn level(answer: &Answer) -> u8 {
    match answer.status {
        Status::None | Status::Pending => 0,
        Status::Rejected | Status::Confirmed => 1,
        Status::Settled => 2,
    }
}

fn went_back(trade: &str, facts: &TradeFacts<'_>) -> Option<Anomaly> {
    let first =
        |least| facts.responses.iter().filter(move |(a, _)| level(a) >= least).min_by_key(|(_, op)| op.ret);
    let reads = facts.responses.iter().filter(|(_, op)| op.f() == "read");
    let mut back = reads.filter_map(|(answer, op)| {
        let (before, earlier) = first(level(answer) + 1).filter(|(_, earlier)| earlier.ret < op.call)?;
        Some((before, *earlier, answer, *op))
    });
    let (before, earlier, answer, op) = back.next()?;
    let message = format!(
        "{} that the trade is {}, after {} had shown that it is {}.",
        answered(op),
        answer.status,
        which(earlier),
        before.status
    );
    Some(anomaly_of("went-back", Some(trade), message, &[earlier, op]))
}
