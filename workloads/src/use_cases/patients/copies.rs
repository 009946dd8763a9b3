//! Checks that every update reaches every clinic. A quorum read hides a clinic that is behind, and may repair it, so
//! the runner compares the clinics' own copies before the final reads.

use std::collections::BTreeSet;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::{count, listed};
use ordeal_core::{
    Anomaly, COPIES_QUIET_MS, Checker, CopyComparison, CopyDifference, EarlyAnomaly, Event, Finding, Intake,
    Operation, RunEvent,
};

use crate::checking::report::{Report, anomaly_of};

const NAME: &str = "own-copies";
const BEHIND: &str = "copy-behind";
/// The most entries that a message names.
const ENTRIES_MAX: usize = 3;

const PROPAGATED: Rule = Rule {
    sentence: "The clinics' own copies become equal, even if nobody reads them",
    anomalies: &[BEHIND],
    causes: &[Cause::Plain("only reads repair a replica, or nothing fetches what a clinic has missed")],
    evidence: "clinic(s) after an update",
};
pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[PROPAGATED]);

pub(super) struct OwnCopies;

impl Checker for OwnCopies {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Observed::default()))
    }
}

#[derive(Default)]
struct Observed {
    /// The runner's comparison, with the index of its event.
    comparison: Option<(u64, CopyComparison)>,
    /// Whether an update was acknowledged. Empty copies are equal anyway.
    has_update: bool,
}

impl Intake for Observed {
    fn take(&mut self, op: &Operation<'_>) {
        self.has_update |= op.output().is_some() && matches!(op.f(), "append-entry" | "write-summary");
    }

    fn mark(&mut self, event: &Event) {
        if let Some(RunEvent::CopiesCompared(comparison)) = RunEvent::of(event) {
            self.comparison = Some((event.index, comparison));
        }
    }

    fn catch_up(&mut self, _running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        Some(Vec::new())
    }

    fn finish(self: Box<Self>) -> Finding {
        let mut report = Report::default();
        let Some((index, comparison)) = self.comparison else {
            return not_tested("the history ends before the copies were compared; a complete run does that");
        };
        if comparison.nodes.len() < 2 {
            return not_tested("fewer than two clinics answered `GET /copy` with their own copy");
        }
        match &comparison.difference {
            Some(difference) if comparison.quiet_ms >= COPIES_QUIET_MS => {
                report.add(behind(difference, comparison.quiet_ms, index));
            }
            Some(difference) => report.excuse(
                &PROPAGATED,
                format!("the copies of {} still differed", difference.key),
                "The time was up; raise `--ready-timeout`",
            ),
            None => {}
        }
        let clinics = comparison.nodes.len();
        let checked = format!("the own copies of {}", count(clinics, "clinic"));
        report.finding(NAME, checked, false).tested(&PROPAGATED, if self.has_update { clinics } else { 0 })
    }
}

fn not_tested(why: &str) -> Finding {
    Report::default().finding(NAME, "not tested".to_owned(), false).not_tested(&PROPAGATED, why)
}

fn behind(difference: &CopyDifference, quiet_ms: u64, index: u64) -> Anomaly {
    let what = missing_entries(difference).unwrap_or_else(|| summaries(difference));
    let message = format!("{what}, and no copy has changed in the last {} s.", quiet_ms / 1_000);
    Anomaly { events: vec![index], ..anomaly_of(BEHIND, Some(&difference.key), message, &[]) }.time_bound()
}

/// The first clinic that lacks entries which others have.
fn missing_entries(difference: &CopyDifference) -> Option<String> {
    let entries_of = |node: &String| -> BTreeSet<&str> {
        difference.values[node]["entries"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|id| id.as_str())
            .collect()
    };
    let all = BTreeSet::from_iter(difference.values.keys().flat_map(entries_of));
    let node = difference.values.keys().find(|node| entries_of(node) != all)?;
    let missing = Vec::from_iter(&all - &entries_of(node));
    Some(format!(
        "the own copy of {node} lacks {}, which other clinics have",
        listed(&missing, ENTRIES_MAX, ", ")
    ))
}

fn summaries(difference: &CopyDifference) -> String {
    let each = difference.values.iter().map(|(node, record)| format!("{} at {node}", record["summary"]));
    format!("the own copies have different summaries: {}", listed(&Vec::from_iter(each), 5, ", "))
}

#[cfg(test)]
mod tests {
    use ordeal_core::Verdict;
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, checked, history, outcomes, why_untested};

    /// n1 has two entries and a summary. `of_n2`: what n2 has instead.
    fn finding(of_n2: Option<Value>, quiet_ms: u64) -> Finding {
        let nodes = vec!["n1".to_owned(), "n2".to_owned()];
        let of_n1 = json!({"entries": ["e1", "e2"], "summary": "s3"});
        let values = |of_n2| nodes.iter().cloned().zip([of_n1, of_n2]).collect();
        let difference = of_n2.map(values).map(|values| CopyDifference { key: "p1".to_owned(), values });
        let event = RunEvent::CopiesCompared(CopyComparison { nodes, quiet_ms, difference }).at(0);
        let append = Line::new(0, "append-entry", json!("e1"), json!("e1")).on("p1");
        checked(&OwnCopies, &history(&[append], vec![event]))
    }

    #[test]
    fn a_copy_that_stays_behind_is_a_violation() {
        let message = |of_n2| finding(Some(of_n2), COPIES_QUIET_MS).anomalies.remove(0).message;
        assert!(message(Value::Null).contains("n2 lacks e1, e2, which"));
        assert!(
            message(json!({"entries": ["e1", "e2"], "summary": null})).contains(r#""s3" at n1, null at n2"#)
        );
    }

    #[test]
    fn copies_that_still_change_or_are_not_shown_accuse_nobody() {
        assert_eq!(outcomes(&finding(None, 0), &RULES), ["2 clinics after an update"]);
        assert_eq!(finding(Some(Value::Null), 2_000).verdict, Verdict::Unknown);
        let without_view = checked(&OwnCopies, &history(&[], Vec::new()));
        assert_eq!(
            (without_view.verdict, outcomes(&without_view, &RULES)),
            (Verdict::Valid, vec!["not tested".into()])
        );
    }

    #[test]
    fn the_reason_for_no_comparison_follows_from_the_history() {
        let compared = |nodes: &[&str]| {
            let nodes = nodes.iter().map(|node| (*node).to_owned()).collect();
            vec![RunEvent::CopiesCompared(CopyComparison { nodes, quiet_ms: 0, difference: None }).at(0)]
        };
        for (events, expected) in [
            (Vec::new(), "the history ends before the copies were compared; a complete run does that"),
            (compared(&[]), "fewer than two clinics answered `GET /copy` with their own copy"),
            (compared(&["n1", "n2"]), "there were no clinics after an update"),
        ] {
            assert_eq!(why_untested(&checked(&OwnCopies, &history(&[], events)), &RULES, BEHIND), expected);
        }
    }
}
