//! The verdict about a suite, from the events of its run alone. The first row that fits decides:
//!
//! | the history shows | verdict |
//! |---|---|
//! | the suite cannot be used (`unusable`) | undecided |
//! | a confirmed failure that breaks a rule (`anomaly`) | invalid |
//! | a failure that recurs without proof, or a stack that may not recover (`undecided`) | undecided |
//! | no trial, and no fault was asked for | valid |
//! | no trial, or none that is conclusive | undecided |
//! | anything else | valid |

mod anomaly;
mod history;
mod rules;
mod summary;
mod tally;
mod undecided;
mod unusable;
mod wording;

use ordeal_core::internal::LEFT_OUT;
use ordeal_core::internal::suite::{NOT_COUNTED, NOTES};
use ordeal_core::{Event, Finding, Plan, Verdict};

use self::history::SuiteHistory;
pub use self::rules::RULES;
use self::rules::RuleCoverage;
pub use self::tally::CallTally;

/// The name of the finding.
const NAME: &str = "suite";
/// Its measurement with a failure that leaves the run undecided, whatever its violations.
pub const UNDECIDED: &str = "undecided";
const NO_FAULT_APPLIES: &str =
    "no fault applies: the suite writes nothing, and its requests reach no other service that can fail";

/// Judges a run of this plan.
pub fn finding(plan: &Plan, events: &[Event]) -> Finding {
    let history = SuiteHistory::of(plan, events);
    if let Some(why) = history.why_unusable() {
        return Finding::new(NAME, Verdict::Unknown, why);
    }
    let trials = history.trials().count();
    let conclusive = history.trials().filter(|trial| history.is_conclusive(trial)).count();
    let anomalies = history.anomalies();
    let open_question = history.why_unproven().or_else(|| history.why_recovery_is_unknown());
    let asks_for_faults = !plan.all_fault_kinds().is_empty() || !plan.faults_skipped.is_empty();
    let summary = history.summary(conclusive);

    let (verdict, summary) = if !anomalies.is_empty() {
        (Verdict::Invalid, summary)
    } else if let Some(why) = &open_question {
        (Verdict::Unknown, why.clone())
    } else if trials == 0 && !asks_for_faults {
        (Verdict::Valid, "it passed twice, without faults".to_owned())
    } else if trials == 0 {
        (Verdict::Unknown, NO_FAULT_APPLIES.to_owned())
    } else if conclusive == 0 {
        (Verdict::Unknown, format!("{summary}: {}", history.remedy()))
    } else {
        (Verdict::Valid, summary)
    };

    let mut finding = Finding { anomalies, ..Finding::new(NAME, verdict, summary) };
    let left_out = history.left_out();
    if !left_out.is_empty() {
        finding = finding.with(LEFT_OUT, left_out);
    }
    if let Some(why) = open_question {
        finding = finding.with(UNDECIDED, why);
    } else if verdict != Verdict::Unknown {
        finding = RuleCoverage::of(&history, conclusive).add_to(finding);
    }
    history
        .calls
        .add_to(finding)
        .with(NOTES, history.notes(verdict))
        .with("repetitions", trials)
        .with("conclusive", conclusive)
        .with("faults_met", history.faults_met())
        .with(NOT_COUNTED, history.failures_not_counted())
}

#[cfg(test)]
mod tests;
