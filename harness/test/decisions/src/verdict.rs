//! The verdict about a suite, from the events of its run alone.
//!
//! `decision` finds the violations and the doubts, which `doubt` lists, and derives the verdict. `anomaly`, `undecided`
//! and `summary` put it into words afterwards.

mod account;
mod anomaly;
mod decision;
mod doubt;
mod history;
mod progress;
mod rules;
mod summary;
mod tally;
mod undecided;
mod unusable;
mod wording;

use ordeal_core::{Event, Finding, Plan, Remark, Verdict};
use serde_json::json;

use self::decision::Decision;
use self::doubt::{Doubt, Scope};
use self::history::SuiteHistory;
pub use self::progress::Progress;
pub use self::rules::RULES;
pub use self::tally::CallTally;

/// The name of the finding.
const NAME: &str = "suite";
/// Its measurement with the answers about which it asks the user.
const UNUSUAL_ANSWERS: &str = "unusual_answers";

/// Judges a run of this plan.
pub fn finding(plan: &Plan, events: &[Event]) -> Finding {
    let history = SuiteHistory::of(plan, events);
    let decision = Decision::of(&history);
    let verdict = decision.verdict();
    let account = &decision.account;
    let trials = history.trials().count();
    let conclusive = (account.trials.held + account.trials.broken) as usize;

    let tried = history.summary(conclusive, account);
    let summary = match (verdict, decision.doubts.first()) {
        (Verdict::Unknown, Some(doubt)) => history.describe(doubt, &tried),
        (Verdict::Valid, _) if trials == 0 => "it passed twice, without faults".to_owned(),
        _ => tried.clone(),
    };
    let mut finding = Finding::new(NAME, verdict, summary);
    if decision.first_doubt(Scope::Run).is_some() {
        return finding;
    }
    finding.anomalies.extend(decision.violations.iter().map(|(trial, found)| history.anomaly(trial, found)));
    if let Some(sentence) = Progress::of(&history.calls, events).sentence() {
        finding = finding.with_remarks(Remark::Progress, [sentence]);
    }
    let left_out = history.left_out();
    if !left_out.is_empty() {
        finding = finding.with_remarks(Remark::LeftOut, left_out);
    }
    let mut notes = history.notes(verdict);
    if let Some(doubt) = decision.first_doubt(Scope::Question) {
        let why = history.describe(doubt, &tried);
        notes.push(if verdict == Verdict::Invalid {
            why.clone()
        } else {
            format!("the run has tried {tried}")
        });
        finding.run.undecided = Some(why);
    }
    let unusual = decision.doubts.iter().filter_map(|doubt| match doubt {
        Doubt::UnusualAnswer(failed, answer) => {
            Some(json!({ "repetition": failed.number, "answer": answer }))
        }
        _ => None,
    });
    finding = finding.with(UNUSUAL_ANSWERS, Vec::from_iter(unusual));
    if verdict != Verdict::Unknown {
        finding = rules::with_chances(finding, &history, account);
    }
    history
        .calls
        .add_to(finding)
        .with_remarks(Remark::Note, notes)
        .with("account", json!(account))
        .with("repetitions", trials)
        .with("conclusive", conclusive)
        .with("faults_met", history.faults_met())
        .with_remarks(Remark::NotCounted, history.failures_not_counted())
}

#[cfg(test)]
mod tests;
