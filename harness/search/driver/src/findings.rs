//! The sections of a search's report: one for each likely cause of a violation, and one for each reason for no verdict.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_core::DiskModel;
use ordeal_engine::campaign::kept::broken_rule;
use ordeal_engine::campaign::report::{Finding, link};
use ordeal_engine::quote::argument;
use ordeal_report::{Section, count, shell_word};
use ordeal_search_decisions::{Cause, Variant};

use crate::results::{Exploration, NormalSpeedResult, ShrinkResult, UndecidedRuns, of_cause, signature};

/// At most so many kept runs of one cause are named.
const NAMED_MAX: usize = 12;

/// What a violation seems to need.
struct Preconditions {
    /// The beginning of a sentence about them, which says how certain they are.
    introduction: &'static str,
    faults: BTreeSet<String>,
    /// Whether it is confirmed that the violation needs each of them.
    needs_each: bool,
    disk: Option<DiskModel>,
}

impl Preconditions {
    fn of(cause: &Cause<'_>, shrunk: Option<&ShrinkResult>) -> Self {
        let Some(shrunk) = shrunk else {
            return Preconditions {
                introduction: "Every failing run had",
                faults: cause.faults(),
                needs_each: false,
                disk: cause.disk(),
            };
        };
        let introduction =
            if shrunk.is_confirmed { "It needs" } else { "It is not confirmed, but was seen with" };
        Preconditions {
            introduction,
            faults: shrunk.faults.clone(),
            needs_each: shrunk.is_confirmed,
            disk: shrunk.disk.min(cause.disk()),
        }
    }

    fn add_to(self, section: &mut Section, explored: &Exploration) {
        let introduction = self.introduction;
        if !self.faults.is_empty() {
            let mut faults = Vec::from_iter(self.faults);
            section.facts.push(format!("{introduction} {}.", faults.join(", ")));
            if self.needs_each {
                // It is enough to leave out one, and the rarest takes the least from the search.
                faults = Vec::from_iter(faults.into_iter().min_by_key(|kind| explored.kinds.get(kind)));
            }
            // A search without any fault would pass, and say nothing.
            if explored.kinds.keys().any(|kind| !faults.contains(kind)) {
                let others = faults_without(&explored.schedule, &faults);
                add_command(section, "to search without", format!("--faults {others}"));
            }
        }
        match self.disk {
            Some(DiskModel::Ext4) => section.facts.push("It occurs on the default disk, `ext4`.".to_owned()),
            Some(DiskModel::Strict) => section.facts.push(format!(
                "{introduction} --disk strict; to leave that out, end the command with: -- --disk ext4"
            )),
            None => {}
        }
    }
}

/// The finding about one likely cause. The paths of the runs start at `dir`.
pub(crate) fn of_violation(cause: &Cause<'_>, explored: &Exploration, dir: &Path) -> Finding {
    let Variant { symptom, smallest, .. } = cause.variants[0];
    let rule = broken_rule(&dir.join(&smallest.run), symptom);
    let shrunk = of_cause(&explored.shrunk, cause);
    let shown_run = shrunk.map_or(&smallest.run, |shrunk| &shrunk.run);
    let runs = count(cause.runs(), "run");
    let mut section = Section {
        title: format!("`{}` in {runs}, first after {} s", symptom.anomaly, cause.first_s()),
        link: link(dir, shown_run),
        ..Section::default()
    };
    if rule.is_none() {
        section.facts.push(smallest.headline.clone());
    }
    if let Some(line) = &symptom.fatal_line {
        section.facts.push(format!("fatal line: {line}"));
    }
    if !cause.others.is_empty() {
        section.facts.push(format!("It occurs together with `{}`.", cause.others.join("`, `")));
    }
    if let Some(repeated) = of_cause(&explored.at_normal_speed, cause) {
        section.facts.push(at_normal_speed(repeated, dir));
    }
    let shown_path = argument(dir.join(shown_run));
    add_command(&mut section, "see it", format!("ordeal show {shown_path}"));
    if let Some(shrunk) = shrunk {
        section.facts.push(shrunk.summary.clone());
    } else {
        section.facts.push(format!("The smallest plan has {}.", count(smallest.faults, "fault")));
        add_command(&mut section, "find cause", format!("ordeal shrink {shown_path}"));
    }
    Preconditions::of(cause, shrunk).add_to(&mut section, explored);
    let kept = cause.variants.iter().flat_map(|variant| &variant.kept);
    section.facts.extend(also_kept(kept.filter(|run| *run != shown_run), dir));
    let signatures = cause.variants.iter().map(|variant| signature(variant)).collect();
    Finding { section, signatures, rule, cases: cause.runs() }
}

