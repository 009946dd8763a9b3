//! The findings of a crash test, for the terminal and for the report.

use std::path::Path;

use ordeal_campaign::internal::crashes::{Cause, CrashKind, Exposure, Row};
use ordeal_campaign::internal::{Impact, Symptom};
use ordeal_core::internal::Fate;
use ordeal_core::{Effect, names};
use ordeal_nemesis::internal::disk::CallFailure;
use ordeal_report::count;
use ordeal_report::internal::campaign::{Line, Section};

use super::call_results::CallGroup;
use super::found::{Failure, Found, Unexplained};
use super::sentence::{capitalised, listed, needs, sentence, span};
use super::status::Status;
use super::{call_text, layout, printed};
use crate::campaign::report::{Finding, Signature, link};
use crate::quote::argument;

impl Found {
    pub(super) fn findings(&self, dir: &Path) -> Vec<Finding> {
        let causes = self.failures.iter().map(|failure| self.failure(failure, dir));
        let calls = self.failing_calls.groups.iter().map(|group| call_finding(group, dir));
        causes.chain(calls).chain(self.unexplained.iter().map(|state| self.example(state, dir))).collect()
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
                facts: span(cause)
                    .into_iter()
                    .chain(early_acknowledgement(cause, dir))
                    .chain(first_loss(cause))
                    .chain([facts])
                    .collect(),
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
            Row::Call { number, disk, text, process, fate } => {
                let node = if self.nodes > 1 { format!("{}: ", names::node(*disk)) } else { String::new() };
                Line::Call {
                    number: *number,
                    text: format!("{node}{text}"),
                    process: process.clone(),
                    fate: fate.clone(),
                }
            }
            Row::Acknowledged(length) => Line::Acknowledged(printed_line(dir, *length)),
            Row::Omitted(calls) => Line::Omitted(*calls),
            Row::Crash => Line::Crash,
        }
    }
}

/// Only a load command has such output.
fn printed_line(dir: &Path, length: u64) -> Option<String> {
    printed::last_line(&printed::read(&dir.join(layout::RECORDING), length).ok()?)
}

/// A line that the load has printed while the lost call was not durable, if the sentence names none.
fn early_acknowledgement(cause: &Cause, dir: &Path) -> Option<String> {
    let mut later = cause
        .rows
        .iter()
        .skip_while(|row| !matches!(row, Row::Call { fate: Fate::Lost | Fate::Torn(_), .. }));
    let line = later.find_map(|row| {
        if let Row::Acknowledged(length) = row { printed_line(dir, *length) } else { None }
    })?;
    (cause.exposure != Exposure::Acknowledged)
        .then(|| format!("The load had acknowledged `{line}` in between, without a sync."))
}

/// What the first of two crashes has done, which the recovery may have overlooked.
fn first_loss(cause: &Cause) -> Option<String> {
    let losses = listed(cause.earlier_rows.iter().filter_map(|row| match row {
        Row::Call { text, fate: Fate::Lost, .. } => Some(format!("lost `{text}`")),
        Row::Call { text, fate: Fate::Torn(_), .. } => Some(format!("tore `{text}`")),
        _ => None,
    }));
    (!losses.is_empty()).then(|| format!("The first crash {losses}; recovery may have left that unrepaired."))
}

fn call_finding(group: &CallGroup, dir: &Path) -> Finding {
    let CallGroup { status, fault, disruption, symptom, detail, saved, .. } = group;
    let doubt = match status {
        Status::Failed => "",
        Status::Flaky => "undecided, because it has not failed again: ",
        _ => "undecided: ",
    };
    let title = format!("{doubt}{}", call_text::sentence(fault, disruption.as_ref()));
    let mut signature = signature(symptom, false);
    if fault.failure != CallFailure::Kill {
        signature.impacts = [Impact::DiskRefuses].into();
    }
    Finding {
        section: Section { facts: vec![call_text::facts(group)], ..section(&title, detail, saved, dir) },
        signatures: Vec::from_iter((*status == Status::Failed).then_some(signature)),
    }
}

/// `needs_loss`: whether it takes a power loss, and not only a kill.
fn signature(symptom: &str, needs_loss: bool) -> Signature {
    let impact = if needs_loss { Impact::UnsyncedLost } else { Impact::Other(Effect::Stopped) };
    Signature { symptom: Symptom::from_stored(symptom), impacts: [impact].into() }
}

fn section(sentence: &str, detail: &str, saved: &Path, dir: &Path) -> Section {
    Section {
        title: format!("{}.", capitalised(sentence)),
        detail: detail.to_owned(),
        commands: vec![format!("ordeal crash-test --again {}", argument(dir.join(saved)))],
        link: link(dir, saved),
        ..Section::default()
    }
}
