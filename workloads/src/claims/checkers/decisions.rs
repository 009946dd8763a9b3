//! A claim is approved if and only if two departments approved it, rejected if and only if two rejected it, and never
//! both.
//!
//! When a decision is observed, at least two departments must have been able to give that verdict by then: their
//! confirmation had begun and did not certainly fail. Once two departments were acknowledged with the same verdict,
//! every later response must have that decision. The linearizability checker detects the same and more; this one needs
//! no search, and its messages are about claims.
//!
//! The confirmations in a response were all requested (`invented-confirmation`), and include every one that was
//! acknowledged or returned at the same or an earlier core version (`lost-confirmation`).

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::format::count;
use ordeal_core::{Anomaly, EventKind, Finding, History, Operation};
use serde::Deserialize;

use super::argument;
use crate::batch::Batch;
use crate::claims::op::Confirmation;
use crate::report::{Report, anomaly_of, answered, name_of, output_of, which};

const NAME: &str = "decisions";
/// The verdict of two departments, and the resulting decision.
const VERDICTS: [(&str, &str); 2] = [("approve", "approved"), ("reject", "rejected")];

pub(in crate::claims) const DECISIONS: Batch = Batch::new(NAME, check);

/// What the history reveals about a claim.
#[derive(Default)]
struct ClaimFacts<'a> {
    confirmations: Vec<(Confirmation, &'a Operation<'a>)>,
    /// The responses that contain a status.
    seen: Vec<(String, &'a Operation<'a>)>,
    /// The responses that list the confirmations, each with its core version.
    listed: Vec<(u64, Verdicts, &'a Operation<'a>)>,
}

/// The verdict of each department that has given one.
type Verdicts = BTreeMap<String, String>;

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let mut by_claim: BTreeMap<String, ClaimFacts<'_>> = BTreeMap::new();
    let mut unread = Vec::new();
    for op in operations.iter().filter(|op| matches!(op.f(), "submit" | "confirm" | "read")) {
        unread.extend(take(by_claim.entry(name_of(op)).or_default(), op).err());
    }
    let decided = by_claim.values().filter(|facts| facts.seen.iter().any(|(s, _)| s != "submitted")).count();
    let anomalies = by_claim.iter().flat_map(|(claim, facts)| check_claim(claim, facts)).collect();
    let summary = format!("{decided} of {} were decided", count(by_claim.len(), "claim"));
    let advice = if decided == 0 { "; use a longer `--for` or fewer `--keys`" } else { "" };
    Report::of(anomalies, &unread).finding(NAME, summary + advice, decided == 0)
}

fn take<'a>(facts: &mut ClaimFacts<'a>, op: &'a Operation<'a>) -> Result<(), String> {
    #[derive(Deserialize)]
    struct ClaimResponse {
        status: String,
        version: Option<u64>,
        /// Older histories lack them.
        confirmations: Option<Verdicts>,
    }
    if op.f() == "confirm" {
        facts.confirmations.push((argument(op)?, op));
    }
    if let Some(ClaimResponse { status, version, confirmations }) = output_of(op)? {
        facts.seen.push((status, op));
        facts.listed.extend(version.zip(confirmations).map(|(version, verdicts)| (version, verdicts, op)));
    }
    Ok(())
}

fn check_claim(claim: &str, facts: &ClaimFacts<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (verdict, decision) in VERDICTS {
        let votes: Vec<_> = facts.confirmations.iter().filter(|(c, _)| c.verdict == verdict).collect();
        let departments = |counts: &dyn Fn(&Operation<'_>) -> bool| -> BTreeSet<&str> {
            votes.iter().filter(|(_, op)| counts(op)).map(|(c, _)| c.department.as_str()).collect()
        };
        let cite = |name: &str, message: String, op: &Operation<'_>| {
            let shown_by: Vec<_> = votes.iter().map(|(_, vote)| *vote).chain([op]).collect();
            anomaly_of(name, Some(claim), message, &shown_by)
        };
        let first = |wrong: &dyn Fn(&str, &Operation<'_>) -> bool| {
            facts.seen.iter().find(|(status, op)| wrong(status, op)).map(|(status, op)| (status, *op))
        };
        let without = first(&|status, op| {
            status == decision && departments(&|c| c.kind() != EventKind::Fail && c.call < op.ret).len() < 2
        });
        if let Some((_, op)) = without {
            let voters = departments(&|c| c.kind() != EventKind::Fail && c.call < op.ret);
            let message = format!(
                "{} that the claim is {decision}, though by then {} said `{verdict}`, and two of three must.",
                answered(op),
                voters
                    .first()
                    .map_or_else(|| "no department had".to_owned(), |one| format!("only {one} can have"))
            );
            anomalies.push(cite(&format!("{decision}-without-two"), message, op));
        }
        let forgotten = first(&|status, op| {
            status != decision && departments(&|c| c.kind() == EventKind::Ok && c.ret < op.call).len() >= 2
        });
        if let Some((status, op)) = forgotten {
            let message = format!(
                "{} that the claim is {status}, after `{verdict}` of two departments had been acknowledged.",
                answered(op)
            );
            anomalies.push(cite("decision-forgotten", message, op));
        }
    }
    let with = |decision: &str| facts.seen.iter().find(|(status, _)| status == decision).map(|(_, op)| *op);
    if let (Some(approved), Some(rejected)) = (with("approved"), with("rejected")) {
        let message = format!(
            "{} that the claim is approved, but {} says that it is rejected.",
            answered(approved),
            which(rejected)
        );
        anomalies.push(anomaly_of("approved-and-rejected", Some(claim), message, &[approved, rejected]));
    }
    anomalies.extend(invented(claim, facts));
    anomalies.extend(lost(claim, facts));
    anomalies
}

/// The first response with a confirmation that nobody had requested.
fn invented(claim: &str, facts: &ClaimFacts<'_>) -> Option<Anomaly> {
    facts.listed.iter().find_map(|(_, verdicts, op)| {
        let possible =
            facts.confirmations.iter().filter(|(_, by)| by.kind() != EventKind::Fail && by.call < op.ret);
        let (department, verdict) = verdicts
            .iter()
            .find(|listed| !possible.clone().any(|(sent, _)| (&sent.department, &sent.verdict) == *listed))?;
        let message =
            format!("{} with `{verdict}` of {department}, which nobody had requested.", answered(op));
        Some(anomaly_of("invented-confirmation", Some(claim), message, &[op]))
    })
}

/// The first response without a confirmation that the claim had at that core version.
fn lost(claim: &str, facts: &ClaimFacts<'_>) -> Option<Anomaly> {
    let mut since = BTreeMap::new();
    for (version, verdicts, op) in &facts.listed {
        let own = facts.confirmations.iter().find(|(_, by)| by.index() == op.index());
        for confirmation in verdicts.iter().chain(own.map(|(sent, _)| (&sent.department, &sent.verdict))) {
            let first = since.entry(confirmation).or_insert((version, *op));
            if version < first.0 {
                *first = (version, *op);
            }
        }
    }
    facts.listed.iter().find_map(|(version, verdicts, op)| {
        let mut due = since.iter().filter(|(_, (first, _))| *first <= version);
        let ((department, verdict), (first, by)) =
            due.find(|((department, verdict), _)| verdicts.get(*department) != Some(*verdict))?;
        let message = format!(
            "{} without `{verdict}` of {department} at core version {version}, though {} had it at version \
             {first}.",
            answered(op),
            which(by)
        );
        Some(anomaly_of("lost-confirmation", Some(claim), message, &[by, op]))
    })
}
