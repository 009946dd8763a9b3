//! The protocol, step by step, with replicas in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordeal_kit::testing::{TestRng, id};

use super::*;

const N: usize = 5;
const W: usize = 3;

fn cell(counter: u64, node: &str, text: &str) -> Cell {
    Cell {
        version: Version { counter, node: node.to_owned() },
        request_id: id(&format!("r-{text}")),
        text: text.to_owned(),
    }
}

fn entry(text: &str) -> Entry {
    Entry { kind: Kind::Lab, text: text.to_owned() }
}

fn entries(names: &[&str]) -> Arc<Entries> {
    Arc::new(names.iter().map(|name| (id(name), entry(name))).collect())
}

/// A replica of one patient, in memory.
#[derive(Clone, Default)]
struct Replica {
    cell: Option<Cell>,
    known: BTreeMap<Id, Cell>,
    set: Entries,
}

impl Replica {
    fn register(&self, request_id: Option<&str>) -> Register {
        Register { cell: self.cell.clone(), known: request_id.and_then(|r| self.known.get(&id(r)).cloned()) }
    }

    fn store(&mut self, order: VersionOrder, cell: &Cell) {
        if order.replaces(cell, self.known.get(&cell.request_id)) {
            self.known.insert(cell.request_id.clone(), cell.clone());
        }
        if order.replaces(cell, self.cell.as_ref()) {
            self.cell = Some(cell.clone());
        }
    }
}

fn query(replicas: &[Replica], nodes: &[usize], request_id: Option<&str>) -> Vec<(usize, Register)> {
    nodes.iter().map(|node| (*node, replicas[*node].register(request_id))).collect()
}

#[test]
fn quorums_must_overlap() {
    let check = |nodes, read, write| Quorums { nodes, read, write }.check();
    assert_eq!(check(5, 3, 3), Ok(()));
    assert_eq!(check(5, 1, 5), Ok(()));
    assert!(matches!(check(5, 2, 3), Err(QuorumError::ReadMissesWrite(_))));
    assert!(matches!(check(5, 4, 2), Err(QuorumError::WritesMiss(_))));
    assert!(matches!(check(5, 0, 3), Err(QuorumError::Size(_))));
    assert!(matches!(check(5, 3, 6), Err(QuorumError::Size(_))));
}

#[test]
fn a_round_ends_as_early_as_possible() {
    let mut round = Round::new(N, 3);
    assert_eq!(round.answer(0, 'a'), RoundState::Wait);
    assert_eq!(round.answer(0, 'a'), RoundState::Wait, "the same node counts once");
    assert_eq!(round.fail(1), RoundState::Wait);
    assert_eq!(round.answer(2, 'b'), RoundState::Wait);
    assert!(round.is_open(3) && !round.is_open(1));
    assert_eq!(round.answer(3, 'c'), RoundState::Enough);
    assert_eq!(round.into_answers(), [(0, 'a'), (2, 'b'), (3, 'c')]);

    let mut round = Round::<()>::new(N, 3);
    assert_eq!((round.fail(0), round.fail(1)), (RoundState::Wait, RoundState::Wait));
    assert_eq!(round.fail(2), RoundState::Failed);
}

#[test]
fn a_read_completes_a_partial_write() {
    let order = VersionOrder::Total;
    let mut replicas = vec![Replica::default(); N];
    // The coordinator died after two replicas had stored the write.
    let half = cell(1, "n1", "x");
    replicas[0].store(order, &half);
    replicas[3].store(order, &half);
    let read = read_register(order, &query(&replicas, &[2, 3, 4], None), W);
    let RegisterRead::WriteBack { cell, holders } = read else {
        panic!("answered without write-back: {read:?}");
    };
    assert_eq!((&cell, holders.as_slice()), (&half, &[3][..]));
    for node in [1, 2] {
        replicas[node].store(order, &cell);
    }
    // Now every read quorum returns the write, and one in which W replicas have it needs no write-back.
    for quorum in [[0, 1, 4], [2, 3, 4], [1, 3, 4]] {
        assert_eq!(newest(order, &query(&replicas, &quorum, None)), Some(&half));
    }
    let read = read_register(order, &query(&replicas, &[0, 1, 2], None), W);
    assert_eq!(read, RegisterRead::Settled(Some(half)));
}

#[test]
fn without_write_back_a_later_read_can_be_stale() {
    let order = VersionOrder::Total;
    let mut replicas = vec![Replica::default(); N];
    replicas[0].store(order, &cell(1, "n1", "x"));
    // With the bug, a read returns the newest value of its quorum without writing it back.
    assert!(newest(order, &query(&replicas, &[0, 1, 2], None)).is_some());
    assert!(newest(order, &query(&replicas, &[2, 3, 4], None)).is_none());
}

