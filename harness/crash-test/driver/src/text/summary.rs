//! The summary of a crash test: its headline, what it has tried, and what it has left out.

use std::path::{Path, PathBuf};

use ordeal_core::text::thousands;
use ordeal_crash_test_decisions::{CrashKind, SubjectKind};
use ordeal_engine::campaign::report::Report;
use ordeal_engine::campaign::results::Results;
use ordeal_engine::error::Result;
use ordeal_engine::exit::Exit;
use ordeal_report::{Headline, count};

use super::phrases::{capitalised, listed, listed_paths};
use crate::results::status::TrialStatus;
use crate::results::{Coverage, CrashResults};

impl Results for CrashResults {
    fn report(&self, dir: &Path) -> Report {
        self.report_beside(dir, false)
    }

    fn merged((dir, first): (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        Ok(others.into_iter().fold(first.located(&dir), |all, (dir, part)| all.joined(part.located(&dir))))
    }
}

impl CrashResults {
    /// The report. `has_other_violation`: whether the search to which it belongs has found one.
    pub fn report_beside(&self, dir: &Path, has_other_violation: bool) -> Report {
        let exit = if self.is_conclusive() { Exit::Valid } else { Exit::Undecided };
        let mut report = Report::new(self.tried(), self.headline().to_string(), exit);
        report.rules = Some(self.rule_results());
        report.findings = self.findings(dir);
        report.left_out.extend(self.left_out());
        if self.states() > 0 {
            report.remarks = self.crashes_tried();
        }
        if self.has_tried_any() {
            report.remarks.extend(self.remarks());
        }
        // A failed restart may be the manifest's fault, unless the system is known to be broken.
        if let Some(remark) = self.failed_restart(dir)
            && (has_other_violation || report.findings.iter().any(|finding| !finding.signatures.is_empty()))
        {
            report.findings.retain(|finding| !finding.signatures.is_empty());
            report.remarks.push(remark);
        }
        report
    }

    fn has_tried_any(&self) -> bool {
        self.states() > 0 || self.failing_calls.tried() > 0
    }

    /// How many states and failing calls were tried, of how many.
    fn tried(&self) -> String {
        let states = count(self.states(), "crash state");
        // States are listed as they are needed, so their number is only known in the end.
        let mut tried = if self.coverage == Coverage::AllStates {
            format!("{} of {states}", thousands(self.states()))
        } else if self.states() == 0 {
            states
        } else if self.crashed_calls == 0 {
            format!("{states}, but not all")
        } else {
            format!(
                "{states} (not all) at {} of {}",
                thousands(self.crashed_calls),
                count(self.calls, "call")
            )
        };
        let calls = &self.failing_calls;
        if calls.total() > 0 {
            tried += &format!(
                ", and {} of {}",
                thousands(calls.reached()),
                count(calls.total(), self.call_unit())
            );
        }
        tried
    }

    fn call_unit(&self) -> &'static str {
        if self.failing_calls.has_errors {
            "failing call"
        } else if self.failing_calls.has_signals {
            "signal"
        } else {
            "real kill"
        }
    }

    fn headline(&self) -> Headline {
        let calls = &self.failing_calls;
        let reached = count(calls.reached(), self.call_unit());
        let has_violation = self.has_failing_state() || self.has(TrialStatus::Recorded);
        if calls.has(TrialStatus::Failed) {
            let of_states =
                if has_violation { format!("{} ", self.headline_of_states()) } else { String::new() };
            Headline::Failed(format!(
                "{of_states}{} of {reached} led to a violation.",
                thousands(calls.failed)
            ))
        } else if has_violation || !self.is_finished {
            self.headline_of_states()
        } else if let Some(why) = &self.doubt {
            Headline::undecided(format!(
                "a power loss made a state fail, but {why}. Test elsewhere, or give `--crash kill`."
            ))
        } else if !self.outside.decisive.is_empty() {
            Headline::undecided(format!(
                "the commands change and read {}, outside the data directory. Name the directory with --data.",
                listed_paths(&self.outside.decisive)
            ))
        } else if self.is_blind {
            Headline::undecided(
                "--check also passes on emptied and on scrambled files. Let it exit with an error if data is \
             wrong or missing. If the program may lose its data, as a cache may, give --accept-loss.",
            )
        } else if calls.tried() == 0 && calls.left > 0 {
            Headline::undecided(format!(
                "the time was over before the first {}; raise --budget.",
                self.call_unit()
            ))
        } else if !calls.is_conclusive() {
            Headline::undecided(format!(
                "only {} of {} passed.",
                thousands(calls.passed),
                count(calls.tried(), self.call_unit())
            ))
        } else if self.is_conclusive() && calls.total() > 0 {
            Headline::Passed {
                within: Some(format!("{} and {reached}", count(self.states(), "crash state"))),
            }
        } else {
            self.headline_of_states()
        }
    }

