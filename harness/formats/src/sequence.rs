//! Sorts events that have time stamps but no indices.
//!
//! Scripts often write both events of an operation when it ends, or concatenate the logs of their clients: then only the
//! stamps show real time. Events wait in a window of bounded size, and leave it in order of time. One that comes too
//! late for that is an error.

use std::collections::{BTreeMap, HashMap};

use crate::ReadError;
use crate::raw::Raw;
use crate::stamp::Stamp;

/// The most memory that waiting events take, by their own estimate.
const WINDOW_BYTES: usize = 64 << 20;

const SORT_ADVICE: &str =
    "the file is not in order of time; sort its lines by `time`, or remove `time` if their order is right";

/// The events that wait for earlier ones.
#[derive(Default)]
pub(crate) struct Sequence {
    /// Events with their lines, by time and position in the file.
    waiting: BTreeMap<(Stamp, u64), (Raw, u64)>,
    bytes: usize,
    position: u64,
    /// The time of the previous event of the file, and of the last one that left the window.
    previous: Stamp,
    released: Stamp,
    /// Of each client's last event: the stamp, and the time by which it is sorted.
    clients: HashMap<String, (Stamp, Stamp)>,
    /// The first line that is earlier than the one above it.
    pub(crate) goes_back: Option<u64>,
}

impl Sequence {
    /// Whether no event waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Takes the next event of the file. One without a stamp stays behind the event above it.
    pub(crate) fn push(&mut self, raw: Raw, line: u64) -> Result<(), ReadError> {
        let (last_stamp, last_time) = self.clients.entry(raw.process.to_string()).or_default();
        let time = match raw.order_stamp() {
            Some(stamp) if stamp < *last_stamp => {
                let why = format!("time goes back from one event of a process to the next: {SORT_ADVICE}");
                return Err(ReadError::new(line, why));
            }
            // A completion may be a copy of its invocation, including the stamp.
            Some(stamp) if stamp > *last_stamp || raw.is_invocation() => {
                *last_stamp = stamp;
                stamp
            }
            _ => self.previous,
        };
        let time = time.max(*last_time);
        if time < self.previous {
            if time <= self.released && self.released > 0 {
                return Err(ReadError::new(line, format!("time goes far back: {SORT_ADVICE}")));
            }
            self.goes_back.get_or_insert(line);
        }
        (*last_time, self.previous) = (time, time);
        self.bytes += raw.bytes();
        self.position += 1;
        self.waiting.insert((time, self.position), (raw, line));
        Ok(())
    }

    /// The earliest event with its time and its line, if the window is full or the file has ended.
    pub(crate) fn pop(&mut self, has_ended: bool) -> Option<(Raw, Stamp, u64)> {
        if self.bytes <= WINDOW_BYTES && !has_ended {
            return None;
        }
        let ((time, _), (raw, line)) = self.waiting.pop_first()?;
        self.bytes -= raw.bytes();
        self.released = time;
        Some((raw, time, line))
    }
}
