//! Lists the faults that are worth trying in a stack: on its nodes, on its links, and at a call.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::names;
use ordeal_core::suite::{CallFault, Point};

use super::candidates::{Candidate, Impact};
use super::fault_spec::{FaultSpec, FaultTarget};
use crate::baseline::Baseline;
use crate::observation::services::{Links, Services};

const PARTITION: &str = "partition";
pub(crate) const LOSE_RESPONSE: &str = "lose-response";

/// The part that a node has in serving the suite's requests.
#[derive(Clone, Copy)]
enum Position {
    /// Other nodes call it.
    Server,
    /// Only the suite calls it, and without it a request would not enter the stack at all.
    OnlyEntrance,
    /// Only the suite calls it, at ports that other nodes publish too.
    SharedEntrance,
    /// Nobody calls it.
    Worker,
}

/// The faults of these kinds on whole nodes and links.
pub(crate) fn service_faults(
    services: &Services,
    kinds: &[String],
    baseline: &Baseline,
) -> Vec<(FaultSpec, Candidate)> {
    let ports = BTreeSet::from_iter(baseline.sites.iter().map(|site| site.request.port));
    let links = services.links();
    let has_partitions = kinds.iter().any(|kind| kind == PARTITION);
    let mut faults = Vec::new();
    for kind in kinds {
        if services.link_kinds.contains(kind) {
            faults.extend(link_faults(services, &links, kind));
            continue;
        }
        let nodes = services.nodes.iter().map(|(node, _)| *node);
        for node in nodes.filter(|node| Some(*node) != services.home) {
            let position = position(services, &links, &ports, node);
            let impacts = if services.stopping_kinds.contains(kind) {
                impacts_of_stop(position, has_partitions)
            } else {
                impacts_of_slowdown(position)
            };
            let spec = FaultSpec::new(kind, FaultTarget::Node(services.replica_name(node)));
            let is_called_by_suite = baseline.turns.keys().any(|(_, server)| *server == node);
            let is_store = (links.is_server(node) || is_called_by_suite) && !links.is_client(node);
            for &impact in impacts {
                let candidate = Candidate {
                    replicas: services.replicas(node).len() as u64,
                    nodes: vec![node],
                    restarts_store: is_store && matches!(impact, Impact::Restarts | Impact::InBackground),
                    ..Candidate::new(spec.to_string(), impact)
                };
                faults.push((spec.clone(), candidate));
            }
        }
    }
    faults
}

fn position(services: &Services, links: &Links, ports: &BTreeSet<u16>, node: usize) -> Position {
    let is_own = |port: &u16| services.publishers(*port).any(|publisher| publisher == node);
    let is_exclusive = |port: &u16| services.publishers(*port).all(|publisher| publisher == node);
    let own_ports = Vec::from_iter(ports.iter().copied().filter(is_own));
    if links.is_server(node) {
        Position::Server
    } else if own_ports.is_empty() {
        Position::Worker
    } else if own_ports.iter().any(is_exclusive) {
        Position::OnlyEntrance
    } else {
        Position::SharedEntrance
    }
}

/// What a fault does that stops a node.
fn impacts_of_stop(position: Position, has_partitions: bool) -> &'static [Impact] {
    match position {
        Position::Worker => &[Impact::InBackground],
        Position::OnlyEntrance => &[Impact::Restarts],
        // Its links fail in the same way, without the time for a restart.
        Position::Server if has_partitions => &[Impact::Slight, Impact::Restarts],
        Position::Server | Position::SharedEntrance => &[Impact::FailsFast, Impact::Restarts],
    }
}

/// What any other fault of a node does, such as a pause.
fn impacts_of_slowdown(position: Position) -> &'static [Impact] {
    match position {
        // That only delays a job or a request.
        Position::Worker | Position::OnlyEntrance => &[Impact::Slight],
        Position::Server | Position::SharedEntrance => &[Impact::Hangs],
    }
}

/// The faults of this kind on each pair of services, in the order of their names.
fn link_faults(services: &Services, links: &Links, kind: &str) -> Vec<(FaultSpec, Candidate)> {
    let mut by_name = BTreeMap::new();
    // Two nodes that call each other have only one link.
    for (client, server) in links.iter().filter(|&(a, b)| a < b || !links.contains(b, a)) {
        let (client_name, server_name) = link_ends(services, client, server);
        let link = FaultTarget::Link { client: client_name.clone(), server: server_name.clone() };
        let is_waited_for = links.is_server(client) || services.publishes_ports(client);
        let targets = if !is_waited_for {
            vec![(link, Impact::Slight)]
        } else if kind == PARTITION {
            let rejecting = FaultTarget::RejectingLink { client: client_name, server: server_name };
            // A pause of the server is much like a link that drops its traffic.
            vec![(rejecting, Impact::FailsFast), (link, Impact::HangsLikeAnother)]
        } else {
            vec![(link, Impact::Hangs)]
        };
        for (target, impact) in targets {
            let spec = FaultSpec::new(kind, target);
            let candidate = Candidate {
                nodes: services.replicas(server),
                clients: services.replicas(client),
                ..Candidate::new(spec.to_string(), impact)
            };
            by_name.insert(candidate.name.clone(), (spec, candidate));
        }
    }
    by_name.into_values().collect()
}

