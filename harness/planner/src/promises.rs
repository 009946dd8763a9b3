//! Chooses the promises that a run must test: those of its flags, and the standing ones of the user's manifest or of a
//! stored plan, unless flags narrow the run. What ships with Ordeal is no promise of the user.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::{Plan, TestablePromise, Workload};

use crate::RunRequest;
use crate::systems::System;

/// The values that withdraw a promise.
const WITHDRAWN: [&str; 4] = ["none", "false", "0", "unknown"];
/// A shorter `--for` may leave no room for the stage that tests a promise.
const WHOLE_LOAD: Duration = Duration::from_secs(300);

/// The value of `must_test` for this plan.
pub(crate) fn to_test(
    plan: &Plan,
    request: &RunRequest,
    system: &System,
    workload: &dyn Workload,
) -> Option<BTreeSet<TestablePromise>> {
    // These are parts of a test, and none is meant to test everything.
    if request.is_session || request.only_stages.is_some() || plan.is_suite() {
        return None;
    }
    let mut promises = BTreeSet::new();
    match system {
        _ if is_narrowed(plan, request, system) => {}
        _ if request.plan.is_some() => promises.extend(plan.settings.must_test.iter().flatten()),
        System::Described(_, manifest, None) if plan.load_command().is_none() => {
            promises.extend(manifest.failover_ms().filter(|ms| *ms > 0).map(|_| TestablePromise::Failover));
            manifest.promised_for(workload).iter().for_each(|(name, text)| set(&mut promises, name, text));
        }
        _ => {}
    }
    let promises = with_promises_of(request, promises);
    (!promises.is_empty()).then_some(promises)
}

/// These promises, with those that the flags make, and without those that they withdraw.
pub fn with_promises_of(
    request: &RunRequest,
    mut promises: BTreeSet<TestablePromise>,
) -> BTreeSet<TestablePromise> {
    let named = request.promise.iter().filter_map(|text| text.split_once('='));
    for (name, text) in named.chain(request.availability.as_deref().map(|share| ("availability", share))) {
        set(&mut promises, name, text);
    }
    promises.extend(request.max_outage.map(|_| TestablePromise::MaxOutage));
    promises
}

fn set(promises: &mut BTreeSet<TestablePromise>, name: &str, text: &str) {
    let Some(promise) = TestablePromise::named(name) else { return };
    if WITHDRAWN.contains(&text) {
        promises.remove(&promise);
    } else {
        promises.insert(promise);
    }
}

fn is_narrowed(plan: &Plan, request: &RunRequest, system: &System) -> bool {
    let has_fewer_nodes =
        request.nodes.is_some() && system.manifest().is_some_and(|it| plan.nodes < it.nodes);
    let is_short = request.duration.is_some_and(|duration| duration < WHOLE_LOAD);
    request.faults.is_some()
        || request.stages.is_some()
        || has_fewer_nodes
        || is_short
        || plan.settings.is_faster()
}
