//! Which faults are worth trying in a stack, and at which kinds of request.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::internal::suite::{CallFault, Point};
use ordeal_core::{Topology, names};

use crate::observation::request::Work;
use crate::observation::service_call::ServiceCall;

const PARTITION: &str = "partition";
pub(crate) const LOSE_RESPONSE: &str = "lose-response";

/// At which requests a fault strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timing {
    /// During writes: what is done if a part of a write fails?
    Writes,
    /// During reads: is the fallback right?
    Reads,
    /// During concurrent writes, for long: do they exclude each other after a lock has expired?
    Contention,
    /// In the middle of a write: is it done whole or not at all?
    Inside,
    /// In the middle of the work that a write has begun, and for which the suite waits: is it done once?
    InWork,
    /// After writes: was everything stored?
    After,
    /// Between a write with an idempotency key and its retry: is the key remembered?
    Retry,
}

/// The timings of a fault, each with its share of the time.
pub(crate) type Shares = &'static [(Timing, u64)];

/// What a fault does to the requests that meet it, which decides when it is worth trying.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Impact {
    /// Errors come at once, so that many requests can meet the fault in a short time.
    FailsFast,
    /// Each request waits for a timeout.
    Hangs,
    /// The same, but another fault is much like this one.
    HangsToo,
    Restarts,
    /// Nothing waits for the service, so its faults mostly delay work.
    InBackground,
    Slight,
    /// Not known, because the user has named the fault.
    Named,
}

impl Impact {
    fn shares(self) -> Shares {
        use Timing::{After, Contention, InWork, Inside, Reads, Retry, Writes};
        match self {
            Impact::FailsFast => &[(Writes, 4), (Reads, 3)],
            Impact::Hangs => &[(Writes, 2), (Reads, 1)],
            Impact::HangsToo => &[(Writes, 1), (Reads, 1)],
            Impact::Restarts => &[(After, 6), (Retry, 3), (Inside, 1)],
            Impact::InBackground => &[(Writes, 1), (After, 1)],
            Impact::Slight => &[(Writes, 1)],
            Impact::Named => {
                &[(Writes, 4), (Reads, 3), (After, 3), (Contention, 3), (Retry, 2), (Inside, 2), (InWork, 2)]
            }
        }
    }

    /// Whether a request that meets such a fault waits for a timeout.
    pub(crate) fn hangs(self) -> bool {
        matches!(self, Impact::Hangs | Impact::HangsToo)
    }
}

/// A fault to try.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    /// In the syntax of `--faults`, unless it is a step of the plan.
    pub(crate) text: String,
    pub(crate) impact: Impact,
    pub(crate) shares: Shares,
    /// How many like it divide those shares among them: one for each replica.
    pub(crate) alike: u64,
    /// Its node, or the server of its link with the replicas of that; none if that is not known.
    pub(crate) nodes: Vec<usize>,
    /// For a link: its client with the replicas of that.
    pub(crate) clients: Vec<usize>,
    /// Whether it restarts a node that others call, and that calls nobody.
    pub(crate) restarts_store: bool,
}

impl Candidate {
    pub(crate) fn new(text: String, impact: Impact) -> Self {
        Candidate {
            text,
            impact,
            shares: impact.shares(),
            alike: 1,
            nodes: Vec::new(),
            clients: Vec::new(),
            restarts_store: false,
        }
    }
}

/// The nodes of a stack, and how they use each other.
#[derive(Clone, Debug, Default)]
pub struct Services {
    pub topology: Topology,
    /// The nodes that are no jobs, each with its published ports.
    pub nodes: Vec<(usize, Vec<u16>)>,
    /// Who was seen to connect to whom.
    pub connections: BTreeSet<(usize, usize)>,
    /// The kinds of fault that stop a node, and those that act on links.
    pub stopping: Vec<String>,
    pub of_links: Vec<String>,
    /// The node in which the suite runs. Only its links can fail.
    pub home: Option<usize>,
    /// What the nodes did while no suite ran.
    pub idle: Vec<Work>,
    pub idle_calls: Vec<ServiceCall>,
    /// The service of each node, as calls name it.
    pub names: Vec<String>,
}

