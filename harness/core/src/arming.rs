//! What a fault that waits for a point, such as a call on a file, shares with whoever has armed it.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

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
pub struct Latch(Mutex<LatchState>);

#[derive(Debug, Default)]
struct LatchState {
    is_set: bool,
    waiters: Vec<Waker>,
}

impl Latch {
    /// Sets it.
    pub fn set(&self) {
        let mut state = self.state();
        state.is_set = true;
        state.waiters.drain(..).for_each(Waker::wake);
    }

    /// Whether it was set.
    pub fn is_set(&self) -> bool {
        self.state().is_set
    }

    /// Returns when it is set.
    pub async fn wait(&self) {
        std::future::poll_fn(|context| {
            let mut state = self.state();
            if state.is_set {
                return Poll::Ready(());
            }
            if !state.waiters.iter().any(|waiter| waiter.will_wake(context.waker())) {
                state.waiters.push(context.waker().clone());
            }
            Poll::Pending
        })
        .await;
    }

    fn state(&self) -> MutexGuard<'_, LatchState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