    fn headline_of_states(&self) -> Headline {
        let states = count(self.states(), "crash state");
        let failed = thousands(self.failed);
        let causes = count(self.failures.len() as u64, "cause");
        if !self.failures.is_empty() {
            Headline::Failed(format!("{failed} of {states} failed, with {causes}."))
        } else if self.has_failing_state() {
            Headline::Failed(format!("{failed} of {states} failed."))
        } else if self.has(TrialStatus::Recorded) {
            match &self.obstacle {
                Some(obstacle) => Headline::Failed(format!(
                    "The recorded run has a violation. No crash was tried: {obstacle}"
                )),
                None => Headline::Failed("The recorded run has a violation.".to_owned()),
            }
        } else if self.is_conclusive() {
            Headline::Passed { within: Some(states) }
        } else if let Some(obstacle) = &self.obstacle {
            Headline::undecided(obstacle.to_string())
        } else if !self.is_finished {
            Headline::undecided(format!("the crash test is unfinished, after {states}."))
        } else if self.suspected_hangs > 0 {
            Headline::undecided("some starts may hang; raise --budget.")
        } else if self.lone_starts.open > 0 {
            Headline::undecided("a lone start has failed, and the cluster was not tried; raise --budget.")
        } else if self.states() == 0 {
            Headline::undecided("the time was over before the first crash; raise --budget.")
        } else if self.is_vacuous && self.passed == self.states() {
            Headline::undecided("no crash after an acknowledgement was tried; raise --budget.")
        } else {
            Headline::undecided(format!("only {} of {states} passed.", thousands(self.passed)))
        }
    }

    /// Which crashes were tried, and what came of them.
    fn crashes_tried(&self) -> Vec<String> {
        let is_all = self.coverage == Coverage::AllStates && self.shard.is_none();
        let which = if is_all { "each" } else { "some" };
        let how_often = if is_all { "Each time, tried" } else { "Tried" };
        let recovery = if self.recoveries > 0 { ", and during recovery" } else { "" };
        let losses = match self.crash {
            CrashKind::Kill => "losing nothing, and cutting the last write short".to_owned(),
            CrashKind::Power => format!(
                "losing no, one, two or all unsynced calls, and tearing one write, on {}",
                listed(self.disks.iter().map(|disk| format!("`{disk}`")))
            ),
        };
        let tried = match self.coverage {
            Coverage::AllStates => "all distinct states",
            Coverage::AllClasses => "one state of each kind, and some of the others",
            Coverage::SomeClasses => "only a sample, which lacks some kinds of state",
        };
        let part = self.shard.map(|shard| format!(" part {shard}")).unwrap_or_default();
        let [passed, failed, undecided] = [self.passed, self.failed, self.undecided].map(thousands);
        vec![
            format!(
                "Crashed after {which} of {}{recovery}. {how_often} {losses}.",
                count(self.calls, "file call")
            ),
            format!(
                "In {} s,{part} tried {tried}: {passed} passed, {failed} failed, {undecided} undecided.",
                self.seconds
            ),
        ]
    }

    fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::from_iter(self.lone_starts.remark());
        let calls = &self.failing_calls;
        if calls.tried() > 0 {
            let [passed, failed, undecided, not_reached] =
                [calls.passed, calls.failed, calls.undecided, calls.not_reached].map(thousands);
            let others = match (calls.has_errors, calls.has_signals, calls.has_kills) {
                (true, true, true) => ", with signals and real kills",
                (true, true, false) => ", with signals",
                (true, false, true) | (false, true, true) => ", with real kills",
                _ => "",
            };
            remarks.push(format!(
                "{}s{others}: {passed} passed, {failed} failed, {undecided} undecided, {not_reached} not reached.",
                capitalised(self.call_unit())
            ));
        }
        if self.failed_loads > 0 {
            remarks.push(format!(
                "The second load has failed in {} where --check passed.",
                count(self.failed_loads, "state")
            ));
        }
        if !self.last_lines.is_empty() {
            let lines = Vec::from_iter(self.last_lines.iter().map(|line| format!("`{line}`")));
            remarks.push(format!("Where --check passed, its last lines include: {}.", lines.join(", ")));
        }
        remarks.extend(self.notes.iter().cloned());
        remarks
    }

    /// What the time did not suffice for.
    fn beyond_budget(&self) -> Option<String> {
        let calls = &self.failing_calls;
        let mut rest = Vec::new();
        if self.coverage < Coverage::AllStates {
            rest.push("the crash states".to_owned());
        }
        if !calls.is_complete() {
            rest.push(count(calls.left, self.call_unit()));
        }
        if !self.is_finished || !self.has_tried_any() || rest.is_empty() {
            return None;
        }
        Some(format!("{} beyond --budget; a larger one with the same --out continues", listed(rest)))
    }

    /// What was not tested, each as a phrase.
    fn left_out(&self) -> Vec<String> {
        let mut left_out = Vec::from_iter(self.left_out.iter().cloned());
        let calls = &self.failing_calls;
        let has_failure = self.has_failing_state() || calls.has(TrialStatus::Failed);
        // Further kinds of test are only suggested to those who have nothing to fix.
        if self.is_conclusive() && !has_failure {
            if !calls.has_errors {
                left_out.push("a full or failing disk; --io-errors tests that".to_owned());
            }
            if !calls.has_signals {
                let is_possible = self.subject_kind() == SubjectKind::Commands;
                let advice = if is_possible { "; `--crash signal` tests that" } else { "" };
                left_out.push(format!("SIGINT and SIGTERM at each call{advice}"));
            }
            if self.loads_again == Some(false) {
                left_out.push("going on after a crash; --load-again tests that".to_owned());
            }
        }
        if calls.outlasted > 0 {
            left_out.push(format!(
                "giving up: {} still retried when the errors ended",
                count(calls.outlasted, "load")
            ));
        }
        if let Some(why) = self.unseen_syncs.as_ref().filter(|_| calls.has_errors) {
            left_out.push(format!("power losses after failed syncs, because {why}"));
        }
        if calls.survives_power_loss == Some(false) {
            left_out.push(
                "power losses after failed syncs, because one without any error does not pass".to_owned(),
            );
        }
        if !self.outside.changed.is_empty() {
            left_out.push(format!(
                "the changes to {}; --data records and restores a directory",
                listed_paths(&self.outside.changed)
            ));
        }
        left_out.extend(self.beyond_budget());
        if self.has_overflowed {
            left_out.push("further causes or symptoms; fix these first".to_owned());
        }
        for recorded in self.unexplained.iter().filter(|example| example.status == TrialStatus::Recorded) {
            left_out.push(format!("whether crashes cause `{}` too", recorded.symptom));
        }
        if self.suspected_hangs > 0 {
            left_out.push(format!("repeating {} alone", count(self.suspected_hangs, "slow start")));
        }
        left_out.extend(self.lone_starts.left_out());
        left_out.extend(self.untested_mappings());
        left_out
    }

    /// A recording lacks the stores to a mapped file that memory holds, so only a real kill tests those.
    fn untested_mappings(&self) -> Option<String> {
        if self.mapped.is_empty() {
            return None;
        }
        let mapped = listed(self.mapped.iter().map(|file| format!("`{file}`")));
        let calls = &self.failing_calls;
        if self.crash == CrashKind::Power && !calls.has_kills {
            // With --io-errors, a load that maps a file is killed for real.
            let advice = if calls.has_errors { "" } else { "; `--crash kill` and --io-errors test that" };
            Some(format!("what a kill leaves in {mapped} through `mmap`{advice}"))
        } else if self.recoveries > 0 {
            Some(format!("what a kill during recovery leaves in {mapped} through `mmap`"))
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::calls::CallResults;

    #[test]
    fn a_call_that_was_not_reached_does_not_count_as_tried() {
        let failing_calls =
            CallResults { has_errors: true, passed: 2, not_reached: 6, left: 2, ..CallResults::default() };
        let tried = CrashResults { failing_calls, ..CrashResults::default() }.tried();
        assert!(tried.ends_with("and 2 of 10 failing calls"), "{tried}");
    }

    #[test]
    fn what_the_budget_left_out_is_named_by_its_kind() {
        let failing_calls = CallResults { has_errors: true, passed: 3, left: 40, ..CallResults::default() };
        let only_calls = CrashResults { is_finished: true, failing_calls, ..CrashResults::default() };
        let all_states = CrashResults { coverage: Coverage::AllStates, passed: 34, ..only_calls.clone() };
        for (results, expected) in
            [(only_calls, "the crash states and 40 failing calls"), (all_states, "40 failing calls")]
        {
            let report = results.report(Path::new(""));
            assert!(report.left_out.iter().any(|it| it.starts_with(expected)), "{:?}", report.left_out);
            assert!(report.remarks.iter().any(|it| it.starts_with("Failing calls: 3 passed")));
        }
    }
}
