//! The report of a search.

use std::path::{Path, PathBuf};

use ordeal_campaign::Share;
use ordeal_campaign::internal::{Cause, Variant};
use ordeal_core::internal::DiskModel;
use ordeal_engine::campaign::kept::broken_rule;
use ordeal_engine::campaign::report::{Finding, Report, Signature, UNRECORDED, link};
use ordeal_engine::campaign::results::Results;
use ordeal_engine::error::Result;
use ordeal_engine::exit::Exit;
use ordeal_engine::quote::argument;
use ordeal_report::internal::campaign::Section;
use ordeal_report::{count, shell_word};

use super::coverage::sweep_text;
use super::found::{Attempts, Explored, Found, Repeated, Shrunk, Undecided, of_cause};

/// The most kept runs of one cause that are named.
const NAMED_MAX: usize = 12;

impl Results for Found {
    fn report(&self, dir: &Path) -> Report {
        let Found { violations, explored, .. } = self;
        let causes = self.causes();
        let runs = u64::from(violations.runs) + u64::from(violations.undecided);
        let exit = if self.is_conclusive() { Exit::Valid } else { Exit::Undecided };
        let mut report = Report::new(count(runs, "run"), self.summary(&causes), exit);
        report.left_out.extend(explored.left_out.iter().map(|what| explored.omission(what)));
        report.findings.extend(causes.iter().map(|cause| explored.finding(cause, dir)));
        let mut rules = explored.rules.results("run");
        if explored.judged_runs == 0 && violations.runs > 0 {
            report.remarks.push(UNRECORDED.to_owned());
        }
        if let Some(found) = &explored.crashes {
            let mut crashes = found.report(dir);
            rules.extend(found.own_rules());
            crashes.findings.retain(|finding| !finding.signatures.is_empty());
            if !crashes.findings.is_empty() {
                report.summary.insert_str(0, "The crash test has found a violation. ");
            }
            report.tried += &format!(" and {}", crashes.tried);
            report.findings.extend(crashes.findings);
            report.remarks.push(format!("Crash test: {}", crashes.summary));
        }
        report.rules = Some(rules);
        report.findings.extend(explored.undecided.values().map(|runs| undecided(runs, dir)));
        report.remarks.extend(explored.coverage().into_iter().chain(explored.unreached_assertions()));
        report
    }

