//! The long faults that a run has lacked: its missing stages, and the failovers that did not come about.

use std::collections::BTreeMap;

use ordeal_core::{
    Condition, Effect, Event, FAILOVER_STAGE, Injection, LONG_FAULT_MS, Role, RunEvent, Timeline, Topology,
    names,
};

use crate::stages::Stages;

/// The ways to take a node away, each with the name of its fault.
const WAYS: [(Effect, &str); 3] =
    [(Effect::LinkCut, "partition"), (Effect::Suspended, "pause"), (Effect::Stopped, "kill")];
/// Unless a fault waits for a new primary, nobody asks for it before the healing.
const SEEN_WITHIN_NS: u64 = 1_000_000_000;

/// How many writes were acknowledged between two times.
type Writes<'a> = &'a dyn Fn(u64, u64) -> usize;

/// Each as a phrase, with the reason and what would test it. `events`: those of the harness.
pub(crate) fn long_faults(
    events: &[Event],
    nodes: usize,
    stages: Option<&Stages>,
    writes: Writes<'_>,
) -> Vec<String> {
    let topology = Topology::of(events);
    let mut injections = Timeline::of(events).injections;
    injections.retain(|injection| injection.proved);
    let mut phrases = match stages {
        Some(stages) => stages.lacking_in_words(),
        None => Vec::from_iter(outages(&topology, &injections)),
    };
    if nodes > 1 && !topology.has_fixed_primary() {
        let mut attempts = failovers(events, &injections, writes);
        // The phrase of the stage already says why no fault was aimed at the primary.
        if stages.is_some_and(|stages| stages.lacking.iter().any(|(name, _)| name == FAILOVER_STAGE)) {
            attempts.retain(|best, _| *best > Some(Attempt::MissedPrimary));
        }
        phrases.splice(..0, attempts.into_iter().filter_map(in_words));
    }
    phrases
}

/// How near the faults of one kind came to a failover.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Attempt {
    MissedPrimary,
    TooShort,
    WaitedInVain { ms: u64 },
    NoWrites { ms: u64 },
    Failover,
}

/// The ways to take a node away, by how near the best fault of each came to a failover.
fn failovers(
    events: &[Event],
    injections: &[Injection],
    writes: Writes<'_>,
) -> BTreeMap<Option<Attempt>, Vec<&'static str>> {
    let primaries = primaries(events);
    let mut lacking: BTreeMap<Option<Attempt>, Vec<&str>> = BTreeMap::new();
    for (effect, name) in WAYS.into_iter().filter(|_| !primaries.is_empty()) {
        let faults = injections.iter().filter(|fault| fault.effects.has(effect));
        let best = faults.map(|fault| attempt(fault, effect, &primaries, events, writes)).max();
        lacking.entry(best).or_default().push(name);
    }
    lacking
}

fn in_words((best, names): (Option<Attempt>, Vec<&str>)) -> Option<String> {
    let why = match best {
        None => "no such fault took effect",
        Some(Attempt::MissedPrimary) => "none hit the primary",
        Some(Attempt::TooShort) => "no other node was seen to take over meanwhile; try a longer fault",
        Some(Attempt::WaitedInVain { ms }) => &format!(
            "no other node took over within {} s; see the nodes' logs, and the target's `primary` probe",
            ms.div_ceil(1_000)
        ),
        Some(Attempt::NoWrites { ms }) => &format!(
            "another node took over, but no write succeeded when the fault ended after {} s; to limit that time, \
                 state the manifest's `failover`",
            ms / 1_000
        ),
        Some(Attempt::Failover) => return None,
    };
    Some(format!("a failover by {} ({why})", names.join(" or ")))
}

/// Each change of the primaries, with its time.
pub(crate) fn primaries(events: &[Event]) -> Vec<(u64, Vec<String>)> {
    let change = |event: &Event| match RunEvent::of(event)? {
        RunEvent::Primaries { nodes } => Some((event.time, nodes)),
        _ => None,
    };
    events.iter().filter_map(change).collect()
}

