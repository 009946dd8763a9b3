//! What a node did in a phase, and the classes into which its points fall.
//!
//! The same call on the same file comes from many places in a program. The calls before and after it tell these places
//! apart nearly as well as the caller's stack would, so one point of each class stands for the others.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::internal::CallSequence;
use ordeal_nemesis::internal::disk::CallKind;
use serde::{Deserialize, Serialize};

use crate::explore::events::Event;

/// A file call with its neighbours. A log line has none, and is a class of its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Class {
    pub(super) event: Event,
    before: Option<Event>,
    after: Option<Event>,
}

impl Class {
    pub(super) fn neighbours(&self) -> impl Iterator<Item = &Event> {
        self.before.iter().chain(&self.after)
    }
}

/// What a node did in one passage through a phase, as a journal stores it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trace {
    /// Each event, and how often it occurred.
    events: Vec<(Event, u64)>,
    /// The first occurrence of each class.
    firsts: Vec<Occurrence>,
    /// See [`CallSequence::renames`].
    renames: BTreeSet<(String, String)>,
}

/// The n-th occurrence of an event. It and its neighbours are given by their positions among the events of the trace.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Occurrence {
    event: usize,
    nth: u64,
    before: Option<usize>,
    after: Option<usize>,
}

/// What all passages through a phase have shown.
#[derive(Debug, Default)]
pub(super) struct Recording {
    /// For each event, the number of its last occurrence in each passage.
    pub(super) lasts: BTreeMap<Event, BTreeSet<u64>>,
    /// For each class, the occurrence of its event with which it first appeared in each passage.
    pub(super) classes: BTreeMap<Class, BTreeSet<u64>>,
    pub(super) renames: BTreeSet<(String, String)>,
    /// How many passages in a row, up to the latest, had no new class of calls.
    pub(super) fruitless: u32,
}

impl Trace {
    /// The trace of a node that made these calls, and logged lines with these templates.
    pub fn new(calls: CallSequence, lines: BTreeSet<String>) -> Self {
        let CallSequence { shapes, order, renames } = calls;
        let mut events = Vec::from_iter(shapes.into_iter().map(|(call, path)| (Event::File(call, path), 0)));
        let mut seen = BTreeSet::new();
        let mut firsts = Vec::new();
        for (position, &event) in order.iter().enumerate() {
            let Some((_, count)) = events.get_mut(event) else { continue };
            *count += 1;
            let before = order[..position].last().copied();
            let after = order.get(position + 1).copied();
            if seen.insert((before, event, after)) {
                firsts.push(Occurrence { event, nth: *count, before, after });
            }
        }
        let mut trace = Trace { events, firsts, renames };
        for line in lines {
            trace.add_without_neighbours(Event::Log(line), 1);
        }
        trace
    }

    /// The trace of events whose order is not known.
    pub(super) fn unordered(events: &[(Event, u64)]) -> Self {
        let mut trace = Trace::new(CallSequence::default(), BTreeSet::new());
        for (event, count) in events {
            trace.add_without_neighbours(event.clone(), *count);
        }
        trace
    }

    fn add_without_neighbours(&mut self, event: Event, count: u64) {
        self.firsts.push(Occurrence { event: self.events.len(), nth: 1, before: None, after: None });
        self.events.push((event, count));
    }

    fn class_of(&self, occurrence: Occurrence) -> Option<Class> {
        let event_at = |position: usize| self.events.get(position).map(|(event, _)| event.clone());
        Some(Class {
            event: event_at(occurrence.event)?,
            before: occurrence.before.and_then(event_at),
            after: occurrence.after.and_then(event_at),
        })
    }
}

impl Recording {
    pub(super) fn add(&mut self, trace: &Trace) {
        self.fruitless += 1;
        for (event, count) in trace.events.iter().filter(|(_, count)| *count > 0) {
            self.lasts.entry(event.clone()).or_default().insert(*count);
        }
        for &first in &trace.firsts {
            let Some(class) = trace.class_of(first) else { continue };
            if class.event.is_file_call() && !self.classes.contains_key(&class) {
                self.fruitless = 0;
            }
            self.classes.entry(class).or_default().insert(first.nth);
        }
        self.renames.extend(trace.renames.iter().cloned());
    }

    pub(super) fn events(&self) -> impl Iterator<Item = &Event> {
        self.lasts.keys()
    }

    /// Whether the node has made a call of this kind on the files with this pattern.
    pub(super) fn has_call(&self, call: CallKind, pattern: &str) -> bool {
        self.lasts.contains_key(&Event::File(call.to_string(), pattern.to_owned()))
    }

    pub(super) fn has_file_calls(&self) -> bool {
        self.events().any(Event::is_file_call)
    }
}
