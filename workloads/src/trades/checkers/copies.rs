//! The nodes' copies of trades agree with the responses to clients, and with each other.
//!
//! - A majority of the nodes has confirmed a confirmed trade with the same details (`confirmed-without-majority`).
//! - Every settlement node has confirmed a settled trade (`settled-below-high-water-mark`).
//! - No two nodes have different decisions (`copies-disagree`).
//!
//! These hold from the moment a client was informed, so every later copy counts. For the final reads, in addition:
//!
//! - Every node knows a confirmed trade (`confirmed-trade-missing`).
//! - Every accepted request is decided, or settled (`accepted-then-forgotten`).

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::format::Asked;
use ordeal_core::{Anomaly, Checker, Finding, History, Key, Operation, Verdict};

use super::super::Details;
use super::super::answers::{Copies, Copy, OwnCopy, Status};
use super::{TradeFacts, conclude, facts_by_trade, finals};
use crate::batch::Batch;
use crate::report::{acknowledged, anomaly_of, answered, node, parsed, when};

const NAME: &str = "copies";
/// The role whose nodes must all confirm a settlement.
const SETTLEMENT: &str = "settlement";

/// The checker for this many nodes.
pub(in crate::trades) fn copies_checker(nodes: usize) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, nodes))
}

/// What the history reveals about one trade.
struct Trade<'a> {
    name: &'a str,
    facts: &'a TradeFacts<'a>,
    /// The final copies, one per node.
    finals: Vec<ObservedCopy<'a>>,
    /// Copies that were read earlier.
    early: Vec<ObservedCopy<'a>>,
    nodes: usize,
}

/// A node's copy of a trade, with the operation that returned it.
#[derive(Clone, Copy)]
struct ObservedCopy<'a> {
    node: &'a str,
    role: &'a str,
    /// `None` if the node does not have the trade.
    copy: Option<&'a Copy>,
    op: &'a Operation<'a>,
}

