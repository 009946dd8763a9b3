//! A client's program starts with its first operation, and again after a timeout. That time is not the system's.

use std::collections::BTreeMap;

use ordeal_core::EventKind;

use super::OpTiming;
use super::figures::SLOW_NS_MIN;

/// Marks the operations that may include the start of a client, and deducts that time from them: all of a first
/// operation that began before the first fault, or later as much as those took. The operations are sorted by their start.
pub(super) fn deduct(operations: &mut [OpTiming], first_fault_ns: u64) {
    // By process, whether its last operation may have timed out.
    let mut timed_out: BTreeMap<u32, bool> = BTreeMap::new();
    let mut startups_ns = Vec::new();
    for seen in operations.iter_mut() {
        let is_timeout = seen.kind != EventKind::Ok && seen.latency_ns() > SLOW_NS_MIN;
        let before = timed_out.insert(seen.process, is_timeout);
        seen.starts_client = before != Some(false);
        if before.is_none() && seen.kind == EventKind::Ok && seen.from_ns < first_fault_ns {
            startups_ns.push(seen.latency_ns());
            seen.counts_from_ns = seen.to_ns;
        }
    }
    startups_ns.sort_unstable();
    let startup_ns = startups_ns.get(startups_ns.len() / 2).copied().unwrap_or(0);
    for seen in operations.iter_mut().filter(|seen| seen.starts_client) {
        // A failure that took longer than a start is a timeout, also before the first fault.
        let excused_ns = if seen.kind == EventKind::Ok { first_fault_ns } else { 0 };
        let started_ns = seen.from_ns.saturating_add(startup_ns).max(excused_ns);
        seen.counts_from_ns = started_ns.min(seen.to_ns).max(seen.counts_from_ns);
    }
}
