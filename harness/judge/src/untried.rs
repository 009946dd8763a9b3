//! The long faults that a run has lacked: a failover of each kind, and an outage of each role without clients.

use ordeal_core::internal::LONG_FAULT_MS;
use ordeal_core::{Condition, Effect, Event, Injection, Role, RunEvent, Timeline, Topology, names};

/// The ways to take a node away, each with the name of its fault.
const WAYS: [(Effect, &str); 3] =
    [(Effect::LinkCut, "partition"), (Effect::Suspended, "pause"), (Effect::Stopped, "kill")];
/// Unless a fault waits for a new primary, nobody asks for it before the healing.
const SEEN_WITHIN_NS: u64 = 1_000_000_000;

/// Each as a phrase, with the reason and what would test it. `events`: those of the harness.
pub(crate) fn long_faults(events: &[Event], nodes: usize) -> Vec<String> {
    let topology = Topology::of(events);
    let mut injections = Timeline::of(events).injections;
    injections.retain(|injection| injection.proved);
    let mut phrases = Vec::new();
    if nodes > 1 && !topology.has_fixed_primary() {
        phrases.extend(failovers(events, &injections));
    }
    phrases.extend(outages(&topology, &injections));
    phrases
}

fn failovers(events: &[Event], injections: &[Injection]) -> Option<String> {
    let mut primaries = Vec::new();
    let mut waited_ms = None;
    for event in events {
        match RunEvent::of(event) {
            Some(RunEvent::Primaries { nodes }) => primaries.push((event.time, nodes)),
            Some(RunEvent::Waited { condition: Condition::NewPrimary, for_ms, met: false }) => {
                waited_ms = waited_ms.max(Some(for_ms));
            }
            _ => {}
        }
    }
    let has_happened = |effect| injections.iter().any(|fault| replaced_a_primary(fault, effect, &primaries));
    let lacking = Vec::from_iter(WAYS.iter().filter(|(effect, _)| !has_happened(*effect)).map(|way| way.1));
    if primaries.is_empty() || lacking.is_empty() {
        return None;
    }
    let why = match waited_ms {
        Some(ms) => format!(
            "no other node took over within {} s; see the nodes' logs, and the target's `primary` probe",
            ms.div_ceil(1_000)
        ),
        None => {
            "none lasted until another node took over; the default faults and duration have that".to_owned()
        }
    };
    Some(format!("a failover by {} ({why})", lacking.join(" or ")))
}

/// Whether the fault had this effect on a primary, and lasted until another node had become one. `primaries`: each
/// change, with its time.
fn replaced_a_primary(fault: &Injection, effect: Effect, primaries: &[(u64, Vec<String>)]) -> bool {
    let (before, after) = primaries.split_at(primaries.partition_point(|(at_ns, _)| *at_ns <= fault.from_ns));
    let Some((_, old)) = before.last() else { return false };
    let mut meanwhile =
        after.iter().take_while(|(at_ns, _)| *at_ns <= fault.to_ns.saturating_add(SEEN_WITHIN_NS));
    old.iter().any(|node| fault.effects.may_affect(effect, node))
        && meanwhile.any(|(_, nodes)| nodes.iter().any(|node| !old.contains(node)))
}

fn outages(topology: &Topology, injections: &[Injection]) -> Option<String> {
    let is_long =
        |fault: &&Injection| fault.healing_ns.saturating_sub(fault.from_ns) >= LONG_FAULT_MS * 1_000_000;
    let was_away = |role: &Role| {
        let is_hit = |fault: &Injection, &node: &usize| {
            WAYS.iter().any(|(effect, _)| fault.effects.may_affect(*effect, &names::node(node)))
        };
        injections.iter().filter(is_long).any(|fault| role.nodes.iter().all(|node| is_hit(fault, node)))
    };
    let spared = topology.roles().iter().filter(|role| !role.clients && !was_away(role));
    let spared = Vec::from_iter(spared.map(|role| role.name.as_str()));
    if spared.is_empty() {
        return None;
    }
    Some(format!(
        "a long outage of {} (it needs a kill, partition or pause without times in `--faults` and `survives`, and no \
         short `--for`)",
        spared.join(" or ")
    ))
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FaultReport, HarnessEvent};
    use serde_json::json;

    use super::*;

    const S: u64 = 1_000_000_000;

    fn fault(kind: &str, node: usize, from_s: u64, to_s: u64) -> Vec<Event> {
        let fault = kind.to_owned();
        let installed = json!({ "nodes": [node] });
        let report = FaultReport { fault: fault.clone(), installed, proved: true, ..FaultReport::default() };
        vec![
            HarnessEvent::Inject { fault: fault.clone(), args: json!({}) }.at(from_s * S),
            HarnessEvent::Injected(report.clone()).at(from_s * S),
            HarnessEvent::Heal { fault }.at(to_s * S),
            HarnessEvent::Healed(report).at(to_s * S),
        ]
    }

    fn primary(node: &str, at_s: u64) -> Vec<Event> {
        vec![RunEvent::Primaries { nodes: vec![node.to_owned()] }.at(at_s * S)]
    }

    #[test]
    fn a_failover_counts_if_the_fault_hit_the_primary_and_lasted() {
        let events = [
            primary("n1", 0),
            fault("pause", 0, 1, 5),
            primary("n2", 4),
            fault("kill", 1, 6, 7),
            fault("kill", 2, 10, 12),
            primary("n1", 11),
        ];
        let mut events = events.concat();
        assert!(long_faults(&events, 3)[0].starts_with("a failover by partition or kill (none lasted"));
        events.push(
            RunEvent::Waited { condition: Condition::NewPrimary, for_ms: 45_000, met: false }.at(60 * S),
        );
        assert!(long_faults(&events, 3)[0].contains("within 45 s"));
        assert!(long_faults(&events, 1).is_empty() && long_faults(&fault("kill", 0, 1, 2), 3).is_empty());
    }

    #[test]
    fn an_outage_counts_if_it_is_long() {
        let mut broker = Role::new("broker", [1]);
        broker.clients = false;
        let topology = vec![RunEvent::Topology(Topology::new(vec![Role::new("worker", [0]), broker])).at(0)];
        let lacking = |fault: Vec<Event>| long_faults(&[topology.clone(), fault].concat(), 2);
        assert!(lacking(fault("kill", 1, 1, 16)).is_empty());
        for other in [fault("kill", 1, 1, 5), fault("kill", 0, 1, 16)] {
            assert!(lacking(other)[0].starts_with("a long outage of broker ("));
        }
    }
}
