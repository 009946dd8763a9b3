//! The outcome of any campaign: its exit code, its text and its page. `--known` applies here, and secrets are masked.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_core::rules::{RuleOutcome, RuleResult, UsualCause};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Impact, KnownCause, Symptom};
use ordeal_os::secrets::mask;
use ordeal_report::{CampaignPage, Case, Example, ListedRule, RuleList, RunRow, Section, count, shell_word};

use crate::exit::{Body, Conclusion, Exit};

/// The file with the page, of a campaign as of a run.
pub const PAGE: &str = "report.html";
const KNOWN: &str = " (known)";

pub struct Report {
    /// How much was tried, such as `3 of 8 runs`.
    pub tried: String,
    /// Its first line is the result in a sentence.
    pub summary: String,
    /// How the rules have fared; the findings break further ones. `None` if the result is no verdict on a system.
    pub rules: Option<Vec<RuleResult>>,
    pub findings: Vec<Finding>,
    pub runs: Vec<RunRow>,
    pub remarks: Vec<String>,
    /// What was not tested, in some or all cases.
    pub left_out: BTreeSet<String>,
    /// The exit code of a finished campaign without a new violation.
    pub exit_otherwise: Exit,
    /// For JUnit. Without any, the campaign is one test.
    pub tests: Vec<Case>,
}

/// A group of cases that have not passed.
#[derive(Default)]
pub struct Finding {
    pub section: Section,
    /// Each way in which its cases have failed. Without any, it does not count as a violation.
    pub signatures: Vec<Signature>,
    /// The rule that it breaks, perhaps with an example. Without one, the rule is found by the name of the anomaly.
    pub rule: Option<ListedRule>,
    /// How many cases show the violation.
    pub cases: u64,
}

/// What `--known` can name.
pub struct Signature {
    pub symptom: Symptom,
    pub impacts: BTreeSet<Impact>,
}

impl Signature {
    /// Whether one of these covers it, with or without its secrets.
    pub fn is_known(&self, known: &BTreeSet<KnownCause>) -> bool {
        known.iter().any(|cause| self.is_covered_by(cause))
    }

    fn is_covered_by(&self, cause: &KnownCause) -> bool {
        // The flag that a report prints has its secrets masked.
        let masked = Symptom {
            anomaly: mask(&self.symptom.anomaly),
            fatal_line: self.symptom.fatal_line.as_deref().map(mask),
        };
        cause.covers(&self.symptom, &self.impacts) || cause.covers(&masked, &self.impacts)
    }
}

fn flag(cause: &KnownCause) -> String {
    format!("--known {}", shell_word(&cause.to_string()))
}

impl Finding {
    pub fn is_new(&self, known: &BTreeSet<KnownCause>) -> bool {
        self.signatures.iter().any(|it| !it.is_known(known))
    }

    /// The narrowest arguments that make it known.
    fn flags(&self) -> String {
        let impacts = self.signatures.iter().map(|signature| signature.impacts.clone());
        let common = impacts.reduce(|common, impacts| &common & &impacts).unwrap_or_default();
        let narrowest =
            |it: &Signature| flag(&KnownCause::after(it.symptom.clone(), common.first().copied()));
        Vec::from_iter(BTreeSet::from_iter(self.signatures.iter().map(narrowest))).join(" ")
    }

    /// Says in its section whether it is known, or how to make it so, and masks the secrets.
    fn complete(&mut self, known: &BTreeSet<KnownCause>) {
        if self.is_new(known) {
            let flags = self.flags();
            self.section.commands.push(("to accept".to_owned(), flags));
        } else if !self.signatures.is_empty() {
            self.section.title += KNOWN;
        }
        let Section { title, facts, detail, commands, .. } = &mut self.section;
        let commands = commands.iter_mut().map(|(_, command)| command);
        for text in [title, detail].into_iter().chain(facts).chain(commands) {
            *text = mask(text);
        }
    }

