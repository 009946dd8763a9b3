//! Which key the attempts at a workload's final write take.

use crate::Plan;

/// Whether this attempt writes to a fresh key, which no read shows. Every second pass over the nodes takes a key of the
/// load instead, because some systems have only the keys that their set-up created.
pub fn writes_fresh_key(plan: &Plan, attempt: u64) -> bool {
    (attempt / plan.all_nodes().max(1) as u64).is_multiple_of(2)
}
