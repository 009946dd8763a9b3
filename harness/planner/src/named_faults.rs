//! Records which faults were asked for by name, as far as a plan's steps do not show it. The verdict demands more of those.

use ordeal_core::{NamedSteps, Plan};
use ordeal_nemesis::{Clause, Feature, Registry, When};

/// Whether a fault of this kind may find no data or no connection to act on.
fn can_miss(kind: &str) -> bool {
    let spec = Registry::BUILT_IN.spec(kind);
    spec.is(Feature::NeedsData) || spec.is(Feature::OnConnections)
}

/// Sets the settings of a plan whose faults were just scheduled from these clauses. `is_given`: by the user.
pub(crate) fn record(plan: &mut Plan, clauses: &[Clause], is_given: bool) {
    // The only clause of a kind takes effect if its kind does, but nothing else says that it must find something to act on.
    let is_demanded = |clause: &&Clause| {
        let kind = clause.kind.name;
        let is_shared = clauses.iter().filter(|other| other.kind.name == kind).count() > 1;
        is_given && clause.by_name && (is_shared || can_miss(kind))
    };
    let (drawn, timed): (Vec<&Clause>, Vec<&Clause>) =
        clauses.iter().filter(is_demanded).partition(|clause| clause.when == When::Drawn);
    let mut left: Vec<(&str, u64)> = plan.faults.iter().map(|step| (&*step.fault, step.at_ms)).collect();
    let mut named: Vec<NamedSteps> = Vec::new();
    for Clause { kind, when, .. } in timed {
        let times = when.times(plan.duration_ms).unwrap_or_default().into_iter();
        let take = |(at_ms, _)| Some(left.remove(left.iter().position(|it| *it == (kind.name, at_ms))?).1);
        named.push(NamedSteps { fault: kind.name.to_owned(), at_ms: times.filter_map(take).collect() });
    }
    // A kind has at most one clause without a time.
    for Clause { kind, .. } in drawn {
        let times = left.iter().filter(|(name, _)| *name == kind.name).map(|(_, at_ms)| *at_ms);
        named.push(NamedSteps { fault: kind.name.to_owned(), at_ms: times.collect() });
    }
    named.retain(|steps| !steps.at_ms.is_empty());
    plan.settings.named_steps = Some(named).filter(|named| !named.is_empty());
}

/// Sets those of a session's plan, all of whose faults were asked for by name. The steps of a kind are one clause.
pub(crate) fn record_requested(plan: &mut Plan) {
    let times = |kind: &str| plan.faults.iter().filter(|it| it.fault == kind).map(|it| it.at_ms).collect();
    let kinds = plan.fault_kinds.iter().filter(|kind| can_miss(kind));
    let named = Vec::from_iter(kinds.map(|kind| NamedSteps { fault: kind.clone(), at_ms: times(kind) }));
    plan.settings.named_steps = Some(named).filter(|named| !named.is_empty());
}
