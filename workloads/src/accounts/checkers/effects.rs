//! Every transfer takes effect once, completely and permanently.
//!
//! - Each version of an account has one balance (`two-balances`) and was created by one transfer
//!   (`version-made-twice`).
//! - A transfer has one effect, no matter how many attempts there were (`repeated-transfer`), and its receipt belongs
//!   to it (`other-receipt`).
//! - Consecutive balances differ by the amount of one transfer that was requested and may have succeeded
//!   (`unexplained-balance`).
//! - The version of an account is at most one more than the number of transfers that may have changed it
//!   (`version-skipped`).
//! - A response is about the requested account (`other-account`).
//! - Accounts do not disappear (`missing-account`), the final balances include every acknowledged transfer
//!   (`lost-transfer`), and a transfer that changed one account also changed the other (`half-transfer`).

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::Phases;
use ordeal_checkers::format::count;
use ordeal_core::{Anomaly, Checker, Finding, History, Operation};

use super::{Facts, Versions, change_of};
use crate::batch::Batch;
use crate::report::{Report, acknowledged, anomaly_of, answered, place_at, which};

const NAME: &str = "effects";

/// The checker for this many accounts.
pub(in crate::accounts) fn effects_checker(accounts: u64) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, accounts))
}

fn check(history: &History, operations: &[Operation<'_>], accounts: u64) -> Finding {
    let facts = Facts::of(operations);
    let versions_of = facts.versions_of();
    let mut anomalies = facts.others.clone();
    anomalies.extend(conflicting_versions(&facts));
    anomalies.extend(repeated(&facts));
    anomalies.extend(unexplained(&facts, &versions_of));
    anomalies.extend(skipped(&facts));
    anomalies.extend(missing(&facts));
    let finals = final_versions(history, &facts);
    anomalies.extend(lost(&facts, &finals));
    anomalies.extend(halves(&facts, &versions_of, &finals));
    let made = facts.requests.values().filter(|request| !request.receipts.is_empty()).count();
    let snapshots = facts.seen.iter().filter(|seen| seen.op.f() == "snapshot").count();
    let mut report = Report::of(anomalies, &facts.unread);
    let unseen = accounts.saturating_sub(finals.len() as u64);
    // Before the first transfer, the load may not have opened all accounts. The finding is vacuous then.
    let is_unopened = made == 0 && facts.seen.iter().any(|seen| !seen.missing.is_empty());
    if unseen > 0 && !is_unopened {
        report.undecided(format!("{} missing from the final reads", count(unseen as usize, "account")));
    }
    let checked = format!(
        "{} with one effect each, {}, {} at the end",
        count(made, "transfer"),
        count(snapshots, "snapshot"),
        count(finals.len(), "account")
    );
    report
        .finding(NAME, checked, made == 0 || snapshots == 0)
        .with("transfers", made)
        .with("snapshots", snapshots)
}

/// Versions with two balances, or made by two transfers.
fn conflicting_versions(facts: &Facts<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let mut balances = BTreeMap::new();
    let mut makers = BTreeMap::new();
    for (account, op, request) in facts.observed() {
        let at = (&account.id, account.version);
        let (balance, first) = balances.entry(at).or_insert((account.balance, op));
        if *balance != account.balance {
            let message = format!(
                "{} with balance {} at version {}, but {} showed {balance} at that version.",
                answered(op),
                account.balance,
                account.version,
                which(first)
            );
            anomalies.push(anomaly_of("two-balances", Some(&account.id), message, &[first, op]));
        }
        let Some(request) = request.map(|request| &request.transfer.request_id) else { continue };
        let (maker, by) = makers.entry(at).or_insert((request, op));
        if *maker != request {
            let message = format!(
                "version {} was made by two transfers: {maker} (answered by {}) and {request} (answered by \
                 {}).",
                account.version,
                place_at(by),
                place_at(op)
            );
            anomalies.push(anomaly_of("version-made-twice", Some(&account.id), message, &[by, op]));
        }
    }
    anomalies
}

/// Transfers whose attempts returned different receipts.
fn repeated(facts: &Facts<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (id, request) in &facts.requests {
        let Some((first, by)) = request.receipts.first() else { continue };
        for (other, op) in request.receipts.iter().filter(|(other, _)| other != first) {
            let message = format!(
                "transfer {id} was made twice: as version {} (answered by {}) and as version {} (answered by \
                 {}).",
                first.from.version,
                place_at(by),
                other.from.version,
                place_at(op)
            );
            anomalies.push(anomaly_of("repeated-transfer", Some(&first.from.id), message, &[by, op]));
        }
        let asked = (&request.transfer.from, &request.transfer.to, request.transfer.amount, id);
        if (&first.from.id, &first.to.id, first.amount, &first.request_id) != asked {
            let message = format!("{} with the receipt of another transfer than {id}.", answered(by));
            anomalies.push(anomaly_of("other-receipt", Some(&first.from.id), message, &[by]));
        }
    }
    anomalies
}

/// Consecutive versions whose balances do not match a transfer.
fn unexplained(facts: &Facts<'_>, versions_of: &Versions<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (account, chain) in versions_of {
        let mut made = BTreeMap::new();
        for ((&last, before), (&version, known)) in chain.iter().zip(chain.iter().skip(1)) {
            if last + 1 != version {
                continue;
            }
            let maker = known.made_by.as_ref().and_then(|id| facts.requests.get(id));
            let change = known.balance - before.balance;
            if maker.and_then(|request| change_of(&request.transfer, account)) != Some(change) {
                let moved = maker.and_then(|request| {
                    let (id, moved) = (&request.transfer.request_id, change_of(&request.transfer, account)?);
                    Some(format!("transfer {id} in between moved {moved}"))
                });
                let message = format!(
                    "{} with balance {} at version {version}, but version {last} had {}, and {}.",
                    answered(known.observed),
                    known.balance,
                    before.balance,
                    moved.unwrap_or_else(|| format!("no transfer moved {change}"))
                );
                let shown_by = [before.observed, known.observed];
                anomalies.push(anomaly_of("unexplained-balance", Some(account), message, &shown_by));
            }
            let Some(maker) = maker else { continue };
            if let Some((first, op)) = made.insert(&maker.transfer.request_id, (version, known.observed)) {
                let id = &maker.transfer.request_id;
                let message = format!(
                    "transfer {id} was made twice: as version {first} (shown by {}) and as version {version} \
                     (shown by {}).",
                    place_at(op),
                    place_at(known.observed)
                );
                let shown_by = [op, known.observed];
                anomalies.push(anomaly_of("repeated-transfer", Some(account), message, &shown_by));
            }
        }
    }
    anomalies
}

