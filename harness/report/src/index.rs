//! The list of all runs: a searchable table in one HTML file, which needs no server.

use std::fmt::Write;

use maud::{Markup, PreEscaped, html};
use ordeal_core::{Judgement, Plan, Verdict};
use serde::{Deserialize, Serialize};

use crate::index_link::INDEX_MARK;
use crate::page::document;
use crate::{format, sentence};

/// A run in the table.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Listed {
    /// The run's path relative to the page, with `/`.
    pub place: String,
    /// When it began, in UTC, like `20261218T164547Z`.
    pub began: String,
    /// The system under test.
    pub target: String,
    /// Its planted bug, if it had one.
    pub bug: Option<String>,
    /// The workload.
    pub workload: String,
    /// The seed of all random choices.
    pub seed: u64,
    /// `None` if the run was not checked.
    pub verdict: Option<Verdict>,
    /// The first violation, or why the run is undecided.
    pub found: String,
    /// Whether it has logs of nodes.
    pub has_logs: bool,
}

/// A run in the table, with its settings.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IndexRow {
    /// The run.
    pub run: Listed,
    /// What follows its target on a command line, each with a space before it: ` --bug w-1 -o r=1`.
    pub options: String,
    /// The kinds of fault of its plan.
    pub faults: Vec<String>,
}

impl IndexRow {
    /// The row of a run. `began` is as in [`Listed`]. It has no place yet.
    pub fn of(plan: &Plan, judgement: Option<&Judgement>, began: String, has_logs: bool) -> IndexRow {
        let run = Listed {
            place: String::new(),
            began,
            target: plan.target.clone(),
            bug: plan.bug.clone(),
            workload: plan.workload.clone(),
            seed: plan.seed,
            verdict: judgement.map(|judgement| judgement.verdict),
            found: judgement.and_then(sentence::headline).unwrap_or_default(),
            has_logs,
        };
        IndexRow { run, options: format::options(plan), faults: plan.all_fault_kinds() }
    }

    /// What was run: `patients on quorum-reads-writes --bug w-1; kill, pause`.
    pub fn subject(&self) -> String {
        format!("{} on {}{}; {}", self.run.workload, self.run.target, self.options, self.faults_in_words())
    }

    fn faults_in_words(&self) -> String {
        if self.faults.is_empty() { "no faults".to_owned() } else { self.faults.join(", ") }
    }
}

/// On a narrow screen, each run is a paragraph: what was found begins a new line.
const STYLE: &str = "\
td,th{border-bottom:1px solid #8884}select,input{font:inherit;max-width:100%;margin:0 .8rem .8rem 0}td:not(:nth-child(5)){overflow-wrap:normal}\
@media(max-width:640px){thead{display:none}tr:not([hidden]){display:block;padding:.5rem 0;border-bottom:1px solid #8884}\
td:nth-child(n){display:inline;border:0;overflow-wrap:anywhere}td:nth-child(5){display:block}}";

/// Filters the rows.
const SCRIPT: &str = "\
const rows=[...document.querySelectorAll('tbody tr')],asked=[...document.querySelectorAll('select,input')];\
for(const one of document.querySelectorAll('select')){\
const known=new Set(rows.map(row=>row.dataset[one.name]));\
for(const value of [...known].sort())one.add(new Option(value))}\
const show=()=>{for(const row of rows)row.hidden=!asked.every(one=>!one.value||(one.name?row.dataset[one.name]===one.value:\
row.textContent.toLowerCase().includes(one.value.toLowerCase())))};\
for(const one of asked)one.addEventListener('input',show);addEventListener('pageshow',show)";

/// The page of these runs, in the order given.
pub fn index_of(runs: &[IndexRow]) -> String {
    let body = html! {
        h1 { "Runs" }
        form onsubmit="return false" {
            @for name in ["verdict", "target", "workload"] {
                select name=(name) aria-label=(name) { option value="" { "any " (name) } }
            }
            input type="search" placeholder="search" aria-label="search";
        }
        div.wide {
            table {
                thead {
                    tr {
                        @for title in ["began (UTC)", "verdict", "target", "workload", "found", "faults", "files"] {
                            th { (title) }
                        }
                    }
                }
                tbody { @for run in runs { (row(run)) } }
            }
        }
        script { (PreEscaped(SCRIPT)) }
    };
    document(&html! { "Runs" }, &PreEscaped(INDEX_MARK.to_owned()), STYLE, &body)
}

fn row(IndexRow { run, options, faults }: &IndexRow) -> Markup {
    let verdict = run.verdict.map_or("not checked", Verdict::as_str);
    let (target, workload, place) = (&run.target, &run.workload, address(&run.place));
    html! {
        tr data-verdict=(verdict) data-target=(target) data-workload=(workload) {
            td { (time(&run.began)) }
            td {
                @if run.verdict.is_some() { a class=(verdict) href={ (place) "/report.html" } { (verdict) } }
                @else { (verdict) }
            }
            td { (target) (options) }
            td { (workload) ", seed " (run.seed) }
            td { (format::with_code(&run.found)) }
            td { (faults.join(", ")) }
            td {
                a href={ (place) "/history.jsonl" } { "history" }
                @if run.has_logs { " " a href={ (place) "/nodes/" } { "logs" } }
            }
        }
    }
}

/// Formats `20261218T164547Z` as `2026-12-18 16:45:47`.
fn time(stamp: &str) -> String {
    let part = |from: usize, to: usize| stamp.get(from..to).unwrap_or_default();
    let (date, clock) = ([part(0, 4), part(4, 6), part(6, 8)], [part(9, 11), part(11, 13), part(13, 15)]);
    format!("{} {}", date.join("-"), clock.join(":"))
}

/// A path, percent-encoded for a link.
pub(crate) fn address(path: &str) -> String {
    let mut out = String::new();
    for byte in path.bytes() {
        let _ = match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' | b'/' => {
                write!(out, "{}", byte as char)
            }
            other => write!(out, "%{other:02X}"),
        };
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_options_and_faults_of_its_plan() {
        let mut plan = Plan::nothing("register", "memory");
        plan.options.insert("r".to_owned(), "1".to_owned());
        plan.fault_kinds = vec!["kill".to_owned()];
        let row = IndexRow::of(&plan, None, String::new(), false);
        assert_eq!(row.subject(), "register on memory -o r=1; kill");
        let page = index_of(&[row]);
        assert!(page.contains("<td>memory -o r=1</td>") && page.contains("<td>kill</td>"), "{page}");
    }

    #[test]
    fn names_are_escaped_and_links_lead_to_the_run() {
        let run = Listed {
            place: "a b#?/20261218T164547Z-7".to_owned(),
            began: "20261218T164547Z".to_owned(),
            target: "<script>\"x\"".to_owned(),
            bug: None,
            workload: "register".to_owned(),
            seed: 7,
            verdict: Some(Verdict::Invalid),
            found: "<b>\u{1b}[31m".to_owned(),
            has_logs: false,
        };
        let page = index_of(&[IndexRow { run, options: String::new(), faults: Vec::new() }]);
        assert!(page.contains("href=\"a%20b%23%3F/20261218T164547Z-7/report.html\""), "{page}");
        assert!(page.contains("data-target=\"&lt;script&gt;&quot;x&quot;\""), "{page}");
        assert!(page.contains("<td>2026-12-18 16:45:47</td>"), "{page}");
        assert!(!page.contains("<b>") && !page.contains('\u{1b}'), "{page}");
    }
}
