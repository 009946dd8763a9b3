//! Simulates the own stack, the further stacks and the keeper, on one virtual clock.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use ordeal_campaign::internal::FaultShare;
use ordeal_core::internal::suite::{Point, Purpose, SuiteEvent};
use ordeal_core::{Event, FaultStep, Plan};

use crate::sharing::{Answer, Coordinator, Link, MachineUsage, Order, Report, StackEnd};
use crate::testing::{kill_during, ran};
use crate::{
    Aftermath, Baseline, FaultSpec, Injection, Observation, Script, Services, Stack, UnavailableFault, Wait,
    serve_trials, test_stack,
};

pub(super) const OWN: u32 = 1;
const TICK_MS: u64 = 100;
const START_MS: u64 = 3_000;
const SUITE_MS: u64 = 2_000;
const USAGE_INTERVAL_MS: u64 = 4_000;
const TIME_MS_MAX: u64 = 3_600_000;

/// How a repetition ends.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Outcome {
    Passes,
    /// A payment is made twice.
    Wrong,
    /// The suite fails before its first request.
    CannotBegin,
    Crashes,
    /// The suite passes, but does not make the call.
    MissesCall,
}

/// One repetition.
#[derive(Clone)]
pub(super) struct Execution {
    pub(super) stack: u32,
    pub(super) script: Script,
    /// Whether no other suite has run at its start or its end.
    pub(super) is_alone: bool,
}

type Behaviour = Box<dyn FnMut(&Execution) -> Outcome>;

pub(super) struct Machine {
    behaviour: RefCell<Behaviour>,
    coordinator: Rc<RefCell<Coordinator>>,
    now_ms: Cell<u64>,
    faults_began_ms: Cell<Option<u64>>,
    /// The stacks whose suite runs.
    running: RefCell<Vec<u32>>,
    answers: RefCell<BTreeMap<u32, Answer>>,
    crashed: RefCell<Vec<u32>>,
    pub(super) history: RefCell<Vec<Event>>,
    pub(super) executions: RefCell<Vec<Execution>>,
    pub(super) notes: RefCell<Vec<String>>,
}

impl Machine {
    /// Runs a whole test. `usage` is that of one stack on this machine.
    pub(super) fn test(plan: &Plan, usage: MachineUsage, behaviour: Behaviour) -> Self {
        let machine = Machine {
            behaviour: RefCell::new(behaviour),
            coordinator: Rc::default(),
            now_ms: Cell::default(),
            faults_began_ms: Cell::default(),
            running: RefCell::default(),
            answers: RefCell::default(),
            crashed: RefCell::default(),
            history: RefCell::default(),
            executions: RefCell::default(),
            notes: RefCell::default(),
        };
        machine.run(plan, usage);
        machine
    }

    fn run(&self, plan: &Plan, usage: MachineUsage) {
        let context = &mut Context::from_waker(Waker::noop());
        let mut stack = Simulated { machine: self, number: OWN };
        let share = FaultShare::ALL;
        let mut own = pin!(test_stack(&mut stack, plan, &share));
        let mut workers = BTreeMap::<u32, Pin<Box<dyn Future<Output = StackEnd> + '_>>>::new();
        while own.as_mut().poll(context).is_pending() {
            workers.retain(|&number, worker| {
                let Poll::Ready(end) = worker.as_mut().poll(context) else { return true };
                self.coordinator.borrow_mut().ended(number, end);
                false
            });
            if self.now_ms.get().is_multiple_of(USAGE_INTERVAL_MS) {
                let stacks = 1 + workers.len();
                let used_cores = usage.used_cores * stacks as f64;
                let idle_cores = usage.idle_cores + usage.used_cores - used_cores;
                self.coordinator.borrow_mut().observe(MachineUsage {
                    stacks,
                    used_cores,
                    idle_cores,
                    ..usage
                });
            }
            let orders = self.coordinator.borrow_mut().orders(self.elapsed_ms(), START_MS + 2 * SUITE_MS);
            for order in orders {
                match order {
                    Order::Start(number) => drop(workers.insert(number, Box::pin(self.work(number, plan)))),
                    Order::Answer(number, answer) => drop(self.answers.borrow_mut().insert(number, answer)),
                    Order::Kill(number) => {
                        workers.remove(&number);
                        self.running.borrow_mut().retain(|other| *other != number);
                        self.coordinator.borrow_mut().ended(number, StackEnd::Aborted(String::new()));
                    }
                    Order::Note(note) => self.notes.borrow_mut().push(note),
                }
            }
            self.now_ms.set(self.now_ms.get() + TICK_MS);
            assert!(self.now_ms.get() < TIME_MS_MAX, "the test does not end");
        }
        assert!(workers.is_empty(), "a further stack outlives the test");
    }

    async fn work(&self, number: u32, plan: &Plan) -> StackEnd {
        self.sleep(START_MS).await;
        let link = Simulated { machine: self, number };
        serve_trials(&mut Simulated { machine: self, number }, plan, link).await.unwrap();
        if self.crashed.borrow().contains(&number) {
            StackEnd::Anomaly { name: "crash".to_owned(), folder: "kept".to_owned() }
        } else {
            StackEnd::Clean
        }
    }

