//! Checks a recorded run again, or a history file in any known format.

mod echoes;
mod nil_reads;
mod program;
mod request;
mod selection;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::Write;
use std::path::Path;

use ordeal_checkers::UnknownOperations;
use ordeal_core::{Finding, Judgement, Totals, Verdict};
use ordeal_engine::error::{Context, Error, Result, unusable, usage};
use ordeal_engine::event::{Event, Events};
use ordeal_engine::files::file::Rereadable;
use ordeal_engine::files::outcome::beside;
use ordeal_engine::files::{file, index, saved};
use ordeal_engine::run::judge;
use ordeal_formats::{Profile, Reader};
use ordeal_judge::{HistoryJudged, add_cited, add_evidence, conclude_file, judge_history};
use ordeal_planner::{learn_secrets, workload_of_run};
use ordeal_report::{Judged, Operations};
use ordeal_runner::RunDir;
use ordeal_workloads::{Program, custom, is_decided, model};

pub use self::request::{CheckRequest, Isolation};
use self::selection::refuse_unused_options;
use crate::store;

/// Receives the verdict as soon as there is one, with the measurements of the check.
type Show<'a> = &'a dyn Fn(&Judged<'_>, &HistoryJudged);

pub fn check(request: &CheckRequest, events: &Events, show: Show<'_>) -> Result<Judgement> {
    let is_input = file::is_input(&request.path);
    if !is_input {
        std::fs::metadata(&request.path).map_err(unusable(&request.path))?;
    }
    let program = program::of(request)?;
    if is_input || !request.path.is_dir() {
        return check_file(request, &request.path, program, events, show);
    }
    if RunDir::open(&request.path).plan().symlink_metadata().is_err()
        && let Some(history) = store::history(&request.path)?
    {
        let history = selection::stored_file(request, history);
        events.send(Event::StoredHistoryChosen(&history));
        return check_file(request, &history, program, events, show);
    }
    check_run(request, program, events, show)
}

fn check_run(
    request: &CheckRequest,
    model: Option<Program>,
    events: &Events,
    show: Show<'_>,
) -> Result<Judgement> {
    let named = (request.model.is_some() && model.is_none())
        || request.workload.is_some()
        || !request.renamed.is_empty();
    if named || request.format.is_some() || request.independent {
        return usage(
            "--model, --workload, --as, --format and --independent are for history files; a run directory has its own \
             workload",
        );
    }
    refuse_unused_options(request, "a run directory", &[])?;
    let dir = RunDir::open(&request.path);
    events.send(Event::CheckBegan(Some(&request.path)));
    let is_other_model = model.is_some();
    let run = judge::judge_run(&dir, &request.limits, events, |plan| {
        match (plan.workload == custom::NAME, &model) {
            (false, Some(_)) => {
                return usage(format!(
                    "--model: this run has the checkers of `{}`; to use a model, check its {}",
                    plan.workload,
                    dir.history().display()
                ));
            }
            (true, None) => events.send(Event::ModelNotRun),
            _ => {}
        }
        learn_secrets(plan);
        Ok(workload_of_run(&dir, plan, model)?)
    })?;
    let before = std::fs::read(dir.verdict()).ok();
    let is_saved = if is_other_model && has_decided_model(&dir) {
        let why = "it has the finding of the run's own model; to replace that, delete it and check again";
        events.send(Event::VerdictNotSaved(Error::Usage(format!("{}: {why}", dir.verdict().display()))));
        false
    } else {
        judge::save(&dir, &run, events)
    };
    show(&run.judged(&dir), &run.file);
    if std::fs::read(dir.verdict()).ok() != before {
        index::update_around(&request.path, events);
    }
    match &request.report {
        // Elsewhere, relative links to the run's files would be broken.
        Some(Some(page)) => {
            write_page(
                (page, true),
                &Judged { dir: None, ..run.judged(&dir) },
                &run.file.operations,
                events,
            )?;
        }
        Some(None) if is_saved => events.send(Event::ReportWritten(&dir.path().join("report.html"))),
        _ => {}
    }
    Ok(run.judgement)
}

/// Whether the saved verdict has a decision of a model, which cannot be computed again without that model.
fn has_decided_model(dir: &RunDir) -> bool {
    let is_decision = |finding: &Finding| finding.checker == model::NAME && is_decided(finding);
    saved::read_verdict(dir).is_ok_and(|saved| saved.judgement.findings.iter().any(is_decision))
}

fn check_file(
    request: &CheckRequest,
    path: &Path,
    program: Option<Program>,
    events: &Events,
    show: Show<'_>,
) -> Result<Judgement> {
    let options = selection::read_options(request);
    events.send(Event::CheckBegan(None));
    let input = Rereadable::new(path, options);
    let (reader, reading) = input.open(events)?;
    let profile = reader.profile();
    selection::refuse_unused_independent(request, &profile)?;
    let is_built_in = program.is_none();
    let mut checkers = match program {
        Some(program) => selection::of_program(request, program)?,
        None => selection::checkers(request, &Profile { null_is_unknown: false, ..profile })?,
    };
    checkers = selection::without_echoes(request, &profile, checkers)?;
    let nil_reads = selection::nil_reads(request, &profile)?;
    let counts_nil = nil_reads.is_some();
    checkers.extend(nil_reads.map(|counter| Box::new(counter) as _));
    // Created first, so that a path that cannot be written fails before the work, not after it.
    let order = request.order.as_deref().map(create_order).transpose()?;
    events.send(Event::Judging(reading));
    let judged = judge_history(configured(request, reader), &checkers, request.report.is_some());
    events.send(Event::ProgressEnded);
    let judged =
        file::or_usage(path, judged).and_then(|file| refuse_other_units(request, &file).map(|()| file));
    if let (Err(_), Some(order)) = (&judged, &request.order) {
        // The corrected command would be refused because the file exists.
        let _ = std::fs::remove_file(order);
    }
    let mut file = judged?;
    let nil_counts = if counts_nil { file.findings.pop() } else { None };
    if is_built_in && let Some(finding) = file.findings.first_mut() {
        recheck(request, (input, path), profile, finding, nil_counts.as_ref())?;
    }
    if request.workload.is_some() && profile.null_is_unknown {
        UnknownOperations::downgrade_if_ambiguous(&mut file.findings);
    }
    file.findings.retain(|finding| !UnknownOperations::is_silent(finding));
    let mut judgement = Judgement::of(std::mem::take(&mut file.findings));
    if let (Some(file), Some(order)) = (order, &request.order) {
        write_order(file, order, &mut judgement, events)?;
    }
    for note in &file.notes {
        events.send(Event::HistoryNote(path, note));
    }
    add_cited(path, &options, &judgement, &mut file.history, request.report.is_some());
    add_evidence(
        path,
        &options,
        request.workload.as_deref(),
        &mut judgement,
        &mut file,
        request.report.is_some(),
    );
    ordeal_report::note_faults(&mut judgement, &file.history);
    let has_pattern = !request.promise.iter().any(|promise| promise == "pattern=false");
    conclude_file(&mut judgement, &file.history, request.workload.as_deref(), has_pattern);
    let name = if file::is_input(path) { None } else { Some(path) };
    let judged = Judged {
        dir: None,
        file: name,
        plan: None,
        history: &file.history,
        totals: Some(file.totals),
        judgement: &judgement,
        logs: &[],
    };
    show(&judged, &file);
    if let Some(page) = &request.report {
        let default = || beside(if path.is_file() { path } else { Path::new("history") }, ".html");
        write_page(
            (&page.clone().unwrap_or_else(default), page.is_some()),
            &judged,
            &file.operations,
            events,
        )?;
    }
    Ok(judgement)
}

fn configured(request: &CheckRequest, reader: Reader) -> Reader {
    if selection::keeps_floats(request, &reader.profile()) { reader.keeping_floats() } else { reader }
}

/// Reads a history again if an initial value, or another meaning of nil, may change the finding.
fn recheck(
    request: &CheckRequest,
    (input, path): (Rereadable<'_>, &Path),
    profile: Profile,
    finding: &mut Finding,
    nil_counts: Option<&Finding>,
) -> Result<()> {
    let profile = Profile { null_is_unknown: nil_counts.is_some(), ..profile };
    let check = |checkers| -> Result<Vec<Finding>> {
        let Some(reader) = input.reopen()? else { return Ok(Vec::new()) };
        let checkers = selection::without_echoes(request, &reader.profile(), checkers)?;
        Ok(file::or_usage(path, judge_history(configured(request, reader), &checkers, false))?.findings)
    };
    let is_invalid = |finding: &Finding| finding.verdict == Verdict::Invalid;
    let mut with_initial = selection::rechecks(request, &profile, finding)?;
    if let Some(counts) = nil_counts.filter(|counts| is_invalid(finding) && counts.run.nil_reads > 0) {
        *finding = nil_reads::resolve(finding, check(selection::nil_rechecks(request, &profile)?)?, counts);
    } else if !with_initial.is_empty() {
        let assumed = with_initial.len();
        with_initial.extend(selection::with_null_initial(request, &profile)?);
        let mut findings = check(with_initial)?;
        let with_null = findings.split_off(assumed.min(findings.len())).into_iter().find(is_invalid);
        if let Some(violation) = findings.into_iter().find(is_invalid) {
            // A value that nobody wrote is no initial value if that makes at least as many other reads wrong.
            let wrong_reads =
                |of: &Finding| of.anomalies.iter().filter(|it| it.name == "unwritten-read").count();
            *finding = with_null
                .filter(|it| (1..=wrong_reads(&violation)).contains(&wrong_reads(it)))
                .unwrap_or(violation);
        }
    }
    Ok(())
}

/// `is_named`: the user has chosen the path.
fn write_page(
    (page, is_named): (&Path, bool),
    judged: &Judged<'_>,
    operations: &Operations,
    events: &Events,
) -> Result<()> {
    let text = ordeal_report::page(judged, operations);
    match std::fs::metadata(page) {
        // A device or a pipe is written to, not replaced.
        Ok(there) if is_named && !there.is_file() => std::fs::write(page, text).at(page)?,
        _ => saved::replace(page, text.as_bytes())?,
    }
    events.send(Event::ReportWritten(page));
    Ok(())
}

/// Refuses time bounds for histories whose `time` is evidently not in nanoseconds.
fn refuse_other_units(request: &CheckRequest, file: &HistoryJudged) -> Result<()> {
    const SHORTEST_NS: u64 = 1_000_000;
    let bounded = request.max_staleness_ms.is_some() || request.lease_ms.is_some();
    let Totals { ok, time_ns_max: took_ns, .. } = file.totals;
    if bounded && ok > 1 && took_ns < SHORTEST_NS {
        return usage(format!(
            "--max-staleness and --lease need `time` in nanoseconds, but then this whole history took only {took_ns} ns"
        ));
    }
    Ok(())
}

/// Creates the file for the order; an existing file is refused.
fn create_order(path: &Path) -> Result<File> {
    File::create_new(path).or_else(|e| usage(format!("--order: {}: {e}", path.display())))
}

/// Moves the order from the findings to its own file, because it is as long as the history.
fn write_order(mut file: File, path: &Path, judgement: &mut Judgement, events: &Events) -> Result<()> {
    let found = judgement.findings.iter_mut().find_map(|finding| finding.linearization.take());
    match found {
        Some(order) => writeln!(file, "{order}").at(path),
        None => {
            events.send(Event::OrderNotFound(path));
            std::fs::remove_file(path).at(path)
        }
    }
}
