//! Decides whether a failing crash state is confirmed.
//!
//! A state that has failed is first reduced to its cause: the crash that loses least and still fails. If that cause is
//! new and the results have room for it, or if it is simpler than a similar known one, its state is tried again. The
//! driver's `stages/states/judge.rs` passes on one repetition at a time, until this table gives a verdict. The first
//! failure is not counted. If the cause has ever hung, the repetitions run with no other trial beside them.
//!
//! | tested | repetitions | verdict | exit code |
//! |---|---|---|---|
//! | commands | 3 of 3 fail | confirmed | 1 |
//! | commands | one hangs | confirmed | 1 |
//! | commands | one passes | flaky | 3 |
//! | commands | one is undecided | undecided | 3 |
//! | a target | 1 of 3 fails or hangs | confirmed | 1 |
//! | a target that has only hung | none of 3 does | flaky, or undecided if the last one is | 3 |
//! | a target with another symptom | none of 3 does | untraced: the first history is evidence by itself | 1 |
//!
//! A state that no cause accounts for is repeated in the same way by `stages/untraced.rs`, unless its first failure
//! [is a violation](StateConfirmation::is_needed_for) already.

use std::collections::BTreeSet;

use ordeal_core::{Confirmation, Recurrence, Threshold};

use crate::trial::{MachineSharing, StateResult, SubjectKind, TrialSymptom};

/// A check should depend on nothing but the files, so it must fail each time.
const OF_COMMANDS: Threshold = Threshold { failures: 3, attempts: 3 };
/// The start of a target is not deterministic.
const OF_TARGETS: Threshold = Threshold { failures: 1, attempts: 3 };

/// What the repetitions of a state have shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateVerdict {
    /// The state must be tried once more.
    Repeat,
    /// The cause is a violation.
    Confirmed,
    /// The state has both failed and passed, so its failure is not a violation.
    Flaky,
    /// The last repetition was undecided, so the failure is not a violation.
    Undecided,
    /// The cause is dropped, but the first failure remains a violation.
    Untraced,
}

/// The repetitions of the state of one cause.
#[derive(Clone, Debug)]
pub struct StateConfirmation {
    subject: SubjectKind,
    /// How the states with this cause had failed before the repetitions.
    symptoms: BTreeSet<TrialSymptom>,
    repetitions: Confirmation,
}

impl StateConfirmation {
    /// Begins to confirm a cause whose states have failed with these symptoms.
    pub fn new(subject: SubjectKind, symptoms: BTreeSet<TrialSymptom>) -> Self {
        let threshold = match subject {
            SubjectKind::Commands => OF_COMMANDS,
            SubjectKind::Target => OF_TARGETS,
        };
        StateConfirmation { subject, symptoms, repetitions: Confirmation::new(threshold) }
    }

    /// Whether a state with this symptom is no violation until it has failed again. A history is evidence by itself, and
    /// a hang is only counted once it has recurred with no other trial running.
    pub fn is_needed_for(subject: SubjectKind, symptom: &TrialSymptom) -> bool {
        subject == SubjectKind::Commands && *symptom != TrialSymptom::Hang
    }

    /// Whether the repetitions may run beside other trials.
    pub fn sharing(&self) -> MachineSharing {
        if self.symptoms.contains(&TrialSymptom::Hang) {
            MachineSharing::Alone
        } else {
            MachineSharing::AmongOthers
        }
    }

    /// Counts one repetition, and applies the table. The driver passes on a hang only if the trial ran alone.
    pub fn add(&mut self, result: &StateResult) -> StateVerdict {
        match result {
            // A hang takes long, so it is not repeated further.
            StateResult::Failed(TrialSymptom::Hang) => return StateVerdict::Confirmed,
            StateResult::Failed(_) => self.repetitions.add_failure(),
            StateResult::Passed | StateResult::Undecided => self.repetitions.add_pass(),
        }
        match self.repetitions.recurrence() {
            Recurrence::Open => StateVerdict::Repeat,
            Recurrence::Confirmed => StateVerdict::Confirmed,
            Recurrence::TooRare if self.is_first_failure_evidence() => StateVerdict::Untraced,
            Recurrence::TooRare if *result == StateResult::Undecided => StateVerdict::Undecided,
            Recurrence::TooRare => StateVerdict::Flaky,
        }
    }

    /// A history proves its anomaly, however rare that is. An exit code or a timeout proves nothing by itself.
    fn is_first_failure_evidence(&self) -> bool {
        let has_only_hung = self.symptoms.iter().all(|symptom| *symptom == TrialSymptom::Hang);
        self.subject == SubjectKind::Target && !has_only_hung
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trial::HANG;

    #[test]
    fn each_row_of_the_table_holds() {
        use StateResult::{Passed, Undecided};
        use SubjectKind::{Commands, Target};
        let failed = || StateResult::Failed("lost".into());
        let hung = || StateResult::Failed(TrialSymptom::Hang);
        for (subject, symptom, repetitions, expected) in [
            (Commands, "lost", vec![failed(), failed(), failed()], StateVerdict::Confirmed),
            (Commands, HANG, vec![hung()], StateVerdict::Confirmed),
            (Commands, "lost", vec![failed(), failed(), Passed], StateVerdict::Flaky),
            (Commands, "lost", vec![Undecided], StateVerdict::Undecided),
            (Target, "lost", vec![Passed, Passed, failed()], StateVerdict::Confirmed),
            (Target, HANG, vec![Passed, Passed, Passed], StateVerdict::Flaky),
            (Target, HANG, vec![Passed, Passed, Undecided], StateVerdict::Undecided),
            (Target, "lost", vec![Passed, Passed, Passed], StateVerdict::Untraced),
        ] {
            let mut confirmation = StateConfirmation::new(subject, [symptom.into()].into());
            let mut verdicts: Vec<_> = repetitions.iter().map(|result| confirmation.add(result)).collect();
            assert_eq!(verdicts.pop(), Some(expected), "{subject:?}, {repetitions:?}");
            assert!(verdicts.iter().all(|verdict| *verdict == StateVerdict::Repeat), "{verdicts:?}");
        }
    }
}
