//! The findings of a crash test, for the terminal and for the report.

use std::path::Path;

use ordeal_core::{Effect, Fate, Impact, general_line, names};
use ordeal_crash_test_decisions::{Cause, CrashKind, DrawingRow, Exposure, TrialSymptom};
use ordeal_engine::campaign::kept::broken_rule;
use ordeal_engine::campaign::report::{Finding, Signature, link};
use ordeal_engine::quote::argument;
use ordeal_report::{Line, ListedRule, Section, count};

use super::call;
use super::cause::{needed_crash, sentence, span};
use super::phrases::{capitalised, listed};
use crate::layout;
use crate::protocol::reply::Reaction;
use crate::results::calls::CallGroup;
use crate::results::status::{InjectionKind, TrialStatus};
use crate::results::{CrashResults, TracedFailure, UnexplainedTrial};
use crate::worker::commands::output;

impl CrashResults {
    /// One defect is one finding, even if the check has other words for each state that it leaves.
    pub(super) fn findings(&self, dir: &Path) -> Vec<Finding> {
        let mut of_causes =
            Vec::from_iter(self.failures.iter().map(|failure| self.cause_finding(failure, dir)));
        let mut of_calls: Vec<(&CallGroup, Finding)> = Vec::new();
        for group in &self.failing_calls.groups {
            let rule = self.rule_broken_by(group.injection_kind(), &group.symptom, &dir.join(&group.saved));
            let finding = Finding { rule: Some(rule), ..call_finding(group, dir) };
            let is_same_defect = |first: &CallGroup| {
                first.has_cause_of(group) && is_same_anomaly(&first.symptom, &group.symptom)
            };
            if let Some(index) = self.failures.iter().position(|failure| explains_load(failure, group)) {
                let known = &mut of_causes[index];
                let crash = group.fault.failure.signal().map_or("A real kill", |signal| signal.as_str());
                let fact = format!("{crash} can leave such a state too.");
                if !known.section.facts.contains(&fact) {
                    known.section.facts.push(fact);
                }
                add_example(known, finding);
            } else if let Some((_, known)) = of_calls.iter_mut().find(|(first, _)| is_same_defect(first)) {
                known
                    .section
                    .facts
                    .push(format!("At such a call, it also fails with \"{}\".", group.symptom));
                add_example(known, finding);
            } else {
                of_calls.push((group, finding));
            }
        }
        let mut others = Vec::new();
        for example in &self.unexplained {
            let finding = self.unexplained_finding(example, dir);
            match self.failures.iter().position(|failure| explains_state(failure, example)) {
                Some(index) => add_example(&mut of_causes[index], finding),
                None => others.push(finding),
            }
        }
        of_causes.into_iter().chain(of_calls.into_iter().map(|(_, finding)| finding)).chain(others).collect()
    }

    fn is_failed_control(&self, example: &UnexplainedTrial) -> bool {
        self.failed_control().is_some_and(|control| control.saved == example.saved)
    }

    /// A remark on the start without a crash that has ended the crash test, if one has.
    pub fn failed_restart(&self, dir: &Path) -> Option<String> {
        let UnexplainedTrial { detail, saved, .. } = self.failed_control()?;
        let again = argument(dir.join(saved));
        let what = detail.lines().next().unwrap_or_default().trim_end_matches(['.', ':']);
        Some(format!(
            "A plain restart has failed: {what}. To see it, run `ordeal crash-test --again {again}`."
        ))
    }

    fn cause_finding(&self, failure: &TracedFailure, dir: &Path) -> Finding {
        let TracedFailure { cause, states, symptom, detail, saved, .. } = failure;
        let mut extent =
            format!("{} The cause was traced from {}.", needed_crash(cause), count(*states, "state"));
        let other_symptoms = cause.symptoms.iter().filter(|other| *other != symptom);
        let others = listed(other_symptoms.map(|other| format!("\"{other}\"")));
        if !others.is_empty() {
            extent += &format!(" Related states fail with {others}.");
        }
        let facts = [span(cause), early_acknowledgement(cause, dir), first_loss(cause), Some(extent)];
        let drawings = [&cause.earlier_rows, &cause.rows]
            .into_iter()
            .filter(|rows| !rows.is_empty())
            .map(|rows| rows.iter().map(|row| self.drawing_line(row, dir)).collect())
            .collect();
        // A symptom with an example of its own has a finding of its own.
        let symptoms = cause.symptoms.iter().filter(|other| !self.has_example(other)).chain([symptom]);
        Finding {
            section: Section {
                facts: facts.into_iter().flatten().collect(),
                drawings,
                ..section(&sentence(cause), detail, saved, dir)
            },
            signatures: symptoms.map(|symptom| signature(symptom, impact_of_cause(cause))).collect(),
            rule: Some(self.rule_broken_by(InjectionKind::Crash, symptom, &dir.join(saved))),
            cases: *states,
        }
    }

