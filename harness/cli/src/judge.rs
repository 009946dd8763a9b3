//! Judges a run directory for the commands, shows the progress, and saves the verdict.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use ordeal_core::{Limits, Plan, VERDICT_VERSION, VerdictFile, Workload};
use ordeal_judge::{OPTIONS, RunJudged};
use ordeal_planner::workload_of_run;
use ordeal_runner::RunDir;

use crate::exit::UsageError;
use crate::file;
use crate::progress::Watcher;
use crate::resolve::read_plan;
use crate::terminal::warn;

/// Judges a run directory, and shows the progress. It starts no program.
pub(crate) fn judge_run(dir: &RunDir, limits: &Limits) -> anyhow::Result<RunJudged> {
    judge_run_by(dir, limits, |plan| Ok(workload_of_run(dir, plan, None)?))
}

/// The same, with the workload that this function chooses.
pub(crate) fn judge_run_by(
    dir: &RunDir,
    limits: &Limits,
    workload: impl FnOnce(&Plan) -> anyhow::Result<Arc<dyn Workload>>,
) -> anyhow::Result<RunJudged> {
    let path = dir.history();
    let (reader, reading) = file::open_watched(&path, &OPTIONS)?;
    let plan = read_plan(&dir.plan())?;
    let workload = workload(&plan)?;
    let watcher = Watcher::judging(reading);
    let judged = ordeal_judge::judge_run(dir, plan, &*workload, reader, limits);
    watcher.finish();
    file::or_usage(&path, judged).map(with_untried)
}

/// Adds the groups of faults that a run did not try to its verdict.
pub(crate) fn with_untried(mut judged: RunJudged) -> RunJudged {
    let untried = ordeal_nemesis::groups_without(&judged.plan.all_fault_kinds());
    ordeal_judge::note_untried(&mut judged.judgement, &untried);
    judged
}

/// Writes the verdict and the report into the run directory; only these files are ever replaced. A failure, such as a
/// full disk, does not change the verdict, so it is only a warning. Returns whether both were written.
pub(crate) fn save(dir: &RunDir, run: &RunJudged) -> bool {
    let verdict = VerdictFile {
        version: VERDICT_VERSION,
        judgement: run.judgement.clone(),
        totals: Some(run.file.totals),
        cut_off: run.file.history.truncated.clone(),
    };
    let saved = serde_json::to_string_pretty(&verdict)
        .context("the verdict as JSON")
        .and_then(|verdict| replace(&dir.verdict(), format!("{verdict}\n").as_bytes()))
        .and_then(|()| {
            let page = ordeal_report::page(&run.judged(dir), &run.file.operations);
            replace(&dir.path().join("report.html"), page.as_bytes())
        });
    if let Err(error) = &saved {
        warn(&format!("ordeal: cannot save the verdict: {error:#}"));
    }
    saved.is_ok()
}

/// Reads the saved verdict of a run.
pub(crate) fn read_verdict(dir: &RunDir) -> anyhow::Result<VerdictFile> {
    let text = std::fs::read_to_string(dir.verdict()).map_err(|e| {
        let at = dir.path().display();
        UsageError(format!("{at}: no verdict ({e}); check the run with `ordeal check {at}`"))
    })?;
    let read = VerdictFile::from_json(&text);
    read.map_err(|why| UsageError(format!("{}: {why}", dir.verdict().display())).into())
}

/// Replaces a file atomically.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    // Another process may check the same run at the same time.
    let fresh = path.with_extension(format!("{}.new", std::process::id()));
    let written = File::create(&fresh).and_then(|mut file| file.write_all(bytes));
    let replaced = written.and_then(|()| std::fs::rename(&fresh, path));
    if replaced.is_err() {
        let _ = std::fs::remove_file(&fresh);
    }
    replaced.with_context(|| path.display().to_string())
}
