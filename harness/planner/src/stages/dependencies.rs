//! Which nodes of a system are servers, and which stores they use.

use std::collections::BTreeSet;

use ordeal_core::{Rng, Role};
use ordeal_nemesis::Argument::{LatencyMs, Links, Percent};

use super::script::Script;
use super::stage::{Facts, LeftOut};

/// Low enough for a request with several calls to reach its last one.
const LOST_PERCENT: u8 = 15;

/// The nodes of a role, and those of a role that it uses.
pub(super) struct Dependency {
    pub(super) servers: Vec<usize>,
    has_clients: bool,
    pub(super) store: Vec<usize>,
}

pub(super) struct Dependencies {
    pub(super) all: Vec<Dependency>,
    /// One of the servers.
    pub(super) first: usize,
    /// Another one, if there is one. Its calls become slow, and the others can take over what it holds.
    pub(super) slow: Option<usize>,
}

impl Dependencies {
    /// The servers are the nodes that use a store; only those with clients if there are any.
    pub(super) fn of(facts: &Facts<'_>) -> Result<Self, LeftOut> {
        let mut all = between_roles(facts);
        if all.is_empty() && facts.has_layers {
            all = between_all(&facts.lasting_nodes());
        }
        let has_clients = all.iter().any(|it| it.has_clients);
        let servers = all.iter().filter(|it| it.has_clients == has_clients).flat_map(|it| &it.servers);
        let mut servers = Vec::from_iter(BTreeSet::from_iter(servers.copied()));
        Rng::fork(facts.setting.seed, "servers").shuffle(&mut servers);
        let first = *servers.first().ok_or(LeftOut::Unsuited)?;
        Ok(Dependencies { all, first, slow: servers.get(1).copied() })
    }

    /// The nodes of each store that no client uses.
    pub(super) fn stores_without_clients(self, facts: &Facts<'_>) -> BTreeSet<Vec<usize>> {
        let serving = facts.topology.serving(facts.initial_members());
        let stores = self.all.into_iter().map(|it| it.store);
        stores.filter(|store| store.iter().all(|node| !serving.contains(node))).collect()
    }

    /// The links between the stores and all servers but the slow one.
    fn usual_links(&self) -> Vec<(usize, usize)> {
        self.links(|server| Some(server) != self.slow)
    }

    /// Adds a step in which those links lose responses.
    pub(super) fn lose_responses(&self, script: &mut Script<'_>, at_ms: u64, for_ms: u64) {
        script.add(&["lose-response"], &[Links(&self.usual_links()), Percent(LOST_PERCENT)], at_ms, for_ms);
    }

    /// Begins the stage with a delay between the slow server and its stores. Returns that server if this is possible.
    pub(super) fn slow_down(&self, script: &mut Script<'_>, latency_ms: u64, for_ms: u64) -> Option<usize> {
        let slow = self.slow?;
        let links = self.links(|server| server == slow);
        let delay = script.add(&["delay"], &[LatencyMs(latency_ms), Links(&links)], 0, for_ms)?;
        // Its own clients wait for their answers, so it would get only a few requests.
        delay.marks.crowded = vec![slow];
        Some(slow)
    }

    /// The links between some servers and their stores.
    pub(super) fn links(&self, is_wanted: impl Fn(usize) -> bool) -> Vec<(usize, usize)> {
        let mut links = BTreeSet::new();
        for Dependency { servers, store, .. } in &self.all {
            for &server in servers.iter().filter(|server| is_wanted(**server)) {
                links.extend(store.iter().map(|&node| (server.min(node), server.max(node))));
            }
        }
        links.into_iter().collect()
    }
}

/// Any node may use any other.
fn between_all(nodes: &[usize]) -> Vec<Dependency> {
    let using_others = |&node: &usize| Dependency {
        servers: vec![node],
        has_clients: true,
        store: nodes.iter().copied().filter(|other| *other != node).collect(),
    };
    nodes.iter().map(using_others).filter(|it| !it.store.is_empty()).collect()
}

/// A role uses those in its `after`. If that has none, a role with clients uses those without. If no role uses another
/// even then, all use the first.
fn between_roles(facts: &Facts<'_>) -> Vec<Dependency> {
    let is_there = |node: &usize| *node < facts.initial_members() && !facts.jobs.contains(node);
    let nodes = |role: &Role| Vec::from_iter(role.nodes.iter().copied().filter(is_there));
    let roles = Vec::from_iter(facts.topology.roles().iter().filter(|role| !nodes(role).is_empty()));
    let using = |role: &Role, store: &Role| Dependency {
        servers: nodes(role),
        has_clients: role.clients,
        store: nodes(store),
    };
    let mut all = Vec::new();
    for role in &roles {
        let mut stores = Vec::from_iter(roles.iter().filter(|store| role.after.contains(&store.name)));
        if stores.is_empty() && role.clients {
            stores.extend(roles.iter().filter(|store| !store.clients));
        }
        all.extend(stores.into_iter().map(|store| using(role, store)));
    }
    if all.is_empty() {
        all.extend(roles.iter().skip(1).map(|role| using(role, roles[0])));
    }
    all
}