/// Names the ends of a link. The link of all replicas fails, because any of them may get the request.
fn link_ends(services: &Services, client: usize, server: usize) -> (String, String) {
    let client_name = services.service_name(client);
    let server_name = services.service_name(server);
    if client_name == server_name {
        (names::node(client), names::node(server))
    } else {
        (client_name, server_name)
    }
}

/// The ways in which a run with these kinds of fault may do this to a call.
pub(crate) fn faults_at_call(
    services: &Services,
    kinds: &[String],
    point: &Point,
    fault: CallFault,
) -> Vec<FaultSpec> {
    let caller = services.names.iter().position(|name| *name == point.caller);
    let callee = services.names.iter().rposition(|name| *name == point.callee);
    let Some((caller, callee)) = caller.zip(callee) else { return Vec::new() };
    // One kind injects the fault. The user may also have asked for others that can have the same effect.
    let (injected_by, also_caused_by): (&str, &[&str]) = match fault {
        CallFault::KillCaller => return kills_of_caller(services, kinds, caller),
        CallFault::Fail => ("end-connections", &[PARTITION]),
        CallFault::LoseResponse => (LOSE_RESPONSE, &[PARTITION]),
        CallFault::Hold | CallFault::Silence => ("hold-connection", &[PARTITION, "pause"]),
    };
    if !kinds.iter().any(|kind| kind == injected_by || also_caused_by.contains(&kind.as_str())) {
        return Vec::new();
    }
    let target = FaultTarget::Connections { caller: names::node(caller), callee: names::node(callee) };
    vec![FaultSpec::new(injected_by, target)]
}

fn kills_of_caller(services: &Services, kinds: &[String], caller: usize) -> Vec<FaultSpec> {
    if services.home == Some(caller) {
        return Vec::new();
    }
    let stopping = kinds.iter().filter(|kind| services.stopping_kinds.contains(kind));
    stopping.map(|kind| FaultSpec::new(kind, FaultTarget::Node(names::node(caller)))).collect()
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Role, Topology};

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
            stopping_kinds: vec!["kill".to_owned()],
            link_kinds: vec!["partition".to_owned()],
            ..Services::default()
        }
    }

    fn candidates(services: &Services, kinds: &[&str]) -> Vec<Candidate> {
        let kinds = Vec::from_iter(kinds.iter().map(|kind| (*kind).to_owned()));
        let suite = crate::testing::ran("PUT /a 200");
        service_faults(services, &kinds, &Baseline::of(&suite, &suite))
            .into_iter()
            .map(|(_, candidate)| candidate)
            .collect()
    }

    #[test]
    fn links_come_from_dependencies_and_traffic_and_jobs_are_left_alone() {
        let faults = candidates(&services(), &["partition"]);
        let cuts = faults.iter().map(|fault| &*fault.name).filter(|name| !name.contains([',', '>']));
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
        let faults = candidates(&services, &["kill", "partition"]);
        let quick =
            faults.iter().filter(|it| it.impact == Impact::FailsFast).map(|it| (&*it.name, it.replicas));
        let expected = [("kill(api-1)", 2), ("kill(api-2)", 2), ("partition(api-db, reject)", 1)];
        assert_eq!(Vec::from_iter(quick), expected);
    }

    #[test]
    fn an_untried_partition_says_how_it_differs_from_the_other_one_of_its_link() {
        let faults = candidates(&services(), &["partition"]);
        let names = faults.iter().map(Candidate::name_if_untried).filter(|name| name.contains("-db"));
        let expected = [
            "partition(api-db) with dropped instead of rejected packets",
            "partition(api-db, reject)",
            "partition(worker-db)",
        ];
        assert_eq!(Vec::from_iter(names), expected);
    }

    #[test]
    fn the_entrance_is_only_restarted_between_requests() {
        let faults = candidates(&services(), &["kill"]);
        let of = |name: &str| {
            Vec::from_iter(faults.iter().filter(|fault| fault.name == name).map(|fault| fault.impact))
        };
        assert_eq!(of("kill(api)"), [Impact::Restarts]);
        assert_eq!(of("kill(db)"), [Impact::FailsFast, Impact::Restarts]);
        assert_eq!(of("kill(worker)"), [Impact::InBackground]);
        assert!(of("kill(job)").is_empty());
    }
}
