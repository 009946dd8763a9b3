//! Verdicts as JUnit XML for CI systems: one test case per finding, or per subject of an audit. What a run has left
//! out is a skipped one.

use std::fmt::{self, Write};

use ordeal_core::{Finding, Verdict};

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
        details: anomalies(judged, finding),
    };
    let cases: Vec<Case> = judged.judgement.findings.iter().map(case).collect();
    let not_counted = sentence::not_counted(judged.judgement)
        .into_iter()
        .map(|it| format!("a failure that does not count: {it}"));
    junit_with_left_out(
        &suite,
        Some(format::totals(judged).time_ns_max),
        &cases,
        &Vec::from_iter(sentence::left_out(judged.judgement).into_iter().chain(not_counted)),
    )
}

/// Tests as JUnit XML, with the time that they took together.
pub fn junit_suite(name: &str, time_ns: Option<u64>, cases: &[Case]) -> String {
    junit_with_left_out(name, time_ns, cases, &[])
}

/// The same, with a skipped test for each thing that was left out.
pub fn junit_with_left_out(name: &str, time_ns: Option<u64>, cases: &[Case], left_out: &[String]) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write_suite(&mut out, name, time_ns, cases, left_out);
    out
}

fn write_suite(
    out: &mut String,
    name: &str,
    time_ns: Option<u64>,
    cases: &[Case],
    left_out: &[String],
) -> fmt::Result {
    let suite = xml(name);
    let count = |wanted: &[Verdict]| cases.iter().filter(|case| wanted.contains(&case.verdict)).count();
    let (failures, errors) = (count(&[Verdict::Invalid]), count(&[Verdict::Unknown, Verdict::Vacuous]));
    let time = time_ns.map_or_else(String::new, |ns| format!(" time=\"{}\"", format::seconds(ns)));
    writeln!(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>")?;
    let counts =
        format!("tests=\"{}\" failures=\"{failures}\" errors=\"{errors}\"", cases.len() + left_out.len());
    let skipped =
        if left_out.is_empty() { String::new() } else { format!(" skipped=\"{}\"", left_out.len()) };
    writeln!(out, "<testsuite name=\"{suite}\" {counts}{skipped}{time}>")?;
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
    for what in left_out.iter().map(|phrase| xml(&format!("left out: {phrase}"))) {
        writeln!(
            out,
            "<testcase classname=\"{suite}\" name=\"{what}\"><skipped message=\"{what}\"/></testcase>"
        )?;
    }
    writeln!(out, "</testsuite>\n</testsuites>")
}

fn anomalies(judged: &Judged<'_>, finding: &Finding) -> String {
    let mut out = String::new();
    for anomaly in &finding.anomalies {
        // Some messages begin with the name themselves.
        let name = match anomaly.message.starts_with(&anomaly.name) {
            true => String::new(),
            false => format!("{}: ", anomaly.name),
        };
        let _ = writeln!(out, "{name}{}", anomaly.message);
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
    use ordeal_core::{History, Judgement};

    use super::*;
    use crate::testing::{invalid, named};

    #[test]
    fn the_name_of_an_anomaly_is_not_repeated() {
        let bad = invalid("elle", "1 cycle", named("G-single", "G-single: T1 missed what T2 wrote"));
        let (history, judgement) = (History::parse("").unwrap(), Judgement::of(vec![bad]));
        let xml = junit(&Judged::of_file(&history, &judgement));
        assert!(xml.contains(">G-single: T1 missed what T2 wrote\n</failure>"), "{xml}");
    }
}
