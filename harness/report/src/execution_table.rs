//! The executions of the user's tests as HTML, with their output.

use std::collections::BTreeSet;

use maud::{Markup, html};
use ordeal_core::Plan;

use crate::executions::{Execution, Outcome};
use crate::{Judged, format};

/// Of more rows than this, those that passed are hidden at first.
const ROWS_MAX: usize = 20;
/// The most times of failures in a row.
const FAILURES_MAX: usize = 5;

/// The anchor of a row.
pub(crate) fn anchor(nth: usize) -> String {
    format!("t{}", nth + 1)
}

pub(crate) fn section(judged: &Judged<'_>, executions: &[Execution]) -> Markup {
    let Some(first) = executions.first() else { return html! {} };
    let counts = [Outcome::Passed, Outcome::Failed, Outcome::Inconclusive].map(|outcome| {
        format!("{} {}", executions.iter().filter(|it| it.outcome == outcome).count(), outcome.words())
    });
    let mut quoted = BTreeSet::new();
    let lines = Vec::from_iter(judged.logs.iter().filter(|line| line.node == Plan::LOAD));
    html! {
        h2 { "Your tests" }
        @if executions.len() > 1 {
            p {
                (counts.join(", ")) "."
                @if executions.iter().any(|it| it.outcome == Outcome::Inconclusive) {
                    " What is not counted says nothing about the system."
                }
            }
        }
        @if executions.len() > ROWS_MAX {
            input id="brief" type="checkbox" checked;
            label for="brief" { " hide those that passed" }
        }
        div.wide {
            table.executions {
                tr { th { (first.track.trim_end_matches('s')) } th { "began" } th { "faults" } th { "result" } th {} }
                @for (nth, it) in executions.iter().enumerate() {
                    (row(judged, nth, it, it.output.is_none() && quoted.insert(&it.failure)))
                }
            }
        }
        @if judged.plan.is_some_and(Plan::is_suite) {
            p.note { code { "PUT /a/*" } " #2 is the second such request of a repetition." }
        }
        @for (nth, (name, output)) in executions.iter().filter_map(|it| Some((&it.name, it.output.as_ref()?))).enumerate() {
            details open[nth == 0] { summary { "The failure of " (name) } pre.output { (output.replace('\t', "    ")) } }
        }
        @if !lines.is_empty() {
            details {
                summary { "The command's output, with times" }
                pre.output {
                    @for line in lines {
                        (format!("{:>9} s  {}\n", format::seconds(line.time_ns), line.text.replace('\t', "    ")))
                    }
                }
            }
        }
    }
}

/// `is_new`: whether the page has its failure nowhere else.
fn row(judged: &Judged<'_>, nth: usize, it: &Execution, is_new: bool) -> Markup {
    let outcome = it.outcome.as_str();
    html! {
        tr id=(anchor(nth)) data-outcome=(outcome) {
            td { (it.name) }
            td { a href="#time" data-zoom=(anchor(nth)) title="show on the timeline" { (format::seconds(it.span.0)) " s" } }
            td { (format::with_code(&it.faults)) }
            td {
                span class=(outcome) title=[&it.failure] { (it.result()) }
                @if let Some(remark) = &it.remark { " (" (format::with_code(remark)) ")" }
                @if let Some(failure) = it.failure.as_ref().filter(|_| is_new) { br; code { (failure) } }
                @for (at_ns, faults) in it.failures.iter().take(FAILURES_MAX) {
                    br; "at " (format::seconds(*at_ns)) " s, " (faults)
                }
                @if it.failures.len() > FAILURES_MAX { br; "and more, on the timeline" }
            }
            td { @if let (Some(log), Some(_)) = (&it.log, judged.dir) { a href=(log) { "output" } } }
        }
    }
}
