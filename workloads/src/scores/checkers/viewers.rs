//! Scores never go back.
//!
//! For one client, the numbers of a match's scores never decrease (`score-went-back`). Across all clients, a read
//! returns at least the newest score that was returned or acknowledged before it began (`stale-score`). The
//! linearizability checker detects the same and more; this one needs no search, also checks reads of the database, and
//! its messages are about scores.

use std::collections::BTreeMap;

use ordeal_core::{Finding, History, Key, Operation};

use super::{ObservedScore, responded, seen, which};
use crate::batch::Batch;
use crate::real_time::{Step, in_real_time};
use crate::report::Report;

const NAME: &str = "viewers";

pub(in crate::scores) const VIEWERS: Batch = Batch::new(NAME, check);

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
    for (of, seen) in &matches {
        check_match(of, seen, &mut report);
    }
    let noun = if matches.len() == 1 { "match" } else { "matches" };
    report.finding(NAME, format!("{checked} scores of {} {noun}", matches.len()), checked == 0)
}

/// Compares each response with those that had arrived before it was requested.
fn check_match(of: &Key, seen: &[ObservedScore<'_, '_>], report: &mut Report) {
    let mut newest: Option<&ObservedScore<'_, '_>> = None;
    let mut by_viewer: BTreeMap<u64, &ObservedScore<'_, '_>> = BTreeMap::new();
    for step in in_real_time(seen, |seen| seen.op) {
        let now = match step {
            Step::Begun(now) => now,
            Step::Ended(before) => {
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
        let older_than = |before: &&ObservedScore<'_, '_>| now.sequence < before.sequence;
        let tell = |before: &ObservedScore<'_, '_>| {
            format!(
                "{} with the score of event {}{}, after {} had shown that of event {}.",
                responded(now.op),
                now.sequence,
                if now.op.output().is_some_and(|answer| answer[2] == true) { " from its cache" } else { "" },
                which(before.op),
                before.sequence
            )
        };
        if let Some(&before) = by_viewer.get(&now.op.process()).filter(|before| older_than(before)) {
            report.note("score-went-back", Some(of), &[before.op, now.op], tell(before));
        }
        if let Some(before) = newest.filter(older_than) {
            report.note("stale-score", Some(of), &[before.op, now.op], tell(before));
        }
    }
}
