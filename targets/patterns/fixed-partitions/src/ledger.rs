//! A node's accounts, and its part in two-phase commits, as functions on stored rows.
//!
//! Every function is an atomic step: the store runs it in one commit, and tests run it on rows in memory, with a crash
//! between any two. Invariants:
//! - a transfer changes both accounts or neither. If one node owns both, it is one step. Otherwise it *begins* at the
//!   coordinator (the payer's owner), which locks the payer; the participant (the payee's owner) *prepares* and locks
//!   the payee; and it takes effect when the coordinator *commits*: debit, request record and decision are one step;
//! - presumed abort: a transaction unknown to its coordinator was aborted. A coordinator that restarts first aborts all
//!   undecided transactions;
//! - a commit decision is kept until the participant has applied it;
//! - a request takes effect once: its record is written with the debit, and moves with the payer's partition;
//! - each change increments the account's version.
//!
//! A locked payer can be read, because it does not change before its own node commits. A locked payee cannot, because
//! only the coordinator knows whether it has changed.

use ordeal_kit::Id;
use ordeal_kit::store::StoreError;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use crate::map::Part;
use crate::ownership::{readable, serves, undrain};
use crate::rows::{self, INCOMING, OUTGOING, ReadRows, Rows, get, put, under};

/// An account at a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Account {
    pub(crate) id: Id,
    /// In cents, never below zero.
    pub(crate) balance: i64,
    /// The number of changes, including the opening.
    pub(crate) version: u64,
}

/// A requested transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Order {
    pub(crate) request_id: Id,
    pub(crate) from: Id,
    pub(crate) to: Id,
    pub(crate) amount: i64,
}

/// A completed transfer, with both accounts after it. Kept for retries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Receipt {
    pub(crate) request_id: Id,
    pub(crate) amount: i64,
    pub(crate) from: Account,
    pub(crate) to: Account,
}

/// Why a step was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("this node does not serve the partition at this epoch")]
    NotServed,
    #[error("another transfer has locked the account")]
    Locked,
    #[error("no such account: {0}")]
    NoAccount(Id),
    #[error("the account already exists")]
    AccountExists,
    #[error("insufficient funds: the balance is {0}")]
    Funds(i64),
    #[error("the balance would be too large")]
    TooMuch,
    #[error("this request id was used for another transfer")]
    RequestReused,
}

/// The result of a step; a rejected one changes nothing.
pub(crate) type LedgerResult<T> = Result<Result<T, Refusal>, StoreError>;

/// The result of [`transfer`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Begun {
    /// The transfer is complete.
    Made(Receipt),
    /// The payer is locked, and the participant must prepare.
    Begun,
}

/// The owner of an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Location {
    pub(crate) node: usize,
    pub(crate) part: Part,
}

/// The coordinator's record of a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outgoing {
    pub(crate) order: Order,
    /// The payer's partition.
    partition: usize,
    pub(crate) to: Location,
    pub(crate) committed: bool,
}

/// The participant's record of a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Incoming {
    pub(crate) coordinator: usize,
    part: Part,
    account: Id,
    amount: i64,
}

/// The role of a locked account in a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Lock {
    Pays,
    Paid,
}

/// The state of a transaction at its coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Undecided,
    Committed,
    Aborted,
}

/// Opens an account. A retry with the same balance returns the account as it was opened.
pub(crate) fn open(rows: &mut dyn Rows, part: Part, id: &Id, balance: i64) -> LedgerResult<Account> {
    if !serves(rows, part, None)? {
        return Ok(Err(Refusal::NotServed));
    }
    let opened = Account { id: id.clone(), balance, version: 1 };
    let opening = rows::request(part.partition, &format!("open/{id}"));
    if let Some(first) = get::<Account>(rows, &opening)? {
        return Ok(if first == opened { Ok(first) } else { Err(Refusal::AccountExists) });
    }
    put(rows, &opening, &opened)?;
    put(rows, &rows::account(part.partition, id.as_str()), &opened)?;
    Ok(Ok(opened))
}

/// Reads an account.
pub(crate) fn read(
    rows: &dyn ReadRows,
    part: Part,
    id: &Id,
    bug: Option<Bug>,
) -> LedgerResult<Option<Account>> {
    if !readable(rows, part, bug)? {
        return Ok(Err(Refusal::NotServed));
    }
    let lock: Option<Lock> = get(rows, &rows::lock(part.partition, id.as_str()))?;
    if lock == Some(Lock::Paid) && bug != Some(Bug::LockedRead) {
        return Ok(Err(Refusal::Locked));
    }
    Ok(Ok(get(rows, &rows::account(part.partition, id.as_str()))?))
}

