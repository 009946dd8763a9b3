//! The result of a crash test, for the terminal and for the report.

use std::path::{Path, PathBuf};

use ordeal_crash_test_decisions::CrashKind;
use ordeal_engine::campaign::report::Report;
use ordeal_engine::campaign::results::Results;
use ordeal_engine::error::Result;
use ordeal_engine::exit::Exit;
use ordeal_report::{count, thousands};

use crate::results::calls::CallResults;
use crate::results::status::Status;
use crate::results::{Coverage, CrashResults};
use crate::text::cause::{capitalised, listed, listed_paths};
use crate::worker::system::LEFT_OUT;

impl Results for CrashResults {
    fn report(&self, dir: &Path) -> Report {
        let states = count(self.states(), "crash state");
        // States are listed as they are needed, so their number is only known in the end.
        let mut tried = match self.coverage {
            Coverage::AllStates => format!("{} of {states}", thousands(self.states())),
            _ if self.states() == 0 => states,
            _ if self.crashed_calls == 0 => format!("{states}, but not all"),
            _ => format!(
                "{states} (not all) at {} of {}",
                thousands(self.crashed_calls),
                count(self.calls, "call")
            ),
        };
        let calls = &self.failing_calls;
        if calls.total() > 0 {
            tried +=
                &format!(", and {} of {}", thousands(calls.tried()), count(calls.total(), self.call_unit()));
        }
        let exit = if self.is_conclusive() { Exit::Valid } else { Exit::Undecided };
        let mut report = Report::new(tried, self.headline(), exit);
        report.rules = Some(self.rule_results());
        report.findings = self.findings(dir);
        report.left_out.extend(self.left_out());
        if self.states() > 0 {
            report.remarks = self.crashes_tried();
        }
        if self.states() > 0 || calls.tried() > 0 {
            report.remarks.extend(self.remarks());
        }
        report
    }

    fn merged((dir, first): (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        Ok(others.into_iter().fold(first.located(&dir), |all, (dir, part)| all.joined(part.located(&dir))))
    }
}

impl CrashResults {
    fn call_unit(&self) -> &'static str {
        if self.failing_calls.has_errors { "failing call" } else { "real kill" }
    }

    fn headline(&self) -> String {
        let calls = &self.failing_calls;
        let reached = count(calls.tried() - calls.not_reached, self.call_unit());
        let has_violation = self.has_failing_state() || self.has(Status::Recorded);
        if calls.has(Status::Failed) {
            let of_states = if has_violation { self.headline_of_states() + " " } else { String::new() };
            format!("{of_states}{} of {reached} led to a violation.", thousands(calls.failed))
        } else if has_violation || !self.is_finished {
            self.headline_of_states()
        } else if !self.outside.decisive.is_empty() {
            format!(
                "Undecided: the commands change and read {}, outside the data directory. Name the directory with --data.",
                listed_paths(&self.outside.decisive)
            )
        } else if self.is_blind {
            "Undecided: --check also passes on emptied and on scrambled files. Let it exit with an error if data is \
             wrong or missing. If the program may lose its data, as a cache may, give --accept-loss."
                .to_owned()
        } else if calls.tried() == 0 && calls.left > 0 {
            format!("Undecided: the time was over before the first {}; raise --budget.", self.call_unit())
        } else if !calls.is_conclusive() {
            format!(
                "Undecided: only {} of {} passed.",
                thousands(calls.passed),
                count(calls.tried(), self.call_unit())
            )
        } else if self.is_conclusive() && calls.total() > 0 {
            format!("No violation in {} and {reached}.", count(self.states(), "crash state"))
        } else {
            self.headline_of_states()
        }
    }

