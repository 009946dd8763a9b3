//! Interrupts each write of a file of requests. Other faults hit whichever request happens to be running.

use ordeal_core::{Condition, INTERRUPTED_WRITES_STAGE, Trigger, names};
use ordeal_nemesis::Argument::{LatencyMs, Links, Nodes};

use super::dependencies::Dependencies;
use super::script::{RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: INTERRUPTED_WRITES_STAGE,
    about: "With a file of requests, each write meets faults at each of its commits. Without a store, a server is killed \
            during each of the first eight writes.",
    plan,
};

const WRITES_MAX: usize = 8;
/// How long responses are lost under load.
const LOSE_MS: u64 = 1_000;
/// The calls to the stores are this slow before a kill, so that it finds other requests between two of their calls.
const LATENCY_MS: u64 = 20;
const SLOW_MS: u64 = 500;
const DOWN_MS: u64 = 200;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let writes = Vec::from_iter(facts.properties.writes_to_interrupt.iter().take(WRITES_MAX));
    if writes.is_empty() {
        return Err(LeftOut::Unsuited);
    }
    let mut script = Script::new(facts, "interrupted writes");
    let dependencies = Dependencies::of(facts).ok();
    if let Some(dependencies) = &dependencies {
        dependencies.lose_responses(&mut script, 0, LOSE_MS);
    }
    // If the stores may lose responses, the workload itself has faults at commits before its load.
    let killed = if facts.steers && !script.steps.is_empty() { Vec::new() } else { writes };
    let servers = facts.topology.serving(facts.initial_members());
    for (write, &server) in killed.into_iter().zip(servers.iter().cycle()) {
        let first = script.steps.len();
        let at_ms = script.end_ms();
        if let Some(links) = dependencies.as_ref().map(|it| it.links(|node| node == server)) {
            script.add(&["delay"], &[LatencyMs(LATENCY_MS), Links(&links)], at_ms, 2 * SLOW_MS);
        }
        if let Some(kill) = script.add(&["kill"], &[Nodes(&[server])], at_ms + SLOW_MS, DOWN_MS) {
            kill.trigger = Some(Trigger::During { f: Some(write.clone()), node: Some(names::node(server)) });
        }
        if let Some(step) = script.steps.get_mut(first) {
            step.marks.after = Some(Condition::Ready);
        }
    }
    script.mark_as_extra();
    let duration_ms = script.end_ms() + RECOVERY_MS;
    script.finish(duration_ms)
}
