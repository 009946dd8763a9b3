//! The result of a crash test, for the terminal and for the report.

use std::path::Path;

use ordeal_campaign::internal::crashes::{CrashKind, Row};
use ordeal_core::{Verdict, names};
use ordeal_report::internal::crashes::{CrashReport, Line, Section};
use ordeal_report::{count, thousands};

use super::found::{Coverage, Failure, Found, Standing, Unexplained};
use super::sentence::{listed, needs, sentence};
use super::{layout, printed};
use crate::exit::{Conclusion, Exit};
use crate::quote::argument;

/// The most characters of a line of the load in a drawing.
const PRINTED_CHARS: usize = 100;
/// The most lines about one failure in the terminal. The report has all.
const DETAIL_LINES: usize = 7;

impl Found {
    /// `dir`: where its paths start.
    pub(crate) fn conclusion(&self, dir: &Path) -> Conclusion {
        let report = self.report(dir);
        let mut text = format!("{}\n", report.headline);
        for (number, Section { title, facts, detail, command, .. }) in (1..).zip(&report.sections) {
            text += &format!("\n{number}. {title}\n");
            let lines = facts.lines().chain(shortened(detail)).chain([command.as_str()]);
            text.extend(lines.map(|line| format!("   {line}\n")));
        }
        let remarks: String = report.remarks.iter().map(|remark| format!("{remark}\n")).collect();
        Conclusion { left_out: self.left_out(), ..Conclusion::new(text, self.exit()).noting(&remarks) }
    }

    pub(super) fn report(&self, dir: &Path) -> CrashReport {
        let failures = self.failures.iter().map(|failure| self.failure(failure, dir));
        CrashReport {
            verdict: match self.exit() {
                Exit::Valid => Verdict::Valid,
                Exit::Violation => Verdict::Invalid,
                _ => Verdict::Unknown,
            },
            command: format!("ordeal crash-test {}", self.what),
            headline: self.headline(),
            sections: failures.chain(self.unexplained.iter().map(|it| unexplained(it, dir))).collect(),
            remarks: if self.states() == 0 { Vec::new() } else { self.remarks() },
        }
    }

    fn headline(&self) -> String {
        let states = count(self.states(), "crash state");
        let failed = thousands(self.failed);
        let causes = count(self.failures.len() as u64, "cause");
        match (self.exit(), &self.obstacle) {
            (Exit::Violation, _) if self.failed == 0 && self.has(Standing::Recorded) => {
                "The recorded run has a violation, so its crashes were not tried.".to_owned()
            }
            (Exit::Violation, _) if self.failures.is_empty() => format!("{failed} of {states} failed."),
            (Exit::Violation, _) => format!("{failed} of {states} failed, with {causes}."),
            (Exit::Valid, _) => format!("No violation in {states}."),
            (_, Some(obstacle)) => format!("Undecided: {obstacle}"),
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
            CrashKind::Kill => String::new(),
            CrashKind::Power => format!(
                ", all unsynced calls lost, up to two lost, or one write torn, on {}",
                listed(self.disks.iter().map(|disk| format!("`{disk}`")))
            ),
        };
        let tried = match self.coverage {
            Coverage::AllStates => "all distinct states",
            Coverage::AllClasses => "one state of each class, and a part of the rest",
            Coverage::SomeClasses => "states of only some classes",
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
        remarks.extend(self.left_out().iter().map(|what| format!("Left out: {what}.")));
        remarks.extend(self.notes.iter().cloned());
        remarks
    }

    fn left_out(&self) -> Vec<String> {
        let mut left_out = Vec::new();
        if self.coverage < Coverage::AllStates && self.is_finished && self.states() > 0 {
            left_out
                .push("the states beyond --budget; a larger one with the same --out continues".to_owned());
        }
        if self.suspected_hangs > 0 {
            left_out.push(format!("repeating {} alone", count(self.suspected_hangs, "slow start")));
        }
        if !self.mapped.is_empty() {
            left_out.push(format!(
                "what a kill leaves in {}. Stores through `mmap` reach the disk only at write-back, so such files have \
                 only states of a power loss",
                listed(self.mapped.iter().map(|file| format!("`{file}`")))
            ));
        }
        left_out
    }

    fn failure(
        &self,
        Failure { cause, states, symptom, detail, saved, .. }: &Failure,
        dir: &Path,
    ) -> Section {
        let mut facts = format!("{} Traced from {}.", needs(cause), count(*states, "state"));
        let others = listed(cause.symptoms.iter().filter(|it| *it != symptom).map(|it| format!("\"{it}\"")));
        if !others.is_empty() {
            facts += &format!(" Related states fail with {others}.");
        }
        let drawings = [&cause.earlier_rows, &cause.rows].into_iter().filter(|rows| !rows.is_empty());
        let drawings = drawings.map(|rows| rows.iter().map(|row| self.line(row, dir)).collect()).collect();
        Section { facts, drawings, ..section(&sentence(cause), detail, saved, dir) }
    }

    fn line(&self, row: &Row, dir: &Path) -> Line {
        match row {
            Row::Call { number, disk, text, fate } => Line::Call {
                number: *number,
                text: if self.nodes > 1 { format!("{}: {text}", names::node(*disk)) } else { text.clone() },
                fate: fate.clone(),
            },
            Row::Acknowledged(length) => {
                // Only a load command has such output.
                let output = printed::read(&dir.join(layout::RECORDING), *length).unwrap_or_default();
                let output = String::from_utf8_lossy(&output);
                Line::Acknowledged(
                    output.lines().next_back().map(|line| line.chars().take(PRINTED_CHARS).collect()),
                )
            }
            Row::Omitted(calls) => Line::Omitted(*calls),
            Row::Crash => Line::Crash,
        }
    }
}

/// The first line says what has happened. A log and advice follow, of which the end matters most.
fn shortened(detail: &str) -> impl Iterator<Item = &str> {
    let omitted = detail.lines().count().saturating_sub(DETAIL_LINES);
    detail.lines().take(1).chain(detail.lines().skip(1 + omitted))
}

fn unexplained(Unexplained { standing, detail, saved, .. }: &Unexplained, dir: &Path) -> Section {
    let title = match standing {
        Standing::Recorded => {
            let section = section("the system has failed without any crash", detail, saved, dir);
            let command = format!("ordeal check {}", argument(dir.join(saved)));
            return Section { command, is_state: false, ..section };
        }
        Standing::Failed => "a state has failed, but was not traced to a cause",
        Standing::Flaky => {
            "undecided: one state both passes and fails, so something other than its files has decided"
        }
        Standing::Mapped => {
            "undecided: a state has failed, but may lack stores through `mmap` that a kill would keep"
        }
        Standing::Undecided => "a state is undecided",
    };
    section(title, detail, saved, dir)
}

fn section(sentence: &str, detail: &str, saved: &Path, dir: &Path) -> Section {
    let mut title = format!("{sentence}.");
    title.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    Section {
        title,
        facts: String::new(),
        detail: detail.to_owned(),
        command: format!("ordeal crash-test --again {}", argument(dir.join(saved))),
        saved: saved.to_string_lossy().into_owned(),
        is_state: true,
        drawings: Vec::new(),
    }
}
