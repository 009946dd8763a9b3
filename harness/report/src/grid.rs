//! Tables without borders, and the wrapping of finished text. Only a terminal gets line breaks: in a pipe, a row or a
//! message stays in one line, where it can be searched for.

use std::ops::Range;

use comfy_table::{CellAlignment, Table, presets};

use crate::escape::{line, plain, without_commands};
use crate::layout::{Style, columns, wrap};

/// What separates two columns. It is also the indentation of a table, and of the rest of a wrapped line.
const GAP: &str = "  ";
/// The narrowest column in which text is wrapped.
const TEXT_COLUMNS_MIN: usize = 34;

/// Rows of short cells, each followed by a text that may be wrapped. All of them are escaped.
#[derive(Debug, Default)]
pub struct Grid {
    cells: Vec<Vec<String>>,
    texts: Vec<String>,
    numbers: Range<usize>,
}

impl Grid {
    /// One in which these columns are aligned to the right.
    pub fn with_numbers(numbers: Range<usize>) -> Self {
        Grid { numbers, ..Grid::default() }
    }

    /// Adds a row.
    pub fn row(&mut self, cells: &[&str], text: &str) {
        self.cells.push(cells.iter().map(|cell| line(cell)).collect());
        self.texts.push(plain(text).into_owned());
    }

    /// The lines of the table. The texts go below their cells if the terminal has too little room beside them.
    pub fn text(&self, style: Style) -> String {
        let heads = self.heads();
        let column = heads.first().map_or(0, |head| columns(head));
        let widest = self.texts.iter().map(|text| columns(text)).max().unwrap_or(0);
        let has_room = fits(column + widest.min(TEXT_COLUMNS_MIN), style);
        let mut lines = Vec::new();
        for (head, text) in heads.iter().zip(&self.texts) {
            let beside = hanging(head, text, column, style);
            if has_room && beside.iter().all(|line| fits(columns(line), style)) {
                lines.extend(beside);
            } else {
                let below = format!("{}{GAP}", indentation(head));
                lines.push(head.trim_end().to_owned());
                if !text.is_empty() {
                    lines.extend(hanging(&below, text, below.len(), style));
                }
            }
        }
        wrapped(&lines.into_iter().map(|line| line + "\n").collect::<String>(), style)
    }