fn attempt(
    fault: &Injection,
    effect: Effect,
    primaries: &[(u64, Vec<String>)],
    events: &[Event],
    writes: Writes<'_>,
) -> Attempt {
    let old =
        primaries.iter().rfind(|(at_ns, _)| *at_ns <= fault.from_ns).map_or(&[][..], |(_, nodes)| nodes);
    if !old.iter().any(|node| fault.effects.may_affect(effect, node)) {
        return Attempt::MissedPrimary;
    }
    let meanwhile = fault.from_ns..=fault.to_ns.saturating_add(SEEN_WITHIN_NS);
    let lasted_ns = fault.healing_ns.saturating_sub(fault.from_ns);
    // The former primary may still acknowledge writes at first.
    let takeover = match writes(fault.from_ns + lasted_ns / 2, fault.healing_ns) {
        0 => Attempt::NoWrites { ms: lasted_ns / 1_000_000 },
        _ => Attempt::Failover,
    };
    // A former primary that has not resigned yet is no news when it takes over.
    let has_spare = primaries.first().is_some_and(|(_, usual)| usual.len() == 1 && old.len() > 1);
    let outcome = |event: &Event| match RunEvent::of(event)? {
        RunEvent::Primaries { nodes } if nodes.iter().any(|node| !old.contains(node)) => Some(takeover),
        RunEvent::Waited { condition: Condition::NewPrimary, .. } if has_spare => Some(takeover),
        RunEvent::Waited { condition: Condition::NewPrimary, for_ms, met: false } => {
            Some(Attempt::WaitedInVain { ms: for_ms })
        }
        _ => None,
    };
    let outcomes = events.iter().filter(|event| meanwhile.contains(&event.time)).filter_map(outcome);
    outcomes.max().unwrap_or(Attempt::TooShort)
}

/// For a plan that does not record its stages.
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
        "a long outage of {} (none lasted {} s; run without `--faults` and `--for`, and name no times in \
         `survives`)",
        spared.join(" or "),
        LONG_FAULT_MS / 1_000
    ))
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FaultReport, HarnessEvent};
    use serde_json::json;

    use super::*;

    const S: u64 = 1_000_000_000;

    fn long_faults(events: &[Event], nodes: usize) -> Vec<String> {
        super::long_faults(events, nodes, None, &|_, _| 1)
    }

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
        let partition = "a failover by partition (no such fault took effect)";
        let kill = "a failover by kill (no other node was seen to take over meanwhile; try a longer fault)";
        assert_eq!(long_faults(&events, 3), [partition, kill]);
        events.push(RunEvent::Waited { condition: Condition::NewPrimary, for_ms: 900, met: false }.at(7 * S));
        assert!(
            long_faults(&events, 3)[1].starts_with("a failover by kill (no other node took over within 1 s")
        );
        let missed = [primary("n1", 0), fault("kill", 2, 10, 12)].concat();
        assert_eq!(long_faults(&missed, 3)[1], "a failover by kill (none hit the primary)");
        assert!(long_faults(&events, 1).is_empty() && long_faults(&fault("kill", 0, 1, 2), 3).is_empty());
    }

    #[test]
    fn a_takeover_without_writes_is_never_denied() {
        let waited =
            RunEvent::Waited { condition: Condition::NewPrimary, for_ms: 45_000, met: false }.at(49 * S);
        let both = RunEvent::Primaries { nodes: vec!["n1".to_owned(), "n2".to_owned()] }.at(2 * S);
        for takeover in [primary("n2", 6), vec![both]] {
            let events = [primary("n1", 0), takeover, fault("kill", 0, 4, 50), vec![waited.clone()]].concat();
            let phrases = super::long_faults(&events, 3, None, &|_, _| 0);
            assert!(
                phrases[1].starts_with("a failover by kill (another node took over, but no write"),
                "{phrases:?}"
            );
        }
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
