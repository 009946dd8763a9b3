//! The outcome of any campaign: its exit code, its text and its page. `--known` applies here, and secrets are masked.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_campaign::internal::{Impact, KnownCause, Symptom};
use ordeal_os::secrets::mask;
use ordeal_report::internal::campaign::{CampaignPage, Section};
use ordeal_report::{Case, shell_word};

use crate::exit::{Conclusion, Exit};

/// The file with the page, of a campaign as of a run.
pub(crate) const PAGE: &str = "report.html";
/// The most lines of one finding's details in the terminal. The page has all.
const DETAIL_LINES: usize = 7;

pub(crate) struct Report {
    /// How much was tried, such as `3 of 8 runs`.
    pub(crate) tried: String,
    /// Its first line is the result in a sentence.
    pub(crate) summary: String,
    pub(crate) findings: Vec<Finding>,
    pub(crate) remarks: Vec<String>,
    /// What was not tested, in some or all cases.
    pub(crate) left_out: BTreeSet<String>,
    /// The exit code of a finished campaign without a new violation.
    pub(crate) exit_otherwise: Exit,
    /// For JUnit. Without any, the campaign is one test.
    pub(crate) tests: Vec<Case>,
}

/// A group of cases that have not passed.
pub(crate) struct Finding {
    pub(crate) section: Section,
    /// Each way in which its cases have failed. Without any, it does not count as a violation.
    pub(crate) signatures: Vec<Signature>,
}

/// What `--known` can name.
pub(crate) struct Signature {
    pub(crate) symptom: Symptom,
    pub(crate) impacts: BTreeSet<Impact>,
}

impl Signature {
    fn is_covered_by(&self, cause: &KnownCause) -> bool {
        cause.covers(&self.symptom, &self.impacts)
    }
}

fn flag(cause: &KnownCause) -> String {
    format!("--known {}", shell_word(&cause.to_string()))
}

impl Finding {
    pub(crate) fn is_new(&self, known: &BTreeSet<KnownCause>) -> bool {
        self.signatures.iter().any(|it| !known.iter().any(|cause| it.is_covered_by(cause)))
    }

    /// The narrowest arguments that make it known.
    fn flags(&self) -> String {
        let impacts = self.signatures.iter().map(|signature| signature.impacts.clone());
        let common = impacts.reduce(|common, impacts| &common & &impacts).unwrap_or_default();
        let narrowest =
            |it: &Signature| flag(&KnownCause::after(it.symptom.clone(), common.first().copied()));
        Vec::from_iter(BTreeSet::from_iter(self.signatures.iter().map(narrowest))).join(" ")
    }
}

impl Report {
    pub(crate) fn new(tried: String, summary: String, exit_otherwise: Exit) -> Self {
        Report {
            tried,
            summary,
            findings: Vec::new(),
            remarks: Vec::new(),
            left_out: BTreeSet::new(),
            exit_otherwise,
            tests: Vec::new(),
        }
    }

    /// A new violation wins over whatever else went wrong. A pass needs a finished campaign.
    pub(crate) fn exit(&self, known: &BTreeSet<KnownCause>, is_finished: bool) -> Exit {
        if self.findings.iter().any(|finding| finding.is_new(known)) {
            Exit::Violation
        } else if is_finished {
            self.exit_otherwise
        } else {
            Exit::Undecided
        }
    }

    /// A remark for each of these that covers nothing: it is mistyped, or its bug was not met.
    fn unused(&self, known: &BTreeSet<KnownCause>) -> Vec<String> {
        let signatures = || self.findings.iter().flat_map(|finding| &finding.signatures);
        let unused = known.iter().filter(|cause| !signatures().any(|it| it.is_covered_by(cause)));
        unused.map(|cause| format!("No violation matches {}.", flag(cause))).collect()
    }

    pub(crate) fn conclude(
        mut self,
        known: &BTreeSet<KnownCause>,
        is_finished: bool,
    ) -> (Conclusion, CampaignPage) {
        let exit = self.exit(known, is_finished);
        self.remarks.extend(self.unused(known));
        let violations = self.findings.iter().filter(|finding| !finding.signatures.is_empty()).count();
        let new = self.findings.iter().filter(|finding| finding.is_new(known)).count();
        let (headline, details) = self.summary.split_once('\n').unwrap_or((&self.summary, ""));
        let mut headline = mask(headline);
        if new < violations {
            headline += &format!(" ({} known, {new} new)", violations - new);
        }
        let left_out = Vec::from_iter(self.left_out.iter().map(|what| mask(what)));
        let omissions = left_out.iter().map(|what| format!("Left out: {what}."));
        let page = CampaignPage {
            verdict: exit.verdict(),
            tried: format!("Tried {}.", self.tried),
            headline: headline.clone(),
            details: mask(details),
            sections: self.findings.into_iter().map(|finding| section(finding, known)).collect(),
            remarks: omissions.chain(self.remarks.iter().map(|remark| mask(remark))).collect(),
        };
        (Conclusion { text: text(&page), headline, exit, left_out, tests: self.tests }, page)
    }
}

