//! The verdict on a terminal.

use std::fmt::Write;

use ordeal_core::{Anomaly, Event, Finding, Judgement, NodeNames, Remark, Topology};

use crate::escape::{line, without_commands};
use crate::keys::shows;
use crate::layout::{Style, wrap};
use crate::request::Request;
use crate::rule_list::{RuleList, with_simplest_anomalies};
use crate::rule_text::{Length, rule_text};
use crate::{Judged, Totals, curl, driver, format, pairs, sentence, statements};

/// Anomalies and events shown of each finding; the rest is in `verdict.json`.
const ANOMALIES: usize = 3;
pub(crate) const EVENTS: usize = 12;
/// The most functions whose commonest error is shown.
const ERRORS: usize = 4;
/// The column where the name and summary of a finding begin.
const SUMMARY_INDENT: usize = 11;
/// The column where a cited event begins, and how much further its other lines do.
const EVENT_INDENT: usize = 8;
const HANGING_INDENT: usize = 2;
/// The longest headline, in characters.
const HEADLINE: usize = 600;
/// The same where it is the only place for a failure.
pub(crate) const SOLE_HEADLINE: usize = 4_000;

/// The whole verdict as text, ending with a newline.
pub fn text(judged: &Judged<'_>, style: Style) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write_all(&mut out, judged, style);
    // Wrapping may have moved a command to the start of a line.
    without_commands(out.into()).into_owned()
}

/// The verdict in one line, ending with a newline.
pub fn verdict_line(judgement: &Judgement) -> String {
    let why: String = sentence::lead(judgement).iter().map(|why| format!("  {}", line(why))).collect();
    format!("{}{why}\n", judgement.verdict.as_str().to_uppercase())
}

fn write_all(out: &mut String, judged: &Judged<'_>, style: Style) -> std::fmt::Result {
    write_verdict(out, judged, style)?;
    writeln!(out)?;
    write_overview(out, judged, style)?;
    let rules = with_simplest_anomalies(judged);
    let list = RuleList::with(judged, &rules).referring_to_headline(judged.judgement, "see below");
    writeln!(out, "{}", rule_text(&list, Length::WithoutExamples, style))?;
    let examples = Vec::from_iter(rules.into_iter().flat_map(|(_, anomalies)| anomalies.into_iter().take(1)));
    for finding in sentence::by_importance(judged.judgement) {
        write_finding(out, judged, finding, &examples, style)?;
    }
    if let Some(cut_off) = cut_off(judged) {
        writeln!(out, "  {}", line(&cut_off))?;
    }
    if let Some(dir) = judged.dir {
        let command = line(&driver::run_again(judged, dir));
        let dir = line(&dir.to_string_lossy());
        writeln!(out, "\n  files       {dir}/")?;
        writeln!(out, "  report      {dir}/report.html")?;
        if let Some(file) = driver::output(judged) {
            writeln!(out, "  output      {dir}/{file}")?;
        }
        let label = driver::run_again_label(judged.judgement);
        writeln!(out, "  {label:<11} {command}")?;
    }
    writeln!(out)?;
    write_lead(out, judged, style)?;
    // Repeated at the end, because the top may have scrolled away.
    write_verdict(out, judged, style)
}

/// The most important sentence comes last, next to the verdict. Without clients, a failure has no operations to show, so it
/// stands only here, in full.
fn write_lead(out: &mut String, judged: &Judged<'_>, style: Style) -> std::fmt::Result {
    let is_sole = driver::is_without_clients(judged);
    if let Some(meaning) = driver::verdict_meaning(judged.judgement).filter(|_| is_sole) {
        write_wrapped(out, "  ", meaning, style)?;
    }
    for why in sentence::lead(judged.judgement).into_iter().rev() {
        match (is_sole, style.width) {
            // In a log, it can be searched for.
            (true, None) => writeln!(out, "  {}", pairs::cut(&line(&why), SOLE_HEADLINE))?,
            (true, Some(_)) => write_wrapped(out, "  ", &pairs::cut(&line(&why), SOLE_HEADLINE), style)?,
            (false, _) => write_wrapped(out, "  ", &pairs::cut(&line(&why), HEADLINE), style)?,
        }
    }
    let mut more = sentence::after_headline(judged.judgement).into_iter().filter(|_| is_sole);
    more.try_for_each(|more| write_wrapped(out, "      ", &line(more), style))
}

