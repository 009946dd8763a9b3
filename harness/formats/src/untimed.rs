//! Makes operations of the transactions in formats without real time.
//!
//! Sessions have no common clock, and no intervals of time can order transactions within sessions but not between them.
//! So all transactions overlap; those of a session begin in order, and each session is a process. Events have no
//! times. If the file numbers its transactions, that number is their key, by which messages name them.

use ordeal_core::{Event, EventKind, Key, Operation, Process};
use serde_json::Value;

use crate::fields::overwrite;
use crate::pairs::client_event;
use crate::sink::Sink;
use crate::slots::NumberMap;

/// Passes on one transaction after another, each in the memory of the last.
pub(crate) struct Untimed<'s, 't> {
    sink: &'s mut Sink<'t>,
    invoke: Draft,
    complete: Draft,
    /// The number of steps of this transaction so far.
    steps: usize,
    /// The number of transactions of each session so far.
    in_session: NumberMap<u64>,
}

/// An event whose steps are overwritten.
struct Draft {
    event: Event,
    /// Steps that are left from longer transactions.
    spare: Vec<Value>,
}

impl<'s, 't> Untimed<'s, 't> {
    pub(crate) fn new(sink: &'s mut Sink<'t>) -> Self {
        let draft = || Draft {
            event: Event { value: Value::Array(Vec::new()), ..client_event(0, "txn") },
            spare: Vec::new(),
        };
        Untimed { sink, invoke: draft(), complete: draft(), steps: 0, in_session: NumberMap::default() }
    }

    /// Adds a step to the transaction.
    #[inline(always)]
    pub(crate) fn step<T: Clone + Into<Value>>(&mut self, writes: bool, key: T, value: T) {
        let f = if writes { 'w' } else { 'r' };
        let asked = if writes { value.clone().into() } else { Value::Null };
        self.invoke.set(self.steps, f, key.clone().into(), asked);
        self.complete.set(self.steps, f, key.into(), value.into());
        self.steps += 1;
    }

    /// Passes on the transaction, unless it is empty. `id`: its number in the file.
    pub(crate) fn end(&mut self, session: u64, id: Option<u64>, kind: EventKind) {
        if self.steps == 0 {
            return;
        }
        let before = self.in_session.entry(session).or_default();
        let call = std::mem::replace(before, *before + 1);
        let ret = Operation::OPEN - 1;
        for (Draft { event, spare }, kind, position) in
            [(&mut self.invoke, EventKind::Invoke, call), (&mut self.complete, kind, ret)]
        {
            if let Some(steps) = event.value.as_array_mut().filter(|steps| steps.len() > self.steps) {
                spare.extend(steps.drain(self.steps..));
            }
            event.index = self.sink.counts.events;
            event.process = Process::Client(session);
            event.kind = kind;
            event.key = id.map(|id| Key::Int(id as i64));
            self.sink.event(event, Some(position));
        }
        let complete = Some(&self.complete.event);
        self.sink.operation(&Operation { invoke: &self.invoke.event, complete, call, ret });
        self.steps = 0;
    }
}

impl Draft {
    #[inline(always)]
    fn set(&mut self, at: usize, f: char, key: Value, value: Value) {
        let Value::Array(steps) = &mut self.event.value else { return };
        if at == steps.len() {
            steps.push(self.spare.pop().unwrap_or_else(|| Value::Array(vec!["".into(); 3])));
        }
        if let Some([Value::String(name), old_key, old_value]) =
            steps[at].as_array_mut().map(Vec::as_mut_slice)
        {
            name.clear();
            name.push(f);
            overwrite(old_key, key);
            overwrite(old_value, value);
        }
    }
}
