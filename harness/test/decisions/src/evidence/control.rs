//! What a control says about a failure. A control has the delays and retries of that failure, but not its faults.
//!
//! It excuses only the same failure of the same test. A test with a deadline may fail beside one that gets a wrong answer.

use std::collections::BTreeSet;

use super::repetition::RepetitionResult;
use crate::baseline::Baseline;
use crate::observation::output::{excerpt, failed_test_names};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ControlFinding {
    /// The suite passes. Or else the answer is right, and so is a test that fails with the faults.
    NeedsFault,
    /// The same tests fail in the same way.
    Excuses,
    /// The suite fails in another way, but only its output says so.
    Obscures,
}

pub(crate) fn compare(
    baseline: &Baseline,
    failed: &RepetitionResult,
    control: &RepetitionResult,
) -> ControlFinding {
    if control.has_passed() {
        return ControlFinding::NeedsFault;
    }
    let has_own_failure = !own_failures(failed, control).is_empty();
    let Some(wrong) = &failed.record.difference else {
        // No answer speaks against the stack, and a test may miss its deadline at another step each time.
        return if has_own_failure { ControlFinding::Obscures } else { ControlFinding::Excuses };
    };
    let in_control = baseline.last_request(&control.observed.requests, &wrong.call);
    let is_wrong_too = in_control.is_some_and(|request| !baseline.allows(&wrong.call, request));
    match (has_own_failure, is_wrong_too) {
        (true, false) => ControlFinding::NeedsFault,
        (false, true) => ControlFinding::Excuses,
        (false, false) if reasons(failed).is_subset(&reasons(control)) => ControlFinding::Excuses,
        _ => ControlFinding::Obscures,
    }
}

/// The tests that fail with the faults, and not in this failed control. It is empty if the output of that names no test.
pub(crate) fn own_failures(failed: &RepetitionResult, control: &RepetitionResult) -> BTreeSet<String> {
    let in_control = failed_test_names(&control.observed.output);
    if in_control.is_empty() {
        return BTreeSet::new();
    }
    &failed_test_names(&failed.observed.output) - &in_control
}

/// The lines that say why it has failed, without the words that have digits, such as times and ids.
fn reasons(result: &RepetitionResult) -> BTreeSet<String> {
    let is_stable = |word: &&str| !word.contains(char::is_numeric);
    let stable = |line: &String| Vec::from_iter(line.split_whitespace().filter(is_stable)).join(" ");
    excerpt(&result.observed.output).iter().map(stable).collect()
}
