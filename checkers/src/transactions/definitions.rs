//! The isolation levels by definition, decided by trying every order: the reference for the checkers' tests.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{EventKind, History, Operation};
use serde_json::{Value, json};

use super::level::{Level, Time, Visibility};

/// What an order of transactions must satisfy if one transaction reads a key that a second one wrote, and a third one
/// also writes that key: the third must precede the second if ...
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Axiom {
    /// Never.
    None,
    /// ... the first had read from the third before.
    Monotonic,
    /// ... the first reads from the third, or follows it in its session.
    Atomic,
    /// ... a chain of reads and session steps leads from the third to the first.
    Causal,
}

/// Whether a history satisfies a level.
pub(super) fn keeps_to(history: &History, level: Level) -> bool {
    let guess = level.time() == Time::Any;
    match level.visibility() {
        Visibility::Serial => explained(history, level),
        Visibility::Snapshot => Snapshots::of(history, level).explain(),
        Visibility::Causal => in_some_order(history, Axiom::Causal, Time::Session, false),
        Visibility::Atomic => in_some_order(history, Axiom::Atomic, Time::Any, guess),
        Visibility::Committed => in_some_order(history, Axiom::None, Time::Any, guess),
        Visibility::Uncommitted => panic!("it has no definition by an order"),
    }
}

fn steps<'h>(op: &Operation<'h>) -> &'h [Value] {
    op.output().unwrap_or(op.input()).as_array().unwrap()
}

fn key_of(step: &Value) -> u64 {
    step[1].as_u64().unwrap()
}

/// Whether the order of time requires `a` to come before `b`.
fn precedes(time: Time, a: &Operation<'_>, b: &Operation<'_>) -> bool {
    match time {
        Time::Any => false,
        Time::Session => a.process() == b.process() && a.ret != Operation::OPEN && a.call < b.call,
        Time::Real => a.ret < b.call,
    }
}

