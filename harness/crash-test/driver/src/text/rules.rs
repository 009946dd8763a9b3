//! The rules of a crash test, and how they have fared.

use std::path::Path;

use ordeal_campaign::internal::Symptom;
use ordeal_core::internal::rules::{CheckerRules, Rule, RuleOutcome, RuleResult};
use ordeal_engine::campaign::kept::broken_rule;
use ordeal_report::count;
use ordeal_report::internal::ListedRule;

use crate::layout;
use crate::results::CrashResults;
use crate::results::status::{Mishap, Status};
use crate::worker::system::HANG;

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

impl CrashResults {
    fn is_of_commands(&self) -> bool {
        // Format 1 has only the arguments.
        self.loads_again.is_some() || ["--setup ", "--load "].iter().any(|first| self.what.starts_with(first))
    }

    fn rule(&self, mishap: Mishap, is_hang: bool) -> &'static Rule {
        match (self.is_of_commands(), is_hang, mishap) {
            (true, true, _) => &COMMANDS_END,
            (true, false, Mishap::Crash) => &CHECK_AFTER_CRASH,
            (true, false, Mishap::FailedCall) => &CHECK_AFTER_ERROR,
            (false, true, _) => &SYSTEM_STARTS,
            (false, false, Mishap::Crash) => &SYSTEM_AFTER_CRASH,
            (false, false, Mishap::FailedCall) => &SYSTEM_AFTER_ERROR,
        }
    }

    /// The rule that a kept failure breaks. That of a target is the rule of its checker.
    pub(crate) fn rule_broken_by(&self, mishap: Mishap, symptom: &str, saved: &Path) -> ListedRule {
        let is_hang = symptom == HANG;
        if !self.is_of_commands()
            && !is_hang
            && let Some(rule) = broken_rule(&saved.join(layout::RUN), &Symptom::from_stored(symptom))
        {
            // The crash test knows the cause better.
            let outcome = RuleOutcome::Broken { anomalies: Vec::new(), count: 1, cause: String::new() };
            return ListedRule { result: RuleResult { outcome, ..rule.result }, examples: Vec::new() };
        }
        let &Rule { sentence: rule, cause, .. } = self.rule(mishap, is_hang);
        let outcome = RuleOutcome::Broken { anomalies: Vec::new(), count: 1, cause: cause.to_owned() };
        ListedRule { result: RuleResult { rule: rule.to_owned(), outcome }, examples: Vec::new() }
    }

    /// What its findings do not say about its rules. Those of a target's checkers only hold if nothing has failed.
    pub(crate) fn rule_results(&self) -> Vec<RuleResult> {
        let mut rules = self.own_rules();
        if self.failed == 0 && self.failing_calls.failed == 0 && self.doubt_about_states().is_none() {
            rules.extend(self.held.results("crash state"));
        }
        rules
    }

    /// Those of them that only a crash test has.
    pub fn own_rules(&self) -> Vec<RuleResult> {
        let calls = &self.failing_calls;
        let failed_states = self.unexplained.iter().filter(|it| it.status == Status::Failed);
        let mut failed = Vec::from_iter(failed_states.map(|it| (Mishap::Crash, &it.symptom)));
        failed.extend(self.failures.iter().flat_map(|it| &it.cause.symptoms).map(|it| (Mishap::Crash, it)));
        failed.extend(self.failures.iter().map(|it| (Mishap::Crash, &it.symptom)));
        failed.extend(
            calls.groups.iter().filter(|it| it.status == Status::Failed).map(|it| (it.mishap(), &it.symptom)),
        );
        let mut rules = Vec::new();
        let mut list = |rule: &Rule, doubt: Option<&str>, passed: u64, unit: &str| {
            let outcome = match doubt {
                Some(reason) => RuleOutcome::NotTested { reason: reason.to_owned() },
                None => RuleOutcome::Held { evidence: format!("in {}", count(passed, unit)) },
            };
            rules.push(RuleResult { rule: rule.sentence.to_owned(), outcome });
        };
        let is_broken =
            |after: Mishap| failed.iter().any(|(mishap, symptom)| *mishap == after && *symptom != HANG);
        if !is_broken(Mishap::Crash) {
            list(self.rule(Mishap::Crash, false), self.doubt_about_states(), self.passed, "crash state");
        }
        if calls.has_errors && !is_broken(Mishap::FailedCall) {
            list(self.rule(Mishap::FailedCall, false), self.doubt_about_calls(), calls.passed, "load");
        }
        let has_hang = failed.iter().any(|(_, symptom)| *symptom == HANG);
        if !has_hang {
            let doubt = if self.suspected_hangs > 0 {
                Some("some starts were slow, and were not repeated alone; raise --budget")
            } else {
                self.doubt_about_states()
            };
            list(
                self.rule(Mishap::Crash, true),
                doubt,
                self.passed.saturating_add(self.failed),
                "crash state",
            );
        }
        if self.is_of_commands() && is_broken(Mishap::Crash) && !has_hang {
            // Its causes count only the states from which they were traced.
            let outcome =
                RuleOutcome::Broken { anomalies: Vec::new(), count: self.failed, cause: String::new() };
            rules.push(RuleResult { rule: self.rule(Mishap::Crash, false).sentence.to_owned(), outcome });
        }
        rules
    }

    /// Why nothing that has passed means anything.
    fn doubt_about_all(&self) -> Option<&'static str> {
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

    fn doubt_about_states(&self) -> Option<&'static str> {
        if let Some(doubt) = self.doubt_about_all() {
            Some(doubt)
        } else if self.has(Status::Flaky)
            || self.has(Status::Mapped)
            || (self.failed > 0 && !self.has_failing_state())
        {
            Some("a state has failed, but that is not confirmed")
        } else if self.passed == 0 || self.is_vacuous {
            Some("no state with acknowledged data has passed")
        } else {
            None
        }
    }

    fn doubt_about_calls(&self) -> Option<&'static str> {
        if let Some(doubt) = self.doubt_about_all() {
            Some(doubt)
        } else if self.failing_calls.has(Status::Flaky) {
            Some("a load has failed, but that is not confirmed")
        } else if self.failing_calls.passed == 0 {
            Some("no load with a failed call has passed")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_holds_only_if_its_passing_states_mean_something() {
        let passing = CrashResults { loads_again: Some(false), passed: 151, ..CrashResults::default() };
        let first = |found: &CrashResults| found.rule_results().remove(0);
        assert_eq!(first(&passing).rule, "After any crash, the check passes");
        assert_eq!(first(&passing).outcome, RuleOutcome::Held { evidence: "in 151 crash states".to_owned() });
        for doubtful in [
            CrashResults { is_blind: true, ..passing.clone() },
            CrashResults { is_vacuous: true, ..passing.clone() },
            CrashResults { failed: 1, ..passing.clone() },
            CrashResults { passed: 0, ..passing.clone() },
        ] {
            assert!(matches!(first(&doubtful).outcome, RuleOutcome::NotTested { .. }), "{doubtful:?}");
        }
    }
}