    fn headline_of_states(&self) -> String {
        let states = count(self.states(), "crash state");
        let failed = thousands(self.failed);
        let causes = count(self.failures.len() as u64, "cause");
        match &self.obstacle {
            _ if !self.failures.is_empty() => format!("{failed} of {states} failed, with {causes}."),
            _ if self.has_failing_state() => format!("{failed} of {states} failed."),
            Some(obstacle) if self.has(Status::Recorded) => {
                format!("The recorded run has a violation. No crash was tried: {obstacle}")
            }
            _ if self.has(Status::Recorded) => "The recorded run has a violation.".to_owned(),
            _ if self.is_conclusive() => format!("No violation in {states}."),
            Some(obstacle) => format!("Undecided: {obstacle}"),
            _ if !self.is_finished => format!("Undecided: the crash test is unfinished, after {states}."),
            _ if self.suspected_hangs > 0 => "Undecided: some starts may hang; raise --budget.".to_owned(),
            _ if self.states() == 0 => {
                "Undecided: the time was over before the first crash; raise --budget.".to_owned()
            }
            _ if self.is_vacuous && self.passed == self.states() => {
                "Undecided: no crash after an acknowledgement was tried; raise --budget.".to_owned()
            }
            _ => format!("Undecided: only {} of {states} passed.", thousands(self.passed)),
        }
    }

    /// Which crashes were tried, and what came of them.
    fn crashes_tried(&self) -> Vec<String> {
        let is_all = self.coverage == Coverage::AllStates && self.shard.is_none();
        let (which, how_often) = if is_all { ("each", "Each time, tried") } else { ("some", "Tried") };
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
        let mut remarks = Vec::new();
        let calls @ &CallResults { passed, failed, undecided, not_reached, .. } = &self.failing_calls;
        if calls.tried() > 0 {
            let [passed, failed, undecided, not_reached] =
                [passed, failed, undecided, not_reached].map(thousands);
            let kills = if calls.has_errors && calls.has_kills { ", with real kills" } else { "" };
            remarks.push(format!(
                "{}s{kills}: {passed} passed, {failed} failed, {undecided} undecided, {not_reached} not reached.",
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
        remarks.extend(self.notes.iter().filter(|note| !note.starts_with(LEFT_OUT)).cloned());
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
        let has_begun = self.states() > 0 || calls.tried() > 0;
        (self.is_finished && has_begun && !rest.is_empty())
            .then(|| format!("{} beyond --budget; a larger one with the same --out continues", listed(rest)))
    }

    fn left_out(&self) -> Vec<String> {
        let noted = self.notes.iter().filter_map(|note| note.strip_prefix(LEFT_OUT)?.strip_suffix('.'));
        let mut left_out = Vec::from_iter(noted.map(str::to_owned));
        let calls = &self.failing_calls;
        if self.is_conclusive() && !self.has_failing_state() && !calls.has(Status::Failed) {
            left_out.extend(
                (!calls.has_errors).then(|| "a full or failing disk; --io-errors tests that".to_owned()),
            );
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
        for recorded in self.unexplained.iter().filter(|it| it.status == Status::Recorded) {
            left_out.push(format!("whether crashes cause `{}` too", recorded.symptom));
        }
        if self.suspected_hangs > 0 {
            left_out.push(format!("repeating {} alone", count(self.suspected_hangs, "slow start")));
        }
        let mapped = listed(self.mapped.iter().map(|file| format!("`{file}`")));
        if !mapped.is_empty() && self.crash == CrashKind::Power && !calls.has_kills {
            // With --io-errors, a load that maps a file is killed for real.
            let advice = if calls.has_errors { "" } else { "; `--crash kill` and --io-errors test that" };
            left_out.push(format!("what a kill leaves in {mapped} through `mmap`{advice}"));
        } else if !mapped.is_empty() && self.recoveries > 0 {
            left_out.push(format!("what a kill during recovery leaves in {mapped} through `mmap`"));
        }
        left_out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_budget_left_out_is_named_by_its_kind() {
        let failing_calls = CallResults { has_errors: true, passed: 3, left: 40, ..CallResults::default() };
        let only_calls = CrashResults { is_finished: true, failing_calls, ..CrashResults::default() };
        let all_states = CrashResults { coverage: Coverage::AllStates, passed: 34, ..only_calls.clone() };
        for (found, expected) in
            [(only_calls, "the crash states and 40 failing calls"), (all_states, "40 failing calls")]
        {
            let report = found.report(Path::new(""));
            assert!(report.left_out.iter().any(|it| it.starts_with(expected)), "{:?}", report.left_out);
            assert!(report.remarks.iter().any(|it| it.starts_with("Failing calls: 3 passed")));
        }
    }
}
