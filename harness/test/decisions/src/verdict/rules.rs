//! The rules that a suite tests, and the evidence for them.

use ordeal_core::Finding;
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::suite::{CallFault, CallResult, Examination, InjectedFault, Repetition, WORKLOAD};

use super::account::Account;
use super::history::SuiteHistory;
use super::wording::faults;
use crate::baseline::recording::Visibility;
use crate::observation::request::is_read_route;

const RIGHT_ANSWERS: Rule = Rule {
    sentence: "A fault may cause errors, but no wrong answers",
    anomalies: &["wrong-answer"],
    causes: &[Cause::Plain("a write is lost or done twice, or a cache or fallback serves old data")],
    evidence: "repetition(s) with faults",
};
const WHOLE_WRITES: Rule = Rule {
    sentence: "A write that fails is completed or undone",
    anomalies: &["half-applied"],
    causes: &[Cause::Plain("one service commits, a later step fails, and nothing retries or rolls back")],
    evidence: "failed write(s)",
};
const COMPLETED_WRITES: Rule = Rule {
    sentence: "An acknowledged write takes full effect in time",
    anomalies: &["never-completed"],
    causes: &[Cause::Plain("background work is not stored before the response, or is not retried")],
    evidence: "fault(s) at acknowledged writes",
};
const RECOVERY: Rule = Rule {
    sentence: "After a fault, the tests pass again",
    anomalies: &["no-recovery"],
    causes: &[Cause::Plain("a client does not reconnect, or waits without a timeout")],
    evidence: "repetition(s) with faults",
};

/// The rules of `ordeal test`. A suite that cannot be used tests none of them.
pub const RULES: CheckerRules = CheckerRules::new(WORKLOAD, &[]).with_optional(&[
    RIGHT_ANSWERS,
    WHOLE_WRITES,
    COMPLETED_WRITES,
    RECOVERY,
]);

/// Notes for each rule how many trials could have broken it, or why none could. No rule is independent of another: a
/// trial is judged by its first difference only, and a confirmed failure keeps later faults away from its cause.
pub(super) fn with_chances(mut finding: Finding, history: &SuiteHistory, account: &Account) -> Finding {
    let held = Vec::from_iter(history.trials().filter(|trial| account.has_held(trial)));
    let failed_writes = held.iter().filter(|trial| trial.on_error.is_some()).count();
    let acknowledged = held.iter().filter(|trial| has_hit_acknowledged_write(trial)).count();
    let of_answers = |count, otherwise| match history.visibility {
        Visibility::Answers => (count, otherwise),
        Visibility::ConnectionsOnly => (0, "the tests' traffic is not plain HTTP"),
    };
    let completed = match history.settings.suite_completes_ms {
        Some(_) => of_answers(acknowledged, "no fault at an acknowledged write was judged"),
        None => of_answers(0, "no time is promised; give `--completes-within`"),
    };
    for (rule, (count, otherwise)) in [
        (RIGHT_ANSWERS, of_answers(held.len(), "the tests never passed with a fault that met their traffic")),
        (WHOLE_WRITES, of_answers(failed_writes, "no write that failed at a call was judged")),
        (COMPLETED_WRITES, completed),
        (RECOVERY, (history.recoveries, "the tests never passed on a stack that had met a fault")),
    ] {
        finding = if count > 0 { finding.tested(&rule, count) } else { finding.not_tested(&rule, otherwise) };
        finding = finding.excusing(&RULES, &rule, &excuse(history, &rule));
    }
    finding
}

/// The trials that may have broken this rule, and were neither confirmed nor cleared.
fn excuse(history: &SuiteHistory, rule: &Rule) -> Excuse {
    let mut excuse = Excuse::new(Ground::Undecidable("Ordeal cannot tell whether the stack is at fault"));
    for trial in history.trials() {
        if let Some((doubted, why)) = doubted_rule(history, trial)
            && doubted.sentence == rule.sentence
        {
            excuse.note(|| format!("with {}, {why}; see {}", faults(trial), trial.output));
        }
    }
    excuse
}

/// The rule that a trial may have broken, and why that is not known.
fn doubted_rule<'a>(history: &'a SuiteHistory, trial: &Repetition) -> Option<(Rule, &'a str)> {
    if let Some(CallResult::NotJudged { why, is_excused: true, .. }) = history.call_results.get(&trial.number)
    {
        let may_be_half_applied = trial.on_error.is_some() && trial.rejection.is_none();
        return Some((if may_be_half_applied { WHOLE_WRITES } else { RIGHT_ANSWERS }, why));
    }
    match history.examination_of(trial)? {
        Examination::NotRecurring => {
            let rule = if trial.reconnection.is_some() { RECOVERY } else { RIGHT_ANSWERS };
            Some((rule, "the tests failed, but not again on a fresh stack"))
        }
        Examination::Unexplained { .. } => {
            Some((RECOVERY, "the tests kept failing, but not on a fresh stack"))
        }
        _ => None,
    }
}

/// Whether a fault could have lost the work of a write or a job, and the suite got no error for it.
fn has_hit_acknowledged_write(trial: &Repetition) -> bool {
    let may_lose_work = |injected: &InjectedFault| match injected.placement.at_call() {
        Some((_, CallFault::Hold | CallFault::Silence)) => false,
        Some((point, _)) => point.request.as_ref().is_none_or(|call| !is_read_route(&call.route)),
        None => injected.placement.call().is_some_and(|call| !is_read_route(&call.route)),
    };
    trial.on_error.is_none() && trial.faults.iter().any(may_lose_work)
}
