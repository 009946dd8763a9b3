//! Every transfer takes effect once, completely and permanently.
//!
//! Amounts are unique, so the difference between two consecutive balances names the transfer that made it.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Checker, Finding, History, Operation, Phases};
use serde::Deserialize;

use super::super::answers::{Receipt, Transfer};
use super::halves::{self, Totals};
use super::{AccountsRead, Facts, Known, Versions, change_of};
use crate::checking::report::{Report, acknowledged, anomaly_of, answered, place_at, which};
use crate::checking::whole_history::Batch;

const NAME: &str = "effects";

const DURABLE: Rule = Rule {
    sentence: "An acknowledged transfer is never lost",
    anomalies: &["lost-transfer"],
    causes: &[Cause::Plain(
        "a transfer is acknowledged before both accounts or its commit record are on disk",
    )],
    evidence: "acknowledged transfer(s)",
};
const ATOMIC: Rule = Rule {
    sentence: "In the end, a transfer has changed both accounts or neither",
    anomalies: &["half-transfer"],
    causes: &[
        Cause::Plain("a two-phase commit participant decides alone"),
        Cause::AfterCrash("a crash loses a vote or commit"),
    ],
    evidence: "transfer(s) that took effect",
};
const ONCE: Rule = Rule {
    sentence: "A retried transfer has one effect and one receipt",
    anomalies: &["repeated-transfer"],
    causes: &[Cause::Plain("request ids are not stored with the account, or do not move with it")],
    evidence: "retried transfer(s) with a receipt",
};
const ONE_VERSION: Rule = Rule {
    sentence: "Each account version has one balance, and comes from one transfer",
    anomalies: &["two-balances", "version-made-twice"],
    causes: &[Cause::Plain("an account is not locked during a transfer, or a commit was undone")],
    evidence: "change(s) of a balance",
};
const EXPLAINED: Rule = Rule {
    sentence: "A balance changes only by the amounts of successful transfers",
    anomalies: &["unexplained-balance", "version-skipped"],
    causes: &[Cause::Plain("a refused or retried transfer is applied, or one overwrites another")],
    evidence: "change(s) of a balance",
};
const KEPT: Rule = Rule {
    sentence: "An open account never disappears",
    anomalies: &["missing-account"],
    causes: &[Cause::Plain("a partition gets a new owner without its data, or the routing changes")],
    evidence: "read(s) of an open account",
};
pub(super) const OWN_RESPONSE: Rule = Rule {
    sentence: "A response is about what was asked for",
    anomalies: &["other-account", "other-receipt"],
    causes: &[Cause::Plain("responses are mixed up, or a lookup uses the wrong key")],
    evidence: "response(s)",
};

pub(super) const RULES: CheckerRules =
    CheckerRules::new(NAME, &[DURABLE, ATOMIC, ONCE, ONE_VERSION, EXPLAINED, KEPT, OWN_RESPONSE])
        .with_main(&[DURABLE, ATOMIC]);

/// The checker for this many accounts.
pub(in crate::use_cases::accounts) fn effects_checker(accounts: u64) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, accounts))
}

