//! Records what the suite and the stack do without faults. The suite must pass twice on the same stack.

use ordeal_core::Plan;
use ordeal_core::suite::{Purpose, SuiteEvent};

use super::repeat::{needs_setup, run_suite};
use super::stack::Stack;
use super::state::Tester;
use crate::baseline::recording::Recording;
use crate::evidence::repetition::RepetitionResult;
use crate::trials::script::Script;

/// Returns a tester that knows the baseline, or `None` if the suite cannot be used.
pub(super) async fn record<'a, S: Stack>(
    stack: &'a mut S,
    plan: &'a Plan,
) -> Result<Option<Tester<'a, S>>, S::Error> {
    let mut recorder = Recorder { stack, plan, repetitions: 0 };
    let Some([first, second]) = recorder.pass_twice().await? else { return Ok(None) };
    let repetitions = recorder.repetitions;

    let services = stack.begin_faults().await?;
    let recording = Recording::new(&[first.observed, second.observed], services);
    stack.save_calls(recording.traces[1].calls.iter().map(|call| &call.point).collect())?;
    stack.record(recording.traffic_event()).await?;
    Ok(Some(Tester::new(stack, plan, recording, repetitions)))
}

/// Runs the suite while there is no baseline to compare it with.
struct Recorder<'a, S> {
    stack: &'a mut S,
    plan: &'a Plan,
    repetitions: u32,
}

impl<S: Stack> Recorder<'_, S> {
    async fn pass_twice(&mut self) -> Result<Option<[RepetitionResult; 2]>, S::Error> {
        if needs_setup(self.plan) {
            let setup = self.repeat(&Script::without_faults(Purpose::Setup)).await?;
            if !setup.has_passed() {
                return Ok(None);
            }
        }
        let has_faults = !self.plan.all_fault_kinds().is_empty();
        let script = Script { measures_traffic: has_faults, ..Script::without_faults(Purpose::Baseline) };
        let first = self.repeat(&script).await?;
        if !first.has_passed() {
            return Ok(None);
        }
        let second = self.repeat(&script).await?;
        if !second.has_passed() || second.record.requests == 0 {
            return Ok(None);
        }
        Ok(Some([first, second]))
    }

    async fn repeat(&mut self, script: &Script) -> Result<RepetitionResult, S::Error> {
        self.repetitions += 1;
        let result = run_suite(self.stack, self.plan, self.repetitions, script, None).await?;
        self.stack.record(SuiteEvent::Repetition(result.record.clone())).await?;
        Ok(result)
    }
}
