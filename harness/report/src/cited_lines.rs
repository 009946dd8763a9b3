//! A cited operation on a terminal. It takes more lines rather than lose evidence.

use ordeal_core::Verdict;

use crate::escape::line;
use crate::exchange::Exchange;
use crate::layout::{Style, columns, wrap};

/// The place of an operation.
#[derive(Clone, Copy)]
pub(crate) struct Margins {
    /// The column where it begins.
    pub(crate) indent: usize,
    /// Where a further line begins if it does not fit below that.
    pub(crate) indent_min: usize,
    /// The columns after `indent`.
    pub(crate) room: usize,
}

/// What follows a result: nothing, unless it is wrong.
pub(crate) fn arrow(wrong: Option<&str>) -> String {
    match wrong {
        None => String::new(),
        Some("") => "← wrong".to_owned(),
        Some(wrong) => format!("← {wrong}"),
    }
}

/// The first line, and the others with their indentation. `mark` is empty unless the result is wrong.
pub(crate) fn lines(
    exchange: &Exchange,
    mark: &str,
    Margins { indent, indent_min, room }: Margins,
    style: Style,
) -> (String, Vec<String>) {
    let mark = line(mark);
    let paint = |text: &str| style.paint(Verdict::Invalid, text);
    let with_mark =
        |text: &str| if mark.is_empty() { text.to_owned() } else { format!("{text}  {}", paint(&mark)) };
    let mark_columns = if mark.is_empty() { 0 } else { columns(&mark) + 2 };
    let beside = line(&exchange.uncut(room.saturating_sub(mark_columns)));
    if columns(&beside) + mark_columns <= room {
        return (with_mark(&beside), Vec::new());
    }
    let wide = room + indent - indent_min;
    let indented = |text: &str, width: usize| {
        format!("{:1$}{text}", "", if width <= room { indent } else { indent_min })
    };
    // In a log, a text stays in one line, where it can be searched for.
    let wrapped = |text: &str| if style.width.is_some() { wrap(text, wide) } else { vec![text.to_owned()] };
    let mut first = line(&exchange.uncut(room));
    let mut more = Vec::new();
    if columns(&first) > room && style.width.is_some() {
        let (request, result) = exchange.halves(room);
        let mut parts = wrap(&line(&request), room);
        parts.push(line(&result));
        first = parts.remove(0);
        let rest = parts.join(" ");
        if columns(&rest) + mark_columns <= wide {
            return (first, vec![indented(&with_mark(&rest), columns(&rest) + mark_columns)]);
        }
        more.extend(wrapped(&rest).iter().map(|part| indented(part, columns(&rest))));
    }
    if !mark.is_empty() {
        more.extend(wrapped(&mark).iter().map(|part| indented(&paint(part), columns(&mark))));
    }
    (first, more)
}
