//! Judges a run directory, and saves the verdict.

use std::sync::Arc;

use ordeal_core::{Limits, Plan, VERDICT_VERSION, VerdictFile, Workload};
use ordeal_judge::{OPTIONS, RunJudged};
use ordeal_os::secrets;
use ordeal_runner::RunDir;

use crate::error::{Context, Result};
use crate::event::{Event, Events};
use crate::files::{file, saved};
use crate::run::resolve;

/// Judges a run directory with the workload that this function chooses.
pub fn judge_run(
    dir: &RunDir,
    limits: &Limits,
    events: &Events,
    workload: impl FnOnce(&Plan) -> Result<Arc<dyn Workload>>,
) -> Result<RunJudged> {
    saved::expect_regular(dir)?;
    let path = dir.history();
    let (reader, reading) = file::open(&path, &OPTIONS, events)?;
    let plan = resolve::read_plan(&dir.plan(), events)?;
    let workload = workload(&plan)?;
    events.send(Event::Judging(reading));
    let judged = ordeal_judge::judge_run(dir, plan, &*workload, reader, limits);
    events.send(Event::ProgressEnded);
    masked(file::or_usage(&path, judged)?)
}

/// Takes the secrets out of the findings, which quote the user's checks and models, and out of the cited operations.
pub(super) fn masked(mut run: RunJudged) -> Result<RunJudged> {
    if secrets::any() {
        let mut judgement = serde_json::to_value(&run.judgement)?;
        secrets::mask_json(&mut judgement);
        run.judgement = serde::Deserialize::deserialize(&judgement)?;
    }
    ordeal_judge::mask_operations(&mut run.file.history);
    Ok(run)
}

/// Writes the verdict, its scripts and the report into the run directory; only these files are ever replaced. A
/// failure, such as a full disk, does not change the verdict, so it is only a warning. Returns whether all were written.
pub fn save(dir: &RunDir, run: &RunJudged, events: &Events) -> bool {
    let verdict = VerdictFile {
        version: VERDICT_VERSION,
        judgement: run.judgement.clone(),
        totals: Some(run.file.totals),
        cut_off: run.file.history.truncated.clone(),
    };
    let written = serde_json::to_string_pretty(&verdict)
        .context("the verdict as JSON")
        .and_then(|verdict| saved::replace(&dir.verdict(), format!("{verdict}\n").as_bytes()))
        .and_then(|()| {
            let page = ordeal_report::page(&run.judged(dir), &run.file.operations);
            saved::replace(&dir.path().join("report.html"), page.as_bytes())
        })
        .and_then(|()| {
            let mut scripts = ordeal_report::scripts(&run.judgement);
            scripts.try_for_each(|(_, name, text)| saved::replace(&dir.path().join(name), text.as_bytes()))
        });
    written.map_err(|error| events.send(Event::VerdictNotSaved(error))).is_ok()
}