fn check(history: &History, operations: &[Operation<'_>], accounts: u64) -> Finding {
    let facts = Facts::of(operations);
    let versions_of = facts.versions_of();
    let totals = Totals::of(&facts, &versions_of, accounts);
    let is_final_total_wrong = totals.is_wrong_in_the_end(history);
    let mut anomalies = if is_final_total_wrong { totals.halves(&facts) } else { Vec::new() };
    anomalies.extend(contradictions(&facts, &versions_of));
    let finals = final_versions(history, &facts);
    anomalies.extend(lost(&facts, &finals));
    let traced = unanswered_halves(&facts, &versions_of, &finals, &mut anomalies);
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
    let is_in_finals = |(receipt, op): &&(Receipt, &Operation<'_>)| {
        [&receipt.from, &receipt.to]
            .iter()
            .all(|it| finals.get(&it.id).is_some_and(|(_, last)| op.ret < last.call))
    };
    let compared = facts.requests.values().filter_map(|it| it.receipts.first()).filter(is_in_finals).count();
    let changes = versions_of.values().map(known_changes).sum();
    let retried = facts.requests.values().filter(|it| it.attempts.len() > 1 && !it.receipts.is_empty());
    let finding = report
        .finding(NAME, checked, made == 0 || snapshots == 0)
        .with("transfers", made)
        .with("snapshots", snapshots)
        .tested(&DURABLE, compared)
        // Retries leave few transfers without a receipt. If one with a receipt misses an account, a version of that
        // account is lost or made twice.
        .tested(&ATOMIC, compared + traced)
        .tested(&ONE_VERSION, changes)
        .tested(&EXPLAINED, changes)
        .tested(&KEPT, reads_of_open_accounts(&facts))
        .tested(&OWN_RESPONSE, made + facts.seen.len())
        .tested(&ONCE, retried.count());
    // A version that nobody has seen hides the change that made it, but not its effect on the total.
    if is_final_total_wrong {
        let why = "the final balances have another total than the first; fix that first";
        return finding.not_tested(&ATOMIC, why).not_tested(&EXPLAINED, why);
    }
    finding
}

/// The responses that do not fit into one sequence of versions for each account.
pub(super) fn contradictions(facts: &Facts<'_>, versions_of: &Versions<'_>) -> Vec<Anomaly> {
    let mut anomalies = facts.others.clone();
    anomalies.extend(conflicting_versions(facts));
    anomalies.extend(repeated(facts));
    anomalies.extend(unexplained(facts, versions_of));
    anomalies.extend(skipped(facts));
    anomalies.extend(missing(facts));
    anomalies
}

/// How many versions of an account are known together with the one before.
fn known_changes(chain: &BTreeMap<u64, Known<'_>>) -> usize {
    chain.keys().zip(chain.keys().skip(1)).filter(|(last, version)| **last + 1 == **version).count()
}

/// Versions with two balances, or made by two transfers.
fn conflicting_versions(facts: &Facts<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let mut balances = BTreeMap::new();
    let mut makers = BTreeMap::new();
    for (account, op, request) in facts.observed() {
        let at = (&account.id, account.version);
        let known = *balances.entry(at).or_insert((account.balance, op));
        if known.0 != account.balance {
            let mut both = [known, (account.balance, op)];
            sort_by_number(&mut both, |(_, op)| op.call);
            let [(was, earlier), (is, later)] = both;
            let (id, version) = at;
            let message = format!(
                "{} with balance {is} at version {version}, but {} showed {was} at that version.",
                answered(later),
                which(earlier)
            );
            let mark = format!("{id} has balance {is} at version {version}, not {was}");
            anomalies.push(anomaly_of("two-balances", Some(id), message, &[earlier, later]).marking(mark));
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
            let mark = format!("version {} of {} again", account.version, account.id);
            anomalies
                .push(anomaly_of("version-made-twice", Some(&account.id), message, &[by, op]).marking(mark));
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
            let wrong = difference(other, first);
            let message = format!(
                "{} for transfer {id} with another receipt than {}: {wrong}.",
                answered(op),
                place_at(by)
            );
            anomalies.push(
                anomaly_of("repeated-transfer", Some(&first.from.id), message, &[by, op]).marking(wrong),
            );
        }
        let asked = (&request.transfer.from, &request.transfer.to, request.transfer.amount, id);
        if (&first.from.id, &first.to.id, first.amount, &first.request_id) != asked {
            let Receipt { request_id, amount, from, to } = first;
            let other = format!("{request_id}, {amount} from {} to {}", from.id, to.id);
            let message = format!("{} for transfer {id} with another receipt: {other}.", answered(by));
            let found = anomaly_of("other-receipt", Some(&from.id), message, &[by]);
            anomalies.push(found.marking(format!("the receipt of {other}")));
        }
    }
    anomalies
}

/// How a receipt differs from the first one for its request.
fn difference(receipt: &Receipt, first: &Receipt) -> String {
    for (is, was) in [(&receipt.from, &first.from), (&receipt.to, &first.to)] {
        if is.id != was.id {
            return format!("account {}, not {}", is.id, was.id);
        } else if is.version != was.version {
            return format!("{} has version {}, not {}", is.id, is.version, was.version);
        } else if is.balance != was.balance {
            return format!("{} has balance {}, not {}", is.id, is.balance, was.balance);
        }
    }
    format!("{} of {}, not {} of {}", receipt.request_id, receipt.amount, first.request_id, first.amount)
}

/// Why no transfer explains this change of an account, with the request that has that amount, if any.
fn lookalike<'a>(facts: &Facts<'a>, account: &str, change: i64) -> (String, Option<&'a Operation<'a>>) {
    let fits = |transfer: &Transfer| change_of(transfer, account) == Some(change);
    if let Some((id, request)) = facts.requests.iter().find(|(_, request)| fits(&request.transfer)) {
        return (format!("by {id}, whose receipt has another version"), request.cited());
    }
    let refused =
        facts.refused.iter().find_map(|op| Some((Transfer::deserialize(op.input()).ok().filter(fits)?, *op)));
    match refused {
        Some((transfer, op)) => (format!("by {}, which was refused", transfer.request_id), Some(op)),
        None => ("which is the amount of no transfer".to_owned(), None),
    }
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
                let (why, transfer) = match maker {
                    Some(request) => {
                        let moved = change_of(&request.transfer, account).unwrap_or(0);
                        (
                            format!("but {} made that version with {moved:+}", request.transfer.request_id),
                            request.cited(),
                        )
                    }
                    None => lookalike(facts, account, change),
                };
                let message = format!(
                    "{} with balance {} at version {version}, after {} at version {last}: it changed {change:+}, {why}.",
                    answered(known.observed),
                    known.balance,
                    before.balance
                );
                let shown_by = Vec::from_iter([before.observed, known.observed].into_iter().chain(transfer));
                let found = anomaly_of("unexplained-balance", Some(account), message, &shown_by);
                anomalies.push(
                    found
                        .blaming(known.observed.index())
                        .marking(format!("{account} changed {change:+}, {why}")),
                );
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
                let shown_by = Vec::from_iter([op, known.observed].into_iter().chain(maker.cited()));
                let mark = format!("{account} has {id} as version {first} and {version}");
                let found = anomaly_of("repeated-transfer", Some(account), message, &shown_by);
                anomalies.push(found.blaming(known.observed.index()).marking(mark));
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
                let mark = format!(
                    "{} has version {}, at most {} is possible",
                    account.id,
                    account.version,
                    possible + 1
                );
                anomaly_of("version-skipped", Some(&account.id), message, &[op]).marking(mark)
            });
        }
    }
    anomalies.into_values().collect()
}

