//! Jepsen's histories, as EDN or as JSON: maps with `:process`, `:type`, `:f`, `:value` and perhaps `:index`, `:time`,
//! `:key`, `:error`.
//!
//! Real time is the order of the file, as for Jepsen's own checkers: an invocation is recorded before the request is
//! sent, a completion after its answer has arrived. If events have time stamps but no indices, the stamps count instead
//! ([`Sequence`]). Actions of the nemesis are no operations.

use std::borrow::Cow;

use ordeal_core::{Event, EventKind, Key, NEMESIS, Process};
use serde_json::Value;

use crate::ReadError;
use crate::conventions::Conventions;
use crate::edn::{Edn, Name};
use crate::fields::{as_text, read_key};
use crate::json::{Json, unsigned};
use crate::lines::{Lines, excerpt};
use crate::number::whole_numbers;
use crate::pairs::Pairs;
use crate::raw::{Raw, plain};
use crate::sequence::Sequence;
use crate::sink::Sink;
use crate::source::{LINE_BYTES_MAX, Source};
use crate::stamp::Stamp;

/// Turns maps into events.
pub(crate) struct Events<'s, 't> {
    pairs: Pairs<'s, 't>,
    sequence: Sequence,
    independent: bool,
    converts_floats: bool,
    conventions: Conventions,
    /// The time of the last sorted event, and the number of the first event at that time.
    instant: (Stamp, u64),
    /// The latest stamp of a client's event with an index, and the first line whose stamp is earlier.
    latest: Stamp,
    contradicts_index: Option<u64>,
    /// The last `time` that was a whole number. It stands in for fractions, so that times do not go back.
    time: u64,
    /// The index of the last event.
    index: Option<u64>,
    /// Whether a read had the value `[key nil]`, as only `jepsen.independent` writes it.
    seems_independent: bool,
}

impl<'s, 't> Events<'s, 't> {
    pub(crate) fn new(sink: &'s mut Sink<'t>, independent: bool) -> Self {
        Events {
            converts_floats: sink.converts_floats,
            pairs: Pairs::in_file_order(sink),
            sequence: Sequence::default(),
            independent,
            conventions: Conventions::default(),
            instant: (0, 0),
            latest: 0,
            contradicts_index: None,
            time: 0,
            index: None,
            seems_independent: false,
        }
    }

    pub(crate) fn take(&mut self, raw: Raw, line: u64) -> Result<(), ReadError> {
        if let (Some(before), Some(index)) = (self.index, raw.index)
            && index < before
        {
            let why = format!("the index {index} comes after {before}: sort the events by `index`");
            return Err(ReadError::new(line, why));
        }
        self.index = raw.index.or(self.index);
        if let Some(stamp) = raw.stamp.filter(|_| raw.index.is_some() && raw.process != NEMESIS) {
            if stamp < self.latest {
                self.contradicts_index.get_or_insert(line);
            }
            self.latest = self.latest.max(stamp);
        }
        if raw.order_stamp().is_none() && self.sequence.is_empty() {
            return self.pair(raw, line, None);
        }
        self.sequence.push(raw, line)?;
        self.release(false)
    }

    /// Pairs the events that need not wait any longer.
    fn release(&mut self, has_ended: bool) -> Result<(), ReadError> {
        while let Some((raw, time, line)) = self.sequence.pop(has_ended) {
            if time != self.instant.0 {
                self.instant = (time, self.pairs.next_number());
            }
            // If the lines are out of order, they do not break ties either: operations that touch overlap.
            let overlaps = self.sequence.goes_back.is_some() && raw.is_invocation();
            self.pair(raw, line, overlaps.then_some(self.instant.1))?;
        }
        Ok(())
    }

    fn pair(&mut self, raw: Raw, line: u64, before: Option<u64>) -> Result<(), ReadError> {
        let mut event = self.event(raw).map_err(|why| ReadError::new(line, why))?;
        let unnamed = event.process.client() == Some(0) && self.pairs.clients.has_unnamed();
        let number = self.pairs.next_number();
        self.pairs.event_before(&mut event, line, before).map_err(|e| {
            // An event with a repeated index is refused before it is counted.
            if !unnamed || self.pairs.next_number() == number {
                return e;
            }
            let why = format!(
                "events without a `process` are attributed to one client, but two of its operations overlap or do \
                 not pair up: add the `process` to each event ({})",
                e.why
            );
            ReadError { why, ..e }
        })
    }

