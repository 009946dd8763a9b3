//! The verdict as Markdown, for the summary page of a CI job.

use std::fmt::Write;

use ordeal_core::Verdict;
use ordeal_core::rules::RuleOutcome;

use crate::campaign::CampaignPage;
use crate::rule_list::{ListedRule, RuleList, by_reason};
use crate::rule_text::{REQUEST_COLUMNS, circumstances, label, mark, period_in};
use crate::{Judged, driver, format, pairs, remarks, sentence, statements, text};

/// The most rules and remarks shown, the most lines of the examples of a rule, and the most characters of each text.
/// GitHub rejects a summary of more than 1 MiB.
const ENTRIES: usize = 60;
const EXAMPLE_LINES: usize = 12;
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
    for text in
        judged.judgement.remarks(ordeal_core::Remark::Coverage).into_iter().chain([text::extent(judged)])
    {
        writeln!(out, "{}.\n", prose(&text))?;
    }
    if let Some(faults) = format::faults_in_words(judged) {
        writeln!(out, "Faults: {}.\n", prose(&faults))?;
    }
    if judged.judgement.verdict != Verdict::Invalid
        && let Some(why) = sentence::headline(judged.judgement)
    {
        writeln!(out, "{}\n", code(&why))?;
    }
    out.push_str(&rule_markdown(&RuleList::of(judged).referring_to_headline(judged.judgement, "see above")));
    for remark in remarks::all(judged).iter().take(ENTRIES) {
        writeln!(out, "\n{}", prose(remark))?;
    }
    if let Some(dir) = judged.dir {
        writeln!(out, "\nRun again: {}", code(&driver::run_again(judged, dir)))?;
    }
    Ok(())
}

/// The result of a campaign, below a heading with its command.
pub fn campaign_markdown(command: &str, page: &CampaignPage) -> String {
    let mut blocks = vec![format!("## {}: {}", page.verdict.as_str().to_uppercase(), code(command))];
    blocks.extend([&page.tried, &page.headline].map(|text| prose(text)));
    blocks.extend(page.details.lines().map(prose));
    blocks.push(rule_markdown(&page.rules).trim_end().to_owned());
    let undecided = page.sections.iter().map(|section| format!("Undecided: {}", section.title));
    let left_out = page.not_tested().into_iter().map(|what| format!("Not tested: {what}."));
    let remarks = undecided.chain(left_out).chain(page.remarks.iter().cloned());
    blocks.extend(remarks.take(ENTRIES).map(|remark| prose(&remark)));
    blocks.retain(|block| !block.is_empty());
    blocks.join("\n\n") + "\n"
}

/// The list of rules.
fn rule_markdown(list: &RuleList) -> String {
    let mut lines =
        Vec::from_iter(list.standstills.iter().map(|it| format!("- ! {}", prose(&format::capitalised(it)))));
    for rule in list.rules.iter().take(ENTRIES) {
        let sentence = prose(&rule.result.rule);
        lines.push(match &rule.result.outcome {
            RuleOutcome::Held { evidence } => format!("- ✓ {sentence}: {}", prose(evidence)),
            RuleOutcome::Broken { .. } => format!("- ✗ **{sentence}**: {}", code(&label(rule))),
            RuleOutcome::NotTested { .. } => continue,
        });
        lines.extend(examples(rule).iter().map(|line| format!("  - {line}")));
    }
    for (reason, sentences) in by_reason(list.rules.iter().take(ENTRIES)) {
        if let [sentence] = sentences[..] {
            lines.push(format!("- ? {}. Not tested: {}", prose(sentence), prose(reason)));
        } else {
            lines.push(format!("- Not tested: {}", prose(reason)));
            lines.extend(sentences.iter().map(|sentence| format!("  - ? {}", prose(sentence))));
        }
    }
    if list.rules.len() > ENTRIES {
        lines.push(format!("- and {} more", list.rules.len() - ENTRIES));
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

fn examples(rule: &ListedRule) -> Vec<String> {
    let mut lines = Vec::new();
    let mut limit = EXAMPLE_LINES;
    for (nth, example) in rule.examples.iter().enumerate() {
        let period = period_in(example);
        for request in &example.requests {
            let exchange = request.exchange.uncut(REQUEST_COLUMNS);
            lines.push(code(
                format!("{} {} {exchange} {}", period(request), request.place, mark(request)).trim_end(),
            ));
        }
        lines.extend(example.explanation.iter().map(|line| code(line)));
        let race = statements::lines(example.race.as_deref(), &example.pairs);
        // A part of a race would explain nothing.
        if lines.len() <= EXAMPLE_LINES {
            limit += race.len();
        }
        lines.extend(race.iter().map(|line| code(line)));
        lines.push(prose(&circumstances(example, &rule.cause(nth))));
        lines.extend(
            example.commands.iter().map(|(purpose, command)| format!("{purpose}: {}", code(command))),
        );
    }
    lines.retain(|line| !line.is_empty());
    lines.truncate(limit);
    lines
}

/// Plain words as they are, and any other text as code.
fn prose(text: &str) -> String {
    let is_plain = |word: &str| {
        word.trim_end_matches(['.', ':']).chars().all(|c| c.is_alphanumeric() || ",;'-()%".contains(c))
    };
    if text.len() <= CHARS && text.split(' ').all(is_plain) { text.to_owned() } else { code(text) }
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
        let valid = |nth| Finding::new(format!("check {nth}"), Verdict::Valid, "`".repeat(2_000));
        let mut findings = Vec::from_iter((0..1_000).map(valid));
        findings.push(Finding::new("last", Verdict::Invalid, "x".repeat(1_200_000)));
        let (history, judgement) = (History::parse("").unwrap(), Judgement::of(findings));
        let judged = Judged::of_file(&history, &judgement);
        let page = markdown(&judged);
        assert!(
            page.len() < 1 << 19
                && page.contains("✗ **`` The check `last` passes ``**")
                && page.contains("and 941 more")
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
        assert!(page.contains("  - ` \"</failure>\" \\u{1b}[31m `\n"), "{page}");
        for text in ["@somebody", "<b>", "www.example.org", "[a](b)", "#12", "*a*", "a\nb"] {
            assert!(prose(text).starts_with("` "), "{text}");
        }
        let xml = crate::junit(&judged);
        assert!(xml.contains("tests=\"2\" failures=\"1\" errors=\"1\""), "{xml}");
        assert!(xml.contains("message=\"Panic: &quot;&lt;/failure&gt;&quot; \\u{1b}[31m\""), "{xml}");
        assert!(xml.contains("panic: &quot;&lt;/failure&gt;&quot;") && !xml.contains('\u{1b}'), "{xml}");
    }
}
