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
use crate::edn::Edn;
use crate::edn_lines::{self, Line};
use crate::fields::read_key;
use crate::json::unsigned;
use crate::lines::{Lines, excerpt};
use crate::pairs::{Pairs, empty_event};
use crate::pieces::Pieces;
use crate::quick::Packed;
use crate::raw::{Raw, plain};
use crate::sequence::Sequence;
use crate::sink::Sink;
use crate::source::Source;
use crate::stamp::{Stamp, of_whole};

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

    /// Takes the next map of the file, which is undefined afterwards.
    pub(crate) fn take(&mut self, raw: &mut Raw, line: u64) -> Result<(), ReadError> {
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
        self.sequence.push(std::mem::take(raw), line)?;
        self.release(false)
    }

    /// The same for a packed event, with a shortcut if nothing about it is special. `spare`: memory to reuse.
    #[inline(always)]
    fn take_packed(&mut self, packed: &Packed, spare: &mut Event, line: u64) -> Result<(), ReadError> {
        let stamp = of_whole(packed.time);
        let may_hold_key = self.independent || (packed.is_pair && *packed.f == "read");
        let is_in_order =
            self.sequence.is_empty() && self.index <= Some(packed.index) && self.latest <= stamp;
        if !may_hold_key
            && is_in_order
            && self.conventions.is_idle()
            && self.pairs.take_usual::<true>(packed, spare)
        {
            self.index = Some(packed.index);
            self.latest = stamp;
            self.time = packed.time;
            return Ok(());
        }
        packed.unpack(spare, &mut std::iter::empty());
        let mut raw = Raw {
            process: packed.process.into(),
            kind: Some(packed.kind),
            f: Some(Cow::Borrowed(*packed.f)),
            value: spare.value.take(),
            index: Some(packed.index),
            time: Some(packed.time),
            stamp: Some(stamp),
            key: spare.key.take(),
            ..Raw::default()
        };
        self.take(&mut raw, line)
    }

    /// Pairs the events that need not wait any longer.
    fn release(&mut self, has_ended: bool) -> Result<(), ReadError> {
        while let Some((mut raw, time, line)) = self.sequence.pop(has_ended) {
            if time != self.instant.0 {
                self.instant = (time, self.pairs.next_number());
            }
            // If the lines are out of order, they do not break ties either: operations that touch overlap.
            let overlaps = self.sequence.goes_back.is_some() && raw.is_invocation();
            self.pair(&mut raw, line, overlaps.then_some(self.instant.1))?;
        }
        Ok(())
    }

    fn pair(&mut self, raw: &mut Raw, line: u64, before: Option<u64>) -> Result<(), ReadError> {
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

    #[inline(always)]
    fn event(&mut self, raw: &mut Raw) -> Result<Event, String> {
        let kind = raw.kind.ok_or("expected a `type`: invoke, ok, fail or info")?;
        let mut process = match &mut raw.process {
            // Small hand-written histories have a single process, and do not name it.
            Value::Null => self.pairs.clients.unnamed(),
            Value::String(name) => Process::Named(std::mem::take(name).into()),
            other => match unsigned(other) {
                Some(n) => Process::Client(n),
                None => return Err(format!("expected a `process` that is a number or a name, not {other}")),
            },
        };
        self.pairs.clients.number(&mut process, kind)?;
        let mut key = raw.key.take();
        let mut value = raw.value.take();
        if self.converts_floats {
            ordeal_core::whole_numbers(&mut value);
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
            node: raw.node.take().map(Cow::Owned),
            error: raw.error.take(),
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
pub(crate) fn read_edn(
    mut source: Source,
    pieces: Option<&Pieces>,
    sink: &mut Sink<'_>,
    independent: bool,
) -> Result<Lines, ReadError> {
    let mut events = Events::new(sink, independent);
    let spare = &mut empty_event();
    let take = |line: Line<'_>, number| match line {
        Line::Packed(packed) => events.take_packed(packed, spare, number),
        Line::Other(raw) => events.take(raw, number),
    };
    if let Some(pieces) = pieces
        && !edn_lines::read(&mut source, pieces, take)?
    {
        return Ok(Lines { notes: events.finish()?, ..Lines::default() });
    }
    let mut edn = Edn::new(source);
    let mut truncated = None;
    let first = if edn.line_number() == 1 { edn.untagged(0)? } else { None };
    let close = match first {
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
        let mut raw = Raw::default();
        match edn_map(&mut edn, close, &mut raw) {
            Ok(true) => events.take(&mut raw, line)?,
            Ok(false) => break,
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

/// Reads the next map into an empty `raw`; `false` at the end.
fn edn_map(edn: &mut Edn, close: Option<u8>, raw: &mut Raw) -> Result<bool, ReadError> {
    match (edn.untagged(0)?, close) {
        (Some(b'{'), _) => {}
        (None, None) => return Ok(false),
        (None, Some(_)) => return edn.wrong("the file ends within its list of operations"),
        (Some(byte), Some(close)) if byte == close => {
            edn.take();
            return match edn.skip_blank(0)? {
                None => Ok(false),
                Some(_) => edn.wrong("expected nothing after the list of operations"),
            };
        }
        (Some(byte), _) => {
            let found = char::from(byte);
            return edn.wrong(format!("expected a map like {{:process 0, :type :invoke, …}}, not `{found}`"));
        }
    }
    edn.event(raw).map(|()| true)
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
