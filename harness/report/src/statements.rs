//! The statements of a steered race, as lines of text and side by side.

use maud::{Markup, html};
use ordeal_core::{HeldRace, NO_STATEMENTS, Racer, Statement, StatementMark};

use crate::format::with_code;

/// The style of the two columns.
pub(crate) const STYLE: &str = "\
.race{width:100%;table-layout:fixed;margin:.4rem 0;background:var(--block)}\
.race th,.race td{padding:.2rem .6rem;border:0 solid var(--page);border-width:0 2px}\
.race td{font:13px/1.6 ui-monospace,monospace}\
.race mark{display:inline-block;background:none;color:var(--doubt);font-weight:600}\
.race mark.invalid{color:var(--bad)}";

/// The race as lines of text. `pairs`: all that have these statements.
pub(crate) fn lines(race: Option<&HeldRace>, pairs: &[[String; 2]]) -> Vec<String> {
    let Some(race) = race else { return Vec::new() };
    let line = |statement: &Statement| {
        let racer = if statement.by == Racer::First { "A" } else { "B" };
        format!("{racer}: {}  {}", statement.text, mark(statement)).trim_end().to_owned()
    };
    let mut lines = vec![headings(race).join(" ")];
    lines.extend(race.statements.iter().map(line));
    lines.extend(remark(race, pairs));
    lines
}

/// The race in two columns, in which time runs downwards.
pub(crate) fn table(race: &HeldRace, pairs: &[[String; 2]]) -> Markup {
    let cell = |statement: &Statement| {
        let is_outdated = statement.mark == Some(StatementMark::OutdatedRead);
        html! {
            (statement.text)
            @if statement.mark.is_some() { " " mark.invalid[is_outdated] { (mark(statement)) } }
        }
    };
    html! {
        table.race {
            tr { @for heading in headings(race) { th { (with_code(&heading)) } } }
            @for statement in &race.statements {
                tr { @for racer in [Racer::First, Racer::Second] { td { @if statement.by == racer { (cell(statement)) } } } }
            }
        }
        @if let Some(remark) = remark(race, pairs) { p { (with_code(&remark)) } }
    }
}

fn headings(HeldRace { first, second, held_ms, .. }: &HeldRace) -> [String; 2] {
    [
        format!("A is `{first}`, which was held for {held_ms} ms before a call to the store."),
        format!("B is `{second}`, which was sent meanwhile."),
    ]
}

fn mark(statement: &Statement) -> &'static str {
    match statement.mark {
        Some(StatementMark::OutdatedRead) => "← outdated when it is used",
        Some(StatementMark::Held) => "← held until here",
        None => "",
    }
}

fn remark(race: &HeldRace, pairs: &[[String; 2]]) -> Option<String> {
    if race.has_unread_calls {
        return Some(format!("{NO_STATEMENTS}."));
    }
    let names = Vec::from_iter(pairs.iter().map(|[first, second]| format!("`{first}` with `{second}`")));
    (names.len() > 1).then(|| format!("The same statements raced in {}.", names.join(", ")))
}
