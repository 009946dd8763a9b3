//! What a fault that waits for a point, such as a call on a file, shares with whoever has armed it.

use std::sync::atomic::{AtomicBool, Ordering};

/// The state of one armed injection. Such an injection waits for its point until it is disarmed, however long that is.
#[derive(Debug, Default)]
pub struct Arming {
    /// Set by the fault once it can no longer miss its point.
    pub armed: Latch,
    /// Set by the fault when a node has reached the point.
    pub fired: Latch,
    /// Set by the caller to end the wait.
    pub disarmed: Latch,
}

/// A flag that is never cleared.
#[derive(Debug, Default)]
pub struct Latch(AtomicBool);

impl Latch {
    /// Sets it.
    pub fn set(&self) {
        self.0.store(true, Ordering::Release);
    }

    /// Whether it was set.
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}
