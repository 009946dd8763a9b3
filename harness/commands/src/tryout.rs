//! Tries a system or a client: runs a few operations of each kind, one after another, and collects the outcomes.

mod rows;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ordeal_core::{
    Ask, Client, ErrorKind, Event, EventKind, Generator, HarnessEvent, History, Key, Next, Op, OpError,
    Outcome, Phase, Plan, Process, Verdict, Workload, names,
};
use ordeal_engine::error::{Error, Result};
use ordeal_runner::send_again;
use ordeal_workloads::find_pattern;

use self::rows::Repetition;
pub use self::rows::Tried;

/// The number of keys in use at a time.
pub const KEYS: u64 = 2;
/// More keys than one tryout uses in all: transactions move on to new ones.
pub const KEY_RANGE: i64 = 100;
/// The operations of the load to try, and the most while some kind has not succeeded.
const OPERATIONS: usize = 80;
const OPERATIONS_MAX: usize = 400;
/// After more client errors than this, no further operations are tried.
const CLIENT_ERRORS_MAX: usize = 6;
/// The time limit for the load, and again for the final reads.
const TIME_MAX: Duration = Duration::from_secs(10);
/// The pause after an operation, in which a surplus line of a client can arrive.
const PAUSE: Duration = Duration::from_millis(1);
/// The pause between two rounds of final reads.
const REREAD_AFTER: Duration = Duration::from_millis(500);
/// How often a write is sent again before its error counts. One may be an accident.
const REPETITIONS: usize = 2;

/// What to try.
pub struct Tryout<'a> {
    pub workload: &'a dyn Workload,
    pub plan: &'a Plan,
    /// Added to the keys of a standard object, because checkers expect keys that were never used.
    pub first_key: i64,
    /// How long the system says that its nodes may take to converge.
    pub settle: Duration,
    /// Makes a client for a node.
    pub connect: &'a dyn Fn(usize) -> Result<Box<dyn Client>>,
}

/// A tryout in progress.
struct Attempt<'a> {
    tryout: Tryout<'a>,
    is_object: bool,
    /// The process and the client of each worker. They are assigned to the nodes in turn.
    clients: Vec<(u64, Option<Box<dyn Client>>)>,
    begun: Instant,
    history: History,
    /// The last acknowledged write of each function that a run may send again, with its node.
    written: BTreeMap<String, (usize, Op)>,
    tried: Tried,
}

impl Tryout<'_> {
    /// Runs operations of the workload on each node in turn.
    ///
    /// # Errors
    /// When no client can be made.
    pub async fn run(self) -> Result<Tried> {
        let mut attempt = Attempt {
            is_object: ordeal_workloads::find(self.workload.name())
                .is_some_and(|entry| !entry.calls.is_empty()),
            clients: (0..self.plan.nodes.max(self.plan.concurrency) as u64)
                .map(|process| (process, None))
                .collect(),
            tryout: self,
            begun: Instant::now(),
            history: History::default(),
            written: BTreeMap::new(),
            tried: Tried::default(),
        };
        if attempt.open().await? {
            attempt.load().await?;
            if attempt.tried.client_errors == 0 {
                attempt.final_reads().await?;
                attempt.repeat_writes().await?;
            }
        }
        Ok(attempt.tried)
    }
}

