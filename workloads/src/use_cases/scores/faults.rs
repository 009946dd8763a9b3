//! The default faults: a cache that is cut off must stop serving its copies before the database stops waiting for it,
//! however late the last messages were, whatever its clock says, and even if the database restarts.

use ordeal_core::{Plan, Promise, Topology, names};

use crate::promises::{positive, stated_or_default};
use crate::use_cases::parts::timetable::{DRAWN, LEASE_MS_MAX, REST_MS, Timetable};
use crate::use_cases::parts::use_case::DefaultFaults;

pub(super) const LEASE: Promise = Promise {
    name: "lease-ms",
    about: "how long an isolated cache keeps serving; only used to plan the default faults",
    default: "1000",
    check: positive,
};

/// The most nodes that are cut off in turn.
const TURNS_MAX: usize = 4;
/// The time in which clients can see an outdated copy.
const OBSERVE_MS: u64 = 1_500;

pub(super) fn default_faults(plan: &Plan, topology: &Topology) -> DefaultFaults {
    let lease_ms = stated_or_default(plan, &LEASE);
    if lease_ms > LEASE_MS_MAX {
        return DefaultFaults { clauses: DRAWN.to_owned(), duration_ms_min: 0 };
    }
    let outage_ms = lease_ms + OBSERVE_MS;
    let mut table = Timetable::default();
    table.wait(1_000);
    for turn in 0..plan.nodes.min(TURNS_MAX) {
        let index = (plan.seed as usize % plan.nodes + turn) % plan.nodes;
        let node = names::node(index);
        let others = Vec::from_iter((0..plan.nodes).filter(|other| *other != index));
        // Without that role, any other node may be the database. The planner drops a clause with a role that is missing.
        let (database, links) = if topology.role("db").is_some() || others.is_empty() {
            ("db".to_owned(), format!("db>{node}"))
        } else {
            (names::list(&others), format!("{node}, to"))
        };
        let cut_off = format!("partition({node})");
        table.begin(&format!("delay({}ms, {links})", lease_ms.div_ceil(3)), lease_ms + 200).wait(lease_ms);
        table.begin(&cut_off, outage_ms).wait(200);
        table.run(&format!("clock-step(-1m, {node})"), outage_ms).wait(REST_MS);
        table
            .begin(&cut_off, OBSERVE_MS)
            .run(&format!("kill({database}, at-once)"), OBSERVE_MS)
            .wait(REST_MS);
    }
    table.run("pause(last-acknowledged)", outage_ms).wait(REST_MS);
    // Longer than common timeouts, after which a system may give up on a cache.
    table.run("partition(that-node) after 1 goal", outage_ms.max(7_000));
    table.wait(REST_MS).basic_faults().or_if_short(plan, DRAWN.to_owned())
}
