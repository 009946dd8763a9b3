//! The verdict on a terminal: what was tested, the list of rules, and the next step.

use std::fmt::{Result, Write};

use ordeal_core::{Anomaly, Finding, Remark, Verdict, suite};

use crate::escape::{line, shell_word, without_commands};
use crate::layout::{Style, row, unbroken_row};
use crate::rule_list::{self, ListedRule, RuleList};
use crate::rule_text::{Length, rule_text};
use crate::{Judged, driver, format, held_rules, outages, pairs, remarks, sentence, text};

/// The verdict without the findings and proofs of [`text`](crate::text()), and with the same last line.
pub fn brief(judged: &Judged<'_>, length: Length, style: Style) -> String {
    let mut brief = Brief { out: String::new(), judged, length, style, is_folded: false };
    let mut list = RuleList::of(judged).referring_to_headline(judged.judgement, "see below");
    let may_fold = length == Length::Short && !list.rules.iter().any(ListedRule::is_broken);
    brief.is_folded = may_fold && held_rules::fold(&mut list, judged.judgement);
    // Writing to a string cannot fail.
    let _ = brief.write(&list);
    without_commands(brief.out.into()).into_owned()
}

/// Only the broken rules that have an example, for a run that is still going on.
pub fn violations(judged: &Judged<'_>, style: Style) -> String {
    let mut list = RuleList::of(judged);
    list.rules.retain(|rule| !rule.examples.is_empty());
    without_commands(format!("\n{}", rule_text(&list, Length::Short, style)).into()).into_owned()
}

struct Brief<'a> {
    out: String,
    judged: &'a Judged<'a>,
    length: Length,
    style: Style,
    /// Whether some rules that held are only counted.
    is_folded: bool,
}

