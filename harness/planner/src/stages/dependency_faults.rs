//! The ordinary faults between a server and its store. Random faults hit nodes at any moment, and these hit one step of
//! a request:
//!
//! - Responses are lost.
//! - Meanwhile, each call of another server is slow. So its requests are between two calls when it is paused, for longer
//!   than a lease. A single server is only paused during a write.
//! - The store fails when a restarted server has just begun to use it.

use ordeal_core::arguments::log_between;
use ordeal_core::{Condition, FirstUse, Trigger, names};
use ordeal_nemesis::Argument::Nodes;

use super::dependencies::{Dependencies, Dependency};
use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "dependency-faults",
    about: "Servers lose responses of their stores, a server hangs for 4 s, and a store fails while a server starts.",
    plan,
};

/// It outlasts a short lease. Longer ones are left to failovers, and to the promises of use cases.
const PAUSE_MS: u64 = 4_000;
/// In each direction. Few timeouts are below a second.
const LATENCY_MS: u64 = 400;
/// A slow server is paused while its requests wait for their second call.
const PAUSE_AFTER_MS: u64 = 3 * LATENCY_MS;
const LOSE_MS: u64 = 2_000;
const SERVER_DOWN_MS: u64 = 500;
const STORE_DOWN_MS: u64 = 1_000;
/// How long the restarted server has used the store when that fails.
const LAG_MS: (u64, u64) = (5, 100);
/// The planned time of both restarts. They take longer if the system needs that.
const RESTARTS_MS: u64 = 2_500;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let dependencies = Dependencies::of(facts)?;
    let mut script = Script::new(facts, "dependency faults");
    dependencies.lose_responses(&mut script, 0, LOSE_MS);
    match dependencies.slow_down(&mut script, LATENCY_MS, PAUSE_AFTER_MS + PAUSE_MS) {
        Some(slow) => _ = script.add(&["pause"], &[Nodes(&[slow])], PAUSE_AFTER_MS, PAUSE_MS),
        None => pause_during_a_write(&mut script, facts, dependencies.first),
    }
    let mut duration_ms = script.end_ms();
    if restart(&mut script, &dependencies, duration_ms).is_some() {
        duration_ms += RESTARTS_MS;
    }
    script.mark_as_extra();
    script.finish(duration_ms)
}

fn pause_during_a_write(script: &mut Script<'_>, facts: &Facts<'_>, server: usize) {
    let gets_writes = facts.has_writes && facts.topology.role_of(server).is_some_and(|role| role.clients);
    if let Some(pause) = script.add(&["pause"], &[Nodes(&[server])], script.end_ms(), PAUSE_MS)
        && gets_writes
    {
        pause.trigger = Some(Trigger::During { f: None, node: Some(names::node(server)) });
    }
}

/// Adds the restart of a server and the failure of a store that follows it, or neither of them.
fn restart(script: &mut Script<'_>, dependencies: &Dependencies, at_ms: u64) -> Option<()> {
    let Dependency { servers, store, .. } = script.rng.pick(&dependencies.all);
    let node = *script.rng.pick(servers);
    let lag_ms = log_between(&mut script.rng, LAG_MS.0, LAG_MS.1);
    // The server should have work to resume.
    script.add(&["kill"], &[Nodes(&[node])], at_ms, SERVER_DOWN_MS)?.marks.after = Some(Condition::Writes);
    let Some(failure) = script.add(&["kill"], &[Nodes(store)], at_ms, STORE_DOWN_MS) else {
        script.steps.pop();
        return None;
    };
    failure.marks.first_use = Some(FirstUse { node, to: store.clone(), lag_ms });
    Some(())
}
