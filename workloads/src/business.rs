//! The business cores of `claims`, `inventory` and `trades`: what a customer would notice, without what belongs to the
//! pattern. Any architecture can implement a core.

use std::sync::Arc;

use ordeal_core::{Plan, Workload};

use crate::promises::PATTERN;
use crate::{claims, inventory, trades};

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
