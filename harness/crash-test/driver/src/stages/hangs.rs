//! The starts that have taken too long among others. Repeating one alone stops all else, so they wait for their turn.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// While other states are left, they get at most one of so many parts of the time.
const TIME_PARTS: u32 = 4;

pub(crate) struct Suspects<T> {
    pub(crate) waiting: VecDeque<T>,
    /// Whether one has hung alone too.
    pub(crate) has_confirmed: bool,
    began: Instant,
    taken_at: Option<Instant>,
    spent: Duration,
}

impl<T> Suspects<T> {
    pub(crate) fn new() -> Self {
        Suspects {
            waiting: VecDeque::new(),
            has_confirmed: false,
            began: Instant::now(),
            taken_at: None,
            spent: Duration::ZERO,
        }
    }

    /// Whether their share has room for a start of this length.
    pub(crate) fn is_due(&self, timeout: Duration) -> bool {
        !self.waiting.is_empty() && (self.spent + timeout) * TIME_PARTS <= self.began.elapsed()
    }

    pub(crate) fn is_untried(&self) -> bool {
        self.spent.is_zero()
    }

    pub(crate) fn take(&mut self) -> Option<T> {
        self.waiting.pop_front().inspect(|_| self.taken_at = Some(Instant::now()))
    }

    /// To be called when a start that was alone has ended.
    pub(crate) fn ended(&mut self, has_hung: bool) {
        self.spent += self.taken_at.take().map_or(Duration::ZERO, |at| at.elapsed());
        self.has_confirmed |= has_hung;
    }
}
