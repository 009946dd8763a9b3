use std::sync::Arc;

use serde_json::json;

use super::*;
use crate::fault::context::FaultContext;
use crate::schedule::parse;

const USUAL: &str = "partition, kill, pause";
const PROLONGED: Leeway<'_> = Leeway {
    is_paced: true,
    are_defaults: false,
    may_prolong: true,
    survived: None,
    jobs: &[],
    troubles: None,
};

/// Two servers need a worker, which needs a broker. Only the servers have clients.
fn stack() -> Topology {
    let role = |name: &str, nodes: &[usize], after: &[&str]| {
        let mut role = Role::new(name, nodes.to_vec());
        role.clients = name == "api";
        role.after = after.iter().map(|name| (*name).to_owned()).collect();
        role
    };
    Topology::new(vec![
        role("broker", &[0], &[]),
        role("worker", &[1], &["broker"]),
        role("api", &[2, 3], &[]),
    ])
}

fn framed(text: &str, setting: Setting, topology: &Topology, leeway: Leeway<'_>) -> Schedule {
    let clauses = parse(text).unwrap();
    let context = Arc::new(FaultContext::default());
    let faults = Vec::from_iter(clauses.iter().map(|clause| (clause.kind.build)(&context)));
    let asked = clauses.iter().zip(&faults).map(|(clause, fault)| Asked { clause, fault: &**fault });
    let schedule = schedule_framed(&Vec::from_iter(asked), setting, topology, leeway).unwrap();
    assert!(schedule.steps.is_sorted_by_key(|step| step.at_ms), "{schedule:?}");
    assert!(schedule.steps.iter().all(|step| step.end_ms() <= schedule.duration_ms), "{schedule:?}");
    schedule
}

fn with_primary(text: &str, seed: u64, leeway: Leeway<'_>) -> Schedule {
    let setting = Setting { duration_ms: 20_000, seed, nodes: 3, joining: 0, has_primary: true };
    framed(text, setting, &Topology::default(), leeway)
}

fn of_stack(text: &str, duration_ms: u64, leeway: Leeway<'_>) -> Schedule {
    framed(text, Setting { duration_ms, seed: 1, nodes: 4, joining: 0, has_primary: false }, &stack(), leeway)
}

/// The kinds of the failovers with which a schedule begins.
fn opening(schedule: &Schedule) -> Vec<&str> {
    let failovers = schedule.steps.iter().take_while(|step| step.until() == Some(Condition::NewPrimary));
    failovers.map(|step| &*step.fault).collect()
}

/// The kind and the node of each outage with which a schedule ends.
fn closing(schedule: &Schedule) -> Vec<(&str, usize)> {
    let outages = schedule.steps.iter().skip_while(|step| step.for_ms != OUTAGE_MS);
    outages.map(|step| (&*step.fault, Registry::BUILT_IN.listed(step).unwrap()[0])).collect()
}

#[test]
fn every_plan_begins_with_one_failover_of_each_kind() {
    for seed in 0..60 {
        let schedule = with_primary(USUAL, seed, PROLONGED);
        assert_eq!(opening(&schedule), ["partition", "pause", "kill"]);
        assert!(schedule.steps[..4].iter().all(|step| step.after() == Some(Condition::Ready)));
        let kill = &schedule.steps[2].args;
        assert_eq!((&kill["restart"], &kill["signal"]), (&json!(null), &json!(null)));
    }
    assert_eq!(opening(&with_primary("kill, pause(n2)", 1, PROLONGED)), ["kill"]);
    assert_eq!(with_primary(USUAL, 1, Leeway { may_prolong: false, ..PROLONGED }).duration_ms, 20_000);
}

#[test]
fn only_default_times_make_room_for_failovers() {
    let text = "partition, kill; pause(n2) at 5s for 1s";
    let is_timed = |step: &&FaultStep| step.fault == "pause" && step.after().is_none();
    let pause_ms = |schedule: &Schedule| schedule.steps.iter().rfind(is_timed).unwrap().at_ms;
    let given = with_primary(text, 1, PROLONGED);
    assert_eq!((opening(&given).len(), pause_ms(&given)), (0, 5_000));
    let default = with_primary(text, 1, Leeway { are_defaults: true, ..PROLONGED });
    assert_eq!((opening(&default).len(), pause_ms(&default)), (3, 9_500));
}

#[test]
fn standbys_are_paused_last_if_any_node_may_be() {
    let standby = |step: &FaultStep| ordeal_core::internal::Marks::of(&step.args).standby;
    let schedule = with_primary(USUAL, 1, PROLONGED);
    let last = Vec::from_iter(schedule.steps.iter().rev().take(2).map(|step| (&*step.fault, standby(step))));
    assert_eq!(last, [("pause", Some(1)), ("pause", Some(0))]);
    for schedule in [
        with_primary("kill, partition", 1, PROLONGED),
        with_primary("pause(primary)", 1, PROLONGED),
        with_primary(USUAL, 1, Leeway { may_prolong: false, ..PROLONGED }),
        of_stack(USUAL, 20_000, PROLONGED),
    ] {
        assert!(schedule.steps.iter().all(|step| standby(step).is_none()), "{schedule:?}");
    }
}

#[test]
fn each_role_without_clients_is_away_before_those_that_it_needs() {
    let schedule = of_stack(USUAL, 20_000, PROLONGED);
    assert_eq!((closing(&schedule), schedule.duration_ms), (vec![("kill", 1), ("kill", 0)], 56_000));
    assert_eq!(closing(&of_stack(USUAL, 20_000, Leeway { jobs: &[1], ..PROLONGED })), [("kill", 0)]);
}

#[test]
fn outages_stay_within_the_requested_and_the_survived_faults() {
    for (text, expected) in [
        ("pause", vec![("pause", 1), ("pause", 0)]),
        ("kill(broker)", vec![("kill", 0)]),
        ("kill(broker, SIGKILL); pause(api) at 3s", vec![("kill", 0)]),
        ("kill(api), partition", vec![("partition", 1), ("partition", 0)]),
        ("kill(at-once)", vec![]),
        ("kill(minority)", vec![]),
        ("kill(broker) at 3s", vec![]),
        ("kill(broker); pause(api) at 3s until end", vec![]),
        ("delay", vec![]),
    ] {
        assert_eq!(closing(&of_stack(text, 20_000, PROLONGED)), expected, "{text}");
    }
    let claims = parse("kill(worker), pause").unwrap();
    let schedule = of_stack(USUAL, 20_000, Leeway { survived: Some(&claims), ..PROLONGED });
    assert_eq!(closing(&schedule), [("kill", 1), ("pause", 0)]);
}

#[test]
fn outages_take_at_most_half_of_a_given_duration() {
    for (duration_ms, outages) in [(30_000, 0), (40_000, 1), (80_000, 2)] {
        let schedule = of_stack(USUAL, duration_ms, Leeway { may_prolong: false, ..PROLONGED });
        assert_eq!((closing(&schedule).len(), schedule.duration_ms), (outages, duration_ms));
    }
}
