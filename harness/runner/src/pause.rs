//! Pauses: between retries, and until a deadline.

use std::time::Duration;

use ordeal_core::BoxFuture;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::advance::{Awaited, Deadline};
use crate::waits::Wait;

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

/// Why no further attempt follows.
pub(crate) enum GaveUp {
    Interrupted,
    TimedOut,
}

/// The attempts at one request.
pub(crate) struct Retry<'a> {
    deadline: &'a Deadline,
    awaited: Awaited<'a>,
    interrupt: &'a watch::Receiver<bool>,
    wait: &'a Wait,
    begun: Instant,
    backoff: Backoff,
}

impl<'a> Retry<'a> {
    /// The progress of `awaited` extends the deadline, and `wait` shows that to the user.
    pub(crate) fn new(
        deadline: &'a Deadline,
        awaited: Awaited<'a>,
        interrupt: &'a watch::Receiver<bool>,
        wait: &'a Wait,
    ) -> Self {
        Retry { deadline, awaited, interrupt, wait, begun: Instant::now(), backoff: Backoff::default() }
    }

    /// Backs off after a failed attempt, or returns at once if that was the last one.
    pub(crate) async fn pause(&mut self) -> Result<(), GaveUp> {
        let end = self.deadline.end(self.awaited);
        self.wait.extend(end - self.begun);
        if *self.interrupt.borrow() {
            return Err(GaveUp::Interrupted);
        }
        if Instant::now() >= end {
            return Err(GaveUp::TimedOut);
        }
        self.backoff.wait().await;
        Ok(())
    }

    pub(crate) fn elapsed_ms(&self) -> u64 {
        self.begun.elapsed().as_millis() as u64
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

/// `None` if there is no future, or `stop` becomes true before it ends.
pub(crate) async fn until_stopped<T>(
    future: Option<BoxFuture<'static, T>>,
    mut stop: watch::Receiver<bool>,
) -> Option<T> {
    tokio::select! {
        output = future? => Some(output),
        _ = stop.wait_for(|stopped| *stopped) => None,
    }
}
