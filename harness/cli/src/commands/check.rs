//! `ordeal check` and `ordeal report`: check a recorded run again, or a history file in any known format.

mod nil_reads;
mod program;
mod selection;

use std::fs::File;
use std::io::Write;
use std::path::Path;

use anyhow::Context;
use ordeal_checkers::UnknownOperations;
use ordeal_core::{Checker, Finding, Judgement, Totals, Verdict};
use ordeal_formats::{Profile, Reader};
use ordeal_judge::{HistoryJudged, add_cited, judge_history};
use ordeal_planner::workload_of_run;
use ordeal_report::{Judged, Operations, plain, plain_json};
use ordeal_runner::RunDir;
use ordeal_workloads::{Program, custom};
use serde_json::{Value, json};

use self::selection::{limits, refuse_unused_options};
use crate::args::{CheckArgs, Expect, ReportArgs};
use crate::exit::{Exit, eprint, print, usage};
use crate::file::{self, Rereadable, peak_memory_mb};
use crate::progress::Watcher;
use crate::{index, judge, memory, signals, store, summaries};

/// The measurement that holds the linearization found by a checker.
const ORDER: &str = "linearization";

/// `ordeal report`: checks like `ordeal check`, and writes an HTML page.
pub(crate) fn report(args: &ReportArgs) -> anyhow::Result<Exit> {
    judge_and_write(&args.check, Some(args))
}

pub(crate) fn main(args: &CheckArgs) -> anyhow::Result<Exit> {
    judge_and_write(args, None).inspect_err(|error| summaries::write_error(&args.summaries, error))
}

fn judge_and_write(args: &CheckArgs, report: Option<&ReportArgs>) -> anyhow::Result<Exit> {
    if let Some(exit) = memory::elsewhere()? {
        return Ok(exit);
    }
    let is_input = file::is_input(&args.path);
    if !is_input && let Err(e) = std::fs::metadata(&args.path) {
        return usage(format!("{}: {e}", args.path.display()));
    }
    let program = program::of(args)?;
    let judgement = match !is_input && args.path.is_dir() {
        true if RunDir::open(&args.path).plan().exists() => check_run(args, program, report)?,
        true => match store::history(&args.path)? {
            Some(history) => {
                let history = selection::stored_file(args, history);
                eprint(&format!("ordeal: checking {}", history.display()));
                check_file(args, &history, program, report)?
            }
            None => check_run(args, program, report)?,
        },
        false => check_file(args, &args.path, program, report)?,
    };
    Ok(Exit::of(judgement.verdict, args.expect == Expect::Invalid))
}

fn check_run(
    args: &CheckArgs,
    model: Option<Program>,
    report: Option<&ReportArgs>,
) -> anyhow::Result<Judgement> {
    let named =
        (args.model.is_some() && model.is_none()) || args.workload.is_some() || !args.renamed.is_empty();
    if named || args.format.is_some() || args.independent {
        return usage(
            "--model, --workload, --as, --format and --independent are for history files; a run directory has its own \
             workload",
        );
    }
    refuse_unused_options(args, "a run directory", &[])?;
    let dir = RunDir::open(&args.path);
    signals::end_with(format!("ordeal: interrupted; {} is unchanged", args.path.display()))?;
    let run = judge::judge_run_by(&dir, &limits(args), |plan| {
        match (plan.workload == custom::NAME, &model) {
            (false, Some(_)) => {
                return usage(format!(
                    "--model: this run has the checkers of `{}`; to use a model, check its {}",
                    plan.workload,
                    dir.history().display()
                ));
            }
            (true, None) => {
                eprint("ordeal: a model's finding is the saved one; `--model PROGRAM` checks the run again");
            }
            _ => {}
        }
        Ok(workload_of_run(&dir, plan, model)?)
    })?;
    let before = std::fs::read(dir.verdict()).ok();
    let saved = judge::save(&dir, &run);
    show(args, &run.judged(&dir), &timing(&run.file))?;
    if std::fs::read(dir.verdict()).ok() != before {
        index::update_around(&args.path);
    }
    if let Some(report) = report {
        let page = dir.path().join("report.html");
        match &report.output {
            // Elsewhere, relative links to the run's files would be broken.
            Some(output) => {
                write_page(output, &Judged { dir: None, ..run.judged(&dir) }, &run.file.operations)?;
            }
            None if !saved => {}
            None => eprint(&format!("ordeal: wrote the report {}", page.display())),
        }
    }
    Ok(run.judgement)
}

