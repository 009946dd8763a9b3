//! The report of a search: its summary, and its remarks on what was tried.

use std::path::{Path, PathBuf};

use ordeal_core::stored::RULES_UNRECORDED;
use ordeal_crash_test::CrashKind;
use ordeal_engine::campaign::report::{Finding, Report};
use ordeal_engine::campaign::results::Results;
use ordeal_engine::error::Result;
use ordeal_engine::exit::Exit;
use ordeal_report::{Headline, count};

use crate::coverage::{left_by_sweep, sweep_text};
use crate::findings;
use crate::repetitions::Repetition;
use crate::results::{Exploration, RunsOfKind, SearchResults};

/// What a crash test leaves out although the runs have power losses.
const ONLY_KILLS: &str = "power losses in the crash test (it tried only kills; it needs both `power-loss` and \
                          `torn-write` in --faults, without a choice of nodes)";
const NO_RECOVERY: &str = "The system did not recover after a run, and that recurred on a fresh cluster. To make this a \
                           violation, end the command with: -- --promise recovery=60s";

impl Results for SearchResults {
    fn report(&self, dir: &Path) -> Report {
        let SearchResults { counts, explored, .. } = self;
        let causes = self.causes();
        let runs = u64::from(counts.runs) + u64::from(counts.undecided);
        let exit = if self.is_conclusive() { Exit::Valid } else { Exit::Undecided };
        let mut report = Report::new(count(runs, "run"), self.summary(causes.len()), exit);
        report.left_out.extend(explored.left_out.iter().map(|what| explored.omission(what)));
        report.left_out.extend(explored.recordings_left_out.iter().map(|(_, phrase)| phrase.clone()));
        report.left_out.extend(left_by_sweep(&explored.sweep));
        report.findings.extend(causes.iter().map(|cause| findings::of_violation(cause, explored, dir)));
        let mut rules = explored.rules.results("run");
        if explored.judged_runs == 0 && counts.runs > 0 {
            report.remarks.push(RULES_UNRECORDED.to_owned());
        }
        if let Some(crashes) = &explored.crashes {
            let of_crashes = crashes.report_beside(dir, !causes.is_empty());
            if of_crashes.findings.iter().any(is_violation) {
                rules = explored.rules.clone().beside_violation().results("run");
            }
            rules.extend(crashes.own_rules());
            add_crash_test(&mut report, of_crashes, crashes.failed_restart(dir));
            report.remarks.extend(crashes.lone_starts.remark());
            if crashes.crash == CrashKind::Kill && explored.kinds.contains_key("power-loss") {
                report.left_out.insert(ONLY_KILLS.to_owned());
            }
        }
        report.rules = Some(rules);
        report.findings.extend(explored.undecided.values().map(|runs| findings::of_undecided(runs, dir)));
        report.remarks.extend(explored.coverage());
        report.remarks.extend(explored.unreached_assertions());
        report
    }

