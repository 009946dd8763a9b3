//! Checks that the revisions of acknowledged changes increase in real time.

use std::collections::BTreeMap;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{Checker, Finding, History, Operation};

use crate::checking::real_time::{Boundary, in_real_time};
use crate::checking::report::{Report, acknowledged, anomaly};
use crate::checking::whole_history::Batch;

const NAME: &str = "revisions";

const GROWING: Rule = Rule {
    sentence: "A later change gets a higher revision",
    anomalies: &["revision-went-back"],
    causes: &[Cause::Plain("the counter is not stored with the change, or a lagging node took over")],
    evidence: "change(s) after another",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[GROWING]);

/// The checker. With `per_key`, only the revisions of one entry can be compared.
pub(super) fn revisions_checker(per_key: bool) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, per_key))
}

/// The revision of an acknowledged change.
pub(super) fn revision(op: &Operation<'_>) -> Option<u64> {
    op.output().filter(|_| op.f() != "watch")?.as_u64()
}

fn check(_: &History, operations: &[Operation<'_>], per_key: bool) -> Finding {
    let changes: Vec<_> = operations.iter().filter_map(|op| Some((revision(op)?, op))).collect();
    let mut report = Report::default();
    let mut highest = BTreeMap::new();
    let mut compared = 0;
    let sequence = |op: &Operation<'_>| op.key().filter(|_| per_key).cloned();
    for step in in_real_time(changes.iter().copied(), |(_, op)| op) {
        match step {
            Boundary::Ended(change) => {
                let highest = highest.entry(sequence(change.1)).or_insert(change);
                *highest = if change.0 > highest.0 { change } else { *highest };
            }
            Boundary::Begun((revision, op)) => {
                let Some(&(before, earlier)) = highest.get(&sequence(op)) else { continue };
                compared += 1;
                if revision <= before {
                    let message = format!(
                        "{} with revision {revision}, but {} with revision {before}, before it began.",
                        acknowledged(op),
                        acknowledged(earlier)
                    );
                    let found = anomaly("revision-went-back", op.key(), &[earlier, op], message);
                    report.add(found.marking(format!("revision {revision} is not above {before}")));
                }
            }
        }
    }
    report
        .finding(NAME, count(changes.len(), "acknowledged change"), changes.is_empty())
        .tested(&GROWING, compared)
}