/// The finding about the runs with one reason for no verdict.
pub(crate) fn of_undecided(undecided: &UndecidedRuns, dir: &Path) -> Finding {
    let mut facts = vec![undecided.headline.clone()];
    facts.extend(undecided.findings.iter().cloned());
    facts.extend(also_kept(undecided.kept.iter(), dir));
    let runs = count(undecided.runs.into(), "run");
    let section = Section {
        title: format!("{runs}, such as {}", argument(dir.join(&undecided.run))),
        facts,
        link: link(dir, &undecided.run),
        ..Section::default()
    };
    Finding { section, ..Finding::default() }
}

/// The value of `--faults` for a search like this one, but without these kinds.
pub(crate) fn faults_without(schedule: &str, kinds: &[String]) -> String {
    shell_word(&format!("{schedule}; -{}", kinds.join(", -")))
}

fn at_normal_speed(repeated: &NormalSpeedResult, dir: &Path) -> String {
    let mut text = format!("It was found with --speed; {}", repeated.summary);
    if let Some(run) = &repeated.run {
        text += &format!("; see {}", argument(dir.join(run)));
    }
    text
}

fn add_command(section: &mut Section, purpose: &str, command: String) {
    section.commands.push((purpose.to_owned(), command));
}

fn also_kept<'a>(runs: impl Iterator<Item = &'a String>, dir: &Path) -> Option<String> {
    let runs: Vec<String> = runs.take(NAMED_MAX).map(|run| argument(dir.join(run))).collect();
    if runs.is_empty() { None } else { Some(format!("Also kept: {}", runs.join(" "))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The command to search without a violation with these faults, after so many runs with each kind.
    fn suggested(faults: &[&str], needs_each: bool, kinds: &[(&str, u32)]) -> Option<String> {
        let explored = Exploration {
            schedule: Vec::from_iter(kinds.iter().map(|(kind, _)| *kind)).join(","),
            kinds: kinds.iter().map(|(kind, runs)| ((*kind).to_owned(), *runs)).collect(),
            ..Exploration::default()
        };
        let faults = faults.iter().map(|kind| (*kind).to_owned()).collect();
        let mut section = Section::default();
        Preconditions { introduction: "", faults, needs_each, disk: None }.add_to(&mut section, &explored);
        section.commands.pop().map(|(_, command)| command)
    }

    #[test]
    fn a_search_without_the_needed_faults_is_only_suggested_if_others_remain() {
        let command = suggested(&["kill"], true, &[("kill", 1), ("pause", 1)]);
        assert_eq!(command.as_deref(), Some("--faults 'kill,pause; -kill'"));
        assert_eq!(suggested(&["kill"], true, &[("kill", 1)]), None);
    }

    #[test]
    fn of_several_faults_that_are_all_needed_only_the_rarest_is_left_out() {
        let command =
            |needs_each| suggested(&["kill", "pause"], needs_each, &[("kill", 9), ("loss", 1), ("pause", 2)]);
        assert_eq!(command(true).as_deref(), Some("--faults 'kill,loss,pause; -pause'"));
        assert_eq!(command(false).as_deref(), Some("--faults 'kill,loss,pause; -kill, -pause'"));
    }
}
