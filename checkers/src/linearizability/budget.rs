//! Budgets of a check, and the accounting of their use.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

/// The limits of one check. A search that exceeds them ends in `Unknown`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The time for checking, over all keys.
    pub time_ms: u64,
    /// The memory for searches, over all keys checked at once.
    pub memory_bytes: usize,
    /// Additional time for shrinking violations to a core.
    pub shrink_ms: u64,
}

impl Budget {
    /// Takes the limits that the user has set.
    pub(crate) fn limit(&mut self, limits: &ordeal_core::Limits) {
        self.time_ms = limits.time_ms.unwrap_or(self.time_ms);
        self.memory_bytes = limits.memory_bytes.unwrap_or(self.memory_bytes);
    }
}

impl Default for Budget {
    fn default() -> Self {
        Budget { time_ms: 60_000, memory_bytes: 1 << 30, shrink_ms: 2_000 }
    }
}

/// Why a search stopped without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    Time,
    Memory,
    Configurations,
    /// Another search was faster.
    Beaten,
}

impl Stop {
    pub(super) fn words(self) -> &'static str {
        match self {
            Stop::Time => "out of time",
            Stop::Memory => "out of memory budget",
            Stop::Configurations => "out of configurations",
            Stop::Beaten => "no longer needed",
        }
    }
}

/// The limits shared by the searches for one object.
#[derive(Clone, Copy)]
pub(super) struct Limits<'a> {
    pub(super) deadline: Option<Instant>,
    pub(super) memory_bytes: usize,
    /// The number of configurations that one search may explore.
    pub(super) configurations: u64,
    /// Whether the answer is no longer needed.
    pub(super) unwanted: &'a (dyn Fn() -> bool + Sync),
}

impl Limits<'_> {
    pub(super) fn out_of_time(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }
}

/// The memory held by all searches for one object, and whether one of them has the answer.
#[derive(Default)]
pub(super) struct SharedMemory {
    held: AtomicUsize,
    runners: AtomicUsize,
    pub(super) won: AtomicBool,
}

/// The number of configurations explored between two checks of all limits, and of the clock: a model may be slow.
const LIMITS_EVERY: u64 = 256;
const CLOCK_EVERY: u64 = 4;

/// Accounts for one search. Releases the memory it counted when dropped.
pub(super) struct Meter<'a> {
    limits: &'a Limits<'a>,
    pot: &'a SharedMemory,
    pub(super) explored: u64,
    held: usize,
    /// Leaves at least half of the memory to the other search while that one runs.
    modest: bool,
}

impl<'a> Meter<'a> {
    pub(super) fn new(limits: &'a Limits<'a>, pot: &'a SharedMemory, modest: bool) -> Self {
        pot.runners.fetch_add(1, Ordering::Relaxed);
        Meter { limits, pot, explored: 0, held: 0, modest }
    }

    /// Counts one configuration, while the search holds `bytes`; an error if a limit is exceeded.
    pub(super) fn spend(&mut self, bytes: usize) -> Result<(), Stop> {
        self.explored += 1;
        let much = bytes > self.held + self.limits.memory_bytes / 64;
        let is_late = self.explored.is_multiple_of(CLOCK_EVERY) && self.limits.out_of_time();
        if much || is_late || self.explored % LIMITS_EVERY == 1 { self.look(bytes) } else { Ok(()) }
    }

    /// Checks all limits.
    pub(super) fn look(&mut self, bytes: usize) -> Result<(), Stop> {
        let all = if bytes >= self.held {
            self.pot.held.fetch_add(bytes - self.held, Ordering::Relaxed) + (bytes - self.held)
        } else {
            self.pot.held.fetch_sub(self.held - bytes, Ordering::Relaxed) - (self.held - bytes)
        };
        self.held = bytes;
        let limit = self.limits.memory_bytes;
        let alone = self.pot.runners.load(Ordering::Relaxed) < 2;
        // While two searches run, the modest one gives way.
        let too_much = match (alone, self.modest) {
            (true, _) => all > limit,
            (false, true) => all > limit || bytes > limit / 2,
            (false, false) => all > limit && bytes > limit / 2,
        };
        if self.pot.won.load(Ordering::Relaxed) || (self.limits.unwanted)() {
            Err(Stop::Beaten)
        } else if too_much {
            Err(Stop::Memory)
        } else if self.limits.out_of_time() {
            Err(Stop::Time)
        } else if self.explored > self.limits.configurations {
            Err(Stop::Configurations)
        } else {
            Ok(())
        }
    }
}

impl Drop for Meter<'_> {
    fn drop(&mut self) {
        self.pot.held.fetch_sub(self.held, Ordering::Relaxed);
        self.pot.runners.fetch_sub(1, Ordering::Relaxed);
    }
}
