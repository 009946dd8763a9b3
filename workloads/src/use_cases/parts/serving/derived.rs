//! The availability that a standard object or own operations may promise: writes and reads are served without a
//! minority. Operations that may wait for another client are left out, except for the requests for a lock.

use ordeal_core::{AvailabilityRequirement, Checker, Disruption, Plan, Promise, Properties, Workload};

use super::absences::{Absences, WITHOUT_A_MINORITY};
use crate::promises::{positive_or_none, promised};

pub(crate) const SERVE_MS: Promise = Promise {
    name: AvailabilityRequirement::PROMISE,
    about: "how long writes or reads may go unserved while a minority of the nodes is lost",
    default: "none",
    check: positive_or_none,
};

/// Adds the requirement to the properties of a workload, if the plan promises it.
pub(crate) fn with_availability(workload: &dyn Workload, plan: &Plan, properties: Properties) -> Properties {
    let Ok(within_ms) = promised(plan, &SERVE_MS).parse() else { return properties };
    let judged = workload.functions().into_iter().filter(|f| !properties.never_resent.contains(f));
    let (writes, reads): (Vec<_>, Vec<_>) = judged.partition(|f| workload.mutates(f));
    let mut kinds = vec![("writes", writes), ("reads", reads)];
    kinds.retain(|(_, functions)| !functions.is_empty());
    if properties.may_refuse {
        kinds.push(("requests for a lock", vec!["acquire"]));
    }
    let requirement = AvailabilityRequirement {
        kinds,
        within_ms,
        conditional: properties.conditional.clone(),
        // The clients of one node may lose every race for a lock.
        at_any_node: plan.only_primary_answers() || properties.may_refuse,
        is_derived: true,
        ..AvailabilityRequirement::new(Disruption::Minority, &[])
    };
    Properties { availability: Some(requirement), ..properties }
}

/// The checker, if the plan promises `serve-ms`. A use case has its own among its checkers.
pub fn checker<'a>(workload: &'a dyn Workload, plan: &Plan) -> Option<Box<dyn Checker + 'a>> {
    workload.properties(plan).availability.filter(|requirement| requirement.is_derived)?;
    Absences::of(workload, plan, WITHOUT_A_MINORITY).map(Absences::boxed)
}
