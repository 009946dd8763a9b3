//! Readings of clocks: the harness's own, and those of a process, read inside it.

pub(super) use nix::time::ClockId;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The time on the harness's own clock, in nanoseconds.
pub(super) fn now_ns(clock: ClockId) -> i64 {
    // None of the clocks used can fail (clock_gettime(2)).
    clock.now().map_or(0, |time| time.tv_sec() * 1_000_000_000 + time.tv_nsec())
}

/// The measured offset of a process's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Off {
    /// The true time of the measurement.
    pub(super) at_ns: i64,
    pub(super) offset_ns: i64,
    /// The maximum error of `offset_ns`.
    pub(super) error_ns: i64,
}

impl Off {
    /// From a reading between two readings of the true time.
    pub(super) fn between(before_ns: i64, shown_ns: i64, after_ns: i64) -> Self {
        let at_ns = before_ns + (after_ns - before_ns) / 2;
        Off { at_ns, offset_ns: shown_ns - at_ns, error_ns: (after_ns - before_ns) / 2 + 1 }
    }

    /// Whether the true offset may have been this one.
    pub(super) fn may_be(&self, offset_ns: i64) -> bool {
        (self.offset_ns - offset_ns).abs() <= 2 * self.error_ns + TOLERANCE_NS
    }
}

/// Allows for different rounding in the process. The error counts twice, because a wrong rate also acts during the
/// measurement.
const TOLERANCE_NS: i64 = 1_000;

/// Both clocks of a process, read at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Reading {
    pub(super) realtime: Off,
    pub(super) monotonic: Off,
}

impl Reading {
    pub(super) fn to_json(self) -> Value {
        json!({
            "offset_us": self.realtime.offset_ns / 1_000,
            "error_us": (self.realtime.error_ns + 999) / 1_000,
            "monotonic_offset_us": self.monotonic.offset_ns / 1_000,
        })
    }
}
