//! The simulation: clients, one copy of the objects, and a schedule of events.
//!
//! Each operation has a random duration, mostly short and sometimes twenty times as long, and takes effect at a random
//! instant within it. So the order of the effects explains every answer: the history is linearizable by construction.
//! An open operation is never answered. With probability 1/2 it takes effect, perhaps long after its client gave up and
//! continued as a new process. (An open acquisition of a lock never takes effect, and an open release always does,
//! because otherwise nobody could get the lock again.)
//!
//! Operations are yielded in the order of their invocations, each as soon as it and all before it are complete. So
//! memory use depends on how many run at once, in addition to the content of the objects.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, VecDeque};

use crate::clients::Clients;
use crate::draws::Draws;
use crate::objects::Object;
use crate::operation::{Ended, Function, Simulated};
use crate::parameters::Parameters;
use crate::store::Store;

/// How much longer a slow operation takes.
const SLOW_FACTOR: u64 = 20;
/// The timeout of clients, in mean latencies.
const TIMEOUT_LATENCIES: u64 = 10;

/// A scheduled event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Due {
    /// A client begins its next operation.
    Begin(usize),
    /// An operation takes effect.
    Effect(u64),
    /// An operation is answered.
    End(u64),
}

/// An operation that has begun, and its state so far.
struct OpenOperation {
    op: Simulated,
    client: usize,
    complete: bool,
}

/// A running simulation. Yields operations in the order of their invocations.
pub(crate) struct Simulation {
    parameters: Parameters,
    draws: Draws,
    clients: Clients,
    store: Store,
    /// By time, then in the order in which they were scheduled.
    schedule: BinaryHeap<Reverse<(u64, u64, Due)>>,
    planned: u64,
    /// The number of invocations and completions so far.
    position: u64,
    /// The number of operations begun.
    begun: u64,
    /// Operations that were not yielded yet, in order.
    running: VecDeque<OpenOperation>,
    /// Open operations that were yielded, and will still take effect.
    late: HashMap<u64, Simulated>,
    dropped: bool,
}

impl Simulation {
    pub(crate) fn new(parameters: &Parameters) -> Self {
        let mut simulation = Simulation {
            draws: Draws::new(parameters.seed),
            clients: Clients::new(parameters),
            store: Store::new(parameters.object),
            schedule: BinaryHeap::new(),
            planned: 0,
            position: 0,
            begun: 0,
            running: VecDeque::new(),
            late: HashMap::new(),
            dropped: false,
            parameters: parameters.clone(),
        };
        for client in 0..parameters.clients as usize {
            let at = simulation.draws.below(2 * parameters.latency);
            simulation.plan(at, Due::Begin(client));
        }
        simulation
    }

    fn plan(&mut self, at: u64, due: Due) {
        self.schedule.push(Reverse((at, self.planned, due)));
        self.planned += 1;
    }

    fn begin(&mut self, now: u64, client: usize) {
        if self.begun >= self.parameters.operations {
            return;
        }
        let number = self.begun;
        let mut op = self.clients.ask(client, number, self.position, now, &mut self.draws);
        let Parameters { latency, .. } = self.parameters;
        let mut takes = 1 + self.draws.below(2 * latency);
        if self.draws.per_million(self.parameters.tail_per_million) {
            takes *= SLOW_FACTOR;
        }
        let effect = self.draws.below(takes + 1);
        let open = self.draws.per_million(self.parameters.open_per_million);
        op.returned_at = now + if open { TIMEOUT_LATENCIES * latency } else { takes };
        self.position += 1;
        self.begun += 1;
        if open {
            op.ended = Ended::Open;
            let drawn = self.draws.below(2) == 0;
            let after = self.draws.below(SLOW_FACTOR * latency);
            let lock = matches!(self.parameters.object, Object::Lock | Object::FencedLock);
            if if lock { op.function == Function::Release } else { drawn } {
                self.plan(now + after, Due::Effect(number));
                self.late.insert(number, op.clone());
            }
            self.clients.timed_out(client);
            self.plan(op.returned_at, Due::Begin(client));
        } else {
            let share = self.parameters.fail_per_million;
            if share > 0 && self.draws.per_million(share) {
                op.ended = Ended::Fail;
            } else {
                self.plan(now + effect, Due::Effect(number));
            }
            self.plan(op.returned_at, Due::End(number));
        }
        self.running.push_back(OpenOperation { op, client, complete: open });
    }

    fn effect(&mut self, number: u64) {
        let draws = &mut self.draws;
        let choose = |elements: &[i64]| draws.below(elements.len() as u64) as usize;
        if let Some(mut op) = self.late.remove(&number) {
            self.store.apply(&mut op, choose);
            return;
        }
        let Some(OpenOperation { op, .. }) = slot(&mut self.running, number) else {
            return;
        };
        let place = self.parameters.operations * self.parameters.at_percent / 100;
        if self.parameters.drop_write && !self.dropped && number >= place && is_write(op.function) {
            self.dropped = true;
        } else if !self.store.apply(op, choose) {
            op.ended = Ended::Fail;
        }
    }

    fn end(&mut self, now: u64, number: u64) {
        let Some(running) = slot(&mut self.running, number) else {
            return;
        };
        running.op.ret = Some(self.position);
        running.complete = true;
        self.position += 1;
        self.clients.answered(running.client, &running.op);
        let gap = 1 + self.draws.below(2 * self.parameters.gap);
        let client = running.client;
        self.plan(now + gap, Due::Begin(client));
    }
}

/// The entry of an operation that was not yielded yet.
fn slot(running: &mut VecDeque<OpenOperation>, number: u64) -> Option<&mut OpenOperation> {
    let first = running.front()?.op.number;
    running.get_mut(usize::try_from(number.checked_sub(first)?).ok()?)
}

/// Whether the loss of its effect may be noticed.
fn is_write(function: Function) -> bool {
    function.gives() || matches!(function, Function::Write | Function::Increment)
}

impl Iterator for Simulation {
    type Item = Simulated;

    fn next(&mut self) -> Option<Simulated> {
        while self.running.front().is_none_or(|running| !running.complete) {
            let Reverse((now, _, due)) = self.schedule.pop()?;
            match due {
                Due::Begin(client) => self.begin(now, client),
                Due::Effect(number) => self.effect(number),
                Due::End(number) => self.end(now, number),
            }
        }
        self.running.pop_front().map(|running| running.op)
    }
}
