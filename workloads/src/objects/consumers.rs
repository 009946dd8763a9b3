//! Checks that the consumers of a queue come back after faults. While others take over, no job is lost, so the checkers
//! of the queue itself cannot tell.
//!
//! A node that takes nothing may be a standby. It is only accused if the runner has stopped the others, and it still
//! took none of the jobs that it accepted.

use std::collections::BTreeMap;

use ordeal_checkers::format::seconds;
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{
    Anomaly, Checker, Consumer, ConsumerTrial, EarlyAnomaly, Event, EventKind, Finding, Intake, Message, Op,
    Operation, Remark, RunEvent, Timeline,
};

use crate::checking::operation_copy::Kept;
use crate::checking::report::{Report, anomaly, ended_ns};

const NAME: &str = "consumers";
const STOPPED: &str = "stopped-consumer";

const MAYBE_STANDBY: Ground = Ground::Undecidable(
    "It may be a standby; Ordeal can only tell if the consumers accept jobs, and have a role of their own",
);

const COMES_BACK: Rule = Rule {
    sentence: "Every consumer takes work again after a fault",
    anomalies: &[STOPPED],
    causes: &[Cause::Plain(
        "an error ends the consumer's loop, or it does not resubscribe after reconnecting",
    )],
    evidence: "consumer(s) after a fault",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[]).with_optional(&[COMES_BACK]);

/// The last delivery of each node, for the runner.
#[derive(Default)]
pub(super) struct Deliveries(BTreeMap<String, Consumer>);

impl Deliveries {
    /// Takes the completion of an operation that asks for one job.
    pub(super) fn observe(&mut self, take: &Op, completion: &Event) {
        if let Some(node) = &completion.node
            && completion.kind == EventKind::Ok
            && !completion.value.is_null()
        {
            let consumer =
                Consumer { node: node.to_string(), delivered_ns: completion.time, take: take.clone() };
            self.0.insert(consumer.node.clone(), consumer);
        }
    }

    pub(super) fn consumers(&self) -> Vec<Consumer> {
        self.0.values().cloned().collect()
    }
}

/// The checker, with the function that asks for one job.
pub(super) struct Consumers(pub(super) &'static str);

impl Checker for Consumers {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Observed { take: self.0, last: BTreeMap::new(), events: Vec::new() }))
    }
}

struct Observed {
    take: &'static str,
    /// The last delivery of each node.
    last: BTreeMap<String, Kept>,
    /// Those of the harness.
    events: Vec<Event>,
}

impl Intake for Observed {
    fn take(&mut self, op: &Operation<'_>) {
        let Some(node) = op.invoke.node.as_deref() else { return };
        let is_delivery = op.f() == self.take && op.output().is_some_and(|job| !job.is_null());
        if is_delivery && self.last.get(node).is_none_or(|last| last.op().ret < op.ret) {
            self.last.insert(node.to_owned(), Kept::of(op));
        }
    }

    fn mark(&mut self, event: &Event) {
        self.events.push(event.clone());
    }

    fn catch_up(&mut self, _running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        Some(Vec::new())
    }

    fn finish(self: Box<Self>) -> Finding {
        let healed_ns = Timeline::of(&self.events).faults.iter().map(|fault| fault.to_ns).max();
        let mut report = Report::default();
        let Some(healed_ns) = healed_ns.filter(|_| !self.last.is_empty()) else {
            return report.finding(NAME, "no consumer has met a fault".to_owned(), false);
        };
        let mut standbys = Vec::new();
        let mut silent = Excuse::new(MAYBE_STANDBY);
        for (node, last) in &self.last {
            let last = last.op();
            match self.trial_of(node) {
                None if ended_ns(&last) >= healed_ns => {}
                Some((_, ConsumerTrial { has_taken: true, stopped: None, .. })) => {}
                Some((_, ConsumerTrial { has_taken: true, .. })) => {
                    standbys.push(format!("{node} as a standby"));
                }
                Some((index, trial)) if trial.stopped.is_some() && trial.offered > 0 => {
                    report.add(stopped(&last, &trial, index));
                }
                _ => silent.note(|| format!("{node} took nothing after {}", seconds(ended_ns(&last)))),
            }
        }
        let checked = [&[count(self.last.len(), "consumer")], &standbys[..]].concat().join(", ");
        let mut finding = report.finding(NAME, checked, false);
        if !standbys.is_empty() {
            let standbys = count(standbys.len(), "standby node");
            finding = finding
                .with_remarks(Remark::LeftOut, [format!("that all consumers work at once ({standbys})")]);
        }
        finding.tested(&COMES_BACK, self.last.len()).excusing(&RULES, &COMES_BACK, &silent)
    }
}

