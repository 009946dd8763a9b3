//! Slow and uneven links. A change then reaches one node long before another, and requests meet it on its way.
//!
//! On fast links, a partition rarely falls between two messages of one request. So two of them begin here.

use ordeal_nemesis::Argument::{Clients, JitterMs, LatencyMs, Side};

use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "jitter",
    about: "With replicas, each message between nodes takes up to 200 ms for 10 s, so that messages overtake each other. \
            Towards the end, two replicas are cut off in turn.",
    plan,
};

/// A request with a few round trips still ends before its client gives up.
const LATENCY_MS: u64 = 100;
const DURATION_MS: u64 = 10_000;
/// When each partition begins, and how long it lasts.
const CUTS_MS: [(u64, u64); 2] = [(6_000, 2_000), (9_500, 3_000)];

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "jitter");
    let replicas = facts.replicas(&mut script.rng).concat();
    if replicas.is_empty() {
        return Err(LeftOut::Unsuited);
    }
    facts.may_be_unavailable()?;
    script.append_long(
        "delay",
        &[LatencyMs(LATENCY_MS), JitterMs(LATENCY_MS), facts.all_links()],
        DURATION_MS,
    );
    if !script.steps.is_empty() {
        for (node, (at_ms, for_ms)) in replicas.into_iter().zip(CUTS_MS) {
            let side = [node];
            let mut arguments = vec![Side(&side)];
            if facts.cuts_clients() {
                arguments.push(Clients);
            }
            script.add(&["partition"], &arguments, at_ms, for_ms);
        }
    }
    script.mark_as_extra();
    let duration_ms = script.end_ms();
    script.finish(duration_ms)
}
