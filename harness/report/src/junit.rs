//! Verdicts as JUnit XML for CI systems: one test case per finding and per pair of requests, or per subject of an audit. What a run has left
//! out is a skipped one, and so is each rule that was not tested.

use std::fmt::{self, Write};

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Anomaly, Finding, NamePlace, Verdict};

use crate::early_end::is_interruption;
use crate::rule_list::{ListedRule, RuleList};
use crate::{Judged, format, pairs, sentence};

/// The most events shown per anomaly.
const EVENTS: usize = 20;
/// The most characters of each text.
const CHARS: usize = 64_000;

/// A test of a suite.
#[derive(Clone, Debug)]
pub struct Case {
    /// What was tested.
    pub name: String,
    /// The result; a verdict other than valid and invalid is an error.
    pub verdict: Verdict,
    /// What was found, in a line.
    pub summary: String,
    /// The details of what is not valid.
    pub details: String,
}

/// A test that is skipped.
struct Skipped {
    name: String,
    message: String,
    details: String,
}

/// The verdict as JUnit XML.
pub fn junit(judged: &Judged<'_>) -> String {
    let suite = format::subject(judged);
    let case = |finding: &Finding| Case {
        name: finding.checker.clone(),
        verdict: finding.verdict,
        summary: match finding.anomalies.first() {
            Some(anomaly) => sentence::of(anomaly),
            None => finding.summary.clone(),
        },
        details: anomalies(judged, &finding.anomalies),
    };
    let mut findings = Vec::from_iter(&judged.judgement.findings);
    sort_by_key(&mut findings, |finding| !is_interruption(finding));
    let mut cases: Vec<Case> = findings.iter().copied().map(case).collect();
    let mut undecided = Vec::new();
    for (finding, pair) in
        findings.iter().flat_map(|&finding| finding.pairs.iter().map(move |it| (finding, it)))
    {
        let name = format!("{}: {}", finding.checker, pair.name);
        let own =
            Vec::from_iter(finding.anomalies.iter().filter(|it| it.known_as.as_ref() == Some(&pair.name)));
        let is_judged =
            matches!(finding.verdict, Verdict::Valid | Verdict::Invalid) && finding.incomplete.is_none();
        if let Some(first) = own.first() {
            let summary = sentence::of(first);
            cases.push(Case { name, verdict: Verdict::Invalid, summary, details: anomalies(judged, own) });
        } else if pair.has_held && is_judged {
            cases.push(Case {
                name,
                verdict: Verdict::Valid,
                summary: String::new(),
                details: String::new(),
            });
        } else {
            let message = if pair.has_held { finding.summary.clone() } else { pair.summary.clone() };
            undecided.push(Skipped { name, message, details: String::new() });
        }
    }
    let not_counted = sentence::not_counted(judged.judgement)
        .into_iter()
        .map(|it| format!("a failure that does not count: {it}"));
    let left_out = Vec::from_iter(sentence::left_out(judged.judgement).into_iter().chain(not_counted));
    undecided.extend(skipped(&left_out, &RuleList::of(judged).rules));
    suite_text(&suite, Some(format::totals(judged).time_ns_max), &cases, &undecided)
}

/// Tests as JUnit XML, with the time that they took together.
pub fn junit_suite(name: &str, time_ns: Option<u64>, cases: &[Case]) -> String {
    junit_with_skipped(name, time_ns, cases, &[], &[])
}

/// The same, with a skipped test for each thing that was left out, and for each of these rules that was not tested.
pub fn junit_with_skipped(
    name: &str,
    time_ns: Option<u64>,
    cases: &[Case],
    left_out: &[String],
    rules: &[ListedRule],
) -> String {
    suite_text(name, time_ns, cases, &skipped(left_out, rules))
}

fn suite_text(name: &str, time_ns: Option<u64>, cases: &[Case], skipped: &[Skipped]) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write_suite(&mut out, name, time_ns, cases, skipped);
    out
}

/// A rule that was left out on purpose has no test of its own, but stands in the details of that one.
fn skipped(left_out: &[String], rules: &[ListedRule]) -> Vec<Skipped> {
    let of_phrase = |phrase: &String| {
        let name = format!("left out: {phrase}");
        let its_rules = rules.iter().filter(|rule| rule.result.reason() == Some(phrase));
        let details = Vec::from_iter(its_rules.map(|rule| format!("not tested: {}", rule.result.rule)));
        Skipped { message: name.clone(), name, details: details.join("\n") }
    };
    let of_rule = |rule: &ListedRule| {
        let message = rule.result.reason().filter(|reason| !left_out.contains(reason))?.clone();
        Some(Skipped { name: format!("not tested: {}", rule.result.rule), message, details: String::new() })
    };
    left_out.iter().map(of_phrase).chain(rules.iter().filter_map(of_rule)).collect()
}

