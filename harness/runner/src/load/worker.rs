//! Workers take operations from the generator, run them, and record their invocations and completions.

mod turns;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{
    Ask, ErrorKind, Event, EventKind, HttpStatus, Next, Op, Outcome, Process, Turn, upset_nodes,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::{Clients, Connection, Source, answer, is_unanswered, no_answer, shortened};
use crate::RunError;
use crate::operations::ObservedOperation;
use crate::pause::wait_until;

/// Pause before asking a generator that had no operation again.
const GENERATOR_POLL: Duration = Duration::from_millis(5);
/// After an interrupt, an open operation has this long. It is the default timeout, so only longer ones are cut.
const INTERRUPT_GRACE: Duration = Duration::from_secs(2);
/// A worker waits for its turn at an overloaded system for at most this many timeouts.
const TURN_TIMEOUTS: u32 = 8;

/// The result of an operation.
pub(crate) struct Ended {
    pub(crate) kind: EventKind,
    /// Why it failed, or why its outcome is unknown.
    pub(crate) error: Option<String>,
    pub(crate) cause: Option<Cause>,
}

/// Why an operation did not succeed, if it is not the state of the system.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The client, or an adapter in front of the system, is at fault.
    Client,
    /// The server has no such path or method.
    NotServed,
    /// The server wants credentials.
    Unauthorized,
    /// The connection ended without an HTTP response.
    Closed,
    /// The client gave no answer in time.
    Timeout,
}

impl Cause {
    fn of_error(error: ErrorKind) -> Option<Self> {
        match error.status() {
            Some(HttpStatus(404 | 405 | 501)) => Some(Cause::NotServed),
            Some(HttpStatus(401 | 403)) => Some(Cause::Unauthorized),
            _ if error == ErrorKind::Closed => Some(Cause::Closed),
            _ => error.is_client_error().then_some(Cause::Client),
        }
    }
}

/// A worker: a sequence of clients, all bound to one node. Until that node has joined, they use an initial member.
pub(crate) struct Worker<'a> {
    clients: &'a Clients,
    source: &'a Source,
    thread: usize,
    /// The place of its own node.
    home: usize,
    connection: Connection,
    /// The turns that are left of a race that it has arranged.
    script: VecDeque<Turn>,
    /// The latency of its last successful write in the load.
    latency: Option<Duration>,
    /// Whether its last operation has timed out.
    has_timed_out: bool,
}

impl Clients {
    /// The least time that an operation has had if it times out now.
    fn timeout_now(&self) -> Duration {
        if *self.interrupt.borrow() { self.op_timeout().min(INTERRUPT_GRACE) } else { self.op_timeout() }
    }

    /// Faults need their load, and a limit on failures or outages is about the whole load.
    fn may_back_off(&self) -> bool {
        let has_limits = self.plan.max_outage_ms.is_some() || self.plan.settings.availability.is_some();
        !has_limits && self.progress.faults().is_empty()
    }

    /// Learns from an answer, or from a timeout, how much the system can take.
    fn observe_answer(&self, op: &Op, answer: Option<&Outcome>, latency: Option<Duration>) {
        match answer {
            Some(Outcome::Ok(_)) => {
                self.overload.observe_success(&op.f);
                latency.into_iter().for_each(|latency| self.measure(op, latency));
            }
            None if self.may_back_off() => self.overload.observe_timeout(&op.f),
            _ => {}
        }
    }

