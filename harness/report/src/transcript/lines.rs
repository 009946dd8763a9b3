//! The rows of a transcript as lines of text.

use ordeal_core::{History, Verdict};

use super::row::{Content, Row};
use crate::cited_lines::{self, Margins, arrow};
use crate::escape::{line, without_commands};
use crate::exchange::Exchange;
use crate::format::{self, seconds};
use crate::layout::{Style, columns, wrap};
use crate::pairs::cut;
use ordeal_core::text::thousands;

/// The least room for the text of a row, even on a narrow terminal.
const ROOM_MIN: usize = 30;
/// The most lines of a note or a line of a log.
const LINES_MAX: usize = 3;
/// The nodes of folded reads are only counted if their names take more columns than this.
const PLACES_COLUMNS_MAX: usize = 8;
/// What stands before a line of a log.
const LOG_BAR: &str = "│ ";

/// The widths of the columns. They only grow.
pub(super) struct Columns {
    index: usize,
    period: usize,
    place: usize,
    style: Style,
    /// Whether each write shows its values, as in the history of one key.
    shows_values: bool,
}

impl Columns {
    /// A run ends with an event of the harness, which so has the longest index and time.
    pub(super) fn of(harness: &History, style: Style, shows_values: bool) -> Columns {
        let (index, time_ns) = harness.events.last().map_or((0, 0), |last| (last.index, last.time));
        let names = format::names(harness);
        Columns {
            index: format!("#{index}").len(),
            period: columns(&format!("{0}–{0} s", seconds(time_ns))),
            place: names.0.values().map(|name| columns(name)).fold("n1".len(), usize::max),
            style,
            shows_values,
        }
    }

    pub(super) fn write(&mut self, row: &Row, out: &mut String) {
        let index = row.index.map_or_else(String::new, |index| format!("#{index}"));
        let period = period(row);
        let place = match &row.places[..] {
            [place] => line(place),
            _ => String::new(),
        };
        self.index = self.index.max(index.len());
        self.period = self.period.max(columns(&period));
        self.place = self.place.max(columns(&place));
        let sign = if row.is_cited { self.style.paint(Verdict::Invalid, "✗") } else { " ".to_owned() };
        let cells = format!(" {index:0$} {period:>1$}  {place:2$}  ", self.index, self.period, self.place);
        let indent = 1 + columns(&cells);
        let room = self.style.width.unwrap_or(usize::MAX).saturating_sub(indent).max(ROOM_MIN);
        let mut before = sign + &cells;
        for text in self.texts(row, room) {
            *out += &without_commands(format!("{before}{text}\n").into());
            before = " ".repeat(indent);
        }
    }

    fn texts(&self, row: &Row, room: usize) -> Vec<String> {
        match &row.content {
            Content::Operation { exchange, wrong, times: 1, .. }
                if row.is_cited || (self.shows_values && exchange.has_body()) =>
            {
                let margins = Margins { indent: 0, indent_min: 0, room };
                let (first, more) =
                    cited_lines::lines(exchange, &arrow(wrong.as_deref()), margins, self.style);
                [vec![first], more].concat()
            }
            Content::Operation { exchange, times, .. } => {
                vec![operation(exchange, &repetitions(*times, &row.places), room)]
            }
            Content::Background { text, .. } | Content::Note(text) => {
                wrapped(text, room).iter().map(|text| self.style.paint(Verdict::Unknown, text)).collect()
            }
            Content::Log(text) => {
                let lines = wrapped(without_timestamp(text), room - columns(LOG_BAR));
                lines.iter().map(|text| format!("{LOG_BAR}{text}")).collect()
            }
        }
    }
}

fn period(row: &Row) -> String {
    let from = seconds(row.from_ns);
    match row.to_ns {
        u64::MAX => format!("from {from} s"),
        to_ns if to_ns == row.from_ns => format!("{from} s"),
        to_ns => format!("{from}–{} s", seconds(to_ns)),
    }
}

/// What follows a folded read: `  × 18 on n1 n2`.
fn repetitions(times: u64, places: &[String]) -> String {
    let mut places = places.to_vec();
    places.sort_unstable();
    let names = line(&places.join(" "));
    match places.len() {
        _ if times == 1 => String::new(),
        0 | 1 => format!("  × {}", thousands(times)),
        _ if columns(&names) <= PLACES_COLUMNS_MAX => format!("  × {} on {names}", thousands(times)),
        count => format!("  × {} on {count} nodes", thousands(times)),
    }
}

fn operation(exchange: &Exchange, suffix: &str, room: usize) -> String {
    let room = room.saturating_sub(columns(suffix));
    cut(&line(&exchange.text(room)), room) + suffix
}

fn wrapped(text: &str, room: usize) -> Vec<String> {
    let mut lines = wrap(&line(text), room);
    if lines.len() > LINES_MAX {
        let rest = lines.split_off(LINES_MAX - 1).join(" ");
        lines.push(cut(&rest, room));
    }
    lines
}

/// A line without a leading time such as `2026-12-30T09:29:57.151Z`, because its row has the time of the run.
fn without_timestamp(text: &str) -> &str {
    let Some((first, rest)) = text.split_once(' ') else { return text };
    let is_timestamp = first.get(10..11) == Some("T")
        && first.contains(':')
        && first.chars().all(|c| c.is_ascii_digit() || "-:.+TZ".contains(c));
    if is_timestamp { rest.trim_start() } else { text }
}
