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

    /// What is left if it may be exceeded by this share.
    pub(crate) fn left_with(&self, share: f64) -> Duration {
        self.total.saturating_add(self.total.mul_f64(share)).saturating_sub(self.used())
    }

    pub(crate) fn used(&self) -> Duration {
        self.earlier.saturating_add(self.began.elapsed())
    }
}