    fn merged((dir, mut all): (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        all.locate(&dir);
        for (dir, mut part) in others {
            part.locate(&dir);
            all.merge(part);
        }
        Ok(all)
    }
}

impl Found {
    fn summary(&self, causes: &[Cause<'_>]) -> String {
        let mut text = self.first_line(causes) + "\n";
        if self.lacks_faults() {
            text += "No fault was tested: a violation ended each run before its first one. Fix that first.\n";
        }
        for (kind, Attempts { decided, undecided, .. }) in self.untested() {
            let all = u64::from(*decided) + u64::from(*undecided);
            let why = match all {
                0 => "it has not taken effect in any run. Raise --budget".to_owned(),
                _ => format!(
                    "{undecided} of {} with it came to no verdict. Remove the reason below",
                    count(all, "run")
                ),
            };
            text += &format!(
                "Not tested: {kind}; {why}, or pass --faults {}\n",
                self.explored.without(std::slice::from_ref(kind))
            );
        }
        text
    }

    fn first_line(&self, causes: &[Cause<'_>]) -> String {
        let distinct = causes.len() as u64;
        let share = self.violations.share();
        let independent = Share { hits: 0, runs: self.explored.independent_runs };
        let undecided = match self.violations.undecided {
            0 => String::new(),
            1 => " 1 more run was undecided.".to_owned(),
            runs => format!(" {runs} more runs were undecided."),
        };
        let line = match (distinct, share.runs) {
            (0, 0) => format!("No run came to a verdict.{undecided}"),
            (0, _) if !self.is_mostly_decided() => {
                format!("{share} runs fail.{undecided} That is too many to call the search a pass.")
            }
            (0, _) if independent.runs == 0 => format!("{share} runs fail.{undecided}"),
            (0, _) => format!(
                "{share} runs fail; by the {} drawn at random, the failure rate is {}.{undecided}",
                independent.runs,
                independent.in_words()
            ),
            (_, runs) => {
                format!(
                    "{} in {}; {share} fail.{undecided}",
                    count(distinct, "distinct violation"),
                    count(runs.into(), "run")
                )
            }
        };
        line + if self.is_finished { "" } else { " The search is unfinished." }
    }
}

impl Explored {
    /// Other runs may have tested what some have left out.
    fn omission(&self, what: &str) -> String {
        match self.left_out_by.get(what) {
            Some(&runs) if runs < self.judged_runs => {
                format!("{what}, in {runs} of {} runs", self.judged_runs)
            }
            _ => what.to_owned(),
        }
    }

    fn finding(&self, cause: &Cause<'_>, dir: &Path) -> Finding {
        let Variant { symptom, smallest, .. } = cause.variants[0];
        let rule = broken_rule(&dir.join(&smallest.run), symptom);
        let mut lines = Vec::new();
        if rule.is_none() {
            lines.push(smallest.headline.clone());
        }
        lines.extend(symptom.fatal_line.iter().map(|line| format!("fatal line: {line}")));
        if !cause.others.is_empty() {
            lines.push(format!("It occurs together with `{}`.", cause.others.join("`, `")));
        }
        if let Some(Repeated { summary, run }) = of_cause(&self.at_normal_speed, cause) {
            let see = run.as_ref().map(|run| format!("; see {}", argument(dir.join(run))));
            lines.push(format!("It was found with --speed; {summary}{}", see.unwrap_or_default()));
        }
        let shrunk = of_cause(&self.shrunk, cause);
        let mut commands = Vec::new();
        let (words, faults) = match shrunk {
            Some(Shrunk { run, summary, faults, is_confirmed, .. }) => {
                lines.push(summary.clone());
                commands.push(("see it", format!("ordeal show {}", argument(dir.join(run)))));
                (
                    if *is_confirmed { "It needs" } else { "It is not confirmed, but was seen with" },
                    faults.clone(),
                )
            }
            None => {
                let faults = count(smallest.faults, "fault");
                let load_s = smallest.load_ms as f64 / 1e3;
                let run = argument(dir.join(&smallest.run));
                lines.push(format!("The smallest plan has {faults} and {load_s:.1} s of load."));
                commands.push(("see it", format!("ordeal show {run}")));
                commands.push(("find cause", format!("ordeal shrink {run}")));
                ("Every failing run had", cause.faults())
            }
        };
        if !faults.is_empty() {
            let faults = Vec::from_iter(faults);
            lines.push(format!("{words} {}.", faults.join(", ")));
            commands.push(("to search without", format!("--faults {}", self.without(&faults))));
        }
        let disk = shrunk.map_or(cause.disk(), |shrunk| shrunk.disk.min(cause.disk()));
        lines.extend(disk.map(|disk| match disk {
            DiskModel::Ext4 => "It occurs on the default disk, `ext4`.".to_owned(),
            DiskModel::Strict => {
                format!("{words} --disk strict; to leave that out, end the command with: -- --disk ext4")
            }
        }));
        let kept = cause.variants.iter().flat_map(|variant| &variant.kept);
        lines.extend(also_kept(kept.filter(|run| shrunk.is_some() || **run != smallest.run), dir));
        let section = Section {
            title: format!(
                "`{}` in {}, first after {} s",
                symptom.anomaly,
                count(cause.runs(), "run"),
                cause.first_s()
            ),
            facts: lines,
            commands: commands.into_iter().map(|(purpose, command)| (purpose.to_owned(), command)).collect(),
            link: link(dir, shrunk.map_or(&smallest.run, |shrunk| &shrunk.run)),
            ..Section::default()
        };
        let signature =
            |it: &&Variant| Signature { symptom: it.symptom.clone(), impacts: it.certain_impacts() };
        Finding {
            section,
            signatures: cause.variants.iter().map(signature).collect(),
            rule,
            cases: cause.runs(),
        }
    }

    /// The faults of the search without these kinds, as an argument.
    fn without(&self, kinds: &[String]) -> String {
        shell_word(&format!("{}; -{}", self.schedule, kinds.join(", -")))
    }

    fn unreached_assertions(&self) -> Option<String> {
        let uncovered = self.assertions.iter().filter(|(_, is_covered)| !**is_covered);
        let lines: String = uncovered.map(|(name, _)| format!("\n   {name}")).collect();
        (!lines.is_empty()).then(|| format!("Assertions that no run has reached, or made true:{lines}"))
    }

    fn coverage(&self) -> Vec<String> {
        if self.kinds.is_empty() {
            return Vec::new();
        }
        let (tried, untried): (Vec<_>, Vec<_>) = self.kinds.iter().partition(|(_, runs)| **runs > 0);
        let tried: Vec<String> = tried.iter().map(|(kind, runs)| format!("{kind} {runs}")).collect();
        let untried: Vec<&str> = untried.iter().map(|(kind, _)| kind.as_str()).collect();
        let tried = if tried.is_empty() { "none".into() } else { tried.join(", ") };
        let mut lines = vec![format!("Runs by kind of fault: {tried}.")];
        if !untried.is_empty() {
            lines.push(format!("Not yet tried: {}.", untried.join(", ")));
        }
        lines.extend(self.scenarios.text());
        lines.extend(sweep_text(&self.sweep));
        lines.extend(self.lacking.lines());
        lines
    }
}

fn undecided(Undecided { runs, run, headline, findings, kept }: &Undecided, dir: &Path) -> Finding {
    let section = Section {
        title: format!("{}, such as {}", count((*runs).into(), "run"), argument(dir.join(run))),
        facts: [headline].into_iter().chain(findings).cloned().chain(also_kept(kept.iter(), dir)).collect(),
        link: link(dir, run),
        ..Section::default()
    };
    Finding { section, ..Finding::default() }
}

fn also_kept<'a>(runs: impl Iterator<Item = &'a String>, dir: &Path) -> Option<String> {
    let runs: Vec<String> = runs.take(NAMED_MAX).map(|run| argument(dir.join(run))).collect();
    (!runs.is_empty()).then(|| format!("Also kept: {}", runs.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Conclusion;

    fn conclusion(found: &Found) -> Conclusion {
        found.report(Path::new("s")).conclude(&found.explored.known, found.is_finished)
    }

    fn text(found: &Found) -> String {
        conclusion(found).text(Default::default())
    }

    #[test]
    fn each_reason_for_no_verdict_is_shown_with_its_first_runs() {
        let mut found = Found::default();
        let runs =
            [("recovery", "3"), ("faults", "4"), ("recovery", "7"), ("recovery", "8"), ("recovery", "9")];
        let are_kept = runs.map(|(finding, run)| {
            let (headline, findings) = (format!("{finding}: why"), vec!["stats: little".to_owned()]);
            let undecided = Undecided { runs: 1, run: run.to_owned(), headline, findings, kept: Vec::new() };
            found.explored.add_undecided(finding.to_owned(), undecided)
        });
        assert_eq!(are_kept, [true, true, true, true, false]);
        let text = text(&found);
        let expected = "
  undecided   4 runs, such as s/3
              recovery: why
              stats: little
              Also kept: s/7 s/8
";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn what_only_some_runs_have_left_out_is_given_with_their_number() {
        let part = |runs_without_loss| {
            let mut found = Found::default();
            // One run was made by an earlier release, and one could not be carried out.
            found.violations.runs = 6;
            found.violations.undecided = 1;
            found.explored.judged_runs = 5;
            found.explored.left_out =
                ["loss (idle)", "fill (no disk)", "pause (why)"].map(String::from).into();
            found.explored.left_out_by =
                [("loss (idle)".to_owned(), runs_without_loss), ("fill (no disk)".to_owned(), 5)].into();
            found
        };
        let mut found = part(1);
        found.merge(part(2));
        assert_eq!(
            conclusion(&found).left_out,
            ["fill (no disk)", "loss (idle), in 3 of 10 runs", "pause (why)"]
        );
    }

    #[test]
    fn an_earlier_search_claims_no_rule_that_it_has_not_recorded() {
        let mut found = Found { is_finished: true, ..Found::default() };
        found.violations.runs = 9;
        let text = text(&found);
        assert!(text.contains(UNRECORDED) && !text.contains('✓'), "{text}");
        assert!(text.ends_with("\nVALID  Tried 9 runs.\n"), "{text}");
    }

    #[test]
    fn a_known_violation_that_keeps_all_faults_from_being_tested_prevents_a_pass() {
        for (runs_with_kill, exit) in [(0, Exit::Undecided), (1, Exit::Valid)] {
            let mut found = Found { is_finished: true, ..Found::default() };
            let plan = ordeal_core::Plan::nothing("register", "memory");
            let example = ordeal_campaign::Example::new("1".to_owned(), String::new(), &plan);
            found.violations.add(vec![("stale".to_owned(), example)], 1);
            found.explored.variants.complete(&found.violations, &found.explored.failures);
            found.explored.known.insert("stale".parse().unwrap());
            found.explored.kinds.insert("kill".to_owned(), runs_with_kill);
            assert_eq!(conclusion(&found).exit, exit);
            assert_eq!(text(&found).contains("No fault was tested"), exit == Exit::Undecided);
        }
    }

    #[test]
    fn a_kind_of_fault_whose_runs_stay_undecided_prevents_a_pass() {
        for (is_named, decided, undecided, exit) in [
            (false, 0, 2, Exit::Valid),
            (false, 0, 3, Exit::Undecided),
            (true, 0, 0, Exit::Undecided),
            (true, 0, 1, Exit::Undecided),
            (true, 9, 9, Exit::Valid),
            (false, 4, 5, Exit::Undecided),
        ] {
            let mut found = Found { is_finished: true, ..Found::default() };
            (found.violations.runs, found.violations.undecided) = (100, undecided);
            found.explored.add_attempts("kill".to_owned(), Attempts { is_named, decided, undecided });
            assert_eq!(conclusion(&found).exit, exit, "{decided} {undecided}");
            assert_eq!(text(&found).contains("Not tested: kill"), exit == Exit::Undecided);
        }
    }
}
