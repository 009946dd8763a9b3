//! Repeats a result of faster runs at normal speed.

use std::path::{Path, PathBuf};

use ordeal_campaign::Share;
use ordeal_campaign::internal::Symptom;
use ordeal_core::Plan;
use ordeal_judge::SkipFinalReads;

use crate::campaign::threshold::Threshold;
use crate::error::Result;
use crate::outcome::{beside, discard, log};
use crate::pool::Engine;
use crate::run_backend::Run;
use crate::stage::{Ended, Job, Stage};

/// The runs mostly wait, so all run at the same time.
const THRESHOLD: Threshold = Threshold { failures: 1, attempts: 4 };

/// How a plan did at normal speed.
pub(crate) struct Confirmed {
    pub(crate) share: Share,
    /// The directory of a failing run.
    pub(crate) run: Option<PathBuf>,
    pub(crate) interrupted: bool,
}

impl Confirmed {
    /// The result in words.
    pub(crate) fn words(&self) -> String {
        match self.share {
            Share { runs: 0, .. } => "not confirmed at normal speed: no run came to a verdict".to_owned(),
            share @ Share { runs, .. } if THRESHOLD.decide(share) != Some(true) => format!(
                "not reproduced in {runs} runs at normal speed; the violation is real, but may need a slower machine"
            ),
            share => format!("at normal speed, {share} runs fail"),
        }
    }
}

/// Runs the plan at normal speed, in directories whose paths begin with `prefix`.
pub(crate) fn confirm(
    engine: &Engine,
    mut plan: Plan,
    symptom: &Symptom,
    prefix: &Path,
) -> Result<Confirmed> {
    plan.set_speed(1);
    let confirmed = Confirmed { share: Share { hits: 0, runs: 0 }, run: None, interrupted: false };
    let mut stage = Confirmation { plan, symptom, prefix, begun: 0, confirmed };
    let interrupted = engine.execute(&mut stage)?;
    Ok(Confirmed { interrupted, ..stage.confirmed })
}

struct Confirmation<'a> {
    plan: Plan,
    symptom: &'a Symptom,
    prefix: &'a Path,
    begun: u32,
    confirmed: Confirmed,
}

impl Stage for Confirmation<'_> {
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
        let Confirmed { share, run, .. } = &mut self.confirmed;
        let fails = outcome.map(|outcome| outcome.shows(self.symptom));
        share.hits += u32::from(fails == Some(true));
        share.runs += u32::from(fails.is_some_and(|fails| fails || !interrupted));
        if fails == Some(true) && run.is_none() {
            let _ = std::fs::remove_file(log(out));
            *run = Some(out.to_owned());
        } else {
            discard(out);
        }
        Ok(())
    }
}
