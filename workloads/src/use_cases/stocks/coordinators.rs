//! Which of the nodes that serve clients are coordinators, and so answer nothing but `lookup`.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{Event, EventKind, HttpStatus, Plan, Promise, Role, Topology, names};

use super::op::COORDINATORS;
use crate::promises::{promised, stated};

pub(super) const PROMISE: Promise = Promise {
    name: COORDINATORS,
    about: "the client-facing nodes that only look up leases: a list (`n1,n4`), or a number N for the first N",
    default: "0",
    check: |text| match parse(text) {
        Some(_) => Ok(()),
        None => Err(format!("expected a number, or nodes such as `n1,n4`, not `{text}`")),
    },
};

fn parse(text: &str) -> Option<BTreeSet<usize>> {
    match text.parse::<u8>() {
        Ok(count) => Some((0..count.into()).collect()),
        Err(_) => text.split(',').map(|name| names::index(name.trim())).collect(),
    }
}

/// The positions of the coordinators that a plan states.
pub(super) fn declared(plan: &Plan) -> BTreeSet<usize> {
    plan.promise.get(COORDINATORS).and_then(|text| parse(text)).unwrap_or_else(|| {
        let count = stated(plan, &PROMISE);
        (0..plan.nodes).take(count.unwrap_or(0) as usize).collect()
    })
}

/// The coordinators as the target of a fault: the nodes that the promise names, or else the role, if there is one.
pub(super) fn fault_target(plan: &Plan, topology: &Topology) -> Option<String> {
    let serving = topology.serving(plan.all_nodes());
    let positions = parse(promised(plan, &PROMISE)).unwrap_or_default();
    let nodes = Vec::from_iter(positions.into_iter().filter_map(|position| serving.get(position).copied()));
    if nodes.is_empty() {
        topology.role("coordinator").map(|role| role.name.clone())
    } else {
        Some(names::list(&nodes))
    }
}

/// The value of the promise, if the roles say something else than the plan.
pub(super) fn of_roles(plan: &Plan, topology: &Topology) -> Option<String> {
    // An option of this name may only be the size of a role without clients, such as `etcd`.
    let is_counted =
        |role: &&Role| !role.clients && plan.options.get(COORDINATORS) == Some(&role.nodes.len().to_string());
    let counted =
        topology.roles().iter().find(is_counted).filter(|_| !plan.promise.contains_key(COORDINATORS));
    let role = topology.role("coordinator").or(topology.role(COORDINATORS)).or(counted)?;
    let serving = topology.serving(plan.all_nodes());
    let places: BTreeSet<usize> =
        (0..serving.len()).filter(|&at| role.nodes.contains(&serving[at])).collect();
    if places == declared(plan) {
        return None;
    }
    let nodes: Vec<String> = places.into_iter().map(names::node).collect();
    Some(if nodes.is_empty() { PROMISE.default.to_owned() } else { nodes.join(",") })
}

/// Finds the nodes that say themselves that they are no price nodes: they refuse local reads with status 421, and
/// serve nothing but `lookup`.
#[derive(Default)]
pub(super) struct Undeclared {
    is_coordinator: BTreeMap<String, bool>,
}

impl Undeclared {
    pub(super) fn observe(&mut self, event: &Event) {
        let Some(node) = event.node.as_deref() else { return };
        let status = event.error_kind().status();
        if event.kind == EventKind::Ok && event.f != "lookup" {
            self.is_coordinator.insert(node.to_owned(), false);
        } else if event.f == "read-local" && status == Some(HttpStatus(421)) {
            self.is_coordinator.entry(node.to_owned()).or_insert(true);
        }
    }

    pub(super) fn nodes(&self) -> Vec<String> {
        self.is_coordinator.iter().filter(|(_, is)| **is).map(|(node, _)| node.clone()).collect()
    }

    pub(super) fn in_events(events: &[Event]) -> Vec<String> {
        let mut found = Undeclared::default();
        events.iter().for_each(|event| found.observe(event));
        found.nodes()
    }
}
