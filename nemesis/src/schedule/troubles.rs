//! The ordinary troubles of a server in front of a store, which a default run adds to its other faults.
//!
//! Drawn faults hit nodes at random moments. These hit one step of a request:
//! - Connections break inside a message, and then answers are lost.
//! - Meanwhile, each call of another server is slow. So its requests are between two calls when it is paused, for longer
//!   than a lease. The other servers can take over what it holds. A single server is only paused during a write.
//! - The store fails when a restarted server has just begun to use it.

use std::collections::BTreeSet;
use std::sync::Arc;

use ordeal_core::arguments::log_between;
use ordeal_core::internal::{FirstUse, Marks};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Condition, Fault, FaultStep, Rng, Role, Topology, Trigger, Words, names};

use super::leeway::covers;
use super::{Asked, Clause, Leeway, Schedule, Setting, arguments};
use crate::process::kill;

const END: &str = "end-connections";
const LOSE: &str = "lose-response";
const DELAY: &str = "delay";
const PAUSE: &str = "pause";
/// The kinds of fault that troubles need besides `kill` and `pause`.
pub const TROUBLES_ON_LINKS: [&str; 3] = [END, LOSE, DELAY];

/// The longest lease that the troubles outlast. Longer ones are left to failovers, and to the promises of use cases.
const SHORT_LEASE_MS: u64 = 3_000;
const PAUSE_MS: u64 = SHORT_LEASE_MS + 1_000;
/// In each direction. Few timeouts are below a second.
const LATENCY_MS: u64 = 400;
/// A slow server is paused while its requests wait for their second call.
const PAUSE_AFTER_MS: u64 = 3 * LATENCY_MS;
/// A pause may end those calls by their timeout. So in the repetition, the server is only slower, for over four calls.
const REPEAT_LATENCY_MS: u64 = 750;
const REPEAT_MS: u64 = 7_000;
/// Connections break after so many bytes: within their first exchanges, and then beyond a usual handshake.
const BREAK_BYTES: [(u64, u64); 2] = [(64, 256), (1_000, 4_000)];
const BREAK_MS: u64 = 750;
/// Low enough for a request with several calls to reach its last one.
const LOST_SHARE: &str = "15%";
const LOSE_MS: u64 = 2_000;
const SERVER_DOWN_MS: u64 = 500;
const STORE_DOWN_MS: u64 = 1_000;
/// How long the restarted server has used the store when that fails.
const LAG_MS: (u64, u64) = (5, 100);
/// The planned time of both restarts. They take longer if the system needs that.
const RESTARTS_MS: u64 = 2_500;
/// The troubles take at most this part of a load whose duration is given.
const PARTS: u64 = 4;

/// The troubles, with times from 0; `None` if the system has no server and store, or the load no room. Troubles are
/// left out if their kind is not among `faults`, or if the system need not survive them.
pub fn troubles(
    asked: &[Asked<'_>],
    faults: &[Arc<dyn Fault>],
    setting: Setting,
    topology: &Topology,
    leeway: Leeway<'_>,
) -> Option<Schedule> {
    let mut rng = Rng::fork(setting.seed, "troubles");
    let uses = uses(topology, setting, leeway);
    let mut servers = servers(&uses);
    if servers.is_empty() || setting.duration_ms == 0 {
        return None;
    }
    rng.shuffle(&mut servers);
    let mut script = Script { faults, setting, topology, leeway, rng, steps: Vec::new() };

    let slow = servers.get(1).copied();
    let others = links(&uses, |server| Some(server) != slow);
    let mut at_ms = 0;
    for (least, most) in BREAK_BYTES {
        let bytes = log_between(&mut script.rng, least, most);
        script.add(END, &format!("{others}, bytes={bytes}"), &[], at_ms, BREAK_MS);
        at_ms += BREAK_MS;
    }
    script.add(LOSE, &format!("{others}, {LOST_SHARE}"), &[], at_ms, LOSE_MS);
    script.stall(&uses, slow, servers[0]);
    let mut duration_ms = script.end_ms();
    if script.restart(&uses, duration_ms) {
        duration_ms += RESTARTS_MS;
    }

    let mut steps = script.steps;
    sort_by_number(&mut steps, |step| step.at_ms);
    steps.first_mut()?.set_after(Condition::Ready);
    let keeps_its_times = |asked: &Asked<'_>| {
        let when = &asked.clause.when;
        when.times(setting.duration_ms - duration_ms) == when.times(setting.duration_ms)
    };
    let fits = leeway.may_prolong
        || (PARTS * duration_ms <= setting.duration_ms && asked.iter().all(keeps_its_times));
    fits.then_some(Schedule { steps, duration_ms })
}

