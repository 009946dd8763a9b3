//! A call that can be found again in another run of the same program, and what can happen to it there.
//!
//! Source: the tests of I/O errors in SQLite (How SQLite Is Tested, section 3.2).

use nix::sys::signal::Signal;
use ordeal_core::DiskModel;
use serde::{Deserialize, Serialize};

use super::pattern::{Call, masked};

/// Shorter names are not taken for random ones.
const RANDOM_CHARS_MIN: usize = 6;

/// Names a file call so that another run finds it again: the n-th call of a kind on the files with a pattern.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallPoint {
    /// The kind of call.
    pub call: Call,
    /// The path, with `*` for its counters and random parts.
    pub pattern: String,
    /// It is counted from 1, beginning when the recording or the fault does.
    pub nth: u64,
}

/// A call as a probe has listed it: its [`CallPoint`], and what else was seen of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// The number of its disk.
    pub disk: usize,
    /// Its kind.
    pub call: Call,
    /// Its file.
    pub path: String,
    /// Its place among the calls of its kind and [pattern](Point::pattern) on that disk, from 1.
    pub occurrence: u64,
    /// The same for all paths.
    pub position: u64,
    /// Whether a full disk refuses it.
    pub needs_space: bool,
    /// Whether it is a write whose beginning may still fit.
    pub can_be_short: bool,
    /// What the probe's hook returned before it.
    pub mark: u64,
}

impl Point {
    /// Its path without counters and random parts.
    pub fn pattern(&self) -> String {
        masked(&self.path)
    }

    /// The name by which another run finds it on its disk.
    pub fn call_point(&self) -> CallPoint {
        CallPoint { call: self.call, pattern: self.pattern(), nth: self.occurrence }
    }

    /// Whether a call of another run is this one although its pattern differs. A random name can look like a word, but
    /// it keeps its length.
    pub(super) fn has_other_random_name(&self, other: &Point) -> bool {
        let is_replaced = |name: &str| name.len() >= RANDOM_CHARS_MIN && !other.path.contains(name);
        self.call == other.call
            && self.position == other.position
            && self.path.len() == other.path.len()
            && self.path.split('/').any(is_replaced)
    }
}

/// What happens to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CallFailure {
    /// It fails with `ENOSPC`.
    NoSpace,
    /// It stores only its first pages.
    ShortWrite,
    /// It fails with `EIO`.
    Io,
    /// It waits until its process is killed, and has no effect.
    Kill,
    /// It waits until SIGINT is sent, and then takes effect.
    Interrupt,
    /// It waits until SIGTERM is sent, and then takes effect.
    Terminate,
}

impl CallFailure {
    /// The signal that the program gets and may handle, if there is one.
    pub fn signal(self) -> Option<Signal> {
        match self {
            CallFailure::Interrupt => Some(Signal::SIGINT),
            CallFailure::Terminate => Some(Signal::SIGTERM),
            CallFailure::NoSpace | CallFailure::ShortWrite | CallFailure::Io | CallFailure::Kill => None,
        }
    }
}

/// A fault at one call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallFault {
    /// Where.
    pub point: Point,
    /// What.
    pub failure: CallFailure,
    /// Whether later calls fail too: on a full disk those that need space, after a failed read those that read the same
    /// file, and otherwise all that change or sync a file.
    pub persists: bool,
    /// The rules of the power loss that follows the load, if any.
    pub power_loss: Option<DiskModel>,
}

/// The call that a fault has met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hit {
    /// The call.
    pub point: Point,
    /// The name of its process.
    pub process: Option<String>,
    /// How much of a write was stored.
    pub stored_bytes: u64,
    /// How much of it has reached the disk, which is all unless it is very large.
    pub bytes: u64,
    /// How many later calls have failed too.
    pub later_errors: u64,
    /// The last of them, with its path.
    pub last_error: Option<(Call, String)>,
    /// Whether the program had truncated that file, and so freed some space.
    pub follows_truncation: bool,
    /// Whether the errors have ended before the load did.
    pub is_healed: bool,
}