    fn merged((dir, mut whole): (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        whole.locate(&dir);
        for (dir, mut part) in others {
            part.locate(&dir);
            whole.merge(part);
        }
        Ok(whole)
    }
}

fn is_violation(finding: &Finding) -> bool {
    !finding.signatures.is_empty()
}

/// Of the findings of the crash test, the search only reports the violations, unless a restart has failed.
fn add_crash_test(report: &mut Report, mut crashes: Report, failed_restart: Option<String>) {
    crashes.findings.retain(|finding| failed_restart.is_some() || is_violation(finding));
    if crashes.findings.iter().any(is_violation) {
        report.summary.insert_str(0, "The crash test has found a violation. ");
    }
    report.tried += &format!(" and {}", crashes.tried);
    report.findings.extend(crashes.findings);
    report.remarks.push(format!("Crash test: {}", failed_restart.unwrap_or(crashes.summary)));
}

impl SearchResults {
    /// The result in one line, and then each reason why the search cannot pass.
    fn summary(&self, distinct_violations: usize) -> String {
        let mut headline = Headline::Searched {
            violations: distinct_violations as u64,
            share: self.counts.share(),
            independent_runs: self.explored.independent_runs,
            undecided_runs: self.counts.undecided,
            is_mostly_decided: self.is_mostly_decided(),
        }
        .to_string();
        if !self.is_finished {
            headline += " The search is unfinished.";
        }
        let mut lines = vec![headline];
        if self.explored.fails_to_recover {
            lines.push(NO_RECOVERY.to_owned());
        } else if self.lacks_faults() {
            lines.push(
                "No fault was tested: a violation ended each run before its first one. Fix that first."
                    .to_owned(),
            );
        } else {
            lines.extend(self.narrowness());
        }
        if self.has_failed_restart() {
            lines.push("In the crash test, the system has failed a start without any crash.".to_owned());
        }
        if self.lacks_crash_states() {
            lines.push(
                "The time did not suffice for any crash state with acknowledged data. Raise --budget."
                    .to_owned(),
            );
        }
        lines.extend(self.untested().map(|(kind, runs)| self.explored.not_tested(kind, runs)));
        for promise in self.untested_promises() {
            lines
                .push(format!("No run has tested the promise `{promise}`. Raise --budget, or leave it out."));
        }
        lines.extend(self.explored.due.iter().map(Repetition::describe));
        lines.join("\n") + "\n"
    }
}

impl Exploration {
    fn not_tested(&self, kind: &str, runs: &RunsOfKind) -> String {
        let total = u64::from(runs.decided) + u64::from(runs.undecided);
        let why = if total == 0 {
            "it has not taken effect in any run. Raise --budget".to_owned()
        } else {
            let total = count(total, "run");
            format!("{} of {total} with it came to no verdict. Remove the reason below", runs.undecided)
        };
        // Without that fault, the search would pass over a system that hangs.
        if self.fails_to_recover {
            return format!("Not tested: {kind}; {why}.");
        }
        let faults = findings::faults_without(&self.schedule, &[kind.to_owned()]);
        format!("Not tested: {kind}; {why}, or pass --faults {faults}")
    }

    /// Says how many runs have left something out, because the others may have tested it.
    fn omission(&self, what: &str) -> String {
        match self.left_out_by.get(what) {
            Some(&runs) if runs < self.judged_runs => {
                format!("{what}, in {runs} of {} runs", self.judged_runs)
            }
            _ => what.to_owned(),
        }
    }

    fn unreached_assertions(&self) -> Option<String> {
        let uncovered = self.assertions.iter().filter(|(_, is_covered)| !**is_covered);
        let lines: String = uncovered.map(|(name, _)| format!("\n   {name}")).collect();
        if lines.is_empty() {
            return None;
        }
        Some(format!("Assertions that no run has reached, or made true:{lines}"))
    }