/// The verdict and what was run, in one line.
pub(crate) fn write_verdict(out: &mut String, judged: &Judged<'_>, style: Style) -> std::fmt::Result {
    let (word, verdict) = driver::verdict_word(judged.judgement);
    write!(out, "{}", style.paint(verdict, &word))?;
    if let Some(plan) = judged.plan {
        let (run, seed) = (line(&driver::subject(judged)), format!("  (seed {})", plan.seed));
        let room = style.width.map_or(usize::MAX, |width| width.saturating_sub(word.len() + 2 + seed.len()));
        write!(out, "  {}{seed}", pairs::cut(&run, room))?;
    }
    for progress in judged.judgement.remarks(Remark::Progress) {
        write!(out, "  {}", line(&progress))?;
    }
    writeln!(out)
}

/// The operations, time, nodes and clients.
pub(crate) fn extent(judged: &Judged<'_>) -> String {
    let Totals { ok, fail, info, time_ns_max } = format::totals(judged);
    let [all, ok, fail, info] = [ok + fail + info, ok, fail, info].map(ordeal_core::text::thousands);
    let has_clients = !driver::is_without_clients(judged);
    let operations = has_clients.then(|| format!("{all} operations: {ok} ok, {fail} failed, {info} unknown"));
    let time =
        (judged.totals.is_none() || time_ns_max > 0).then(|| format!("{} s", format::seconds(time_ns_max)));
    let mut parts = vec![Vec::from_iter(operations.into_iter().chain(time)).join("; ")];
    if let Some(plan) = judged.plan {
        parts.push(format::nodes(plan, judged.history));
        parts.extend(has_clients.then(|| format::count(plan.concurrency as u64, "client")));
    }
    parts.join(", ")
}

/// Says that the history ends within a line, if it does.
pub(crate) fn cut_off(judged: &Judged<'_>) -> Option<String> {
    let cut = format::shorten(&judged.history.truncated.as_deref()?.into());
    Some(format!("the last line was cut off and is ignored: {cut}"))
}

/// The commonest errors of operations.
pub(crate) fn errors(judged: &Judged<'_>) -> Vec<String> {
    let phrase = |(f, error, times)| format!("`{f}` ended {} with: {error}", format::count(times, "time"));
    format::commonest_errors(judged).into_iter().take(ERRORS).map(phrase).collect()
}

fn write_overview(out: &mut String, judged: &Judged<'_>, style: Style) -> std::fmt::Result {
    for text in judged.judgement.remarks(Remark::Coverage).into_iter().chain([extent(judged)]) {
        writeln!(out, "  {}", line(&text))?;
    }
    if let Some(ids) = Topology::of(&judged.history.events).in_words() {
        writeln!(out, "  ids in files: {}", line(&ids))?;
    }
    if let Some(stages) = sentence::stages(judged.judgement) {
        writeln!(out, "  stages: {}", line(&stages))?;
    }
    let has_clients = !driver::is_without_clients(judged);
    let faults = format::faults(judged);
    if !faults.is_empty() {
        let each = faults.iter().map(|(name, (all, proved))| format!("{name} {all} ({proved} proved)"));
        let meaning = if has_clients { "" } else { "; proved means seen to take effect" };
        let all = each.collect::<Vec<_>>().join(", ") + &format::longest_fault(judged).unwrap_or_default();
        writeln!(out, "  faults: {}{meaning}", line(&all))?;
    }
    if let Some(versions) = format::versions(judged) {
        writeln!(out, "  versions: {}", line(&versions))?;
    }
    for lacking in judged.judgement.remarks(Remark::UntriedLongFault) {
        write_wrapped(out, "  ", &line(&format!("not tested: {lacking}")), style)?;
    }
    errors(judged).iter().try_for_each(|error| write_wrapped(out, "  ", &line(error), style))?;
    writeln!(out)
}

