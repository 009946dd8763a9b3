//! The result of shrinking: a run directory with the plan, a failing run, and the commands to repeat it.

use std::fs;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shrinker;
use ordeal_core::{Limits, NodeNames, Plan, Recurrence, Share, Threshold, Timeline};
use ordeal_planner::workload_of_run;
use ordeal_report::{faults_of_last_failure, plan_size};
use ordeal_runner::RunDir;

use super::outcomes::SHRINK_FOLDER;
use super::sentence;
use crate::error::{Context, Result};
use crate::event::Events;
use crate::files::outcome::discard;
use crate::files::saved;
use crate::pool::stage::Completion;
use crate::quote::{argument, code_block};
use crate::run::judge;
use crate::shrink::confirm::Confirmed;

/// Number of fresh runs that measure the result.
pub(super) const MEASURING_RUNS: u32 = 10;
/// The result is meant to be attached to bug reports.
const BEFORE_SHARING: &str = "Before you share this directory, check it for secrets: it has the values of options, the \
                              arguments of faults, and the nodes' logs and data.";

/// The result of shrinking.
pub struct Smallest {
    pub plan: Plan,
    /// The faults, and how often they fail.
    pub summary: String,
    pub text: String,
    /// Whether the plan fails as often as requested.
    pub is_confirmed: bool,
    pub completion: Completion,
}

/// Shrinking that has ended.
pub(super) struct Finished<'a> {
    pub(super) shrinker: &'a Shrinker,
    pub(super) original: &'a Path,
    pub(super) dir: &'a Path,
    pub(super) anomaly: &'a str,
    /// A failing run of the smallest plan.
    pub(super) failing: Option<&'a PathBuf>,
    /// How the result of faster runs did at normal speed.
    pub(super) confirmed: Option<&'a Confirmed>,
    pub(super) completion: Completion,
}

/// Turns the directory of the campaign into a run directory of the smallest plan.
pub(super) fn write(finished: &Finished<'_>, events: &Events) -> Result<Smallest> {
    let &Finished { original, anomaly, failing, confirmed, completion, .. } = finished;
    let best = finished.shrinker.best();
    let speed = best.candidate.plan.speed();
    let dir = RunDir::open(finished.dir);
    let mut plan = best.candidate.plan.clone();
    if let Some(run) = failing {
        plan.set_speed(ordeal_planner::read_plan(&RunDir::open(run).plan())?.speed());
    }
    let json = plan.to_json();
    if failing.is_some() || fs::read_to_string(dir.plan()).is_ok_and(|before| before != json) {
        set_aside(&dir)?;
    }
    if let Some(run) = failing {
        move_contents(run, finished.dir)?;
        discard(run);
    }
    saved::replace(&dir.plan(), json.as_bytes())?;
    let share = if best.measured.share().runs > 0 { best.measured.share() } else { best.tally.share() };
    let mut faults = sentence::faults(&plan, &[]);
    let mut report = String::new();
    if dir.history().exists() {
        let judged = judge::judge_run(&dir, &Limits::default(), events, |plan| {
            Ok(workload_of_run(&dir, plan, None)?)
        })?;
        judge::save(&dir, &judged, events);
        let events = &judged.file.history.events;
        faults = faults_of_last_failure(events)
            .unwrap_or_else(|| sentence::faults(&plan, &Timeline::of(events).faults));
        faults = NodeNames::of(&dir.topology()).in_message(&faults);
        report = ordeal_report::markdown(&judged.judged(&dir));
    }
    let speeds = match confirmed {
        _ if speed == 1 => String::new(),
        Some(confirmed) => format!(" at --speed {speed}; {}", confirmed.words()),
        None => format!(" at --speed {speed}; not yet repeated at normal speed"),
    };
    let first = format!("{faults}: {share} runs fail with `{anomaly}`{speeds}.");
    let mut text = format!("{first}\nThe failure rate is {}; {}\n", share.in_words(), plan_size(&plan));
    let bound = finished.shrinker.settings().bound;
    let shortfall = shortfall(best.measured.share(), bound);
    if let Some(why) = &shortfall {
        text += why;
    } else if finished.shrinker.steps().len() == 1 {
        text += "No smaller plan was found that fails as often.\n";
    }
    let steps = finished.shrinker.steps().iter().skip(1);
    let steps: String =
        steps.map(|step| format!("- {} ({} runs failed)\n", step.reduction, step.tally.share())).collect();
    let summary = code_block(&format!(
        "{text}\nRun again:     ordeal run --plan plan.json\nFailure rate:  ordeal repeat .\n\nReductions from {}:\n{steps}",
        original.display(),
    ));
    let page = format!("{summary}\n{BEFORE_SHARING}\n\n{report}");
    saved::replace(&finished.dir.join("README.md"), page.as_bytes())?;
    let text = format!("{text}Run again: ordeal run --plan {}\n{BEFORE_SHARING}\n", argument(dir.plan()));
    Ok(Smallest { plan, summary: first, text, is_confirmed: shortfall.is_none(), completion })
}

/// Why the measuring runs do not show that the result fails often enough; `None` if they do, however the missing ones
/// would end.
fn shortfall(measured: Share, bound: f64) -> Option<String> {
    let missing = MEASURING_RUNS.saturating_sub(measured.runs);
    match Threshold::of_rate(bound, MEASURING_RUNS).decide(measured) {
        Recurrence::Confirmed => None,
        Recurrence::TooRare => Some(format!(
            "That is below the required {:.0} %: allow more time with --budget, or lower --failure-rate.\n",
            bound * 100.0
        )),
        Recurrence::Open => Some(format!(
            "Not confirmed: {missing} of the {MEASURING_RUNS} runs that measure the result are missing. Allow more time \
             with --budget.\n"
        )),
    }
}

/// Moves the result of an earlier invocation out of the way. It was announced, so it is kept.
fn set_aside(dir: &RunDir) -> Result<()> {
    if !dir.plan().exists() {
        return Ok(());
    }
    let mut places = (1_u32..).map(|number| dir.path().join(SHRINK_FOLDER).join(format!("earlier-{number}")));
    let Some(place) = places.find(|place| !place.exists()) else { return Ok(()) };
    fs::create_dir(&place).at(&place)?;
    move_contents(dir.path(), &place)
}

/// Moves the files of a run.
fn move_contents(from: &Path, to: &Path) -> Result<()> {
    let moved = || -> std::io::Result<()> {
        for entry in fs::read_dir(from)?.collect::<Result<Vec<_>, _>>()? {
            if entry.file_name() != SHRINK_FOLDER && entry.file_name() != crate::files::folder::LOST_AND_FOUND
            {
                fs::rename(entry.path(), to.join(entry.file_name()))?;
            }
        }
        Ok(())
    };
    moved().context(format!("cannot move {} to {}", from.display(), to.display()))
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
