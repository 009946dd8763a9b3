//! `runs.jsonl`: the lines from which an interrupted crash test continues.

use ordeal_crash_test_decisions::{CallConfirmation, Crash, LoneStart, StateId, StateResult};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JournalEntry {
    /// This state has a result.
    Tried(StateId, StateResult),
    /// This state, which this crash leaves, has failed or was too slow. It needs further trials, even beyond the
    /// budget, until it has passed, is undecided or is explained.
    StateDue(StateId, Crash),
    /// This lone start was made.
    Lone { start: LoneStart, has_passed: bool },
    /// This failing state was traced to its cause, and that has its verdict.
    Explained(StateId),
    /// The next file with a recovery is of this class, and follows this crash.
    Recovery { class: u64, after: Crash },
    /// The failing call with this number has its verdict.
    Call(usize),
    /// The failing call with this number has had these attempts, and needs another, even beyond the budget.
    CallDue(usize, CallConfirmation),
    /// The earlier lines are of another recording.
    Recording,
}

/// Drops the lines that are of earlier recordings.
pub(crate) fn of_last_recording(mut journal: Vec<JournalEntry>) -> Vec<JournalEntry> {
    let start = journal.iter().rposition(|entry| matches!(entry, JournalEntry::Recording));
    journal.split_off(start.unwrap_or(0))
}