#[test]
fn concurrent_writes_with_one_counter_are_ordered_by_node() {
    let order = VersionOrder::Total;
    let (a, b) = (cell(7, "n1", "a"), cell(7, "n2", "b"));
    let mut one = Replica::default();
    let mut other = Replica::default();
    for (first, second) in [(&a, &b), (&b, &a)] {
        one.store(order, first);
        other.store(order, second);
    }
    assert_eq!(one.cell, Some(b.clone()));
    assert_eq!(other.cell, Some(b));
}

#[test]
fn with_ties_replicas_do_not_converge() {
    let order = VersionOrder::CounterOnly;
    let (a, b) = (cell(7, "n1", "a"), cell(7, "n2", "b"));
    let mut replicas = vec![Replica::default(); N];
    for (node, replica) in replicas.iter_mut().enumerate() {
        let (first, second) = if node < 3 { (&a, &b) } else { (&b, &a) };
        replica.store(order, first);
        replica.store(order, second);
    }
    // Both seem to be on a quorum, and the result depends on which replica answers first.
    let read = |nodes: &[usize]| read_register(order, &query(&replicas, nodes, None), W);
    assert_eq!(read(&[0, 1, 2]), RegisterRead::Settled(Some(a)));
    assert_eq!(read(&[4, 3, 2]), RegisterRead::Settled(Some(b)));
}

#[test]
fn a_write_is_newer_than_all_versions_it_has_read() {
    let mut replicas = vec![Replica::default(); N];
    replicas[1].store(VersionOrder::Total, &cell(4, "n9", "x"));
    let plan = plan_put(&query(&replicas, &[0, 1, 2], Some("r-new")), "new");
    assert_eq!(plan, PutPlan::Issue { floor: 4 });
    assert_eq!(plan_put(&[], "new"), PutPlan::Issue { floor: 0 });
}

#[test]
fn a_retry_keeps_its_version_even_if_newer_ones_exist() {
    let order = VersionOrder::Total;
    let mut replicas = vec![Replica::default(); N];
    let first = cell(1, "n1", "x");
    for replica in &mut replicas[..3] {
        replica.store(order, &first);
        replica.store(order, &cell(2, "n2", "y"));
    }
    // At another coordinator, whose read quorum overlaps the write quorum in node 2.
    let answers = query(&replicas, &[4, 3, 2], Some("r-x"));
    assert_eq!(plan_put(&answers, "x"), PutPlan::Resume(first));
    assert_eq!(plan_put(&answers, "other"), PutPlan::Conflict);
}

#[test]
fn reads_return_only_a_set_that_a_write_quorum_has() {
    let (a, ab) = (entries(&["a"]), entries(&["a", "b"]));
    let answers = |sets: [&Arc<Entries>; 3]| -> Vec<_> { sets.into_iter().cloned().enumerate().collect() };
    assert_eq!(read_set(&answers([&a, &a, &a]), W), SetRead::Settled(Arc::clone(&a)));
    assert_eq!(read_set(&answers([&a, &ab, &a]), W), SetRead::Propose(Arc::clone(&ab)));
    assert_eq!(*missing(&ab, &a).keys().collect::<Vec<_>>(), [&id("b")]);
    // With the plain union (and the bug no-write-back), neither of two reads contains the other.
    let (only_a, only_b) = (entries(&["a"]), entries(&["b"]));
    let none = entries(&[]);
    let (one, other) = (union(&answers([&only_a, &none, &none])), union(&answers([&only_b, &none, &none])));
    assert!(!one.contains_key(&id("b")) && !other.contains_key(&id("a")));
}

#[test]
fn replicas_agree_on_one_entry_per_request_id() {
    let (a, b) = (entry("a"), entry("b"));
    let (mut one, mut other) = (Entries::new(), Entries::new());
    let offer = |entry: &Entry| Entries::from([(id("r"), entry.clone())]);
    assert!(merge(&mut one, &offer(&a)) && !merge(&mut one, &offer(&b)));
    assert!(merge(&mut other, &offer(&b)) && merge(&mut other, &offer(&a)));
    assert_eq!(one, other);
}

/// An operation in progress, with the replicas that it has not reached yet in random order.
struct PendingOp {
    to_reach: Vec<usize>,
    invoked: usize,
    what: Doing,
}

enum Doing {
    Append { id: Id, acks: usize },
    Read { proposal: Option<Arc<Entries>>, answers: Vec<(usize, Arc<Entries>)> },
}

#[derive(Debug)]
struct Completed {
    invoked: usize,
    completed: usize,
    appended: Option<Id>,
    read: Option<Arc<Entries>>,
}

