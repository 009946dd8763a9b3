//! The moments within a phase at which the sweep injects a fault.

use ordeal_nemesis::internal::disk::{CallKind, CallPoint};
use serde::{Deserialize, Serialize};

use crate::explore::events::Event;

/// A moment that recurs when a node goes through the same phase again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "StoredPoint", into = "StoredPoint")]
pub(super) enum Point {
    /// The node first logs a line with this text.
    LogLine(String),
    /// The node is about to make this file call. A crash test names its calls in the same way.
    Call(CallPoint),
}

impl Point {
    /// The n-th occurrence of an event. Returns `None` if no fault can be aimed there.
    pub(super) fn at(event: &Event, nth: u64) -> Option<Point> {
        match event {
            Event::Log(text) if nth == 1 => Some(Point::LogLine(text.clone())),
            Event::File(call, pattern) => {
                Some(Point::Call(CallPoint { call: CallKind::named(call)?, pattern: pattern.clone(), nth }))
            }
            Event::Log(_) | Event::Primary => None,
        }
    }

    pub(super) fn event(&self) -> Event {
        match self {
            Point::LogLine(text) => Event::Log(text.clone()),
            Point::Call(point) => Event::File(point.call.to_string(), point.pattern.clone()),
        }
    }
}

/// A point in a journal. Stored searches have this form, so it must not change.
#[derive(Serialize, Deserialize)]
struct StoredPoint {
    event: Event,
    nth: u64,
}

impl From<Point> for StoredPoint {
    fn from(point: Point) -> Self {
        let nth = match &point {
            Point::LogLine(_) => 1,
            Point::Call(point) => point.nth,
        };
        StoredPoint { event: point.event(), nth }
    }
}

impl TryFrom<StoredPoint> for Point {
    type Error = &'static str;

    fn try_from(stored: StoredPoint) -> Result<Self, Self::Error> {
        Point::at(&stored.event, stored.nth)
            .ok_or("expected a file call or the first occurrence of a log line")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn points_keep_their_stored_form() {
        let call = CallPoint { call: CallKind::Fsync, pattern: "*.wal".to_owned(), nth: 3 };
        for (point, stored) in [
            (Point::Call(call), json!({ "event": { "file": ["fsync", "*.wal"] }, "nth": 3 })),
            (Point::LogLine("elected".to_owned()), json!({ "event": { "log": "elected" }, "nth": 1 })),
        ] {
            assert_eq!(json!(point), stored);
            assert_eq!(serde_json::from_value::<Point>(stored).unwrap(), point);
        }
    }
}
