//! Lets the load rest while nothing needs it, because an idle system costs little processor time.

use std::time::Duration;

use tokio::sync::watch;

/// Enough for a fault to take effect. An action can take far longer, and the load would cost more than it shows.
const TAIL_MAX: Duration = Duration::from_millis(300);

#[derive(Clone, Copy, Default)]
struct State {
    is_enabled: bool,
    /// How many want the load to run.
    demands: usize,
}

impl State {
    fn is_resting(self) -> bool {
        self.is_enabled && self.demands == 0
    }
}

/// Until it is enabled, the load always runs.
#[derive(Default)]
pub(crate) struct Bursts(watch::Sender<State>);

/// The load runs while this lives.
pub(crate) struct Demand<'a>(&'a Bursts);

impl Bursts {
    pub(crate) fn enable(&self) {
        self.0.send_modify(|state| state.is_enabled = true);
    }

    pub(crate) fn demand(&self) -> Demand<'_> {
        self.0.send_modify(|state| state.demands += 1);
        Demand(self)
    }

    pub(super) fn is_resting(&self) -> bool {
        self.0.borrow().is_resting()
    }

    /// Waits while the load rests, or until `stop` is set.
    pub(super) async fn rest(&self, stop: &mut watch::Receiver<bool>) {
        if self.is_resting() {
            let mut state = self.0.subscribe();
            tokio::select! {
                _ = state.wait_for(|state| !state.is_resting()) => {}
                _ = stop.wait_for(|stopped| *stopped) => {}
            }
        }
    }
}

impl Demand<'_> {
    /// Does the work, and lets the load run until that is done, but at most for [`TAIL_MAX`].
    pub(crate) async fn last_into<T>(self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        if let Ok(result) = tokio::time::timeout(TAIL_MAX, &mut work).await {
            return result;
        }
        drop(self);
        work.await
    }
}

impl Drop for Demand<'_> {
    fn drop(&mut self) {
        self.0.0.send_modify(|state| state.demands -= 1);
    }
}
