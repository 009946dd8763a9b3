//! Changes to the fault schedule of a plan.

use ordeal_core::sorting::{sort_by_key, sort_by_number};
use ordeal_core::{Effect, FaultStep, Plan};
use ordeal_nemesis::Registry;

/// A fault in a few words, such as `kill at 1.2 s`.
pub(super) fn in_words(fault: &FaultStep) -> String {
    match &fault.trigger {
        Some(trigger) => format!("{} right after {trigger}", fault.fault),
        None => format!("{} at {:.1} s", fault.fault, fault.at_ms as f64 / 1e3),
    }
}

/// Whether the fault may hit the node that has just acknowledged a write instead of its own: it stops or suspends
/// selected nodes, and has no lasting effect on them.
pub fn can_aim_at_a_write(fault: &FaultStep, registry: Registry) -> bool {
    let effects = registry.effects(fault);
    registry.selection(fault).is_some()
        && effects.has_any(&[Effect::Stopped, Effect::Suspended])
        && !effects.has_any(&[Effect::DataDamaged, Effect::Leaves, Effect::VersionChanged])
}

/// Removes kinds of fault, and joining nodes, that the schedule no longer uses, and a burst without a warm-up.
pub(super) fn tidy(plan: &mut Plan, registry: Registry) {
    let faults = &plan.faults;
    plan.fault_kinds.retain(|kind| faults.iter().any(|fault| fault.fault == *kind));
    plan.faults_skipped.clear();
    plan.forget_stages();
    if plan.warmup_ms == 0 {
        plan.settings.burst_clients = None;
    }
    without_idle_nodes(plan, registry);
}

/// Without a `join` fault, no nodes join.
fn without_idle_nodes(plan: &mut Plan, registry: Registry) {
    if !plan.faults.iter().any(|fault| registry.effects(fault).has(Effect::Joins)) {
        plan.joining = 0;
    }
}

/// Ends the load, and all faults in force, at this time. Removes later faults, and their kinds if no other fault has
/// them.
pub fn end_load_at(plan: &mut Plan, load_ms: u64) {
    end_load(plan, load_ms, Registry::BUILT_IN);
}

/// Ends the load of a plan at this time, and its faults with it.
pub fn end_load(plan: &mut Plan, load_ms: u64, registry: Registry) {
    plan.duration_ms = load_ms;
    let later: Vec<FaultStep> = plan.faults.extract_if(.., |fault| fault.at_ms >= load_ms).collect();
    plan.faults.iter_mut().for_each(|fault| fault.for_ms = fault.for_ms.min(load_ms - fault.at_ms));
    let of_kind = |faults: &[FaultStep], kind: &String| faults.iter().any(|fault| fault.fault == *kind);
    plan.fault_kinds.retain(|kind| !of_kind(&later, kind) || of_kind(&plan.faults, kind));
    if !later.is_empty() {
        without_idle_nodes(plan, registry);
    }
}

/// Moves faults to earlier times so that no gap before or between them is longer than this. Overlapping faults keep
/// their overlap, and the time after the last fault stays.
pub fn close_gaps(plan: &mut Plan, gap_ms: u64) {
    sort_by_number(&mut plan.faults, |fault| fault.at_ms);
    let (mut quiet_since_ms, mut earlier_by_ms) = (0, 0);
    for fault in &mut plan.faults {
        let gap_before_ms = fault.at_ms.saturating_sub(quiet_since_ms);
        quiet_since_ms = quiet_since_ms.max(fault.end_ms());
        earlier_by_ms += gap_before_ms.saturating_sub(gap_ms);
        fault.at_ms -= earlier_by_ms;
    }
    plan.duration_ms = plan.duration_ms.saturating_sub(earlier_by_ms);
}

/// Limits every fault to this duration. The time after the last fault stays.
pub(super) fn shorten(plan: &mut Plan, most_ms: u64) {
    let last_ms = |plan: &Plan| plan.faults.iter().map(FaultStep::end_ms).max().unwrap_or(0);
    let before_ms = last_ms(plan);
    plan.faults.iter_mut().for_each(|fault| fault.for_ms = fault.for_ms.min(most_ms));
    plan.duration_ms = plan.duration_ms.saturating_sub(before_ms - last_ms(plan));
}

/// The indices of the faults, the most likely cause of a violation at this time first: those in force then, then those
/// that ended shortly before.
pub(super) fn by_relevance(plan: &Plan, seen_ms: u64) -> Vec<usize> {
    let mut places: Vec<usize> = (0..plan.faults.len()).collect();
    sort_by_key(&mut places, |place| {
        let fault = &plan.faults[*place];
        let later = fault.at_ms > seen_ms;
        (later, seen_ms.saturating_sub(fault.end_ms()), seen_ms.abs_diff(fault.at_ms))
    });
    places
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn plan(faults: &[(u64, u64)]) -> Plan {
        let step =
            |(at_ms, for_ms): &(u64, u64)| FaultStep::new("kill", json!({ "nodes": [0] }), *at_ms, *for_ms);
        let faults = faults.iter().map(step).collect();
        Plan { faults, duration_ms: 20_000, ..Plan::nothing("register", "memory") }
    }

    fn times(plan: &Plan) -> Vec<(u64, u64)> {
        plan.faults.iter().map(|fault| (fault.at_ms, fault.for_ms)).collect()
    }

    #[test]
    fn closing_gaps_keeps_overlaps() {
        let mut plan = plan(&[(3_000, 2_000), (4_000, 3_000), (12_000, 1_000)]);
        close_gaps(&mut plan, 500);
        assert_eq!(times(&plan), [(500, 2_000), (1_500, 3_000), (5_000, 1_000)]);
        assert_eq!(plan.duration_ms, 13_000);
    }

    #[test]
    fn the_end_of_the_load_ends_faults() {
        let mut plan = plan(&[(1_000, 2_000), (4_000, 3_000), (12_000, 1_000)]);
        end_load_at(&mut plan, 5_000);
        assert_eq!(times(&plan), [(1_000, 2_000), (4_000, 1_000)]);
    }

    #[test]
    fn shortening_faults_keeps_the_load_after_them() {
        let mut plan = plan(&[(1_000, 2_000), (4_000, 3_000), (12_000, 150)]);
        shorten(&mut plan, 500);
        assert_eq!(times(&plan), [(1_000, 500), (4_000, 500), (12_000, 150)]);
        assert_eq!(plan.duration_ms, 20_000);
        shorten(&mut plan, 100);
        assert_eq!(plan.duration_ms, 19_950);
    }

    #[test]
    fn active_faults_are_the_first_suspects() {
        let plan = plan(&[(1_000, 1_000), (3_000, 2_000), (4_000, 3_000), (12_000, 1_000)]);
        assert_eq!(by_relevance(&plan, 4_500), [2, 1, 0, 3]);
        assert_eq!(by_relevance(&plan, 8_000), [2, 1, 0, 3]);
    }
}