/// Accounts with more versions than possible changes: the first such version of each.
fn skipped(facts: &Facts<'_>) -> Vec<Anomaly> {
    // For each account, when each transfer that may have changed it was first requested.
    let mut asked: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for request in facts.requests.values() {
        let Some(first) = request.first_call() else { continue };
        for account in [&request.transfer.from, &request.transfer.to] {
            asked.entry(account).or_default().push(first.call);
        }
    }
    asked.values_mut().for_each(|calls| calls.sort_unstable());
    let mut anomalies = BTreeMap::new();
    for (account, op, _) in facts.observed() {
        let possible =
            asked.get(&*account.id).map_or(0, |calls| calls.partition_point(|&call| call < op.ret));
        if account.version > possible as u64 + 1 {
            anomalies.entry(&*account.id).or_insert_with(|| {
                let message = format!(
                    "{} with version {}, though at most {possible} transfers can have changed it by then.",
                    answered(op),
                    account.version
                );
                anomaly_of("version-skipped", Some(&account.id), message, &[op])
            });
        }
    }
    anomalies.into_values().collect()
}

/// Accounts that were open and are missing later.
fn missing(facts: &Facts<'_>) -> Vec<Anomaly> {
    let mut opened: BTreeMap<&str, &Operation<'_>> = BTreeMap::new();
    for (account, op, _) in facts.observed() {
        let first = opened.entry(&account.id).or_insert(op);
        if op.ret < first.ret {
            *first = op;
        }
    }
    let mut anomalies = Vec::new();
    for seen in &facts.seen {
        for account in &seen.missing {
            if let Some(first) = opened.get(&**account).filter(|first| first.ret < seen.op.call) {
                let message = format!(
                    "{} that there is no such account, but {} had shown it.",
                    answered(seen.op),
                    which(first)
                );
                anomalies.push(anomaly_of("missing-account", Some(account), message, &[first, seen.op]));
            }
        }
    }
    anomalies
}

/// The highest version of each account in the final reads, with the operation that returned it.
type Finals<'a> = BTreeMap<String, (u64, &'a Operation<'a>)>;

fn final_versions<'a>(history: &History, facts: &Facts<'a>) -> Finals<'a> {
    let phases = Phases::of(history);
    let mut finals = Finals::new();
    for seen in facts.seen.iter().filter(|seen| phases.is_final(seen.op.invoke)) {
        for account in &seen.accounts {
            let known = finals.entry(account.id.clone()).or_insert((account.version, seen.op));
            if account.version > known.0 {
                *known = (account.version, seen.op);
            }
        }
    }
    finals
}

/// Acknowledged transfers that are missing from the final reads.
fn lost(facts: &Facts<'_>, finals: &Finals<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (receipt, op) in facts.requests.values().filter_map(|request| request.receipts.first()) {
        for account in [&receipt.from, &receipt.to] {
            let Some((version, last)) = finals.get(&account.id) else { continue };
            if op.ret < last.call && *version < account.version {
                let message = format!(
                    "{} as version {}, but in the end {} shows only version {version}.",
                    acknowledged(op),
                    account.version,
                    which(last)
                );
                anomalies.push(anomaly_of("lost-transfer", Some(&account.id), message, &[op, last]));
            }
        }
    }
    anomalies
}

/// Transfers without a receipt that changed one account but not the other, whose versions are all known.
fn halves(facts: &Facts<'_>, versions_of: &Versions<'_>, finals: &Finals<'_>) -> Vec<Anomaly> {
    let made = |account: &str, request: &str| {
        let chain = versions_of.get(account)?;
        chain.values().find(|known| known.made_by.as_deref() == Some(request))
    };
    // The accounts whose versions are all known.
    let whole: BTreeSet<&str> = versions_of
        .iter()
        .filter(|(account, chain)| {
            let last = finals.get(*account).map_or(0, |(version, _)| *version);
            last > 0 && (1..=last).all(|version| chain.contains_key(&version))
        })
        .map(|(account, _)| account.as_str())
        .collect();
    let mut anomalies = Vec::new();
    for (id, request) in facts.requests.iter().filter(|(_, request)| request.receipts.is_empty()) {
        let (from, to) = (&*request.transfer.from, &*request.transfer.to);
        for (one, other) in [(from, to), (to, from)] {
            let (Some(half), None, true) = (made(one, id), made(other, id), whole.contains(other)) else {
                continue;
            };
            let Some((_, last)) = finals.get(other).filter(|(_, last)| half.observed.ret < last.call) else {
                continue;
            };
            let message = format!(
                "transfer {id} of {} changed {one}, as {} shows, but never {other}, as {} shows in the end.",
                request.transfer.amount,
                which(half.observed),
                which(last)
            );
            anomalies.push(anomaly_of("half-transfer", Some(one), message, &[half.observed, last]));
        }
    }
    anomalies
}
