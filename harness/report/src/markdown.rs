//! The verdict as Markdown, for the summary page of a CI job.

use std::fmt::Write;

use ordeal_core::Verdict;
use ordeal_core::sorting::sort_by_key;

use crate::{Judged, driver, format, pairs, sentence};

/// The most events shown of the first violation.
const EVENTS: usize = 12;
/// The most findings shown, and the most characters of each text. GitHub rejects a summary of more than 1 MiB.
const FINDINGS: usize = 60;
const CHARS: usize = 1_000;

/// The verdict as Markdown.
pub fn markdown(judged: &Judged<'_>) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write_page(&mut out, judged);
    out
}

fn write_page(out: &mut String, judged: &Judged<'_>) -> std::fmt::Result {
    let (verdict, _) = driver::verdict_word(judged.judgement);
    let seed = judged.plan.map_or_else(String::new, |plan| format!(" (seed {})", plan.seed));
    let what = driver::subject(judged) + &seed;
    writeln!(out, "## {verdict}: {}\n", code(&what))?;
    for why in sentence::lead(judged.judgement).into_iter().take(FINDINGS) {
        writeln!(out, "{}\n", code(&why))?;
    }
    writeln!(out, "| verdict | checker | finding |\n|---|---|---|")?;
    let mut findings: Vec<_> = judged.judgement.findings.iter().collect();
    if findings.len() > FINDINGS {
        sort_by_key(&mut findings, |finding| {
            (finding.verdict != Verdict::Invalid, finding.verdict == Verdict::Valid)
        });
    }
    for finding in findings.iter().take(FINDINGS) {
        let [checker, summary] = [&finding.checker, &finding.summary].map(|text| cell(text));
        writeln!(out, "| {} | {checker} | {summary} |", finding.verdict.as_str())?;
    }
    if findings.len() > FINDINGS {
        writeln!(out, "| | | and {} more |", findings.len() - FINDINGS)?;
    }
    let cited = judged.judgement.findings.iter().flat_map(|finding| &finding.anomalies).next();
    let cited = cited.filter(|_| !driver::is_without_clients(judged));
    let events =
        Vec::from_iter(cited.into_iter().flat_map(|anomaly| format::cited(judged, anomaly)).take(EVENTS));
    if !events.is_empty() {
        writeln!(out)?;
        events.iter().try_for_each(|event| writeln!(out, "- {}", code(event)))?;
    }
    if let Some(dir) = judged.dir {
        writeln!(out, "\nRun again: {}", code(&driver::run_again(judged, dir)))?;
    }
    Ok(())
}

/// Code in a table cell, where `|` must be escaped.
fn cell(text: &str) -> String {
    code(text).replace('|', "\\|")
}

/// Text as code, so that nothing in it becomes markup, a link or a mention.
fn code(text: &str) -> String {
    let text = pairs::cut(&format::plain(text), CHARS).replace('\n', " ");
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest + 1);
    format!("{fence} {text} {fence}")
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Finding, History, Judgement};

    use super::*;
    use crate::testing::{invalid, named};

    #[test]
    fn long_and_many_findings_fit_into_a_step_summary() {
        let mut findings = vec![Finding::new("check", Verdict::Valid, "`".repeat(2_000)); 1_000];
        findings.push(Finding::new("last", Verdict::Invalid, "x".repeat(1_200_000)));
        let (history, judgement) = (History::parse("").unwrap(), Judgement::of(findings));
        let judged = Judged::of_file(&history, &judgement);
        let page = markdown(&judged);
        assert!(
            page.len() < 1 << 19 && page.contains("| invalid | ` last ` |") && page.contains("and 941 more")
        );
        assert!(crate::junit(&judged).len() < 1 << 19);
    }

    #[test]
    fn output_of_systems_is_escaped_in_markdown_and_xml() {
        let panic = named("panic", "\"</failure>\" \u{1b}[31m");
        let bad = invalid("logs", "<script> `x` | @somebody \u{1b}[31m", panic);
        let judgement = Judgement::of(vec![bad, Finding::new("stats", Verdict::Unknown, "late")]);
        let history = History::parse("").unwrap();
        let judged = Judged::of_file(&history, &judgement);
        let page = markdown(&judged);
        assert!(page.contains("| `` <script> `x` \\| @somebody \\u{1b}[31m `` |"), "{page}");
        let xml = crate::junit(&judged);
        assert!(xml.contains("tests=\"2\" failures=\"1\" errors=\"1\""), "{xml}");
        assert!(xml.contains("message=\"Panic: &quot;&lt;/failure&gt;&quot; \\u{1b}[31m\""), "{xml}");
        assert!(xml.contains("panic: &quot;&lt;/failure&gt;&quot;") && !xml.contains('\u{1b}'), "{xml}");
    }
}
