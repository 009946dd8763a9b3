//! The conditions under which a waiting request can be answered. Without I/O.
//!
//! Each node votes once per trade: it durably confirms the details that it receives first, and always returns those.
//! Hence:
//! - a trade is *confirmed* with the details for which a majority has voted; only one set of details can have that;
//! - it is *rejected* if all nodes have voted and no details have a majority;
//! - votes never change, so every node that counts them gets the same decision at any time.
//!
//! A read only counts existing votes ([`look`]). It reports a trade as undecided only if a node has not voted, so that
//! the trade is not rejected, and no details could have a majority even with the votes of all missing nodes.

use std::collections::BTreeSet;

use crate::bugs::Bug;
use crate::trade::{Decision, Details, TradeCopy};

/// More than half of the nodes.
pub(crate) fn majority(nodes: usize) -> usize {
    nodes / 2 + 1
}

/// A node's confirmation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Confirmation {
    /// To a request for a vote: the node's copy of the trade, with its vote.
    Held(TradeCopy),
    /// To other requests: the node has stored the data durably.
    Kept,
}

/// The outcome of a waiting request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The trade is decided.
    Decided(Decision),
    /// Enough nodes have stored the data.
    Reached,
    /// The request expired before its condition was met.
    Expired,
}

/// The condition that a request waits for.
#[derive(Clone, Debug)]
pub(crate) enum Condition {
    /// Enough votes to decide a trade.
    Votes(Tally),
    /// Enough nodes that have stored data.
    Kept(Mark),
}

impl Condition {
    /// Counts a node's confirmation; returns the outcome once the condition is met.
    pub(crate) fn take(&mut self, node: usize, confirmation: Confirmation) -> Option<Outcome> {
        match (self, confirmation) {
            (Condition::Votes(tally), Confirmation::Held(copy)) => {
                tally.take(node, copy).map(Outcome::Decided)
            }
            (Condition::Kept(mark), Confirmation::Kept) => mark.take(node).then_some(Outcome::Reached),
            _ => None,
        }
    }

    /// The number of nodes that have confirmed, and the number needed.
    pub(crate) fn progress(&self) -> (usize, usize) {
        match self {
            Condition::Votes(tally) => (tally.votes.len(), tally.needed),
            Condition::Kept(mark) => (mark.confirmed.len(), mark.needed),
        }
    }
}

/// Counts the votes on a trade.
#[derive(Clone, Debug)]
pub(crate) struct Tally {
    nodes: usize,
    needed: usize,
    /// The details in the request.
    requested: Details,
    votes: Vec<(usize, Details)>,
    bug: Option<Bug>,
}

impl Tally {
    pub(crate) fn new(nodes: usize, requested: Details, bug: Option<Bug>) -> Self {
        let needed = if bug == Some(Bug::FirstConfirmation) { 1 } else { majority(nodes) };
        Tally { nodes, needed, requested, votes: Vec::new(), bug }
    }

    /// Counts a node's vote; returns the decision once there is one.
    fn take(&mut self, node: usize, copy: TradeCopy) -> Option<Decision> {
        if copy.decision.is_some() {
            return copy.decision;
        }
        let vote = copy.vote?;
        let vote = if self.bug == Some(Bug::MismatchCounted) { self.requested.clone() } else { vote };
        if vote != self.requested && self.bug == Some(Bug::MismatchRejects) {
            return Some(Decision::Rejected);
        }
        let counted = self.votes.iter().any(|(voter, _)| *voter == node);
        if !counted || self.bug == Some(Bug::CountedTwice) {
            self.votes.push((node, vote));
        }
        let votes: Vec<&Details> = self.votes.iter().map(|(_, vote)| vote).collect();
        decided(self.nodes, self.needed, &votes)
    }
}

/// The decision that follows from these votes, if `needed` equal votes confirm a trade.
fn decided(nodes: usize, needed: usize, votes: &[&Details]) -> Option<Decision> {
    match leading(votes) {
        Some((details, count)) if count >= needed => Some(Decision::Confirmed(details.clone())),
        _ if votes.len() == nodes => Some(Decision::Rejected),
        _ => None,
    }
}

/// The details with the most votes, and their number.
fn leading<'a>(votes: &[&'a Details]) -> Option<(&'a Details, usize)> {
    let count = |details| votes.iter().filter(|vote| **vote == details).count();
    votes.iter().map(|details| (*details, count(*details))).max_by_key(|(details, count)| (*count, *details))
}

/// Counts nodes until a high-water mark is reached.
#[derive(Clone, Debug)]
pub(crate) struct Mark {
    needed: usize,
    confirmed: BTreeSet<usize>,
}

impl Mark {
    /// A mark that is reached with this many nodes.
    pub(crate) fn of(needed: usize) -> Self {
        Mark { needed, confirmed: BTreeSet::new() }
    }

    /// The high-water mark of a settlement: all settlement nodes.
    pub(crate) fn high_water(settlement_nodes: usize, bug: Option<Bug>) -> Self {
        let needed =
            if bug == Some(Bug::BelowHighWaterMark) { settlement_nodes - 1 } else { settlement_nodes };
        Mark::of(needed.max(1))
    }

    fn take(&mut self, node: usize) -> bool {
        self.confirmed.insert(node);
        self.confirmed.len() >= self.needed
    }
}

/// The state of a trade, as far as it follows from the copies of some nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Look {
    /// There are copies of less than a majority.
    TooFew,
    /// The trade is decided.
    Decided(Decision),
    /// The trade is certainly undecided. `known`: whether any of the nodes has voted.
    Undecided { known: bool },
    /// The votes of the missing nodes may have decided the trade, most likely with these details.
    Unclear(Details),
}

/// Evaluates the copies of some nodes, at most one per node.
pub(crate) fn look(nodes: usize, copies: &[(usize, TradeCopy)]) -> Look {
    if copies.len() < majority(nodes) {
        return Look::TooFew;
    }
    if let Some(decision) = copies.iter().find_map(|(_, copy)| copy.decision.clone()) {
        return Look::Decided(decision);
    }
    let votes: Vec<&Details> = copies.iter().filter_map(|(_, copy)| copy.vote.as_ref()).collect();
    if let Some(decision) = decided(nodes, majority(nodes), &votes) {
        return Look::Decided(decision);
    }
    let Some((details, most)) = leading(&votes) else { return Look::Undecided { known: false } };
    let missing = nodes - copies.len();
    let incomplete = votes.len() < copies.len();
    if incomplete && most + missing < majority(nodes) {
        return Look::Undecided { known: true };
    }
    Look::Unclear(details.clone())
}

#[cfg(test)]
pub(crate) mod tests;
