//! Connections that break and are made again. What goes wrong there stays in the memory of a process, so this is last.

use ordeal_core::Condition;
use ordeal_core::arguments::log_between;
use ordeal_nemesis::Argument::{Bytes, Nodes};

use super::script::{RECOVERY_MS, Script};
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "broken-connections",
    about: "The connections between nodes break: those of two servers in turn, then all, again during the reconnection, \
            and later inside a message.",
    plan,
};

const FAULT: &str = "end-connections";
/// So many servers lose their connections alone, one after the other.
const TURNS: usize = 2;
/// Connections break after so many bytes: within their first exchanges, and beyond a usual handshake.
const EARLY_BYTES: (u64, u64) = (64, 256);
const LATE_BYTES: (u64, u64) = (1_000, 4_000);
const AT_ONCE_MS: u64 = 100;
/// The least time of the other faults. The runner holds each until it has hit connections.
const BREAK_MS: u64 = 750;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    if facts.lasting_nodes().len() < 2 && !facts.topology.client_routes() {
        // A client that is no part of the system need not cope with half a message.
        let remedy = "to test the library of the client, set `client-routes = true`";
        return Err(if facts.has_client_programs {
            LeftOut::Setting(remedy.to_owned())
        } else {
            LeftOut::Unsuited
        });
    }
    let mut script = Script::new(facts, "broken connections");
    let mut servers = facts.topology.serving(facts.initial_members());
    script.rng.shuffle(&mut servers);
    // A server only misses changes if another one goes on making them.
    let turns = if servers.len() > 1 { TURNS } else { 0 };
    let mut at_ms = 0;
    for &server in &servers[..turns] {
        script.add(&[FAULT], &[Nodes(&[server])], at_ms, AT_ONCE_MS);
        at_ms += RECOVERY_MS;
    }
    // This also reaches idle connections, so all that are open after it are new.
    script.add(&[FAULT], &[facts.all_links()], at_ms, AT_ONCE_MS);
    for (least, most) in [EARLY_BYTES, LATE_BYTES] {
        let bytes = log_between(&mut script.rng, least, most);
        script.add(&[FAULT], &[facts.all_links(), Bytes(bytes)], script.end_ms(), BREAK_MS);
    }
    if let [.., late] = &mut script.steps[..] {
        late.marks.after = Some(Condition::Ready);
    }
    script.mark_as_extra();
    let duration_ms = script.end_ms() + RECOVERY_MS;
    script.finish(duration_ms)
}
