//! Runs the jobs of all campaigns in parallel: each as its own process or, in tests, on a simulated machine.

pub mod backend;
pub mod clock;
pub mod limits;
mod machine_problem;
mod memory_cap;
mod pace;
mod process;
mod processes;
pub mod run_backend;
pub mod simulation;
pub mod stage;
pub mod usage;

use std::path::PathBuf;

use self::clock::Clock;
use self::simulation::Simulation;
use self::stage::{Completion, Stage};
use crate::error::Result;
use crate::event::{Event, Events};

/// Executes campaigns.
#[derive(Clone)]
pub struct Engine {
    /// The program `ordeal`, which each job is a process of.
    pub program: PathBuf,
    /// The number of parallel jobs; `None`: as many as the machine has room for.
    pub jobs: Option<u16>,
    pub events: Events,
    /// With this, no process is started.
    simulation: Option<Simulation>,
}

impl Engine {
    pub fn new(program: PathBuf, jobs: Option<u16>, events: Events) -> Self {
        Engine { program, jobs, events, simulation: None }
    }

    /// For the tests of a driver. Its program is an empty file, which has the same digest each time.
    pub fn simulated(simulation: Simulation, jobs: u16, events: Events) -> Self {
        Engine { program: "/dev/null".into(), jobs: Some(jobs), events, simulation: Some(simulation) }
    }

    /// The same with this number of parallel jobs.
    #[must_use]
    pub fn with_jobs(&self, jobs: u16) -> Self {
        Engine { jobs: Some(jobs), ..self.clone() }
    }

    pub fn clock(&self) -> Clock {
        self.simulation.as_ref().map_or(Clock::Real, |simulation| simulation.clock.clone())
    }

    /// Runs the jobs of a stage. A signal interrupts the stage, and its jobs too.
    ///
    /// # Errors
    /// If a job cannot be run, or the stage fails. Jobs in progress are then stopped, and do not count.
    pub fn execute(&self, stage: &mut impl Stage) -> Result<Completion> {
        let completion = match &self.simulation {
            Some(simulation) => simulation.execute(stage, self.jobs.map_or(1, usize::from)),
            None => processes::execute(stage, &self.program, self.jobs, &self.events),
        };
        self.events.send(Event::ProgressEnded);
        completion
    }
}
