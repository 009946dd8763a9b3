//! The clients' requests, and what they remember of the answers.
//!
//! The order in which random numbers are drawn determines the history of a seed, so it must never change.

use std::collections::HashMap;

use crate::draws::{Draws, Keys};
use crate::objects::{ACCOUNTS, Object};
use crate::operation::{Answer, Function, Simulated, TransactionStep, What};
use crate::parameters::Parameters;

/// All clients.
#[derive(Clone, Debug)]
pub(crate) struct Clients {
    parameters: Parameters,
    keys: Keys,
    /// The current process number of each client.
    processes: Vec<u64>,
    next_process: u64,
    /// For objects with compare-and-set: the newest value that each client knows, by key.
    known: Vec<HashMap<u64, i64>>,
    /// The lock that each client holds, with its token.
    held: Vec<Option<(u64, i64)>>,
    /// The last unique value, by key.
    fresh: HashMap<u64, i64>,
    /// The current key of each drawn index: lists are replaced after some appends.
    current: Vec<u64>,
    next_key: u64,
    appended: HashMap<u64, u64>,
}

impl Clients {
    pub(crate) fn new(parameters: &Parameters) -> Self {
        let clients = parameters.clients as usize;
        Clients {
            parameters: parameters.clone(),
            keys: Keys::new(parameters.spread, parameters.keys),
            processes: (0..parameters.clients).collect(),
            next_process: parameters.clients,
            known: vec![HashMap::new(); clients],
            held: vec![None; clients],
            fresh: HashMap::new(),
            current: (0..parameters.keys).collect(),
            next_key: parameters.keys,
            appended: HashMap::new(),
        }
    }

    /// A client's next operation, which begins at the position `call` and the time `now`. `number` is its position among
    /// all operations.
    pub(crate) fn ask(
        &mut self,
        client: usize,
        number: u64,
        call: u64,
        now: u64,
        draws: &mut Draws,
    ) -> Simulated {
        let drawn = self.keys.draw(draws);
        let key = self.current[drawn];
        let reads = draws.below(100) < self.parameters.read_percent;
        let process = self.processes[client];
        let mut request = Simulated { key, ..Simulated::begun(number, process, Function::Read, call, now) };
        let (function, args) = match self.parameters.object {
            Object::Register if reads => (Function::Read, [0; 2]),
            Object::Register => (Function::Write, [self.value(key, draws), 0]),
            Object::CasRegister | Object::VersionedRegister => self.cas(client, key, reads, draws),
            Object::Kv if reads => (Function::Get, [0; 2]),
            Object::Kv => {
                let function = if draws.below(4) == 0 { Function::Put } else { Function::AppendText };
                (function, [self.fresh(key), 0])
            }
            Object::Queue | Object::UnorderedQueue if reads => (Function::Dequeue, [0; 2]),
            Object::Queue | Object::UnorderedQueue => (Function::Enqueue, [self.fresh(key), 0]),
            Object::Stack if reads => (Function::Pop, [0; 2]),
            Object::Stack => (Function::Push, [self.fresh(key), 0]),
            Object::PriorityQueue if reads => {
                (if draws.below(4) == 0 { Function::Peek } else { Function::Poll }, [0; 2])
            }
            Object::PriorityQueue => (Function::Insert, [scattered(self.fresh(key)), 0]),
            Object::Set => self.set(number, draws),
            Object::GrowSet if self.reads_all(number) => (Function::Members, [0; 2]),
            Object::GrowSet => (Function::Add, [self.fresh(key), 0]),
            Object::List if reads => (Function::Elements, [0; 2]),
            Object::List => {
                request.key = self.append_key(drawn);
                (Function::Append, [self.fresh(request.key), 0])
            }
            Object::Counter if reads => (Function::Count, [0; 2]),
            Object::Counter => {
                let values = self.parameters.values;
                (Function::Increment, [if values == 0 { 1 } else { 1 + draws.below(values) as i64 }, 0])
            }
            Object::Lock | Object::FencedLock => match self.held[client] {
                Some((held, token)) => {
                    request.key = held;
                    (Function::Release, [token, 0])
                }
                None => (Function::Acquire, [0; 2]),
            },
            Object::Ledger if reads => (Function::Balances, [0; 2]),
            Object::Ledger => {
                let from = draws.below(ACCOUNTS as u64);
                let to = (from + 1 + draws.below(ACCOUNTS as u64 - 1)) % ACCOUNTS as u64;
                request.args[2] = 1 + draws.below(20) as i64;
                (Function::Transfer, [from as i64, to as i64])
            }
            Object::ListAppend | Object::RwRegister | Object::MultiRegister => {
                request.steps = self.steps(draws);
                (Function::Transaction, [0; 2])
            }
        };
        request.function = function;
        request.args[..2].copy_from_slice(&args);
        request
    }