fn check_file(
    args: &CheckArgs,
    path: &Path,
    program: Option<Program>,
    report: Option<&ReportArgs>,
) -> anyhow::Result<Judgement> {
    let options = selection::read_options(args);
    signals::end_with("ordeal: interrupted before there was a verdict".to_owned())?;
    let input = Rereadable::new(path, options);
    let (reader, reading) = input.open()?;
    let profile = reader.profile();
    let is_built_in = program.is_none();
    let mut checkers = match program {
        Some(program) => selection::of_program(args, program)?,
        None => selection::checkers(args, &Profile { null_is_unknown: false, ..profile })?,
    };
    let nil_reads = selection::nil_reads(args, &profile)?;
    let counts_nil = nil_reads.is_some();
    checkers.extend(nil_reads.map(|counter| Box::new(counter) as _));
    // Created first, so that a path that cannot be written fails before the work, not after it.
    let order = args.order.as_deref().map(create_order).transpose()?;
    let watcher = Watcher::judging(reading);
    let judged = judge_history(configured(args, reader), &checkers, report.is_some());
    watcher.finish();
    let judged = file::or_usage(path, judged).and_then(|file| refuse_other_units(args, &file).map(|()| file));
    if let (Err(_), Some(order)) = (&judged, &args.order) {
        // The corrected command would be refused because the file exists.
        let _ = std::fs::remove_file(order);
    }
    let mut file = judged?;
    let nil_counts = file.findings.pop_if(|_| counts_nil);
    if let Some(finding) = file.findings.first_mut().filter(|_| is_built_in) {
        recheck(args, (input, path), profile, finding, nil_counts.as_ref())?;
    }
    if args.workload.is_some() && profile.null_is_unknown {
        UnknownOperations::downgrade_if_ambiguous(&mut file.findings);
    }
    file.findings.retain(|finding| !UnknownOperations::is_silent(finding));
    let mut judgement = Judgement::of(std::mem::take(&mut file.findings));
    if let (Some(file), Some(order)) = (order, &args.order) {
        write_order(file, order, &mut judgement)?;
    }
    for note in &file.notes {
        eprint(&format!("ordeal: {}: {}", path.display(), plain(note)));
    }
    add_cited(path, &options, &judgement, &mut file.history, report.is_some());
    ordeal_report::note_faults(&mut judgement, &file.history);
    let (history, totals) = (&file.history, Some(file.totals));
    let name = (!file::is_input(path)).then_some(path);
    let judged =
        Judged { dir: None, file: name, plan: None, history, totals, judgement: &judgement, logs: &[] };
    show(args, &judged, &timing(&file))?;
    if let Some(report) = report {
        let mut beside = if path.is_file() { path.as_os_str().to_owned() } else { "history".into() };
        beside.push(".html");
        write_page(&report.output.clone().unwrap_or_else(|| beside.into()), &judged, &file.operations)?;
    }
    Ok(judgement)
}

fn configured(args: &CheckArgs, reader: Reader) -> Reader {
    if selection::keeps_floats(args, &reader.profile()) { reader.keeping_floats() } else { reader }
}

