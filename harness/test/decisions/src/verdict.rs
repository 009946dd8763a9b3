//! The verdict about a suite, from the events of its run alone.
//!
//! A suite that cannot be used (`unusable`) is undecided. Otherwise `account` counts what has held, is broken, is not judged
//! or was not tried, and derives the verdict from that. `anomaly` describes the violations, and `undecided` the open
//! questions.

mod account;
mod anomaly;
mod history;
mod progress;
mod rules;
mod summary;
mod tally;
mod undecided;
mod unusable;
mod wording;

use ordeal_core::internal::LEFT_OUT;
use ordeal_core::internal::suite::{NOT_COUNTED, NOTES};
use ordeal_core::{Event, Finding, Plan, Verdict};

use self::account::Account;
use self::history::SuiteHistory;
use self::progress::PROGRESS;
pub use self::progress::Progress;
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
    let account = Account::of(&history);
    let conclusive = (account.trials.held + account.trials.broken) as usize;
    let anomalies = history.anomalies();
    let open_question = history.first_open_question();
    let asks_for_faults = !plan.all_fault_kinds().is_empty() || !plan.faults_skipped.is_empty();
    let summary = history.summary(conclusive, &account);

    let mut notes = history.notes(account.verdict());
    let (verdict, summary) = match (account.verdict(), &open_question) {
        (Verdict::Unknown, Some(why)) => {
            notes.push(format!("the run has tried {summary}"));
            (Verdict::Unknown, why.clone())
        }
        (_, None) if trials == 0 && !asks_for_faults => {
            (Verdict::Valid, "it passed twice, without faults".to_owned())
        }
        (Verdict::Unknown, None) if trials == 0 => (Verdict::Unknown, NO_FAULT_APPLIES.to_owned()),
        (Verdict::Unknown, None) => (Verdict::Unknown, format!("{summary}: {}", history.remedy())),
        (verdict, _) => (verdict, summary),
    };

    let mut finding = Finding { anomalies, ..Finding::new(NAME, verdict, summary) };
    if let Some(sentence) = Progress::of(&history.calls, events).sentence() {
        finding = finding.with(PROGRESS, [sentence]);
    }
    let left_out = history.left_out();
    if !left_out.is_empty() {
        finding = finding.with(LEFT_OUT, left_out);
    }
    if let Some(why) = open_question {
        finding = finding.with(UNDECIDED, why);
    } else if verdict != Verdict::Unknown && !history.ends_in_examination() {
        finding = RuleCoverage::of(&history, conclusive).add_to(finding);
    }
    history
        .calls
        .add_to(finding)
        .with(NOTES, notes)
        .with("account", serde_json::json!(account))
        .with("repetitions", trials)
        .with("conclusive", conclusive)
        .with("faults_met", history.faults_met())
        .with(NOT_COUNTED, history.failures_not_counted())
}

#[cfg(test)]
mod tests;
