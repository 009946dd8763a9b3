//! The time that a campaign may take.

use std::time::{Duration, Instant};

use crate::pool::clock::Clock;

pub struct Budget {
    pub clock: Clock,
    pub total: Duration,
    /// What was used before the campaign was interrupted.
    earlier: Duration,
    began: Instant,
    /// When it ends, as a time of the campaign.
    end: Duration,
}

impl Budget {
    pub fn start(clock: Clock, total: Duration, earlier: Duration) -> Self {
        Budget { total, earlier, began: clock.now(), end: total, clock }
    }

    pub fn used_s(&self) -> u64 {
        self.used().as_secs()
    }

    pub fn left(&self) -> Duration {
        self.end.saturating_sub(self.used())
    }

    /// What is left if it may be exceeded by this much.
    pub fn left_with(&self, overtime: Duration) -> Duration {
        self.end.saturating_add(overtime).saturating_sub(self.used())
    }

    /// Keeps this much of the total for a later stage, until the next call.
    pub fn hold_back(&mut self, later: Duration) {
        self.end = self.total.saturating_sub(later);
    }

    /// Moves the end so that this much is left. A stage that has waited for evidence must not cancel the later ones.
    pub fn grant(&mut self, left: Duration) {
        self.end = self.end.max(self.used().saturating_add(left));
    }

    pub fn used(&self) -> Duration {
        self.earlier.saturating_add(self.clock.since(self.began))
    }
}
