//! The writer of the store.

use ordeal_kit::Id;
use ordeal_kit::store::StoreError;
use redb::WriteTransaction;

use super::tables::{Fact, Request, Writing};
use crate::bugs::Bug;
use crate::trade::{Decision, Details, TradeCopy};

#[derive(Debug)]
pub(super) struct Writer {
    pub(super) bug: Option<Bug>,
}

impl ordeal_kit::store::Writer for Writer {
    type Commit<'t> = Commit<'t>;

    fn begin<'t>(&'t mut self, transaction: &'t WriteTransaction) -> Result<Commit<'t>, StoreError> {
        Ok(Commit { tables: Writing::open(transaction)?, changed: false, bug: self.bug })
    }

    fn end(commit: Commit<'_>) -> Result<bool, StoreError> {
        Ok(commit.changed)
    }
}

/// The changes of one commit.
pub(super) struct Commit<'t> {
    tables: Writing<'t>,
    /// Whether any change had an effect.
    changed: bool,
    bug: Option<Bug>,
}

impl Commit<'_> {
    /// Votes, unless this node has already voted; `accept` also stores the request as unfinished.
    pub(super) fn vote(
        &mut self,
        trade: &Id,
        details: Details,
        accept: bool,
    ) -> Result<TradeCopy, StoreError> {
        let mut copy = self.tables.copy(trade)?;
        if accept && self.bug == Some(Bug::RetryExecutesTwice) {
            copy = TradeCopy::default();
        }
        let free = copy.vote.is_none() || self.bug == Some(Bug::VoteNotKept);
        if free && copy.decision.is_none() {
            copy.vote = Some(details);
            self.put(trade, &copy)?;
        }
        if accept && copy.decision.is_none() {
            self.accept(Request::Trade, trade)?;
        }
        Ok(copy)
    }

    pub(super) fn accept(&mut self, request: Request, trade: &Id) -> Result<(), StoreError> {
        if self.bug != Some(Bug::ListLost) {
            self.changed |= self.tables.add_unfinished(request, trade)?;
        }
        Ok(())
    }

    pub(super) fn confirm_settlement(&mut self, trade: Id, details: Details) -> Result<bool, StoreError> {
        let fact = Fact { trade, decision: Decision::Confirmed(details), settled: false };
        self.learn(&fact)?;
        let mut copy = self.tables.copy(&fact.trade)?;
        if copy.decision.as_ref() != Some(&fact.decision) {
            return Ok(false);
        }
        if !copy.settlement {
            copy.settlement = true;
            self.put(&fact.trade, &copy)?;
        }
        Ok(true)
    }

    pub(super) fn learn(&mut self, fact: &Fact) -> Result<(), StoreError> {
        let mut copy = self.tables.copy(&fact.trade)?;
        let first = copy.decision.is_none();
        if copy.decision.as_ref().is_some_and(|known| *known != fact.decision) {
            tracing::error!(trade = %fact.trade, ?copy, ?fact, "conflicting decisions on a trade");
            return Ok(());
        }
        if let Decision::Confirmed(details) = &fact.decision
            && (first || self.bug == Some(Bug::CallbackRunsTwice))
        {
            self.tables.book(&fact.trade, details)?;
            self.changed = true;
        }
        if first || (fact.settled && !copy.settled) {
            copy.decision = Some(fact.decision.clone());
            copy.settled |= fact.settled;
            self.put(&fact.trade, &copy)?;
            self.tables.add_learned(&fact.trade)?;
        }
        self.changed |= self.tables.drop_unfinished(Request::Trade, &fact.trade)?;
        if copy.settled {
            self.changed |= self.tables.drop_unfinished(Request::Settlement, &fact.trade)?;
        }
        Ok(())
    }

    fn put(&mut self, trade: &Id, copy: &TradeCopy) -> Result<(), StoreError> {
        self.changed = true;
        self.tables.put_copy(trade, copy)
    }
}
