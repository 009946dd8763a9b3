//! The report of a run as one self-contained HTML file: the rules, a drawing of the first broken one, the timeline,
//! the history, and all findings. It loads nothing, and opens without a server.

use std::path::Path;

use maud::{DOCTYPE, Markup, PreEscaped, html};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{EventKind, Finding, History, Process, Timeline, Verdict, names};

use crate::picture::Scene;
use crate::{
    Judged, Operations, axis, broken_rules, driver, execution_table, executions, format, outages, plain_json,
    remarks, rule_html, sentence, statements, text,
};

/// The style that all pages share.
const BASE: &str = "\
:root{color-scheme:light dark;--text:#222;--page:#fff;--block:#f6f8fa;--good:#1a7f37;--doubt:#9a6700;--bad:#cf222e;--open:#8250df}\
@media(prefers-color-scheme:dark){:root{--text:#d8dee4;--page:#0d1117;--block:#161b22;--good:#3fb950;--doubt:#d29922;--bad:#ff7b72;--open:#bc8cff}}\
body{font:15px/1.5 system-ui,sans-serif;margin:2rem auto;max-width:1240px;padding:0 1rem;color:var(--text);background:var(--page)}\
h1{font-size:1.6rem}h2{font-size:1.15rem;margin-top:2rem}.lead{font-size:1.15rem}.note{font-size:.85rem;opacity:.7;margin-top:0}\
.valid{color:var(--good)}.vacuous,.unknown{color:var(--doubt)}.invalid{color:var(--bad)}a{color:inherit}\
table{border-collapse:collapse}td,th{text-align:left;padding:.2rem .8rem .2rem 0;vertical-align:top}\
p,td{overflow-wrap:anywhere}pre{background:var(--block);padding:.8rem;overflow-x:auto;font-size:13px}\
.wide{overflow-x:auto}";

const STYLE: &str = "\
svg{width:100%;min-width:800px;height:auto;font:11px system-ui,sans-serif}\
svg text{fill:currentColor;paint-order:stroke;stroke:var(--page);stroke-width:3px;stroke-linejoin:round}.lane,.time{opacity:.8}\
svg.cycle{min-width:0;max-width:640px;font-size:13px}.cycle .edge{fill:none;stroke:currentColor}.cycle .head{fill:currentColor}.back{fill:var(--page)}\
svg.narrow{display:none;min-width:0;max-width:480px}@media(max-width:840px){svg.narrow{display:block}svg.broad{display:none}h1{font-size:1.2rem}body{margin-top:.5rem}}\
#first h2{margin:1rem 0 .3rem}#first p{margin:.4rem 0}#rows tbody tr{cursor:pointer}#rows tr[aria-selected=true]{outline:2px solid var(--open)}\
#logs pre{white-space:pre-wrap;overflow-wrap:anywhere;max-height:20rem}\
svg.sequence{font-size:13px}.sequence path{stroke:currentColor;fill:none;stroke-width:1.5}.sequence .line{opacity:.2}\
:is(.answer,.unmade) .shaft{stroke-dasharray:4 3}.sequence .unmade{opacity:.55}\
.ok{stroke:var(--good)}.fail{stroke:var(--doubt)}.info{stroke:var(--open)}.impossible{stroke:var(--bad);stroke-width:2.5}\
.box{fill:var(--block)}.box.impossible{fill:var(--bad);fill-opacity:.2}tr.impossible{color:var(--bad)}\
.fault{fill:var(--bad);fill-opacity:.05}.faultbar{fill:var(--bad);fill-opacity:.6}svg .faultname{fill:var(--bad)}\
.axis{position:relative}.axis canvas{display:block;width:100%;touch-action:pan-y}.axis canvas:focus-visible{outline:2px solid var(--open)}\
.findings td:not(:last-child){overflow-wrap:normal}@media(min-width:640px){.findings td:not(:last-child){white-space:nowrap}}\
.effect td{white-space:nowrap}.effect td:first-child{white-space:normal;overflow-wrap:normal;min-width:9rem}\
table.order{min-width:42rem}.order td:nth-child(2){white-space:nowrap}\
.passed{color:var(--good)}.failed{color:var(--bad)}.inconclusive{color:var(--doubt)}h1{overflow-wrap:anywhere}\
pre.reasons{white-space:pre-wrap;overflow-wrap:anywhere}pre.output{max-height:32rem}\
.executions{width:100%;min-width:40rem}.executions td{border-top:1px solid var(--block)}.executions td:is(:nth-child(2),:last-child){white-space:nowrap}\
tr:target{background:var(--block)}#brief:checked~div [data-outcome=passed]:not(:target){display:none}\
.tools{display:flex;flex-wrap:wrap;gap:.4rem;align-items:baseline}.tools button{font:inherit;min-width:2rem}\
.legend{margin:0 .6rem}.legend .ok{color:var(--good)}.legend .fail{color:var(--doubt)}.legend .info{color:var(--open)}.legend .impossible{color:var(--bad)}\
#filters{gap:.4rem 1rem;margin-bottom:.4rem}#filters :is(input,select){font:inherit;max-width:14rem}.open{color:var(--open)}\
.rows{max-height:70vh}#rows{width:100%;min-width:64rem;font-size:13px}#rows th{position:sticky;top:0;background:var(--page)}\
#rows td{border-top:1px solid var(--block);white-space:nowrap}#rows td:nth-child(6){white-space:normal;overflow-wrap:normal}\
#rows td:is(:nth-child(8),:last-child){white-space:normal;font:12px/1.6 ui-monospace,monospace;width:30%}\
.cited{background:#8882}.blamed{background:#f443}\
#pick{position:absolute;bottom:0;background:var(--open);opacity:.25;pointer-events:none}\
#tip{position:absolute;top:0;max-width:30rem;padding:.3rem .5rem;white-space:pre-wrap;overflow-wrap:anywhere;font-size:12px;background:var(--page);border:1px solid;pointer-events:none}";