fn section(finding: Finding, known: &BTreeSet<KnownCause>) -> Section {
    let flags = finding.is_new(known).then(|| finding.flags());
    let Finding { mut section, signatures } = finding;
    match flags {
        Some(flags) => section.commands.push(format!("to pass with it: {flags}")),
        None if signatures.is_empty() => {}
        None => section.title += " (known)",
    }
    let Section { title, facts, detail, commands, .. } = &mut section;
    for text in [title, detail].into_iter().chain(facts).chain(commands) {
        *text = mask(text);
    }
    section
}

fn text(page: &CampaignPage) -> String {
    let mut lines = vec![page.tried.clone(), page.headline.clone()];
    lines.extend(page.details.lines().map(str::to_owned));
    for (number, Section { title, facts, detail, commands, .. }) in (1..).zip(&page.sections) {
        lines.push(format!("\n{number}. {title}"));
        let facts = facts.iter().map(String::as_str);
        let all = facts.chain(shortened(detail)).chain(commands.iter().map(String::as_str));
        lines.extend(all.map(|line| format!("   {line}")));
    }
    lines.extend((!page.remarks.is_empty()).then(String::new));
    lines.extend(page.remarks.iter().cloned());
    lines.join("\n") + "\n"
}

/// The first line says what has happened. A log and advice follow, of which the end matters most.
fn shortened(detail: &str) -> impl Iterator<Item = &str> {
    let omitted = detail.lines().count().saturating_sub(DETAIL_LINES);
    detail.lines().take(1).chain(detail.lines().skip(1 + omitted))
}

/// Where the page of the campaign in `dir` links to for a kept case: to its own page, if it has one.
pub(crate) fn link(dir: &Path, kept: impl AsRef<Path>) -> Option<String> {
    let kept = kept.as_ref();
    let target = [kept.join(PAGE), kept.to_owned()].into_iter().find(|path| dir.join(path).exists())?;
    Some(target.to_string_lossy().into_owned())
}

#[cfg(test)]
mod tests {
    use ordeal_os::secrets::{self, NamedValue};

    use super::*;

    fn report(symptoms: &[&str]) -> Report {
        let finding = |symptom: &&str| Finding {
            section: Section { title: (*symptom).to_owned(), ..Section::default() },
            signatures: vec![Signature {
                symptom: Symptom::from_stored(symptom),
                impacts: [Impact::UnsyncedLost].into(),
            }],
        };
        Report {
            findings: symptoms.iter().map(finding).collect(),
            ..Report::new(String::new(), String::new(), Exit::Valid)
        }
    }

    #[test]
    fn the_printed_flag_makes_exactly_that_failure_known() {
        for (symptom, flag, other) in [
            ("crash: fatal error: fault", "crash: fatal error: fault", "crash: out of range"),
            ("lost-element", "lost-element after unsynced-lost", "lost-element after link-cut"),
            ("exit code 1: …", "exit code 1 after unsynced-lost", "exit code 2"),
        ] {
            let (conclusion, _) = report(&[symptom]).conclude(&BTreeSet::new(), true);
            assert!(conclusion.text.ends_with(&format!("--known '{flag}'\n")), "{}", conclusion.text);
            let known = |text: &str| BTreeSet::from([text.parse().unwrap()]);
            assert_eq!(report(&[symptom]).exit(&known(flag), true), Exit::Valid);
            assert_eq!(report(&[symptom]).exit(&known(flag), false), Exit::Undecided);
            assert_eq!(report(&[symptom]).exit(&known(other), false), Exit::Violation);
            assert_eq!(report(&[symptom, "hang"]).exit(&known(flag), true), Exit::Violation);
        }
    }

    #[test]
    fn a_known_cause_that_matches_no_violation_is_named() {
        let known = ["lost-element", "lost-elemnt"].map(|text| text.parse().unwrap()).into();
        let (conclusion, page) = report(&["lost-element"]).conclude(&known, true);
        assert_eq!(page.remarks, ["No violation matches --known lost-elemnt."]);
        assert_eq!(conclusion.exit, Exit::Valid);
    }

    #[test]
    fn no_form_of_the_result_has_a_secret() {
        let secret = "report<password";
        secrets::add(
            [("PASSWORD".to_owned(), NamedValue { value: secret.to_owned(), is_secret: true })].into(),
        );
        let mut report = report(&[secret]);
        report.summary = format!("{secret}\n{secret}");
        report.remarks.push(secret.to_owned());
        report.left_out.insert(secret.to_owned());
        let (conclusion, page) = report.conclude(&BTreeSet::new(), true);
        for form in [conclusion.junit("ordeal"), page.html("search", ""), conclusion.text] {
            assert!(form.contains("****") && !form.contains("password"), "{form}");
        }
    }
}