/// Prolongs a schedule by its lost responses and its slow server, which hit the decisive call of only a few requests.
/// The restarts after their first time may also have removed what they left behind, such as a lock.
pub(super) fn repeat(schedule: &mut Schedule, troubles: &Schedule, is_paced: bool) {
    let at_ms = schedule.duration_ms;
    for first in troubles.steps.iter().filter(|step| [LOSE, DELAY].contains(&&*step.fault)) {
        let mut again = FaultStep { at_ms, for_ms: REPEAT_MS, ..first.clone().without_conditions() };
        if again.fault == DELAY {
            again.args["delay_ms"] = REPEAT_LATENCY_MS.into();
        }
        if is_paced && schedule.duration_ms == at_ms {
            again.set_after(Condition::Ready);
        }
        schedule.duration_ms = again.end_ms();
        schedule.steps.push(again);
    }
}

/// The nodes of a role, and those of a role that it uses.
struct Use {
    servers: Vec<usize>,
    has_clients: bool,
    store: Vec<usize>,
}

/// A role uses those in its `after`. If that has none, a role with clients uses those without. If no role uses another
/// even then, all use the first.
fn uses(topology: &Topology, setting: Setting, leeway: Leeway<'_>) -> Vec<Use> {
    let is_there = |node: &usize| *node < setting.nodes - setting.joining && !leeway.jobs.contains(node);
    let nodes = |role: &Role| Vec::from_iter(role.nodes.iter().copied().filter(is_there));
    let roles = Vec::from_iter(topology.roles().iter().filter(|role| !nodes(role).is_empty()));
    let using = |role: &Role, store: &Role| Use {
        servers: nodes(role),
        has_clients: role.clients,
        store: nodes(store),
    };
    let mut uses = Vec::new();
    for role in &roles {
        let mut stores = Vec::from_iter(roles.iter().filter(|store| role.after.contains(&store.name)));
        if stores.is_empty() && role.clients {
            stores.extend(roles.iter().filter(|store| !store.clients));
        }
        uses.extend(stores.into_iter().map(|store| using(role, store)));
    }
    if uses.is_empty() {
        uses.extend(roles.iter().skip(1).map(|role| using(role, roles[0])));
    }
    uses
}

/// The nodes that use a store; only those with clients if there are any.
fn servers(uses: &[Use]) -> Vec<usize> {
    let has_clients = uses.iter().any(|it| it.has_clients);
    let servers = uses.iter().filter(|it| it.has_clients == has_clients).flat_map(|it| &it.servers);
    Vec::from_iter(BTreeSet::from_iter(servers.copied()))
}

/// The links between some servers and their stores, as arguments of a fault.
fn links(uses: &[Use], is_wanted: impl Fn(usize) -> bool) -> String {
    let mut links = BTreeSet::new();
    for Use { servers, store, .. } in uses {
        for &server in servers.iter().filter(|server| is_wanted(**server)) {
            links.extend(store.iter().map(|&node| (server.min(node), server.max(node))));
        }
    }
    let link = |(a, b)| format!("{}-{}", names::node(a), names::node(b));
    Vec::from_iter(links.into_iter().map(link)).join(", ")
}