/// Reads a history again if an initial value, or another meaning of nil, may change the finding.
fn recheck(
    args: &CheckArgs,
    (input, path): (Rereadable<'_>, &Path),
    profile: Profile,
    finding: &mut Finding,
    nil_counts: Option<&Finding>,
) -> anyhow::Result<()> {
    let profile = Profile { null_is_unknown: nil_counts.is_some(), ..profile };
    let check = |checkers: &[Box<dyn Checker>]| -> anyhow::Result<Vec<Finding>> {
        let Some(reader) = input.reopen()? else { return Ok(Vec::new()) };
        Ok(file::or_usage(path, judge_history(configured(args, reader), checkers, false))?.findings)
    };
    let is_invalid = |finding: &Finding| finding.verdict == Verdict::Invalid;
    let with_initial = selection::rechecks(args, &profile, finding)?;
    if let Some(counts) = nil_counts.filter(|counts| is_invalid(finding) && nil_reads::number(counts) > 0) {
        *finding = nil_reads::resolve(finding, check(&selection::nil_rechecks(args, &profile)?)?, counts);
    } else if !with_initial.is_empty()
        && let Some(violation) = check(&with_initial)?.into_iter().find(is_invalid)
    {
        *finding = violation;
    }
    Ok(())
}

fn write_page(page: &Path, judged: &Judged<'_>, operations: &Operations) -> anyhow::Result<()> {
    let text = ordeal_report::page(judged, operations);
    match std::fs::metadata(page) {
        // A device or a pipe is written to, not replaced.
        Ok(there) if !there.is_file() => {
            std::fs::write(page, text).with_context(|| page.display().to_string())?;
        }
        _ => judge::replace(page, text.as_bytes())?,
    }
    eprint(&format!("ordeal: wrote the report {}", page.display()));
    Ok(())
}

/// Refuses time bounds for histories whose `time` is evidently not in nanoseconds.
fn refuse_other_units(args: &CheckArgs, file: &HistoryJudged) -> anyhow::Result<()> {
    const SHORTEST_NS: u64 = 1_000_000;
    let bounded = args.max_staleness.is_some() || args.lease.is_some();
    let Totals { ok, time_ns_max: took_ns, .. } = file.totals;
    if bounded && ok > 1 && took_ns < SHORTEST_NS {
        return usage(format!(
            "--max-staleness and --lease need `time` in nanoseconds, but then this whole history took only {took_ns} ns"
        ));
    }
    Ok(())
}

fn timing(file: &HistoryJudged) -> Value {
    let HistoryJudged { parse_ms, judge_ms, .. } = file;
    json!({
        "parse_ms": parse_ms,
        "judge_ms": judge_ms,
        "parse_and_judge_ms": parse_ms + judge_ms,
        "peak_memory_mb": peak_memory_mb(),
    })
}

/// Creates the file for the order; an existing file is refused.
fn create_order(path: &Path) -> anyhow::Result<File> {
    File::create_new(path).or_else(|e| usage(format!("--order: {}: {e}", path.display())))
}

/// Moves the order from the findings to its own file, because it is as long as the history.
fn write_order(mut file: File, path: &Path, judgement: &mut Judgement) -> anyhow::Result<()> {
    let found = judgement.findings.iter_mut().find_map(|finding| finding.measurements.remove(ORDER));
    match found {
        Some(order) => writeln!(file, "{order}").with_context(|| path.display().to_string()),
        None => {
            eprint(&format!("ordeal: did not write {}: no valid order was found", path.display()));
            std::fs::remove_file(path).with_context(|| path.display().to_string())
        }
    }
}

fn show(args: &CheckArgs, judged: &Judged<'_>, timing: &Value) -> anyhow::Result<()> {
    let text = match args.timing {
        false => summaries::printed(judged, args.json)?,
        true if args.json => {
            let mut judgement = summaries::json(judged)?;
            judgement["timing"] = timing.clone();
            plain_json(&serde_json::to_string_pretty(&judgement)?).into_owned() + "\n"
        }
        true => format!("{}  timing {timing}\n", summaries::printed(judged, false)?),
    };
    print(&text);
    summaries::write(&args.summaries, judged, args.expect);
    Ok(())
}
