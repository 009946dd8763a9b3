//! Simulated stacks. Each writes the history that a test gives it, and the real judge makes its verdict.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_campaign::{FaultShare, Order};
use ordeal_core::suite::{
    Call, CallResult, Examination, InjectedFault, Placement, Purpose, Repetition, SuiteEvent, WORKLOAD,
};
use ordeal_core::{FaultStep, HarnessEvent, Judgement, Phase, Plan};
use ordeal_engine::campaign::Options;
use ordeal_engine::error::Result;
use ordeal_engine::event::Events;
use ordeal_engine::exit::Conclusion;
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::simulation::{SimulatedBackend, SimulatedJob, Simulation};
use ordeal_engine::pool::stage::Directive;
use ordeal_engine::run::{RunOptions, judge};
use ordeal_os::mutex::lock;
use ordeal_planner::{RunRequest, workload_of_run};
use ordeal_runner::RunDir;
use ordeal_test_decisions::PlacedFault;
use serde_json::json;
use tempfile::TempDir;

use crate::stack::fault_log;
use crate::stacks::{TestRequest, campaign};

const MANIFEST: &str = r#"
name = "shop"
workload = "command"
nodes = 1
program = "sh"
args = ["-c", "sleep 1000"]
port = 8080
options.data.default = "none"
"#;

/// How a simulated stack ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Complete,
    /// It stops in order, and is judged.
    Interrupted,
    /// It leaves its history, but no verdict.
    Killed,
}

/// What a stack does. Each event takes a second.
pub(super) struct StackHistory {
    events: Vec<SuiteEvent>,
    repetitions: u32,
    ending: Ending,
}

impl StackHistory {
    /// A stack that has only started.
    pub(super) fn empty() -> Self {
        StackHistory { events: Vec::new(), repetitions: 0, ending: Ending::Complete }
    }

    /// A stack whose suite has passed twice, and which has so many calls in its share.
    pub(super) fn with_calls(calls: u64) -> Self {
        let mut history = Self::empty().repeats(Purpose::Baseline, 0).repeats(Purpose::Baseline, 0);
        history.events.push(SuiteEvent::Calls { calls, trials: calls, irregular: 0 });
        history
    }

    /// A stack with one fault, which it survives.
    pub(super) fn valid() -> Self {
        Self::with_calls(1).passes_trial(1)
    }

    pub(super) fn repeats(mut self, purpose: Purpose, exit_code: i32) -> Self {
        self.repetitions += 1;
        let mut repetition: Repetition = serde_json::from_value(json!({
            "number": self.repetitions, "purpose": purpose, "began_ns": 0, "exit_code": exit_code,
            "requests": 2, "repeated": 0, "output": "suite/log",
        }))
        .unwrap();
        if purpose == Purpose::Faults {
            let placement = placement_in(self.repetitions);
            repetition.faults.push(InjectedFault { fault: "kill shop".to_owned(), placement });
        }
        self.events.push(SuiteEvent::Repetition(repetition));
        self
    }

    pub(super) fn passes_trial(self, trial: u64) -> Self {
        let mut history = self.repeats(Purpose::Faults, 0);
        let repetition = history.repetitions;
        history.events.push(SuiteEvent::CallTried {
            call: trial,
            trial,
            repetition,
            result: CallResult::Passed,
        });
        history
    }

    pub(super) fn fails(self) -> Self {
        self.repeats(Purpose::Faults, 1)
    }

    /// Concludes the last repetition.
    pub(super) fn examined(mut self, result: Examination) -> Self {
        self.events.push(SuiteEvent::Examined { repetition: self.repetitions, result });
        self
    }

    pub(super) fn violates(self) -> Self {
        let history = self.fails();
        let last = history.repetitions;
        history.examined(Examination::NoRecovery { last })
    }

    pub(super) fn ends(self, ending: Ending) -> Self {
        StackHistory { ending, ..self }
    }

