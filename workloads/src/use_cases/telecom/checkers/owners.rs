//! Each customer has one owner at a time. Every response names its node, its shard and the epoch.

use std::collections::{BTreeMap, HashMap};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{Finding, History, Operation};

use super::super::answers::By;
use super::Answers;
use crate::checking::real_time::{after_a_rise, went_back};
use crate::checking::report::{Report, anomaly_of, which};
use crate::checking::whole_history::Batch;

const NAME: &str = "owners";

const ONE_OWNER: Rule = Rule {
    sentence: "Only one node serves a shard in an epoch",
    anomalies: &["two-owners"],
    causes: &[Cause::Plain("a shard changes its owner or its range without a new epoch")],
    evidence: "later response(s) in an epoch",
};
const FENCED: Rule = Rule {
    sentence: "Responses for a customer never go back to an older shard epoch",
    anomalies: &["old-epoch-served"],
    causes: &[Cause::Plain("the old owner still serves a shard after the new one has begun")],
    evidence: "response(s) after a new epoch",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[ONE_OWNER, FENCED]);

pub(in crate::use_cases::telecom) const OWNERS: Batch = Batch::new(NAME, check);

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
            let mark = format!("node {}, not {}, at epoch {}", by.node, first.node, by.epoch);
            let found = anomaly_of("two-owners", Some(customer), message, &[earlier, op]);
            anomalies.push(found.blaming(op.index()).marking(mark));
        }
    }
    let answered: usize = by_customer.values().map(Vec::len).sum();
    let mut after_new_epoch = 0;
    for (customer, served) in by_customer {
        after_new_epoch += after_a_rise(&served, |(_, op)| op, |(by, _)| by.epoch).len();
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
            let mark = format!("epoch {}, after {}", by.epoch, newer.epoch);
            anomalies
                .push(anomaly_of("old-epoch-served", Some(customer), message, &[earlier, op]).marking(mark));
        }
    }
    let checked = format!("{answered} answers by {}", count(owners.len(), "owner"));
    Report::of(anomalies, &answers.unread)
        .finding(NAME, checked, answered == 0)
        .tested(&ONE_OWNER, answered - owners.len())
        .tested(&FENCED, after_new_epoch)
}
