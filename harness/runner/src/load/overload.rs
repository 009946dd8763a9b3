//! Sends less to a system whose requests keep timing out, because each abandoned request still waits in its queue.
//!
//! Only timeouts without an active fault count, so the clients of a node that is cut off go on sending. The workers
//! that have timed out take turns, so one request is always under way, and shows at once when the system is back.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use ordeal_os::mutex::lock;
use tokio::sync::MutexGuard;
use tokio::time::Instant;

/// The system is overloaded after this many timeouts for each worker.
const ROUNDS: usize = 2;
/// The interval at which a waiting worker looks whether it may go on.
const INTERVAL: Duration = Duration::from_millis(20);

pub(super) struct Overload {
    workers: usize,
    timeouts: Mutex<Timeouts>,
    turn: tokio::sync::Mutex<()>,
}

/// Those since one of their functions has last succeeded. Reads may succeed while writes pile up.
#[derive(Default)]
struct Timeouts {
    count: usize,
    functions: BTreeSet<String>,
}

impl Overload {
    pub(super) fn new(workers: usize) -> Self {
        Overload { workers, timeouts: Mutex::default(), turn: tokio::sync::Mutex::default() }
    }

    pub(super) fn observe_timeout(&self, f: &str) {
        let mut timeouts = lock(&self.timeouts);
        timeouts.count += 1;
        timeouts.functions.insert(f.to_owned());
    }

    pub(super) fn observe_success(&self, f: &str) {
        let mut timeouts = lock(&self.timeouts);
        if timeouts.functions.contains(f) {
            *timeouts = Timeouts::default();
        }
    }

    /// Waits for the worker's turn while the system is overloaded, unless `must_send`. The wait has a `limit`, because
    /// the worker whose turn it is may need this one.
    pub(super) async fn turn(
        &self,
        limit: Duration,
        must_send: impl Fn() -> bool,
    ) -> Option<MutexGuard<'_, ()>> {
        let deadline = Instant::now() + limit;
        let mut turn = std::pin::pin!(self.turn.lock());
        while lock(&self.timeouts).count >= ROUNDS * self.workers && !must_send() && Instant::now() < deadline
        {
            if let Ok(turn) = tokio::time::timeout(INTERVAL, &mut turn).await {
                return Some(turn);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    async fn waits(overload: &Overload, must_send: bool) -> bool {
        tokio::time::timeout(Duration::ZERO, overload.turn(HOUR, || must_send)).await.is_err()
    }

    #[tokio::test]
    async fn workers_take_turns_until_what_has_timed_out_succeeds() {
        let overload = Overload::new(2);
        (0..3).for_each(|_| overload.observe_timeout("write"));
        assert!(overload.turn(HOUR, || false).await.is_none());
        overload.observe_timeout("write");
        let _first = overload.turn(HOUR, || false).await.unwrap();
        overload.observe_success("read");
        assert!(waits(&overload, false).await && !waits(&overload, true).await);
        overload.observe_success("write");
        assert!(!waits(&overload, false).await);
    }
}
