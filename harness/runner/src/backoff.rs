//! Pauses between retries.

use std::time::Duration;

const FIRST: Duration = Duration::from_millis(5);
const LONGEST: Duration = Duration::from_millis(500);

/// A pause that doubles each time, up to a limit.
#[derive(Default)]
pub(crate) struct Backoff(Duration);

impl Backoff {
    pub(crate) async fn wait(&mut self) {
        self.0 = (2 * self.0).clamp(FIRST, LONGEST);
        tokio::time::sleep(self.0).await;
    }
}
