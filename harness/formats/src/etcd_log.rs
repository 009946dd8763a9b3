//! The logs of Jepsen's first etcd test, which Porcupine also checks: `INFO jepsen.util - 3 :invoke :cas [1 2]`, then
//! `:ok`, `:fail`, or `:info … :timed-out`. Newer versions of Jepsen add the time and the thread: `INFO [2024-09-27
//! 16:08:16,000] jepsen worker 3 - jepsen.util 3 :invoke …`.

use ordeal_core::{Event, EventKind, Process};
use serde_json::Value;

use crate::ReadError;
use crate::fields::{function, read_kind};
use crate::lines::{Lines, excerpt, read_lines};
use crate::number;
use crate::pairs::Pairs;
use crate::sink::Sink;
use crate::source::Source;

/// Reads a file.
pub(crate) fn read(source: &mut Source, sink: &mut Sink<'_>) -> Result<Lines, ReadError> {
    let mut pairs = Pairs::in_file_order(sink);
    let lines = read_lines(source, parse, |mut event, line| {
        event.index = pairs.next_number();
        pairs.event(&mut event, line)
    })?;
    if pairs.next_number() == 0 && lines.count > 1 {
        return Err(ReadError::new(
            lines.count,
            "none of these lines is an operation logged by `jepsen.util`",
        ));
    }
    pairs.finish()?;
    Ok(lines)
}

/// Reads an event, without its index; `None` if another logger wrote the line.
fn parse(line: &str) -> Result<Option<Event>, String> {
    let mut words = line.split_ascii_whitespace();
    let expected = "expected `INFO jepsen.util - PROCESS :TYPE :FUNCTION VALUE`";
    if !matches!(words.next(), Some("INFO" | "WARN" | "ERROR" | "DEBUG" | "TRACE")) {
        return Err(expected.to_owned());
    }
    match words.next() {
        Some("jepsen.util") => {
            if words.next() != Some("-") {
                return Err(expected.to_owned());
            }
        }
        Some(date) if date.starts_with('[') => {
            if !words.any(|word| word == "jepsen.util") {
                return Ok(None);
            }
        }
        Some(_) => return Ok(None),
        None => return Err(expected.to_owned()),
    }
    let (Some(process), Some(kind), Some(f)) = (words.next(), words.next(), words.next()) else {
        return Err(expected.to_owned());
    };
    let process = match process.strip_prefix(':') {
        Some(name) => Process::Named(name.to_owned().into()),
        None => Process::Client(
            process.parse().map_err(|_| format!("expected the number of a process, not `{process}`"))?,
        ),
    };
    let keyword = |word: &str| word.strip_prefix(':').map(str::to_owned).ok_or(expected.to_owned());
    let kind = read_kind(&keyword(kind)?)?;
    let f = function(keyword(f)?.into());
    let rest: Vec<&str> = words.collect();
    let (value, error) = match rest.join(" ").as_str() {
        text if process.client().is_none() => (Value::String(text.to_owned()), None),
        text => match text.strip_prefix(':') {
            Some(why) => (Value::Null, Some(why.to_owned())),
            None => (read_value(text)?, None),
        },
    };
    if kind == EventKind::Invoke && error.is_some() {
        return Err(expected.to_owned());
    }
    Ok(Some(Event { index: 0, time: 0, process, kind, f, value, key: None, node: None, error }))
}

/// `nil`, a number, or two of them in brackets.
fn read_value(text: &str) -> Result<Value, String> {
    let expected = || format!("expected nil, a whole number or [FROM TO], not `{}`", excerpt(text));
    let number = |word: &str| number::integer(word).ok_or_else(expected);
    if text == "nil" {
        return Ok(Value::Null);
    }
    match text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        None => number(text),
        Some(pair) => match pair.split_ascii_whitespace().collect::<Vec<_>>().as_slice() {
            [from, to] => Ok(Value::Array(vec![number(from)?, number(to)?])),
            _ => Err(expected()),
        },
    }
}