    fn elapsed_ms(&self) -> u64 {
        self.faults_began_ms.get().map_or(0, |began_ms| self.now_ms.get() - began_ms)
    }

    async fn sleep(&self, ms: u64) {
        let end_ms = self.now_ms.get() + ms;
        poll_fn(|_| if self.now_ms.get() < end_ms { Poll::Pending } else { Poll::Ready(()) }).await;
    }
}

struct Simulated<'a> {
    machine: &'a Machine,
    number: u32,
}

/// The suite makes a payment, and then many other writes.
fn observation(mut script: Script, outcome: Outcome) -> Observation {
    if outcome == Outcome::MissesCall {
        script.faults.clear();
    }
    let payment = match outcome {
        Outcome::CannotBegin => return ran(""),
        Outcome::Wrong => "api>db SET b fails; api>db SET a; api>db SET b; GET /sum 200 =7",
        Outcome::Passes | Outcome::Crashes | Outcome::MissesCall => "api>db SET b; GET /sum 200 =5",
    };
    let writes = "PUT /x 200; api>db SET x;".repeat(80);
    Observation {
        exit_code: Some((outcome == Outcome::Wrong).into()),
        has_crash: outcome == Outcome::Crashes,
        output: "AssertionError".to_owned(),
        took_ms: SUITE_MS,
        aftermath: Aftermath {
            waited_ms: script.wait.map(|(_, ms)| ms),
            is_waited_out: script.wait.is_some_and(|(wait, _)| wait != Wait::AtReads),
            ..Aftermath::default()
        },
        injections: vec![Injection { nodes: [1].into(), ..Injection::default() }; script.faults.len()],
        injected: script.faults,
        ..ran(&format!("POST /pay 200 =ok; api>db SET a; {payment}; {writes}"))
    }
}

impl Stack for Simulated<'_> {
    type Error = ();

    async fn repeat(&mut self, _: u32, script: Script, _: Option<&Baseline>) -> Result<Observation, ()> {
        let Simulated { machine, number } = *self;
        let began_alone = machine.running.borrow().is_empty();
        machine.running.borrow_mut().push(number);
        machine.sleep(SUITE_MS).await;
        machine.running.borrow_mut().retain(|other| *other != number);
        let is_alone = began_alone && machine.running.borrow().is_empty();
        let execution = Execution { stack: number, script: script.clone(), is_alone };
        let outcome = machine.behaviour.borrow_mut()(&execution);
        assert!(number == OWN || script.purpose != Purpose::Control, "a further stack confirms a failure");
        machine.executions.borrow_mut().push(execution);
        if outcome == Outcome::Crashes {
            machine.crashed.borrow_mut().push(number);
        }
        Ok(observation(script, outcome))
    }

    async fn renew(&mut self) -> Result<(), ()> {
        self.machine.sleep(START_MS).await;
        Ok(())
    }

    async fn record(&mut self, event: SuiteEvent) -> Result<(), ()> {
        if self.number == OWN {
            self.machine.history.borrow_mut().push(event.at(self.machine.now_ms.get() * 1_000_000));
        }
        Ok(())
    }

    fn save_plan(&mut self, _: u32, _: Vec<FaultStep>) -> Result<(), ()> {
        Ok(())
    }

    fn save_calls(&mut self, _: Vec<&Point>) -> Result<(), ()> {
        Ok(())
    }

    async fn sleep(&mut self, ms: u64) {
        self.machine.sleep(ms).await;
    }

    async fn is_progressing(&mut self) -> bool {
        false
    }

    async fn begin_faults(&mut self) -> Result<Services, ()> {
        if self.number == OWN {
            self.machine.faults_began_ms.set(Some(self.machine.now_ms.get()));
        }
        Ok(Services { names: vec!["api".to_owned(), "db".to_owned()], ..Services::default() })
    }

    fn elapsed_ms(&self) -> u64 {
        self.machine.elapsed_ms()
    }

    fn build_step(&self, _: &FaultSpec) -> Result<FaultStep, UnavailableFault> {
        Ok(kill_during("").step)
    }

    fn coordinator(&self) -> Option<Rc<RefCell<Coordinator>>> {
        if self.number == OWN { Some(Rc::clone(&self.machine.coordinator)) } else { None }
    }
}

impl Link for Simulated<'_> {
    async fn send(&mut self, report: Report) {
        self.machine.coordinator.borrow_mut().receive(self.number, report);
    }

    async fn receive(&mut self) -> Option<Answer> {
        let answer = || self.machine.answers.borrow_mut().remove(&self.number);
        Some(poll_fn(|_| answer().map_or(Poll::Pending, Poll::Ready)).await)
    }

    fn files(&self, _: u32) -> BTreeMap<String, String> {
        BTreeMap::new()
    }
}
