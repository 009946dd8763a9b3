//! AWDIT's human-readable format: one `w key value` or `r key value` per line; `-----` ends a transaction, `=====` a
//! session. Also its usual format, shared with Plume and PolySI: `w(key,value,session,transaction)`, where the
//! transaction -1 stands for all aborted ones.
//!
//! Sessions have no common clock, and no intervals of time can order transactions within sessions but not between them.
//! So all transactions overlap; those of a session begin in order, and each session is a process. Events have no
//! times. If the file numbers its transactions, that number is their key, by which messages name them.

use std::collections::HashMap;

use ordeal_core::{Event, EventKind, Key, Operation};
use serde_json::Value;

use crate::ReadError;
use crate::lines::{Lines, excerpt, read_lines};
use crate::number;
use crate::pairs::client_event;
use crate::sink::Sink;
use crate::source::Source;
use crate::txn;

/// A parsed line.
enum Row {
    Op(Value),
    EndOfTxn,
    EndOfSession,
}

/// The reader's position.
#[derive(Default)]
struct Position {
    session: u64,
    /// The number of its transactions so far.
    in_session: u64,
    /// The number of all transactions so far.
    number: u64,
    txn: Vec<Value>,
    /// The number that the file gives to this transaction.
    id: Option<u64>,
}

/// Reads a file.
pub(crate) fn read(source: &mut Source, sink: &mut Sink<'_>) -> Result<Lines, ReadError> {
    let mut at = Position::default();
    let take = |row, _| {
        match row {
            Row::Op(op) => at.txn.push(op),
            Row::EndOfTxn => at.pass_on(sink, EventKind::Ok),
            Row::EndOfSession => {
                at.pass_on(sink, EventKind::Ok);
                at.session += 1;
                at.in_session = 0;
            }
        }
        Ok(())
    };
    let lines = read_lines(source, |line| parse(line).map(Some), take)?.whole()?;
    at.pass_on(sink, EventKind::Ok);
    Ok(lines)
}

/// Reads a file in which every line names its transaction.
pub(crate) fn read_plume(source: &mut Source, sink: &mut Sink<'_>) -> Result<Lines, ReadError> {
    let mut txns: Vec<(u64, Vec<Value>, u64)> = Vec::new();
    let mut number: HashMap<u64, usize> = HashMap::new();
    let mut aborted: Vec<Value> = Vec::new();
    let take = |(op, session, txn), line| {
        let Some(txn) = txn else {
            aborted.push(op);
            return Ok(());
        };
        let at = *number.entry(txn).or_insert(txns.len());
        if at == txns.len() {
            txns.push((session, Vec::new(), txn));
        }
        if txns[at].0 != session {
            let why = format!("transaction {txn} was in session {} before", txns[at].0);
            return Err(ReadError::new(line, why));
        }
        txns[at].1.push(op);
        Ok(())
    };
    let lines = read_lines(source, |line| parse_plume(line).map(Some), take)?.whole()?;
    // Aborted operations get a session of their own.
    let aborted_session = txns.iter().map(|(session, ..)| session.saturating_add(1)).max().unwrap_or(0);
    let mut in_session: HashMap<u64, u64> = HashMap::new();
    let mut number = 0;
    let all = txns.into_iter().map(|(session, txn, id)| (session, txn, Some(id), EventKind::Ok));
    for (session, txn, id, kind) in
        all.chain(aborted.into_iter().map(|op| (aborted_session, vec![op], None, EventKind::Fail)))
    {
        let before = in_session.entry(session).or_default();
        let mut at = Position { session, in_session: *before, number, txn, id };
        at.pass_on(sink, kind);
        (*before, number) = (at.in_session, at.number);
    }
    Ok(lines)
}

fn parse_plume(line: &str) -> Result<(Value, u64, Option<u64>), String> {
    let expected =
        || format!("expected `r(key,value,session,transaction)` or `w(…)`, not `{}`", excerpt(line));
    let (f, rest) = line.trim().split_at_checked(1).ok_or_else(expected)?;
    let parts = rest.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).ok_or_else(expected)?;
    let parts: Vec<&str> = parts.split(',').map(str::trim).collect();
    let ([key, value, session, txn], "r" | "w") = (parts.as_slice(), f) else { return Err(expected()) };
    let number = |word: &str| word.parse::<u64>().map_err(|_| expected());
    let txn = if *txn == "-1" { None } else { Some(number(txn)?) };
    Ok((Value::Array(vec![f.into(), number(key)?.into(), number(value)?.into()]), number(session)?, txn))
}

impl Position {
    fn pass_on(&mut self, sink: &mut Sink<'_>, kind: EventKind) {
        if self.txn.is_empty() {
            return;
        }
        let value = Value::Array(std::mem::take(&mut self.txn));
        let (call, ret) = (self.in_session, Operation::OPEN - 1);
        let event = |kind, index, value| Event {
            index,
            key: self.id.map(|id| Key::Int(id as i64)),
            kind,
            value,
            ..client_event(self.session, "txn")
        };
        let invoke = event(EventKind::Invoke, 2 * self.number, txn::asked(&value));
        let complete = event(kind, 2 * self.number + 1, value);
        sink.event(&invoke, Some(call));
        sink.event(&complete, Some(ret));
        sink.operation(&Operation { invoke: &invoke, complete: Some(&complete), call, ret });
        self.in_session += 1;
        self.number += 1;
    }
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
            Ok(Row::Op(Value::Array(vec![f.into(), atom(key), atom(value)])))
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
