//! Repeats a result of faster runs at normal speed.

use std::path::{Path, PathBuf};

use ordeal_core::{Confirmation, Plan, Recurrence, Share, Symptom, Threshold};
use ordeal_judge::SkipFinalReads;

use crate::error::Result;
use crate::files::outcome::{beside, discard, discard_output};
use crate::pool::Engine;
use crate::pool::run_backend::Run;
use crate::pool::stage::{Completion, Ended, Job, Stage};

/// The runs mostly wait, so all run at the same time.
const THRESHOLD: Threshold = Threshold { failures: 1, attempts: 4 };

/// How a plan did at normal speed.
pub struct Confirmed {
    confirmation: Confirmation,
    /// The directory of a failing run.
    pub run: Option<PathBuf>,
    pub completion: Completion,
}

impl Confirmed {
    /// The result in words.
    pub fn words(&self) -> String {
        let share = self.confirmation.share();
        match (share, self.confirmation.recurrence()) {
            (Share { runs: 0, .. }, _) => {
                "not confirmed at normal speed: no run came to a verdict".to_owned()
            }
            (_, Recurrence::Confirmed) => format!("at normal speed, {share} runs fail"),
            (Share { runs, .. }, _) => format!(
                "not reproduced in {runs} runs at normal speed; the violation is real, but may need a slower machine"
            ),
        }
    }
}

/// Runs the plan at normal speed, in directories whose paths begin with `prefix`.
pub fn confirm(engine: &Engine, mut plan: Plan, symptom: &Symptom, prefix: &Path) -> Result<Confirmed> {
    plan.set_speed(1);
    let confirmation = Confirmation::new(THRESHOLD);
    let mut stage = NormalRuns { plan, symptom, prefix, begun: 0, confirmation, failing_run: None };
    let completion = engine.execute(&mut stage)?;
    Ok(Confirmed { confirmation: stage.confirmation, run: stage.failing_run, completion })
}

struct NormalRuns<'a> {
    plan: Plan,
    symptom: &'a Symptom,
    prefix: &'a Path,
    begun: u32,
    confirmation: Confirmation,
    failing_run: Option<PathBuf>,
}

impl Stage for NormalRuns<'_> {
    type Id = ();

    fn next(&mut self) -> Result<Option<Job<()>>> {
        if self.begun == THRESHOLD.attempts {
            return Ok(None);
        }
        self.begun += 1;
        let out = beside(self.prefix, &format!("-normal-{}", self.begun));
        let run = Run::of_plan(&self.plan).stop_at(&[&*self.symptom.anomaly], SkipFinalReads::Never);
        Ok(Some(Job::new((), run, out)))
    }

    fn parallel_min(&self) -> usize {
        THRESHOLD.attempts as usize
    }

    fn ended(&mut self, (): (), Ended { out, outcome, interrupted, .. }: Ended<'_>) -> Result<()> {
        let has_failed = outcome.as_ref().is_some_and(|outcome| outcome.shows(self.symptom));
        if has_failed {
            self.confirmation.add_failure();
        } else if outcome.is_some() && !interrupted {
            self.confirmation.add_pass();
        }
        if has_failed && self.failing_run.is_none() {
            discard_output(out);
            self.failing_run = Some(out.to_owned());
        } else {
            discard(out);
        }
        Ok(())
    }
}
