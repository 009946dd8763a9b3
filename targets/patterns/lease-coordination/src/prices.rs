//! The state of a symbol on a price node, and the check of fencing tokens.
//!
//! This is Paxos (Lamport 2001) with the fencing token as the ballot number. A new holder first gets the promise of a
//! majority to reject older tokens, together with the newest prices that they have accepted. So every later holder
//! knows a price that a majority has accepted, and a former holder cannot reach a majority any more, whatever it
//! assumes about its lease.

use std::collections::VecDeque;

use ordeal_kit::Id;
use serde::{Deserialize, Serialize};

/// The number of recent requests that are remembered per symbol, to recognize retries.
const REMEMBERED: usize = 256;

/// Orders the prices of a symbol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Version {
    /// The fencing token of the holder that wrote it.
    pub(crate) token: u64,
    /// The number of the holder's write; 0 is the price that it took over.
    pub(crate) seq: u64,
}

/// A replicated price.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cell {
    pub(crate) version: Version,
    /// In the smallest unit of the currency.
    pub(crate) price: u64,
    /// The request that wrote it.
    pub(crate) request_id: Id,
    /// If a later holder has taken the price over, the version that its request wrote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) origin: Option<Version>,
}

/// Recent requests and the versions that they wrote.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recent(VecDeque<(Id, Version)>);

impl Recent {
    pub(crate) fn get(&self, request_id: &Id) -> Option<Version> {
        self.0.iter().find(|(id, _)| id == request_id).map(|(_, version)| *version)
    }

    /// Whether all of these are other requests with older versions.
    pub(crate) fn precede(&self, cell: &Cell) -> bool {
        self.0.iter().all(|(id, version)| *id != cell.request_id && *version < cell.version)
    }

    pub(crate) fn push(&mut self, request_id: Id, version: Version) {
        if self.get(&request_id).is_none() {
            self.0.push_back((request_id, version));
        }
        if self.0.len() > REMEMBERED {
            self.0.pop_front();
        }
    }

    /// Forgets the requests that may never have taken effect, so that their retries are not acknowledged. A holder
    /// writes only after its previous write was confirmed, so that concerns the last write of each token, unless the
    /// new holder has `recovered` it.
    pub(crate) fn keep_confirmed(&mut self, recovered: &Id) {
        let versions: Vec<Version> = self.0.iter().map(|(_, version)| *version).collect();
        let has_successor =
            |of: &Version| versions.iter().any(|later| later.token == of.token && later.seq > of.seq);
        self.0.retain(|(id, version)| id == recovered || has_successor(version));
    }

    /// Adds the requests that another node remembers.
    pub(crate) fn merge(&mut self, other: Recent) {
        let mut all: Vec<_> = self.0.drain(..).chain(other.0).collect();
        all.sort_by_key(|(_, version)| *version);
        all.into_iter().for_each(|(id, version)| self.push(id, version));
    }
}

/// The data that a new holder gets from a price node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Holding {
    /// The newest accepted price.
    pub(crate) cell: Option<Cell>,
    pub(crate) recent: Recent,
}

/// Rejected, because a holder with this newer token exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fenced {
    pub(crate) token: u64,
}

/// The state of a symbol on a price node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Symbol {
    /// Older tokens are rejected.
    pub(crate) fence: u64,
    pub(crate) holding: Holding,
    /// The length of the audit feed.
    pub(crate) audited: u64,
}

impl Symbol {
    /// Promises to reject older tokens, and returns the current data.
    pub(crate) fn fence(&mut self, token: u64) -> Result<Holding, Fenced> {
        if token < self.fence {
            return Err(Fenced { token: self.fence });
        }
        self.fence = token;
        Ok(self.holding.clone())
    }

    /// Accepts a price, unless it is older than the promised token or the current price. Returns false if it was
    /// already accepted. `unchecked` is the bug `token-not-checked`.
    pub(crate) fn accept(&mut self, cell: &Cell, unchecked: bool) -> Result<bool, Fenced> {
        let newest = self.holding.cell.as_ref().map(|cell| cell.version);
        if newest == Some(cell.version) {
            return Ok(false);
        }
        let stale = cell.version.token < self.fence || newest > Some(cell.version);
        if stale && !unchecked {
            return Err(Fenced { token: self.fence });
        }
        self.fence = self.fence.max(cell.version.token);
        self.holding.cell = Some(cell.clone());
        Ok(true)
    }