/// With its first anomalies, and those of the `examples` that are its own.
fn write_finding(
    out: &mut String,
    judged: &Judged<'_>,
    finding: &Finding,
    examples: &[&Anomaly],
    style: Style,
) -> std::fmt::Result {
    let verdict = style.paint(finding.verdict, &format!("{:<8}", finding.verdict.as_str()));
    let is_below =
        driver::is_without_clients(judged) && sentence::decisive(judged.judgement) == Some(finding);
    let checker = line(&finding.checker);
    let summary = match finding.anomalies.first() {
        _ if is_below && sentence::is_in_headline(finding, judged.judgement) => "see below".to_owned(),
        Some(anomaly) if is_below => line(&format!("{}; {}: see below", finding.summary, anomaly.name)),
        _ => line(&finding.summary),
    };
    for (nth, line) in style.lines(&format!("{checker:<26} {summary}"), SUMMARY_INDENT).iter().enumerate() {
        let before = if nth == 0 { format!("  {verdict} ") } else { " ".repeat(SUMMARY_INDENT) };
        writeln!(out, "{before}{line}")?;
    }
    let mut more = 0;
    for (nth, anomaly) in finding.anomalies.iter().enumerate().skip(is_below.into()) {
        if nth < ANOMALIES || examples.iter().any(|example| std::ptr::eq(*example, anomaly)) {
            write_anomaly(out, judged, anomaly, style)?;
        } else {
            more += 1;
        }
    }
    if more > 0 {
        let place = if judged.dir.is_some() { "in verdict.json" } else { "with --json" };
        writeln!(out, "      … and {more} more {place}")?;
    }
    Ok(())
}

fn write_anomaly(out: &mut String, judged: &Judged<'_>, anomaly: &Anomaly, style: Style) -> std::fmt::Result {
    let key = anomaly.key.as_ref().map(|k| format!(" (key {k})")).unwrap_or_default();
    writeln!(out, "\n      {}{}", line(&anomaly.name), line(&key))?;
    let names = format::names(judged.history);
    let alternatives = anomaly.alternatives.iter().map(|text| format!("\n{}", names.in_message(text)));
    let mut cause = statements::lines(anomaly.race.as_deref(), &[]);
    cause.extend(anomaly.fault_at_commit.iter().map(|fault| format!("{fault}.")));
    let message = anomaly.message.clone().and_lines(cause).to_string() + &alternatives.collect::<String>();
    for line in format::plain(&message).lines() {
        write_wrapped(out, "      ", line, style)?;
    }
    write_events(out, judged, anomaly, style)?;
    if let Some((index, mark)) = anomaly.blamed.zip(anomaly.mark.as_deref()) {
        write_wrapped(out, "      ", &line(&format!("#{index} ← {}", names.in_message(mark))), style)?;
    }
    let commands = &anomaly.commands;
    if !commands.is_empty() {
        writeln!(out, "      {}:", curl::TITLE)?;
    }
    for (_, command) in commands {
        writeln!(out, "{:EVENT_INDENT$}{}", "", line(command))?;
    }
    writeln!(out)
}

/// The events that an anomaly cites.
pub(crate) fn write_events(
    out: &mut String,
    judged: &Judged<'_>,
    anomaly: &Anomaly,
    style: Style,
) -> std::fmt::Result {
    for event in format::cited(judged, anomaly).take(EVENTS) {
        for (nth, part) in wrap(&line(&event), style.room(EVENT_INDENT + HANGING_INDENT)).iter().enumerate() {
            let indent = if nth == 0 { EVENT_INDENT } else { EVENT_INDENT + HANGING_INDENT };
            writeln!(out, "{:indent$}{part}", "")?;
        }
    }
    if anomaly.events.len() > EVENTS {
        writeln!(out, "        … and {} more events", anomaly.events.len() - EVENTS)?;
    }
    Ok(())
}

