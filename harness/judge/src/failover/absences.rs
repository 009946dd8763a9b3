//! The periods in which a fault has taken exactly one node from a system that was whole, and that can do without it.

use std::collections::BTreeSet;

use ordeal_core::{Condition, Effect, Event, HarnessEvent, Injection, RunEvent, Timeline, Topology, names};

/// A node was away, and no other fault was active.
pub(super) struct Absence<'a> {
    pub(super) fault: &'a Injection,
    pub(super) node: &'a str,
    /// When the fault before it was healed.
    pub(super) calm_ns: u64,
    pub(super) to_ns: u64,
    /// The other nodes that faults have restarted and that were not seen to be ready since, each with its last start.
    pub(super) restarted: Vec<(String, u64)>,
}

/// `events`: those of the harness.
pub(super) fn all<'a>(timeline: &'a Timeline, events: &[Event]) -> Vec<Absence<'a>> {
    let topology = Topology::of(events);
    let down = Vec::from_iter(timeline.outages().into_iter().filter(|outage| outage.down));
    let mut starts = Vec::new();
    // Each wait for all nodes, with whether they became ready.
    let mut waits = Vec::new();
    for event in events {
        if let Some(HarnessEvent::NodeStarted { node, .. }) = HarnessEvent::of(event) {
            starts.push((node, event.time));
        } else if let Some(RunEvent::NodesReady {}) = RunEvent::of(event) {
            waits.push((event.time, true));
        } else if let Some(RunEvent::Waited { condition: Condition::Ready, met: false, .. }) =
            RunEvent::of(event)
        {
            waits.push((event.time, false));
        }
    }
    let first_fault_ns = timeline.injections.first().map_or(0, |fault| fault.from_ns);
    let absence = |(position, fault): (usize, &'a Injection)| {
        let earlier_starts = || starts.iter().filter(|(_, ns)| *ns < fault.from_ns);
        let members = BTreeSet::from_iter(earlier_starts().map(|(node, _)| node.as_str()));
        let node = lost_node(fault, &members).filter(|node| is_spare(node, &members, &topology))?;
        let earlier = &timeline.injections[..position];
        let calm_ns = earlier.iter().map(|it| it.to_ns).max().unwrap_or(0);
        // A node with damaged files may refuse to work.
        if calm_ns > fault.from_ns || earlier.iter().any(|it| it.effects.has(Effect::DataDamaged)) {
            return None;
        }
        let others_down = down.iter().filter(|it| it.node != node && it.to_ns > fault.from_ns);
        let next_fault_ns = timeline.injections.get(position + 1).map(|it| it.from_ns);
        let to_ns = others_down.map(|it| it.from_ns).chain(next_fault_ns).fold(fault.healing_ns, u64::min);
        let last_wait = waits.iter().copied().rfind(|(ns, _)| *ns < fault.from_ns);
        let (seen_ready_ns, true) = last_wait.unwrap_or((first_fault_ns, true)) else { return None };
        let restarted =
            earlier_starts().filter(|(other, ns)| other != node && *ns > seen_ready_ns).cloned().collect();
        (fault.in_force_ns < to_ns).then_some(Absence { fault, node, calm_ns, to_ns, restarted })
    };
    timeline.injections.iter().enumerate().filter_map(absence).collect()
}

/// The only node that the fault stops, suspends, or cuts off from all other members.
fn lost_node<'a>(fault: &'a Injection, members: &BTreeSet<&str>) -> Option<&'a str> {
    let effects = &fault.effects;
    if !fault.proved || effects.has_any(&[Effect::Restarted, Effect::Leaves, Effect::VersionChanged]) {
        return None;
    }
    let cut = BTreeSet::from_iter(effects.links(Effect::LinkCut));
    let is_isolated = |node: &&str| {
        let is_cut_off = |other: &&str| cut.contains(&(*node, *other)) && cut.contains(&(*other, *node));
        members.iter().filter(|other| *other != node).all(is_cut_off)
            && cut.iter().all(|(from, to)| from == node || to == node)
    };
    let isolated = cut.iter().map(|(from, _)| *from).filter(is_isolated);
    let lost = effects.nodes(Effect::Stopped).chain(effects.nodes(Effect::Suspended)).chain(isolated);
    let lost = BTreeSet::from_iter(lost);
    if lost.len() == 1 { lost.first().copied() } else { None }
}

/// Whether its role can work without this node. Without roles, all members are one quorum.
fn is_spare(node: &str, members: &BTreeSet<&str>, topology: &Topology) -> bool {
    let role = |node: &str| topology.role_of(names::index(node)?);
    let peers = members.iter().filter(|member| role(member) == role(node)).count();
    members.contains(node) && peers >= if role(node).is_none_or(|role| role.quorum) { 3 } else { 2 }
}