/// The report as HTML, with these operations on the timeline.
pub fn page(judged: &Judged<'_>, operations: &Operations) -> String {
    let (word, verdict) = driver::verdict_word(judged.judgement);
    let what = driver::subject(judged);
    let timeline = Timeline::of(&judged.history.events);
    let executions = executions::of(judged, &timeline);
    let has_clients = !driver::is_without_clients(judged);
    let is_violated = judged.judgement.verdict == Verdict::Invalid;
    let headline = if is_violated { None } else { sentence::headline(judged.judgement) };
    let title = html! { (word.to_lowercase()) ": " (what) };
    let body = html! {
        @if let Some(dir) = judged.dir { (crate::index_link::link(dir)) }
        h1 { span class=(verdict.as_str()) { (word) } " " (what) }
        @for coverage in judged.judgement.remarks(ordeal_core::Remark::Coverage) { p.lead { (coverage) "." } }
        p.note {
            (text::extent(judged)) "."
            @if let Some(faults) = format::faults_in_words(judged) { " Faults: " (faults) "." }
        }
        @if let Some(meaning) = driver::verdict_meaning(judged.judgement) { p.note { (meaning) } }
        @if let Some(headline) = headline { p.lead { (format::with_code(&headline)) } }
        (broken_rules::section(judged, operations, &Scene::of(judged)))
        @for remark in remarks::all(judged) { p { (format::with_code(&remark)) } }
        @if let Some(outage) = outages::unexcused(judged) { p.unknown { "Outage: " (outage) "." } }
        @for finding in &judged.judgement.findings { (table(finding)) }
        (facts(judged))
        (axis::axis(judged, &timeline, operations, &executions))
        (execution_table::section(judged, &executions))
        h2 { "Findings" }
        table.findings {
            @for finding in sentence::by_importance(judged.judgement) {
                tr {
                    td class=(finding.verdict.as_str()) { (finding.verdict.as_str()) }
                    td { (finding.checker) }
                    @if !has_clients && sentence::is_in_headline(finding, judged.judgement) { td { "see the top of this page" } }
                    @else { td { (format::with_code(&finding.summary)) } }
                }
            }
        }
        (outages::table(judged, &timeline.faults))
        (events(judged.history))
        (measurements(&judged.judgement.findings))
    };
    document(&title, &html! {}, STYLE, &body)
}

/// A whole page; `more` stands in its head. Control characters are escaped.
pub(crate) fn document(title: &Markup, more: &Markup, style: &str, body: &Markup) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                (more)
                title { (title) }
                style { (PreEscaped(BASE)) @for part in [rule_html::STYLE, statements::STYLE, style] { (PreEscaped(part)) } }
            }
            body { (body) }
        }
    };
    // The page contains JSON.
    plain_json(&page.into_string()).into_owned()
}

/// The table of a finding, if it has one.
fn table(finding: &Finding) -> Markup {
    html! {
        @if let Some((headings, rows)) = finding.table.split_first() {
            div.wide.rows {
                table {
                    tr { @for cell in headings { th { (format::unquoted(cell)) } } }
                    @for row in rows { tr { @for cell in row { td { (format::with_code(&format::unquoted(cell))) } } } }
                }
            }
        }
    }
}