    /// The cells of each row, up to where its text begins.
    fn heads(&self) -> Vec<String> {
        let mut table = Table::new();
        table.load_style(presets::NOTHING).add_rows(&self.cells);
        for (index, column) in table.column_iter_mut().enumerate() {
            column.set_padding((GAP.len() as u16, 0));
            if self.numbers.contains(&index) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        table.lines().map(|cells| cells + GAP).collect()
    }
}

/// Breaks the lines of an escaped text that are too wide for the terminal.
pub fn wrapped(text: &str, style: Style) -> String {
    let lines = Vec::from_iter(text.split('\n').flat_map(|line| wrapped_line(line, style)));
    // A break may have moved `::` to the start of a line.
    without_commands(lines.join("\n").into()).into_owned()
}

/// The last column of a row wraps in its place, or goes below the others. The rest of any other line is indented.
fn wrapped_line(line: &str, style: Style) -> Vec<String> {
    if fits(columns(line), style) {
        return vec![line.to_owned()];
    }
    let has_room_after = |head: &str| fits(columns(head) + TEXT_COLUMNS_MIN, style);
    let margin = indentation(line);
    let below = if has_room_after(margin) { format!("{margin}{GAP}") } else { GAP.to_owned() };
    let row = line.trim_end().rfind(GAP).filter(|&at| at > margin.len());
    match row.map(|at| line.split_at(at + GAP.len())) {
        Some((head, text)) if has_room_after(head) => hanging(head, text, columns(head), style),
        Some((head, text)) if fits(columns(head.trim_end()), style) => {
            [vec![head.trim_end().to_owned()], hanging(&below, text, below.len(), style)].concat()
        }
        _ => hanging(&below[GAP.len()..], &line[margin.len()..], below.len(), style),
    }
}

/// A text that begins after `head`, and continues at this column.
fn hanging(head: &str, text: &str, column: usize, style: Style) -> Vec<String> {
    let margin = " ".repeat(column);
    let starts = std::iter::once(head).chain(std::iter::repeat(margin.as_str()));
    let parts = text.split('\n').flat_map(|line| match style.width {
        Some(_) => broken(line, style.room(column)),
        None => vec![line.to_owned()],
    });
    starts.zip(parts).map(|(start, part)| format!("{start}{part}").trim_end().to_owned()).collect()
}

/// Like [`wrap`], but a command without backticks stays whole too: all of the line, or what follows a colon.
fn broken(line: &str, room: usize) -> Vec<String> {
    if columns(line) <= room || line.starts_with("ordeal ") {
        return vec![line.to_owned()];
    }
    match line.split_once(": ordeal ") {
        Some((label, arguments)) => {
            [wrap(&format!("{label}:"), room), vec![format!("ordeal {arguments}")]].concat()
        }
        None => wrap(line, room),
    }
}

fn fits(columns: usize, style: Style) -> bool {
    style.width.is_none() || columns <= style.room(0)
}

fn indentation(line: &str) -> &str {
    &line[..line.len() - line.trim_start_matches(' ').len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: &str = "a claim has one decision, which never changes, whatever the nodes do";

    fn terminal(width: usize) -> Style {
        Style { colours: false, width: Some(width) }
    }

    fn lines(text: &str) -> Vec<&str> {
        text.lines().collect()
    }

    fn grid() -> Grid {
        let mut grid = Grid::with_numbers(1..2);
        grid.row(&["claims", "7"], LONG);
        grid.row(&["iot\u{1b}", "120"], "");
        grid
    }

    #[test]
    fn a_row_is_one_line_in_a_pipe() {
        assert_eq!(grid().text(Style::default()), format!("  claims       7  {LONG}\n  iot\\u{{1b}}  120\n"));
        assert_eq!(Grid::default().text(Style::default()), "");
    }

    #[test]
    fn a_text_wraps_beside_its_cells_or_goes_below_them() {
        assert_eq!(
            lines(&grid().text(terminal(60)))[..2],
            [
                "  claims       7  a claim has one decision, which never",
                "                  changes, whatever the nodes do"
            ]
        );
        assert_eq!(
            lines(&grid().text(terminal(45)))[..3],
            [
                "  claims       7",
                "    a claim has one decision, which never",
                "    changes, whatever the nodes do"
            ]
        );
    }

    #[test]
    fn the_rest_of_a_line_hangs() {
        let text = format!("ordeal: {LONG}\n\n    3 s  {LONG}\n");
        assert_eq!(wrapped(&text, Style::default()), text);
        assert_eq!(
            lines(&wrapped(&text, terminal(50))),
            [
                "ordeal: a claim has one decision, which never",
                "  changes, whatever the nodes do",
                "",
                "    3 s  a claim has one decision, which never",
                "         changes, whatever the nodes do"
            ]
        );
    }

    #[test]
    fn a_last_column_without_room_goes_below_the_others() {
        let row = "successful operations   27.2   27.9  needs at least two runs of each";
        assert_eq!(
            lines(&wrapped(row, terminal(50))),
            ["successful operations   27.2   27.9", "  needs at least two runs of each"]
        );
    }

    #[test]
    fn commands_stay_whole() {
        let command = "ordeal run --plan results/shrink/2026-01-01/plan.json --nodes 3";
        assert_eq!(wrapped(&format!("  {command}"), terminal(40)), format!("  {command}"));
        assert_eq!(
            wrapped(&format!("Run again: {command}"), terminal(40)),
            format!("Run again:\n  {command}")
        );
        assert_eq!(
            wrapped("no tool gets images: `apt-get install skopeo`", terminal(40)),
            "no tool gets images:\n  `apt-get install skopeo`"
        );
    }

    #[test]
    fn a_break_makes_no_command_for_a_ci_system() {
        let text = format!("{} ::error::x", "a".repeat(36));
        assert!(wrapped(&text, terminal(40)).ends_with("\n  \\::error::x"));
    }
}
