//! The results of a search as text.

use std::path::Path;

use ordeal_campaign::Share;
use ordeal_campaign::internal::{Cause, Covered, KnownCause, Variant};
use ordeal_core::internal::DiskModel;
use ordeal_report::{count, shell_word};

use super::crashes;
use super::found::{Attempts, Explored, Found, Repeated, Shrunk, Undecided, of_cause};
use crate::exit::Conclusion;
use crate::outcome::left_out_text;
use crate::quote::argument;

/// The most kept runs of one cause that are named.
const NAMED_MAX: usize = 12;

impl Found {
    /// `dir`: the directory with its runs.
    pub(crate) fn conclusion(&self, dir: &Path) -> Conclusion {
        Conclusion {
            text: self.text(dir),
            exit: self.exit(),
            left_out: self.explored.left_out.iter().cloned().collect(),
        }
    }

    /// All violations with their runs, and what was tried.
    fn text(&self, dir: &Path) -> String {
        let causes = self.causes();
        let mut text = self.first_line(&causes) + "\n";
        if self.lacks_faults() {
            text +=
                "No fault was tested: a violation ended each run before its first one. Mend that first.\n";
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
        text += &left_out_text(&self.explored.left_out);
        text.extend(causes.iter().map(|cause| self.explored.cause_text(cause, self.is_known(cause), dir)));
        text.extend(
            self.explored.crashes.iter().map(|found| crashes::text(found, &self.explored.known, dir)),
        );
        for Undecided { runs, run, headline, findings, kept } in self.explored.undecided.values() {
            let lines = [headline].into_iter().chain(findings).cloned().chain(also_kept(kept.iter(), dir));
            let runs = count((*runs).into(), "run");
            text +=
                &format!("\nUndecided in {runs}, such as {}\n{}", argument(dir.join(run)), indented(lines));
        }
        text + &self.explored.faults_text() + &self.explored.assertions_text()
    }

    fn first_line(&self, causes: &[Cause<'_>]) -> String {
        let distinct = causes.len() as u64;
        let known = match causes.iter().filter(|cause| self.is_known(cause)).count() {
            0 => String::new(),
            known => format!(" ({known} known, {} new)", causes.len() - known),
        };
        let share = self.violations.share();
        let independent = Share { hits: 0, runs: self.explored.independent_runs };
        let undecided = match self.violations.undecided {
            0 => String::new(),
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
                    "{}{known} in {runs} runs; {share} fail.{undecided}",
                    count(distinct, "distinct violation")
                )
            }
        };
        let crash = if self.has_failing_crash() { "The crash test has found a violation. " } else { "" };
        crash.to_owned() + &line + if self.is_finished { "" } else { " The search is unfinished." }
    }
}

impl Explored {
    fn cause_text(&self, cause: &Cause<'_>, is_known: bool, dir: &Path) -> String {
        let Variant { symptom, smallest, .. } = cause.variants[0];
        let mut lines = vec![smallest.headline.clone()];
        lines.extend(symptom.fatal_line.iter().map(|line| format!("fatal line: {line}")));
        let others: Vec<String> = cause.others.iter().map(|other| format!("`{other}`")).collect();
        lines.extend((!others.is_empty()).then(|| format!("occurs together with {}", others.join(", "))));
        if let Some(Repeated { summary, run }) = of_cause(&self.at_normal_speed, cause) {
            let see = run.as_ref().map(|run| format!("; see {}", argument(dir.join(run))));
            lines.push(format!("found with --speed; {summary}{}", see.unwrap_or_default()));
        }
        let shrunk = of_cause(&self.shrunk, cause);
        let (words, faults) = match shrunk {
            Some(Shrunk { run, summary, faults, is_confirmed, .. }) => {
                lines.push(format!("{summary} See {}", argument(dir.join(run))));
                (if *is_confirmed { "needs" } else { "not confirmed, but seen with" }, faults.clone())
            }
            None => {
                let faults = count(smallest.faults, "fault");
                let load_s = smallest.load_ms as f64 / 1e3;
                let run = argument(dir.join(&smallest.run));
                lines.push(format!("smallest plan: {faults}, {load_s:.1} s of load; ordeal shrink {run}"));
                ("every failing run had", cause.faults())
            }
        };
        if !faults.is_empty() {
            let faults = Vec::from_iter(faults);
            lines.push(format!(
                "{words} {}; to leave that out: --faults {}",
                faults.join(", "),
                self.without(&faults)
            ));
        }
        let disk = shrunk.map_or(cause.disk(), |shrunk| shrunk.disk.min(cause.disk()));
        lines.extend(disk.map(|disk| match disk {
            DiskModel::Ext4 => "occurs on the default disk, `ext4`".to_owned(),
            DiskModel::Strict => {
                format!("{words} --disk strict; to leave that out, end the command with: -- --disk ext4")
            }
        }));
        let kept = cause.variants.iter().flat_map(|variant| &variant.kept);
        lines.extend(also_kept(kept.filter(|run| shrunk.is_some() || **run != smallest.run), dir));
        let flag = crashes::known_flag(&KnownCause::of(cause));
        lines.extend((!is_known).then(|| format!("to let the search pass with it: {flag}")));
        let runs = count(cause.runs(), "run");
        let known = if is_known { " (known)" } else { "" };
        format!(
            "\n`{}`{known} in {runs}, first after {} s\n{}",
            symptom.anomaly,
            cause.first_s(),
            indented(lines)
        )
    }

