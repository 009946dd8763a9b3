//! Makes a lesson of what a run has shown.

use std::collections::BTreeSet;

use super::events::KnownEvents;
use super::proposal::{Lesson, Proposal, Shown};
use super::scenario::{On, Step, Until};

/// A violation during the load is blamed on its scenario, and on so many before it.
const EARLIER_SUSPECTS: u32 = 1;

/// `known`: the events of the runs before it.
pub(super) fn lesson(proposal: Proposal, shown: &Shown, known: &KnownEvents, has_primary: bool) -> Lesson {
    let patience_ms = proposal.pace.patience_ms;
    let mut lesson = proposal.lesson(shown.events.keys().cloned().collect());
    let mut counted = BTreeSet::new();
    for (number, played) in (1..).zip(&mut lesson.scenarios) {
        let step_shown = |position: u32| shown.steps.get(&(number, position));
        played.effects =
            (1..).zip(&played.steps).map(|(position, _)| Some(step_shown(position)?.has_effect)).collect();
        let events = shown.events.iter().filter(|(_, during)| **during == Some(number));
        let new = events.filter(|((event, _), _)| !known.has(event) && counted.insert(event));
        played.new_events = new.count() as u32;
        // The end of the load may have cut its wait short.
        let first = step_shown(1)
            .filter(|it| it.has_effect && (!it.has_waited_in_vain || it.lasted_ms >= patience_ms));
        let failover = first.filter(|_| measures_failover(&played.steps, has_primary));
        lesson.failovers_ms.extend(failover.map(|it| (!it.has_waited_in_vain).then_some(it.lasted_ms)));
    }
    lesson.overhead_ms = shown.overhead_ms;
    if shown.has_failed {
        let recent =
            shown.failed_in.map_or(0..=u32::MAX, |last| last.saturating_sub(EARLIER_SUSPECTS)..=last);
        let scenarios = (1..).zip(&lesson.scenarios).filter(|(number, _)| recent.contains(number));
        let steps = scenarios.flat_map(|(_, played)| played.steps.iter().zip(&played.effects));
        let kinds = steps.filter(|(_, effect)| **effect == Some(true)).map(|(step, _)| step.fault.clone());
        lesson.suspects = if lesson.scenarios.is_empty() {
            lesson.kinds.iter().cloned().collect()
        } else {
            kinds.collect()
        };
        lesson.suspects.extend(lesson.settings.iter().cloned());
    }
    lesson
}

/// Whether the first step lasts exactly until the others have taken over from its node.
fn measures_failover(steps: &[Step], has_primary: bool) -> bool {
    let wanted = if has_primary { (On::Primary, Until::NewPrimary) } else { (On::One, Until::Writes) };
    (steps[0].on, steps[0].until) == wanted && steps.get(1).is_none_or(|next| !next.when.may_overlap())
}