    /// Its rule, with the finding as the only example; `None` if it is no violation.
    fn listed(&self, recorded: &[ListedRule]) -> Option<ListedRule> {
        let anomaly = &self.signatures.first()?.symptom.anomaly;
        let has_anomaly = |rule: &&ListedRule| matches!(&rule.result.outcome, RuleOutcome::Broken { anomalies, .. } if anomalies.contains(anomaly));
        let (rule, cause) = match self.rule.as_ref().or_else(|| recorded.iter().find(has_anomaly)) {
            Some(ListedRule {
                result: RuleResult { rule, outcome: RuleOutcome::Broken { cause, .. } },
                ..
            }) => (rule.clone(), cause.clone()),
            _ => (format!("There is no `{}`", mask(anomaly)), UsualCause::default()),
        };
        let mut example =
            self.rule.iter().flat_map(|rule| &rule.examples).next().cloned().unwrap_or_default();
        let section = &self.section;
        example.explanation.push(section.title.clone());
        example.explanation.extend(section.facts.iter().cloned());
        example.explanation.extend(section.short_detail().map(str::to_owned));
        example.commands.extend(section.commands.iter().cloned());
        // Its kept case has the others.
        example.more_requests = 0;
        let outcome = RuleOutcome::Broken { anomalies: vec![mask(anomaly)], count: self.cases, cause };
        Some(ListedRule { result: RuleResult { rule, outcome }, examples: vec![example] })
    }
}

impl Report {
    pub fn new(tried: String, summary: String, exit_otherwise: Exit) -> Self {
        Report {
            tried,
            summary,
            rules: None,
            findings: Vec::new(),
            runs: Vec::new(),
            remarks: Vec::new(),
            left_out: BTreeSet::new(),
            exit_otherwise,
            tests: Vec::new(),
        }
    }

    /// A new violation wins over whatever else went wrong. A pass needs a finished campaign.
    pub fn exit(&self, known: &BTreeSet<KnownCause>, is_finished: bool) -> Exit {
        if self.findings.iter().any(|finding| finding.is_new(known)) {
            Exit::Violation
        } else if is_finished {
            self.exit_otherwise
        } else {
            Exit::Undecided
        }
    }

    /// A remark unless it covers exactly one finding. It may be mistyped, or hide a new bug behind a known one.
    fn remark_on(&self, cause: &KnownCause) -> Option<String> {
        let is_covered = |finding: &&Finding| finding.signatures.iter().any(|it| it.is_covered_by(cause));
        let covered = Vec::from_iter(self.findings.iter().filter(is_covered));
        match covered.len() {
            0 => Some(format!("No violation matches {}.", flag(cause))),
            1 => None,
            findings => {
                let flags = BTreeSet::from_iter(covered.iter().map(|finding| finding.flags()));
                Some(format!(
                    "{} matches {findings} distinct violations, so it may hide a new one. Their own flags are: {}",
                    flag(cause),
                    Vec::from_iter(flags).join(" ")
                ))
            }
        }
    }

    pub fn conclude(self, known: &BTreeSet<KnownCause>, is_finished: bool) -> Conclusion {
        self.conclude_with(known, is_finished, |_| {})
    }

    /// `save` gets the page, and may note something in it.
    pub(crate) fn conclude_with(
        mut self,
        known: &BTreeSet<KnownCause>,
        is_finished: bool,
        save: impl FnOnce(&mut CampaignPage),
    ) -> Conclusion {
        let exit = self.exit(known, is_finished);
        let on_known = Vec::from_iter(known.iter().filter_map(|cause| self.remark_on(cause)));
        self.remarks.extend(on_known);
        let violations = self.findings.iter().filter(|finding| !finding.signatures.is_empty()).count();
        let new = self.findings.iter().filter(|finding| finding.is_new(known)).count();
        let (headline, details) = self.summary.split_once('\n').unwrap_or((&self.summary, ""));
        let mut headline = mask(headline);
        let mut tried = format!("Tried {}.", self.tried);
        if new < violations {
            headline += &format!(" ({} known, {new} new)", violations - new);
            tried += &format!(" Accepted {}.", count((violations - new) as u64, "known violation"));
        }
        for finding in &mut self.findings {
            finding.complete(known);
        }
        for run in &mut self.runs {
            run.found = mask(&run.found);
        }
        let rules = self.rules.map(|results| rule_list(results, &self.findings, known));
        let is_verdict = rules.is_some();
        let (listed, others): (Vec<_>, Vec<_>) =
            self.findings.into_iter().partition(|finding| is_verdict && !finding.signatures.is_empty());
        let mut page = CampaignPage {
            verdict: exit.verdict(),
            tried,
            headline: headline.clone(),
            details: mask(details),
            rules: rules.unwrap_or_default(),
            evidence: listed.into_iter().filter_map(|finding| evidence(finding.section)).collect(),
            sections: others.into_iter().map(|finding| finding.section).collect(),
            left_out: self.left_out.iter().map(|what| mask(what)).collect(),
            remarks: self.remarks.iter().map(|remark| mask(remark)).collect(),
            runs: self.runs,
            file: None,
        };
        save(&mut page);
        let left_out = page.left_out.clone();
        let body = if is_verdict { Body::Verdict(Box::new(page)) } else { Body::Text(page.plain_text()) };
        Conclusion { body, headline, exit, left_out, tests: self.tests }
    }
}

