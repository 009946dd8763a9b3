//! Sorts events that have time stamps but no indices.
//!
//! Scripts often write both events of an operation when it ends, or concatenate the logs of their clients: then only the
//! stamps show real time. Events wait in a window of bounded size, and leave it in order of time. One that comes too
//! late for that is an error.

use std::collections::{BTreeMap, HashMap, VecDeque};

use crate::ReadError;
use crate::raw::Raw;
use crate::slots::NumberMap;
use crate::stamp::Stamp;

/// The most memory that waiting events take, by their own estimate.
const WINDOW_BYTES: usize = 64 << 20;

const SORT_ADVICE: &str =
    "the file is not in order of time; sort its lines by `time`, or remove `time` if their order is right";

/// The events that wait for earlier ones.
#[derive(Default)]
pub(crate) struct Sequence {
    /// Events that came in order of time, with their times and lines.
    in_order: VecDeque<(Raw, Stamp, u64)>,
    /// Events that came after a later one, with their lines, by time and position in the file.
    late: BTreeMap<(Stamp, u64), (Raw, u64)>,
    bytes: usize,
    position: u64,
    /// The time of the previous event of the file, and of the last one that left the window.
    previous: Stamp,
    released: Stamp,
    /// Of each client's last event: the stamp, and the time by which it is sorted.
    numbered: NumberMap<(Stamp, Stamp)>,
    named: HashMap<String, (Stamp, Stamp)>,
    /// The first line that is earlier than the one above it.
    pub(crate) goes_back: Option<u64>,
}

impl Sequence {
    /// Whether no event waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.in_order.is_empty()
    }

    /// Takes the next event of the file. One without a stamp stays behind the event above it.
    pub(crate) fn push(&mut self, raw: Raw, line: u64) -> Result<(), ReadError> {
        let (last_stamp, last_time) = match raw.process.as_u64() {
            Some(number) => self.numbered.entry(number).or_default(),
            None => self.named.entry(raw.process.to_string()).or_default(),
        };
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
        if self.in_order.back().is_some_and(|&(_, latest, _)| time < latest) {
            self.late.insert((time, self.position), (raw, line));
        } else {
            self.in_order.push_back((raw, time, line));
        }
        Ok(())
    }

    /// The earliest event with its time and its line, if the window is full or the file has ended.
    pub(crate) fn pop(&mut self, has_ended: bool) -> Option<(Raw, Stamp, u64)> {
        if self.bytes <= WINDOW_BYTES && !has_ended {
            return None;
        }
        let &(_, next, _) = self.in_order.front()?;
        // Of two events at one time, the late one is further down in the file.
        let (raw, time, line) = match self.late.first_entry().filter(|late| late.key().0 < next) {
            Some(late) => {
                let ((time, _), (raw, line)) = late.remove_entry();
                (raw, time, line)
            }
            None => self.in_order.pop_front()?,
        };
        self.bytes -= raw.bytes();
        self.released = time;
        Some((raw, time, line))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_leave_by_time_and_then_by_line() {
        // Every sequence of six events at four times.
        for times in 0..1_u128 << 12 {
            let mut expected = Vec::from_iter((0..6_u64).map(|line| (1 + (times >> (2 * line) & 3), line)));
            let mut sequence = Sequence::default();
            for &(time, line) in &expected {
                sequence
                    .push(Raw { process: line.into(), stamp: Some(time), ..Raw::default() }, line)
                    .unwrap();
            }
            expected.sort_unstable();
            let left = std::iter::from_fn(|| sequence.pop(true)).map(|(_, time, line)| (time, line));
            assert_eq!(Vec::from_iter(left), expected);
        }
    }
}