impl Brief<'_> {
    fn write(&mut self, list: &RuleList) -> Result {
        let judgement = self.judged.judgement;
        // Scripts may read the first line.
        if self.style.width.is_none() || self.length == Length::Full {
            text::write_verdict(&mut self.out, self.judged, self.style)?;
        }
        writeln!(self.out)?;
        self.row("coverage", judgement.remarks(Remark::Coverage))?;
        self.row("tested", [text::extent(self.judged)])?;
        self.row("stages", sentence::stages(judgement))?;
        self.row("faults", format::faults_in_words(self.judged))?;
        self.row("versions", format::versions(self.judged))?;
        self.row("outage", outages::unexcused(self.judged))?;
        let of_suite = judgement.findings.iter().filter(|it| it.checker == suite::WORKLOAD);
        self.row("tried", of_suite.filter(|it| it.verdict != Verdict::Unknown).map(|it| it.summary.clone()))?;
        writeln!(self.out)?;
        let rules = rule_text(list, self.length, self.style);
        if !rules.is_empty() {
            writeln!(self.out, "{rules}")?;
        }
        self.write_undecided()?;
        self.row("not tested", remarks::not_tested(self.judged))?;
        if judgement.verdict == Verdict::Valid {
            self.row("warning", sentence::caveats(judgement))?;
        }
        self.row("not counted", sentence::not_counted(judgement))?;
        self.row("note", remarks::notes(self.judged))?;
        self.row("ignored", text::cut_off(self.judged))?;
        self.write_next_steps(list)?;
        if !self.out.ends_with("\n\n") {
            writeln!(self.out)?;
        }
        text::write_verdict(&mut self.out, self.judged, self.style)
    }

    /// Writes texts below each other, the first after this label.
    fn row(&mut self, mut label: &str, texts: impl IntoIterator<Item = String>) -> Result {
        for text in texts {
            self.out +=
                &row(std::mem::take(&mut label), &pairs::cut(&line(&text), text::SOLE_HEADLINE), self.style);
        }
        Ok(())
    }

    /// For paths and commands, which people copy.
    fn unbroken_row(&mut self, label: &str, text: &str) -> Result {
        self.out.write_str(&unbroken_row(label, text))
    }

    /// Why the run is undecided, and the errors that may explain it.
    fn write_undecided(&mut self) -> Result {
        let judgement = self.judged.judgement;
        let Some(decisive) = sentence::decisive(judgement).filter(|it| it.verdict != Verdict::Invalid) else {
            return Ok(());
        };
        // The reasons of the others stand beside their rules.
        let is_unlisted =
            |it: &&Finding| it.verdict != Verdict::Valid && rule_list::of_finding(it).is_empty();
        let others = judgement.findings.iter().filter(|it| *it != decisive).filter(is_unlisted);
        let headline = sentence::headline(judgement);
        for text in driver::verdict_meaning(judgement).map(str::to_owned).into_iter().chain(headline) {
            for line in self.style.lines(&pairs::cut(&line(&text), text::SOLE_HEADLINE), 2) {
                writeln!(self.out, "  {line}")?;
            }
        }
        writeln!(self.out)?;
        self.row("errors", text::errors(self.judged))?;
        self.row("undecided", others.map(|it| format!("{}: {}", it.checker, it.summary)))
    }

    /// The arguments with which the violations of a suite, or races of requests, no longer fail the command.
    fn known_flags(&self) -> Option<String> {
        let judgement = self.judged.judgement;
        let flag = |anomaly: &Anomaly| {
            let name = &anomaly.name;
            let cause = sentence::cause(anomaly).map_or(name.clone(), |cause| format!("{name}: {cause}"));
            format!("--known {}", shell_word(&cause))
        };
        let is_accepted = |it: &&Anomaly| sentence::is_of_suite(judgement) || it.known_as.is_some();
        let flags = Vec::from_iter(sentence::anomalies(judgement).into_iter().filter(is_accepted).map(flag));
        (!flags.is_empty()).then(|| flags.join(" "))
    }

    fn write_next_steps(&mut self, list: &RuleList) -> Result {
        let Judged { dir: Some(dir), judgement, .. } = *self.judged else { return Ok(()) };
        let path = dir.to_string_lossy();
        self.unbroken_row("report", &format!("{path}/report.html"))?;
        let show = format!("ordeal show {}", shell_word(&path));
        if judgement.verdict == Verdict::Valid {
            return if self.is_folded { self.unbroken_row("all rules", &show) } else { Ok(()) };
        }
        if let Some(file) = driver::output(self.judged) {
            self.unbroken_row("output", &format!("{path}/{file}"))?;
        }
        let mut examples = list.rules.iter().flat_map(|rule| &rule.examples);
        if let Some(key) = examples.find_map(|example| example.key.as_ref()) {
            let key = shell_word(key);
            self.unbroken_row("history", &format!("{show} --key {key}"))?;
        }
        self.unbroken_row(driver::run_again_label(judgement), &driver::run_again(self.judged, dir))?;
        if judgement.verdict == Verdict::Invalid && driver::follows_plan(judgement) {
            self.unbroken_row("test a fix", &format!("ordeal run --again {}", shell_word(&path)))?;
        }
        if let Some(flags) = self.known_flags() {
            self.unbroken_row("to accept", &flags)?;
        }
        let has_faults_to_remove = self.judged.plan.is_some_and(|plan| plan.faults.len() > 1);
        if judgement.verdict == Verdict::Invalid && has_faults_to_remove && driver::follows_plan(judgement) {
            self.unbroken_row("find cause", &format!("ordeal shrink {}", shell_word(&path)))?;
        }
        if self.length == Length::Short {
            self.unbroken_row("all rules", &show)
        } else {
            self.unbroken_row("proofs", &format!("{show} --verbose"))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ordeal_core::{Judgement, Plan, finding_names};
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::{anomaly, history, invalid};

    /// The text on a terminal. In a pipe, it must begin and end like the long form.
    fn shown(findings: Vec<Finding>) -> String {
        let history = history(&[(1, 0, "invoke", "read"), (2, 0, "ok", "read")]);
        let judgement = Judgement::of(findings);
        let plan = Plan::nothing("register", "memory");
        let judged = Judged {
            plan: Some(&plan),
            dir: Some(Path::new("a run")),
            ..Judged::of_file(&history, &judgement)
        };
        let short = brief(&judged, Length::Short, Style::default());
        let long = text(&judged, Style::default());
        assert_eq!((short.lines().next(), short.lines().last()), (long.lines().next(), long.lines().last()));
        brief(&judged, Length::Short, Style { colours: false, width: Some(100) })
    }

    #[test]
    fn a_valid_run_says_what_was_tested_and_what_was_not() {
        let valid = |name: &str| Finding::new(name, Verdict::Valid, "fine");
        let kinds =
            json!({ "kill": { "injected": 3, "proved": 2 }, "pause": { "injected": 1, "proved": 0 } });
        let text = shown(vec![
            valid("bank"),
            serde_json::from_value(json!(valid("faults").with("by_kind", kinds))).unwrap(),
            valid("coverage")
                .with_remarks(Remark::UntriedGroup, ["clock", "disk"])
                .with_remarks(Remark::Caveat, ["no failover"]),
            valid("obligations").with_remarks(Remark::LeftOut, ["partition (one node)"]),
        ]);
        let rows = "
  faults      2 kills (of 3 tried)

  ✓ The check `bank` passes                                                                     fine

  not tested  other faults, such as `--faults clock,disk`
              pause (it never took effect; `--verbose` says why)
              partition (one node)
  warning     This run has tested little: no failover.
  report      a run/report.html

VALID";
        assert!(text.contains(rows), "{text}");
        assert!(shown(vec![valid("bank")]).contains("not tested  any fault"));
    }

    #[test]
    fn an_outage_is_named_unless_faults_forced_it() {
        let outage = |not_forced_ms: f64| {
            let finding = Finding::new(finding_names::OUTAGE, Verdict::Valid, "").with("longest_ms", 9_000);
            shown(vec![finding.with("longest_not_forced_ms", not_forced_ms)])
        };
        let text = outage(8_100.0);
        for part in ["  outage  ", "8.1 s while the node was healthy", "--max-outage", "\nVALID"] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(!outage(300.0).contains("outage"));
    }

    #[test]
    fn a_failure_stands_once_whole_and_escaped() {
        let message = format!("it is gone{}. The \u{1b}[31mrest.", " and".repeat(200));
        let lost = invalid("set", "1 lost", anomaly(&message, &[], Value::Null));
        let text = shown(vec![lost, invalid("logs", "1 panic", anomaly("other words", &[], Value::Null))]);
        for part in ["it is gone", "The \\u{1b}[31mrest.", "other words", "--plan 'a run/plan.json'"] {
            assert_eq!(text.matches(part).count(), 1, "{part}: {text}");
        }
        assert_eq!(text.matches(" and").count(), 200);
    }

    #[test]
    fn a_crash_stands_once_and_does_not_hide_what_a_suite_has_found() {
        let crash = |at| Anomaly {
            name: "crash".to_owned(),
            ..anomaly(&format!("n1 ended at {at}"), &[], json!({ "fatal_line": "no db" }))
        };
        let lost = Anomaly {
            name: "never-completed".to_owned(),
            ..anomaly("`POST /` is never completed if it fails", &[], json!({ "known_as": "`POST /`" }))
        };
        let text = shown(vec![
            Finding { anomalies: vec![crash(1), crash(2)], ..Finding::new("crashes", Verdict::Invalid, "") },
            invalid(suite::WORKLOAD, "1 of 2 calls tried", lost),
        ]);
        let flags = "--known 'crash: no db' --known 'never-completed: `POST /`'\n";
        for part in ["n1 ended", "\n      `POST /` is never completed", "1 of 2 calls", flags] {
            assert_eq!(text.matches(part).count(), 1, "{part}: {text}");
        }
    }

    #[test]
    fn the_reason_for_an_undecided_rule_stands_once() {
        let undecided = |name, why| Finding::new(name, Verdict::Unknown, why);
        let findings = vec![undecided("lock", "it may be lost"), undecided("log", "no reads")];
        let judgement = Judgement::of(findings.clone());
        let history = history(&[]);
        for text in [shown(findings), crate::markdown(&Judged::of_file(&history, &judgement))] {
            for part in ["it may be lost", "lock: it may be lost", "Not tested: see ", "Not tested: no reads"]
            {
                assert_eq!(text.matches(part).count(), 1, "{part}: {text}");
            }
        }
    }

    #[test]
    fn an_undecided_run_has_every_reason() {
        let undecided = |name| Finding::new(name, Verdict::Vacuous, "nothing");
        let text = shown(vec![undecided("stats"), undecided("faults")]);
        for part in ["Undecided: ", "stats: nothing", "faults: nothing", "ordeal show 'a run'"] {
            assert_eq!(text.matches(part).count(), 1, "{part}: {text}");
        }
    }
}