    /// Ends when an interrupt no longer waits for an open operation.
    async fn abandon(&self) {
        if self.interrupt.clone().wait_for(|is_interrupted| *is_interrupted).await.is_err() {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(INTERRUPT_GRACE).await;
    }

    /// Runs workers until `stop` becomes true or the generator is exhausted for each.
    pub(crate) async fn load(
        self: &Arc<Self>,
        source: &Arc<Source>,
        workers: usize,
        stop: &watch::Receiver<bool>,
    ) -> Result<(), RunError> {
        source.begin();
        let mut tasks = JoinSet::new();
        for thread in 0..workers {
            let (clients, source, stop) = (Arc::clone(self), Arc::clone(source), stop.clone());
            tasks.spawn(async move {
                let connection = clients.parked().remove(&thread);
                let mut worker = Worker::resume(&clients, &source, thread, connection);
                worker.run(stop).await?;
                clients.parked().insert(thread, worker.into_connection());
                Ok(())
            });
        }
        let mut events = self.journal.subscribe(false);
        loop {
            tokio::select! {
                ended = join_workers(&mut tasks) => return ended.and_then(|()| source.check()),
                event = events.recv() => {
                    if let Ok(event) = event && !upset_nodes(&event).is_empty() {
                        source.observe(&event);
                    }
                }
            }
        }
    }
}

/// Waits until all workers have ended, or one has failed.
pub(crate) async fn join_workers(tasks: &mut JoinSet<Result<(), RunError>>) -> Result<(), RunError> {
    while let Some(ended) = tasks.join_next().await {
        ended.map_err(|e| RunError::Harness(e.to_string()))??;
    }
    Ok(())
}

impl<'a> Worker<'a> {
    pub(crate) fn new(clients: &'a Clients, source: &'a Source, thread: usize) -> Self {
        Worker::resume(clients, source, thread, None)
    }

    /// A worker that continues with the client of an earlier one, if there is one.
    pub(crate) fn resume(
        clients: &'a Clients,
        source: &'a Source,
        thread: usize,
        connection: Option<Connection>,
    ) -> Self {
        let home = thread % clients.serving.len();
        let connection = connection.unwrap_or_else(|| Connection::new(clients, clients.stand_in(home)));
        Worker {
            clients,
            source,
            thread,
            home,
            connection,
            script: VecDeque::new(),
            latency: None,
            has_timed_out: false,
        }
    }

    pub(crate) fn into_connection(self) -> Connection {
        self.connection
    }

    async fn run(&mut self, mut stop: watch::Receiver<bool>) -> Result<(), RunError> {
        // Steered races run one at a time, so a single worker would make all other writes.
        if self.clients.steering.is_some() {
            self.latency.get_or_insert_default();
            self.source.rendezvous.add_writer(self.ask());
        }
        loop {
            // A client that answers at once would otherwise never let the others run.
            tokio::task::consume_budget().await;
            self.clients.bursts.rest(&mut stop).await;
            let (clients, source) = (self.clients, self.source);
            let has_timed_out = self.has_timed_out;
            let must_send = || !has_timed_out || *stop.borrow() || !clients.may_back_off();
            let _turn = clients.overload.turn(TURN_TIMEOUTS * clients.op_timeout(), must_send).await;
            let is_stopped = async {
                let Some(due) = source.due() else { return *stop.borrow() };
                wait_until(due, &mut stop).await
            };
            let invited = tokio::select! {
                biased;
                it = source.rendezvous.take(self.connection.place), if self.latency.is_some() => Some(it),
                is_stopped = is_stopped => if is_stopped { break } else { None },
            };
            if let Some(invitation) = invited {
                self.send_second(invitation).await?;
                continue;
            }
            // The burst may have ended while the worker waited for its turn.
            if self.clients.bursts.is_resting() && !*stop.borrow() {
                continue;
            }
            if self.script.is_empty() {
                let may_race = self.latency.is_some() && self.clients.properties.races_while_idle;
                let next = tokio::select! {
                    biased;
                    invitation = source.rendezvous.take(self.connection.place), if may_race => {
                        self.send_second(invitation).await?;
                        continue;
                    }
                    // Taken only when it is due, because the generator relies on every operation being run.
                    next = self.next(&stop) => next,
                };
                let Some(op) = next else { break };
                if self.clients.is_held_back(&op) {
                    continue;
                }
                self.send_or_arrange(&op).await?;
            }
            if let Some(turn) = self.script.pop_front() {
                self.take_turn(turn).await?;
            }
        }
        Ok(())
    }

    fn ask(&self) -> Ask {
        Ask {
            process: self.connection.process,
            thread: self.thread,
            node: self.connection.place,
            ..Ask::default()
        }
    }

