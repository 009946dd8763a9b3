//! Runs the suite once, within the limits of the plan.

use ordeal_core::Plan;

use super::stack::Stack;
use crate::baseline::Baseline;
use crate::evidence::repetition::RepetitionResult;
use crate::trials::script::Script;

/// A healed stack gets at least this many repetitions to recover, unless one of them hangs.
pub(super) const RECOVERY_REPETITIONS_MIN: u32 = 3;

/// Runs the suite once. The caller compares the result with the baseline, and adds it to the history.
pub(super) async fn run_suite<S: Stack>(
    stack: &mut S,
    plan: &Plan,
    number: u32,
    script: &Script,
    baseline: Option<&Baseline>,
) -> Result<RepetitionResult, S::Error> {
    // The retries of one repetition must not use up the time of the others in which the stack may recover.
    let retry_ms_max = plan.ready_timeout_ms / u64::from(RECOVERY_REPETITIONS_MIN);
    let limited = Script { retry_ms: script.retry_ms.min(retry_ms_max), ..script.clone() };
    let observed = stack.repeat(number, limited, baseline).await?;
    Ok(RepetitionResult::new(number, script, observed))
}

/// Whether a fresh stack must be prepared by the command of `--setup`.
pub(super) fn needs_setup(plan: &Plan) -> bool {
    plan.settings.suite_setup.is_some()
}
