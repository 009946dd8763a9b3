//! The time that a campaign may take.

use std::time::{Duration, Instant};

pub(crate) struct Budget {
    pub(crate) total: Duration,
    /// What was used before the campaign was interrupted.
    earlier: Duration,
    began: Instant,
}

impl Budget {
    pub(crate) fn start(total: Duration, earlier: Duration) -> Self {
        Budget { total, earlier, began: Instant::now() }
    }

    pub(crate) fn used_s(&self) -> u64 {
        self.used().as_secs()
    }

    pub(crate) fn left(&self) -> Duration {
        self.total.saturating_sub(self.used())
    }

    /// Whether the time so far is this share more than it.
    pub(crate) fn is_exceeded_by(&self, share: f64) -> bool {
        self.used().as_secs_f64() > self.total.as_secs_f64() * (1.0 + share)
    }

    pub(crate) fn used(&self) -> Duration {
        self.earlier.saturating_add(self.began.elapsed())
    }
}
