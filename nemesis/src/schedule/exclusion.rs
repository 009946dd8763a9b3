//! Which steps of a schedule exclude each other, so that they can't be active at the same time.

use ordeal_core::{FaultStep, Lock};

use crate::fault::kinds::Excludes;
use crate::fault::selection::Selection;
use crate::fault::typed::Need;
use crate::registry::Registry;

/// How long, at most, before the nodes go down a fault begins if [`find_alive`] moves it.
const LEAD_MS: u64 = 500;
/// If there is only time for less than this, the fault is not moved.
const LEAD_MS_MIN: u64 = 50;

/// The exclusion group of a step, or its own kind.
fn class(step: &FaultStep) -> &str {
    let excludes = crate::registry::find(&step.fault).map(|kind| kind.excludes);
    excludes
        .filter(|excludes| *excludes != Excludes::LifecycleQueued)
        .and_then(Excludes::class)
        .unwrap_or(&step.fault)
}

/// Unknown, so false, for steps with a trigger.
fn overlap(a: &FaultStep, b: &FaultStep) -> bool {
    a.trigger.is_none() && b.trigger.is_none() && a.at_ms < b.end_ms() && b.at_ms < a.end_ms()
}

/// Whether a drawn step overlaps with another one of its kind or exclusion group, on whatever nodes. It need not make
/// room for faults that wait for their turn.
pub(super) fn exclude(drawn: &FaultStep, other: &FaultStep) -> bool {
    overlap(drawn, other)
        && (drawn.fault == other.fault || crate::registry::class(&drawn.fault) == Some(class(other)))
}

/// The locks that a plan must keep free for this step. Selections such as `primary` have none: they are resolved during
/// the run, and the injection waits for its nodes then.
fn planned_locks(step: &FaultStep) -> Vec<Lock> {
    let Some(spec) = crate::registry::find(&step.fault) else {
        return Vec::new();
    };
    let action = Registry::BUILT_IN.need(step).and_then(Need::into_action);
    match Registry::BUILT_IN.subject(step) {
        _ if spec.queue.is_some() => vec![Lock::cluster(spec.name)],
        Some(Selection::All) => vec![spec.lock(action.as_deref(), None)],
        Some(Selection::These(nodes)) => {
            nodes.into_iter().map(|node| spec.lock(action.as_deref(), Some(node))).collect()
        }
        _ => Vec::new(),
    }
}

/// Whether two steps need the same lock at the same time.
pub(super) fn conflict(a: &FaultStep, b: &FaultStep) -> bool {
    overlap(a, b) && {
        let held = planned_locks(a);
        planned_locks(b).iter().any(|lock| held.iter().any(|held| held.conflicts(lock)))
    }
}

/// Refuses a schedule, sorted by time, in which a fault begins while one that it excludes is still active on one of its
/// nodes. Faults on a minority may have to share their nodes, and wait for them during the run.
///
/// # Errors
/// Which one, and when.
pub fn once_at_a_time(steps: &[FaultStep]) -> Result<(), String> {
    let mut active: Vec<&FaultStep> = Vec::new();
    for step in steps.iter().filter(|step| step.trigger.is_none() && step.marks.minority.is_empty()) {
        active.retain(|before| before.end_ms() > step.at_ms);
        if let Some(before) = active.iter().find(|before| conflict(before, step)) {
            return Err(format!(
                "{} would begin at {} ms, but it excludes {}, which lasts until {} ms and uses the same \
                 nodes: shorten it with `for`, or select other nodes",
                step.fault,
                step.at_ms,
                before.fault,
                before.end_ms()
            ));
        }
        active.push(step);
    }
    Ok(())
}

/// Ensures, if there is time, that one fault of this kind begins while no node is killed or stopped: a fault on a dead
/// node proves nothing. Moves it to shortly before the nodes go down.
pub(super) fn find_alive(steps: &mut [FaultStep], kind: &str) {
    // It was drawn for a time without any other fault that stops nodes.
    if crate::registry::class(kind) == Excludes::Lifecycle.class() {
        return;
    }
    let ends_lives = |step: &FaultStep| {
        step.trigger.is_none() && class(step) == Excludes::Lifecycle.class().unwrap_or_default()
    };
    let lives: Vec<(u64, u64)> =
        steps.iter().filter(|s| ends_lives(s)).map(|s| (s.at_ms, s.end_ms())).collect();
    let down = |at_ms: u64| lives.iter().find(|(from, to)| (*from..*to).contains(&at_ms));
    let of_kind = |step: &&FaultStep| step.fault == kind;
    if steps.iter().filter(of_kind).any(|step| down(step.at_ms).is_none()) {
        return;
    }
    for at in 0..steps.len() {
        let Some(&(fall_ms, _)) = Some(&steps[at]).filter(of_kind).and_then(|step| down(step.at_ms)) else {
            continue;
        };
        let others = steps.iter().filter(|other| ends_lives(other) || class(other) == class(&steps[at]));
        let others = others.map(FaultStep::end_ms);
        let quiet_from_ms = others.filter(|end_ms| *end_ms <= fall_ms).max().unwrap_or(0);
        let lead_ms = (fall_ms - quiet_from_ms).div_ceil(2).min(LEAD_MS);
        let mut earlier = steps[at].clone();
        earlier.for_ms += earlier.at_ms - (fall_ms - lead_ms);
        earlier.at_ms = fall_ms - lead_ms;
        // Another fault of its exclusion group may already have been moved there.
        let free = (0..steps.len()).all(|other| other == at || !exclude(&earlier, &steps[other]));
        if lead_ms >= LEAD_MS_MIN && free {
            steps[at] = earlier;
            return;
        }
    }
}
