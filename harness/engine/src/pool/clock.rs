//! The time of a campaign. Drivers read it here, so that a test can simulate it.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_os::mutex::lock;

/// Its clones show the same time.
#[derive(Clone, Debug)]
pub enum Clock {
    Real,
    /// It stands still until it is [advanced](Clock::advance_to).
    Simulated(Arc<Mutex<Instant>>),
}

impl Clock {
    pub fn simulated() -> Self {
        Clock::Simulated(Arc::new(Mutex::new(Instant::now())))
    }

    pub fn now(&self) -> Instant {
        match self {
            Clock::Real => Instant::now(),
            Clock::Simulated(now) => *lock(now),
        }
    }

    pub fn since(&self, earlier: Instant) -> Duration {
        self.now().saturating_duration_since(earlier)
    }

    /// Lets simulated time pass. Real time passes by itself.
    pub fn advance_to(&self, later: Instant) {
        if let Clock::Simulated(now) = self {
            let mut now = lock(now);
            *now = later.max(*now);
        }
    }
}
