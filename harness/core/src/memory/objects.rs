//! All standard objects except registers, each behind one lock.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::{Map, Value, json};

use crate::{BoxFuture, Client, Key, Op, Outcome};

/// A bug affects one in this many operations.
const AFFECTED_ONE_IN: u64 = 13;
/// The bug `shared-lock` grants one in this many requests for a lock that is held.
const SHARED_ONE_IN: u64 = 7;
/// How many changes of an entry are kept; earlier ones are compacted.
const CHANGES_KEPT: usize = 64;

/// Runs an operation on an object, for the client with this number.
type Act = fn(&mut State, u64, &Op) -> Outcome;

/// All objects, and the bug they have.
#[derive(Debug)]
pub(super) struct Objects {
    state: Mutex<State>,
    clients: AtomicU64,
}

#[derive(Debug, Default)]
struct State {
    bug: Option<&'static str>,
    /// How many operations the bug could have affected.
    chances: u64,
    sets: HashMap<Option<Key>, Vec<Value>>,
    logs: HashMap<Option<Key>, Vec<Value>>,
    counters: HashMap<Option<Key>, i64>,
    queues: HashMap<Option<Key>, VecDeque<Value>>,
    locks: HashMap<Option<Key>, Lock>,
    accounts: BTreeMap<String, i64>,
    /// The objects of transactions: each value with the previous one.
    cells: HashMap<String, [Value; 2]>,
    ids: u64,
    echo: Value,
    entries: Entries,
    leases: HashSet<Option<Key>>,
    job_queues: HashMap<Option<Key>, JobQueue>,
}

#[derive(Debug, Default)]
struct Lock {
    holder: Option<u64>,
    token: u64,
}

#[derive(Debug, Default)]
struct Entries {
    revision: u64,
    by_key: HashMap<Option<Key>, Entry>,
}

#[derive(Debug, Default)]
struct Entry {
    /// Revisions and values; null for a deletion.
    changes: VecDeque<(u64, Value)>,
    /// The changes before this revision are gone.
    compacted: u64,
}

#[derive(Debug, Default)]
struct JobQueue {
    waiting: VecDeque<Value>,
    /// The jobs that were taken and not acknowledged.
    taken: VecDeque<Value>,
}

impl Objects {
    pub(super) fn new(bug: Option<&'static str>) -> Self {
        Objects { state: Mutex::new(State { bug, ..State::default() }), clients: AtomicU64::new(0) }
    }
}

/// A client of one kind of object.
pub(super) struct ObjectClient {
    objects: Arc<Objects>,
    id: u64,
    act: Act,
}

impl ObjectClient {
    /// `None` if the workload does not use one of these objects.
    pub(super) fn new(workload: &str, objects: &Arc<Objects>) -> Option<Self> {
        let act: Act = match workload {
            "set" => State::set,
            "counter" => State::counter,
            "queue" => State::queue,
            "log" => State::log,
            "lock" => State::lock,
            "bank" => State::bank,
            "append" | "wr" => State::transaction,
            "ids" => State::generate,
            "echo" => State::echo,
            "watch" => State::watch,
            "lease" => State::lease,
            "jobs" => State::jobs,
            _ => return None,
        };
        let id = objects.clients.fetch_add(1, Ordering::Relaxed);
        Some(ObjectClient { objects: Arc::clone(objects), id, act })
    }
}

impl Client for ObjectClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        let mut state = self.objects.state.lock().unwrap_or_else(PoisonError::into_inner);
        Box::pin(std::future::ready((self.act)(&mut state, self.id, op)))
    }
}

impl Drop for ObjectClient {
    /// A lock belongs to a session, which ends with its client.
    fn drop(&mut self) {
        let mut state = self.objects.state.lock().unwrap_or_else(PoisonError::into_inner);
        state
            .locks
            .values_mut()
            .filter(|lock| lock.holder == Some(self.id))
            .for_each(|lock| lock.holder = None);
    }
}

fn unknown(op: &Op) -> Outcome {
    Outcome::Fail(format!("the memory target does not support `{}` of {}", op.f, op.value).into())
}

