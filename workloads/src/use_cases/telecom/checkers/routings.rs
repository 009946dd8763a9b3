//! Every routing table covers all customers, and is at least as new as any epoch that a client had received before.

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Finding, History, Operation};

use super::super::answers::{Routing, in_order};
use super::super::limits::WITHOUT_SHARDS;
use super::Answers;
use crate::checking::real_time::{after_a_rise, went_back};
use crate::checking::report::{Report, anomaly_of, answered, which};
use crate::checking::whole_history::Batch;
use crate::use_cases::parts::reasons::never_succeeded;

const NAME: &str = "routing";

const COVERED: Rule = Rule {
    sentence: "The routing table has each customer in exactly one shard",
    anomalies: &["customers-without-owner", "customers-with-two-owners"],
    causes: &[Cause::Plain("a split does not replace the old range by the new ones in one step")],
    evidence: "routing table(s)",
};
const CURRENT: Rule = Rule {
    sentence: "The routing table never goes back to an older epoch",
    anomalies: &["routing-went-back"],
    causes: &[Cause::Plain("a node answers from its own copy of the table, without asking the leader")],
    evidence: "routing table(s) after a new epoch",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[COVERED, CURRENT]);

pub(in crate::use_cases::telecom) const ROUTINGS: Batch = Batch::new(NAME, check);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let answers = Answers::of(operations);
    let mut anomalies: Vec<Anomaly> =
        answers.routings.iter().filter_map(|(routing, op)| uncovered(routing, op)).collect();
    let of_tables = answers.routings.iter().map(|(routing, op)| (routing.epoch, *op));
    let received = Vec::from_iter(of_tables.chain(answers.served().map(|(_, by, op)| (by.epoch, op))));
    let after_new_epoch = after_a_rise(&received, |(_, op)| op, |(epoch, _)| *epoch);
    let after_new_epoch = after_new_epoch.iter().filter(|(_, op)| op.f() == "routing").count();
    let old = went_back(received, |(_, op)| op, |(epoch, _)| *epoch);
    for ((newer, earlier), (older, op)) in old.into_iter().filter(|(_, (_, op))| op.f() == "routing") {
        let message = format!(
            "{} with the old epoch {older}, after {} had shown the newer epoch {newer}.",
            answered(op),
            which(earlier)
        );
        let mark = format!("epoch {older}, after {newer}");
        anomalies.push(anomaly_of("routing-went-back", None, message, &[earlier, op]).marking(mark));
    }
    let epochs = answers.routings.iter().map(|(routing, _)| routing.epoch);
    let last = epochs.max().unwrap_or(0);
    let checked = match answers.routings.len() {
        0 => never_succeeded(operations, "routing", "GET /routing", WITHOUT_SHARDS),
        tables => format!("{}, the last of epoch {last}", count(tables, "routing table")),
    };
    let report = Report::of(anomalies, &answers.unread);
    report
        .finding(NAME, checked, answers.routings.is_empty())
        .with("epoch", last)
        .tested(&COVERED, answers.routings.len())
        .tested(&CURRENT, after_new_epoch)
        .independent(&COVERED, &[CURRENT])
        .independent(&CURRENT, &[COVERED])
}

/// The anomaly if a customer is in no shard, or in two.
fn uncovered(routing: &Routing, op: &Operation<'_>) -> Option<Anomaly> {
    let mut shards: Vec<_> = routing.shards.iter().collect();
    sort_by_key(&mut shards, |shard| shard.from.as_deref().map(in_order));
    let tell = |name, what: String| {
        let message = format!("{} at epoch {} {what}.", answered(op), routing.epoch);
        Some(anomaly_of(name, None, message, &[op]))
    };
    let (Some(first), Some(last)) = (shards.first(), shards.last()) else {
        return tell("customers-without-owner", "without any shard".to_owned());
    };
    if first.from.is_some() || last.to.is_some() {
        return tell(
            "customers-without-owner",
            "with shards that leave out the first or the last customers".to_owned(),
        );
    }
    let mut pairs = shards.windows(2).filter(|pair| pair[0].to != pair[1].from);
    let pair = pairs.next()?;
    let between = format!(
        "with shard {} up to {}, though shard {}, the next one, begins at {}",
        pair[0].shard,
        pair[0].to.as_deref().unwrap_or("the end"),
        pair[1].shard,
        pair[1].from.as_deref().unwrap_or("the start")
    );
    let gap = match (&pair[0].to, &pair[1].from) {
        (Some(to), Some(from)) => in_order(to) < in_order(from),
        _ => false,
    };
    tell(if gap { "customers-without-owner" } else { "customers-with-two-owners" }, between)
}