    /// Sends an operation, alone or in a race, unless the generator has a script for it.
    async fn send_or_arrange(&mut self, op: &Op) -> Result<(), RunError> {
        if self.latency.is_some() && self.clients.workload.is_write(&op.f, &op.value) {
            if let Some(turns) = self.source.arrange(self.ask(), op) {
                self.script = turns.into();
                return Ok(());
            }
            if self.clients.properties.races_drawn_writes
                && let Some(race) = self.source.race_with_next(self.ask(), op)
            {
                return self.send_first(race).await;
            }
        }
        self.send(op).await
    }

    /// Runs an operation of the load, once no schedule is in progress.
    async fn send(&mut self, op: &Op) -> Result<(), RunError> {
        let _floor = match &self.clients.steering {
            Some(steering) => Some(steering.floor.read().await),
            None => None,
        };
        self.send_now(op).await
    }

    /// After a successful write, the worker takes part in races.
    async fn send_now(&mut self, op: &Op) -> Result<(), RunError> {
        let begun = Instant::now();
        if self.invoke(op).await?.kind == EventKind::Ok && self.clients.workload.is_write(&op.f, &op.value) {
            self.latency = Some(begun.elapsed());
            self.source.rendezvous.add_writer(self.ask());
        }
        Ok(())
    }

    /// The next operation; `None` when stopped or out of operations.
    pub(crate) async fn next(&mut self, stop: &watch::Receiver<bool>) -> Option<Op> {
        loop {
            if let Some(pid) = self.connection.client.as_ref().and_then(|client| client.pid()) {
                self.clients.shared.gate.pass(pid, self.clients.plan.concurrency, stop).await;
            }
            if *stop.borrow() {
                return None;
            }
            self.settle();
            match self.source.next(self.ask()) {
                Next::Op(op) => return Some(op),
                Next::Exhausted => return None,
                Next::Pending => tokio::time::sleep(GENERATOR_POLL).await,
            }
        }
    }

    /// Whether its client is an external program.
    pub(crate) fn asks_a_program(&self) -> bool {
        self.connection.client.as_ref().is_some_and(|client| client.starting().is_some())
    }

    /// Whether its client may be replaced now.
    fn may_go(&self) -> bool {
        self.source.may_go(self.connection.process)
    }

    /// Lets its client release what others need, such as locks.
    pub(crate) async fn release(
        &mut self,
        deadline: Instant,
        stop: &watch::Receiver<bool>,
    ) -> Result<(), RunError> {
        while !self.may_go() && Instant::now() < deadline {
            let Ok(Some(op)) = timeout_at(deadline, self.next(stop)).await else { break };
            self.invoke(&op).await?;
            if self.clients.unimplemented.contains(&op.f) {
                break;
            }
        }
        Ok(())
    }

    /// Continues on the next node, as a new client.
    pub(crate) fn move_on(&mut self) {
        self.home = (self.home + 1) % self.clients.serving.len();
        self.settle();
    }

    /// Switches to its own node once that has joined, as a new client, because session guarantees do not extend across
    /// nodes.
    fn settle(&mut self) {
        let place = self.clients.stand_in(self.home);
        if place != self.connection.place && self.may_go() {
            self.connection = Connection::new(self.clients, place);
        }
    }

    /// Runs one operation, and records it.
    pub(crate) async fn invoke(&mut self, op: &Op) -> Result<Ended, RunError> {
        self.run_operation(op, |end, cause| Ended { kind: end.kind, error: end.error.clone(), cause }).await
    }

    /// The same, and returns a copy of its completion.
    pub(crate) async fn invoke_and_keep(&mut self, op: &Op) -> Result<Event, RunError> {
        self.run_operation(op, |completion, _| completion.clone()).await
    }

