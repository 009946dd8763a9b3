//! Measures how often a plan fails.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;

use ordeal_campaign::internal::Symptom;
use ordeal_core::Plan;
use ordeal_judge::SkipFinalReads;
use sha2::{Digest, Sha256};

use crate::backend::Backend;
use crate::campaign::Options;
use crate::error::Result;
use crate::event::Event;
use crate::exit::Conclusion;
use crate::pool::Engine;
use crate::run_backend::{Run, RunCommand};
use crate::source::Source;
use crate::strategy::{self, Case, Scope, Strategy};

#[derive(Clone, Debug)]
pub struct RepeatRequest {
    /// A run directory, or a plan.
    pub source: PathBuf,
    pub changes: RunCommand,
    /// Whether the changes say at which violation the load ends.
    pub has_stop: bool,
    pub runs: u32,
    /// `None`: the anomalies of the recorded run.
    pub anomaly: Option<String>,
    pub options: Options,
}

pub fn repeat(engine: &Engine, request: &RepeatRequest) -> Result<Conclusion> {
    let RepeatRequest { changes, options, .. } = request;
    let events = &engine.events;
    let source = Source::read(&request.source, events)?;
    let recorded = || source.outcome.iter().flat_map(|outcome| outcome.anomalies.clone()).collect();
    let names: Vec<String> = request.anomaly.clone().map_or_else(recorded, |named| vec![named]);
    let speed = source.changed(&changes.request, events)?.speed();
    if let Some(anomaly) = names.iter().find(|anomaly| speed > 1 && source.is_time_bound(anomaly)) {
        events.send(Event::RepeatTooFast(anomaly));
    }
    let plan = ["--plan".into(), source.file.clone().into()];
    let mut run =
        Run::of_arguments(plan.into_iter().chain(changes.words.iter().map(OsString::from))).at_speed(speed);
    if !request.has_stop && !names.is_empty() {
        run = run.stop_at(&names, SkipFinalReads::Never);
    }
    let symptom = |name: &String| match &source.outcome {
        Some(run) => run.symptom(name),
        None => Symptom { anomaly: name.clone(), fatal_line: None },
    };
    let expected = names.iter().map(symptom).collect();
    let repeat = Repeat { run: Arc::new(run), expected, runs: request.runs.into(), begun: 0 };
    let what = format!(
        "plan {} for [{}] --speed {speed} {}",
        digest(&source.plan),
        names.join(", "),
        changes.words.join(" ")
    );
    strategy::run(engine, options, what, source.request(&changes.request), repeat)
}

fn digest(plan: &Plan) -> String {
    Sha256::digest(plan.to_json()).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

struct Repeat {
    run: Arc<dyn Backend>,
    expected: Vec<Symptom>,
    runs: u64,
    begun: u64,
}

impl Strategy for Repeat {
    const NAME: &'static str = "repeat";

    fn scope(&self) -> Scope {
        Scope { is_sample: true, expected: self.expected.clone(), ..Scope::new("run", Some(self.runs)) }
    }

    fn next(&mut self) -> Option<Case> {
        self.begun += 1;
        (self.begun <= self.runs).then(|| Case { number: self.begun, backend: Arc::clone(&self.run) })
    }
}
