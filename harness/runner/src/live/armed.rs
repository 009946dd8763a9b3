//! Faults that wait for a point while their caller acts: arm, act, and then ask whether the fault fired.

use std::sync::Arc;

use ordeal_core::{Arming, FaultStep};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use super::LiveCluster;
use super::requested::Injected;
use crate::{CallError, RunError};

type Outcome = Result<Option<Injected>, CallError>;

/// A fault that waits for its point, and holds the locks of its nodes meanwhile. Dropping it disarms the fault, and so
/// does the end of its cluster.
pub struct Armed {
    arming: Arc<Arming>,
    task: JoinHandle<Outcome>,
}

impl Armed {
    /// Whether the fault has noticed its point so far, which may take it a few milliseconds.
    pub fn has_fired(&self) -> bool {
        self.arming.fired.is_set()
    }

    /// Ends the wait. If a node reached the point before this call, returns the proved injection, which stays until
    /// [`LiveCluster::heal`]. A fault that has not fired is healed.
    ///
    /// # Errors
    /// If it fired but was not proved, or the cluster has failed.
    pub async fn disarm(mut self) -> Outcome {
        self.arming.disarmed.set();
        self.outcome().await
    }

    async fn outcome(&mut self) -> Outcome {
        (&mut self.task).await.map_err(|error| RunError::Harness(error.to_string()))?
    }
}

impl Drop for Armed {
    fn drop(&mut self) {
        self.arming.disarmed.set();
    }
}

async fn inject(
    cluster: Arc<LiveCluster>,
    step: FaultStep,
    arming: Arc<Arming>,
    mut is_ending: watch::Receiver<bool>,
) -> Outcome {
    let disarm_at_end = async {
        _ = is_ending.wait_for(|is_ending| *is_ending).await;
        arming.disarmed.set();
        std::future::pending().await
    };
    let injected = tokio::select! {
        injected = cluster.inject_with(step, Some(Arc::clone(&arming))) => injected,
        never = disarm_at_end => never,
    };
    let has_missed = arming.armed.is_set() && !arming.fired.is_set();
    match injected {
        // A full disk is proved even if no call has met it.
        Ok(injected) if has_missed => cluster.heal(Some(injected.id)).await.map(|_| None),
        Err(CallError::NotProved { .. }) if has_missed => Ok(None),
        injected => injected.inspect(|_| arming.fired.set()).map(Some),
    }
}

impl LiveCluster {
    /// Like [`LiveCluster::inject`], but returns as soon as the fault waits for its point: a call on a disk, or a line in a
    /// log. Any other fault fires at once.
    ///
    /// # Errors
    /// Why it cannot be armed now.
    pub async fn arm(self: &Arc<Self>, step: FaultStep) -> Result<Armed, CallError> {
        let arming = Arc::new(Arming::default());
        let injection = inject(Arc::clone(self), step, Arc::clone(&arming), self.is_ending.subscribe());
        let (running, ended) = oneshot::channel::<()>();
        let task = tokio::spawn(async move {
            let _running = running;
            injection.await
        });
        let mut armed = Armed { arming, task };
        tokio::select! {
            () = armed.arming.armed.wait() => {}
            _ = ended => {}
        }
        if !armed.arming.armed.is_set() && !armed.has_fired() {
            // Only an error ends the task so early.
            armed.outcome().await?;
        }
        Ok(armed)
    }
}