    /// Runs and records the operation, and returns what `keep` takes from its completion. Timestamps are taken here,
    /// next to the client.
    async fn run_operation<T>(
        &mut self,
        op: &Op,
        keep: fn(&Event, Option<Cause>) -> T,
    ) -> Result<T, RunError> {
        let clients = self.clients;
        let Connection { place, process, .. } = self.connection;
        let is_new = self.connection.client.is_none();
        let client = match &mut self.connection.client {
            Some(client) => client,
            empty => empty.insert(clients.connect(place)?),
        };
        let event = |kind, node: Option<usize>, value, error| Event {
            index: 0,
            time: clients.journal.now(),
            process: Process::Client(process),
            kind,
            f: op.f.clone(),
            value,
            key: op.key.clone(),
            node: node.map(|node| clients.spec.nodes[node].id.clone().into()),
            error,
        };
        let tell_triggers = |acknowledged, node: Option<usize>| {
            let operations = &clients.shared.operations;
            if operations.are_awaited() {
                let (mutates, node) =
                    (clients.workload.is_write(&op.f, &op.value), node.unwrap_or(clients.serving[place]));
                operations.tell(ObservedOperation { acknowledged, f: &op.f, mutates, node });
            }
        };
        let bound = clients.bound_node(place);
        let tell_service = |event: &Event| {
            // A transaction that only reads shows nothing about writes.
            if let Some(service) = &clients.service
                && clients.workload.is_write(&op.f, &op.value) == clients.workload.mutates(&op.f)
            {
                service.observe(clients.serving[place], event);
            }
        };
        let invocation = event(EventKind::Invoke, bound, op.value.clone(), None);
        tell_service(&invocation);
        clients.journal.record(invocation).await?;
        tell_triggers(false, bound);
        let begun = Instant::now();
        let answered = tokio::select! {
            biased;
            answered = answer(&mut **client, op, clients.op_timeout()) => answered,
            () = clients.abandon() => None,
        };
        let timed_out = answered.is_none();
        self.has_timed_out = timed_out;
        // The first operation of a program includes its start.
        let latency = if is_new && client.starting().is_some() { None } else { Some(begun.elapsed()) };
        clients.observe_answer(op, answered.as_ref(), latency);
        let node = bound.or_else(|| clients.find_node(client.answered_by().filter(|_| !timed_out)?));
        let outcome = answered.unwrap_or_else(|| {
            let why = no_answer(clients.timeout_now());
            match clients.workload.mutates(&op.f) {
                true => Outcome::Info(why),
                false => Outcome::Fail(why),
            }
        });
        // In the history, what a trigger counts must lie between the start of its wait and its fault.
        let is_counted = matches!(outcome, Outcome::Ok(_)) && clients.shared.operations.are_awaited();
        let error = match &outcome {
            Outcome::Ok(_) => None,
            Outcome::Fail(why) | Outcome::Info(why) => Some(why.kind),
        };
        let completion = match outcome {
            Outcome::Ok(value) => event(EventKind::Ok, node, value, None),
            Outcome::Fail(why) => event(EventKind::Fail, node, op.value.clone(), Some(shortened(why.text))),
            Outcome::Info(why) => event(EventKind::Info, node, op.value.clone(), Some(shortened(why.text))),
        };
        if completion.kind == EventKind::Ok
            && let Some(node) = node.filter(|_| clients.workload.is_write(&op.f, &op.value))
        {
            clients.shared.acknowledge(node);
            clients.first_writes.iter().for_each(|firsts| firsts.observe_write(node, op));
        }
        if clients.workload.is_write(&op.f, &op.value) && clients.properties.must_answer_again(&op.f) {
            match error {
                None => clients.unanswered().clear_key(op),
                Some(why) if is_unanswered(why, completion.kind == EventKind::Fail) => {
                    clients.unanswered().add(op);
                }
                Some(_) => {}
            }
        }
        clients.unimplemented.observe(&op.f, error);
        clients.progress.ended(completion.kind);
        tell_service(&completion);
        self.source.observe(&completion);
        if let Some(mut end_state) = clients.end_state() {
            end_state.observe(op, &completion);
        }
        if completion.kind == EventKind::Info {
            // The operation may still take effect, so it must stay open: this client number is not used again.
            self.connection = Connection::new(clients, place);
        } else if timed_out {
            self.connection.client = None;
        }
        let cause = if timed_out { Some(Cause::Timeout) } else { error.and_then(Cause::of_error) };
        let kept = keep(&completion, cause);
        clients.journal.record(completion).await?;
        if is_counted {
            tell_triggers(true, node);
        }
        Ok(kept)
    }
}