impl State {
    /// Whether this operation is affected by the bug of this name.
    fn affected_by(&mut self, bug: &str) -> bool {
        let has_bug = self.bug == Some(bug);
        self.chances += u64::from(has_bug);
        has_bug && self.chances.is_multiple_of(AFFECTED_ONE_IN)
    }

    fn set(&mut self, _client: u64, op: &Op) -> Outcome {
        match &*op.f {
            "add" => {
                let forgotten = self.affected_by("forgotten-add");
                let set = self.sets.entry(op.key.clone()).or_default();
                if !forgotten && !set.contains(&op.value) {
                    set.push(op.value.clone());
                }
                Outcome::Ok(op.value.clone())
            }
            "remove" => {
                self.sets.entry(op.key.clone()).or_default().retain(|element| *element != op.value);
                Outcome::Ok(op.value.clone())
            }
            "read" => Outcome::Ok(self.sets.get(&op.key).cloned().unwrap_or_default().into()),
            _ => unknown(op),
        }
    }

    fn counter(&mut self, _client: u64, op: &Op) -> Outcome {
        match (&*op.f, op.value.as_i64()) {
            ("add", Some(delta)) => {
                let times = if self.affected_by("double-count") { 2 } else { 1 };
                *self.counters.entry(op.key.clone()).or_default() += times * delta;
                Outcome::Ok(op.value.clone())
            }
            ("read", _) => Outcome::Ok(json!(self.counters.get(&op.key).unwrap_or(&0))),
            _ => unknown(op),
        }
    }

    fn queue(&mut self, _client: u64, op: &Op) -> Outcome {
        let forgotten = op.f == "enqueue" && self.affected_by("lost-message");
        let queue = self.queues.entry(op.key.clone()).or_default();
        match &*op.f {
            "enqueue" => {
                queue.extend((!forgotten).then(|| op.value.clone()));
                Outcome::Ok(op.value.clone())
            }
            "dequeue" => Outcome::Ok(queue.pop_front().unwrap_or_default()),
            "drain" => Outcome::Ok(queue.drain(..).collect()),
            _ => unknown(op),
        }
    }

    fn log(&mut self, _client: u64, op: &Op) -> Outcome {
        let rewritten = op.f == "append" && self.affected_by("rewritten-log");
        let log = self.logs.entry(op.key.clone()).or_default();
        match &*op.f {
            "append" => {
                if rewritten {
                    log.pop();
                }
                log.push(op.value.clone());
                Outcome::Ok(json!(log.len() - 1))
            }
            "read" => Outcome::Ok(log.clone().into()),
            "poll" => {
                let from = op.value.as_u64().unwrap_or(0) as usize;
                Outcome::Ok(log.iter().enumerate().skip(from).map(|(at, entry)| json!([at, entry])).collect())
            }
            _ => unknown(op),
        }
    }

    fn lock(&mut self, client: u64, op: &Op) -> Outcome {
        let broken = self.bug == Some("shared-lock");
        let lock = self.locks.entry(op.key.clone()).or_default();
        match &*op.f {
            "acquire" => {
                if lock.holder.is_some() {
                    self.chances += 1;
                    if !broken || !self.chances.is_multiple_of(SHARED_ONE_IN) {
                        return Outcome::Fail("another client holds it".into());
                    }
                }
                lock.holder = Some(client);
                lock.token += 1;
                Outcome::Ok(json!(lock.token))
            }
            "release" if lock.holder == Some(client) => {
                lock.holder = None;
                Outcome::Ok(op.value.clone())
            }
            "release" => Outcome::Fail("this client does not hold it".into()),
            _ => unknown(op),
        }
    }