impl Observed {
    /// What the runner has found out about this node, with the index of that event.
    fn trial_of(&self, node: &str) -> Option<(u64, ConsumerTrial)> {
        self.events.iter().rev().find_map(|event| match RunEvent::of(event)? {
            RunEvent::ConsumerAsked(trial) if trial.node == node => Some((event.index, trial)),
            _ => None,
        })
    }
}

/// `last`: its last delivery. `index`: that of the trial's event.
fn stopped(last: &Operation<'_>, trial: &ConsumerTrial, index: u64) -> Anomaly {
    let alone = match trial.stopped.as_deref().unwrap_or_default() {
        [] => String::new(),
        others => format!(" with {} stopped", others.join(", ")),
    };
    let message = Message::new(format!(
        "{} took its last job at {}, and none of {} new ones in {} s{alone}.",
        trial.node,
        seconds(ended_ns(last)),
        trial.offered,
        trial.for_ms / 1_000
    ))
    .and("If a standby needs longer to take over, raise `--ready-timeout`.");
    // That delivery was right, so no operation is blamed.
    let mut found = Anomaly { blamed: None, ..anomaly(STOPPED, None, &[last], message) };
    found.events.push(index);
    found.time_bound()
}

#[cfg(test)]
mod tests {
    use ordeal_core::Verdict;
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, checked, fault, history, outcomes};

    /// Both nodes take a job before a fault, and only n2 after it. Then n1 has this trial.
    fn finding(trial: Option<ConsumerTrial>) -> Finding {
        let take = |from_ms, node, job| Line::new(from_ms, "take", Value::Null, job).at(node);
        let lines = [
            take(0, "n1", json!(1)),
            take(10, "n2", json!(2)),
            take(300, "n1", json!(null)),
            take(310, "n2", json!(3)),
        ];
        let mut events = fault("pause", &json!({"nodes": [0]}), 100, 200);
        events.extend(trial.map(|trial| RunEvent::ConsumerAsked(trial).at(900_000_000)));
        checked(&Consumers("take"), &history(&lines, events))
    }

    fn alone() -> ConsumerTrial {
        let stopped = Some(vec!["n2".to_owned()]);
        ConsumerTrial { node: "n1".to_owned(), stopped, offered: 40, for_ms: 60_000, has_taken: false }
    }

    #[test]
    fn a_consumer_that_takes_nothing_when_it_is_alone_is_accused() {
        let finding = finding(Some(alone()));
        assert_eq!(finding.verdict, Verdict::Invalid);
        assert!(finding.anomalies[0].message.contains("none of 40 new ones in 60 s with n2 stopped"));
    }

    #[test]
    fn a_standby_is_named_but_not_accused() {
        let standby = finding(Some(ConsumerTrial { has_taken: true, ..alone() }));
        assert_eq!(standby.remarks[&Remark::LeftOut], ["that all consumers work at once (1 standby node)"]);
        assert_eq!(standby.summary, "2 consumers, n1 as a standby");
        assert_eq!(outcomes(&standby, &RULES), ["2 consumers after a fault"]);
        let doubtful = [
            None,
            Some(ConsumerTrial { stopped: None, ..alone() }),
            Some(ConsumerTrial { offered: 0, ..alone() }),
        ];
        for finding in doubtful.map(finding) {
            assert_eq!(
                (finding.verdict, outcomes(&finding, &RULES)),
                (Verdict::Valid, vec!["not tested".into()])
            );
        }
    }

    #[test]
    fn without_a_fault_the_rule_is_not_listed() {
        let take = Line::new(0, "take", Value::Null, json!(1));
        assert!(outcomes(&checked(&Consumers("take"), &history(&[take], Vec::new())), &RULES).is_empty());
    }
}
