//! Slow and uneven links. A change then reaches one node long before another, and requests meet it on its way.

use ordeal_nemesis::Argument::{JitterMs, LatencyMs};

use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "jitter",
    about: "With replicas, each message between nodes takes up to 200 ms for 8 s, so that messages overtake each other.",
    plan,
};

/// A request with a few round trips still ends before its client gives up.
const LATENCY_MS: u64 = 100;
const DURATION_MS: u64 = 8_000;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "jitter");
    if facts.replicas(&mut script.rng).is_empty() {
        return Err(LeftOut::Unsuited);
    }
    facts.may_be_unavailable()?;
    script.append_long(
        "delay",
        &[LatencyMs(LATENCY_MS), JitterMs(LATENCY_MS), facts.all_links()],
        DURATION_MS,
    );
    script.mark_as_extra();
    script.finish(DURATION_MS)
}
