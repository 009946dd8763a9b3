//! The checkers of `accounts`, and what they share: what the history reveals about each version of each account.

mod effects;
mod halves;
mod order;
mod partition_moves;
mod rules;

use std::collections::{BTreeMap, BTreeSet};

pub(super) use effects::effects_checker;
use ordeal_core::{Anomaly, EventKind, Key, Operation};
pub(super) use order::ORDER;
pub(super) use partition_moves::moves_checker;
pub(super) use rules::{BANK_RULES, RULES};
use serde::Deserialize;
use serde_json::Value;

use super::answers::{Account, Balances, Receipt, Transfer};
use crate::checking::report::{anomaly_of, answered, output_of, result, which};

/// A transfer with all its attempts.
struct Request<'a> {
    transfer: Transfer,
    /// The attempts that may have taken effect.
    attempts: Vec<&'a Operation<'a>>,
    /// The receipts that attempts returned.
    receipts: Vec<(Receipt, &'a Operation<'a>)>,
}

impl<'a> Request<'a> {
    /// The first attempt with a receipt, or else the first one.
    fn cited(&self) -> Option<&'a Operation<'a>> {
        self.receipts.first().map(|(_, op)| *op).or(self.first_call())
    }

    /// The first attempt: the effect is not before its invocation.
    fn first_call(&self) -> Option<&'a Operation<'a>> {
        self.attempts.iter().copied().min_by_key(|op| op.call)
    }
}

/// A response that shows accounts without changing them; opening an account also counts.
struct AccountsRead<'a> {
    op: &'a Operation<'a>,
    accounts: Vec<Account>,
    /// Accounts that did not exist.
    missing: Vec<String>,
}

/// What the history reveals.
#[derive(Default)]
struct Facts<'a> {
    /// By request id.
    requests: BTreeMap<String, Request<'a>>,
    /// The attempts of transfers that certainly failed.
    refused: Vec<&'a Operation<'a>>,
    seen: Vec<AccountsRead<'a>>,
    /// Anomalies: responses about accounts that were not requested. The other checks ignore these responses.
    others: Vec<Anomaly>,
    unread: Vec<String>,
}

