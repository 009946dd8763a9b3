//! Decides whether a failure after a failing call is confirmed.
//!
//! Each attempt runs the load with that call failing, and then judges what the load has left. Unlike a crash state, a
//! load need not be the same each time, so its failure need not recur each time. The first row that fits decides.
//!
//! | the latest attempt | verdict |
//! |---|---|
//! | passes, and none has failed | passed, or not reached if the load never made the call |
//! | hangs among others, or had only a short wait for missing data; no such failure is known | repeat with all the time |
//! | is undecided | undecided |
//! | fails like a confirmed failure, hangs alone, or fails on a target, whose history is evidence | confirmed |
//! | is the second failure in at most 4 attempts | confirmed |
//! | leaves enough attempts for that | repeat |
//! | leaves too few, but the check has failed in 3 of 3 repetitions on the files that an earlier one left | rare |
//! | leaves too few | flaky |
//!
//! A rare failure is a violation too. The loads that have passed since then show that the check has not begun to fail
//! for another reason than those files.

use ordeal_core::{Confirmation, Recurrence, Threshold};
use serde::{Deserialize, Serialize};

use crate::trial::{CatchUp, MachineSharing, SubjectKind, TrialResult};

/// The first attempt is one of these.
const THRESHOLD: Threshold = Threshold { failures: 2, attempts: 4 };

/// What the attempts at one failing call have shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallVerdict {
    /// The program has handled the error.
    Passed,
    /// The load has not made the call.
    NotReached,
    /// The attempt may only have been slow. It shows nothing, and must be repeated.
    TooSlow,
    /// An attempt has failed, and it takes another to confirm that.
    Repeat,
    /// The failure is a violation.
    Confirmed,
    /// The load has not repeated the damage, but its files fail each time, so that is a violation.
    Rare,
    /// The failure has not recurred.
    Flaky,
    /// The attempt has neither passed nor failed.
    Undecided,
}

/// Whether a failure is like one that was confirmed at another call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Novelty {
    /// It is not.
    New,
    /// It is.
    Known,
}

/// The attempts at one failing call. It is saved, so that an interrupted crash test can continue it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CallConfirmation {
    attempts: Confirmation,
    /// That of the next attempt.
    sharing: MachineSharing,
    /// Whether an attempt has left files on which the check fails each time.
    #[serde(default)]
    has_left_damage: bool,
}

impl Default for CallConfirmation {
    fn default() -> Self {
        CallConfirmation {
            attempts: Confirmation::new(THRESHOLD),
            sharing: MachineSharing::AmongOthers,
            has_left_damage: false,
        }
    }
}

impl CallConfirmation {
    /// Whether the next attempt may run beside other trials.
    pub fn sharing(self) -> MachineSharing {
        self.sharing
    }

    /// Whether an attempt has ended, so that the next one is a repetition.
    pub fn has_begun(self) -> bool {
        self.attempts.share().runs > 0
    }

    /// Whether an attempt has failed, and not just by being slow.
    pub fn has_failed(self) -> bool {
        self.attempts.share().hits > 0
    }

    /// Notes that the check fails each time on the files that an attempt has left.
    pub fn add_damage(&mut self) {
        self.has_left_damage = true;
    }

    /// Counts an attempt that has passed, and applies the table.
    pub fn add_pass(&mut self, has_reached_call: bool) -> CallVerdict {
        self.attempts.add_pass();
        if self.has_failed() {
            self.verdict_by_threshold()
        } else if has_reached_call {
            CallVerdict::Passed
        } else {
            CallVerdict::NotReached
        }
    }

    /// Counts an attempt that has not passed, and applies the table.
    pub fn add_failure(
        &mut self,
        subject: SubjectKind,
        result: &TrialResult,
        catch_up: CatchUp,
        novelty: Novelty,
    ) -> CallVerdict {
        let is_hang = matches!(result, TrialResult::Hung { .. });
        let has_hung_among_others = is_hang && self.sharing == MachineSharing::AmongOthers;
        let had_too_little_time = has_hung_among_others || catch_up == CatchUp::CutShort;
        if had_too_little_time && novelty == Novelty::New {
            self.attempts.add_pass();
            self.sharing = if is_hang { MachineSharing::Alone } else { MachineSharing::AmongOthers };
            return CallVerdict::TooSlow;
        }

        self.attempts.add_failure();
        let needs_no_repetition = novelty == Novelty::Known || is_hang || subject == SubjectKind::Target;
        if matches!(result, TrialResult::Undecided { .. }) {
            CallVerdict::Undecided
        } else if needs_no_repetition {
            CallVerdict::Confirmed
        } else {
            self.verdict_by_threshold()
        }
    }

    fn verdict_by_threshold(self) -> CallVerdict {
        match self.attempts.recurrence() {
            Recurrence::Confirmed => CallVerdict::Confirmed,
            Recurrence::Open => CallVerdict::Repeat,
            Recurrence::TooRare if self.has_left_damage => CallVerdict::Rare,
            Recurrence::TooRare => CallVerdict::Flaky,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdicts(subject: SubjectKind, novelty: Novelty, results: &[&TrialResult]) -> Vec<CallVerdict> {
        let mut confirmation = CallConfirmation::default();
        let add = |result: &&TrialResult| match result {
            TrialResult::Passed => confirmation.add_pass(true),
            _ => confirmation.add_failure(subject, result, CatchUp::default(), novelty),
        };
        results.iter().map(add).collect()
    }

    #[test]
    fn a_new_failure_of_commands_must_recur_and_a_hang_must_do_so_alone() {
        use CallVerdict::{Confirmed, Flaky, Passed, Repeat, TooSlow};
        let passed = &TrialResult::Passed;
        let failed = &TrialResult::Failed { symptom: "lost".into(), detail: String::new() };
        let hung = &TrialResult::Hung { detail: String::new() };
        let of_new = |results: &[&TrialResult]| verdicts(SubjectKind::Commands, Novelty::New, results);

        assert_eq!(of_new(&[failed, passed, passed, failed]), [Repeat, Repeat, Repeat, Confirmed]);
        assert_eq!(of_new(&[failed, passed, passed, passed]), [Repeat, Repeat, Repeat, Flaky]);
        assert_eq!(of_new(&[hung, hung]), [TooSlow, Confirmed]);
        assert_eq!(of_new(&[hung, passed]), [TooSlow, Passed]);
        assert_eq!(verdicts(SubjectKind::Commands, Novelty::Known, &[hung]), [Confirmed]);
        assert_eq!(verdicts(SubjectKind::Target, Novelty::New, &[failed]), [Confirmed]);
    }
}
