//! The findings of a crash test, for the terminal and for the report.

use std::path::Path;

use ordeal_campaign::internal::{Impact, Symptom, general_line};
use ordeal_core::internal::Fate;
use ordeal_core::{Effect, names};
use ordeal_crash_test_decisions::{Cause, CrashKind, Exposure, Row};
use ordeal_engine::campaign::kept::broken_rule;
use ordeal_engine::campaign::report::{Finding, Signature, link};
use ordeal_engine::quote::argument;
use ordeal_nemesis::internal::disk::CallFailure;
use ordeal_report::count;
use ordeal_report::internal::ListedRule;
use ordeal_report::internal::campaign::{Line, Section};

use crate::layout;
use crate::results::calls::CallGroup;
use crate::results::status::{Mishap, Status};
use crate::results::{CrashResults, Failure, Unexplained};
use crate::text::call as call_text;
use crate::text::cause::{capitalised, listed, needs, sentence, span};
use crate::worker::printed;
use crate::worker::system::Reaction;

impl CrashResults {
    pub(crate) fn findings(&self, dir: &Path) -> Vec<Finding> {
        let causes = self.failures.iter().map(|failure| self.failure(failure, dir));
        let calls = self.call_findings(dir);
        causes.chain(calls).chain(self.unexplained.iter().map(|state| self.example(state, dir))).collect()
    }

    /// The failures at one call are one finding, even if the check has other words for each.
    fn call_findings(&self, dir: &Path) -> Vec<Finding> {
        let mut findings: Vec<(&CallGroup, Finding)> = Vec::new();
        for group in &self.failing_calls.groups {
            let mut finding = call_finding(group, dir);
            if let Some((_, known)) = findings.iter_mut().find(|(first, _)| first.has_cause_of(group)) {
                known
                    .section
                    .facts
                    .push(format!("At such a call, it also fails with \"{}\".", group.symptom));
                known.signatures.extend(finding.signatures);
                known.cases = known.cases.saturating_add(finding.cases);
            } else {
                finding.rule =
                    Some(self.rule_broken_by(group.mishap(), &group.symptom, &dir.join(&group.saved)));
                findings.push((group, finding));
            }
        }
        findings.into_iter().map(|(_, finding)| finding).collect()
    }

    fn failure(
        &self,
        Failure { cause, states, symptom, detail, saved, .. }: &Failure,
        dir: &Path,
    ) -> Finding {
        let mut facts = format!("{} It was traced from {}.", needs(cause), count(*states, "state"));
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
            rule: Some(self.rule_broken_by(Mishap::Crash, symptom, &dir.join(saved))),
            cases: *states,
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
            Status::Flaky => "one state both passes and fails, so something other than its files has decided",
            Status::Mapped => "a state has failed, but may lack stores through `mmap` that a kill would keep",
            Status::Undecided => "a state is undecided",
        };
        // A related cause has counted it.
        let cases = u64::from(related.is_none());
        let mut finding =
            Finding { section: section(title, detail, saved, dir), cases, ..Finding::default() };
        if *status == Status::Recorded {
            let symptom = Symptom::from_stored(symptom);
            let run = dir.join(saved);
            finding.section.commands =
                vec![("see it".to_owned(), format!("ordeal check {}", argument(&run)))];
            finding.rule =
                broken_rule(&run, &symptom).map(|rule| ListedRule { examples: Vec::new(), ..rule });
            finding.signatures.push(Signature { symptom, impacts: [].into() });
        } else if *status == Status::Failed {
            let needs_loss = related.map_or(self.crash != CrashKind::Kill, |it| it.cause.disk.is_some());
            finding.signatures.push(signature(symptom, needs_loss));
            finding.rule = Some(self.rule_broken_by(Mishap::Crash, symptom, &dir.join(saved)));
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
        Status::Flaky => "this has failed only once: ",
        _ => "",
    };
    let title = format!("{doubt}{}", call_text::sentence(fault, disruption.as_ref()));
    let mut signature = signature(symptom, false);
    if fault.failure != CallFailure::Kill {
        signature.impacts = [Impact::DiskRefuses].into();
    }
    let mut facts = vec![call_text::facts(group)];
    facts.extend(unusual_line(group, dir));
    Finding {
        section: Section { facts, ..section(&title, detail, saved, dir) },
        signatures: Vec::from_iter((*status == Status::Failed).then_some(signature)),
        rule: None,
        cases: group.loads,
    }
}

/// A warning if the load has printed a line after the failed call that is unlike all of the recorded load.
fn unusual_line(group: &CallGroup, dir: &Path) -> Option<String> {
    let Reaction::Load { printed: Some(line), .. } = &group.disruption.as_ref()?.reaction else {
        return None;
    };
    let test = dir.join(group.saved.ancestors().nth(2)?);
    let recorded = printed::read(&test.join(layout::RECORDING), u64::MAX).ok()?;
    let general = general_line(line);
    let is_usual =
        String::from_utf8_lossy(&recorded).lines().any(|it| general_line(it).starts_with(&general));
    (!is_usual).then(|| {
        format!(
            "The recorded load printed no line like `{line}`. If that is an error message, --check must not take it \
             for an acknowledgement."
        )
    })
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
        commands: vec![(
            "try again".to_owned(),
            format!("ordeal crash-test --again {}", argument(dir.join(saved))),
        )],
        link: link(dir, saved),
        ..Section::default()
    }
}