    fn coverage(&self) -> Vec<String> {
        if self.kinds.is_empty() {
            return Vec::new();
        }
        let mut tried = Vec::new();
        let mut untried = Vec::new();
        for (kind, runs) in &self.kinds {
            if *runs > 0 {
                tried.push(format!("{kind} {runs}"));
            } else {
                untried.push(kind.as_str());
            }
        }
        let tried = if tried.is_empty() { "none".to_owned() } else { tried.join(", ") };
        let mut lines = vec![format!("Runs by kind of fault: {tried}.")];
        if !untried.is_empty() {
            lines.push(format!("Not yet tried: {}.", untried.join(", ")));
        }
        lines.extend(self.remarks.iter().cloned());
        lines.extend(sweep_text(&self.sweep));
        lines.extend(self.manifest_gaps.advice());
        lines
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::rules::{RuleOutcome, RuleResult};
    use ordeal_crash_test::CrashResults;
    use ordeal_engine::exit::Conclusion;
    use ordeal_search_decisions::PhaseProgress;

    use super::*;
    use crate::results::UndecidedRuns;

    fn conclusion(results: &SearchResults) -> Conclusion {
        results.report(Path::new("s")).conclude(&results.explored.known, results.is_finished)
    }

    fn text(results: &SearchResults) -> String {
        conclusion(results).text(Default::default())
    }

    #[test]
    fn each_reason_for_no_verdict_is_shown_with_its_first_runs() {
        let mut results = SearchResults::default();
        let runs =
            [("recovery", "3"), ("faults", "4"), ("recovery", "7"), ("recovery", "8"), ("recovery", "9")];
        let are_kept = runs.map(|(finding, run)| {
            let mut undecided = UndecidedRuns::one(run.to_owned(), format!("{finding}: why"));
            undecided.findings.push("stats: little".to_owned());
            results.explored.add_undecided(finding.to_owned(), undecided)
        });
        assert_eq!(are_kept, [true, true, true, true, false]);
        let text = text(&results);
        let expected = "
  undecided   4 runs, such as s/3
              recovery: why
              stats: little
              Also kept: s/7 s/8
";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn some_part_must_test_each_promise() {
        let part = |is_tested| {
            let mut results = SearchResults { is_finished: true, ..SearchResults::default() };
            results.counts.runs = 20;
            results.explored.promises.insert(ordeal_core::TestablePromise::MaxOutage, is_tested);
            serde_json::from_value::<SearchResults>(serde_json::json!(results)).unwrap()
        };
        let mut results = part(false);
        assert_eq!(conclusion(&results).exit, Exit::Undecided);
        assert!(text(&results).contains("No run has tested the promise `max-outage`"));
        results.merge(part(true));
        results.merge(part(false));
        assert_eq!(conclusion(&results).exit, Exit::Valid);
    }

    #[test]
    fn a_restart_that_fails_in_the_crash_test_is_reported_and_no_pass() {
        let mut results = SearchResults { is_finished: true, ..SearchResults::default() };
        results.counts.runs = 20;
        let mut crashes = CrashResults::default();
        crashes.obstacle = Some("no file has changed".to_owned());
        results.explored.crashes = Some(crashes.clone());
        assert_eq!(conclusion(&results).exit, Exit::Valid);

        let restart = r#"{"standing": "undecided", "after_s": 1, "symptom": "lost", "detail": "7 is gone", "saved": "u/1"}"#;
        crashes.unexplained.push(serde_json::from_str(restart).unwrap());
        results.explored.crashes = Some(CrashResults::default().followed_by(crashes));
        assert_eq!(conclusion(&results).exit, Exit::Undecided);
        let text = text(&results);
        assert!(text.contains("failed a start without any crash") && text.contains("7 is gone"), "{text}");
    }

    #[test]
    fn beside_a_violation_a_failed_restart_is_not_called_undecided() {
        let restart = r#"{"standing": "undecided", "after_s": 1, "symptom": "lost", "detail": "7 is gone", "saved": "u/1"}"#;
        let mut results = with_stale_read();
        let crashes = results.explored.crashes.get_or_insert_default();
        crashes.obstacle = Some("it does not pass a restart".to_owned());
        crashes.unexplained.push(serde_json::from_str(restart).unwrap());
        let text = text(&results);
        assert!(text.contains("A plain restart") && text.contains("7 is gone"), "{text}");
        assert!(!text.to_lowercase().contains("undecided"), "{text}");
    }

    #[test]
    fn a_crash_test_that_was_due_must_have_passed_a_state_with_data() {
        for (passed, is_vacuous, exit) in
            [(0, false, Exit::Undecided), (2, true, Exit::Undecided), (1, false, Exit::Valid)]
        {
            let mut results = SearchResults { is_finished: true, ..SearchResults::default() };
            results.counts.runs = 20;
            results.explored.expects_crash_states = true;
            let crashes = results.explored.crashes.get_or_insert_default();
            (crashes.is_finished, crashes.passed, crashes.is_vacuous) = (true, passed, is_vacuous);
            assert_eq!(conclusion(&results).exit, exit);
            assert_eq!(
                text(&results).contains("did not suffice for any crash state"),
                exit == Exit::Undecided
            );
        }
    }

    /// One run, which has the violation `stale`.
    fn with_stale_read() -> SearchResults {
        let mut results = SearchResults { is_finished: true, ..SearchResults::default() };
        let plan = ordeal_core::Plan::nothing("register", "memory");
        let example = ordeal_search_decisions::Example::new("1".to_owned(), String::new(), &plan);
        let variant = serde_json::json!({
            "anomaly": "stale", "faults": [], "runs": 1, "runs_with_line": 0, "first_s": 1, "smallest": example, "kept": [],
        });
        results.explored.variants.add_run(vec![serde_json::from_value(variant).unwrap()]);
        (results.counts.runs, results.counts.failed) = (1, 1);
        results
    }

    #[test]
    fn what_only_some_runs_have_left_out_is_given_with_their_number() {
        let part = |runs_without_loss| {
            let mut results = SearchResults::default();
            // One run was made by an earlier release, and one could not be carried out.
            results.counts.runs = 6;
            results.counts.undecided = 1;
            results.explored.judged_runs = 5;
            results.explored.left_out =
                ["loss (idle)", "fill (no disk)", "pause (why)"].map(String::from).into();
            results.explored.left_out_by =
                [("loss (idle)".to_owned(), runs_without_loss), ("fill (no disk)".to_owned(), 5)].into();
            results
        };
        let mut results = part(1);
        results.merge(part(2));
        assert_eq!(
            conclusion(&results).left_out,
            ["fill (no disk)", "loss (idle), in 3 of 10 runs", "pause (why)"]
        );
    }

    #[test]
    fn phases_that_no_part_has_recorded_are_listed_as_not_tested() {
        let part = |unrecorded: &[&str]| {
            let mut results = SearchResults::default();
            results.explored.sweep.unrecorded = unrecorded.iter().map(|&phase| phase.to_owned()).collect();
            results
        };
        let mut results = part(&["a", "b", "c", "d"]);
        assert_eq!(
            conclusion(&results).left_out,
            ["4 phases, such as: a; b; c (not recorded yet; raise --budget)"]
        );
        results.merge(part(&["b", "e"]));
        assert_eq!(conclusion(&results).left_out, ["1 phase: b (not recorded yet; raise --budget)"]);
    }

    #[test]
    fn classes_and_overlaps_without_a_trial_are_listed_as_not_tested() {
        let mut results = SearchResults::default();
        let sweep = &mut results.explored.sweep;
        sweep.counts_classes = true;
        sweep.phases.push(PhaseProgress { points: 9, hit: 3, missed: 1, ..PhaseProgress::default() });
        sweep.untried_overlaps = 2;
        assert_eq!(
            conclusion(&results).left_out,
            [
                "faults at 5 classes of the sweep, and 2 overlaps of two phases (not tried yet; raise --budget)"
            ]
        );
    }

    #[test]
    fn a_crash_test_without_the_power_losses_of_the_runs_says_so() {
        for (crash, kind, is_listed) in [
            (CrashKind::Kill, "power-loss", true),
            (CrashKind::Kill, "kill", false),
            (CrashKind::Power, "power-loss", false),
        ] {
            let mut results = SearchResults::default();
            results.explored.kinds.insert(kind.to_owned(), 1);
            results.explored.crashes.get_or_insert_default().crash = crash;
            assert_eq!(conclusion(&results).left_out.iter().any(|it| it == ONLY_KILLS), is_listed, "{kind}");
        }
    }

    #[test]
    fn no_rule_of_the_runs_is_held_beside_a_violation_of_the_crash_test() {
        let mut results = SearchResults { is_finished: true, ..SearchResults::default() };
        let outcome = RuleOutcome::Held { evidence: "9 reads".to_owned() };
        results.explored.rules.add(vec![RuleResult { rule: "Nothing is lost".to_owned(), outcome }]);
        results.explored.crashes.get_or_insert_default().passed = 3;
        assert!(text(&results).contains("✓ Nothing is lost"), "{}", text(&results));

        let failed = serde_json::json!({
            "standing": "failed", "after_s": 1, "symptom": "lost-element", "detail": "", "saved": "crashes/1",
        });
        let crashes = results.explored.crashes.get_or_insert_default();
        crashes.failed = 1;
        crashes.unexplained.push(serde_json::from_value(failed).unwrap());
        assert!(!text(&results).contains('✓'), "{}", text(&results));
    }

    #[test]
    fn an_earlier_search_claims_no_rule_that_it_has_not_recorded() {
        let mut results = SearchResults { is_finished: true, ..SearchResults::default() };
        results.counts.runs = 9;
        let text = text(&results);
        assert!(text.contains(RULES_UNRECORDED) && !text.contains('✓'), "{text}");
        assert!(text.ends_with("\nVALID  Tried 9 runs.\n"), "{text}");
    }

    #[test]
    fn a_known_violation_that_keeps_all_faults_from_being_tested_prevents_a_pass() {
        for (runs_with_kill, exit) in [(0, Exit::Undecided), (1, Exit::Valid)] {
            let mut results = with_stale_read();
            results.explored.known.insert("stale".parse().unwrap());
            results.explored.kinds.insert("kill".to_owned(), runs_with_kill);
            assert_eq!(conclusion(&results).exit, exit);
            assert_eq!(text(&results).contains("No fault was tested"), exit == Exit::Undecided);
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
            let mut results = SearchResults { is_finished: true, ..SearchResults::default() };
            results.counts.runs = 100;
            results.counts.undecided = undecided;
            results.explored.add_runs_of_kind("kill".to_owned(), RunsOfKind { is_named, decided, undecided });
            assert_eq!(conclusion(&results).exit, exit, "{decided} {undecided}");
            assert_eq!(text(&results).contains("Not tested: kill"), exit == Exit::Undecided);
        }
    }
}
