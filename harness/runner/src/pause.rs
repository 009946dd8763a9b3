//! Pauses: between retries, and until a deadline.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// A pause that doubles each time, up to a limit.
#[derive(Default)]
pub(crate) struct Backoff(Duration);

impl Backoff {
    pub(crate) async fn wait(&mut self) {
        self.0 = (2 * self.0).clamp(PAUSE_MIN, PAUSE_MAX);
        tokio::time::sleep(self.0).await;
    }
}

/// Waits until `deadline`, or until `stop` is set; returns whether it was stopped. A deadline that has passed takes
/// precedence.
pub(crate) async fn wait_until(deadline: Instant, stop: &mut watch::Receiver<bool>) -> bool {
    tokio::select! {
        biased;
        () = tokio::time::sleep_until(deadline) => false,
        Ok(_) = stop.wait_for(|stopped| *stopped) => true,
    }
}
