//! The rules of a crash test, and how they have fared.

use std::path::Path;

use ordeal_core::rules::{
    Cause, CheckerRules, Excuse, Ground, MAY_BE_HIDDEN, Rule, RuleOutcome, RuleResult, UsualCause,
};
use ordeal_crash_test_decisions::{HANG, SubjectKind, TrialSymptom};
use ordeal_engine::campaign::kept::broken_rule;
use ordeal_report::{ListedRule, count};

use crate::layout;
use crate::results::CrashResults;
use crate::results::status::{InjectionKind, TrialStatus};

// Their anomalies are the symptoms of the user's commands or of the checkers. The findings name the cause of a crash.
const CHECK_AFTER_CRASH: Rule =
    Rule { sentence: "After any crash, the check passes", anomalies: &[], causes: &[], evidence: "" };
const CHECK_AFTER_ERROR: Rule = Rule {
    sentence: "After a failed file call, the check passes",
    causes: &[Cause::Plain("an error is ignored, or the cleanup after it destroys data")],
    ..CHECK_AFTER_CRASH
};
const COMMANDS_END: Rule = Rule {
    sentence: "No command hangs",
    anomalies: &[HANG],
    causes: &[Cause::Plain("a lock is left behind, or an error is retried for ever")],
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
    fn of(injection: InjectionKind, symptom: &TrialSymptom) -> RuleTopic {
        match injection {
            _ if *symptom == TrialSymptom::Hang => RuleTopic::Hangs,
            InjectionKind::Crash => RuleTopic::Crashes,
            InjectionKind::FailedCall => RuleTopic::FailedCalls,
        }
    }

    /// Whether such trials test its rule. A trial ends at its first failure, so a rule is only independent of the
    /// violations in other trials than its own.
    fn is_tested_by(self, injection: InjectionKind) -> bool {
        match self {
            RuleTopic::Crashes => injection == InjectionKind::Crash,
            RuleTopic::FailedCalls => injection == InjectionKind::FailedCall,
            RuleTopic::Hangs => true,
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
    pub(super) fn rule_broken_by(
        &self,
        injection: InjectionKind,
        symptom: &TrialSymptom,
        saved: &Path,
    ) -> ListedRule {
        let topic = RuleTopic::of(injection, symptom);
        let is_of_checker = self.subject_kind() == SubjectKind::Target && topic != RuleTopic::Hangs;
        let result = if is_of_checker
            && let Some(rule) = broken_rule(&saved.join(layout::RUN), &symptom.to_symptom())
        {
            // The checker's guess at the cause is left out, because the crash test knows it better.
            RuleResult { outcome: broken(1, UsualCause::default()), ..rule.result }
        } else {
            let rule = self.rule(topic);
            RuleResult { rule: rule.sentence.to_owned(), outcome: broken(1, rule.usual_cause()) }
        };
        ListedRule { result, examples: Vec::new() }
    }

    /// What the findings do not say about the rules. Those of a target's checkers only hold if nothing has failed.
    pub(super) fn rule_results(&self) -> Vec<RuleResult> {
        let mut rules = self.own_rules();
        let has_failed = self.failed > 0 || self.failing_calls.failed > 0;
        if !has_failed && self.why_not_held(RuleTopic::Crashes).is_none() {
            let of_checkers = self.held.results("crash state").into_iter();
            rules.extend(of_checkers.filter(|rule| matches!(rule.outcome, RuleOutcome::Held { .. })));
            rules.extend(self.held.clone().only_excused().results("crash state"));
        }
        rules
    }

    /// What the findings do not say about the rules that only a crash test has.
    pub fn own_rules(&self) -> Vec<RuleResult> {
        let violations = self.violations();
        let mut results = Vec::new();
        for topic in [RuleTopic::Crashes, RuleTopic::FailedCalls, RuleTopic::Hangs] {
            let is_broken = |wanted| violations.iter().any(|(_, topic)| *topic == wanted);
            let is_of_commands = self.subject_kind() == SubjectKind::Commands;
            let outcome = match topic {
                RuleTopic::FailedCalls if !self.failing_calls.has_errors => continue,
                // All failed states have broken this rule. The findings count only those that were traced.
                RuleTopic::Crashes if is_of_commands && is_broken(topic) && !is_broken(RuleTopic::Hangs) => {
                    broken(self.failed, UsualCause::default())
                }
                _ if is_broken(topic) => continue,
                _ => self.unbroken_outcome(topic),
            };
            results.push(RuleResult { rule: self.rule(topic).sentence.to_owned(), outcome });
        }
        results
    }

    /// The kind of trial and the topic of each reported symptom.
    fn violations(&self) -> Vec<(InjectionKind, RuleTopic)> {
        let mut symptoms = Vec::new();
        for example in self.unexplained.iter().filter(|example| example.status == TrialStatus::Failed) {
            symptoms.push((InjectionKind::Crash, &example.symptom));
        }
        for failure in &self.failures {
            let all = failure.cause.symptoms.iter().chain([&failure.symptom]);
            symptoms.extend(all.map(|symptom| (InjectionKind::Crash, symptom)));
        }
        symptoms.extend(self.failing_calls.confirmed().map(|group| (group.injection_kind(), &group.symptom)));
        symptoms
            .into_iter()
            .map(|(injection, symptom)| (injection, RuleTopic::of(injection, symptom)))
            .collect()
    }

    fn unbroken_outcome(&self, topic: RuleTopic) -> RuleOutcome {
        if let Some(reason) = self.why_not_held(topic) {
            return RuleOutcome::NotTested { reason };
        }
        let chances = match topic {
            RuleTopic::Crashes | RuleTopic::Hangs => count(self.passed, "crash state"),
            RuleTopic::FailedCalls => count(self.loads_passed_with_error(), "load"),
        };
        RuleOutcome::Held { evidence: format!("in {chances}") }
    }

    fn loads_passed_with_error(&self) -> u64 {
        self.failing_calls.passed.saturating_sub(self.failing_calls.passed_crashes)
    }

    /// The first reason that applies to the rule; `None` if it holds unless it is broken.
    fn why_not_held(&self, topic: RuleTopic) -> Option<String> {
        let needs_states = topic.is_tested_by(InjectionKind::Crash);
        let needs_errors = topic == RuleTopic::FailedCalls;
        let has_violation = self.violations().iter().any(|(injection, _)| topic.is_tested_by(*injection));
        let excuse = self.excuse(topic).map(|excuse| excuse.to_string());
        let rows = [
            (self.obstacle.is_some(), "no crash could be tried"),
            (self.is_blind, "--check also passes on damaged files"),
            (
                !self.outside.decisive.is_empty(),
                "the commands use files that no state restores; name their directory with --data",
            ),
            // Each trial inherits the symptoms of the recorded run, and is not judged by them.
            (has_violation || self.has_overflowed || self.has(TrialStatus::Recorded), MAY_BE_HIDDEN),
            (excuse.is_some(), excuse.as_deref().unwrap_or_default()),
            (
                needs_states && self.suspected_hangs > 0,
                "some starts were slow, and were not repeated alone; raise --budget",
            ),
            (
                needs_states && self.lone_starts.open > 0,
                "a lone start has failed, and was not repeated in the cluster",
            ),
            (needs_states && !self.has_meaningful_pass(), "no state with acknowledged data has passed"),
            (needs_errors && self.loads_passed_with_error() == 0, "no load with a failed call has passed"),
        ];
        rows.into_iter().find(|(applies, _)| *applies).map(|(_, reason)| reason.to_owned())
    }

    /// The trials of a rule without a violation that have not passed: they are undecided, or have not failed again.
    fn excuse(&self, topic: RuleTopic) -> Option<Excuse> {
        let mut cases = 0;
        let mut example = None;
        if topic.is_tested_by(InjectionKind::Crash) {
            cases = self.failed.saturating_add(self.undecided);
            example =
                self.unexplained.first().map(|state| format!("a state has ended with \"{}\"", state.symptom));
        }
        for group in
            self.failing_calls.groups.iter().filter(|group| topic.is_tested_by(group.injection_kind()))
        {
            cases = cases.saturating_add(group.loads);
            example.get_or_insert_with(|| format!("a load has ended with \"{}\"", group.symptom));
        }
        if cases == 0 && topic == RuleTopic::FailedCalls && self.failing_calls.has_many_undecided() {
            cases = self.failing_calls.undecided;
        }
        let example = example.unwrap_or_else(|| "a trial has not passed".to_owned());
        let ground = Ground::Undecidable("No repetition has confirmed a failure");
        (cases > 0).then_some(Excuse { count: cases as usize, example, ground })
    }
}

fn broken(count: u64, cause: UsualCause) -> RuleOutcome {
    RuleOutcome::Broken { anomalies: Vec::new(), count, cause }
}

#[cfg(test)]
mod tests {
    use ordeal_nemesis::disk::{CallFailure, CallFault, CallKind, Point};

    use super::*;
    use crate::results::UnexplainedTrial;
    use crate::results::calls::{CallGroup, CallResults};

    /// All its states and loads have passed, and 4 of those loads had an error.
    fn passing() -> CrashResults {
        let failing_calls =
            CallResults { has_errors: true, passed: 6, passed_crashes: 2, ..CallResults::default() };
        CrashResults { loads_again: Some(false), passed: 9, failing_calls, ..CrashResults::default() }
    }

    fn changed(change: impl FnOnce(&mut CrashResults)) -> CrashResults {
        let mut results = passing();
        change(&mut results);
        results
    }

    fn with_state(status: TrialStatus, symptom: &str) -> CrashResults {
        let symptom = symptom.into();
        let state = UnexplainedTrial { status, after_s: 0, symptom, detail: String::new(), saved: "".into() };
        CrashResults { failed: u64::from(status.is_failure()), unexplained: vec![state], ..passing() }
    }

    fn with_load(failure: CallFailure, status: TrialStatus, symptom: &str) -> CrashResults {
        let point = Point {
            disk: 0,
            call: CallKind::Write,
            path: "a".to_owned(),
            occurrence: 1,
            position: 1,
            needs_space: false,
            can_be_short: false,
            mark: 0,
        };
        let group = CallGroup {
            status,
            injection: None,
            symptom: symptom.into(),
            detail: String::new(),
            saved: "".into(),
            loads: 1,
            has_left_damage: false,
            is_rare: false,
            patterns: [].into(),
            span: [(0, point.clone()), (0, point.clone())],
            fault: CallFault { point, failure, persists: false, power_loss: None },
        };
        changed(|it| it.failing_calls.groups.push(group))
    }

    /// For crashes, failed calls and hangs: the chances of a rule that held, `?`, or `✗` if it is broken or left to the
    /// findings.
    fn outcomes(results: &CrashResults) -> String {
        let rules = results.own_rules();
        let sign = |topic| match rules.iter().find(|it| it.rule == results.rule(topic).sentence) {
            Some(RuleResult { outcome: RuleOutcome::Held { evidence }, .. }) => {
                evidence.chars().nth(3).unwrap()
            }
            Some(RuleResult { outcome: RuleOutcome::NotTested { .. }, .. }) => '?',
            _ => '✗',
        };
        String::from_iter([RuleTopic::Crashes, RuleTopic::FailedCalls, RuleTopic::Hangs].map(sign))
    }

    #[test]
    fn a_rule_holds_only_with_chances_and_without_a_failure_in_its_own_trials() {
        use TrialStatus::{Failed, Flaky, Recorded, Unconfirmed};
        for (results, expected) in [
            (passing(), "949"),
            (changed(|it| it.failing_calls.passed = 2), "9?9"),
            (changed(|it| it.failing_calls.undecided = 3), "9?9"),
            (changed(|it| it.undecided = 3), "?4?"),
            (changed(|it| (it.passed, it.undecided) = (99, 1)), "?4?"),
            (with_load(CallFailure::Io, TrialStatus::Undecided, "slow"), "9??"),
            (changed(|it| it.suspected_hangs = 1), "?4?"),
            (changed(|it| it.lone_starts.open = 1), "?4?"),
            (with_state(Failed, "exit code 1"), "✗4?"),
            (with_state(Failed, HANG), "?4✗"),
            (with_state(Unconfirmed, "exit code 1"), "?4?"),
            (with_state(Recorded, "lost"), "???"),
            (with_load(CallFailure::Io, Failed, "exit code 1"), "9✗?"),
            (with_load(CallFailure::Io, Failed, HANG), "9?✗"),
            (with_load(CallFailure::Io, Flaky, "exit code 1"), "9??"),
            (with_load(CallFailure::Kill, Failed, "exit code 1"), "✗4?"),
            (with_load(CallFailure::Kill, Flaky, "exit code 1"), "?4?"),
        ] {
            assert_eq!(outcomes(&results), expected, "{results:?}");
        }
    }

    #[test]
    fn failures_that_are_not_confirmed_are_counted_with_an_example() {
        let results =
            CrashResults { failed: 2, undecided: 1, ..with_state(TrialStatus::Flaky, "exit code 1: gone") };
        let reason = results.own_rules()[0].reason().cloned().unwrap();
        assert!(
            reason.starts_with("a state has ended with \"exit code 1: gone\" (3 such cases in all)"),
            "{reason}"
        );
    }

    #[test]
    fn a_rule_of_a_checker_holds_only_if_no_state_has_broken_it_and_nothing_has_failed() {
        let held = RuleOutcome::Held { evidence: "3 reads".to_owned() };
        let untested = RuleOutcome::NotTested { reason: "there were no reads".to_owned() };
        for (mut results, in_states, expected) in [
            (passing(), [&held, &untested], Some("in 1 crash state")),
            (passing(), [&untested, &untested], None),
            (passing(), [&held, &broken(1, UsualCause::default())], None),
            (with_state(TrialStatus::Failed, "lost"), [&held, &held], None),
            (with_state(TrialStatus::Recorded, "lost"), [&held, &held], None),
        ] {
            let rule = "Reads are fresh";
            for outcome in in_states {
                results.held.add(vec![RuleResult { rule: rule.to_owned(), outcome: outcome.clone() }]);
            }
            let listed = results.rule_results().into_iter().find(|it| it.rule == rule);
            let expected = expected.map(|evidence| RuleOutcome::Held { evidence: evidence.to_owned() });
            assert_eq!(listed.map(|it| it.outcome), expected);
        }
    }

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
