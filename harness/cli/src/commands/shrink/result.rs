//! The result of a search: a run directory with the plan, a failing run, and the commands to repeat it.

use std::fs;
use std::path::Path;

use anyhow::Context;
use ordeal_campaign::Share;
use ordeal_core::{Limits, Plan, Timeline};
use ordeal_report::{count, plain};
use ordeal_runner::RunDir;

use super::{MEASURED, Search, places, sentence};
use crate::judge;
use crate::resolve::read_plan;
use crate::runs::Confirmed;
use crate::summaries::code_block;
use crate::terminal::argument;

/// The result is meant to be attached to bug reports.
const BEFORE_SHARING: &str = "Before you share this directory, check it for secrets: it has the values of options, the \
                              arguments of faults, and the nodes' logs and data.";

/// The summary of the result.
pub(in crate::commands) struct Found {
    /// The faults, and how often they fail.
    pub(in crate::commands) summary: String,
    pub(super) text: String,
    /// Whether the result fails as often as requested.
    pub(in crate::commands) fails: bool,
}

/// Turns the directory of the search into a run directory of the smallest plan, and returns the summary. `confirmed`: how
/// the result of faster runs did at normal speed.
pub(super) fn write(
    search: &Search,
    confirmed: Option<&Confirmed>,
    original: &Path,
) -> anyhow::Result<Found> {
    let best = search.shrinker.best();
    let dir = RunDir::open(&search.dir);
    let failing = confirmed.and_then(|confirmed| confirmed.run.as_ref());
    let failing = failing.or_else(|| places(&best.candidate).iter().find_map(|key| search.failing.get(key)));
    let mut plan = best.candidate.plan.clone();
    if let Some(run) = failing {
        plan.set_speed(read_plan(&RunDir::open(run).plan())?.speed());
    }
    let (plan, json) = (&plan, plan.to_json());
    match failing {
        Some(run) => replace_with(&search.dir, run)?,
        // Delete the run of another plan that an earlier search left.
        None if fs::read_to_string(dir.plan()).is_ok_and(|before| before != json) => {
            for file in [dir.history(), dir.verdict(), search.dir.join("report.html")] {
                fs::remove_file(&file).with_context(|| file.display().to_string())?;
            }
        }
        None => {}
    }
    judge::replace(&dir.plan(), json.as_bytes())?;
    let share = if best.measured.share().runs > 0 { best.measured.share() } else { best.tally.share() };
    let mut faults = Vec::new();
    let mut report = String::new();
    if dir.history().exists() {
        let judged = judge::judge_run(&dir, &Limits::default())?;
        judge::save(&dir, &judged);
        faults = Timeline::of(&judged.file.history.events).faults;
        report = ordeal_report::markdown(&judged.judged(&dir));
    }
    let (at, anomaly) = (search.dir.display(), &search.anomaly);
    let speeds = match confirmed {
        _ if search.speed == 1 => String::new(),
        Some(confirmed) => format!(" at --speed {}; {}", search.speed, confirmed.words()),
        None => format!(" at --speed {}; not yet repeated at normal speed", search.speed),
    };
    let first = format!("{}: {share} runs fail with `{anomaly}`{speeds}.", sentence::faults(plan, &faults));
    let mut text = format!("{first}\n{}; {}\n", share.in_words(), size(plan));
    let bound = search.shrinker.settings().bound;
    let shortfall = shortfall(best.measured.share(), bound);
    if let Some(why) = &shortfall {
        text += why;
    } else if search.shrinker.steps().len() == 1 {
        text += "No smaller plan was found that fails as often.\n";
    }
    let steps = search.shrinker.steps().iter().skip(1);
    let steps: String =
        steps.map(|step| format!("- {} ({} runs failed)\n", step.reduction, step.tally.share())).collect();
    let summary = code_block(&format!(
        "{text}\nRun again:     ordeal run --plan plan.json\nFailure rate:  ordeal repeat .\n\nReductions from {}:\n{steps}",
        original.display(),
    ));
    let page = format!("{summary}\n{BEFORE_SHARING}\n\n{report}");
    let readme = search.dir.join("README.md");
    fs::write(&readme, page).with_context(|| readme.display().to_string())?;
    search.journal.tidy();
    let text = format!(
        "{text}Run again: ordeal run --plan {}\nReport: {at}/report.html\n{BEFORE_SHARING}\n",
        argument(dir.plan())
    );
    Ok(Found { summary: first, text: plain(&text).into_owned(), fails: shortfall.is_none() })
}

/// Why the measuring runs do not show that the result fails often enough; `None` if they do, however the missing ones
/// would end.
fn shortfall(measured: Share, bound: f64) -> Option<String> {
    let suffice = |hits| Share { hits, runs: MEASURED }.rate() >= bound;
    let missing = MEASURED.saturating_sub(measured.runs);
    (!suffice(measured.hits)).then(|| match suffice(measured.hits + missing) {
        true => format!("Not confirmed: {missing} of the {MEASURED} runs that measure the result are missing. Allow more time with --budget.\n"),
        false => format!("That is below the required {:.0} %: allow more time with --budget, or lower --failure-rate.\n", bound * 100.0),
    })
}

/// Describes the load of a plan.
fn size(plan: &Plan) -> String {
    let rate =
        plan.rate.map_or("as fast as possible".to_owned(), |rate| format!("{rate} operations per second"));
    format!(
        "{:.1} s of load, {}, {}, {rate}",
        plan.duration_ms as f64 / 1e3,
        count(plan.concurrency as u64, "client"),
        count(plan.keys, "key"),
    )
}

/// Moves a run here, replacing the one of an earlier search.
fn replace_with(dir: &Path, run: &Path) -> anyhow::Result<()> {
    let moved = || -> std::io::Result<()> {
        for entry in fs::read_dir(run)? {
            let entry = entry?;
            let place = dir.join(entry.file_name());
            if place.is_dir() {
                fs::remove_dir_all(&place)?;
            }
            fs::rename(entry.path(), place)?;
        }
        Ok(())
    };
    moved().with_context(|| format!("cannot move {} to {}", run.display(), dir.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_failing_runs_do_not_confirm_the_result() {
        let why = |hits, runs| shortfall(Share { hits, runs }, 0.8);
        assert_eq!((why(8, 10), why(8, 8)), (None, None));
        for (hits, runs, words) in
            [(0, 0, "10 of the 10"), (2, 2, "8 of the 10"), (7, 10, "below"), (0, 3, "below")]
        {
            assert!(why(hits, runs).unwrap().contains(words), "{hits} of {runs}");
        }
    }
}
