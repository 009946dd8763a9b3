//! The backend whose case is a whole `ordeal run`.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use ordeal_campaign::{Order, impacts_until};
use ordeal_core::{KnownCause, Plan, Symptom, Timeline, Verdict};
use ordeal_judge::SkipFinalReads;
use ordeal_planner::RunRequest;
use ordeal_runner::RunDir;

use crate::error::{Context, Result};
use crate::files::outcome::{RunOutcome, order_file, plan_file, why_not_run};
use crate::files::saved;
use crate::pool::backend::{Backend, Failure, JobResult};

/// The settings of a run, and the arguments of `ordeal run` that give them to a process.
#[derive(Clone, Debug, Default)]
pub struct RunCommand {
    pub request: RunRequest,
    pub words: Vec<String>,
}

#[derive(Clone, Default)]
pub struct Run {
    plan: Option<Plan>,
    order: Option<Order>,
    arguments: Vec<OsString>,
    speed: Option<u32>,
    saved_dir: Option<PathBuf>,
}

impl Run {
    /// A run with these arguments of `ordeal run`.
    pub fn of_arguments(arguments: impl IntoIterator<Item = impl Into<OsString>>) -> Self {
        Run { arguments: arguments.into_iter().map(Into::into).collect(), ..Run::default() }
    }

    /// A run of this plan, at its speed.
    pub fn of_plan(plan: &Plan) -> Self {
        Run { plan: Some(plan.clone()), speed: Some(plan.speed()), ..Run::default() }
    }

    pub fn keeping_data(mut self, keeps: bool) -> Self {
        if keeps {
            self.arguments.push("--keep-data".into());
        }
        self
    }

    /// The run goes on after the races among these violations, which its campaign accepts.
    pub fn knowing(mut self, known: &BTreeSet<KnownCause>) -> Self {
        self.arguments.extend(known.iter().map(|cause| format!("--known-to-campaign={cause}").into()));
        self
    }

    pub fn with_order(self, order: Order) -> Self {
        Run { order: Some(order), ..self }
    }

    pub fn with_saved_dir(self, dir: &Path) -> Self {
        Run { saved_dir: Some(dir.to_owned()), ..self }
    }

    pub fn at_speed(self, speed: u32) -> Self {
        Run { speed: Some(speed), ..self }
    }

    /// Ends the load at one of these anomalies; without names, at any.
    pub fn stop_at(mut self, anomalies: &[impl Borrow<str>], skip: SkipFinalReads) -> Self {
        let names = if anomalies.is_empty() { String::new() } else { format!("={}", anomalies.join(",")) };
        self.arguments.push(format!("--stop-at-violation{names}").into());
        match skip {
            SkipFinalReads::AfterViolation => self.arguments.push("--skip-final-reads=found".into()),
            SkipFinalReads::Always => self.arguments.push("--skip-final-reads=always".into()),
            _ => {}
        }
        self
    }
}

impl Backend for Run {
    fn prepare(&self, out: &Path) -> Result<Vec<OsString>> {
        let mut arguments = vec!["run".into()];
        if let Some(plan) = &self.plan {
            let file = plan_file(out);
            std::fs::write(&file, plan.to_json()).at(&file)?;
            arguments.extend(["--plan".into(), file.into()]);
        }
        if let Some(order) = &self.order {
            let file = order_file(out);
            std::fs::write(&file, serde_json::to_string(order)?).at(&file)?;
            arguments.extend(["--order".into(), file.into()]);
        }
        arguments.extend(self.arguments.iter().cloned());
        Ok(arguments)
    }

    fn outcome(&self, out: &Path) -> JobResult {
        let Some(run) = RunOutcome::read(out) else { return JobResult::NotRun(why_not_run(out)) };
        match run.judgement.verdict {
            Verdict::Valid => JobResult::Passed,
            Verdict::Invalid => JobResult::Failed(failures(&run, out)),
            Verdict::Unknown | Verdict::Vacuous => JobResult::Undecided(
                run.cut_short.or(ordeal_report::headline(&run.judgement)).unwrap_or_default(),
            ),
        }
    }

    fn stops_gracefully(&self) -> bool {
        true
    }

    fn speed(&self) -> Option<u32> {
        self.speed
    }

    fn saved_dir(&self) -> Option<&Path> {
        self.saved_dir.as_deref()
    }
}

/// Describes each symptom of the run in this directory.
pub fn failures(run: &RunOutcome, out: &Path) -> Vec<Failure> {
    let injections = Timeline::of(&saved::harness_events(&RunDir::open(out)).events).injections;
    let detections = run.detections(out);
    let failure = |symptom: Symptom| {
        let detection = detections.get(&symptom.anomaly);
        let detected_ns = detection.map_or(u64::MAX, |detection| detection.time_ns);
        Failure {
            impacts: impacts_until(&injections, detected_ns),
            message: run.violation(&symptom).map(|anomaly| anomaly.message.to_string()).unwrap_or_default(),
            after_s: detection.map(|detection| detection.after_s),
            symptom,
        }
    };
    run.symptoms().into_iter().map(failure).collect()
}
