//! The figures by which runs are compared.

use std::path::Path;

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Phase, Phases, Plan, Verdict, VerdictFile, finding_names};
use ordeal_engine::error::Result;
use ordeal_engine::event::Events;
use ordeal_engine::run::resolve;
use ordeal_engine::stored::saved;
use ordeal_runner::RunDir;
use serde_json::Value;

/// A figure.
pub(super) struct Figure {
    pub(super) name: &'static str,
    /// Whether higher is better.
    pub(super) more_is_better: bool,
    /// The resolution of the measurement.
    pub(super) step: f64,
    /// The source: a checker, and a JSON pointer into its measurements.
    place: (&'static str, &'static str),
    /// Computes the figure from the value there and the duration of the load in seconds.
    of: fn(f64, f64) -> f64,
}

const fn latency(name: &'static str, place: (&'static str, &'static str)) -> Figure {
    Figure { name, more_is_better: false, step: 0.0, place, of: |ms, _| ms }
}

/// The figures of every comparison.
pub(super) const FIGURES: &[Figure] = &[
    Figure {
        name: "successful operations per second",
        more_is_better: true,
        step: 0.0,
        place: (finding_names::STATS, "/by_phase/load/ok"),
        of: |ok, seconds| ok / seconds,
    },
    Figure {
        name: "failed or unanswered operations, %",
        more_is_better: false,
        step: 0.0,
        place: (finding_names::STATS, "/availability"),
        of: |availability, _| (1.0 - availability) * 100.0,
    },
    latency("latency p50, ms", (finding_names::STATS, "/by_phase/load/latency_ms_p50")),
    latency("latency p99, ms", (finding_names::STATS, "/by_phase/load/latency_ms_p99")),
    latency("latency during faults p99, ms", (finding_names::OUTAGE, "/inside_faults/latency_ms_p99")),
    Figure { step: 100.0, ..latency("longest outage, ms", (finding_names::OUTAGE, "/longest_ms")) },
];

/// A checked run.
pub(super) struct MeasuredRun {
    pub(super) verdict: Verdict,
    pub(super) plan: Plan,
    /// In the order of [`FIGURES`].
    values: Vec<Option<f64>>,
}

impl MeasuredRun {
    /// Reads a run's directory.
    pub(super) fn read(dir: &Path, events: &Events) -> Result<MeasuredRun> {
        let run = RunDir::open(dir);
        saved::expect_regular(&run)?;
        let plan = resolve::read_plan(&run.plan(), events)?;
        let VerdictFile { judgement, .. } = saved::read_verdict(&run)?;
        let [planned_s, limit_s] = [plan.duration_ms, plan.load_limit_ms()].map(|ms| ms as f64 / 1e3);
        let load_s = measured_load_s(&run).map_or(planned_s, |s| s.min(limit_s)).max(0.001);
        let value = |figure: &Figure| {
            let finding = judgement.findings.iter().find(|finding| finding.checker == figure.place.0)?;
            let all = Value::Object(finding.measurements.clone().into_iter().collect());
            let value = all.pointer(figure.place.1)?.as_f64()?;
            Some((figure.of)(value, load_s))
        };
        Ok(MeasuredRun { verdict: judgement.verdict, plan, values: FIGURES.iter().map(value).collect() })
    }
}

/// How long the load lasted, since it may have ended early; `None` if the history doesn't tell.
fn measured_load_s(run: &RunDir) -> Option<f64> {
    let mut phases = Phases::default();
    let mut last_ns = 0;
    saved::read_events(run, |event| {
        phases.take(event);
        last_ns = event.time;
    })?;
    let (_, began_ns, lasted_ns) = phases.lasted().find(|(phase, ..)| *phase == Phase::Load)?;
    Some(lasted_ns.unwrap_or(last_ns.saturating_sub(began_ns)) as f64 / 1e9)
}

/// The seeds of all runs that have a figure, in ascending order, and their values.
pub(super) fn column(runs: &[MeasuredRun], figure: usize) -> (Vec<u64>, Vec<f64>) {
    let mut values: Vec<_> =
        runs.iter().filter_map(|run| Some((run.plan.seed, run.values[figure]?))).collect();
    sort_by_key(&mut values, |(seed, _)| *seed);
    values.into_iter().unzip()
}
