//! What earlier releases offered.

use std::panic::{RefUnwindSafe, UnwindSafe};

use ordeal_core::Cluster;

use crate::{LiveCluster, Progress, RunConfig, RunError};

// Its channel hides these traits, but the value in it is only ever replaced as a whole.
impl UnwindSafe for Progress {}
impl RefUnwindSafe for Progress {}

/// The former name of [`RunConfig`].
#[deprecated(note = "renamed to `RunConfig`")]
pub type Audit = RunConfig;

/// Starts the cluster with all faults prepared, passes it to `act`, and stops everything again.
///
/// # Errors
/// If the cluster does not start, or cannot be stopped completely.
#[deprecated(note = "use `LiveCluster`")]
#[allow(deprecated, reason = "the signature of earlier releases")]
pub async fn rehearse<T>(audit: &Audit, act: impl AsyncFnOnce(&dyn Cluster) -> T) -> Result<T, RunError> {
    let cluster = LiveCluster::create(audit.clone()).await?;
    let no_processes = || RunError::Plan("the target has no processes".to_owned());
    match cluster.start().await.and_then(|()| cluster.processes().ok_or_else(no_processes)) {
        Ok(processes) => {
            let done = act(processes).await;
            cluster.stop_completely(Ok(())).await.map(|()| done)
        }
        Err(error) => cluster.stop_completely(Err(error)).await.and_then(|()| Err(no_processes())),
    }
}