/// The initial values of keys, where exactly one value was read that nobody wrote.
fn guessed(ops: &[Operation<'_>]) -> BTreeMap<u64, Value> {
    let all = || ops.iter().flat_map(|op| op.input().as_array().unwrap());
    let written: Vec<(u64, &Value)> =
        all().filter(|step| step[0] != "r").map(|step| (key_of(step), &step[2])).collect();
    let mut read: BTreeMap<u64, BTreeSet<String>> = BTreeMap::new();
    for step in ops.iter().filter(|op| op.output().is_some()).flat_map(steps).filter(|step| step[0] == "r") {
        if !written.contains(&(key_of(step), &step[2])) {
            read.entry(key_of(step)).or_default().insert(step[2].to_string());
        }
    }
    let one = read.into_iter().filter(|(_, values)| values.len() == 1);
    one.filter_map(|(key, values)| Some((key, serde_json::from_str(values.first()?).ok()?)))
        .filter(|(_, value): &(u64, Value)| value.is_number())
        .collect()
}

/// Whether some total order of some transactions of the history, including all that completed, extends reads-from (and
/// session order) and satisfies the axiom.
pub(super) fn in_some_order(history: &History, axiom: Axiom, time: Time, guess: bool) -> bool {
    let all = history.operations().unwrap();
    let first = if guess { guessed(&all) } else { BTreeMap::new() };
    let ops: Vec<_> = all.into_iter().filter(|op| op.kind() != EventKind::Fail).collect();
    let open: Vec<usize> = (0..ops.len()).filter(|&i| ops[i].kind() == EventKind::Info).collect();
    (0..1_u32 << open.len()).any(|chosen| {
        let chosen = |i: &usize| open.iter().position(|o| o == i).is_none_or(|at| chosen & (1 << at) != 0);
        let ops: Vec<&Operation<'_>> = (0..ops.len()).filter(chosen).map(|i| &ops[i]).collect();
        Definition::of(&ops, time, &first, axiom).is_some_and(|d| d.some_order(axiom, &mut Vec::new()))
    })
}

struct Definition {
    n: usize,
    /// Session order and reads-from.
    so: Vec<Vec<bool>>,
    wr: Vec<Vec<bool>>,
    /// The reads of each transaction from others: key and writer (`None`: the initial value).
    reads: Vec<Vec<(u64, Option<usize>)>>,
    /// The last write, or the appends, of each transaction to each key.
    writes: Vec<BTreeMap<u64, Vec<Value>>>,
    /// Lists that were read.
    lists: Vec<(u64, Vec<Value>)>,
}

impl Definition {
    /// `None` if a read returned an uncommitted value, or contradicts the transaction's own steps.
    fn of(
        ops: &[&Operation<'_>],
        time: Time,
        first: &BTreeMap<u64, Value>,
        axiom: Axiom,
    ) -> Option<Definition> {
        let n = ops.len();
        let mut d = Definition {
            n,
            so: vec![vec![false; n]; n],
            wr: vec![vec![false; n]; n],
            reads: vec![Vec::new(); n],
            writes: vec![BTreeMap::new(); n],
            lists: Vec::new(),
        };
        for i in 0..n {
            for step in steps(ops[i]).iter().filter(|s| s[0] != "r") {
                let written = d.writes[i].entry(key_of(step)).or_default();
                if step[0] == "w" {
                    written.clear();
                }
                written.push(step[2].clone());
            }
            for j in 0..n {
                d.so[j][i] = precedes(time, ops[j], ops[i]);
            }
        }
        for i in (0..n).filter(|&i| ops[i].output().is_some()) {
            let mut own: BTreeMap<u64, Vec<&Value>> = BTreeMap::new();
            let mut before: BTreeMap<u64, Vec<Value>> = BTreeMap::new();
            for step in steps(ops[i]) {
                let key = key_of(step);
                if step[0] != "r" {
                    let own = own.entry(key).or_default();
                    if step[0] == "w" {
                        own.clear();
                    }
                    own.push(&step[2]);
                    continue;
                }
                // The list ends with the transaction's own appends.
                let list = step[2].as_array();
                let read: Vec<&Value> = list.map_or_else(|| vec![&step[2]], |list| list.iter().collect());
                let own = own.get(&key).map_or(&[][..], Vec::as_slice);
                if !read.ends_with(own) {
                    return None;
                }
                if let Some(list) = list {
                    d.lists.push((key, list.clone()));
                    let others = list[..list.len() - own.len()].to_vec();
                    let repeats = before.insert(key, others.clone()).is_none_or(|before| before == others);
                    if !repeats && (axiom == Axiom::Atomic || axiom == Axiom::Causal) {
                        return None;
                    }
                }
                if !own.is_empty() {
                    continue;
                }
                let Some(last) = read.last().filter(|last| !last.is_null()) else {
                    d.reads[i].push((key, None));
                    continue;
                };
                let wrote =
                    |&j: &usize| j != i && d.writes[j].get(&key).and_then(|w| w.last()) == Some(*last);
                match (0..n).find(wrote) {
                    Some(writer) => {
                        d.reads[i].push((key, Some(writer)));
                        d.wr[writer][i] = true;
                    }
                    None if first.get(&key) == Some(*last) => d.reads[i].push((key, None)),
                    None => return None,
                }
            }
        }
        Some(d)
    }

    fn some_order(&self, axiom: Axiom, order: &mut Vec<usize>) -> bool {
        if order.len() == self.n {
            return self.lists_are_in(order) && self.satisfies(axiom, order);
        }
        (0..self.n).any(|next| {
            let left = |i: &usize| !order.contains(i) && *i != next;
            if order.contains(&next) || (0..self.n).filter(left).any(|i| self.so[i][next] || self.wr[i][next])
            {
                return false;
            }
            order.push(next);
            let found = self.some_order(axiom, order);
            order.pop();
            found
        })
    }

    /// Whether every list that was read is a prefix of all appends in this order.
    fn lists_are_in(&self, order: &[usize]) -> bool {
        let mut whole: BTreeMap<u64, Vec<&Value>> = BTreeMap::new();
        for (key, appended) in order.iter().flat_map(|&t| &self.writes[t]) {
            whole.entry(*key).or_default().extend(appended);
        }
        self.lists.iter().all(|(key, list)| {
            let whole = whole.get(key).map_or(&[][..], Vec::as_slice);
            list.len() <= whole.len() && list.iter().zip(whole).all(|(a, b)| a == *b)
        })
    }

    fn satisfies(&self, axiom: Axiom, order: &[usize]) -> bool {
        let at = |t: usize| order.iter().position(|&o| o == t).unwrap() as i32;
        let row = |i: usize| Vec::from_iter((0..self.n).map(|j| self.so[i][j] || self.wr[i][j]));
        let mut reaches = Vec::from_iter((0..self.n).map(row));
        for k in 0..self.n {
            for i in 0..self.n {
                for j in 0..self.n {
                    reaches[i][j] |= reaches[i][k] && reaches[k][j];
                }
            }
        }
        (0..self.n).all(|t| {
            self.reads[t].iter().enumerate().all(|(p, &(key, from))| {
                (0..self.n).filter(|&b| Some(b) != from && self.writes[b].contains_key(&key)).all(|b| {
                    let premise = match axiom {
                        Axiom::None => false,
                        Axiom::Monotonic => self.reads[t][..p].iter().any(|r| r.1 == Some(b)),
                        Axiom::Atomic => self.so[b][t] || self.wr[b][t],
                        Axiom::Causal => reaches[b][t],
                    };
                    !premise || at(b) < from.map_or(-1, at)
                })
            })
        })
    }
}

/// Whether some order of the transactions that `level` allows explains every result. Without real time, a register may
/// begin with a value that nobody wrote.
pub(super) fn explained(history: &History, level: Level) -> bool {
    let ops = history.operations().unwrap();
    let all = ops.iter().flat_map(|op| op.input().as_array().unwrap());
    let written: Vec<Value> = all.filter(|step| step[0] == "w").cloned().collect();
    let guess = level.time() == Time::Any;
    let guessed = |key: &Value, value: &Value| {
        guess && value.is_number() && !written.contains(&json!(["w", key, value]))
    };
    let ops: Vec<_> = ops.into_iter().filter(|op| op.kind() != EventKind::Fail).collect();
    fn place(
        ops: &[Operation<'_>],
        time: Time,
        guessed: &impl Fn(&Value, &Value) -> bool,
        done: u32,
        state: &BTreeMap<u64, Value>,
    ) -> bool {
        let left = || (0..ops.len()).filter(|i| done & (1 << i) == 0);
        if left().all(|i| ops[i].kind() == EventKind::Info) {
            return true;
        }
        left().any(|i| {
            if left().any(|j| j != i && precedes(time, &ops[j], &ops[i])) {
                return false;
            }
            let mut after = state.clone();
            execute(&ops[i], &mut after, guessed) && place(ops, time, guessed, done | 1 << i, &after)
        })
    }
    place(&ops, level.time(), &guessed, 0, &BTreeMap::new())
}

fn execute(
    op: &Operation<'_>,
    state: &mut BTreeMap<u64, Value>,
    guessed: &impl Fn(&Value, &Value) -> bool,
) -> bool {
    steps(op).iter().all(|step| {
        let (key, value) = (step[1].as_u64().unwrap(), &step[2]);
        match step[0].as_str().unwrap() {
            "r" if op.output().is_none() => true,
            "r" => {
                let first = if guessed(&step[1], value) { value.clone() } else { Value::Null };
                let now = state.entry(key).or_insert(first);
                now == value || (now.is_null() && *value == json!([]))
            }
            "w" => {
                state.insert(key, value.clone());
                true
            }
            _ => {
                let now = state.entry(key).or_insert(Value::Null);
                if now.is_null() {
                    *now = json!([]);
                }
                now.as_array_mut().unwrap().push(value.clone());
                true
            }
        }
    })
}

/// Snapshot isolation: executes every transaction at two instants, one at which it reads, and one at which it commits,
/// unless another transaction has committed a write of the same key in between.
struct Snapshots<'h> {
    ops: Vec<Operation<'h>>,
    time: Time,
    first: BTreeMap<u64, Value>,
}

/// The state of the execution.
#[derive(Clone)]
struct Execution {
    far: BTreeMap<u64, Value>,
    /// For each running transaction, the values that it will commit.
    running: BTreeMap<usize, BTreeMap<u64, Value>>,
    committed: BTreeSet<usize>,
}

impl<'h> Snapshots<'h> {
    fn of(history: &'h History, level: Level) -> Self {
        let all = history.operations().unwrap();
        let first = if level.time() == Time::Any { guessed(&all) } else { BTreeMap::new() };
        let ops = all.into_iter().filter(|op| op.kind() != EventKind::Fail).collect();
        Snapshots { ops, time: level.time(), first }
    }

    fn explain(&self) -> bool {
        let so = Execution { far: self.first.clone(), running: BTreeMap::new(), committed: BTreeSet::new() };
        self.can_complete(&so)
    }

    fn can_complete(&self, so: &Execution) -> bool {
        let all = 0..self.ops.len();
        if all.clone().all(|i| self.ops[i].kind() == EventKind::Info || so.committed.contains(&i)) {
            return true;
        }
        let begins = |i: usize| {
            if so.running.contains_key(&i)
                || so.committed.contains(&i)
                || all
                    .clone()
                    .any(|j| !so.committed.contains(&j) && precedes(self.time, &self.ops[j], &self.ops[i]))
            {
                return false;
            }
            let Some(writes) = self.execute(i, &so.far) else {
                return false;
            };
            let mut so = so.clone();
            so.running.insert(i, writes);
            self.can_complete(&so)
        };
        let commits = |(i, writes): (&usize, &BTreeMap<u64, Value>)| {
            let mut so = so.clone();
            so.running.remove(i);
            so.committed.insert(*i);
            // Of two overlapping transactions that write the same key, the second cannot commit.
            let clash = |other: &BTreeMap<u64, Value>| other.keys().any(|key| writes.contains_key(key));
            if so.running.values().any(clash) {
                return false;
            }
            so.far.extend(writes.clone());
            self.can_complete(&so)
        };
        so.running.iter().any(commits) || all.clone().any(begins)
    }

    /// The transaction's writes if it reads from this snapshot; `None` if its recorded reads contradict that.
    fn execute(&self, i: usize, snapshot: &BTreeMap<u64, Value>) -> Option<BTreeMap<u64, Value>> {
        let mut now = snapshot.clone();
        let written = steps(&self.ops[i]).iter().filter(|step| step[0] != "r").map(key_of);
        execute(&self.ops[i], &mut now, &|_, _| false)
            .then(|| written.map(|key| (key, now[&key].clone())).collect())
    }
}