/// Settings and files of the run.
fn facts(judged: &Judged<'_>) -> Markup {
    html! {
        @for warning in judged.history.events.iter().filter(|it| it.process == Process::nemesis() && it.f == "warning") {
            p.unknown { "Warning: " (format::with_code(&format::unquoted(&warning.value))) }
        }
        p {
            @if let Some(plan) = judged.plan { "Seed " (plan.seed) ", ordeal " (crate::release::RELEASE) ". " }
            @if let Some(began) = judged.dir.and_then(format::began) { "Began " (began) " UTC. " }
            @if let Some(versions) = format::versions(judged) { "Versions: " (versions) ". " }
            @if let Some(dir) = judged.dir { (files(judged, dir)) }
        }
    }
}

/// Links to the run's files, and the command to repeat it.
fn files(judged: &Judged<'_>, dir: &Path) -> Markup {
    let files = [("history.jsonl", "raw history"), ("plan.json", "plan"), ("verdict.json", "verdict")];
    let files = files.into_iter().chain([("nodes/", "logs of the nodes"), ("ordeal.log", "log of ordeal")]);
    let files = files.filter(|(file, _)| dir.join(file).exists());
    let files = driver::output(judged).map(|file| (file, "output of your tests")).into_iter().chain(files);
    let repeated = if driver::repeats_only_faults(judged.judgement) { "only its faults" } else { "this run" };
    html! {
        "Files: "
        @for (nth, (file, name)) in files.enumerate() {
            @if nth > 0 { ", " }
            a href=(file) { (name) }
        }
        ". " (service_logs(judged, dir))
        br;
        "Repeat " (repeated) ": " code id="repeat" { (driver::run_again(judged, dir)) }
    }
}

/// Links to what each service has printed, because its folder has the node's id.
fn service_logs(judged: &Judged<'_>, dir: &Path) -> Markup {
    let mut nodes = Vec::from_iter(format::names(judged.history).0);
    sort_by_key(&mut nodes, |(id, _)| names::index(id));
    let logs = nodes.iter().flat_map(|(id, name)| {
        [("stdout", ""), ("stderr", " (stderr)")]
            .map(|(log, note)| (format!("nodes/{id}/{log}.log"), format!("{name}{note}")))
    });
    let logs = logs
        .filter(|(file, _)| dir.join(file).symlink_metadata().is_ok_and(|it| it.is_file() && it.len() > 0));
    html! {
        @for (nth, (file, name)) in logs.enumerate() {
            @if nth == 0 { "Logs of " } @else { ", " }
            a href=(file) { (name) }
        }
    }
}

/// The events of the harness, one per line.
fn events(history: &History) -> Markup {
    let harness = |event: &&ordeal_core::Event| {
        matches!(event.process, Process::Named(_)) && event.kind == EventKind::Info
    };
    html! {
        details {
            summary { "All of Ordeal's own events: faults, phases, exits" }
            pre {
                @for event in history.events.iter().filter(harness) {
                    (format!("{:>9} s  {:<14} {}\n", format::seconds(event.time), event.f, event.value))
                }
            }
        }
    }
}

fn measurements(findings: &[Finding]) -> Markup {
    let stored = findings.iter().map(|finding| (&finding.checker, finding.stored_measurements()));
    html! {
        h2 { "Measurements" }
        @for (checker, measurements) in stored.filter(|(_, measurements)| !measurements.is_empty()) {
            details {
                summary { (checker) }
                pre { (serde_json::to_string_pretty(&measurements).unwrap_or_default()) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Anomaly, Judgement};

    use super::*;
    use crate::testing::{invalid, named};

    #[test]
    fn output_of_systems_is_escaped_in_html() {
        let line = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"write","value":"</script><script>\u001b","key":"a&b","node":"n1"}"#;
        let history = History::parse(&format!("{line}\n")).unwrap();
        let anomaly = Anomaly { events: vec![0], ..named("<i>", "<script>\u{1b}") };
        let judgement = Judgement::of(vec![invalid("x", "`<b>` and `", anomaly)]);
        let judged = Judged::of_file(&history, &judgement);
        let page = page(&judged, &Operations::of(&history));
        assert!(page.contains("<td><code>&lt;b&gt;</code> and `</td>"), "{page}");
        // The page has three scripts: the data, the operations, and what draws them.
        assert_eq!((page.matches("<script").count(), page.matches("</script").count()), (3, 3));
        assert!(!page.contains("<b>") && !page.contains("<i>") && !page.contains('\u{1b}'));
        assert!(
            page.contains("&lt;script&gt;") && page.contains(r"\u003c/script>\u003cscript>\\u001b"),
            "{page}"
        );
    }
}