fn check(history: &History, operations: &[Operation<'_>], nodes: usize) -> Finding {
    let mut unread = Vec::new();
    let facts_by_trade = facts_by_trade(operations, &mut unread);
    let copies = finals::<Copies>(history, operations, "copies", &mut unread);
    let names: BTreeSet<&str> = copies
        .values()
        .flat_map(|(of, _)| of.copies.keys().map(String::as_str))
        .chain(facts_by_trade.keys().copied())
        .collect();
    let mut early: BTreeMap<&str, Vec<(OwnCopy, &Operation<'_>)>> = BTreeMap::new();
    for op in operations.iter().filter(|op| op.f() == "copy") {
        let Some(Key::Text(trade)) = op.key() else { continue };
        early.entry(trade).or_default().extend(parsed(op, &mut unread).map(|own| (own, op)));
    }
    let nothing = TradeFacts::default();
    let mut anomalies = Vec::new();
    let mut settled = 0;
    for name in names {
        let finals = copies
            .iter()
            .map(|(node, (of, op))| ObservedCopy { node, role: &of.role, copy: of.copies.get(name), op })
            .collect();
        let facts = facts_by_trade.get(name).unwrap_or(&nothing);
        let early = early
            .get(name)
            .into_iter()
            .flatten()
            .map(|(own, op)| ObservedCopy { node: node(op), role: &own.role, copy: Some(&own.copy), op })
            .collect();
        let trade = Trade { name, facts, finals, early, nodes };
        settled += usize::from(trade.settled().is_some());
        anomalies.extend(trade.anomalies());
    }
    let otherwise = if copies.len() < nodes {
        let heard: Vec<&str> = copies.keys().copied().collect();
        (
            Verdict::Unknown,
            format!("only {} of {} nodes returned their copies: {}", heard.len(), nodes, heard.join(", ")),
        )
    } else if !copies.values().any(|(of, _)| of.role == SETTLEMENT) {
        (
            Verdict::Unknown,
            "no node has the `role` settlement; a system without roles needs `--promise pattern=false`"
                .to_owned(),
        )
    } else if settled == 0 {
        (Verdict::Vacuous, "no trade was settled".to_owned())
    } else {
        (Verdict::Valid, format!("{nodes} nodes have the same trades, {settled} of them settled"))
    };
    conclude(NAME, anomalies, &unread, otherwise)
}

impl<'a> Trade<'a> {
    fn anomalies(&self) -> Vec<Anomaly> {
        let checks =
            [self.disagreement(), self.minority(), self.missing(), self.below_mark(), self.forgotten()];
        checks.into_iter().flatten().collect()
    }

    /// All copies, earlier and final.
    fn seen(&self) -> impl Iterator<Item = ObservedCopy<'a>> {
        self.early.iter().chain(&self.finals).copied()
    }

    /// Copies with this status or a later one.
    fn at_least(&self, status: Status) -> impl Iterator<Item = (&'a Copy, &'a Operation<'a>)> {
        let those = self.seen().filter_map(|seen| Some((seen.copy?, seen.op)));
        those.filter(move |(copy, _)| copy.status >= status)
    }

    /// The details of the trade if it is confirmed, with an operation that shows it.
    fn confirmed(&self) -> Option<(&Details, &'a Operation<'a>)> {
        let by_copy =
            || self.at_least(Status::Confirmed).find_map(|(copy, op)| Some((copy.details.as_ref()?, op)));
        self.facts.confirmed().or_else(by_copy)
    }

    /// An operation that shows that the trade is settled.
    fn settled(&self) -> Option<&'a Operation<'a>> {
        let facts = self.facts.responses_at_least(Status::Settled).map(|(_, op)| op).next();
        facts.or_else(|| self.at_least(Status::Settled).map(|(_, op)| op).next())
    }

    fn disagreement(&self) -> Option<Anomaly> {
        let mut decided = self.at_least(Status::Rejected).map(|(copy, op)| {
            (if copy.status == Status::Rejected { None } else { copy.details.as_ref() }, op)
        });
        let (one, at) = decided.next()?;
        let (other, op) = decided.find(|(other, _)| *other != one)?;
        let decision = |details: Option<&Details>| match details {
            Some(details) => format!("confirmed as {details}"),
            None => "rejected".to_owned(),
        };
        let message = format!(
            "{} had this trade {}{}, but {} {}{}.",
            Asked::of(op).place(),
            decision(other),
            when(op),
            Asked::of(at).place(),
            decision(one),
            when(at)
        );
        Some(anomaly_of("copies-disagree", Some(self.name), message, &[at, op]))
    }

    fn minority(&self) -> Option<Anomaly> {
        let (details, op) = self.confirmed()?;
        let confirms = |copy: &Option<&Copy>| copy.is_some_and(|copy| copy.vote.as_ref() == Some(details));
        // Nodes whose copies lacked the confirmation after a client was informed.
        let against: BTreeSet<&str> = self
            .seen()
            .filter(|seen| !confirms(&seen.copy) && op.ret < seen.op.call)
            .map(|seen| seen.node)
            .collect();
        if against.len() < self.nodes.div_ceil(2) {
            return None;
        }
        let against: Vec<&str> = against.into_iter().collect();
        let message = format!(
            "{} that the trade is confirmed, though {} of {} nodes had not confirmed it: {}.",
            answered(op),
            against.len(),
            self.nodes,
            against.join(", ")
        );
        Some(anomaly_of("confirmed-without-majority", Some(self.name), message, &[op]))
    }

    fn missing(&self) -> Option<Anomaly> {
        let (details, op) = self.confirmed()?;
        let has = |copy: &Option<&Copy>| {
            copy.is_some_and(|c| c.status >= Status::Confirmed && c.details.as_ref() == Some(details))
        };
        let since = self.finals.iter().filter(|seen| op.ret < seen.op.call);
        let ObservedCopy { node, copy, op: read, .. } = *since.into_iter().find(|seen| !has(&seen.copy))?;
        let held = copy.map_or(Status::None, |copy| copy.status);
        let message =
            format!("{} that the trade is confirmed, but in the end it is {held} at {node}.", answered(op));
        Some(anomaly_of("confirmed-trade-missing", Some(self.name), message, &[op, read]))
    }

    fn below_mark(&self) -> Option<Anomaly> {
        let op = self.settled()?;
        let lacks = |copy: &Option<&Copy>| !copy.is_some_and(|copy| copy.settlement_confirmed);
        let since = |seen: &ObservedCopy<'_>| seen.role == SETTLEMENT && op.ret < seen.op.call;
        let ObservedCopy { node, op: read, .. } =
            self.seen().find(|seen| since(seen) && lacks(&seen.copy))?;
        let message = format!(
            "{} that the trade is settled, though settlement node {node} had not confirmed that.",
            answered(op)
        );
        Some(anomaly_of("settled-below-high-water-mark", Some(self.name), message, &[op, read]))
    }

    fn forgotten(&self) -> Option<Anomaly> {
        if self.finals.is_empty() {
            return None;
        }
        let reached = |status| self.at_least(status).next().is_some();
        let promised = [("submit", reached(Status::Rejected)), ("settle", reached(Status::Settled))];
        let mut broken =
            self.facts.responses.iter().filter(|(answer, op)| {
                answer.status == Status::Pending && promised.contains(&(op.f(), false))
            });
        let (_, op) = broken.next()?;
        let message =
            format!("{} for this trade, but in the end no node has decided or settled it.", acknowledged(op));
        let reads: Vec<&Operation<'_>> =
            std::iter::once(*op).chain(self.finals.iter().map(|seen| seen.op)).collect();
        Some(anomaly_of("accepted-then-forgotten", Some(self.name), message, &reads))
    }
}
