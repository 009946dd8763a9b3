//! A long outage of each role without clients, which exposes programs that give up reconnecting.

use ordeal_nemesis::Argument::Role;

use super::script::{LONG_MS, RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage =
    Stage { name: "outage", about: "Each role without clients, such as a database, is away for 15 s.", plan };

/// A stopped node refuses connections at once, which uses up retries fastest.
const FAULTS: [&str; 3] = ["kill", "partition", "pause"];

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "outages");
    let mut duration_ms = 0;
    // A role comes before those that it needs, because its restart would repair a connection that it has not renewed.
    for role in facts.topology.stages().unwrap_or_default().concat().into_iter().rev() {
        if role.clients || role.nodes.iter().all(|node| facts.jobs.contains(node)) {
            continue;
        }
        if script.add_long(&FAULTS, &[Role(&role.name)], duration_ms).is_some() {
            duration_ms += LONG_MS + RECOVERY_MS;
        }
    }
    script.finish(duration_ms)
}