/// The operation that first showed each account.
fn opened<'f>(facts: &'f Facts<'_>) -> BTreeMap<&'f str, &'f Operation<'f>> {
    let mut opened: BTreeMap<&str, &Operation<'_>> = BTreeMap::new();
    for (account, op, _) in facts.observed() {
        let first = opened.entry(&account.id).or_insert(op);
        if op.ret < first.ret {
            *first = op;
        }
    }
    opened
}

/// How many reads began after one of their accounts had been shown.
fn reads_of_open_accounts(facts: &Facts<'_>) -> usize {
    let opened = opened(facts);
    let was_open = |seen: &&AccountsRead<'_>| {
        seen.accounts.iter().any(|it| opened.get(&*it.id).is_some_and(|first| first.ret < seen.op.call))
    };
    facts.seen.iter().filter(was_open).count()
}

/// Accounts that were open and are missing later.
fn missing(facts: &Facts<'_>) -> Vec<Anomaly> {
    let opened = opened(facts);
    let mut anomalies = Vec::new();
    for seen in &facts.seen {
        for account in &seen.missing {
            if let Some(first) = opened.get(&**account).filter(|first| first.ret < seen.op.call) {
                let message = format!(
                    "{} that there is no such account, but {} had shown it.",
                    answered(seen.op),
                    which(first)
                );
                let found = anomaly_of("missing-account", Some(account), message, &[first, seen.op]);
                anomalies.push(found.marking(format!("{account} is not found, though it was open")));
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
                let mark = format!("{} has version {version}, after {}", account.id, account.version);
                anomalies
                    .push(anomaly_of("lost-transfer", Some(&account.id), message, &[op, last]).marking(mark));
            }
        }
    }
    anomalies
}

/// Transfers without a receipt that changed one account but not the other, whose versions are all known.
/// Returns how many transfers without a receipt were found in both accounts.
fn unanswered_halves(
    facts: &Facts<'_>,
    versions_of: &Versions<'_>,
    finals: &Finals<'_>,
    anomalies: &mut Vec<Anomaly>,
) -> usize {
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
    let mut traced = 0;
    for (id, request) in facts.requests.iter().filter(|(_, request)| request.receipts.is_empty()) {
        let (from, to) = (&*request.transfer.from, &*request.transfer.to);
        traced += usize::from(made(from, id).is_some() && made(to, id).is_some());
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
            let shown_by = Vec::from_iter(request.cited().into_iter().chain([half.observed, last]));
            let found = anomaly_of("half-transfer", Some(one), message, &shown_by).blaming(last.index());
            let first_call = request.first_call().map(Operation::index);
            if !anomalies
                .iter()
                .any(|it| it.is_root_cause && it.events.iter().any(|&at| Some(at) == first_call))
            {
                anomalies.push(found.marking(halves::in_words(&request.transfer, one == to)));
            }
        }
    }
    traced
}
