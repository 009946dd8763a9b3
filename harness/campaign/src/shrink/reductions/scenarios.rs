//! Changes to the scenarios of a plan.

use ordeal_core::{FaultStep, Plan};

use super::faults;

fn number(step: &FaultStep) -> Option<u32> {
    step.marks.scenario.as_ref().map(|mark| mark.number)
}

/// Their numbers, the most likely cause of a violation at this time first.
pub(super) fn by_relevance(plan: &Plan, seen_ms: u64) -> Vec<u32> {
    let mut numbers = Vec::new();
    for number in
        faults::by_relevance(plan, seen_ms).into_iter().filter_map(|place| number(&plan.faults[place]))
    {
        numbers.extend((!numbers.contains(&number)).then_some(number));
    }
    numbers
}

/// Removes all other scenarios, and ends the load this long after the last step. A fault that lasts throughout stays.
pub(super) fn keep(plan: &mut Plan, numbers: &[u32], tail_ms: u64) {
    let beneath: Vec<FaultStep> = plan.faults.extract_if(.., |step| number(step).is_none()).collect();
    plan.faults.retain(|step| number(step).is_some_and(|number| numbers.contains(&number)));
    faults::close_gaps(plan, tail_ms);
    plan.duration_ms = plan.faults.iter().map(FaultStep::end_ms).max().unwrap_or(0) + tail_ms;
    let for_ms = plan.duration_ms;
    plan.faults.splice(..0, beneath.into_iter().map(|step| FaultStep { at_ms: 0, for_ms, ..step }));
}