    fn bank(&mut self, _client: u64, op: &Op) -> Outcome {
        match &*op.f {
            "open" => {
                for (account, balance) in op.value.as_object().into_iter().flatten() {
                    self.accounts.entry(account.clone()).or_insert(balance.as_i64().unwrap_or(0));
                }
                Outcome::Ok(op.value.clone())
            }
            "transfer" => {
                let vanishing = self.affected_by("vanishing-money");
                let [from, to] = ["from", "to"].map(|end| op.value[end].to_string());
                let amount = op.value["amount"].as_i64().unwrap_or(0);
                match self.accounts.get_mut(&from) {
                    Some(balance) if *balance >= amount => *balance -= amount,
                    _ => return Outcome::Fail("insufficient funds".into()),
                }
                if !vanishing {
                    *self.accounts.entry(to).or_default() += amount;
                }
                Outcome::Ok(op.value.clone())
            }
            "read" => {
                let balances =
                    self.accounts.iter().map(|(account, balance)| (account.clone(), json!(balance)));
                Outcome::Ok(Value::Object(balances.collect::<Map<_, _>>()))
            }
            _ => unknown(op),
        }
    }

    /// A transaction of steps `["r", key, null]`, `["w", key, value]` and `["append", key, element]`.
    fn transaction(&mut self, _client: u64, op: &Op) -> Outcome {
        let stale = self.affected_by("stale-list") || self.affected_by("stale-snapshot");
        let mut steps = op.value.as_array().cloned().unwrap_or_default();
        let mut own: Vec<String> = Vec::new();
        for step in &mut steps {
            let key = step[1].to_string();
            let cell = self.cells.entry(key.clone()).or_default();
            match step[0].as_str() {
                // A transaction always sees its own writes.
                Some("r") => step[2] = cell[usize::from(stale && !own.contains(&key))].clone(),
                Some("w") => {
                    *cell = [step[2].clone(), cell[0].clone()];
                    own.push(key);
                }
                Some("append") => {
                    let mut list = cell[0].as_array().cloned().unwrap_or_default();
                    list.push(step[2].clone());
                    *cell = [list.into(), cell[0].clone()];
                    own.push(key);
                }
                _ => return unknown(op),
            }
        }
        Outcome::Ok(steps.into())
    }

    fn generate(&mut self, _client: u64, op: &Op) -> Outcome {
        if op.f != "generate" {
            return unknown(op);
        }
        self.ids += u64::from(!self.affected_by("repeated-id"));
        Outcome::Ok(json!(self.ids))
    }

    fn echo(&mut self, _client: u64, op: &Op) -> Outcome {
        let before = std::mem::replace(&mut self.echo, op.value.clone());
        Outcome::Ok(if self.affected_by("old-echo") { before } else { op.value.clone() })
    }

    /// Entries with a history of changes. Every call of `watch` reads that history anew.
    fn watch(&mut self, _client: u64, op: &Op) -> Outcome {
        let Entries { revision, by_key } = &mut self.entries;
        let entry = by_key.entry(op.key.clone()).or_default();
        match (&*op.f, op.value.as_u64()) {
            ("delete", _) if entry.changes.back().is_none_or(|(_, value)| value.is_null()) => {
                Outcome::Ok(Value::Null)
            }
            ("put" | "delete", _) => {
                *revision += 1;
                entry.changes.push_back((*revision, op.value.clone()));
                if entry.changes.len() > CHANGES_KEPT {
                    entry.compacted = entry.changes.pop_front().map_or(0, |(dropped, _)| dropped + 1);
                }
                Outcome::Ok(json!(revision))
            }
            ("watch", Some(from)) if from < entry.compacted => {
                Outcome::Ok(json!({ "compacted": entry.compacted }))
            }
            ("watch", Some(from)) => {
                let is_skipped =
                    |at: u64| self.bug == Some("skipped-change") && at.is_multiple_of(AFFECTED_ONE_IN);
                let changes = entry.changes.iter().filter(|(at, _)| *at >= from && !is_skipped(*at));
                Outcome::Ok(changes.map(|change| json!(change)).collect())
            }
            _ => unknown(op),
        }
    }

    /// Leases. They never expire, because this crate reads no clock.
    fn lease(&mut self, _client: u64, op: &Op) -> Outcome {
        let exists = self.leases.contains(&op.key);
        match &*op.f {
            "grant" => {
                self.leases.insert(op.key.clone());
                Outcome::Ok(op.value.clone())
            }
            "renew" => {
                if self.affected_by("dropped-lease") {
                    self.leases.remove(&op.key);
                }
                Outcome::Ok(exists.into())
            }
            "observe" => Outcome::Ok(exists.into()),
            _ => unknown(op),
        }
    }

