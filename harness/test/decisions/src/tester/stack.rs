//! What the tester needs of a stack. The driver implements it with a live cluster, and tests with a simulation.

use ordeal_core::FaultStep;
use ordeal_core::suite::{Point, SuiteEvent};

use crate::baseline::Baseline;
use crate::observation::Observation;
use crate::observation::services::Services;
use crate::trials::fault_spec::{FaultSpec, UnavailableFault};
use crate::trials::script::Script;

/// A stack with its suite. Any call may fail, such as after an interrupt, which ends the test.
#[allow(async_fn_in_trait, reason = "it is used on one thread")]
pub trait Stack {
    type Error;

    /// Runs the suite once. Afterwards no fault is active. There is no baseline while it is being recorded, nor for the
    /// command of `--setup`.
    async fn repeat(
        &mut self,
        number: u32,
        script: Script,
        baseline: Option<&Baseline>,
    ) -> Result<Observation, Self::Error>;

    /// Replaces the stack with a fresh one.
    async fn renew(&mut self) -> Result<(), Self::Error>;

    /// Adds an event to the history.
    async fn record(&mut self, event: SuiteEvent) -> Result<(), Self::Error>;

    /// Saves the plan that repeats only the failure of this repetition.
    fn save_plan(&mut self, repetition: u32, steps: Vec<FaultStep>) -> Result<(), Self::Error>;

    /// Saves the calls of a repetition without faults.
    fn save_calls(&mut self, calls: Vec<&Point>) -> Result<(), Self::Error>;

    async fn sleep(&mut self, ms: u64);

    /// Watches the stack for a moment without the suite, and returns whether it makes progress by itself.
    async fn is_progressing(&mut self) -> bool;

    /// Begins the time for faults, and describes the stack.
    async fn begin_faults(&mut self) -> Result<Services, Self::Error>;

    /// The time since [`Stack::begin_faults`].
    fn elapsed_ms(&self) -> u64;

    /// Builds the step that injects this fault.
    ///
    /// # Errors
    /// If this stack cannot have the fault.
    fn build_step(&self, fault: &FaultSpec) -> Result<FaultStep, UnavailableFault>;
}
