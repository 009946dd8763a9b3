//! Words about the smallest plan that still fails.

use ordeal_core::suite::SuiteEvent;
use ordeal_core::{Event, Plan};

use crate::count;

/// The faults with which a suite has failed for the last time; `None` if these are not the events of such a run.
pub fn faults_of_last_failure(events: &[Event]) -> Option<String> {
    events.iter().rev().find_map(|event| match SuiteEvent::of(event)? {
        SuiteEvent::Repetition(it) if !it.has_passed() => Some(format!("With {}", it.fault_words()?)),
        _ => None,
    })
}

/// Describes the load of a plan.
pub fn plan_size(plan: &Plan) -> String {
    if plan.is_suite() {
        return count(plan.faults.len() as u64, "injection");
    }
    let rate =
        plan.rate.map_or("as fast as possible".to_owned(), |rate| format!("{rate} operations per second"));
    format!(
        "{:.1} s of load, {}, {}, {rate}",
        plan.duration_ms as f64 / 1e3,
        count(plan.concurrency as u64, "client"),
        count(plan.keys, "key"),
    )
}
