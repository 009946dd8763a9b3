//! A history for people: one line for each operation, in the order of their starts.
//!
//! The history is streamed. An operation is held back only until all that began before it have ended.

mod citations;
mod fold;
mod harness;
mod lines;
mod narrow;
mod row;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use ordeal_core::{Anomaly, Event, EventKind, History, Operation};

use self::citations::Citations;
use self::fold::Folder;
use self::harness::Harness;
use self::lines::Columns;
use self::row::{Content, Row};
use crate::exchange::Exchange;
use crate::gist::Focus;
use crate::judged::LogLine;
use crate::keys::ids_in;
use crate::layout::Style;
use crate::request::Request;

/// The most rows that wait for an earlier operation. Beyond it, that operation stands where it ends.
const WAITING_MAX: usize = 20_000;

/// What a transcript knows before the first event.
pub struct TranscriptOptions<'a> {
    /// The violations, whose operations are marked.
    pub anomalies: &'a [Anomaly],
    /// The key for which operations are chosen.
    pub key: Option<&'a str>,
    /// Whether faults far from the chosen operations are only counted.
    pub folds_faults: bool,
    /// The lines to merge in, sorted by time.
    pub logs: Vec<LogLine>,
    /// Colours and width.
    pub style: Style,
}

/// An operation that has not ended.
struct Open {
    invoke: Event,
    request: Option<Request>,
    is_chosen: bool,
}

/// Turns a stream of events into lines.
pub struct Transcript<'a> {
    key: Option<&'a str>,
    citations: Citations<'a>,
    harness: Harness,
    /// By client.
    open: HashMap<u64, Open>,
    /// The indices of their invocations.
    open_indices: BTreeSet<u64>,
    /// By index.
    waiting: BTreeMap<u64, Row>,
    /// Faults that were not chosen. One is shown anyway if a chosen operation falls into it.
    unchosen_faults: Vec<Row>,
    logs: VecDeque<LogLine>,
    folder: Folder,
    columns: Columns,
}

impl<'a> Transcript<'a> {
    /// `harness` has all events of the harness.
    pub fn new(harness: &History, options: TranscriptOptions<'a>) -> Self {
        Transcript {
            key: options.key,
            citations: Citations::of(options.anomalies, options.key),
            harness: Harness::of(harness),
            open: HashMap::new(),
            open_indices: BTreeSet::new(),
            waiting: BTreeMap::new(),
            unchosen_faults: Vec::new(),
            logs: options.logs.into(),
            folder: Folder::new(options.folds_faults),
            columns: Columns::of(harness, options.style, options.key.is_some()),
        }
    }

    /// Takes the next event, and appends the lines that are complete. An operation is shown if either of its events is
    /// chosen.
    pub fn add(&mut self, event: &Event, request: Option<Request>, is_chosen: bool, out: &mut String) {
        match event.process.client() {
            None => self.add_of_harness(event, is_chosen),
            Some(client) if event.kind == EventKind::Invoke => {
                self.end(client, None);
                self.open_indices.insert(event.index);
                self.open.insert(client, Open { invoke: event.clone(), request, is_chosen });
            }
            Some(client) => {
                // A completion without an invocation stands for both.
                let alone = || Open { invoke: event.clone(), request: None, is_chosen };
                let open = self.open.entry(client).or_insert_with(alone);
                open.request = request;
                open.is_chosen |= is_chosen;
                self.end(client, Some(event));
            }
        }
        self.release(out);
    }

    /// Appends the remaining lines.
    pub fn finish(mut self, out: &mut String) {
        for client in Vec::from_iter(self.open.keys().copied()) {
            self.end(client, None);
        }
        self.release(out);
        self.pass_logs(u64::MAX);
        self.folder.finish();
        self.write(out);
    }

    fn add_of_harness(&mut self, event: &Event, is_chosen: bool) {
        let is_cited = self.citations.has(event.index);
        let Some(row) = self.harness.row(event, is_cited) else { return };
        if is_chosen {
            self.waiting.insert(event.index, row);
        } else if matches!(row.content, Content::Background { .. }) && row.to_ns > row.from_ns {
            self.unchosen_faults.push(row);
        }
    }

    /// Ends the operation of this client, if it has one.
    fn end(&mut self, client: u64, complete: Option<&Event>) {
        let Some(Open { invoke, request, is_chosen }) = self.open.remove(&client) else { return };
        self.open_indices.remove(&invoke.index);
        if is_chosen {
            let op = Operation { invoke: &invoke, complete, call: invoke.time, ret: Operation::OPEN };
            let row = self.row(&op, request);
            self.waiting.insert(invoke.index, row);
        }
    }

    fn row(&self, op: &Operation<'_>, mut request: Option<Request>) -> Row {
        let is_only_listed = self.key.is_some_and(|key| narrow::is_only_listed(op, request.as_ref(), key));
        let citation = self.citations.of_operation(op.index(), is_only_listed);
        let mark = citation.and_then(|citation| citation.wrong);
        if let (Some(request), Some(key), true) = (&mut request, self.key, is_only_listed) {
            narrow::to_key(request, key);
        }
        let mut ids = ids_in(mark.unwrap_or_default());
        // With a contract, only the records about the key are left.
        if is_only_listed && request.is_none() {
            ids.extend(self.key);
        }
        // Beside the fields that the mark names, the state of an object tells most.
        let telling = format!("{} status", mark.unwrap_or_default());
        let focus = Focus { ids: &ids, text: &telling };
        let read = narrow::read(op, request.as_ref());
        Row {
            index: Some(op.index()),
            from_ns: op.invoke.time,
            to_ns: op.complete.map_or(u64::MAX, |end| end.time),
            places: vec![match op.node() {
                Some(node) => self.harness.name(node),
                None => format!("c{}", op.process()),
            }],
            is_cited: citation.is_some(),
            content: Content::Operation {
                exchange: Exchange::of(op, request.as_ref(), focus, None),
                wrong: mark.map(|mark| self.harness.names.in_message(mark)),
                read,
                is_final: self.harness.is_final(op.invoke.time),
                times: 1,
            },
        }
    }

    /// Passes on the rows before which no other can come.
    fn release(&mut self, out: &mut String) {
        let first_open = self.open_indices.first().copied().unwrap_or(u64::MAX);
        while self.waiting.len() > WAITING_MAX
            || self.waiting.keys().next().is_some_and(|it| *it < first_open)
        {
            let Some((_, row)) = self.waiting.pop_first() else { break };
            if matches!(row.content, Content::Operation { .. }) {
                let begun = self.unchosen_faults.partition_point(|fault| fault.from_ns <= row.from_ns);
                for fault in Vec::from_iter(self.unchosen_faults.drain(..begun)) {
                    if fault.to_ns >= row.from_ns {
                        self.pass(fault);
                    }
                }
            }
            self.pass(row);
        }
        self.write(out);
    }

    fn pass(&mut self, row: Row) {
        self.pass_logs(row.from_ns);
        self.folder.add(row);
    }

    /// Passes on the lines of the logs up to this time.
    fn pass_logs(&mut self, time_ns: u64) {
        let due = self.logs.partition_point(|line| line.time_ns <= time_ns);
        for line in self.logs.drain(..due) {
            let places = vec![self.harness.name(&line.node)];
            self.folder.add(Row { places, ..Row::at(line.time_ns, Content::Log(line.text)) });
        }
    }

    fn write(&mut self, out: &mut String) {
        for row in self.folder.take_done() {
            self.columns.write(&row, out);
        }
    }
}