/// Reads an account to change it: this node must serve its partition, and no transfer may have locked it.
fn unlocked(rows: &dyn Rows, part: Part, id: &Id, bug: Option<Bug>) -> LedgerResult<Account> {
    if !serves(rows, part, bug)? {
        return Ok(Err(Refusal::NotServed));
    }
    if rows.row(&rows::lock(part.partition, id.as_str()))?.is_some() {
        return Ok(Err(Refusal::Locked));
    }
    let account = get(rows, &rows::account(part.partition, id.as_str()))?;
    Ok(account.ok_or_else(|| Refusal::NoAccount(id.clone())))
}

/// Adds an amount to an account.
fn add(account: Account, amount: i64) -> Result<Account, Refusal> {
    let balance = account.balance.checked_add(amount).ok_or(Refusal::TooMuch)?;
    if balance < 0 {
        return Err(Refusal::Funds(account.balance));
    }
    Ok(Account { balance, version: account.version + 1, ..account })
}

/// Completes a transfer if this node owns both accounts, otherwise begins it as the transaction `tx`.
pub(crate) fn transfer(
    rows: &mut dyn Rows,
    tx: &str,
    order: &Order,
    from: Part,
    to: Location,
    here: usize,
    bug: Option<Bug>,
) -> LedgerResult<Begun> {
    if !serves(rows, from, bug)? {
        return Ok(Err(Refusal::NotServed));
    }
    let record = rows::request(from.partition, order.request_id.as_str());
    if let Some(known) = get::<Receipt>(rows, &record)?
        && bug != Some(Bug::RetryAppliedTwice)
    {
        let same = (&known.from.id, &known.to.id, known.amount) == (&order.from, &order.to, order.amount);
        return Ok(if same { Ok(Begun::Made(known)) } else { Err(Refusal::RequestReused) });
    }
    let payer = unlocked(rows, from, &order.from, bug)?;
    let from_after = match payer.and_then(|payer| add(payer, -order.amount)) {
        Ok(account) => account,
        Err(refusal) => return Ok(Err(refusal)),
    };
    if to.node != here {
        put(rows, &rows::lock(from.partition, order.from.as_str()), &Lock::Pays)?;
        let outgoing = Outgoing { order: order.clone(), partition: from.partition, to, committed: false };
        put(rows, &format!("{OUTGOING}{tx}"), &outgoing)?;
        return Ok(Ok(Begun::Begun));
    }
    let payee = unlocked(rows, to.part, &order.to, bug)?;
    let to_after = match payee.and_then(|payee| add(payee, order.amount)) {
        Ok(account) => account,
        Err(refusal) => return Ok(Err(refusal)),
    };
    put(rows, &rows::account(from.partition, order.from.as_str()), &from_after)?;
    put(rows, &rows::account(to.part.partition, order.to.as_str()), &to_after)?;
    let (request_id, amount) = (order.request_id.clone(), order.amount);
    let receipt = Receipt { request_id, amount, from: from_after, to: to_after };
    put(rows, &record, &receipt)?;
    Ok(Ok(Begun::Made(receipt)))
}

/// The participant votes yes: it locks the payee, and returns it as it will be after a commit.
pub(crate) fn prepare(
    rows: &mut dyn Rows,
    tx: &str,
    coordinator: usize,
    part: Part,
    account: &Id,
    amount: i64,
    bug: Option<Bug>,
) -> LedgerResult<Account> {
    let payee = unlocked(rows, part, account, bug)?;
    let paid = match payee.and_then(|payee| add(payee, amount)) {
        Ok(paid) => paid,
        Err(refusal) => return Ok(Err(refusal)),
    };
    if bug != Some(Bug::PayeeNotLocked) {
        put(rows, &rows::lock(part.partition, account.as_str()), &Lock::Paid)?;
    }
    let incoming = Incoming { coordinator, part, account: account.clone(), amount };
    put(rows, &format!("{INCOMING}{tx}"), &incoming)?;
    Ok(Ok(paid))
}

