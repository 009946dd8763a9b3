//! The default faults: each way in which a holder can fail, for longer than its lease.

use ordeal_core::{Plan, Topology};

use super::coordinators::fault_target;
use super::terms::{RECOVERY_MS, lease_ms, overdue_ms, takeover_ms};
use crate::use_cases::parts::timetable::{DRAWN, LEASE_MS_MAX, REST_MS, Timetable};
use crate::use_cases::parts::use_case::DefaultFaults;

/// If no lease is stated, all failures of a holder outlast the first of these, and its pause outlasts the second.
const COMMON_LEASE_MS: u64 = 5_000;
const LONG_LEASE_MS: u64 = 15_000;
/// The time in which clients can see what has become of a lease.
const OBSERVE_MS: u64 = 2_000;
const CUT_OFF_HOLDER: &str = "partition(that-node) after 1 update";

pub(super) fn default_faults(plan: &Plan, topology: &Topology) -> DefaultFaults {
    let stated_ms = lease_ms(plan);
    if stated_ms > Some(LEASE_MS_MAX) {
        return DefaultFaults { clauses: DRAWN.to_owned(), duration_ms_min: 0 };
    }
    let outage_ms = takeover_ms(stated_ms.unwrap_or(COMMON_LEASE_MS)) + OBSERVE_MS;
    let pause_ms = stated_ms.map_or(takeover_ms(LONG_LEASE_MS), overdue_ms) + OBSERVE_MS;
    let mut table = Timetable::default();
    // Without faults, holders must renew their leases.
    table.wait(stated_ms.map_or(1_000, |lease_ms| RECOVERY_MS + 3 * lease_ms));
    // Alone, so that nothing excuses a late takeover. Only holders acknowledge writes.
    table.run("pause(last-acknowledged)", pause_ms).wait(REST_MS);
    // A holder is cut off. When the next one dies, a node that has missed prices may take over.
    table.run(CUT_OFF_HOLDER, outage_ms).run("kill(last-acknowledged)", outage_ms).wait(REST_MS);
    // Leases outlive their coordinators, even if a holder hears nothing of the restart.
    let coordinators = fault_target(plan, topology);
    let restart = format!("kill({}, at-once)", coordinators.as_deref().unwrap_or("coordinator"));
    for _ in 0..3 {
        table.begin(CUT_OFF_HOLDER, 2_000).run(&restart, 1_000).wait(REST_MS);
    }
    table.run("kill(one, primary)", 1_000).wait(REST_MS);
    // A wrong clock neither extends a lease for its holder nor shortens it for the others.
    let ahead = format!("clock-step(+1m, {})", coordinators.as_deref().unwrap_or("majority"));
    for step in ["clock-step(-1m, that-node) after 1 update", &ahead] {
        table.begin(CUT_OFF_HOLDER, outage_ms).run(step, outage_ms).wait(REST_MS);
    }
    // The drawn faults need time too.
    let short = if 2 * outage_ms <= plan.duration_ms {
        format!("{DRAWN}; pause(last-acknowledged) at 1s for {outage_ms}ms")
    } else {
        DRAWN.to_owned()
    };
    table.basic_faults().or_if_short(plan, short)
}