    /// Job queues. Without a clock, a job that was taken is delivered again whenever no new one waits.
    fn jobs(&mut self, _client: u64, op: &Op) -> Outcome {
        let redelivers = self.bug != Some("no-redelivery");
        let JobQueue { waiting, taken } = self.job_queues.entry(op.key.clone()).or_default();
        match &*op.f {
            "put" => {
                waiting.push_back(op.value.clone());
                Outcome::Ok(op.value.clone())
            }
            "take" => {
                let job = waiting.pop_front().or_else(|| redelivers.then(|| taken.pop_front())?);
                taken.extend(job.clone());
                Outcome::Ok(job.unwrap_or_default())
            }
            "ack" => {
                let place = taken.iter().position(|job| *job == op.value);
                Outcome::Ok(place.and_then(|place| taken.remove(place)).is_some().into())
            }
            _ => unknown(op),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(workload: &str, objects: &Arc<Objects>) -> ObjectClient {
        ObjectClient::new(workload, objects).unwrap()
    }

    fn ask(client: &mut ObjectClient, f: &'static str, value: Value) -> Outcome {
        let mut state = client.objects.state.lock().unwrap();
        (client.act)(&mut state, client.id, &Op { f: f.into(), key: Some(Key::Int(1)), value })
    }

    #[test]
    fn objects_return_the_expected_results() {
        let objects = Arc::new(Objects::new(None));
        for (workload, f, value, answer) in [
            ("set", "add", json!(5), json!(5)),
            ("set", "read", Value::Null, json!([5])),
            ("counter", "add", json!(3), json!(3)),
            ("counter", "read", Value::Null, json!(3)),
            ("queue", "enqueue", json!(1), json!(1)),
            ("queue", "enqueue", json!(2), json!(2)),
            ("queue", "dequeue", Value::Null, json!(1)),
            ("queue", "drain", Value::Null, json!([2])),
            ("queue", "dequeue", Value::Null, Value::Null),
            ("log", "append", json!(7), json!(0)),
            ("log", "append", json!(8), json!(1)),
            ("log", "poll", json!(1), json!([[1, 8]])),
            ("bank", "open", json!({"0": 5, "1": 0}), json!({"0": 5, "1": 0})),
            (
                "bank",
                "transfer",
                json!({"from": 0, "to": 1, "amount": 2}),
                json!({"from": 0, "to": 1, "amount": 2}),
            ),
            ("bank", "read", Value::Null, json!({"0": 3, "1": 2})),
            (
                "append",
                "txn",
                json!([["append", 1, 9], ["r", 1, null]]),
                json!([["append", 1, 9], ["r", 1, [9]]]),
            ),
            ("wr", "txn", json!([["r", 2, null], ["w", 2, 4]]), json!([["r", 2, null], ["w", 2, 4]])),
            ("ids", "generate", Value::Null, json!(1)),
            ("echo", "echo", json!("hello"), json!("hello")),
        ] {
            assert_eq!(ask(&mut client(workload, &objects), f, value), Outcome::Ok(answer), "{workload} {f}");
        }
        let mut poor = client("bank", &objects);
        assert!(matches!(
            ask(&mut poor, "transfer", json!({"from": 0, "to": 1, "amount": 9})),
            Outcome::Fail(_)
        ));
    }

    #[test]
    fn a_lock_has_one_holder_and_is_released_when_its_client_ends() {
        let objects = Arc::new(Objects::new(None));
        let (mut one, mut other) = (client("lock", &objects), client("lock", &objects));
        assert_eq!(ask(&mut one, "acquire", Value::Null), Outcome::Ok(json!(1)));
        assert!(matches!(ask(&mut other, "acquire", Value::Null), Outcome::Fail(_)));
        assert!(matches!(ask(&mut other, "release", Value::Null), Outcome::Fail(_)));
        drop(one);
        assert_eq!(ask(&mut other, "acquire", Value::Null), Outcome::Ok(json!(2)));
        assert_eq!(ask(&mut other, "release", json!(2)), Outcome::Ok(json!(2)));
    }
}