    fn event(&mut self, mut raw: Raw) -> Result<Event, String> {
        let kind = raw.kind.ok_or("expected a `type`: invoke, ok, fail or info")?;
        let mut process = match raw.process.take() {
            // Small hand-written histories have a single process, and do not name it.
            Value::Null => self.pairs.clients.unnamed(),
            Value::String(name) => Process::Named(name.into()),
            other => match unsigned(&other) {
                Some(n) => Process::Client(n),
                None => return Err(format!("expected a `process` that is a number or a name, not {other}")),
            },
        };
        self.pairs.clients.number(&mut process, kind)?;
        let mut key = read_key(raw.key.take());
        let mut value = raw.value.take();
        if self.converts_floats {
            whole_numbers(&mut value);
        }
        let f = raw.f.take().unwrap_or_default();
        if let Process::Client(client) = process {
            if kind == EventKind::Invoke && f == "read" {
                self.seems_independent |=
                    matches!(value.as_array().map(Vec::as_slice), Some([k, Value::Null]) if !k.is_null());
            }
            if self.independent {
                (key, value) = split(value, kind)?;
            }
            if key.is_none() && kind != EventKind::Invoke {
                key = self.pairs.opened_by(client).and_then(|begun| begun.key.clone());
            }
        }
        self.time = raw.time.unwrap_or(self.time);
        let mut event = Event {
            index: raw.index.unwrap_or_else(|| self.pairs.next_number()),
            time: if raw.stamp.is_some() { self.time } else { 0 },
            process,
            kind,
            f,
            value,
            key,
            node: as_text(raw.node).map(Cow::Owned),
            error: as_text(raw.error),
        };
        self.conventions.apply(&mut event, raw.last, &mut self.pairs)?;
        Ok(event)
    }

    pub(crate) fn finish(mut self) -> Result<Vec<String>, ReadError> {
        self.release(true)?;
        let sorted = self.sequence.goes_back.map(|line| {
            format!(
                "time goes back in line {line}: events are sorted by `time`, which must come from one clock"
            )
        });
        let unsorted = self.contradicts_index.map(|line| {
            format!(
                "time goes back in line {line}: the order of `index` counts; without `index`, `time` would"
            )
        });
        let suspicious = self.seems_independent && !self.independent;
        let names = self.pairs.finish()?;
        let note = "reads have the value [key nil]: if all values are [key value], as jepsen.independent \
                    writes them, use --independent";
        Ok(suspicious
            .then(|| note.to_owned())
            .into_iter()
            .chain(sorted)
            .chain(unsorted)
            .chain(names)
            .collect())
    }
}

/// Splits `[key value]`. Operations that failed or timed out may have another value.
fn split(value: Value, kind: EventKind) -> Result<(Option<Key>, Value), String> {
    match value {
        Value::Array(mut pair) if pair.len() == 2 => {
            let value = pair.pop().unwrap_or_default();
            Ok((read_key(plain(pair.pop().unwrap_or_default())), value))
        }
        other if matches!(kind, EventKind::Fail | EventKind::Info) => Ok((None, other)),
        other => Err(format!("expected a value [key value], not {}", excerpt(&other.to_string()))),
    }
}

/// Reads EDN: maps one after another, or one list of them.
pub(crate) fn read_edn(source: Source, sink: &mut Sink<'_>, independent: bool) -> Result<Lines, ReadError> {
    let mut events = Events::new(sink, independent);
    let mut edn = Edn::new(source);
    let mut truncated = None;
    let close = match edn.untagged(0)? {
        Some(b'[') => Some(b']'),
        Some(b'(') => Some(b')'),
        _ => None,
    };
    if close.is_some() {
        edn.take();
    }
    loop {
        edn.skip_blank(0)?;
        let line = edn.line_number();
        match edn_map(&mut edn, close) {
            Ok(Some(raw)) => events.take(raw, line)?,
            Ok(None) => break,
            // Only the last line may have been cut off: a bracket missing further up would hide everything below.
            Err(e) if close.is_none() && e.line == line && edn.is_last_line() => {
                truncated = Some(format!("line {line}: {}", e.why));
                break;
            }
            Err(e) => return Err(e),
        }
    }
    Ok(Lines { truncated, notes: events.finish()?, ..Lines::default() })
}

