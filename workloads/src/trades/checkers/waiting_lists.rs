//! No request waits longer than the node permits (`entry-too-old`), and none is left at the end (`entry-leaked`).
//! Every entry is about a trade that a client has named (`invented-entry`).

use std::collections::HashSet;

use ordeal_checkers::Phases;
use ordeal_core::internal::TimeBound;
use ordeal_core::{Finding, History, Operation, Verdict};

use super::super::answers::WaitingList;
use super::{conclude, trade_of};
use crate::batch::Batch;
use crate::report::{anomaly_of, answered, parsed};

const NAME: &str = "waiting-lists";
/// The tolerance for measurement errors, in milliseconds.
const SLACK_MS: u64 = 500;

pub(in crate::trades) const WAITING_LISTS: Batch = Batch::new(NAME, check);

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let phases = Phases::of(history);
    let requested: HashSet<&str> = operations.iter().filter_map(trade_of).collect();
    let (mut anomalies, mut unread, mut entries, mut finals) = (Vec::new(), Vec::new(), 0, 0);
    for op in operations.iter().filter(|op| op.f() == "waiting-list") {
        let Some(list) = parsed::<WaitingList>(op, &mut unread) else { continue };
        let is_final = phases.is_final(op.invoke);
        finals += usize::from(is_final);
        for entry in list.pending {
            entries += 1;
            let trade = Some(&*entry.correlation_id);
            if !requested.contains(&*entry.correlation_id) {
                let message = format!("{} with a request for this trade, which nobody sent.", answered(op));
                anomalies.push(anomaly_of("invented-entry", trade, message, &[op]));
            }
            if entry.age_ms > list.expiry_ms + SLACK_MS {
                let message = format!(
                    "{} with a request that has waited {} ms for {}, though {} ms is the limit.",
                    answered(op),
                    entry.age_ms,
                    entry.waits_for,
                    list.expiry_ms
                );
                anomalies.push(anomaly_of("entry-too-old", trade, message, &[op]).time_bound());
            }
            if is_final {
                let message = format!(
                    "{}, in the end, with a request that still waits for {}. It has waited {} ms.",
                    answered(op),
                    entry.waits_for,
                    entry.age_ms
                );
                anomalies.push(anomaly_of("entry-leaked", trade, message, &[op]));
            }
        }
    }
    let otherwise = match (finals, entries) {
        (0, _) => (Verdict::Unknown, "the final reads include no waiting list".to_owned()),
        (_, 0) => (Verdict::Vacuous, "no waiting request was observed".to_owned()),
        _ => (
            Verdict::Valid,
            format!("{entries} waiting requests observed, none too old and none left at the end"),
        ),
    };
    conclude(NAME, anomalies, &unread, otherwise)
}
