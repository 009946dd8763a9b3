//! What the checkers' findings mean for a crash test, in the recorded run and in a recovery.

use std::sync::Arc;

use ordeal_core::{Anomaly, Judgement, Symptom, Workload, general_line};
use ordeal_crash_test_decisions::{TrialResult, TrialSymptom};
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::error::Result;
use ordeal_engine::run::judge;
use ordeal_engine::run::recording::Recording;
use ordeal_judge::fatal_line;
use ordeal_judge::{RunJudged, has_excused_exit, timeless_violation};
use ordeal_runner::Stage;

use super::recover::RecoveryEnd;
use crate::protocol::reply::Reply;

/// Judges the recorded run. If it shows a violation without any crash, it gets its verdict and its report.
pub(super) fn of_recording(run: &Recording<'_>, workload: Arc<dyn Workload>) -> Result<TrialResult> {
    let judged = judge_recording(run, workload)?;
    let Some(anomaly) = timeless_violation(&judged.judgement) else { return Ok(TrialResult::Passed) };
    judge::save(&run.dir, &judged, run.events);
    Ok(TrialResult::Failed { symptom: symptom(anomaly), detail: anomaly.message.to_string() })
}

/// Judges the history of a trial.
///
/// `has_data`: whether a write was acknowledged before the crash. `inherited`: how the recorded run has failed.
pub(super) fn of_recovery(
    run: &Recording<'_>,
    workload: Arc<dyn Workload>,
    end: &RecoveryEnd,
    hint: &str,
    has_data: bool,
    inherited: &[Symptom],
) -> Result<Reply> {
    let judged = judge_recording(run, workload)?;
    let result = result_of(end, hint, has_data, &without_inherited(&judged.judgement, inherited));
    if result != TrialResult::Passed {
        // Only now is a report worth its time.
        judge::save(&run.dir, &judged, run.events);
    }
    let mut finished = Reply::of(result);
    finished.observed.held = RuleTally::of(&judged.judgement);
    Ok(finished)
}

/// Each state inherits the history of the recorded run, so the symptoms of that say nothing about the crash.
fn without_inherited(judgement: &Judgement, inherited: &[Symptom]) -> Judgement {
    let mut findings = judgement.findings.clone();
    findings.retain_mut(|finding| {
        let had_none = finding.anomalies.is_empty();
        finding.anomalies.retain(|anomaly| !inherited.contains(&symptom(anomaly).to_symptom()));
        had_none || !finding.anomalies.is_empty()
    });
    Judgement::of(findings)
}

fn judge_recording(run: &Recording<'_>, workload: Arc<dyn Workload>) -> Result<RunJudged> {
    judge::judge_run(&run.dir, &ordeal_judge::usual_limits(), run.events, |_| Ok(workload))
}

/// What follows the description of a failure.
pub(super) fn hint(stage: Stage, has_started_twice: bool) -> &'static str {
    match stage {
        Stage::Starting => {
            "\nThe crash came during the first start. A step that need not survive one belongs in the manifest's `before`."
        }
        _ if has_started_twice => {
            "\nThis came at the second start. After the first, the system was sent a write and was killed."
        }
        _ => "",
    }
}

/// A violation in the history decides. Without one, the way in which the recovery has ended does.
fn result_of(end: &RecoveryEnd, hint: &str, has_data: bool, judgement: &Judgement) -> TrialResult {
    match (timeless_violation(judgement), end) {
        // Without the time to settle, only a pass counts. As a hang, anything else is tried again with all its time.
        (violation, RecoveryEnd::Unsettled) if violation.is_some() || has_data => {
            match ordeal_report::headline(judgement) {
                Some(detail) => TrialResult::Hung { detail },
                None => TrialResult::Passed,
            }
        }
        (Some(anomaly), RecoveryEnd::Down(why)) => {
            let fatal = fatal_line(anomaly).map_or_else(String::new, |line| fatal_line_note(&line, why));
            TrialResult::Failed { symptom: symptom(anomaly), detail: format!("{why}{fatal}{hint}") }
        }
        (Some(anomaly), _) => {
            TrialResult::Failed { symptom: symptom(anomaly), detail: format!("{}{hint}", anomaly.message) }
        }
        (None, RecoveryEnd::Stuck(why)) => TrialResult::Hung {
            detail: format!(
                "{why}{hint}\nIf it only needs more time, say so, as with `-- --promise recovery=2m`."
            ),
        },
        (None, RecoveryEnd::Slow(why)) => TrialResult::Undecided {
            why: format!(
                "{why}\nGive it more time with `-- --ready-timeout`, or promise one with `-- --promise recovery=2m`."
            ),
        },
        (None, RecoveryEnd::Down(why)) if has_excused_exit(judgement) => {
            TrialResult::Undecided { why: why.clone() }
        }
        // A command of the start has failed. Like a hang, that counts if it happens again alone.
        (None, RecoveryEnd::Down(why)) => TrialResult::Hung { detail: format!("{why}{hint}") },
        (None, RecoveryEnd::Complete | RecoveryEnd::Unsettled | RecoveryEnd::Violated) => {
            match ordeal_report::headline(judgement) {
                // Until a write is acknowledged, checkers may lack evidence, but nothing can be lost.
                Some(why) if has_data => TrialResult::Undecided { why },
                _ => TrialResult::Passed,
            }
        }
    }
}

fn symptom(anomaly: &Anomaly) -> TrialSymptom {
    TrialSymptom::Other(Symptom { anomaly: anomaly.name.clone(), fatal_line: fatal_line(anomaly) })
}

/// The fatal line once more, unless the log ends with it: a long stack trace can follow it.
fn fatal_line_note(fatal: &str, log: &str) -> String {
    let plain = ordeal_os::text::without_colours(log);
    let is_last = plain.lines().next_back().is_some_and(|last| general_line(last).contains(fatal));
    if is_last { String::new() } else { format!("\nThe fatal line: {fatal}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fatal_line_is_repeated_after_a_stack_trace() {
        assert_eq!(fatal_line_note("panic: page …", "n1 exited:\n    panic: page 7"), "");
        assert!(
            fatal_line_note("panic: page …", "n1 exited:\n    runtime.goexit()")
                .ends_with("line: panic: page …")
        );
    }
}
