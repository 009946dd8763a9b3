//! The crash test of a target: its workload is the load, and its checkers judge. All nodes crash at once.

mod disks;
mod disrupt;
mod past;
mod plan;
mod record;
mod recover;
mod trial;
mod verdict;

use std::path::Path;
use std::time::Duration;

use ordeal_core::Plan;
use ordeal_core::internal::{Settings, TimeLimit};
use ordeal_engine::error::{Context, Result};
use ordeal_engine::event::Events;
use ordeal_engine::run::recording::{Recording, RunFiles};
use ordeal_planner::{Resolved, RunRequest};
use ordeal_runner::RunDir;
use ordeal_runner::sandbox::{Entered, fork_supervised};

pub(crate) use self::plan::plan;
use self::record::Surroundings;
use crate::layout;
use crate::worker::system::{FailingCall, FirstRun, Outcome, System, Trial, TrialResult};

/// What the recorded run leaves for the trials. It lies beside the run directory, which is tidied.
const SURROUNDINGS: &str = "surroundings.json";
/// The same for a run with a failing call, in the folder of its trial.
const DISRUPTED: &str = "disrupted.json";

pub(crate) struct Target {
    plan: Plan,
}

impl Target {
    pub(crate) fn new(plan: Plan, is_short: bool) -> Self {
        Target { plan: if is_short { plan::shortened(plan) } else { plan } }
    }

    /// How long each step of a recovery may take before it is a hang.
    fn limit_of(&self, trial: &Trial<'_>) -> TimeLimit {
        let Settings { recovery_ms, hang_ms, .. } = Settings::of(&self.plan);
        let timeout = trial.order.timeout;
        let at_least = |ms: Option<u64>| timeout.max(Duration::from_millis(ms.unwrap_or(0)));
        if !trial.order.is_last_try {
            // A slow one is repeated alone.
            TimeLimit::promised(timeout)
        } else if recovery_ms.is_some() {
            TimeLimit::promised(at_least(recovery_ms))
        } else {
            TimeLimit::chosen(at_least(hang_ms))
        }
    }

    /// The plan of a trial with this limit.
    fn plan_of(&self, limit: TimeLimit) -> Plan {
        let mut plan = Plan { faults: Vec::new(), ..self.plan.clone() };
        Settings::edit(&mut plan, |settings| settings.recovery_ms = None);
        Plan { ready_timeout_ms: limit.timeout().as_millis() as u64, ..plan }
    }

    /// Runs the load with a failing call, and makes what it leaves the state of the trial in `out`.
    fn disrupt(&self, trial: &Trial<'_>, out: &Path, call: &FailingCall, events: &Events) -> Result<()> {
        let dir = &out.join(layout::RECORDING);
        let files = RunFiles { out: Some(dir.clone()), ..RunFiles::default() };
        let Some((run, resolved)) = enter(dir, &self.plan, &files, events)? else { return Ok(()) };
        let (runtime, interrupt) = run.begin()?;
        let config = resolved.config(run.dir.clone(), Default::default(), interrupt)?;
        let ended = runtime.block_on(record::run(config, Some(call)));
        runtime.shutdown_background();
        let disrupted = disrupt::leave_state(ended?, trial.state)?;
        layout::write_unsynced(out, DISRUPTED, &disrupted)
    }

    fn recover(
        &self,
        trial: &Trial<'_>,
        surroundings: Surroundings,
        events: &Events,
    ) -> Result<Option<Outcome>> {
        let files = RunFiles { out: Some(trial.dir.to_owned()), ..RunFiles::default() };
        let limit = self.limit_of(trial);
        let Some((run, resolved)) = enter(trial.dir, &self.plan_of(limit), &files, events)? else {
            return Ok(None);
        };
        trial::execute(trial, &run, &resolved, surroundings, limit, self.plan.ready_timeout()).map(Some)
    }
}

impl System for Target {
    fn record(&self, dir: &Path, events: &Events) -> Result<Option<FirstRun>> {
        let files = RunFiles { out: Some(dir.to_owned()), ..RunFiles::default() };
        let Some((run, resolved)) = enter(dir, &self.plan, &files, events)? else { return Ok(None) };
        let (runtime, interrupt) = run.begin()?;
        let config = resolved.config(run.dir.clone(), Default::default(), interrupt)?;
        let ended = runtime.block_on(record::run(config, None));
        runtime.shutdown_background();
        run.drop_data();
        let ended = ended.and_then(record::Ended::completed).context(run.ended_early())?;
        let violation = verdict::of_recording(&run, resolved.workload.clone())?;
        let recorded = ended.recorded().context(format!("cannot crash-test the run in {}", dir.display()));
        let recorded = recorded.and_then(|(recorded, surroundings)| {
            layout::write(dir.parent().unwrap_or(dir), SURROUNDINGS, &surroundings).map(|()| recorded)
        });
        Ok(Some(match violation {
            // It wins over whatever makes the recording useless.
            Some(violation) => FirstRun::Violated(violation, recorded.ok()),
            None => FirstRun::Recorded(recorded?),
        }))
    }

    fn try_state(&self, trial: &Trial<'_>, events: &Events) -> Result<Option<Outcome>> {
        let Some(call) = &trial.order.failing_call else {
            let surroundings =
                layout::read(trial.recording.parent().unwrap_or(trial.recording), SURROUNDINGS)?;
            return self.recover(trial, surroundings, events);
        };
        let out = trial.dir.parent().unwrap_or(trial.dir);
        // The load and the recovery each need a sandbox.
        if matches!(fork_supervised()?, Entered::Inside) {
            return self.disrupt(trial, out, call, events).map(|()| None);
        }
        if !out.join(DISRUPTED).exists() {
            // The child has replied with its error.
            return Ok(None);
        }
        let Some((disruption, surroundings)) = layout::read(out, DISRUPTED)? else {
            return Ok(Some(Outcome::of(TrialResult::Passed)));
        };
        let mut outcome = self.recover(trial, surroundings, events)?;
        if let Some(outcome) = &mut outcome {
            outcome.observed.disruption = Some(disruption);
        }
        Ok(outcome)
    }
}

/// Creates a run of this plan, and enters its sandbox. `None` outside, once the inside has ended.
fn enter<'a>(
    dir: &Path,
    plan: &Plan,
    files: &'a RunFiles,
    events: &'a Events,
) -> Result<Option<(Recording<'a>, Resolved)>> {
    let run = Recording { dir: RunDir::create(dir).at(dir)?, files, events };
    std::fs::write(run.dir.plan(), plan.to_json()).at(&run.dir.plan())?;
    let mut request = RunRequest::default();
    request.plan = Some(run.dir.plan());
    let resolved = ordeal_planner::resolve(&request)?;
    Ok(run.enter_sandbox(&resolved)?.is_none().then_some((run, resolved)))
}
