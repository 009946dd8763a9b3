//! AWDIT's human-readable format: one `w key value` or `r key value` per line; `-----` ends a transaction, `=====` a
//! session.

use ordeal_core::EventKind;
use serde_json::Value;

use crate::ReadError;
use crate::lines::{Lines, read_lines};
use crate::number;
use crate::sink::Sink;
use crate::source::Source;
use crate::untimed::Untimed;

/// A parsed line.
enum Row {
    Step { writes: bool, key: Value, value: Value },
    EndOfTxn,
    EndOfSession,
}

/// Reads a file.
pub(crate) fn read(source: &mut Source, sink: &mut Sink<'_>) -> Result<Lines, ReadError> {
    let mut out = Untimed::new(sink);
    let mut session = 0;
    let take = |row, _| {
        match row {
            Row::Step { writes, key, value } => out.step(writes, key, value),
            Row::EndOfTxn => out.end(session, None, EventKind::Ok),
            Row::EndOfSession => {
                out.end(session, None, EventKind::Ok);
                session += 1;
            }
        }
        Ok(())
    };
    let lines = read_lines(source, |line| parse(line).map(Some), take)?.whole()?;
    out.end(session, None, EventKind::Ok);
    Ok(lines)
}

fn parse(line: &str) -> Result<Row, String> {
    let mut words = line.split_ascii_whitespace();
    let row = [words.next(), words.next(), words.next(), words.next()];
    match row {
        [Some(f @ ("r" | "w")), Some(key), Some(value), None] => {
            let atom = |word: &str| match word.bytes().all(|b| b.is_ascii_digit()) {
                true => number::whole(word),
                false => Value::String(word.to_owned()),
            };
            Ok(Row::Step { writes: f == "w", key: atom(key), value: atom(value) })
        }
        [Some(rule), None, None, None] if rule.len() >= 3 && rule.bytes().all(|b| b == b'-') => {
            Ok(Row::EndOfTxn)
        }
        [Some(rule), None, None, None] if rule.len() >= 3 && rule.bytes().all(|b| b == b'=') => {
            Ok(Row::EndOfSession)
        }
        _ => Err("expected `r key value`, `w key value`, `-----` or `=====`".to_owned()),
    }
}