fn write_suite(
    out: &mut String,
    name: &str,
    time_ns: Option<u64>,
    cases: &[Case],
    skipped: &[Skipped],
) -> fmt::Result {
    let suite = xml(name);
    let count = |wanted: &[Verdict]| cases.iter().filter(|case| wanted.contains(&case.verdict)).count();
    let (failures, errors) = (count(&[Verdict::Invalid]), count(&[Verdict::Unknown, Verdict::Vacuous]));
    let time = time_ns.map_or_else(String::new, |ns| format!(" time=\"{}\"", format::seconds(ns)));
    writeln!(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>")?;
    let counts =
        format!("tests=\"{}\" failures=\"{failures}\" errors=\"{errors}\"", cases.len() + skipped.len());
    let skips = if skipped.is_empty() { String::new() } else { format!(" skipped=\"{}\"", skipped.len()) };
    writeln!(out, "<testsuite name=\"{suite}\" {counts}{skips}{time}>")?;
    for case in cases {
        write!(out, "<testcase classname=\"{suite}\" name=\"{}\"", xml(&case.name))?;
        let element = match case.verdict {
            Verdict::Valid => {
                writeln!(out, "/>")?;
                continue;
            }
            Verdict::Invalid => "failure",
            Verdict::Unknown | Verdict::Vacuous => "error",
        };
        let (kind, summary) = (case.verdict.as_str(), xml(&case.summary));
        write!(out, "><{element} type=\"{kind}\" message=\"{summary}\">{}", xml(&case.details))?;
        writeln!(out, "</{element}></testcase>")?;
    }
    for Skipped { name, message, details } in skipped {
        write!(out, "<testcase classname=\"{suite}\" name=\"{}\">", xml(name))?;
        writeln!(out, "<skipped message=\"{}\">{}</skipped></testcase>", xml(message), xml(details))?;
    }
    writeln!(out, "</testsuite>\n</testsuites>")
}

fn anomalies<'a>(judged: &Judged<'_>, anomalies: impl IntoIterator<Item = &'a Anomaly>) -> String {
    let mut out = String::new();
    for anomaly in anomalies {
        if anomaly.message.name_place != NamePlace::Title {
            out.extend([&anomaly.name, ": "]);
        }
        let race = crate::statements::lines(anomaly.race.as_deref(), &[]);
        out.extend([&*anomaly.message.clone().and_lines(race).and_lines(&anomaly.fault_at_commit), "\n"]);
        format::cited(judged, anomaly).take(EVENTS).for_each(|event| _ = writeln!(out, "  {event}"));
    }
    out
}

/// Escapes text for an element or an attribute, and replaces characters that XML cannot represent.
fn xml(text: &str) -> String {
    let text = pairs::cut(&format::plain(text), CHARS).replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}");
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use ordeal_core::{History, Judgement, Remark};

    use super::*;
    use crate::testing::{invalid, named, untested};

    #[test]
    fn the_name_of_an_anomaly_is_not_repeated() {
        let mut cycle = named("G-single", "G-single: T1 missed what T2 wrote");
        cycle.message.name_place = NamePlace::Title;
        let bad = invalid("elle", "1 cycle", cycle);
        let (history, judgement) = (History::parse("").unwrap(), Judgement::of(vec![bad]));
        let xml = junit(&Judged::of_file(&history, &judgement));
        assert!(xml.contains(">G-single: T1 missed what T2 wrote\n</failure>"), "{xml}");
    }

    #[test]
    fn a_rule_that_was_not_tested_is_one_skipped_test() {
        let valid = |name| Finding::new(name, Verdict::Valid, "fine");
        let atomic = ("A transfer is <atomic>", "no \"kill\" & no \u{1b}[31mcrash");
        let retried = ("A retry is executed once", "retries (no keys)");
        let judgement = Judgement::of(vec![
            untested(valid("effects"), &[atomic, retried]),
            untested(valid("bank"), &[atomic])
                .with_remarks(Remark::LeftOut, ["retries (no keys)", "partition (one node)"]),
            valid("held"),
        ]);
        let xml = junit(&Judged::of_file(&History::default(), &judgement));
        assert!(xml.contains(r#" tests="6" failures="0" errors="0" skipped="3" "#), "{xml}");
        let cases = Vec::from_iter(
            xml.lines().filter_map(|line| line.strip_prefix("<testcase ")?.split_once(" name=")),
        );
        assert_eq!(
            Vec::from_iter(cases.into_iter().map(|(_, rest)| rest)),
            [
                r#""effects"/>"#,
                r#""bank"/>"#,
                r#""held"/>"#,
                r#""left out: retries (no keys)"><skipped message="left out: retries (no keys)">not tested: A retry is executed once</skipped></testcase>"#,
                r#""left out: partition (one node)"><skipped message="left out: partition (one node)"></skipped></testcase>"#,
                r#""not tested: A transfer is &lt;atomic&gt;"><skipped message="no &quot;kill&quot; &amp; no \u{1b}[31mcrash"></skipped></testcase>"#,
            ]
        );
    }
}