/// The steps so far, and what further ones need.
struct Script<'a> {
    faults: &'a [Arc<dyn Fault>],
    setting: Setting,
    topology: &'a Topology,
    leeway: Leeway<'a>,
    rng: Rng,
    steps: Vec<FaultStep>,
}

impl Script<'_> {
    fn end_ms(&self) -> u64 {
        self.steps.iter().map(FaultStep::end_ms).max().unwrap_or(0)
    }

    /// Whether the system claims to survive this fault on the roles of these nodes, or else on any.
    fn is_survived(&self, name: &str, nodes: &[usize]) -> bool {
        let is_hit = |role: &&Role| nodes.is_empty() || nodes.iter().any(|node| role.nodes.contains(node));
        let is_claim = |claim: &Clause| {
            let mut roles = self.topology.roles().iter().filter(is_hit);
            claim.kind.name == name && roles.all(|role| covers(claim, role, self.topology))
        };
        self.leeway.survived.is_none_or(|claims| claims.iter().any(is_claim))
    }

    /// Adds a step, if it is possible. `nodes`: those that it stops or suspends.
    fn add(
        &mut self,
        name: &str,
        words: &str,
        nodes: &[usize],
        at_ms: u64,
        for_ms: u64,
    ) -> Option<&mut FaultStep> {
        let fault = self.faults.iter().find(|fault| fault.name() == name)?;
        if !self.is_survived(name, nodes) {
            return None;
        }
        let clause = Clause::untimed(crate::registry::find(name)?, Words::parse(words)).on_request();
        let asked = Asked { clause: &clause, fault: &**fault };
        let mut args = arguments(&asked, &mut self.rng, self.setting, self.topology).ok()?;
        Marks::edit(&mut args, |marks| marks.extra = Some(true));
        self.steps.push(FaultStep { at_ms, for_ms, fault: name.to_owned(), args, trigger: None });
        self.steps.last_mut()
    }

    /// Slows this server down, and then pauses it. If that is not possible, it pauses the `other` during a write.
    fn stall(&mut self, uses: &[Use], slow: Option<usize>, other: usize) {
        if let Some(slow) = slow {
            let words = format!("{LATENCY_MS}ms, {}", links(uses, |server| server == slow));
            if let Some(delay) = self.add(DELAY, &words, &[], 0, PAUSE_AFTER_MS + PAUSE_MS) {
                // Its own clients wait for their answers, so it would get only a few requests.
                Marks::edit(&mut delay.args, |marks| marks.crowded = vec![slow]);
                self.add(PAUSE, &names::node(slow), &[slow], PAUSE_AFTER_MS, PAUSE_MS);
                return;
            }
        }
        let gets_writes =
            self.leeway.is_paced && self.topology.role_of(other).is_some_and(|role| role.clients);
        if let Some(pause) = self.add(PAUSE, &names::node(other), &[other], self.end_ms(), PAUSE_MS)
            && gets_writes
        {
            pause.trigger = Some(Trigger::During { f: None, node: Some(names::node(other)) });
        }
    }

    /// Adds the restart of a server, and the failure of a store that follows it. Returns whether that is possible.
    fn restart(&mut self, uses: &[Use], at_ms: u64) -> bool {
        let Use { servers, store, .. } = self.rng.pick(uses);
        let node = *self.rng.pick(servers);
        let lag_ms = log_between(&mut self.rng, LAG_MS.0, LAG_MS.1);
        if !self.is_survived(kill::NAME, store) {
            return false;
        }
        let Some(restart) = self.add(kill::NAME, &names::node(node), &[node], at_ms, SERVER_DOWN_MS) else {
            return false;
        };
        // The server should have work to resume.
        restart.set_after(Condition::Writes);
        if let Some(failure) = self.add(kill::NAME, &names::list(store), store, at_ms, STORE_DOWN_MS) {
            let first_use = FirstUse { node, to: store.clone(), lag_ms };
            Marks::edit(&mut failure.args, |marks| marks.first_use = Some(first_use));
        }
        true
    }
}

#[cfg(test)]
mod tests;
