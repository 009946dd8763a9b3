//! What a search does about a run that has not recovered: it repeats the plan on a fresh cluster.
//!
//! | the run | a repetition | result |
//! |---|---|---|
//! | has left a member stuck while the others serve | has that too | a violation |
//! | has not recovered in any way | has not either | the search cannot pass |
//! | has not recovered in any way | each has | the search can pass, but the rule of recovery is not held |

use ordeal_core::{Finding, Judgement, Plan, Threshold, Verdict};
use ordeal_judge::RECOVERY;

/// There are few repetitions, because each waits as long as a node may take to become ready.
pub(crate) const THRESHOLD: Threshold = Threshold { failures: 1, attempts: 2 };

/// Whether a run has left a member stuck, which only a repetition can make a violation.
pub(crate) fn needs_repetition(plan: &Plan, judgement: &Judgement) -> bool {
    // With the user's `--promise stuck-before=true`, once is enough.
    if plan.settings.stuck_before == Some(true) {
        return false;
    }
    recovery(judgement).is_some_and(|finding| finding.run.is_stuck)
}

/// Whether a node or the system has not recovered, and that is no violation by itself.
pub(crate) fn is_unrecovered(judgement: &Judgement) -> bool {
    recovery(judgement).is_some_and(|finding| finding.run.is_unrecovered)
}

/// Whether a repetition has shown the violation.
pub(crate) fn has_recurred(judgement: &Judgement) -> bool {
    recovery(judgement).is_some_and(|finding| finding.verdict == Verdict::Invalid)
}

fn recovery(judgement: &Judgement) -> Option<&Finding> {
    judgement.findings.iter().find(|finding| finding.checker == RECOVERY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_with_the_users_promise_is_not_repeated() {
        let mut finding = Finding::new(RECOVERY, Verdict::Unknown, "");
        finding.run.is_stuck = true;
        let judgement = Judgement::of(vec![finding]);
        let mut plan = Plan::nothing("register", "memory");
        assert!(needs_repetition(&plan, &judgement));
        plan.settings.stuck_before = Some(true);
        assert!(!needs_repetition(&plan, &judgement));
    }
}