/// The next map; `None` at the end.
fn edn_map(edn: &mut Edn, close: Option<u8>) -> Result<Option<Raw>, ReadError> {
    match (edn.untagged(0)?, close) {
        (Some(b'{'), _) => {}
        (None, None) => return Ok(None),
        (None, Some(_)) => return edn.wrong("the file ends within its list of operations"),
        (Some(byte), Some(close)) if byte == close => {
            edn.take();
            return match edn.skip_blank(0)? {
                None => Ok(None),
                Some(_) => edn.wrong("expected nothing after the list of operations"),
            };
        }
        (Some(byte), _) => {
            let found = char::from(byte);
            return edn.wrong(format!("expected a map like {{:process 0, :type :invoke, …}}, not `{found}`"));
        }
    }
    let mut raw = Raw::default();
    edn.map(0, |edn, name| {
        let value = edn.form(0)?;
        let (Name::Keyword(name) | Name::Text(name)) = name;
        match raw.set(&name, value) {
            Ok(()) => Ok(()),
            Err(why) => edn.wrong(why),
        }
    })?;
    Ok(Some(raw))
}

/// Reads JSON: objects one after another, or one array of them.
pub(crate) fn read_json(
    mut source: Source,
    sink: &mut Sink<'_>,
    independent: bool,
) -> Result<Lines, ReadError> {
    let mut events = Events::new(sink, independent);
    let mut truncated = None;
    let array = skip_space(&mut source)? == Some(b'[');
    if array {
        source.skip();
    }
    let mut element = Vec::new();
    let mut first = true;
    loop {
        let next = skip_space(&mut source)?;
        let line = source.line_number();
        let wrong = |why: &str| Err(ReadError::new(line, why));
        match next {
            None if array => return wrong("the file ends within its array of operations"),
            None => break,
            Some(b']') if array => {
                source.skip();
                match skip_space(&mut source)? {
                    None => break,
                    Some(_) => return wrong("expected nothing after the array of operations"),
                }
            }
            Some(b',') if array && !first => {
                source.skip();
                skip_space(&mut source)?;
            }
            Some(_) if array && !first => return wrong("expected `,` or `]`"),
            Some(_) => {}
        }
        first = false;
        let line = source.line_number();
        let whole = read_element(&mut source, &mut element)?;
        let parsed = match std::str::from_utf8(&element) {
            Ok(text) => json_map(text),
            Err(_) => Err("not UTF-8".to_owned()),
        };
        match parsed {
            Ok(raw) => events.take(raw, line)?,
            Err(_) if !whole && !array && !element.contains(&b'\n') => {
                truncated = Some(excerpt(&String::from_utf8_lossy(&element)));
            }
            Err(why) => return Err(ReadError::new(line, why)),
        }
    }
    Ok(Lines { truncated, notes: events.finish()?, ..Lines::default() })
}

fn skip_space(source: &mut Source) -> Result<Option<u8>, ReadError> {
    loop {
        match source.peek()? {
            Some(b' ' | b'\t' | b'\r' | b'\n') => source.skip(),
            other => return Ok(other),
        }
    }
}

/// Reads a JSON value up to its closing bracket; `false` if the file ends within it.
fn read_element(source: &mut Source, element: &mut Vec<u8>) -> Result<bool, ReadError> {
    element.clear();
    let (mut depth, mut quoted) = (0_u64, false);
    while let Some(byte) = source.next()? {
        if element.len() >= LINE_BYTES_MAX {
            return Err(ReadError::new(source.line_number(), "longer than 1 GiB"));
        }
        element.push(byte);
        match byte {
            b'\\' if quoted => element.extend(source.next()?),
            b'"' => quoted = !quoted,
            b'{' | b'[' if !quoted => depth += 1,
            b'}' | b']' if !quoted => depth = depth.saturating_sub(1),
            // Anything but an object ends with its line.
            b'\n' if depth == 0 => return Ok(true),
            _ => continue,
        }
        if depth == 0 && !quoted {
            return Ok(true);
        }
    }
    Ok(false)
}

fn json_map(text: &str) -> Result<Raw, String> {
    let mut raw = Raw::default();
    let mut json = Json::new(text);
    json.object(|json, name| {
        let value = json.value(0)?;
        raw.set(&name, value)
    })?;
    json.end()?;
    Ok(raw)
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use crate::{ReadOptions, Reader};

    #[test]
    fn errors_suggest_a_process_field_only_if_that_helps() {
        let error = |second: &str| {
            let text = format!("{{:type :invoke :f :read :index 3}}\n{second}\n");
            let reader = Reader::open(Box::new(Cursor::new(text)), &ReadOptions::default()).unwrap();
            reader.read(&mut |_| {}).unwrap_err().why
        };
        assert!(error("{:type :invoke :f :read :index 4}").contains("add the `process`"));
        assert_eq!(error("{:type :ok :f :read :index 3}"), "the index 3 appears twice");
        let other = error("{:process 1 :type :ok :f :read :index 4}");
        assert_eq!(other, "process 1 completed an operation it never invoked");
    }
}
