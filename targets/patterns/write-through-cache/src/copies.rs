//! A cache's copies, and the lease under which it serves them.
//!
//! Invariants:
//! - A copy is served only while the lease certainly lasts.
//! - A copy is never older than an earlier invalidation. Each invalidation names the number of the event about to be
//!   written; older copies are dropped, and refused if they arrive later.
//! - Copies and invalidations belong to one session. Answers to requests from another session are not kept, and a new
//!   session starts empty, because invalidations may have been missed in between.
//!
//! A hit checks the lease at one moment, under the lock, and is answered later; the node may even be paused in between.
//! That is linearizable: at that moment no newer score was written, and it lies between the reader's request and its
//! answer.

use std::collections::HashMap;
use std::time::Duration;

use ordeal_kit::Id;
use ordeal_kit::lease::Terms;

use crate::bugs::Bug;
use crate::score::CurrentScore;

/// The most matches that a cache remembers. One more ends the session, and with it all copies.
const MATCHES_MAX: usize = 10_000;

/// What a cache knows of a match.
#[derive(Debug, Default)]
struct Known {
    /// The newest event known from an invalidation or a copy; older copies are refused.
    newest: u64,
    copy: Option<CurrentScore>,
}

#[derive(Clone, Copy, Debug)]
struct Session {
    number: u64,
    until: Duration,
}

/// The copies.
#[derive(Debug)]
pub(crate) struct Copies {
    terms: Terms,
    bug: Option<Bug>,
    session: Option<Session>,
    matches: HashMap<Id, Known>,
}

impl Copies {
    pub(crate) fn new(terms: Terms, bug: Option<Bug>) -> Self {
        Copies { terms, bug, session: None, matches: HashMap::new() }
    }

    /// The session, even if its lease has expired.
    pub(crate) fn session(&self) -> Option<u64> {
        self.session.map(|session| session.number)
    }

    /// Records a session that the database granted. `asked` is when this cache asked, `under` its session at that time.
    /// If that session has ended since, the answer is ignored, so that a late renewal does not restore it.
    pub(crate) fn granted(&mut self, number: u64, under: Option<u64>, asked: Duration) {
        if self.session() != under {
            return;
        }
        let is_new = self.session() != Some(number);
        if is_new && self.bug != Some(Bug::MissedInvalidationsKept) {
            self.matches.clear();
        }
        self.session = Some(Session { number, until: asked + self.terms.holder_duration() });
    }

    /// Ends the session.
    pub(crate) fn end(&mut self) {
        self.session = None;
    }

    /// The copy of this match, if it may be served now.
    pub(crate) fn hit(&self, of: &Id, now: Duration) -> Option<CurrentScore> {
        let session = self.session?;
        let lasts = now < session.until || self.bug == Some(Bug::ServesPastLease);
        self.matches.get(of).filter(|_| lasts)?.copy.clone()
    }

    /// Drops copies older than the event with this number, and refuses them from now on.
    pub(crate) fn invalidate(&mut self, of: &Id, sequence: u64) {
        self.make_room(of);
        let known = self.matches.entry(of.clone()).or_default();
        known.newest = known.newest.max(sequence);
        known.copy = known.copy.take().filter(|copy| copy.sequence >= sequence);
    }

    /// Keeps a copy that was requested under this session.
    pub(crate) fn fill(&mut self, of: &Id, standing: CurrentScore, session: u64) {
        if self.session() != Some(session) {
            return;
        }
        self.make_room(of);
        let overtaken = self.matches.get(of).is_some_and(|known| standing.sequence < known.newest);
        if overtaken && self.bug != Some(Bug::FillRacesInvalidation) {
            return;
        }
        self.matches.insert(of.clone(), Known { newest: standing.sequence, copy: Some(standing) });
    }

    /// Forgetting a single invalidation could admit an outdated copy, so if there is no room, the session ends.
    fn make_room(&mut self, of: &Id) {
        if self.matches.len() >= MATCHES_MAX && !self.matches.contains_key(of) {
            self.matches.clear();
            self.end();
        }
    }
}

#[cfg(test)]
mod tests;