    /// The faults of the search without these kinds, as an argument.
    fn without(&self, kinds: &[String]) -> String {
        shell_word(&format!("{}; -{}", self.schedule, kinds.join(", -")))
    }

    fn assertions_text(&self) -> String {
        let uncovered = self.assertions.iter().filter(|(_, is_covered)| !**is_covered);
        match indented(uncovered.map(|(name, _)| name.clone())) {
            lines if lines.is_empty() => lines,
            lines => format!("\nAssertions that no run has reached, or made true:\n{lines}"),
        }
    }

    fn faults_text(&self) -> String {
        if self.kinds.is_empty() {
            return String::new();
        }
        let (tried, untried): (Vec<_>, Vec<_>) = self.kinds.iter().partition(|(_, runs)| **runs > 0);
        let tried: Vec<String> = tried.iter().map(|(kind, runs)| format!("{kind} {runs}")).collect();
        let untried: Vec<&str> = untried.iter().map(|(kind, _)| kind.as_str()).collect();
        let (known, struck) = self.events;
        let mut text = format!(
            "\nRuns by kind of fault: {}.\n",
            if tried.is_empty() { "none".into() } else { tried.join(", ") }
        );
        if !untried.is_empty() {
            text += &format!("Not yet tried: {}.\n", untried.join(", "));
        }
        text += &scenarios_text(&self.scenarios);
        text + &format!(
            "Faults were aimed at {struck} of {known} events seen (log lines, calls on files, elections).\n"
        )
    }
}

fn scenarios_text(Covered { kinds, steps, pairs, chains, novel }: &Covered) -> String {
    if steps.is_empty() {
        return String::new();
    }
    let pairs: usize = pairs.values().map(|next| next.len()).sum();
    format!(
        "Scenarios: {} of {kinds} single steps, {pairs} of {} ordered pairs, {}; {novel} led to new events.\n",
        steps.len(),
        kinds.saturating_mul(*kinds),
        count(*chains, "longer chain")
    )
}

fn also_kept<'a>(runs: impl Iterator<Item = &'a String>, dir: &Path) -> Option<String> {
    let runs: Vec<String> = runs.take(NAMED_MAX).map(|run| argument(dir.join(run))).collect();
    (!runs.is_empty()).then(|| format!("also kept: {}", runs.join(" ")))
}

fn indented(lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().map(|line| format!("   {line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Exit;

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
        let text = found.text(Path::new("s"));
        let expected =
            "Undecided in 4 runs, such as s/3\n   recovery: why\n   stats: little\n   also kept: s/7 s/8\n";
        assert!(text.contains(expected), "{text}");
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
            assert_eq!(found.exit(), exit);
            assert_eq!(found.text(Path::new("")).contains("No fault was tested"), exit == Exit::Undecided);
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
            assert_eq!(found.exit(), exit, "{decided} {undecided}");
            assert_eq!(found.text(Path::new("")).contains("Not tested: kill"), exit == Exit::Undecided);
        }
    }
}