impl Services {
    /// The faults of these kinds. `ports`: those that the suite uses.
    pub(crate) fn faults(&self, kinds: &[String], ports: &BTreeSet<u16>) -> Vec<Candidate> {
        let links = self.links();
        let mut faults = Vec::new();
        for kind in kinds {
            if self.of_links.contains(kind) {
                faults.extend(self.on_links(kind, &links));
                continue;
            }
            for (node, published) in self.nodes.iter().filter(|(node, _)| Some(*node) != self.home) {
                let serves = |port: &&u16| ports.contains(port);
                let is_shared =
                    |port| self.nodes.iter().any(|(other, its)| other != node && its.contains(port));
                // Without it, a request would not enter the stack at all.
                let is_entrance = published.iter().filter(serves).any(|port| !is_shared(port));
                let is_used = links.iter().any(|(_, server)| server == node)
                    || published.iter().any(|port| serves(&port));
                let impacts: &[Impact] = match (self.stopping.contains(kind), is_used) {
                    (true, false) => &[Impact::InBackground],
                    (true, true) if is_entrance && !self.has_client(*node, &links) => &[Impact::Restarts],
                    // Its links fail in the same way, without the time for a restart.
                    (true, true)
                        if kinds.iter().any(|kind| kind == PARTITION) && self.has_client(*node, &links) =>
                    {
                        &[Impact::Slight, Impact::Restarts]
                    }
                    (true, true) => &[Impact::FailsFast, Impact::Restarts],
                    (false, false) => &[Impact::Slight],
                    // That only delays a request.
                    (false, true) if is_entrance && !self.has_client(*node, &links) => &[Impact::Slight],
                    (false, true) => &[Impact::Hangs],
                };
                let (service, alike) = self.service(*node);
                let text = format!("{kind}({})", if alike == 1 { service } else { self.replica(*node) });
                let is_store =
                    self.has_client(*node, &links) && links.iter().all(|(client, _)| client != node);
                faults.extend(impacts.iter().map(|it| Candidate {
                    alike,
                    nodes: vec![*node],
                    restarts_store: is_store && *it == Impact::Restarts,
                    ..Candidate::new(text.clone(), *it)
                }));
            }
        }
        faults
    }

    /// The ways in which these kinds of fault can do this to a call, in the syntax of `--faults`.
    pub(crate) fn at_call(&self, kinds: &[String], point: &Point, fault: CallFault) -> Vec<String> {
        let caller = self.names.iter().position(|name| *name == point.caller);
        let callee = self.names.iter().rposition(|name| *name == point.callee);
        let Some((caller, callee)) = caller.zip(callee) else { return Vec::new() };
        // The first is how it is done. The others can have that effect.
        let causes: &[&str] = match fault {
            CallFault::KillCaller => {
                let stopping =
                    kinds.iter().filter(|kind| self.stopping.contains(kind) && self.home != Some(caller));
                return stopping.map(|kind| format!("{kind}({})", names::node(caller))).collect();
            }
            CallFault::Fail => &["end-connections", PARTITION],
            CallFault::LoseResponse => &[LOSE_RESPONSE, PARTITION],
            CallFault::Hold | CallFault::Silence => &["hold-connection", PARTITION, "pause"],
        };
        let is_asked = kinds.iter().any(|kind| causes.contains(&&**kind));
        Vec::from_iter(
            is_asked.then(|| format!("{}({}>{})", causes[0], names::node(caller), names::node(callee))),
        )
    }

    /// The name of a node's service, and the number of its replicas.
    fn service(&self, node: usize) -> (String, u64) {
        let role = self.topology.role_of(node);
        role.map_or_else(|| (names::node(node), 1), |role| (role.name.clone(), role.nodes.len() as u64))
    }

    fn replica(&self, node: usize) -> String {
        self.topology.alias(node).unwrap_or_else(|| names::node(node))
    }

    fn has_client(&self, node: usize, links: &BTreeSet<(usize, usize)>) -> bool {
        links.iter().any(|(_, server)| *server == node)
    }

