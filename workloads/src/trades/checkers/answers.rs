//! Every client gets the response to its own request, with the same correlation id and details.

use ordeal_checkers::format::count;
use ordeal_core::{Finding, History, Operation, Verdict};
use serde::Deserialize;

use super::super::Details;
use super::super::answers::{Answer, Status};
use super::{conclude, trade_of};
use crate::batch::Batch;
use crate::report::{anomaly_of, answered, parsed};

const NAME: &str = "answers";

pub(in crate::trades) const ANSWERS: Batch = Batch::new(NAME, check);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let mut anomalies = Vec::new();
    let mut unread = Vec::new();
    let mut replies = 0;
    for op in operations {
        let Some(trade) = trade_of(op) else { continue };
        let Some(answer) = parsed::<Answer>(op, &mut unread) else { continue };
        replies += 1;
        if let Some(why) = foreign(op, trade, &answer) {
            let message = format!("{} {why}.", answered(op));
            anomalies.push(anomaly_of("swapped-reply", Some(trade), message, &[op]));
        }
    }
    let otherwise = match replies {
        0 => (Verdict::Vacuous, "there were no responses".to_owned()),
        _ => (Verdict::Valid, format!("{} to the right request", count(replies, "answer"))),
    };
    conclude(NAME, anomalies, &unread, otherwise)
}

/// Why the response belongs to another request, if it does.
fn foreign(op: &Operation<'_>, trade: &str, answer: &Answer) -> Option<String> {
    if answer.correlation_id != trade {
        return Some(format!("about trade {} instead of {trade}", answer.correlation_id));
    }
    let asked = Details::deserialize(op.input()).ok().filter(|_| op.f() == "submit")?;
    let details = answer.details.as_ref();
    let relevant = answer.status >= Status::Confirmed || details.is_some();
    let in_words = || details.map_or_else(|| "no details".to_owned(), Details::to_string);
    (relevant && details != Some(&asked)).then(|| format!("with {}, but was asked for {asked}", in_words()))
}