fn write_wrapped(out: &mut String, indent: &str, line: &str, style: Style) -> std::fmt::Result {
    wrap(line, style.room(indent.len())).iter().try_for_each(|line| writeln!(out, "{indent}{line}"))
}

/// An event as `ordeal show` prints it, with a newline. The line shows the `key` for which it was chosen.
pub fn history_line(
    event: &Event,
    names: &NodeNames,
    request: Option<&Request>,
    key: Option<&str>,
) -> String {
    let mut action = format::action(event, request.map(|request| request.wording(event, key)).as_ref(), key);
    if let Some(key) = key.filter(|key| !shows(&action, key)) {
        let _ = write!(action, "  (key {key})");
    }
    // Faults have the ids of nodes, and verdicts their names.
    let both = event.node.as_deref().and_then(|id| Some(format!("{id} ({})", names.0.get(id)?)));
    let named = both.map(|both| Event { node: Some(both.into()), ..event.clone() });
    line(&format::event_line(named.as_ref().unwrap_or(event), true, &action)) + "\n"
}

#[cfg(test)]
mod tests {
    use ordeal_core::{History, Judgement, Plan, Verdict};

    use super::*;
    use crate::testing::{invalid, named};

    #[test]
    fn a_violation_comes_last_and_output_of_nodes_is_escaped() {
        let bad = invalid("logs", "1 panic", named("panic", "n1 broke down: \u{1b}[31mred\u{7}"));
        let judgement = Judgement::of(vec![bad, Finding::new("stats", Verdict::Valid, "fine")]);
        let history = History::parse("").unwrap();
        let judged = Judged::of_file(&history, &judgement);
        let text = text(&judged, Style::default());
        assert!(!text.contains('\u{1b}') && !text.contains('\u{7}'), "{text}");
        assert!(text.ends_with("\n\n  Panic: n1 broke down: \\u{1b}[31mred\\u{7}\nINVALID\n"), "{text}");
    }

    #[test]
    fn every_verdict_is_the_last_line() {
        let history = History::parse("").unwrap();
        let plan = Plan { seed: 3, ..Plan::nothing("register", &"memory".repeat(20)) };
        for verdict in [Verdict::Valid, Verdict::Vacuous, Verdict::Unknown, Verdict::Invalid] {
            let judgement = Judgement::of(vec![Finding::new("stats", verdict, "word ".repeat(50))]);
            let judged = Judged { plan: Some(&plan), ..Judged::of_file(&history, &judgement) };
            let text = text(&judged, Style { colours: false, width: Some(80) });
            let last = text.lines().last().unwrap();
            let begins = format!("{}  register on memory", verdict.as_str().to_uppercase());
            assert!(last.starts_with(&begins) && last.ends_with("…  (seed 3)"), "{text}");
            assert_eq!(last.chars().count(), 80);
        }
    }

    #[test]
    fn the_most_severe_finding_comes_first_and_events_are_cited() {
        let line = r#"{"index":7,"time":1500000000,"process":3,"type":"ok","f":"read","value":[1,2],"key":"p1","node":"n2"}"#;
        let history = History::parse(&format!("{line}\n")).unwrap();
        let key = Some(ordeal_core::Key::Text("p1".to_owned()));
        let anomaly =
            Anomaly { key, events: vec![7], ..named("nonlinearizable", "the read cannot be placed") };
        let bad = invalid("linearizable(register)", "1 of 2 keys", anomaly);
        let judgement = Judgement::of(vec![Finding::new("stats", Verdict::Valid, "fine"), bad]);
        let judged = Judged::of_file(&history, &judgement);
        let text = text(&judged, Style::default());
        assert!(text.starts_with("INVALID"));
        assert!(text.find("nonlinearizable").unwrap() < text.find("stats").unwrap());
        assert!(text.contains("#7     1.500 s  client 3 on n2  ok     read p1 [1,2]"), "{text}");
    }
}