    fn unexplained_finding(&self, example: &UnexplainedTrial, dir: &Path) -> Finding {
        let UnexplainedTrial { status, symptom, detail, saved, .. } = example;
        let related = self.failures.iter().find(|failure| failure.cause.symptoms.contains(symptom));
        let is_second_start = self.second_start_failure.as_ref() == Some(symptom);
        let title = match status {
            TrialStatus::Failed if is_second_start => {
                "two restarts are enough, and no file call needs to be lost: look at what a start does to the files"
            }
            TrialStatus::Recorded => "the system has failed without any crash",
            TrialStatus::Failed if related.is_some() => {
                "a state has failed in another way, which may have a cause of its own"
            }
            TrialStatus::Failed => "a state has failed, but was not traced to a cause",
            TrialStatus::Unconfirmed => "a state has failed once, and was not tried again",
            TrialStatus::Flaky => {
                "one state both passes and fails, so something other than its files has decided"
            }
            TrialStatus::Mapped => {
                "a state has failed, but may lack stores through `mmap` that a kill would keep"
            }
            TrialStatus::Undecided if self.is_failed_control(example) => "a plain restart has failed",
            TrialStatus::Undecided => "a state is undecided",
        };
        // A related cause has counted it already.
        let cases = if related.is_some() { 0 } else { 1 };
        let mut finding =
            Finding { section: section(title, detail, saved, dir), cases, ..Finding::default() };
        if *status == TrialStatus::Recorded {
            let symptom = symptom.to_symptom();
            let run = dir.join(saved);
            finding.section.commands =
                vec![("see it".to_owned(), format!("ordeal check {}", argument(&run)))];
            finding.rule =
                broken_rule(&run, &symptom).map(|rule| ListedRule { examples: Vec::new(), ..rule });
            finding.signatures.push(Signature { symptom, impacts: [].into() });
        } else if *status == TrialStatus::Failed {
            let impact = match related {
                _ if is_second_start => impact_of(CrashKind::Kill),
                Some(failure) => impact_of_cause(&failure.cause),
                None => impact_of(self.crash),
            };
            finding.signatures.push(signature(symptom, impact));
            finding.rule = Some(self.rule_broken_by(InjectionKind::Crash, symptom, &dir.join(saved)));
        }
        finding
    }

    fn drawing_line(&self, row: &DrawingRow, dir: &Path) -> Line {
        match row {
            DrawingRow::Call { number, disk, text, process, fate } => {
                let node = if self.nodes > 1 { format!("{}: ", names::node(*disk)) } else { String::new() };
                Line::Call {
                    number: *number,
                    text: format!("{node}{text}"),
                    process: process.clone(),
                    fate: fate.clone(),
                }
            }
            DrawingRow::Acknowledged(length) => Line::Acknowledged(printed_line(dir, *length)),
            DrawingRow::Omitted(calls) => Line::Omitted(*calls),
            DrawingRow::Crash => Line::Crash,
        }
    }
}

/// Whether two symptoms differ in nothing but their messages.
fn is_same_anomaly(one: &TrialSymptom, other: &TrialSymptom) -> bool {
    one.to_symptom().anomaly == other.to_symptom().anomaly
}

/// Whether a failing state was met on the way to this cause, and fails like its state.
fn explains_state(failure: &TracedFailure, example: &UnexplainedTrial) -> bool {
    example.status == TrialStatus::Failed
        && failure.cause.symptoms.contains(&example.symptom)
        && is_same_anomaly(&failure.symptom, &example.symptom)
}

/// Whether a real kill or a signal has only shown what the states of a kill with this cause show.
fn explains_load(failure: &TracedFailure, group: &CallGroup) -> bool {
    let is_confirmed_crash =
        group.status == TrialStatus::Failed && group.injection_kind() == InjectionKind::Crash;
    is_confirmed_crash && failure.cause.disk.is_none() && failure.cause.symptoms.contains(&group.symptom)
}

