//! Anti-entropy: a replica asks one peer after another what it has, and fetches what is missing. So every update reaches
//! every replica in the end, also if nobody reads it.
//!
//! It only adds entries and newer summaries, as any update does, so reads and writes need not know of it.

use std::sync::Arc;
use std::time::Duration;

use ordeal_kit::{Id, info_throttled};

use crate::protocol::{Entries, Update, VersionOrder, missing};
use crate::replicas::{Query, ReplicaError, Replicas};
use crate::store::Outline;

/// The pause before each peer is asked.
pub(crate) const PAUSE: Duration = Duration::from_millis(300);

/// Catches up with each peer in turn, forever.
pub(crate) async fn follow_peers(replicas: Arc<Replicas>, order: VersionOrder) {
    let peers = (1..replicas.nodes).map(|offset| (replicas.own + offset) % replicas.nodes);
    for peer in peers.cycle() {
        tokio::time::sleep(PAUSE).await;
        if let Err(why) = fetch_from(&replicas, peer, order).await {
            tracing::debug!(peer, %why, "cannot catch up");
        }
    }
}

async fn fetch_from(replicas: &Replicas, peer: usize, order: VersionOrder) -> Result<(), ReplicaError> {
    let theirs = replicas.outlines(peer).await?;
    let mut own = replicas.store.outlines()?;
    for (patient, Outline { digest, version }) in theirs {
        let held = own.remove(&patient).unwrap_or_default();
        if digest != held.digest {
            fetch_entries(replicas, peer, &patient).await?;
        }
        if version.is_some_and(|theirs| held.version.is_none_or(|held| order.compare(&theirs, &held).is_gt()))
        {
            fetch_summary(replicas, peer, patient).await?;
        }
    }
    Ok(())
}

async fn fetch_entries(replicas: &Replicas, peer: usize, patient: &Id) -> Result<(), ReplicaError> {
    let held = replicas.store.set(patient)?;
    let theirs = replicas.offer(peer, patient, Entries::new(), &held).await?;
    let entries = missing(&theirs, &held.entries);
    if !entries.is_empty() {
        replicas.store.update(Update::Entries { patient: patient.clone(), entries }).await?;
        info_throttled!("fetched entries of {patient} from {}", replicas.peers.id(peer));
    }
    Ok(())
}

async fn fetch_summary(replicas: &Replicas, peer: usize, patient: Id) -> Result<(), ReplicaError> {
    let register = replicas.query(peer, &Query { patient: patient.clone(), request_id: None }).await?;
    if let Some(cell) = register.cell {
        replicas.store.update(Update::Summary { patient, cell }).await?;
    }
    Ok(())
}
