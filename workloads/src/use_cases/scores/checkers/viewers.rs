//! Scores never go back, for one client or across all of them.
//!
//! The linearizability checker detects the same and more; this one needs no search, also checks reads of the database,
//! and its messages are about scores.

use std::collections::BTreeMap;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{Anomaly, Finding, History, Key, Operation};

use super::{ObservedScore, responded, seen, which};
use crate::checking::real_time::{Boundary, in_real_time};
use crate::checking::report::{Report, anomaly};
use crate::checking::whole_history::Batch;

const NAME: &str = "viewers";

pub(super) const LATEST: Rule = Rule {
    sentence: "Every node answers from the latest score",
    anomalies: &["stale-score", "score-went-back"],
    causes: &[
        Cause::Plain("a goal does not wait for every cache's invalidation or lease"),
        Cause::AfterCrash("a crash lost it"),
    ],
    evidence: "read(s) after a goal",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[LATEST]).with_main(&[LATEST]);

pub(in crate::use_cases::scores) const VIEWERS: Batch = Batch::new(NAME, check);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let mut report = Report::default();
    let mut matches: BTreeMap<&Key, Vec<ObservedScore<'_, '_>>> = BTreeMap::new();
    for op in operations {
        let Some(of) = op.key() else { continue };
        match seen(op) {
            Ok(Some(seen)) => matches.entry(of).or_default().push(seen),
            Ok(None) => {}
            Err(why) => report.undecided(why),
        }
    }
    let checked: usize = matches.values().map(Vec::len).sum();
    let mut reads = 0;
    for (of, seen) in &matches {
        reads += check_match(of, seen, &mut report);
    }
    let noun = if matches.len() == 1 { "match" } else { "matches" };
    report
        .finding(NAME, format!("{checked} scores of {} {noun}", matches.len()), checked == 0)
        .tested(&LATEST, reads)
}

/// Compares each response with those that had arrived before it was requested. Returns how many reads had to
/// show a goal.
fn check_match(of: &Key, seen: &[ObservedScore<'_, '_>], report: &mut Report) -> usize {
    let mut reads = 0;
    let mut newest: Option<&ObservedScore<'_, '_>> = None;
    let mut by_viewer: BTreeMap<u64, &ObservedScore<'_, '_>> = BTreeMap::new();
    for step in in_real_time(seen, |seen| seen.op) {
        let now = match step {
            Boundary::Begun(now) => now,
            Boundary::Ended(before) => {
                for known in
                    [newest.get_or_insert(before), by_viewer.entry(before.op.process()).or_insert(before)]
                {
                    if before.sequence > known.sequence {
                        *known = before;
                    }
                }
                continue;
            }
        };
        // A retry of a goal may return an old event.
        if now.op.f() == "goal" {
            continue;
        }
        reads += usize::from(newest.is_some_and(|before| before.sequence > 0));
        let older_than = |before: &&ObservedScore<'_, '_>| now.sequence < before.sequence;
        if let Some(&before) = by_viewer.get(&now.op.process()).filter(|before| older_than(before)) {
            report.add(older("score-went-back", of, before, now));
        }
        if let Some(before) = newest.filter(older_than) {
            report.add(older("stale-score", of, before, now));
        }
    }
    reads
}

/// A read that is behind an earlier response.
fn older(name: &str, of: &Key, before: &ObservedScore<'_, '_>, now: &ObservedScore<'_, '_>) -> Anomaly {
    let newer = before.sequence;
    let (shown, mark) = if now.op.f() == "events" {
        (format!("without event {newer}"), format!("lacks event {newer}"))
    } else {
        let older = now.sequence;
        let is_hit = now.op.output().is_some_and(|answer| answer[2] == true);
        let source = if is_hit { " from its cache" } else { "" };
        (
            format!("with the score of event {older}{source}"),
            format!("sequence {older}{source}, after {newer}"),
        )
    };
    let message =
        format!("{} {shown}, after {} had shown event {newer}.", responded(now.op), which(before.op));
    anomaly(name, Some(of), &[before.op, now.op], message).marking(mark)
}
