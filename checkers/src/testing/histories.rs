//! Writes histories event by event. The integration tests include this file too.

use ordeal_core::{Event, EventKind, History, Process};
use serde_json::Value;

/// A client's event without a key or a node; its index is 0.
pub(crate) fn event(time: u64, client: u64, kind: EventKind, f: &'static str, value: Value) -> Event {
    let process = Process::Client(client);
    Event { index: 0, time, process, kind, f: f.into(), value, key: None, node: None, error: None }
}

/// Appends a client's event, later than all before it.
pub(crate) fn record(history: &mut History, client: u64, kind: EventKind, f: &'static str, value: Value) {
    let index = history.events.len() as u64;
    history.events.push(Event { index, ..event(index, client, kind, f, value) });
}

/// The history of these events, with indices in this order.
pub(crate) fn numbered(events: impl IntoIterator<Item = Event>) -> History {
    let events = (0..).zip(events).map(|(index, event)| Event { index, ..event });
    History { events: events.collect(), truncated: None }
}

/// A history as in a file.
pub(crate) fn text(history: &History) -> String {
    history.events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n").collect()
}
