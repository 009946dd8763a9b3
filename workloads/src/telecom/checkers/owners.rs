//! Each customer has one owner at a time.
//!
//! - All responses for a shard at one epoch come from the same node (`two-owners`).
//! - Once a customer was served at an epoch, it is not served at an earlier one (`old-epoch-served`).

use std::collections::{BTreeMap, HashMap};

use ordeal_checkers::format::count;
use ordeal_core::{Finding, History, Operation};

use super::super::answers::By;
use super::Answers;
use crate::batch::Batch;
use crate::real_time::went_back;
use crate::report::{Report, anomaly_of, which};

const NAME: &str = "owners";

pub(in crate::telecom) const OWNERS: Batch = Batch::new(NAME, check);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let answers = Answers::of(operations);
    let mut by_customer: BTreeMap<&str, Vec<(&By, &Operation<'_>)>> = BTreeMap::new();
    let mut owners: HashMap<(u64, u64), (&By, &Operation<'_>)> = HashMap::new();
    let mut anomalies = Vec::new();
    for (customer, by, op) in answers.served() {
        by_customer.entry(customer).or_default().push((by, op));
        let (first, earlier) = *owners.entry((by.shard, by.epoch)).or_insert((by, op));
        if first.node != by.node {
            let message = format!(
                "{} served {} as the owner of shard {} at epoch {}, but so did {} with {}.",
                by.node,
                which(op),
                by.shard,
                by.epoch,
                first.node,
                which(earlier)
            );
            anomalies.push(anomaly_of("two-owners", Some(customer), message, &[earlier, op]));
        }
    }
    let answered: usize = by_customer.values().map(Vec::len).sum();
    for (customer, served) in by_customer {
        let old = went_back(served, |(_, op)| op, |(by, _)| by.epoch);
        // One anomaly per customer is enough.
        if let Some(((newer, earlier), (by, op))) = old.into_iter().next() {
            let message = format!(
                "{} served {} by the old epoch {}, after {} had served {} by epoch {}.",
                by.node,
                which(op),
                by.epoch,
                newer.node,
                which(earlier),
                newer.epoch
            );
            anomalies.push(anomaly_of("old-epoch-served", Some(customer), message, &[earlier, op]));
        }
    }
    let checked = format!("{answered} answers by {}", count(owners.len(), "owner"));
    Report::of(anomalies, &answers.unread).finding(NAME, checked, answered == 0)
}