    fn fresh(&mut self, key: u64) -> i64 {
        let fresh = self.fresh.entry(key).or_default();
        *fresh += 1;
        *fresh
    }

    fn value(&mut self, key: u64, draws: &mut Draws) -> i64 {
        match self.parameters.values {
            0 => self.fresh(key),
            values => 1 + draws.below(values) as i64,
        }
    }

    fn cas(&mut self, client: usize, key: u64, reads: bool, draws: &mut Draws) -> (Function, [i64; 2]) {
        if reads {
            return (Function::Read, [0; 2]);
        }
        if draws.below(2) == 0 {
            return (Function::Write, [self.value(key, draws), 0]);
        }
        let from = match self.parameters.values {
            // Only a value that exists can be found.
            0 => self.known[client].get(&key).copied().unwrap_or(0),
            values => 1 + draws.below(values) as i64,
        };
        (Function::Cas, [from, self.value(key, draws)])
    }

    fn set(&mut self, number: u64, draws: &mut Draws) -> (Function, [i64; 2]) {
        if self.parameters.read_every > 0 && self.reads_all(number) {
            return (Function::Members, [0; 2]);
        }
        let values = if self.parameters.values == 0 { 100 } else { self.parameters.values };
        let element = 1 + draws.below(values) as i64;
        let function = match draws.below(3) {
            0 => Function::AddNew,
            1 => Function::Remove,
            _ => Function::Contains,
        };
        (function, [element, 0])
    }

    fn reads_all(&self, number: u64) -> bool {
        let every = match self.parameters.read_every {
            0 => (self.parameters.operations / 100).max(4),
            every => every,
        };
        (number + 1).is_multiple_of(every)
    }

    /// The key of the list to append to: a new one if the current one has had its share.
    fn append_key(&mut self, drawn: usize) -> u64 {
        let key = self.current[drawn];
        let appended = self.appended.entry(key).or_default();
        *appended += 1;
        if *appended <= self.parameters.appends_per_key {
            return key;
        }
        self.appended.remove(&key);
        self.fresh.remove(&key);
        let key = self.next_key;
        self.next_key += 1;
        self.current[drawn] = key;
        self.appended.insert(key, 1);
        key
    }

    fn steps(&mut self, draws: &mut Draws) -> Vec<TransactionStep> {
        let lists = self.parameters.object == Object::ListAppend;
        let steps = 1 + draws.below(self.parameters.steps);
        let mut step = |_| {
            let drawn = self.keys.draw(draws);
            if draws.below(100) < self.parameters.read_percent {
                let what = if lists { What::List(Vec::new()) } else { What::Value(0) };
                return TransactionStep { key: self.current[drawn], what };
            }
            let (key, value) = match self.parameters.object {
                Object::MultiRegister => (drawn as u64, self.value(drawn as u64, draws)),
                _ => {
                    let key = self.append_key(drawn);
                    (key, self.fresh(key))
                }
            };
            TransactionStep { key, what: if lists { What::Append(value) } else { What::Write(value) } }
        };
        (0..steps).map(&mut step).collect()
    }

    /// The client gave up waiting, and continues as a new process.
    pub(crate) fn timed_out(&mut self, client: usize) {
        self.processes[client] = self.next_process;
        self.next_process += 1;
        self.held[client] = None;
    }

    /// The client got an answer.
    pub(crate) fn answered(&mut self, client: usize, op: &Simulated) {
        let known = match (op.function, &op.answer) {
            (Function::Read, Answer::Number(value) | Answer::Versioned(_, value)) => Some(*value),
            (Function::Write, _) if op.is_ok() => Some(op.args[0]),
            (Function::Cas, _) if op.is_ok() => Some(op.args[1]),
            (Function::Acquire, Answer::Number(token)) if op.is_ok() => {
                self.held[client] = Some((op.key, *token));
                None
            }
            (Function::Release, _) if op.is_ok() => {
                self.held[client] = None;
                None
            }
            _ => None,
        };
        if let Some(value) = known.filter(|_| self.parameters.object != Object::Register) {
            self.known[client].insert(op.key, value);
        }
    }
}

/// Turns increasing numbers into different ones without an order: an odd factor is invertible modulo a power of two.
fn scattered(number: i64) -> i64 {
    i64::from((number as u32).wrapping_mul(0x9E37_79B1))
}
