//! The rules of a crash test, and how they have fared.

use std::path::Path;

use ordeal_campaign::internal::Symptom;
use ordeal_core::internal::rules::{CheckerRules, Rule, RuleOutcome, RuleResult};
use ordeal_crash_test_decisions::{HANG, SubjectKind};
use ordeal_engine::campaign::kept::broken_rule;
use ordeal_report::count;
use ordeal_report::internal::ListedRule;

use crate::layout;
use crate::results::CrashResults;
use crate::results::status::{InjectionKind, TrialStatus};

// Their anomalies are the symptoms of the user's commands or of the checkers. The findings name the cause of a crash.
const CHECK_AFTER_CRASH: Rule =
    Rule { sentence: "After any crash, the check passes", anomalies: &[], cause: "", evidence: "" };
const CHECK_AFTER_ERROR: Rule = Rule {
    sentence: "After a failed file call, the check passes",
    cause: "an error is ignored, or the cleanup after it destroys data",
    ..CHECK_AFTER_CRASH
};
const COMMANDS_END: Rule = Rule {
    sentence: "No command hangs",
    anomalies: &[HANG],
    cause: "a lock is left behind, or an error is retried for ever",
    evidence: "",
};
const SYSTEM_AFTER_CRASH: Rule =
    Rule { sentence: "After any crash, the system keeps its promises", ..CHECK_AFTER_CRASH };
const SYSTEM_AFTER_ERROR: Rule =
    Rule { sentence: "After a failed file call, the system keeps its promises", ..CHECK_AFTER_ERROR };
const SYSTEM_STARTS: Rule = Rule { sentence: "The system starts and serves again", ..COMMANDS_END };

/// The rules of a crash test of commands, and of a target.
pub static RULES: &[CheckerRules] = &[
    CheckerRules::new("--check", &[CHECK_AFTER_CRASH, CHECK_AFTER_ERROR, COMMANDS_END]),
    CheckerRules::new("--target", &[SYSTEM_AFTER_CRASH, SYSTEM_AFTER_ERROR, SYSTEM_STARTS]),
];

/// Each of the two lists has one rule about each of these.
#[derive(Clone, Copy, PartialEq)]
enum RuleTopic {
    Crashes,
    FailedCalls,
    Hangs,
}

impl RuleTopic {
    fn of(injection: InjectionKind, symptom: &str) -> RuleTopic {
        match injection {
            _ if symptom == HANG => RuleTopic::Hangs,
            InjectionKind::Crash => RuleTopic::Crashes,
            InjectionKind::FailedCall => RuleTopic::FailedCalls,
        }
    }
}