impl Attempt<'_> {
    /// Prepares the system for the load, and returns whether that succeeded.
    async fn open(&mut self) -> Result<bool> {
        let Tryout { workload, plan, .. } = self.tryout;
        self.record(HarnessEvent::Phase(Phase::Load).at(0));
        'opening: for op in workload.opening(plan) {
            for node in 0..plan.nodes {
                if self.invoke(node, op.clone()).await?.kind == EventKind::Ok {
                    continue 'opening;
                }
            }
            return Ok(false);
        }
        // These are not repeated at the end of a run.
        self.written.clear();
        Ok(true)
    }

    async fn load(&mut self) -> Result<()> {
        let Tryout { workload, plan, .. } = self.tryout;
        let mut load = workload.generator(plan);
        let events_before = self.history.events.len();
        for turn in 0..OPERATIONS_MAX {
            // The generator may let a client wait for the others.
            let mut workers = (turn % plan.nodes..self.clients.len()).step_by(plan.nodes);
            let Some((worker, op)) = workers.find_map(|it| Some((it, self.next(&mut *load, it)?))) else {
                continue;
            };
            load.observe(&self.invoke(worker, op).await?);
            let enough = turn + 1 >= OPERATIONS && !self.tried.is_partly_ok();
            if enough || self.begun.elapsed() > TIME_MAX || self.tried.client_errors > CLIENT_ERRORS_MAX {
                break;
            }
        }
        let is_idle = self.history.events.len() == events_before && !workload.functions().is_empty();
        match load.failure() {
            Some(why) => Err(Error::Usage(why)),
            None if is_idle => Err(Error::Usage("the generator had no operation for any client".to_owned())),
            None => Ok(()),
        }
    }

    /// Reads the end state until it is consistent, since replicas may lag.
    async fn final_reads(&mut self) -> Result<()> {
        let Tryout { workload, plan, settle, .. } = self.tryout;
        let begun = Instant::now();
        // Of a use case, only each kind of final read is tried. That does not show the end state, and is not checked.
        if !self.is_object && !self.is_consistent() {
            return Ok(());
        }
        self.record(HarnessEvent::Phase(Phase::Settle).at(0));
        loop {
            let mark = self.history.events.len();
            self.record(HarnessEvent::Phase(Phase::FinalReads).at(0));
            let mut reads = workload.final_generator(plan);
            for node in 0..plan.nodes {
                for _ in 0..OPERATIONS {
                    let Some(op) = self.next(&mut *reads, node) else { break };
                    if (self.is_object && op.key.is_some()) || !self.tried.has_tried(&op.f) {
                        reads.observe(&self.invoke(node, op).await?);
                    }
                }
            }
            let has_read = self.history.events.len() > mark + 1;
            if !self.is_object || self.is_consistent() || !has_read || begun.elapsed() > TIME_MAX + settle {
                return Ok(());
            }
            // This round was not the final one after all.
            self.history.events.remove(mark);
            tokio::time::sleep(REREAD_AFTER).await;
        }
    }

    /// Sends writes a second time, as a run does with those that may have arrived. As there, no checker sees that.
    async fn repeat_writes(&mut self) -> Result<()> {
        let timeout = Duration::from_millis(self.tryout.plan.op_timeout_ms);
        for (node, write) in std::mem::take(&mut self.written).into_values() {
            let mut error = None;
            for _ in 0..REPETITIONS {
                error = send_again(&mut *(self.tryout.connect)(node)?, &write, timeout).await;
                if error.is_none() {
                    break;
                }
            }
            if let Some(error) = error {
                self.tried.repetition = Some(Repetition { write, error });
                break;
            }
        }
        Ok(())
    }

    /// Whether a run may repeat this operation, and no contract of a use case says what the answer is.
    fn may_be_repeated(&self, op: &Op) -> bool {
        let Tryout { workload, plan, .. } = self.tryout;
        find_pattern(workload.name()).is_none()
            && workload.is_write(&op.f, &op.value)
            && workload.properties(plan).must_answer_again(&op.f)
    }

    /// Checks the history so far, and keeps the violations.
    fn is_consistent(&mut self) -> bool {
        let checkers = self.tryout.workload.checkers(self.tryout.plan);
        self.tried.violations = ordeal_judge::check_all(&checkers, &self.history);
        self.tried.violations.retain(|finding| finding.verdict == Verdict::Invalid);
        self.tried.violations.is_empty()
    }

    fn next(&self, generator: &mut dyn Generator, worker: usize) -> Option<Op> {
        let node = worker % self.tryout.plan.nodes;
        match generator.next(Ask { process: self.clients[worker].0, thread: worker, node, ..Ask::default() })
        {
            Next::Op(op) => Some(op),
            _ => None,
        }
    }

    /// Runs an operation, and returns its completion with the generator's own key.
    async fn invoke(&mut self, worker: usize, mut op: Op) -> Result<Event> {
        let node = worker % self.tryout.plan.nodes;
        let key = op.key.clone();
        if self.is_object {
            shift_keys(&mut op, self.tryout.first_key);
        }
        let invocation = self.record(Event {
            index: 0,
            time: 0,
            process: Process::Client(self.clients[worker].0),
            kind: EventKind::Invoke,
            f: op.f.clone(),
            value: op.value.clone(),
            key: op.key.clone(),
            node: Some(names::node(node).into()),
            error: None,
        });
        let client = match &mut self.clients[worker].1 {
            Some(client) => client,
            none => none.insert((self.tryout.connect)(node)?),
        };
        let asked = Instant::now();
        let timeout = Duration::from_millis(self.tryout.plan.op_timeout_ms);
        let answered = ordeal_runner::answer(&mut **client, &op, timeout).await;
        let outcome = answered
            .unwrap_or_else(|| Outcome::Info(OpError::new(ErrorKind::Timeout, format!("{timeout:?}"))));
        let output = if let Outcome::Ok(value) = &outcome { Some(value) } else { None };
        let request = ordeal_judge::request(self.tryout.workload.name(), &invocation, output);
        let completion = match outcome.clone() {
            Outcome::Ok(value) => Event { kind: EventKind::Ok, value, ..invocation },
            Outcome::Fail(why) => Event { kind: EventKind::Fail, error: Some(why.text), ..invocation },
            Outcome::Info(why) => {
                self.clients[worker] = (self.clients[worker].0 + self.clients.len() as u64, None);
                Event { kind: EventKind::Info, error: Some(why.text), ..invocation }
            }
        };
        if completion.kind == EventKind::Ok && self.may_be_repeated(&op) {
            self.written.insert(op.f.to_string(), (node, op.clone()));
        }
        self.tried.note(op, request, outcome, asked.elapsed());
        let completion = self.record(completion);
        tokio::time::sleep(PAUSE).await;
        Ok(Event { key, ..completion })
    }

    /// Adds an event to the history, with the next index and the current time.
    fn record(&mut self, event: Event) -> Event {
        let index = self.history.events.last().map_or(0, |last| last.index + 1);
        let event = Event { index, time: self.begun.elapsed().as_nanos() as u64, ..event };
        self.history.events.push(event.clone());
        event
    }
}

/// Adds to the key of an operation, or to those in the steps of a transaction.
fn shift_keys(op: &mut Op, by: i64) {
    if let Some(Key::Int(key)) = &mut op.key {
        *key += by;
    }
    for step in op.value.as_array_mut().into_iter().flatten() {
        if let Some(key) = step[1].as_i64() {
            step[1] = (key + by).into();
        }
    }
}
