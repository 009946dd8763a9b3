//! Repeats the runs that left a member stuck. That is only a violation if it recurs on a fresh cluster.

use std::collections::BTreeSet;

use ordeal_campaign::explore::Proposal;
use ordeal_core::internal::Settings;
use ordeal_core::{Judgement, Plan, Verdict};
use ordeal_judge::internal::{RECOVERY, STUCK};

/// How often a plan is repeated. Each repetition waits as long as a node may take to become ready.
const REPETITIONS: usize = 2;

#[derive(Default)]
pub(super) struct Stuck {
    due: Vec<(Proposal, Plan)>,
    /// The seeds of the repetitions so far.
    repetitions: BTreeSet<u64>,
    has_recurred: bool,
}

impl Stuck {
    pub(super) fn is_repetition(&self, plan: &Plan) -> bool {
        self.repetitions.contains(&plan.seed)
    }

    /// The plan to repeat after this run, if it has left a member stuck.
    fn plan_to_repeat(&mut self, plan: &Plan, judgement: &Judgement) -> Option<Plan> {
        let recovery = judgement.findings.iter().find(|it| it.checker == RECOVERY)?;
        if self.is_repetition(plan) {
            self.has_recurred |= recovery.verdict == Verdict::Invalid;
            return None;
        }
        // With the user's `--promise stuck-before=true`, once is enough.
        let needs_recurrence = Settings::of(plan).stuck_before != Some(true);
        if !(needs_recurrence && recovery.measurements.contains_key(STUCK) && self.due.is_empty()) {
            return None;
        }
        let mut plan = plan.clone();
        // Time cannot be judged in a faster run.
        plan.set_speed(1);
        Some(plan)
    }

    /// Takes a run that was judged.
    pub(super) fn observe(&mut self, proposal: &Proposal, plan: &Plan, judgement: &Judgement) {
        if let Some(plan) = self.plan_to_repeat(plan, judgement) {
            self.due = vec![(proposal.clone(), plan); REPETITIONS];
        }
    }

    pub(super) fn next(&mut self) -> Option<(Proposal, Plan)> {
        self.due.pop().filter(|_| !self.has_recurred)
    }

    /// Makes such a plan the repetition with this seed.
    pub(super) fn repetition(&mut self, plan: Plan, seed: u64) -> Plan {
        self.repetitions.insert(seed);
        Plan { seed, ..plan }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Finding;

    use super::*;

    #[test]
    fn a_run_with_the_users_promise_is_no_repetition() {
        let mut stuck = Stuck::default();
        let judgement = Judgement::of(vec![Finding::new(RECOVERY, Verdict::Unknown, "").with(STUCK, ["n1"])]);
        let first = Plan::nothing("register", "memory");
        let mut promised = stuck.plan_to_repeat(&first, &judgement).unwrap();
        Settings::edit(&mut promised, |settings| settings.stuck_before = Some(true));
        assert!(!stuck.is_repetition(&promised));
        assert!(stuck.plan_to_repeat(&promised, &judgement).is_none());
        let repetition = stuck.repetition(promised, first.seed + 1);
        assert!(stuck.is_repetition(&repetition));
    }
}