impl<'a> Facts<'a> {
    fn of(operations: &'a [Operation<'a>]) -> Self {
        let mut facts = Facts::default();
        facts.unread = operations.iter().filter_map(|op| facts.take(op).err()).collect();
        facts
    }

    fn take(&mut self, op: &'a Operation<'a>) -> Result<(), String> {
        match op.f() {
            "transfer" if op.kind() == EventKind::Fail => self.refused.push(op),
            "transfer" => {
                let transfer = Transfer::deserialize(op.input());
                let transfer =
                    transfer.map_err(|e| format!("the input of {} is not a transfer: {e}", which(op)))?;
                let id = transfer.request_id.clone();
                let new = || Request { transfer, attempts: Vec::new(), receipts: Vec::new() };
                let request = self.requests.entry(id).or_insert_with(new);
                request.attempts.push(op);
                request.receipts.extend(result(op)?.map(|receipt| (receipt, op)));
            }
            _ if op.output().is_none() => {}
            "open" => self.see_one(op, Some(output_of(op)?)),
            "read" => self.see_one(op, output_of(op)?),
            "balances" | "snapshot" => {
                let Balances { balances } = output_of(op)?;
                self.others.extend(not_asked_for(op, &balances));
                let complete = all_answered(op, &balances);
                self.see(op, balances);
                complete?;
            }
            _ => {}
        }
        Ok(())
    }

    fn see_one(&mut self, op: &'a Operation<'a>, account: Option<Account>) {
        let asked = op.key().map(Key::to_string);
        self.see(op, asked.map(|id| (id, account)).into_iter().collect());
    }

    /// Records the response for each requested name.
    fn see(&mut self, op: &'a Operation<'a>, answer: BTreeMap<String, Option<Account>>) {
        let mut seen = AccountsRead { op, accounts: Vec::new(), missing: Vec::new() };
        for (id, account) in answer {
            match account {
                Some(account) if account.id == id => seen.accounts.push(account),
                Some(account) => {
                    let message = format!("{} with account {} instead of {id}.", answered(op), account.id);
                    let mark = format!("account {}, not {id}", account.id);
                    self.others.push(anomaly_of("other-account", Some(&id), message, &[op]).marking(mark));
                }
                None => seen.missing.push(id),
            }
        }
        self.seen.push(seen);
    }

    /// Every account in every response, with the operation, and with the transfer if the response is its receipt.
    fn observed(&self) -> impl Iterator<Item = (&Account, &'a Operation<'a>, Option<&Request<'a>>)> {
        let seen = self.seen.iter().flat_map(|seen| seen.accounts.iter().map(move |a| (a, seen.op, None)));
        let made = self.requests.values().flat_map(|request| {
            request.receipts.iter().flat_map(move |(receipt, op)| {
                [(&receipt.from, *op, Some(request)), (&receipt.to, *op, Some(request))]
            })
        });
        seen.chain(made)
    }

    /// The known versions of each account.
    fn versions_of(&self) -> Versions<'a> {
        let mut versions_of = Versions::new();
        for (account, op, request) in self.observed() {
            let version = versions_of.entry(account.id.clone()).or_default().entry(account.version);
            let known =
                version.or_insert_with(|| Known { balance: account.balance, observed: op, made_by: None });
            if let Some(request) = request
                && known.made_by.is_none()
            {
                known.made_by = Some(request.transfer.request_id.clone());
            }
        }
        self.attribute(&mut versions_of);
        versions_of
    }

    /// Attributes versions without a receipt to transfers: amounts are unique, so the difference between two
    /// consecutive balances identifies the transfer.
    fn attribute(&self, versions_of: &mut Versions<'a>) {
        let unanswered = self.requests.values().filter(|request| request.receipts.is_empty());
        let by_amount: BTreeMap<i64, &Transfer> =
            unanswered.map(|request| (request.transfer.amount, &request.transfer)).collect();
        for (account, chain) in versions_of {
            let mut before: Option<(u64, i64)> = None;
            for (&version, known) in chain.iter_mut() {
                if let Some((last, balance)) = before
                    && last + 1 == version
                    && known.made_by.is_none()
                {
                    let change = known.balance - balance;
                    let transfer = by_amount.get(&change.abs());
                    let mine = transfer.filter(|t| change_of(t, account) == Some(change));
                    known.made_by = mine.map(|transfer| transfer.request_id.clone());
                }
                before = Some((version, known.balance));
            }
        }
    }
}

/// Accounts in the response that were not requested.
fn not_asked_for<T>(op: &Operation<'_>, answer: &BTreeMap<String, T>) -> Vec<Anomaly> {
    let asked = asked_for(op);
    let others = answer.keys().filter(|id| !asked.contains(id.as_str()));
    let anomaly = |id: &String| {
        let message = format!("{} with account {id}, which was not asked for.", answered(op));
        anomaly_of("other-account", Some(id), message, &[op]).marking(format!("{id} was not asked for"))
    };
    others.map(anomaly).collect()
}

/// An error if the response omits requested accounts.
fn all_answered<T>(op: &Operation<'_>, answered: &BTreeMap<String, T>) -> Result<(), String> {
    match asked_for(op).into_iter().find(|id| !answered.contains_key(*id)) {
        Some(id) => Err(format!("{} omits {id}", which(op))),
        None => Ok(()),
    }
}

fn asked_for<'a>(op: &Operation<'a>) -> BTreeSet<&'a str> {
    op.input().as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

/// The change that a transfer makes to an account, if any.
fn change_of(transfer: &Transfer, account: &str) -> Option<i64> {
    match account {
        _ if account == transfer.from => Some(-transfer.amount),
        _ if account == transfer.to => Some(transfer.amount),
        _ => None,
    }
}

/// A version of an account.
struct Known<'a> {
    balance: i64,
    /// The operation that returned it first.
    observed: &'a Operation<'a>,
    /// The request id of the transfer that created it, if known.
    made_by: Option<String>,
}

/// The versions of each account.
type Versions<'a> = BTreeMap<String, BTreeMap<u64, Known<'a>>>;

#[cfg(test)]
mod tests;
