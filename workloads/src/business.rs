//! The business cores of `claims`, `inventory` and `trades`: what a customer would notice, without what belongs to the
//! pattern. Any architecture can implement a core.

use std::sync::Arc;

use ordeal_core::{Checker, Finding, Plan, Promise, Verdict, Workload};

use crate::fixed::Fixed;
use crate::objects::one_of;
use crate::{claims, inventory, trades};

/// The promise that selects the whole contract, or its core.
pub(crate) const PATTERN: Promise = Promise {
    name: "pattern",
    about: "`true`: the system implements the pattern; `false`: only the business rules, in any architecture",
    default: "true",
    check: |text| one_of(text, &["true", "false"]),
};

/// The business core of the plan's workload, if the plan asks for it.
pub fn core_of(plan: &Plan) -> Option<Arc<dyn Workload>> {
    plan.promise.get(PATTERN.name).filter(|pattern| *pattern == "false")?;
    match &*plan.workload {
        claims::NAME => Some(Arc::new(claims::Business)),
        inventory::NAME => Some(Arc::new(inventory::Business)),
        trades::NAME => Some(Arc::new(trades::Business)),
        _ => None,
    }
}

/// The finding that says what a core leaves out.
pub(crate) fn scope(omitted: &str) -> Box<dyn Checker> {
    let summary = format!("only the business rules were checked (pattern=false), not {omitted}");
    Box::new(Fixed(Finding::new("scope", Verdict::Valid, summary)))
}
