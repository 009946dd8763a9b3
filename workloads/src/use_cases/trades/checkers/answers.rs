//! Every client gets the response to its own request, with the same correlation id and details.

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Finding, History, Operation, Verdict};
use serde::Deserialize;

use super::super::Details;
use super::super::answers::{Answer, Status};
use super::{conclude, trade_of};
use crate::checking::report::{anomaly_of, answered, parsed};
use crate::checking::whole_history::Batch;

const NAME: &str = "answers";

pub(in crate::use_cases::trades) const ANSWERS: Batch = Batch::new(NAME, check);

const OWN_RESPONSE: Rule = Rule {
    sentence: "Each client gets the response to its own request",
    anomalies: &["swapped-reply"],
    causes: &[Cause::Plain("a reply goes to the wrong waiting request, or a reused id gets no 409")],
    evidence: "response(s)",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[OWN_RESPONSE]);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let mut anomalies = Vec::new();
    let mut unread = Vec::new();
    let mut replies = 0;
    for op in operations {
        let Some(trade) = trade_of(op) else { continue };
        let Some(answer) = parsed::<Answer>(op, &mut unread) else { continue };
        replies += 1;
        anomalies.extend(foreign(op, trade, &answer));
    }
    let otherwise = match replies {
        0 => (Verdict::Vacuous, "there were no responses".to_owned()),
        _ => (Verdict::Valid, format!("{} to the right request", count(replies, "answer"))),
    };
    conclude(NAME, anomalies, &unread, otherwise).tested(&OWN_RESPONSE, replies)
}

/// The anomaly if the response belongs to another request.
fn foreign(op: &Operation<'_>, trade: &str, answer: &Answer) -> Option<Anomaly> {
    let swapped = |what: String, mark: String| {
        let message = format!("{} {what}.", answered(op));
        Some(anomaly_of("swapped-reply", Some(trade), message, &[op]).marking(mark))
    };
    let id = &answer.correlation_id;
    if id != trade {
        return swapped(format!("about trade {id} instead of {trade}"), format!("about {id}, not {trade}"));
    }
    let asked = Details::deserialize(op.input()).ok().filter(|_| op.f() == "submit")?;
    match &answer.details {
        Some(details) if *details != asked => {
            swapped(format!("with {details}, but was asked for {asked}"), details.instead_of(&asked))
        }
        None if answer.status >= Status::Confirmed => {
            swapped(format!("with no details, but was asked for {asked}"), "lacks the details".to_owned())
        }
        _ => None,
    }
}
