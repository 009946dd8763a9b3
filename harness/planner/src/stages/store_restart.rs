//! A brief restart of each store that its servers outlive. Their own restart might repair what it has left behind, such
//! as a job that is assigned to a worker which no longer knows of it. So no later stage kills a server.

use ordeal_core::Condition;
use ordeal_nemesis::Argument::Nodes;

use super::dependencies::Dependencies;
use super::script::{RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "store-restart",
    about: "Each store without clients is down for 1 s, and its servers are not restarted afterwards.",
    plan,
};

const DOWN_MS: u64 = 1_000;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "store restart");
    let mut duration_ms = 0;
    for store in Dependencies::of(facts)?.stores_without_clients(facts) {
        if let Some(step) = script.add(&["kill"], &[Nodes(&store)], duration_ms, DOWN_MS) {
            step.marks.after = Some(Condition::Ready);
            duration_ms += DOWN_MS + RECOVERY_MS;
        }
    }
    script.finish(duration_ms)
}
