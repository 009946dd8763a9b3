//! Runs the load against simulated replicas, which resolve conflicts in different ways.

use std::collections::{BTreeSet, HashMap};

use ordeal_core::{
    Ask, Event, EventKind, Generator, HarnessEvent, History, Judgement, Key, Next, Phase, Process, Rng,
    Verdict,
};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{event_of, says_what_is_wrong};

const NODES: usize = 3;
const CLIENTS: usize = 12;
/// The turns of the load, and those in which the last node is cut off.
const TURNS: usize = 1_500;
const PARTITION: std::ops::Range<usize> = 700..1_300;
/// The resolution of the clocks. An event takes a millisecond.
const TICK_MS: u64 = 20;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Design {
    WallClock,
    Lamport,
    Hybrid,
    Siblings,
    RevisionTree,
    DeletionsWin,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Flaw {
    NoTombstones,
    RepairSkipsDeletions,
    TiesByArrival,
    TombstonesForever,
}

#[derive(Clone)]
struct Version {
    id: usize,
    value: Option<i64>,
    stamp: u64,
    /// The versions that it replaces.
    past: BTreeSet<usize>,
}

struct Cluster {
    design: Design,
    flaw: Option<Flaw>,
    /// The versions of each key that a node has, in the order of their arrival.
    nodes: [HashMap<Key, Vec<Version>>; NODES],
    /// What each client has read last.
    contexts: HashMap<u64, BTreeSet<usize>>,
    events: Vec<Event>,
    end_state: Box<dyn EndState>,
}

impl Cluster {
    fn value(&self, versions: &[Version]) -> Option<i64> {
        let heads = versions.iter().filter(|it| versions.iter().all(|other| !other.past.contains(&it.id)));
        let winner = match (self.flaw, self.design) {
            (Some(Flaw::TiesByArrival), _) => versions.iter().max_by_key(|it| it.stamp),
            (Some(Flaw::TombstonesForever), _) => {
                versions.iter().max_by_key(|it| (it.value.is_none(), it.stamp, it.id))
            }
            (_, Design::WallClock | Design::Lamport | Design::Hybrid) => {
                versions.iter().min_by_key(|it| (std::cmp::Reverse(it.stamp), it.id))
            }
            (_, Design::Siblings) => heads.max_by_key(|it| it.value.map(|value| -value)),
            (_, Design::RevisionTree) => {
                heads.max_by_key(|it| (it.value.is_some(), it.past.len(), it.id % 7, it.id))
            }
            (_, Design::DeletionsWin) => heads.min_by_key(|it| it.value),
        };
        winner?.value
    }

    fn change(&mut self, node: usize, process: u64, op: &Op) {
        let id = self
            .nodes
            .iter()
            .flat_map(HashMap::values)
            .flatten()
            .map(|it| it.id + 1)
            .max()
            .unwrap_or(0)
            .max(self.events.len());
        let now = self.events.len() as u64;
        let versions = self.nodes[node].entry(op.key.clone().unwrap()).or_default();
        let next = versions.iter().map(|it| it.stamp + 1).max().unwrap_or(0);
        let stamp = match self.design {
            Design::WallClock => now / TICK_MS,
            // The clocks of the nodes are far apart.
            Design::Hybrid => next.max(now + 5_000 * node as u64),
            _ => next,
        };
        if op.f == "delete" && self.flaw == Some(Flaw::NoTombstones) {
            return versions.clear();
        }
        versions.push(Version { id, value: op.value.as_i64(), stamp, past: self.contexts[&process].clone() });
    }

    fn repair(&mut self, from: usize, to: usize) {
        for (key, versions) in self.nodes[from].clone() {
            let known = self.nodes[to].entry(key).or_default();
            for version in versions {
                let is_skipped = version.value.is_none() && self.flaw == Some(Flaw::RepairSkipsDeletions);
                if !is_skipped && known.iter().all(|it| it.id != version.id) {
                    known.push(version);
                }
            }
        }
    }

    fn record(&mut self, event: Event) -> Event {
        let index = self.events.len() as u64;
        self.events.push(Event { index, time: index * 1_000_000, ..event });
        self.events[index as usize].clone()
    }

    /// Unless it is acknowledged, a change has no effect yet.
    fn ask(&mut self, ask: Ask, op: &Op, kind: EventKind) -> Event {
        let node = Some(format!("n{}", ask.node + 1).into());
        let event = |kind, value| Event {
            process: Process::Client(ask.process),
            node: node.clone(),
            ..event_of(op, kind, value)
        };
        self.record(event(EventKind::Invoke, op.value.clone()));
        let mut value = op.value.clone();
        if op.f == "read" {
            let versions = self.nodes[ask.node].get(op.key.as_ref().unwrap()).cloned().unwrap_or_default();
            self.contexts.insert(ask.process, versions.iter().map(|it| it.id).collect());
            value = json!(self.value(&versions));
        } else if kind == EventKind::Ok {
            self.change(ask.node, ask.process, op);
        }
        let completion = self.record(event(kind, value));
        self.end_state.observe(op, &completion);
        completion
    }

    fn load(&mut self, load: &mut dyn Generator, rng: &mut Rng) {
        let mut processes = Vec::from_iter(0..CLIENTS as u64);
        let mut delayed: Vec<(Ask, Op)> = Vec::new();
        for turn in 0..TURNS {
            let thread = rng.below(CLIENTS as u64) as usize;
            let ask = Ask { process: processes[thread], thread, node: thread % NODES, ..Ask::default() };
            let Next::Op(op) = load.next(ask) else { panic!("the load never waits") };
            let is_unknown = op.f != "read" && rng.chance(0.1);
            load.observe(&self.ask(ask, &op, if is_unknown { EventKind::Info } else { EventKind::Ok }));
            if is_unknown {
                processes[thread] += CLIENTS as u64;
                delayed.push((ask, op));
            } else if !delayed.is_empty() && rng.chance(0.02) {
                let (ask, op) = delayed.swap_remove(rng.below(delayed.len() as u64) as usize);
                self.change(ask.node, ask.process, &op);
            }
            let reachable = if PARTITION.contains(&turn) { NODES - 1 } else { NODES } as u64;
            if rng.chance(0.1) {
                self.repair(rng.below(reachable) as usize, rng.below(reachable) as usize);
            }
        }
    }

    fn read_all(&mut self) {
        let mut reads = self.end_state.next_round();
        for node in 0..NODES {
            let ask = Ask { process: 1_000_000 + node as u64, thread: node, node, ..Ask::default() };
            while let Next::Op(op) = reads.next(ask) {
                self.ask(ask, &op, EventKind::Ok);
            }
        }
    }
}

fn plan(workload: &str, seed: u64, promises: &[(&str, &str)]) -> Plan {
    let promises = [("reads", "eventual")].iter().chain(promises);
    let promise = promises.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Plan { nodes: NODES, keys: 5, seed, promise, ..Plan::nothing(workload, "memory") }
}

/// The verdict, the names of the anomalies, and whether the runner would have seen the end state.
fn run(design: Design, flaw: Option<Flaw>, plan: &Plan) -> (Verdict, BTreeSet<String>, bool) {
    let workload = Variant::of(plan).unwrap();
    let end_state = workload.end_state(plan).unwrap();
    let mut cluster = Cluster {
        design,
        flaw,
        nodes: Default::default(),
        contexts: HashMap::new(),
        events: Vec::new(),
        end_state,
    };
    cluster.load(&mut *workload.generator(plan), &mut Rng::new(plan.seed));
    cluster.record(HarnessEvent::Phase(Phase::Settle).at(0));
    cluster.read_all();
    for (from, to) in [(0, 1), (1, 2), (2, 0), (0, 1)] {
        cluster.repair(from, to);
    }
    cluster.read_all();
    let is_settled = cluster.end_state.outstanding() == 0;
    cluster.record(HarnessEvent::Phase(Phase::FinalReads).at(0));
    cluster.read_all();
    assert!(!cluster.end_state.has_changed());
    let history = History { events: cluster.events, truncated: None };
    let judgement =
        Judgement::of(workload.checkers(plan).iter().map(|checker| checker.check(&history)).collect());
    judgement.findings.iter().for_each(says_what_is_wrong);
    let anomalies = judgement.findings.iter().flat_map(|finding| &finding.anomalies);
    (judgement.verdict, anomalies.map(|anomaly| anomaly.name.clone()).collect(), is_settled)
}

#[test]
fn every_correct_way_to_resolve_conflicts_is_valid() {
    use Design::{DeletionsWin, Hybrid, Lamport, RevisionTree, Siblings, WallClock};
    for design in [WallClock, Lamport, Hybrid, Siblings, RevisionTree, DeletionsWin] {
        let mut promises = vec![("deletes", "true")];
        match design {
            WallClock => promises.extend([("clock-resolution-ms", "20"), ("sessions", "true")]),
            Lamport | Hybrid => promises.push(("sessions", "true")),
            Siblings | RevisionTree | DeletionsWin => {}
        }
        for seed in 0..5 {
            let (verdict, anomalies, is_settled) = run(design, None, &plan("register", seed, &promises));
            assert_eq!(verdict, Verdict::Valid, "{design:?}, seed {seed}: {anomalies:?}");
            assert!(is_settled || design == WallClock, "{design:?}, seed {seed}");
        }
    }
}

#[test]
fn the_load_reveals_each_flaw_with_every_seed() {
    for (flaw, expected) in [
        (Some(Flaw::NoTombstones), "deleted-value"),
        (Some(Flaw::RepairSkipsDeletions), "divergence"),
        (Some(Flaw::TiesByArrival), "divergence"),
        (Some(Flaw::TombstonesForever), "emptied-key"),
    ] {
        for seed in 0..3 {
            let (_, anomalies, is_settled) =
                run(Design::Lamport, flaw, &plan("register", seed, &[("deletes", "true")]));
            assert!(anomalies.contains(expected) && !is_settled, "{flaw:?}, seed {seed}: {anomalies:?}");
        }
    }
}

#[test]
fn some_registers_end_with_one_write_after_their_only_deletion() {
    let plan = plan("register", 1, &[("deletes", "true")]);
    let mut load = Variant::of(&plan).unwrap().generator(&plan);
    let mut changes: HashMap<Key, Vec<(usize, bool)>> = HashMap::new();
    for turn in 0..4_000 {
        let Next::Op(op) = load.next(Ask::default()) else { panic!("no operation") };
        load.observe(&Event { process: Process::Client(0), ..event_of(&op, EventKind::Ok, json!(1)) });
        if op.f != "read" {
            changes.entry(op.key.unwrap()).or_default().push((turn, op.f == "delete"));
        }
    }
    let is_recreated_later = |changes: &&Vec<(usize, bool)>| match changes[..] {
        [ref before @ .., (deleted, true), (written, false)] => {
            written > deleted + 40 && before.iter().all(|(_, is_deletion)| !is_deletion)
        }
        _ => false,
    };
    let recreated = changes.values().filter(is_recreated_later).count();
    assert!(recreated * 6 > changes.len(), "{recreated} of {}", changes.len());
}

#[test]
fn a_client_is_asked_to_delete_only_with_its_consent() {
    for (workload, answer, removal) in [("register", json!(1), "delete"), ("set", json!([1]), "remove")] {
        for deletes in ["true", "false"] {
            let plan = plan(workload, 1, &[("deletes", deletes)]);
            let variant = Variant::of(&plan).unwrap();
            let mut load = variant.generator(&plan);
            let mut functions = BTreeSet::new();
            for _ in 0..100 {
                let Next::Op(op) = load.next(Ask::default()) else { panic!("no operation") };
                load.observe(&Event {
                    process: Process::Client(0),
                    ..event_of(&op, EventKind::Ok, answer.clone())
                });
                functions.insert(op.f.into_owned());
            }
            assert_eq!(functions.contains(removal), deletes == "true");
            assert_eq!(functions, variant.functions().into_iter().map(str::to_owned).collect());
            assert_eq!(variant.properties(&plan).must_answer_again(variant.shape.put()), deletes == "false");
            assert!(!variant.object.functions().contains(&removal));
        }
    }
}

#[test]
fn an_element_is_added_again_only_with_its_promise() {
    for adds_again in ["true", "false"] {
        let plan = plan("set", 1, &[("deletes", "true"), ("adds-again", adds_again)]);
        let mut load = Variant::of(&plan).unwrap().generator(&plan);
        let mut sets: HashMap<Key, BTreeSet<i64>> = HashMap::new();
        let mut sent = BTreeSet::new();
        let mut repeated = BTreeSet::new();
        for _ in 0..500 {
            let Next::Op(op) = load.next(Ask::default()) else { panic!("no operation") };
            let set = sets.entry(op.key.clone().unwrap()).or_default();
            match (&*op.f, op.value.as_i64()) {
                ("add", Some(element)) => {
                    let was_absent = set.insert(element);
                    if !sent.insert(element) {
                        repeated.insert(if was_absent { "removed" } else { "present" });
                    }
                }
                (_, Some(element)) => _ = set.remove(&element),
                (_, None) => {}
            }
            load.observe(&event_of(&op, EventKind::Ok, json!(set)));
        }
        assert_eq!(repeated.len(), if adds_again == "true" { 2 } else { 0 }, "{repeated:?}");
    }
}

#[test]
fn nodes_that_differ_all_along_are_still_changing_while_their_answers_do() {
    let plan = plan("register", 1, &[]);
    let mut end_state = Converging::new(Box::new(EveryKey::new(&register::Register, &plan)), None, false);
    let read = Op::new("read", Key::Int(0), Value::Null);
    for (answers, expected) in [
        (["a", "b"], (1, false)),
        (["a", "bc"], (1, true)),
        (["a", "bc"], (1, false)),
        (["bc", "bc"], (0, true)),
    ] {
        end_state.next_round();
        for (node, answer) in ["n1", "n2"].into_iter().zip(answers) {
            end_state.observe(
                &read,
                &Event { node: Some(node.into()), ..event_of(&read, EventKind::Ok, json!(answer)) },
            );
        }
        assert_eq!((end_state.outstanding(), end_state.has_changed()), expected, "{answers:?}");
    }
}

#[test]
fn promises_that_would_go_unchecked_are_refused() {
    let refusal =
        |workload, promises: &[(&str, &str)]| contradiction(workload, &plan(workload, 1, promises).promise);
    assert_eq!(refusal("register", &[("deletes", "true"), ("dump", "false")]), None);
    assert!(
        refusal("set", &[("reads", "stale"), ("deletes", "true")])
            .unwrap()
            .contains("also promise `reads=eventual`")
    );
    assert!(refusal("set", &[("loss", "latest")]).unwrap().starts_with("`loss=latest` cannot"));
}