/// The coordinator decides to commit. `None`: there is no such undecided transaction.
pub(crate) fn commit(
    rows: &mut dyn Rows,
    tx: &str,
    paid: Account,
    bug: Option<Bug>,
) -> Result<Option<Receipt>, StoreError> {
    let key = format!("{OUTGOING}{tx}");
    let Some(outgoing) = get::<Outgoing>(rows, &key)?.filter(|outgoing| !outgoing.committed) else {
        return Ok(None);
    };
    let Outgoing { order, partition, .. } = &outgoing;
    let account = rows::account(*partition, order.from.as_str());
    // Thanks to the lock, the balance is still sufficient.
    let Some(Ok(from)) = get::<Account>(rows, &account)?.map(|payer| add(payer, -order.amount)) else {
        return Ok(None);
    };
    let receipt = Receipt { request_id: order.request_id.clone(), amount: order.amount, from, to: paid };
    put(rows, &account, &receipt.from)?;
    put(rows, &rows::request(*partition, order.request_id.as_str()), &receipt)?;
    rows.remove(&rows::lock(*partition, order.from.as_str()))?;
    if bug == Some(Bug::LostCommitRecord) {
        rows.remove(&key)?;
    } else {
        put(rows, &key, &Outgoing { committed: true, ..outgoing })?;
    }
    Ok(Some(receipt))
}

/// The coordinator aborts a transaction if it is undecided.
pub(crate) fn abort(rows: &mut dyn Rows, tx: &str) -> Result<(), StoreError> {
    let key = format!("{OUTGOING}{tx}");
    if let Some(Outgoing { order, partition, committed: false, .. }) = get(rows, &key)? {
        rows.remove(&rows::lock(partition, order.from.as_str()))?;
        rows.remove(&key)?;
    }
    Ok(())
}

/// The state of a transaction that this node coordinates.
pub(crate) fn outcome(rows: &dyn ReadRows, tx: &str) -> Result<Outcome, StoreError> {
    Ok(match get::<Outgoing>(rows, &format!("{OUTGOING}{tx}"))? {
        None => Outcome::Aborted,
        Some(outgoing) if outgoing.committed => Outcome::Committed,
        Some(_) => Outcome::Undecided,
    })
}

/// The participant applies the decision. A transaction that it does not know is already finished.
pub(crate) fn finish(rows: &mut dyn Rows, tx: &str, committed: bool) -> Result<(), StoreError> {
    let key = format!("{INCOMING}{tx}");
    let Some(Incoming { part, account, amount, .. }) = get(rows, &key)? else { return Ok(()) };
    let row = rows::account(part.partition, account.as_str());
    if committed && let Some(Ok(paid)) = get::<Account>(rows, &row)?.map(|payee| add(payee, amount)) {
        put(rows, &row, &paid)?;
    }
    rows.remove(&rows::lock(part.partition, account.as_str()))?;
    rows.remove(&key)
}

/// The coordinator deletes its decision, after the participant has applied it.
pub(crate) fn forget(rows: &mut dyn Rows, tx: &str) -> Result<(), StoreError> {
    rows.remove(&format!("{OUTGOING}{tx}"))
}

/// Commit decisions that participants may not have applied yet.
pub(crate) fn undelivered(rows: &dyn ReadRows) -> Result<Vec<(String, Outgoing)>, StoreError> {
    let mut all = under::<Outgoing>(rows, OUTGOING)?;
    all.retain(|(_, outgoing)| outgoing.committed);
    Ok(all)
}

/// Transactions for which this participant has voted yes and knows no decision.
pub(crate) fn in_doubt(rows: &dyn ReadRows) -> Result<Vec<(String, Incoming)>, StoreError> {
    under(rows, INCOMING)
}

/// The first step of a node that starts.
pub(crate) fn recover(rows: &mut dyn Rows, partitions: usize, bug: Option<Bug>) -> Result<(), StoreError> {
    for (tx, _) in under::<Outgoing>(rows, OUTGOING)? {
        abort(rows, &tx)?;
    }
    if bug == Some(Bug::InDoubtAborts) {
        for (tx, _) in in_doubt(rows)? {
            finish(rows, &tx, false)?;
        }
    }
    // A partition that is not sealed has no other owner, so this node can serve it again.
    (0..partitions).try_for_each(|partition| undrain(rows, partition))
}

#[cfg(test)]
mod tests;
