//! The request waiting list, without I/O and clock.
//!
//! Each entry is a request that waits for other nodes: its trade, the condition that must be met, and a callback.
//! Confirmations refer to the entry by its correlation number, and arrive in any order. Invariants:
//! - a callback runs once, when the condition is met or the request expires;
//! - the entry is then removed, and later confirmations are ignored;
//! - the length of the list is limited, and [`WaitingList::expire`] removes all expired entries.

use std::collections::BTreeMap;
use std::time::Duration;

use ordeal_kit::Id;
use serde::Serialize;

use crate::bugs::Bug;
use crate::condition::{Condition, Confirmation, Outcome};
use crate::trade::Details;

/// The maximum number of entries.
pub(crate) const ENTRIES_MAX: usize = 4096;

/// Identifies an entry for confirmations. Unique within a process.
pub(crate) type Correlation = u64;

/// The argument of a callback.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) trade: Id,
    /// The details in the request.
    pub(crate) requested: Details,
    pub(crate) outcome: Outcome,
}

/// Called when an entry is removed.
pub(crate) type Callback = Box<dyn FnOnce(Reply) + Send>;

/// What a request waits for, as clients see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Purpose {
    /// The confirmations of a majority.
    Confirmation,
    /// The confirmations of all settlement nodes.
    Settlement,
    /// A majority that knows the settlement.
    SettledKnown,
}

/// A waiting request. Times are relative to the start of the process.
pub(crate) struct Waiting {
    pub(crate) trade: Id,
    /// The details in the request.
    pub(crate) requested: Details,
    pub(crate) purpose: Purpose,
    pub(crate) condition: Condition,
    pub(crate) since: Duration,
    pub(crate) until: Duration,
}

impl Waiting {
    pub(crate) fn reply(&self, outcome: Outcome) -> Reply {
        Reply { trade: self.trade.clone(), requested: self.requested.clone(), outcome }
    }
}

struct Entry {
    waiting: Waiting,
    /// `None` once it has run.
    callback: Option<Callback>,
}

/// An entry as clients see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Pending {
    pub(crate) correlation_id: Id,
    pub(crate) waits_for: Purpose,
    pub(crate) age_ms: u64,
    pub(crate) heard: usize,
    pub(crate) needed: usize,
}

/// A callback with its argument, to be run after the list is unlocked.
#[must_use]
pub(crate) struct Ready {
    callback: Callback,
    reply: Reply,
}

impl Ready {
    pub(crate) fn run(self) {
        (self.callback)(self.reply);
    }
}

/// The waiting list.
pub(crate) struct WaitingList {
    entries: BTreeMap<Correlation, Entry>,
    next: Correlation,
    bug: Option<Bug>,
}

impl WaitingList {
    pub(crate) fn new(bug: Option<Bug>) -> Self {
        WaitingList { entries: BTreeMap::new(), next: 0, bug }
    }

    /// Adds a request; `None` if the list is full.
    pub(crate) fn add(&mut self, waiting: Waiting, callback: Callback) -> Option<Correlation> {
        if self.entries.len() >= ENTRIES_MAX {
            return None;
        }
        let correlation = self.next;
        self.next += 1;
        self.entries.insert(correlation, Entry { waiting, callback: Some(callback) });
        Some(correlation)
    }

    /// Counts a node's confirmation for an entry.
    pub(crate) fn confirm(
        &mut self,
        correlation: Correlation,
        node: usize,
        confirmation: Confirmation,
    ) -> Option<Ready> {
        let waiting = &mut self.entries.get_mut(&correlation)?.waiting;
        let outcome = waiting.condition.take(node, confirmation)?;
        let (reply, purpose) = (waiting.reply(outcome), waiting.purpose);
        let mut alike = self.entries.iter().filter(|(_, entry)| entry.waiting.purpose == purpose);
        let answered = match alike.next() {
            Some((oldest, _)) if self.bug == Some(Bug::RepliesSwapped) => *oldest,
            _ => correlation,
        };
        let callback = self.entries.remove(&answered)?.callback?;
        Some(Ready { callback, reply })
    }

    /// Removes all expired entries.
    pub(crate) fn expire(&mut self, now: Duration) -> Vec<Ready> {
        let expired = self.entries.values_mut().filter(|entry| entry.waiting.until <= now);
        let ready = expired.filter_map(|entry| {
            Some(Ready { callback: entry.callback.take()?, reply: entry.waiting.reply(Outcome::Expired) })
        });
        let ready = ready.collect();
        if self.bug != Some(Bug::EntryLeaks) {
            self.entries.retain(|_, entry| entry.waiting.until > now);
        }
        ready
    }

    /// Whether the entry is still waiting.
    pub(crate) fn has(&self, correlation: Correlation) -> bool {
        self.entries.contains_key(&correlation)
    }

    /// Whether a request for this trade is waiting.
    pub(crate) fn waits_for(&self, trade: &Id) -> bool {
        self.entries.values().any(|entry| entry.waiting.trade == *trade)
    }

    /// All entries, oldest first. Call [`WaitingList::expire`] before.
    pub(crate) fn pending(&self, now: Duration) -> Vec<Pending> {
        let shown = self.entries.values().map(|Entry { waiting, .. }| {
            let (heard, needed) = waiting.condition.progress();
            let age_ms = now.saturating_sub(waiting.since).as_millis() as u64;
            let correlation_id = waiting.trade.clone();
            Pending { correlation_id, waits_for: waiting.purpose, age_ms, heard, needed }
        });
        // A request may have been paused between reading the clock and entering the list.
        let mut shown: Vec<Pending> = shown.collect();
        shown.sort_by_key(|pending| std::cmp::Reverse(pending.age_ms));
        shown
    }
}

#[cfg(test)]
mod tests;
