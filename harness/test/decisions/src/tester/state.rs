//! The state of a test once its baseline is recorded, and the steps of which all examinations consist.

use ordeal_core::Plan;
use ordeal_core::suite::{CallResult, Examination, Purpose, SuiteEvent};

use super::attempts::RecurrencesNeeded;
use super::findings::{ConfirmedFailure, Findings};
use super::health::StackHealth;
use super::repeat::{needs_setup, run_suite};
use super::selections::Selections;
use super::stack::Stack;
use crate::baseline::recording::{Recording, Visibility};
use crate::evidence::repetition::RepetitionResult;
use crate::trials::call_queue::{call_id, trial_id};
use crate::trials::script::{PlacedFault, Script, plan_steps};

pub(super) struct Tester<'a, S> {
    pub(super) stack: &'a mut S,
    pub(super) plan: &'a Plan,
    pub(super) recording: Recording,
    pub(super) health: StackHealth,
    pub(super) findings: Findings,
    pub(super) recurrences: RecurrencesNeeded,
    pub(super) waits: WaitHistory,
    pub(super) selections: Selections,
    /// The number of the last repetition.
    repetitions: u32,
}

/// What earlier waits after a fault at a call have shown.
#[derive(Default)]
pub(super) struct WaitHistory {
    /// The longest time that the stack has needed to complete or undo a write.
    pub(super) settling_ms_max: u64,
    pub(super) redelivery: RedeliveryWait,
    /// When the first repetition began that may have left a job unfinished.
    pub(super) backlog_since_ms: Option<u64>,
}

/// Whether to wait for a job to be delivered again.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RedeliveryWait {
    #[default]
    Worthwhile,
    /// Such a wait has shown that no job comes again.
    Pointless,
    /// The tests have given up during such a wait.
    TooLong,
}

impl<'a, S: Stack> Tester<'a, S> {
    pub(super) fn new(stack: &'a mut S, plan: &'a Plan, recording: Recording, repetitions: u32) -> Self {
        Tester {
            stack,
            plan,
            recording,
            health: StackHealth::default(),
            findings: Findings::default(),
            recurrences: RecurrencesNeeded::default(),
            waits: WaitHistory::default(),
            selections: Selections::default(),
            repetitions,
        }
    }

    /// Runs the suite once, compares it with the baseline, and adds the result to the history.
    pub(super) async fn repeat(&mut self, mut script: Script) -> Result<RepetitionResult, S::Error> {
        self.repetitions += 1;
        if self.recording.visibility == Visibility::ConnectionsOnly {
            script.recovery_ms = Some(self.recovery_ms());
        }
        self.selections.apply_to(&mut script);
        let has_baseline = !matches!(script.purpose, Purpose::Setup | Purpose::Selection);
        let baseline = if has_baseline { Some(&self.recording.baseline) } else { None };
        let mut result = run_suite(self.stack, self.plan, self.repetitions, &script, baseline).await?;
        if has_baseline {
            result.compare(&script, &mut self.recording);
        }
        self.selections.note_repetition(&script, result.observed.took_ms);
        self.health.note_repetition(&result);
        self.stack.record(SuiteEvent::Repetition(result.record.clone())).await?;
        Ok(result)
    }

    /// Replaces the stack with a fresh one, and prepares that.
    pub(super) async fn renew(&mut self) -> Result<(), S::Error> {
        self.replace_stack().await?;
        self.prepare_fresh_stack_for_selection().await
    }

    /// The same without regard to a selection.
    pub(super) async fn replace_stack(&mut self) -> Result<(), S::Error> {
        self.selections.note_fresh_stack();
        self.stack.record(SuiteEvent::FreshStack {}).await?;
        self.stack.renew().await?;
        self.health.note_fresh_stack();
        self.waits.backlog_since_ms = None;
        if needs_setup(self.plan) {
            // A failed setup is in the history, and the verdict reads it from there.
            self.repeat(Script::without_faults(Purpose::Setup)).await?;
        }
        Ok(())
    }

    /// Renews the stack, and returns whether the suite then passes this many times without faults.
    pub(super) async fn passes_on_fresh_stack(&mut self, times: u32) -> Result<bool, S::Error> {
        self.renew().await?;
        for _ in 0..times {
            let control = self.repeat(Script::without_faults(Purpose::Control)).await?;
            if !control.has_passed() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The script of a repetition with the delays and retries of this one, but without its faults.
    pub(super) fn control_for(&self, failed: &RepetitionResult) -> Script {
        self.control_for_first(failed, failed.injected().len())
    }

    /// The same for a failure that is repeated with only its first faults. The delays of the others are left out too.
    pub(super) fn control_for_first(&self, failed: &RepetitionResult, faults: usize) -> Script {
        let first_left_out = failed.injected().get(faults).and_then(|fault| fault.placement.call());
        let requests = self.recording.baseline.named(&failed.observed.requests).into_iter();
        Script::control(requests.take_while(|(call, _)| Some(call) != first_left_out).collect())
    }

    /// How long after the healing the stack may still fail.
    pub(super) fn recovery_ms(&self) -> u64 {
        self.plan.settings.recovery_ms.unwrap_or(self.plan.ready_timeout_ms)
    }

    /// Whether a stack that has used up that time is still making progress, and the user has not promised the time.
    pub(super) async fn is_only_slow(&mut self) -> bool {
        let is_promised = self.plan.settings.recovery_ms.is_some();
        !is_promised && self.stack.is_progressing().await
    }

    /// Records a confirmed failure, and saves a plan that reproduces it with these faults.
    pub(super) async fn record_confirmed(
        &mut self,
        failed: &RepetitionResult,
        examination: Examination,
        faults: Vec<PlacedFault>,
    ) -> Result<(), S::Error> {
        let repetition = failed.number();
        let faults = Vec::from_iter(faults.iter().map(|fault| self.selections.in_suite(fault)));
        self.stack.save_plan(repetition, plan_steps(&faults, 0))?;
        let subject = self.recording.subject(failed.injected());
        let is_unusual = failed.record.unusual.is_some();
        self.findings.add_confirmed(ConfirmedFailure {
            repetition,
            examination,
            faults,
            subject,
            is_unusual,
        });
        self.record_examined(repetition, examination).await
    }

    /// Records what has come of a fault at a call, which has its point in the whole suite.
    pub(super) async fn record_call(
        &mut self,
        fault: &PlacedFault,
        repetition: u32,
        result: CallResult,
    ) -> Result<(), S::Error> {
        let event =
            SuiteEvent::CallTried { call: call_id(fault), trial: trial_id(fault), repetition, result };
        self.stack.record(event).await
    }

    pub(super) async fn record_examined(
        &mut self,
        repetition: u32,
        result: Examination,
    ) -> Result<(), S::Error> {
        self.stack.record(SuiteEvent::Examined { repetition, result }).await
    }
}
