//! The history of a report as a table, with the filters that also apply to the timeline. `table.js` fills it.

use maud::{Markup, html};

use crate::escape::shell_word;
use crate::{Judged, Operations, format};

const COLUMNS: [&str; 10] =
    ["event", "began", "took", "client", "node", "key", "operation", "request", "outcome", "response"];

/// Empty if no operations are listed.
pub(crate) fn section(judged: &Judged<'_>, operations: &Operations) -> Markup {
    let listed = operations.rows.len() as u64;
    if listed == 0 {
        return html! {};
    }
    html! {
        h2 id="history" { "History" }
        form.tools id="filters" {
            label { "key " input name="key" type="search" list="keys" size="12" autocomplete="off"; }
            datalist id="keys" {}
            label { "client " input name="client" type="search" inputmode="numeric" size="6" autocomplete="off"; }
            @for name in ["node", "outcome", "violation"] {
                label { (name) " " select name=(name) { option value="" { "any" } } }
            }
            button type="button" id="clear" { "clear" }
        }
        p.note {
            "The filters also apply to the timeline, and the table has the period that the timeline shows. "
            @if listed < operations.count() {
                span id="partial" {
                    "The table and the filter by key have " (ordeal_core::text::thousands(listed)) " of "
                    (format::count(operations.count(), "operation"))
                    ": those around the violations and the start and end of each fault, or else the first ones. For the rest: " code { (command(judged)) }
                }
            }
        }
        p.tools {
            button id="earlier" { "earlier" }
            button id="later" { "later" }
            span id="listed" role="status" {}
        }
        div.wide.rows {
            table id="rows" { thead { tr { @for title in COLUMNS { th { (title) } } } } tbody {} }
        }
        pre.reasons id="selected" role="status" hidden {}
        @if let Some(dir) = judged.dir {
            div id="logs" data-command={ "ordeal show " (shell_word(&dir.to_string_lossy())) " --logs" } {
                p role="status" { "Select an operation, here or on the timeline, to see the nodes' log lines of its time." }
                pre hidden {}
                p.note {}
            }
        }
    }
}

/// The command that prints the whole history.
fn command(judged: &Judged<'_>) -> String {
    let path = judged.dir.or(judged.file).map(|path| shell_word(&path.to_string_lossy()));
    match judged.plan {
        Some(_) => format!("ordeal show {} --history", path.as_deref().unwrap_or("RUN")),
        None => format!("ordeal export {} --format csv", path.as_deref().unwrap_or("FILE")),
    }
}