/// Each rule once: the broken ones with their findings, then those that held, then the others.
fn rule_list(results: Vec<RuleResult>, findings: &[Finding], known: &BTreeSet<KnownCause>) -> RuleList {
    let recorded =
        Vec::from_iter(results.into_iter().map(|result| ListedRule { result, examples: Vec::new() }));
    let mut rules = Vec::new();
    let mut with_new = BTreeSet::new();
    for finding in findings {
        let Some(rule) = finding.listed(&recorded) else { continue };
        if finding.is_new(known) {
            with_new.insert(rule.result.rule.clone());
        }
        add(&mut rules, rule, u64::saturating_add);
    }
    let has_violation = !rules.is_empty();
    // The same cases are counted there.
    for rule in recorded {
        add(&mut rules, rule, u64::max);
    }
    for rule in rules.iter_mut().filter(|rule| has_violation && rule.is_broken()) {
        let is_side_effect = rule.examples.is_empty();
        if is_side_effect {
            let explanation = vec!["The runs that broke it also broke a rule above.".to_owned()];
            rule.examples.push(Example { explanation, ..Example::default() });
        }
        let is_known =
            if is_side_effect { with_new.is_empty() } else { !with_new.contains(&rule.result.rule) };
        if is_known {
            rule.result.rule += KNOWN;
        }
    }
    sort_by_number(&mut rules, |rule| match rule.result.outcome {
        RuleOutcome::Broken { .. } => 0,
        RuleOutcome::Held { .. } => 1,
        RuleOutcome::NotTested { .. } => 2,
    });
    RuleList { standstills: Vec::new(), rules }
}

/// Adds a rule. If it is there already, only further violations change it; `total` combines their numbers.
fn add(rules: &mut Vec<ListedRule>, new: ListedRule, total: fn(u64, u64) -> u64) {
    let Some(known) = rules.iter_mut().find(|known| known.result.rule == new.result.rule) else {
        return rules.push(new);
    };
    if let RuleOutcome::Broken { anomalies, count, .. } = &mut known.result.outcome
        && let RuleOutcome::Broken { anomalies: mut more, count: added, .. } = new.result.outcome
    {
        *count = total(*count, added);
        more.retain(|name| !anomalies.contains(name));
        anomalies.extend(more);
        known.examples.extend(new.examples);
    }
}

/// What the list of rules lacks of a section; `None` if nothing.
fn evidence(section: Section) -> Option<Section> {
    let is_whole = section.short_detail().count() == section.detail.lines().count();
    let Section { title, detail, link, drawings, .. } = section;
    let detail = if is_whole { String::new() } else { detail };
    let has_more = link.is_some() || !drawings.is_empty() || !is_whole;
    if has_more { Some(Section { title, detail, link, drawings, ..Section::default() }) } else { None }
}

/// Where the page of the campaign in `dir` links to for a kept case: to its own page, if it has one.
pub fn link(dir: &Path, kept: impl AsRef<Path>) -> Option<String> {
    let kept = kept.as_ref();
    let target = [kept.join(PAGE), kept.to_owned()].into_iter().find(|path| dir.join(path).exists())?;
    Some(target.to_string_lossy().into_owned())
}

#[cfg(test)]
mod tests;