    fn on_links(&self, kind: &str, links: &BTreeSet<(usize, usize)>) -> Vec<Candidate> {
        let mut distinct = BTreeMap::new();
        for &(client, server) in links.iter().filter(|&&(a, b)| a < b || !links.contains(&(b, a))) {
            let mut faults = Vec::new();
            let [clients, nodes] = [client, server].map(|node| {
                self.topology.role_of(node).map_or_else(|| vec![node], |role| role.nodes.clone())
            });
            let is_waited_for = self.has_client(client, links)
                || self.nodes.iter().any(|(node, ports)| *node == client && !ports.is_empty());
            // The link of all replicas fails, because any of them may get the request.
            let (client, server) = match (self.service(client).0, self.service(server).0) {
                (one, other) if one == other => (names::node(client), names::node(server)),
                services => services,
            };
            let both_ways = format!("{kind}({client}-{server})");
            match kind {
                _ if !is_waited_for => faults.push((both_ways, Impact::Slight)),
                PARTITION => faults.extend([
                    (format!("{kind}({client}-{server}, reject)"), Impact::FailsFast),
                    // A pause of the server is much the same.
                    (both_ways, Impact::HangsToo),
                ]),
                _ => faults.push((both_ways, Impact::Hangs)),
            }
            for (text, impact) in faults {
                distinct.insert(
                    text.clone(),
                    Candidate {
                        nodes: nodes.clone(),
                        clients: clients.clone(),
                        ..Candidate::new(text, impact)
                    },
                );
            }
        }
        distinct.into_values().collect()
    }

    /// Pairs of client and server, by their traffic and their dependencies.
    pub(crate) fn links(&self) -> BTreeSet<(usize, usize)> {
        let mut links = self.connections.clone();
        for role in self.topology.roles() {
            let servers =
                role.after.iter().filter_map(|name| self.topology.role(name)).flat_map(|it| &it.nodes);
            links.extend(servers.flat_map(|server| role.nodes.iter().map(|client| (*client, *server))));
        }
        let runs = |node: &usize| self.nodes.iter().any(|(other, _)| other == node);
        links.retain(|(client, server)| runs(client) && runs(server));
        links
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Role;

    use super::*;

    /// `api` declares that it needs the job and `db`; only the traffic shows that it uses `cache`.
    fn services() -> Services {
        let mut roles = Vec::from_iter(
            (0..).zip(["api", "db", "cache", "worker", "job"]).map(|(node, name)| Role::new(name, [node])),
        );
        roles[0].after = vec!["db".to_owned(), "job".to_owned()];
        Services {
            topology: Topology::new(roles),
            nodes: vec![(0, vec![80]), (1, vec![5432]), (2, vec![]), (3, vec![])],
            connections: [(0, 2), (3, 1), (4, 1)].into(),
            stopping: vec!["kill".to_owned()],
            of_links: vec!["partition".to_owned()],
            ..Services::default()
        }
    }

    #[test]
    fn links_come_from_dependencies_and_traffic_and_jobs_are_left_alone() {
        let faults = services().faults(&["partition".to_owned()], &[80].into());
        let cuts = faults.iter().map(|fault| &*fault.text).filter(|text| !text.contains([',', '>']));
        assert_eq!(
            Vec::from_iter(cuts),
            ["partition(api-cache)", "partition(api-db)", "partition(worker-db)"]
        );
    }

    #[test]
    fn replicas_lose_a_link_together_and_are_killed_alone() {
        let services = Services {
            topology: Topology::new(vec![Role::new("api", [0, 1]), Role::new("db", [2])]),
            nodes: vec![(0, vec![80]), (1, vec![80]), (2, vec![])],
            connections: [(0, 2), (1, 2)].into(),
            ..services()
        };
        let faults = services.faults(&["kill".to_owned(), "partition".to_owned()], &[80].into());
        let quick = faults.iter().filter(|it| it.impact == Impact::FailsFast).map(|it| (&*it.text, it.alike));
        let expected = [("kill(api-1)", 2), ("kill(api-2)", 2), ("partition(api-db, reject)", 1)];
        assert_eq!(Vec::from_iter(quick), expected);
    }

    #[test]
    fn the_entrance_is_only_restarted_between_requests() {
        let faults = services().faults(&["kill".to_owned()], &[80].into());
        let of = |text: &str| {
            Vec::from_iter(faults.iter().filter(|fault| fault.text == text).map(|fault| fault.impact))
        };
        assert_eq!(of("kill(api)"), [Impact::Restarts]);
        assert_eq!(of("kill(db)"), [Impact::FailsFast, Impact::Restarts]);
        assert_eq!(of("kill(worker)"), [Impact::InBackground]);
        assert!(of("kill(job)").is_empty());
    }
}
