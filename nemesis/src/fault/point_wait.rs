//! The wait of a fault for its point: a call on a disk, or a line in a log.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::Arming;

/// Poll interval for the end of a wait.
const POLL: Duration = Duration::from_millis(5);

/// A wait that ends at its timeout or, if the fault was armed, only when it is disarmed.
#[derive(Clone)]
pub(crate) struct PointWait {
    timeout: Duration,
    arming: Option<Arc<Arming>>,
    begun: Instant,
}

impl PointWait {
    /// Call it once the fault can no longer miss its point: whoever has armed it then goes on.
    pub(crate) fn begin(timeout: Duration, arming: Option<&Arc<Arming>>) -> Self {
        arming.inspect(|arming| arming.armed.set());
        PointWait { timeout, arming: arming.cloned(), begun: Instant::now() }
    }

    /// Reports that a node has reached the point.
    pub(crate) fn fire(&self) {
        self.arming.as_ref().inspect(|arming| arming.fired.set());
    }

    /// A fault that polls for its point must look once more after this, or it could miss one that came in time.
    pub(crate) fn is_over(&self) -> bool {
        match &self.arming {
            Some(arming) => arming.disarmed.is_set(),
            None => self.begun.elapsed() >= self.timeout,
        }
    }

    /// Sleeps until the wait is over.
    pub(crate) async fn over(&self) {
        if self.arming.is_none() {
            return tokio::time::sleep_until((self.begun + self.timeout).into()).await;
        }
        while !self.is_over() {
            tokio::time::sleep(POLL).await;
        }
    }

    /// How long the nodes had to reach the point.
    pub(crate) fn allowed(&self) -> Duration {
        if self.arming.is_some() { self.begun.elapsed() } else { self.timeout }
    }
}
