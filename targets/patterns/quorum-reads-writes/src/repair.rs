//! Read repair: sends the result of a read to the replicas that returned older data.
//!
//! It runs in the background on a best-effort basis; no guarantee depends on it. `catch_up.rs` does the rest.

use std::sync::Arc;

use ordeal_kit::{Id, info_throttled};
use tokio::sync::Semaphore;

use crate::gather::Gathered;
use crate::protocol::{Cell, Entries, Register, Update, VersionOrder, missing};
use crate::replicas::{EncodedUpdate, Replicas};

/// Concurrent read repairs; above this limit, repairs are skipped.
const REPAIRS_MAX: usize = 256;

/// Starts read repairs.
pub(crate) struct Repairs {
    replicas: Arc<Replicas>,
    order: VersionOrder,
    free: Arc<Semaphore>,
}

impl Repairs {
    pub(crate) fn new(replicas: Arc<Replicas>, order: VersionOrder) -> Self {
        Repairs { replicas, order, free: Arc::new(Semaphore::new(REPAIRS_MAX)) }
    }

    /// Sends a summary to the replicas that returned an older one.
    pub(crate) fn summary(&self, patient: &Id, cell: &Cell, gathered: Gathered<Register>) {
        let order = self.order;
        let patient = patient.clone();
        let cell = cell.clone();
        self.start(gathered, move |register| {
            let older = order.replaces(&cell, register.cell.as_ref());
            older.then(|| Update::Summary { patient: patient.clone(), cell: cell.clone() })
        });
    }

    /// Sends entries to the replicas that lack them.
    pub(crate) fn entries(&self, patient: &Id, set: &Arc<Entries>, gathered: Gathered<Arc<Entries>>) {
        let patient = patient.clone();
        let set = Arc::clone(set);
        self.start(gathered, move |held| {
            let entries = missing(&set, &held);
            (!entries.is_empty()).then(|| Update::Entries { patient: patient.clone(), entries })
        });
    }

    /// Sends each replica the update that its answer lacks: first those of the quorum, then later ones.
    fn start<T: Send + 'static>(
        &self,
        mut gathered: Gathered<T>,
        lacks: impl Fn(T) -> Option<Update> + Send + Sync + 'static,
    ) {
        let Ok(permit) = Arc::clone(&self.free).try_acquire_owned() else { return };
        let replicas = Arc::clone(&self.replicas);
        tokio::spawn(async move {
            let _permit = permit;
            for (node, answer) in gathered.answers {
                repair(&replicas, node, lacks(answer)).await;
            }
            while let Some((node, answer)) = gathered.late.recv().await {
                repair(&replicas, node, answer.ok().and_then(&lacks)).await;
            }
        });
    }
}

async fn repair(replicas: &Replicas, node: usize, update: Option<Update>) {
    let Some(update) = update else { return };
    let (part, patient) = match &update {
        Update::Summary { patient, .. } => ("summary", patient.clone()),
        Update::Entries { patient, .. } => ("entries", patient.clone()),
    };
    let outcome = match EncodedUpdate::new(update) {
        Ok(encoded) => replicas.update(node, &encoded).await,
        Err(why) => Err(why.into()),
    };
    match outcome {
        Ok(()) => info_throttled!("repaired the {part} of {patient} on {}", replicas.peers.id(node)),
        Err(why) => tracing::debug!(node, %why, "cannot repair a replica"),
    }
}