impl CrashResults {
    fn rule(&self, topic: RuleTopic) -> &'static Rule {
        match (self.subject_kind(), topic) {
            (SubjectKind::Commands, RuleTopic::Crashes) => &CHECK_AFTER_CRASH,
            (SubjectKind::Commands, RuleTopic::FailedCalls) => &CHECK_AFTER_ERROR,
            (SubjectKind::Commands, RuleTopic::Hangs) => &COMMANDS_END,
            (SubjectKind::Target, RuleTopic::Crashes) => &SYSTEM_AFTER_CRASH,
            (SubjectKind::Target, RuleTopic::FailedCalls) => &SYSTEM_AFTER_ERROR,
            (SubjectKind::Target, RuleTopic::Hangs) => &SYSTEM_STARTS,
        }
    }

    /// The rule that a kept failure breaks. For a target, that is the rule of its checker, if there is one.
    pub(super) fn rule_broken_by(&self, injection: InjectionKind, symptom: &str, saved: &Path) -> ListedRule {
        let topic = RuleTopic::of(injection, symptom);
        let is_of_checker = self.subject_kind() == SubjectKind::Target && topic != RuleTopic::Hangs;
        let result = if is_of_checker
            && let Some(rule) = broken_rule(&saved.join(layout::RUN), &Symptom::from_stored(symptom))
        {
            // The checker's guess at the cause is left out, because the crash test knows it better.
            RuleResult { outcome: broken(1, ""), ..rule.result }
        } else {
            let rule = self.rule(topic);
            RuleResult { rule: rule.sentence.to_owned(), outcome: broken(1, rule.cause) }
        };
        ListedRule { result, examples: Vec::new() }
    }

    /// What the findings do not say about the rules. Those of a target's checkers only hold if nothing has failed.
    pub(super) fn rule_results(&self) -> Vec<RuleResult> {
        let mut rules = self.own_rules();
        let has_failed = self.failed > 0 || self.failing_calls.failed > 0;
        if !has_failed && self.why_states_prove_nothing().is_none() {
            rules.extend(self.held.results("crash state"));
        }
        rules
    }

    /// What the findings do not say about the rules that only a crash test has.
    pub fn own_rules(&self) -> Vec<RuleResult> {
        let broken_topics = self.broken_topics();
        let is_broken = |topic| broken_topics.contains(&topic);
        let mut outcomes = Vec::new();
        if !is_broken(RuleTopic::Crashes) {
            let outcome = held_unless(self.why_states_prove_nothing(), self.passed, "crash state");
            outcomes.push((RuleTopic::Crashes, outcome));
        }
        if self.failing_calls.has_errors && !is_broken(RuleTopic::FailedCalls) {
            let outcome = held_unless(self.why_calls_prove_nothing(), self.failing_calls.passed, "load");
            outcomes.push((RuleTopic::FailedCalls, outcome));
        }
        if !is_broken(RuleTopic::Hangs) {
            let reason = if self.suspected_hangs > 0 {
                Some("some starts were slow, and were not repeated alone; raise --budget")
            } else {
                self.why_states_prove_nothing()
            };
            let ended_states = self.passed.saturating_add(self.failed);
            outcomes.push((RuleTopic::Hangs, held_unless(reason, ended_states, "crash state")));
            if self.subject_kind() == SubjectKind::Commands && is_broken(RuleTopic::Crashes) {
                // All failed states have broken this rule. The findings count only those that were traced.
                outcomes.push((RuleTopic::Crashes, broken(self.failed, "")));
            }
        }
        let result = |(topic, outcome)| RuleResult { rule: self.rule(topic).sentence.to_owned(), outcome };
        outcomes.into_iter().map(result).collect()
    }

    /// The topic of each reported symptom.
    fn broken_topics(&self) -> Vec<RuleTopic> {
        let mut topics = Vec::new();
        for example in self.unexplained.iter().filter(|example| example.status == TrialStatus::Failed) {
            topics.push(RuleTopic::of(InjectionKind::Crash, &example.symptom));
        }
        for failure in &self.failures {
            let symptoms = failure.cause.symptoms.iter().chain([&failure.symptom]);
            topics.extend(symptoms.map(|symptom| RuleTopic::of(InjectionKind::Crash, symptom)));
        }
        for group in self.failing_calls.confirmed() {
            topics.push(RuleTopic::of(group.injection_kind(), &group.symptom));
        }
        topics
    }

    fn why_no_pass_proves_anything(&self) -> Option<&'static str> {
        if self.obstacle.is_some() {
            Some("no crash could be tried")
        } else if self.is_blind {
            Some("--check also passes on damaged files")
        } else if !self.outside.decisive.is_empty() {
            Some("the commands use files that no state restores; name their directory with --data")
        } else if self.has_overflowed {
            Some("other violations may hide it; fix those first")
        } else {
            None
        }
    }

    fn why_states_prove_nothing(&self) -> Option<&'static str> {
        if let Some(reason) = self.why_no_pass_proves_anything() {
            Some(reason)
        } else if self.has_unconfirmed_state() {
            Some("a state has failed, but that is not confirmed")
        } else if !self.has_meaningful_pass() {
            Some("no state with acknowledged data has passed")
        } else {
            None
        }
    }

    fn why_calls_prove_nothing(&self) -> Option<&'static str> {
        if let Some(reason) = self.why_no_pass_proves_anything() {
            Some(reason)
        } else if self.failing_calls.has(TrialStatus::Flaky) {
            Some("a load has failed, but that is not confirmed")
        } else if self.failing_calls.passed == 0 {
            Some("no load with a failed call has passed")
        } else {
            None
        }
    }
}

fn broken(count: u64, cause: &str) -> RuleOutcome {
    RuleOutcome::Broken { anomalies: Vec::new(), count, cause: cause.to_owned() }
}

/// The outcome of a rule that has held in this many trials, unless there is a reason why they prove nothing.
fn held_unless(reason: Option<&str>, trials: u64, unit: &str) -> RuleOutcome {
    match reason {
        Some(reason) => RuleOutcome::NotTested { reason: reason.to_owned() },
        None => RuleOutcome::Held { evidence: format!("in {}", count(trials, unit)) },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_holds_only_if_its_passing_states_mean_something() {
        let passing = CrashResults { loads_again: Some(false), passed: 151, ..CrashResults::default() };
        let first = |results: &CrashResults| results.rule_results().remove(0);
        assert_eq!(first(&passing).rule, "After any crash, the check passes");
        assert_eq!(first(&passing).outcome, RuleOutcome::Held { evidence: "in 151 crash states".to_owned() });
        for inconclusive in [
            CrashResults { is_blind: true, ..passing.clone() },
            CrashResults { is_vacuous: true, ..passing.clone() },
            CrashResults { failed: 1, ..passing.clone() },
            CrashResults { passed: 0, ..passing.clone() },
        ] {
            assert!(
                matches!(first(&inconclusive).outcome, RuleOutcome::NotTested { .. }),
                "{inconclusive:?}"
            );
        }
    }
}