    fn write(&self, job: &SimulatedJob, plan: &Plan) -> Result<()> {
        let second = |count: usize| count as u64 * 1_000_000_000;
        let mut events = vec![HarnessEvent::Phase(Phase::Load).at(0)];
        events.extend(self.events.iter().enumerate().map(|(index, event)| event.at(second(index + 1))));
        let end_ns = second(events.len());
        match self.ending {
            Ending::Complete => events.push(HarnessEvent::Phase(Phase::Stop).at(end_ns)),
            Ending::Interrupted => events.push(HarnessEvent::Interrupted.at(end_ns)),
            Ending::Killed => {}
        }
        for (index, event) in (0..).zip(&mut events) {
            event.index = index;
        }
        // No fault is really injected, so the plan must not ask for a proof of one.
        let plan = Plan { faults: Vec::new(), fault_kinds: Vec::new(), ..plan.clone() };
        job.write_run(&plan, &events, Judgement::of(Vec::new()))?;
        self.write_fault_log(&job.out)?;

        let run = RunDir::open(&job.out);
        if self.ending == Ending::Killed {
            return Ok(fs::remove_file(run.verdict())?);
        }
        let limits = ordeal_judge::usual_limits();
        let judged =
            judge::judge_run(&run, &limits, &silent(), |plan| Ok(workload_of_run(&run, plan, None)?))?;
        assert!(judge::save(&run, &judged, &silent()));
        Ok(())
    }

    fn write_fault_log(&self, run: &Path) -> Result<()> {
        fs::create_dir_all(run.join("suite"))?;
        for event in &self.events {
            let SuiteEvent::Repetition(repetition) = event else { continue };
            for fault in &repetition.faults {
                let args = json!({ "nodes": ["n1"] });
                let step = FaultStep::new("kill", args, 0, 1);
                let placed = PlacedFault { step, placement: fault.placement.clone() };
                fault_log::append(run, repetition.number, &[placed])?;
            }
        }
        Ok(())
    }
}

/// The place of the fault in a repetition, by which a test recognises it in a later plan.
pub(super) fn placement_in(repetition: u32) -> Placement {
    Placement::After { call: Call { route: "POST /orders".to_owned(), nth: repetition } }
}

pub(super) fn silent() -> Events {
    Events::new(|_| {})
}

/// What a stack was told.
pub(super) struct StartedStack {
    pub(super) plan: Plan,
    pub(super) share: Option<FaultShare>,
}

struct Backend {
    /// In the order in which the stacks end.
    histories: Mutex<Vec<StackHistory>>,
    started: Mutex<Vec<StartedStack>>,
}

impl SimulatedBackend for Backend {
    fn duration(&self, _: &SimulatedJob) -> Duration {
        Duration::from_secs(1)
    }

    fn finish(&self, job: &SimulatedJob, _: Directive) -> Result<()> {
        let plan = job.plan()?;
        lock(&self.histories).remove(0).write(job, &plan)?;
        let share = match job.order() {
            Some(Order::TryOnly(share)) => Some(share),
            _ => None,
        };
        lock(&self.started).push(StartedStack { plan, share });
        Ok(())
    }
}

/// A folder with a target, in which campaigns run.
pub(super) struct Project(TempDir);

impl Project {
    pub(super) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("shop")).unwrap();
        fs::write(dir.path().join("shop/target.toml"), MANIFEST).unwrap();
        Project(dir)
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// A test of a minute in the directory `out`.
    pub(super) fn request(&self, out: &str) -> TestRequest {
        let run = RunRequest {
            target: Some(self.path("shop").display().to_string()),
            workload: Some(WORKLOAD.to_owned()),
            load: Some("true".to_owned()),
            faults: Some("kill".to_owned()),
            duration: Some(Duration::from_secs(60)),
            seed: Some(7),
            ..RunRequest::default()
        };
        let options = Options { out: Some(self.path(out)), ..Options::default() };
        TestRequest { run, run_options: RunOptions::default(), options }
    }
}

pub(super) struct Invocation {
    pub(super) conclusion: Result<Conclusion>,
    pub(super) stacks: Vec<StartedStack>,
}

/// Invokes a campaign whose stacks have these histories. The user interrupts it if the first is not complete.
pub(super) fn invoke(request: &TestRequest, jobs: u16, histories: Vec<StackHistory>) -> Invocation {
    let is_interrupted = histories.first().is_some_and(|history| history.ending != Ending::Complete);
    let backend = Arc::new(Backend { histories: histories.into(), started: Mutex::default() });
    let mut simulation = Simulation::new(Arc::clone(&backend) as Arc<dyn SimulatedBackend>);
    if is_interrupted {
        simulation = simulation.interrupted_after(Duration::from_millis(500));
    }
    let conclusion = campaign(&Engine::simulated(simulation, jobs, silent()), request, &|_| {});
    let stacks = std::mem::take(&mut *lock(&backend.started));
    Invocation { conclusion, stacks }
}
