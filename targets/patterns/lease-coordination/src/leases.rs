//! The coordinators' replicated state machine: the leases and their holders.
//!
//! It has no clock. The leader measures leases (`expiry.rs`) and proposes [`Command::Expire`] with the last renewal
//! that it knows; a newer renewal makes the command void. Tokens are log indices, so they increase with every grant.

use std::collections::BTreeMap;

use ordeal_kit::Id;
use ordeal_raft::{Machine, Position};
use serde::{Deserialize, Serialize};

/// The maximum number of leases.
pub(crate) const LEASES_MAX: usize = 256;

/// A lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lease {
    /// The name of the node that holds it.
    pub(crate) holder: Id,
    #[serde(flatten)]
    pub(crate) period: Period,
}

/// Identifies a lease since its last renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Period {
    /// The fencing token: the log index of the grant.
    pub(crate) token: u64,
    /// The log index of the grant or the last renewal.
    pub(crate) renewed: u64,
}

/// All current leases, by symbol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Leases(pub(crate) BTreeMap<Id, Lease>);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Requests a lease.
    Acquire { symbol: Id, holder: Id },
    /// Renews the leases with these tokens.
    Renew { leases: BTreeMap<Id, u64> },
    /// Ends a lease whose holder has stopped serving.
    Release { symbol: Id, token: u64 },
    /// Ends leases that were not renewed in time.
    Expire { leases: BTreeMap<Id, Period> },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The lease was granted, with this token.
    Granted { token: u64 },
    /// Another node holds the lease.
    Held { holder: Id, token: u64 },
    /// The maximum number of leases is reached.
    Full,
    /// All leases were renewed except these, which have ended.
    Renewed { lost: Vec<Id> },
    /// The lease has ended, now or earlier.
    Ended,
}

impl Machine for Leases {
    type Command = Command;
    type Answer = Answer;

    fn apply(&mut self, at: Position, command: Command) -> Answer {
        match command {
            Command::Acquire { symbol, holder } => self.acquire(at, symbol, holder),
            Command::Renew { leases } => {
                let over = leases.into_iter().filter(|(symbol, token)| !self.renew(at, symbol, *token));
                Answer::Renewed { lost: over.map(|(symbol, _)| symbol).collect() }
            }
            Command::Release { symbol, token } => {
                self.end_if(&symbol, |period| period.token == token);
                Answer::Ended
            }
            Command::Expire { leases } => {
                leases.iter().for_each(|(symbol, expired)| self.end_if(symbol, |period| period == expired));
                Answer::Ended
            }
        }
    }
}

impl Leases {
    fn acquire(&mut self, at: Position, symbol: Id, holder: Id) -> Answer {
        match self.0.get(&symbol) {
            // A holder that requests its own lease does not know that it holds it: it has restarted, or an answer was
            // lost. It does not serve with the old token, so it can get a new one at once.
            Some(lease) if lease.holder != holder => {
                return Answer::Held { holder: lease.holder.clone(), token: lease.period.token };
            }
            None if self.0.len() >= LEASES_MAX => return Answer::Full,
            _ => {}
        }
        let token = at.index;
        self.0.insert(symbol, Lease { holder, period: Period { token, renewed: token } });
        Answer::Granted { token }
    }

    /// Renews a lease; returns whether it still existed.
    fn renew(&mut self, at: Position, symbol: &Id, token: u64) -> bool {
        match self.0.get_mut(symbol).filter(|lease| lease.period.token == token) {
            Some(lease) => lease.period.renewed = at.index,
            None => return false,
        }
        true
    }

    fn end_if(&mut self, symbol: &Id, over: impl Fn(&Period) -> bool) {
        if self.0.get(symbol).is_some_and(|lease| over(&lease.period)) {
            self.0.remove(symbol);
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_kit::testing::id;

    use super::*;

    struct Log(Leases, u64);

    impl Log {
        fn apply(&mut self, command: Command) -> Answer {
            self.1 += 1;
            self.0.apply(Position { term: 1, index: self.1 }, command)
        }

        fn acquire(&mut self, holder: &str) -> Answer {
            self.apply(Command::Acquire { symbol: id("p1"), holder: id(holder) })
        }

        fn renew(&mut self, token: u64) -> Answer {
            self.apply(Command::Renew { leases: [(id("p1"), token)].into() })
        }

        fn expire(&mut self, token: u64, renewed: u64) -> Answer {
            self.apply(Command::Expire { leases: [(id("p1"), Period { token, renewed })].into() })
        }
    }

    #[test]
    fn a_lease_has_one_holder_until_it_ends_and_tokens_increase() {
        let mut log = Log(Leases::default(), 6);
        assert_eq!(log.acquire("n4"), Answer::Granted { token: 7 });
        assert_eq!(log.acquire("n5"), Answer::Held { holder: id("n4"), token: 7 });
        assert_eq!(log.renew(7), Answer::Renewed { lost: vec![] });
        // The expiry refers to the state before the renewal.
        log.expire(7, 7);
        assert_eq!(log.acquire("n5"), Answer::Held { holder: id("n4"), token: 7 });
        log.expire(7, 9);
        assert_eq!(log.renew(7), Answer::Renewed { lost: vec![id("p1")] });
        assert_eq!(log.acquire("n5"), Answer::Granted { token: 14 });
        assert_eq!(log.renew(7), Answer::Renewed { lost: vec![id("p1")] });
        log.apply(Command::Release { symbol: id("p1"), token: 7 });
        assert_eq!(log.acquire("n4"), Answer::Held { holder: id("n5"), token: 14 });
        log.apply(Command::Release { symbol: id("p1"), token: 14 });
        assert_eq!(log.acquire("n4"), Answer::Granted { token: 19 });
    }

    #[test]
    fn a_holder_that_lost_its_lease_in_a_restart_gets_a_new_token() {
        let mut log = Log(Leases::default(), 0);
        assert_eq!(log.acquire("n4"), Answer::Granted { token: 1 });
        assert_eq!(log.acquire("n4"), Answer::Granted { token: 2 });
        assert_eq!(log.renew(1), Answer::Renewed { lost: vec![id("p1")] });
        assert_eq!(log.renew(2), Answer::Renewed { lost: vec![] });
    }

    #[test]
    fn the_number_of_leases_is_limited() {
        let mut log = Log(Leases::default(), 0);
        for n in 0..LEASES_MAX {
            let granted = log.apply(Command::Acquire { symbol: id(&format!("s{n}")), holder: id("n4") });
            assert!(matches!(granted, Answer::Granted { .. }));
        }
        assert_eq!(log.acquire("n4"), Answer::Full);
    }
}
