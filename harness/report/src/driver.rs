//! What has driven a run, if not Ordeal's clients: a suite, a command, a test or a person. Everything here comes from the
//! plan and the verdict, so it needs no history.

use std::path::Path;

use ordeal_core::suite::{OUTPUT, SUITE_FOLDER, plan_file};
use ordeal_core::{Anomaly, Finding, Judgement, Plan, TestEvent, TestOutcome, Verdict};

use crate::escape::shell_word;
use crate::{Judged, format, pairs};

/// The finding about a run that followed no plan.
pub const SESSION: &str = "session";
/// The output of `--load` in the run directory.
pub const LOAD_LOG: &str = "checks/load.log";
/// The longest command in a title.
const COMMAND_CHARS_MAX: usize = 60;

fn session(judgement: &Judgement) -> Option<&Finding> {
    judgement.findings.iter().find(|finding| finding.checker == SESSION)
}

fn test(judgement: &Judgement) -> Option<TestEvent> {
    session(judgement)?.run.session_test.clone()
}

/// The finding about the failed test that drove the run, unless a violation matters more.
pub(crate) fn failed_test(judgement: &Judgement) -> Option<&Finding> {
    let has_failed = test(judgement)?.outcome == Some(TestOutcome::Failed);
    session(judgement).filter(|_| has_failed && judgement.verdict != Verdict::Invalid)
}

/// Whether Ordeal's clients took no part.
pub(crate) fn is_without_clients(judged: &Judged<'_>) -> bool {
    let totals = format::totals(judged);
    let has_other = judged.plan.and_then(Plan::load_command).is_some() || session(judged.judgement).is_some();
    has_other && totals.ok + totals.fail + totals.info == 0
}

/// The verdict in a title, and the one whose colour it has.
pub(crate) fn verdict_word(judgement: &Judgement) -> (String, Verdict) {
    match failed_test(judgement) {
        Some(_) => ("FAILED".to_owned(), Verdict::Invalid),
        None => (judgement.verdict.as_str().to_uppercase(), judgement.verdict),
    }
}

/// What that word means, unless it is obvious.
pub(crate) fn verdict_meaning(judgement: &Judgement) -> Option<&'static str> {
    match judgement.verdict {
        _ if failed_test(judgement).is_some() => None,
        Verdict::Vacuous => Some("Undecided: this run has tested too little to show anything."),
        Verdict::Unknown => {
            Some("Undecided: this run shows neither that the system is right nor that it is wrong.")
        }
        Verdict::Valid | Verdict::Invalid => None,
    }
}

/// The test or the command.
pub(crate) fn name(judged: &Judged<'_>) -> Option<String> {
    if let Some(test) = test(judged.judgement) {
        return Some(test.name);
    }
    let command = match session(judged.judgement) {
        Some(session) => match &session.run.session_command {
            _ if !is_without_clients(judged) => return None,
            Some(command) => command.clone(),
            None => "ordeal up".to_owned(),
        },
        None => match &judged.plan?.load_command()?.command[..] {
            // The planner's shell gets a name, a folder and the user's command.
            [_, _, _, name, _, script] if name == Plan::LOAD => script.clone(),
            words => words.join(" "),
        },
    };
    Some(pairs::cut(&command, COMMAND_CHARS_MAX))
}

/// What was checked, for a title.
pub(crate) fn subject(judged: &Judged<'_>) -> String {
    let Some((workload, plan)) = name(judged).zip(judged.plan) else { return format::subject(judged) };
    // A file's folder names the project.
    let start = plan.target.rmatch_indices('/').nth(1).map_or(0, |(at, _)| at + 1);
    format::command(&Plan { workload, target: plan.target[start..].to_owned(), ..plan.clone() })
}

/// The command that repeats the run in this directory.
pub(crate) fn run_again(judged: &Judged<'_>, dir: &Path) -> String {
    let Some(test) = test(judged.judgement).filter(|test| !test.command.is_empty()) else {
        return format!("ordeal run --plan {}", shell_word(&dir.join("plan.json").to_string_lossy()));
    };
    let enter = test.directory.map_or_else(String::new, |folder| format!("cd {} && ", shell_word(&folder)));
    enter + &Vec::from_iter(test.command.iter().map(|word| shell_word(word))).join(" ")
}

/// The command that repeats only this violation of a suite.
pub fn own_plan(dir: &Path, anomaly: &Anomaly) -> Option<String> {
    let file = dir.join(plan_file(anomaly.trial.as_ref()?.repetition));
    file.is_file().then(|| format!("ordeal run --plan {}", shell_word(&file.to_string_lossy())))
}

/// Whether that command lacks what a person or a program has done besides the faults.
pub(crate) fn repeats_only_faults(judgement: &Judgement) -> bool {
    session(judgement).is_some() && test(judgement).is_none_or(|test| test.command.is_empty())
}

/// What a terminal calls that command.
pub(crate) fn run_again_label(judgement: &Judgement) -> &'static str {
    if repeats_only_faults(judgement) { "same faults" } else { "run again" }
}

/// Whether the plan has all that happened in the run.
pub(crate) fn follows_plan(judgement: &Judgement) -> bool {
    session(judgement).is_none()
}

/// Where the output of the suite or command is, relative to the run directory.
pub(crate) fn output<'j>(judged: &Judged<'j>) -> Option<&'j str> {
    let plan = judged.plan.filter(|plan| plan.load_command().is_some())?;
    let anomalies = judged.judgement.findings.iter().flat_map(|finding| &finding.anomalies);
    let of_violation =
        anomalies.filter_map(|it| Some(&*it.trial.as_ref()?.output)).find(|file| is_suite_log(file));
    let file = if plan.is_suite() { of_violation.unwrap_or(SUITE_FOLDER) } else { LOAD_LOG };
    judged.dir?.join(file).exists().then_some(file)
}

/// Whether a page may link to this path from a history, which may be somebody else's.
pub(crate) fn is_suite_log(path: &str) -> bool {
    let parts = path.strip_prefix(SUITE_FOLDER).and_then(|file| file.split_once('.'));
    parts.is_some_and(|(number, ending)| number.parse::<u32>().is_ok() && ending == OUTPUT)
}