impl PendingOp {
    fn begin(rng: &mut TestRng, now: usize, what: Doing) -> Self {
        PendingOp { to_reach: shuffled(rng), invoked: now, what }
    }

    /// Reaches one more replica, and returns the result if there is one. `agree`: whether reads use lattice agreement.
    fn advance(
        &mut self,
        replicas: &mut [Replica],
        rng: &mut TestRng,
        now: usize,
        agree: bool,
    ) -> Option<Completed> {
        let node = self.to_reach.pop()?;
        let mut completed = Completed { invoked: self.invoked, completed: now, appended: None, read: None };
        match &mut self.what {
            Doing::Append { id, acks } => {
                merge(&mut replicas[node].set, &Entries::from([(id.clone(), entry("x"))]));
                *acks += 1;
                completed.appended = Some(id.clone());
                (*acks == W).then_some(completed)
            }
            Doing::Read { proposal, answers } => {
                if let Some(proposal) = proposal {
                    merge(&mut replicas[node].set, proposal);
                }
                answers.push((node, Arc::new(replicas[node].set.clone())));
                if answers.len() < W {
                    return None;
                }
                completed.read = Some(union(answers));
                if !agree {
                    return Some(completed);
                }
                match read_set(answers, W) {
                    SetRead::Settled(_) => Some(completed),
                    SetRead::Propose(union) => {
                        *proposal = Some(union);
                        answers.clear();
                        self.to_reach = shuffled(rng);
                        None
                    }
                }
            }
        }
    }
}

fn shuffled(rng: &mut TestRng) -> Vec<usize> {
    let mut nodes: Vec<usize> = (0..N).collect();
    rng.shuffle(&mut nodes);
    nodes
}

fn interleave(seed: u64, agree: bool) -> Vec<Completed> {
    let mut rng = TestRng(seed);
    let mut replicas = vec![Replica::default(); N];
    let mut running = Vec::<PendingOp>::new();
    let mut completed = Vec::new();
    for now in 0..400 {
        if running.len() < 6 && now < 300 {
            let what = if rng.index(2) == 0 {
                Doing::Append { id: id(&format!("e-{now}")), acks: 0 }
            } else {
                Doing::Read { proposal: None, answers: Vec::new() }
            };
            running.push(PendingOp::begin(&mut rng, now, what));
        }
        if running.is_empty() {
            break;
        }
        let i = rng.index(running.len());
        if let Some(done) = running[i].advance(&mut replicas, &mut rng, now, agree) {
            completed.push(done);
            // One in three coordinators of an append stops before it reaches the other replicas.
            if matches!(running[i].what, Doing::Read { .. }) || rng.index(3) == 0 {
                running.swap_remove(i);
            }
        }
        running.retain(|operation| !operation.to_reach.is_empty());
    }
    completed
}

/// Returns the first violation of linearizability.
fn anomaly(completed: &[Completed]) -> Option<String> {
    for a in completed {
        let Some(set) = &a.read else { continue };
        for b in completed.iter().filter(|b| b.completed < a.invoked) {
            if b.appended.as_ref().is_some_and(|id| !set.contains_key(id)) {
                return Some(format!("{a:?} misses {b:?}"));
            }
        }
        for (b, other) in completed.iter().filter_map(|b| b.read.as_ref().map(|set| (b, set))) {
            let within = set.keys().all(|id| other.contains_key(id));
            let around = other.keys().all(|id| set.contains_key(id));
            if !around && (!within || b.completed < a.invoked) {
                return Some(format!("{a:?} against {b:?}"));
            }
        }
        // A read that returns an entry must return all entries appended before the invocation of its append.
        for later in completed.iter().filter(|e| e.appended.as_ref().is_some_and(|id| set.contains_key(id))) {
            for earlier in completed.iter().filter(|e| e.completed < later.invoked) {
                if earlier.appended.as_ref().is_some_and(|id| !set.contains_key(id)) {
                    return Some(format!("{a:?} has {later:?} but not {earlier:?}"));
                }
            }
        }
    }
    None
}

#[test]
#[ignore = "long"]
fn random_interleavings_of_reads_and_appends_are_linearizable() {
    let mut reads = 0;
    for seed in 1..=300 {
        let completed = interleave(seed, true);
        reads += completed.iter().filter(|e| e.read.is_some()).count();
        assert_eq!(anomaly(&completed), None, "seed {seed}");
    }
    assert!(reads > 5_000, "only {reads} reads completed");
}

#[test]
fn without_lattice_agreement_interleavings_are_not_linearizable() {
    let found = (1..=200).any(|seed: u64| anomaly(&interleave(seed, false)).is_some());
    assert!(found, "no violation was found");
}