    /// The entry that the audit feed lacks for a price that was taken over. Its holder acknowledges retries, so a
    /// majority of the feeds needs it. If this feed has a later price, a majority has had this one before.
    pub(crate) fn missed_entry(&self, cell: &Cell) -> Option<Cell> {
        let entry = Cell { version: cell.origin?, origin: None, ..cell.clone() };
        self.holding.recent.precede(&entry).then_some(entry)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn cell(token: u64, seq: u64) -> Cell {
        let request_id = format!("r-{token}-{seq}").parse().unwrap();
        Cell { version: Version { token, seq }, price: token * 100 + seq, request_id, origin: None }
    }

    #[test]
    fn a_new_holder_forgets_writes_that_only_a_minority_may_have() {
        let cells = [cell(7, 1), cell(7, 2), cell(9, 1)];
        let mut recent = Recent::default();
        cells.iter().for_each(|cell| recent.push(cell.request_id.clone(), cell.version));
        recent.keep_confirmed(&cells[2].request_id);
        assert_eq!(cells.map(|cell| recent.get(&cell.request_id).is_some()), [true, false, true]);
    }

    #[test]
    fn older_tokens_are_rejected_after_a_newer_one() {
        let mut symbol = Symbol::default();
        assert_eq!(symbol.fence(7), Ok(Holding::default()));
        assert_eq!(symbol.accept(&cell(7, 1), false), Ok(true));
        assert_eq!(symbol.accept(&cell(7, 1), false), Ok(false), "a repetition");
        assert_eq!(symbol.fence(9).map(|found| found.cell), Ok(Some(cell(7, 1))));
        assert_eq!(symbol.accept(&cell(7, 2), false), Err(Fenced { token: 9 }));
        assert_eq!(symbol.fence(8), Err(Fenced { token: 9 }));
        assert_eq!(symbol.accept(&cell(9, 2), false), Ok(true));
        assert_eq!(symbol.accept(&cell(9, 1), false), Err(Fenced { token: 9 }), "delayed");
        assert_eq!(symbol.accept(&cell(12, 0), false), Ok(true));
        assert_eq!(symbol.fence, 12);
    }

    #[test]
    fn without_the_check_the_last_write_wins() {
        let mut symbol = Symbol::default();
        assert_eq!(symbol.accept(&cell(9, 1), true), Ok(true));
        assert_eq!(symbol.accept(&cell(7, 2), true), Ok(true));
        assert_eq!(symbol.holding.cell, Some(cell(7, 2)));
    }

    /// Holders write to three replicas, with lost and reordered messages. Every later holder must find each price that
    /// a majority has accepted, or a newer one.
    #[test]
    fn a_price_accepted_by_a_majority_is_never_missed() {
        let mut state = 1_u64;
        let mut below = |n: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % n
        };
        let mut majorities = 0;
        for _ in 0..20_000 {
            let mut replicas = vec![Symbol::default(); 3];
            let mut newest_found: BTreeMap<u64, Option<Version>> = BTreeMap::new();
            let mut votes: BTreeMap<Version, usize> = BTreeMap::new();
            let mut in_flight: Vec<(usize, Cell)> = Vec::new();
            for token in 1..=3 {
                let asked: Vec<usize> = (0..3).filter(|_| below(4) > 0).collect();
                let found: Vec<_> = asked.iter().filter_map(|&n| replicas[n].fence(token).ok()).collect();
                if found.len() >= 2 {
                    let newest = found.into_iter().filter_map(|f| f.cell).map(|cell| cell.version).max();
                    newest_found.insert(token, newest);
                    in_flight.extend((0..3).map(|n| (n, cell(token, 1))));
                }
                for _ in 0..below(6) {
                    if in_flight.is_empty() {
                        break;
                    }
                    let (n, cell) = in_flight.swap_remove(below(in_flight.len() as u64) as usize);
                    if replicas[n].accept(&cell, false) == Ok(true) {
                        *votes.entry(cell.version).or_default() += 1;
                    }
                }
            }
            for (version, _) in votes.into_iter().filter(|(_, votes)| *votes >= 2) {
                majorities += 1;
                for (token, newest) in newest_found.range(version.token + 1..) {
                    assert!(*newest >= Some(version), "{token} missed {version:?}");
                }
            }
        }
        assert!(majorities > 10_000, "{majorities}");
    }

    #[test]
    fn recent_requests_are_remembered() {
        let mut recent = Recent::default();
        for seq in 1..=REMEMBERED as u64 + 1 {
            let cell = cell(1, seq);
            recent.push(cell.request_id, cell.version);
        }
        assert_eq!(recent.get(&cell(1, 1).request_id), None);
        assert_eq!(recent.get(&cell(1, 2).request_id), Some(Version { token: 1, seq: 2 }));
        let mut other = Recent::default();
        other.push(cell(2, 1).request_id, Version { token: 2, seq: 1 });
        recent.merge(other);
        assert_eq!(recent.0.len(), REMEMBERED);
        assert!(recent.get(&cell(2, 1).request_id).is_some());
    }
}
