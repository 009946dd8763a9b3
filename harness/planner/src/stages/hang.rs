//! A store that stops answering. Unlike after an outage, the servers' timeouts fire, and their calls still arrive.

use ordeal_nemesis::Argument::Nodes;

use super::dependencies::Dependencies;
use super::script::{LONG_MS, RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "hang",
    about: "Each store without clients is frozen for 15 s with requests waiting, and resumes with its connections.",
    plan,
};

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let mut script = Script::new(facts, "hang");
    let mut duration_ms = 0;
    for store in Dependencies::of(facts)?.stores_without_clients(facts) {
        if script.add_long(&["pause"], &[Nodes(&store)], duration_ms).is_some() {
            duration_ms += LONG_MS + RECOVERY_MS;
        }
    }
    script.finish(duration_ms)
}
