use serde_json::json;

use super::*;
use crate::fault::context::FaultContext;
use crate::schedule::{once_at_a_time, parse, schedule_framed};

const USUAL: &str = "partition, kill, pause";

fn leeway<'a>() -> Leeway<'a> {
    Leeway { is_paced: true, are_defaults: true, may_prolong: true, ..Leeway::default() }
}

/// So many servers in front of a database, which is the last node.
fn stack(servers: usize) -> Topology {
    let mut api = Role::new("api", 0..servers);
    api.after = vec!["db".to_owned()];
    let mut db = Role::new("db", [servers]);
    db.clients = false;
    Topology::new(vec![api, db])
}

/// The schedule without troubles, and with them.
fn planned(
    text: &str,
    topology: &Topology,
    duration_ms: u64,
    seed: u64,
    leeway: Leeway<'_>,
) -> [Schedule; 2] {
    let nodes = topology.roles().iter().map(|role| role.nodes.len()).sum::<usize>().max(2);
    let setting = Setting { duration_ms, seed, nodes, joining: 0, has_primary: false };
    let clauses = parse(text).unwrap();
    let context = Arc::new(FaultContext::default());
    let on_links = TROUBLES_ON_LINKS.map(|name| crate::registry::find(name).unwrap());
    let kinds = clauses.iter().map(|clause| clause.kind).chain(on_links);
    let faults = Vec::from_iter(kinds.map(|kind| Arc::<dyn Fault>::from((kind.build)(&context))));
    let asked =
        Vec::from_iter(clauses.iter().zip(&faults).map(|(clause, it)| Asked { clause, fault: &**it }));
    let troubles = troubles(&asked, &faults, setting, topology, leeway);
    [None, troubles.as_ref()]
        .map(|troubles| schedule_framed(&asked, setting, topology, Leeway { troubles, ..leeway }).unwrap())
}

fn extra(schedule: &Schedule) -> Vec<&FaultStep> {
    schedule.steps.iter().filter(|step| Marks::of(&step.args).extra == Some(true)).collect()
}

fn kinds(schedule: &Schedule) -> BTreeSet<&str> {
    extra(schedule).into_iter().map(|step| &*step.fault).collect()
}

#[test]
fn every_stack_gets_the_troubles_and_keeps_its_other_faults() {
    for (servers, added_ms) in [(1, 17_000), (2, 14_700), (3, 14_700)] {
        for seed in 0..20 {
            let [plain, troubled] = planned(USUAL, &stack(servers), 20_000, seed, leeway());
            assert_eq!(troubled.duration_ms, plain.duration_ms + added_ms);
            assert!(troubled.steps.is_sorted_by_key(|step| step.at_ms));
            assert_eq!(once_at_a_time(&troubled.steps), Ok(()));
            let (outage, drawn) = plain.steps.split_last().unwrap();
            assert!(troubled.steps.starts_with(drawn));
            let repeated: &[&str] = if servers > 1 { &[DELAY, LOSE] } else { &[LOSE] };
            let (earlier, last) = troubled.steps.split_at(troubled.steps.len() - repeated.len());
            assert_eq!(earlier.last().unwrap().args, outage.args);
            assert_eq!(Vec::from_iter(last.iter().map(|step| &*step.fault)), repeated);
            let mut expected = BTreeSet::from([END, LOSE, "kill", "pause"]);
            if servers > 1 {
                expected.insert(DELAY);
            }
            assert_eq!(kinds(&troubled), expected);

            let steps = extra(&troubled);
            let pause = steps.iter().find(|step| step.fault == "pause").unwrap();
            if let Some(delay) = steps.iter().find(|step| step.fault == DELAY) {
                assert_eq!(delay.args["links"]["pairs"][0][0], pause.args["nodes"][0]);
                assert_eq!(
                    [&delay.args["delay_ms"], &last[0].args["delay_ms"]],
                    [LATENCY_MS, REPEAT_LATENCY_MS]
                );
                assert_eq!([&delay.args["crowded"], &last[0].args["crowded"]], [&pause.args["nodes"]; 2]);
                assert!(delay.at_ms < pause.at_ms && pause.end_ms() == delay.end_ms());
            } else {
                assert_eq!(pause.trigger.as_ref().and_then(Trigger::node), Some("n1"));
            }
            let [.., restart, failure] = &steps[..steps.len() - repeated.len()] else { panic!("{steps:?}") };
            let FirstUse { node, to, .. } = Marks::of(&failure.args).first_use.unwrap();
            assert_eq!((&restart.args["nodes"], &failure.args["nodes"]), (&json!([node]), &json!([servers])));
            assert!(node < servers && to == [servers]);
        }
    }
}

#[test]
fn roles_without_an_order_get_them_too_but_equal_nodes_do_not() {
    let unordered = Topology::new(vec![Role::new("core", 0..3), Role::new("data", 3..6)]);
    assert_eq!(kinds(&planned(USUAL, &unordered, 20_000, 1, leeway())[1]).len(), 5);
    for topology in [Topology::default(), Topology::new(vec![Role::new("node", 0..3)])] {
        assert!(extra(&planned(USUAL, &topology, 20_000, 1, leeway())[1]).is_empty());
    }
    assert!(extra(&planned(USUAL, &stack(2), 20_000, 1, Leeway { jobs: &[2], ..leeway() })[1]).is_empty());
}

#[test]
fn troubles_stay_within_the_survived_faults() {
    for (claims, expected) in [
        ("all", &[DELAY, END, "kill", LOSE, "pause"][..]),
        ("all, -link", &["kill", "pause"]),
        ("kill(api), pause(api)", &["pause"]),
        ("kill(minority), partition", &[]),
    ] {
        let claims = parse(claims).unwrap();
        let [_, troubled] =
            planned(USUAL, &stack(3), 20_000, 1, Leeway { survived: Some(&claims), ..leeway() });
        assert_eq!(Vec::from_iter(kinds(&troubled)), expected);
    }
}

#[test]
fn a_given_duration_has_troubles_only_if_they_displace_little() {
    for (text, duration_ms, has_troubles) in
        [(USUAL, 20_000, false), (USUAL, 35_000, true), ("kill; pause every 5s", 35_000, false)]
    {
        let [_, troubled] =
            planned(text, &stack(3), duration_ms, 1, Leeway { may_prolong: false, ..leeway() });
        assert_eq!((troubled.duration_ms, !extra(&troubled).is_empty()), (duration_ms, has_troubles));
    }
}

#[test]
fn nothing_waits_for_writes_in_a_load_that_has_none() {
    let [_, troubled] = planned(USUAL, &stack(3), 20_000, 1, Leeway { is_paced: false, ..leeway() });
    assert_eq!(kinds(&troubled).len(), 5);
    assert!(troubled.steps.iter().all(|step| step.trigger.is_none() && step.after().is_none()));
}
