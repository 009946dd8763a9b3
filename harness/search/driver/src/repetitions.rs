//! The runs that a search owes, whatever is left of its budget.
//!
//! They are saved with the results. Each stays in the list until its [`Confirmation`] is decided, so an attempt that is
//! cut short is made again by the next command.

use ordeal_core::{Confirmation, Plan, Recurrence, Threshold};
use serde::{Deserialize, Serialize};

use crate::plans::PlannedRun;
use crate::stuck;

/// Why a plan is run again. The most urgent reason comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Reason {
    /// A faster run suspects a violation about time, which only a run at normal speed can judge. That run replaces it.
    Suspicion,
    /// The run has left a member stuck. Each repetition is a further run, with a seed of its own.
    StuckMember,
    /// The run has not recovered in another way. It is repeated likewise.
    NoRecovery,
    /// The search has stopped before the run could count.
    Retry,
}

impl Reason {
    pub(crate) fn is_about_recovery(self) -> bool {
        matches!(self, Reason::StuckMember | Reason::NoRecovery)
    }
}

/// What an attempt has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttemptResult {
    /// It has the failure.
    Failed,
    /// It does not have the failure.
    Passed,
    /// It has ended before it could tell, and does not count.
    Void,
}

/// Identifies a repetition in its list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RepetitionId {
    pub(crate) reason: Reason,
    /// The seed of the run that is repeated.
    seed: u64,
}

/// A plan that must be run again, and its attempts so far.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Repetition {
    reason: Reason,
    run: PlannedRun,
    confirmation: Confirmation,
    #[serde(skip)]
    attempts_in_progress: u32,
}

impl Repetition {
    pub(crate) fn new(reason: Reason, run: PlannedRun) -> Self {
        let confirmation =
            Confirmation::new(if reason.is_about_recovery() { stuck::THRESHOLD } else { Threshold::ONCE });
        Repetition { reason, run, confirmation, attempts_in_progress: 0 }
    }

    pub(crate) fn seed(&self) -> u64 {
        self.run.plan.seed
    }

    /// Whether a run has shown something that led to it.
    pub(crate) fn follows_evidence(&self) -> bool {
        self.reason != Reason::Retry
    }

    fn id(&self) -> RepetitionId {
        RepetitionId { reason: self.reason, seed: self.seed() }
    }

    fn is_open(&self) -> bool {
        self.confirmation.recurrence() == Recurrence::Open
    }

    /// Whether it would still be open if all attempts in progress passed.
    fn needs_attempt(&self) -> bool {
        let mut expected = self.confirmation;
        for _ in 0..self.attempts_in_progress {
            expected.add_pass();
        }
        expected.recurrence() == Recurrence::Open
    }

    /// A line for the report.
    pub(crate) fn describe(&self) -> String {
        let why = match self.reason {
            Reason::Suspicion => "it may have a violation about time",
            Reason::StuckMember => "it has left a member stuck",
            Reason::NoRecovery => "it did not recover",
            Reason::Retry => "it was cut short",
        };
        format!("Run {} must still be repeated, because {why}.", self.seed())
    }
}

/// The repetitions that are due.
#[derive(Default)]
pub(crate) struct Repetitions {
    due: Vec<Repetition>,
    /// Saved repetitions whose plans must not be run. They stay due, so the search cannot pass.
    refused: Vec<Repetition>,
    /// Once a failure to recover has recurred, further repetitions for that reason would add nothing to the report.
    recurred: Vec<Reason>,
}

impl Repetitions {
    /// Takes the repetitions of an earlier command. The folder may be somebody else's, and a plan can start any program,
    /// so `may_run` must accept each plan.
    pub(crate) fn restore(saved: &[Repetition], may_run: impl Fn(&Plan) -> bool) -> Self {
        let open = saved.iter().filter(|repetition| repetition.is_open()).cloned();
        let (due, refused) = open.partition(|repetition| may_run(&repetition.run.plan));
        Repetitions { due, refused, recurred: Vec::new() }
    }

    pub(crate) fn to_save(&self) -> Vec<Repetition> {
        self.due.iter().chain(&self.refused).cloned().collect()
    }

    /// A remark for each repetition that was refused.
    pub(crate) fn refusals(&self) -> Vec<String> {
        let remark = |repetition: &Repetition| {
            format!(
                "Run {} was not repeated: its plan names other programs than this search. Continue with the target \
                 where it was, or use another --out.",
                repetition.seed()
            )
        };
        self.refused.iter().map(remark).collect()
    }

    pub(crate) fn has_attempt_in_progress(&self) -> bool {
        self.due.iter().any(|repetition| repetition.attempts_in_progress > 0)
    }

    /// Only one suspicion is examined at a time, because runs at normal speed are slow.
    pub(crate) fn accepts_suspicion(&self) -> bool {
        self.due.iter().all(|repetition| repetition.reason != Reason::Suspicion)
    }

    /// Adds a repetition of this run. It has normal speed, because a faster run gives no verdict about time.
    ///
    /// Each failure to recover is examined until one has recurred. That another did not says nothing about it.
    pub(crate) fn add(&mut self, reason: Reason, mut run: PlannedRun) {
        if self.recurred.contains(&reason) {
            return;
        }
        run.plan.set_speed(1);
        self.due.push(Repetition::new(reason, run));
    }

    /// Begins an attempt of the most urgent repetition that needs one.
    pub(crate) fn begin_attempt(&mut self) -> Option<(RepetitionId, PlannedRun)> {
        let waiting = self.due.iter_mut().filter(|repetition| repetition.needs_attempt());
        let repetition = waiting.min_by_key(|repetition| repetition.reason)?;
        repetition.attempts_in_progress += 1;
        Some((repetition.id(), repetition.run.clone()))
    }

    /// Counts an attempt, and removes what is no longer due.
    pub(crate) fn end_attempt(&mut self, id: RepetitionId, result: AttemptResult) {
        let is_attempted =
            |repetition: &&mut Repetition| repetition.id() == id && repetition.attempts_in_progress > 0;
        // A parallel attempt may have decided it already.
        let Some(repetition) = self.due.iter_mut().find(is_attempted) else { return };
        repetition.attempts_in_progress -= 1;
        match result {
            AttemptResult::Failed => repetition.confirmation.add_failure(),
            AttemptResult::Passed => repetition.confirmation.add_pass(),
            AttemptResult::Void => {}
        }
        if id.reason.is_about_recovery() && repetition.confirmation.recurrence() == Recurrence::Confirmed {
            self.recurred.push(id.reason);
            self.due.retain(|other| other.reason != id.reason);
        }
        self.due.retain(Repetition::is_open);
    }
}
