//! The result of a crash test, for the terminal and for the report.

use std::path::{Path, PathBuf};

use ordeal_campaign::internal::crashes::CrashKind;
use ordeal_report::{count, thousands};

use super::call_results::CallResults;
use super::found::{Coverage, Found};
use super::sentence::{capitalised, listed, listed_paths};
use super::status::Status;
use crate::campaign::report::Report;
use crate::campaign::results::Results;
use crate::error::Result;
use crate::exit::Exit;

impl Results for Found {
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
        report.findings = self.findings(dir);
        report.left_out.extend(self.left_out());
        if self.states() > 0 {
            report.remarks = self.remarks();
        }
        report
    }

    fn merged((dir, first): (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        Ok(others.into_iter().fold(first.located(&dir), |all, (dir, part)| all.joined(part.located(&dir))))
    }
}

impl Found {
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

    fn remarks(&self) -> Vec<String> {
        let recoveries = match self.recoveries {
            0 => String::new(),
            1 => ", and of 1 recovery".to_owned(),
            many => format!(", and of {many} recoveries"),
        };
        let losses = match self.crash {
            CrashKind::Kill => ", or the last write cut short".to_owned(),
            CrashKind::Power => format!(
                ", all unsynced calls lost, up to two lost, or one write torn, on {}",
                listed(self.disks.iter().map(|disk| format!("`{disk}`")))
            ),
        };
        let tried = match self.coverage {
            Coverage::AllStates => "all distinct states",
            Coverage::AllClasses => "one state of each class, and a part of the rest",
            Coverage::SomeClasses => "only a sample within that bound, which lacks some classes of states",
        };
        let part = self.shard.map(|shard| format!(" by part {shard}")).unwrap_or_default();
        let [passed, failed, undecided] = [self.passed, self.failed, self.undecided].map(thousands);
        let mut remarks = vec![
            format!(
                "Bound: every prefix of {}{recoveries}; with nothing lost{losses}.",
                count(self.calls, "call")
            ),
            format!(
                "Tried in {} s{part}: {tried} ({passed} passed, {failed} failed, {undecided} undecided).",
                self.seconds
            ),
        ];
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
                count(self.failed_loads, "trial")
            ));
        }
        if !self.last_lines.is_empty() {
            let lines = Vec::from_iter(self.last_lines.iter().map(|line| format!("`{line}`")));
            remarks.push(format!("Where --check passed, its last lines include: {}.", lines.join(", ")));
        }
        remarks.extend(self.notes.iter().cloned());
        remarks
    }

    fn left_out(&self) -> Vec<String> {
        let mut left_out = Vec::new();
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
        if (self.coverage < Coverage::AllStates || !calls.is_complete())
            && self.is_finished
            && self.states() > 0
        {
            left_out
                .push("the states beyond --budget; a larger one with the same --out continues".to_owned());
        }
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
            left_out.push(format!(
                "what a kill leaves in {mapped} through `mmap`; `--crash kill` and --io-errors test that"
            ));
        } else if !mapped.is_empty() && self.recoveries > 0 {
            left_out.push(format!("what a kill during recovery leaves in {mapped} through `mmap`"));
        }
        left_out
    }
}
