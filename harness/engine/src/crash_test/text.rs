//! The result of a crash test, for the terminal and for the report.

use std::path::{Path, PathBuf};

use ordeal_campaign::internal::crashes::{CrashKind, Row};
use ordeal_campaign::internal::{Impact, Symptom};
use ordeal_core::{Effect, names};
use ordeal_report::internal::campaign::{Line, Section};
use ordeal_report::{count, thousands};

use super::found::{Coverage, Failure, Found, Status, Unexplained};
use super::sentence::{listed, needs, sentence};
use super::{layout, printed};
use crate::campaign::report::{Finding, Report, Signature, link};
use crate::campaign::results::Results;
use crate::error::Result;
use crate::exit::Exit;
use crate::quote::argument;

/// The most characters of a line of the load in a drawing.
const PRINTED_CHARS: usize = 100;

impl Results for Found {
    fn report(&self, dir: &Path) -> Report {
        let states = count(self.states(), "crash state");
        // States are listed as they are needed, so their number is only known in the end.
        let tried = match self.coverage {
            Coverage::AllStates => format!("{} of {states}", thousands(self.states())),
            _ if self.states() == 0 => states,
            _ => format!("{states}, but not all"),
        };
        let exit = if self.is_conclusive() { Exit::Valid } else { Exit::Undecided };
        let mut report = Report::new(tried, self.headline(), exit);
        report.findings.extend(self.failures.iter().map(|failure| self.failure(failure, dir)));
        report.findings.extend(self.unexplained.iter().map(|state| self.example(state, dir)));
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
    fn headline(&self) -> String {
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
        remarks.extend(self.notes.iter().cloned());
        remarks
    }

    fn left_out(&self) -> Vec<String> {
        let mut left_out = Vec::new();
        if self.coverage < Coverage::AllStates && self.is_finished && self.states() > 0 {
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
    ) -> Finding {
        let mut facts = format!("{} Traced from {}.", needs(cause), count(*states, "state"));
        let others = listed(cause.symptoms.iter().filter(|it| *it != symptom).map(|it| format!("\"{it}\"")));
        if !others.is_empty() {
            facts += &format!(" Related states fail with {others}.");
        }
        let drawings = [&cause.earlier_rows, &cause.rows].into_iter().filter(|rows| !rows.is_empty());
        let drawings = drawings.map(|rows| rows.iter().map(|row| self.line(row, dir)).collect()).collect();
        let symptoms = cause.symptoms.iter().filter(|other| !self.has_example(other)).chain([symptom]);
        Finding {
            section: Section {
                facts: vec![facts],
                drawings,
                ..section(&sentence(cause), detail, saved, dir)
            },
            signatures: symptoms.map(|symptom| signature(symptom, cause.disk.is_some())).collect(),
        }
    }

    fn example(
        &self,
        Unexplained { status, symptom, detail, saved, .. }: &Unexplained,
        dir: &Path,
    ) -> Finding {
        let related = self.failures.iter().find(|failure| failure.cause.symptoms.contains(symptom));
        let title = match status {
            Status::Recorded => "the system has failed without any crash",
            Status::Failed if related.is_some() => {
                "a state has failed in another way, which may have a cause of its own"
            }
            Status::Failed => "a state has failed, but was not traced to a cause",
            Status::Flaky => {
                "undecided: one state both passes and fails, so something other than its files has decided"
            }
            Status::Mapped => {
                "undecided: a state has failed, but may lack stores through `mmap` that a kill would keep"
            }
            Status::Undecided => "a state is undecided",
        };
        let mut finding = Finding { section: section(title, detail, saved, dir), signatures: Vec::new() };
        if *status == Status::Recorded {
            finding.section.commands = vec![format!("ordeal check {}", argument(dir.join(saved)))];
            finding.signatures.push(Signature { symptom: Symptom::from_stored(symptom), impacts: [].into() });
        } else if *status == Status::Failed {
            let needs_loss = related.map_or(self.crash != CrashKind::Kill, |it| it.cause.disk.is_some());
            finding.signatures.push(signature(symptom, needs_loss));
        }
        finding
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

/// `needs_loss`: whether it takes a power loss, and not only a kill.
fn signature(symptom: &str, needs_loss: bool) -> Signature {
    let impact = if needs_loss { Impact::UnsyncedLost } else { Impact::Other(Effect::Stopped) };
    Signature { symptom: Symptom::from_stored(symptom), impacts: [impact].into() }
}

fn section(sentence: &str, detail: &str, saved: &Path, dir: &Path) -> Section {
    let mut title = format!("{sentence}.");
    title.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    Section {
        title,
        detail: detail.to_owned(),
        commands: vec![format!("ordeal crash-test --again {}", argument(dir.join(saved)))],
        link: link(dir, saved),
        ..Section::default()
    }
}