/// Makes a finding a further example of a known one. It can still be tried again, and `--known` must still name it.
fn add_example(known: &mut Finding, example: Finding) {
    known.section.commands.extend(example.section.commands);
    known.signatures.extend(example.signatures);
    known.cases = known.cases.saturating_add(example.cases);
}

/// The last line among the first bytes of the recorded output. Only a load command has such output.
fn printed_line(dir: &Path, length: u64) -> Option<String> {
    output::last_line(&output::read(&dir.join(layout::RECORDING), length).ok()?)
}

/// A line that the load has printed while the lost call was not durable, if the sentence names none.
fn early_acknowledgement(cause: &Cause, dir: &Path) -> Option<String> {
    if cause.exposure == Exposure::Acknowledged {
        return None;
    }
    let is_lost = |row: &DrawingRow| matches!(row, DrawingRow::Call { fate: Fate::Lost | Fate::Torn(_), .. });
    let line = cause.rows.iter().skip_while(|row| !is_lost(row)).find_map(|row| match row {
        DrawingRow::Acknowledged(length) => printed_line(dir, *length),
        _ => None,
    })?;
    Some(format!("The load had acknowledged `{line}` in between, without a sync."))
}

/// What the first of two crashes has done, which the recovery may have overlooked.
fn first_loss(cause: &Cause) -> Option<String> {
    let losses = listed(cause.earlier_rows.iter().filter_map(|row| match row {
        DrawingRow::Call { text, fate: Fate::Lost, .. } => Some(format!("lost `{text}`")),
        DrawingRow::Call { text, fate: Fate::Torn(_), .. } => Some(format!("tore `{text}`")),
        _ => None,
    }));
    if losses.is_empty() {
        return None;
    }
    Some(format!("The first crash {losses}; recovery may have left that unrepaired."))
}

fn call_finding(group: &CallGroup, dir: &Path) -> Finding {
    let mut title = call::sentence(&group.fault, group.injection.as_ref());
    if group.status == TrialStatus::Flaky {
        title = format!("this has failed only once: {title}");
    }
    let mut signatures = Vec::new();
    if group.status == TrialStatus::Failed {
        let impact = match group.injection_kind() {
            InjectionKind::Crash => impact_of(CrashKind::Kill),
            InjectionKind::FailedCall => Impact::DiskRefuses,
        };
        signatures.push(signature(&group.symptom, impact));
    }
    let mut facts = vec![call::facts(group)];
    if group.is_rare {
        facts.push(format!(
            "No repetition of the load did this again, so `--again` may pass. But the check fails each time on the files \
             that it has left, which are in {}.",
            argument(dir.join(&group.saved).join(layout::RUN).join(layout::DAMAGED))
        ));
    }
    facts.extend(unrecorded_line_warning(group, dir));
    Finding {
        section: Section { facts, ..section(&title, &group.detail, &group.saved, dir) },
        signatures,
        rule: None,
        cases: group.loads,
    }
}

/// A warning if the load has printed a line after the failed call that is unlike all of the recorded load.
fn unrecorded_line_warning(group: &CallGroup, dir: &Path) -> Option<String> {
    let Reaction::Load { printed: Some(line), .. } = &group.injection.as_ref()?.reaction else {
        return None;
    };
    let test = dir.join(group.saved.ancestors().nth(2)?);
    let recorded = output::read(&test.join(layout::RECORDING), u64::MAX).ok()?;
    let general = general_line(line);
    if String::from_utf8_lossy(&recorded).lines().any(|recorded| general_line(recorded).starts_with(&general))
    {
        return None;
    }
    Some(format!(
        "The recorded load printed no line like `{line}`. If that is an error message, --check must not take it \
         for an acknowledgement."
    ))
}

fn impact_of(crash: CrashKind) -> Impact {
    match crash {
        CrashKind::Kill => Impact::Other(Effect::Stopped),
        CrashKind::Power => Impact::UnsyncedLost,
    }
}

fn impact_of_cause(cause: &Cause) -> Impact {
    impact_of(if cause.disk.is_some() { CrashKind::Power } else { CrashKind::Kill })
}

/// What `--known` matches.
fn signature(symptom: &TrialSymptom, impact: Impact) -> Signature {
    Signature { symptom: symptom.to_symptom(), impacts: [impact].into() }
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
