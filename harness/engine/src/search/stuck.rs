//! Repeats the runs that left a member stuck. That is only a violation if it recurs on a fresh cluster.

use ordeal_campaign::explore::Proposal;
use ordeal_core::internal::Settings;
use ordeal_core::{Judgement, Plan, Verdict};
use ordeal_judge::internal::{RECOVERY, STUCK};

/// How often a plan is repeated. Each repetition waits as long as a node may take to become ready.
const REPETITIONS: usize = 2;

#[derive(Default)]
pub(super) struct Stuck {
    due: Vec<(Proposal, Plan)>,
    has_recurred: bool,
}

pub(super) fn is_repetition(plan: &Plan) -> bool {
    Settings::of(plan).stuck_before == Some(true)
}

impl Stuck {
    /// Takes a run that was judged.
    pub(super) fn observe(&mut self, proposal: &Proposal, plan: &Plan, judgement: &Judgement) {
        let Some(recovery) = judgement.findings.iter().find(|it| it.checker == RECOVERY) else { return };
        if is_repetition(plan) {
            self.has_recurred |= recovery.verdict == Verdict::Invalid;
        } else if recovery.measurements.contains_key(STUCK) && self.due.is_empty() {
            let mut plan = plan.clone();
            // Time cannot be judged in a faster run.
            plan.set_speed(1);
            Settings::edit(&mut plan, |settings| settings.stuck_before = Some(true));
            self.due = vec![(proposal.clone(), plan); REPETITIONS];
        }
    }

    pub(super) fn next(&mut self) -> Option<(Proposal, Plan)> {
        self.due.pop().filter(|_| !self.has_recurred)
    }
}
