//! The durable state of this node's partitions, which alone determines what the node may serve.
//!
//! The handoff of a partition takes these steps, each durable before the next:
//!
//! 1. the source rejects new transfers (*draining*) and waits until none is undecided;
//! 2. it copies all rows to the target, which stores them without serving them (*staged*);
//! 3. the source gives the partition up (*sealed*);
//! 4. the map names the target as the owner, at the next epoch;
//! 5. the target sees the new map and serves the partition; the source sees it and deletes its rows (*gone*).
//!
//! Before step 3 the source can cancel and serve again; after it, only if the map rejects the target because that has
//! left the cluster. Attempts are numbered, so that a delayed copy of an earlier attempt cannot replace a later one.
//! The state `gone` is stored too, because the first owner must not create the empty partition twice.

use std::collections::BTreeMap;

use ordeal_kit::store::StoreError;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use crate::map::{Map, Owner, Part};
use crate::rows::{self, ReadRows, Row, Rows, get, put, under};

/// The state of a partition on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    Serving,
    Draining,
    Sealed,
    Staged,
    Gone,
}

/// A node's record of a partition that it owns, has owned or will own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ownership {
    pub(crate) stage: Stage,
    /// The epoch at which this node owns the partition or will own it; for `Gone`, that of the next owner.
    pub(crate) epoch: u64,
    /// The number of handoff attempts at this epoch; for `Staged`, the attempt that sent the copy.
    pub(crate) attempt: u64,
    /// The target of the handoff.
    pub(crate) to: Option<usize>,
}

/// This node's record of a partition.
pub(crate) fn own(rows: &dyn ReadRows, partition: usize) -> Result<Option<Ownership>, StoreError> {
    get(rows, &rows::own(partition))
}

/// Whether this node may change the partition at this epoch.
pub(crate) fn serves(rows: &dyn ReadRows, part: Part, bug: Option<Bug>) -> Result<bool, StoreError> {
    let unfenced = bug == Some(Bug::HandoffWithoutFencing);
    let may = |own: Ownership| match own.stage {
        Stage::Serving => true,
        Stage::Draining | Stage::Sealed => unfenced,
        Stage::Staged | Stage::Gone => false,
    };
    Ok(own(rows, part.partition)?.is_some_and(|own| own.epoch == part.epoch && may(own)))
}

/// Whether this node may read the partition at this epoch.
pub(crate) fn readable(rows: &dyn ReadRows, part: Part, bug: Option<Bug>) -> Result<bool, StoreError> {
    let draining = own(rows, part.partition)?;
    let draining = draining.is_some_and(|own| own.stage == Stage::Draining && own.epoch == part.epoch);
    Ok(draining || serves(rows, part, bug)?)
}

/// This node's records of all partitions.
pub(crate) fn all(rows: &dyn ReadRows) -> Result<BTreeMap<usize, Ownership>, StoreError> {
    let rows = under::<Ownership>(rows, rows::OWN)?;
    // The keys are always numbers.
    Ok(rows.into_iter().filter_map(|(partition, own)| Some((partition.parse().ok()?, own))).collect())
}

/// The partitions that this node must start to serve or delete according to the map, with their new state.
pub(crate) fn pending_changes(
    known: &BTreeMap<usize, Ownership>,
    map: &Map,
    node: usize,
    bug: Option<Bug>,
) -> Vec<(usize, Stage)> {
    let without_copy = matches!(bug, Some(Bug::LeaverNotEmptied | Bug::OldPartitionsBack));
    let change = |partition: usize, owner: &Owner| match known.get(&partition) {
        _ if without_copy
            && owner.node == node
            && known.get(&partition).is_none_or(|own| own.epoch < owner.epoch) =>
        {
            Some(Stage::Serving)
        }
        None if owner.node == node && owner.epoch == 1 => Some(Stage::Serving),
        Some(own) if owner.node == node => {
            (own.stage == Stage::Staged && own.epoch == owner.epoch).then_some(Stage::Serving)
        }
        Some(own) => outdated_at(*own, owner.epoch).then_some(Stage::Gone),
        None => None,
    };
    let owners = map.owners.iter().enumerate();
    owners.filter_map(|(partition, owner)| Some((partition, change(partition, owner)?))).collect()
}

/// Applies the map: starts to serve partitions that this node now owns, and deletes those that it has lost. Returns
/// whether anything changed.
pub(crate) fn follow(
    rows: &mut dyn Rows,
    map: &Map,
    node: usize,
    bug: Option<Bug>,
) -> Result<bool, StoreError> {
    let changes = pending_changes(&all(rows)?, map, node, bug);
    for &(partition, stage) in &changes {
        if stage == Stage::Gone {
            for (key, _) in rows.rows(&rows::partition(partition))? {
                rows.remove(&key)?;
            }
        }
        let own = Ownership { stage, epoch: map.owners[partition].epoch, attempt: 0, to: None };
        put(rows, &rows::own(partition), &own)?;
    }
    Ok(!changes.is_empty())
}

/// Whether this node's record is outdated, given that another node owns the partition at this epoch.
fn outdated_at(own: Ownership, epoch: u64) -> bool {
    match own.stage {
        Stage::Gone => false,
        // It was staged here, but then handed to another node.
        Stage::Staged => own.epoch <= epoch,
        Stage::Serving | Stage::Draining | Stage::Sealed => own.epoch < epoch,
    }
}

/// Whether this node has no data that others need. Staged copies on a leaving node are not needed, because it can no
/// longer become an owner.
pub(crate) fn has_nothing(rows: &dyn ReadRows) -> Result<bool, StoreError> {
    Ok(all(rows)?.values().all(|own| matches!(own.stage, Stage::Gone | Stage::Staged)))
}

/// Step 1: rejects new transfers, and returns the number of the attempt. `None`: this node does not serve the
/// partition.
pub(crate) fn drain(rows: &mut dyn Rows, part: Part, to: usize) -> Result<Option<u64>, StoreError> {
    let Some(own) =
        own(rows, part.partition)?.filter(|own| own.stage == Stage::Serving && own.epoch == part.epoch)
    else {
        return Ok(None);
    };
    let attempt = own.attempt + 1;
    put(
        rows,
        &rows::own(part.partition),
        &Ownership { stage: Stage::Draining, attempt, to: Some(to), ..own },
    )?;
    Ok(Some(attempt))
}

/// Whether no transfer of the partition is undecided.
pub(crate) fn drained(rows: &dyn ReadRows, partition: usize) -> Result<bool, StoreError> {
    Ok(rows.rows(&rows::locks(partition))?.is_empty())
}

/// Cancels draining, and serves the partition again.
pub(crate) fn undrain(rows: &mut dyn Rows, partition: usize) -> Result<(), StoreError> {
    match own(rows, partition)? {
        Some(own) if own.stage == Stage::Draining => {
            put(rows, &rows::own(partition), &Ownership { stage: Stage::Serving, to: None, ..own })
        }
        _ => Ok(()),
    }
}

/// Step 2 at the source: all rows of the partition.
pub(crate) fn copy(rows: &dyn ReadRows, partition: usize, bug: Option<Bug>) -> Result<Vec<Row>, StoreError> {
    let mut copied = rows.rows(&rows::partition(partition))?;
    if bug == Some(Bug::RequestsLeftBehind) {
        let requests = rows::requests(partition);
        copied.retain(|(key, _)| !key.starts_with(&requests));
    }
    Ok(copied)
}

/// Step 2 at the target: stores the rows, to be served at this epoch. False: it already owns the partition, or has the
/// copy of a later attempt.
pub(crate) fn stage(
    rows: &mut dyn Rows,
    part: Part,
    attempt: u64,
    copied: &[Row],
) -> Result<bool, StoreError> {
    let prefix = rows::partition(part.partition);
    let outdated = match own(rows, part.partition)? {
        None => false,
        Some(own) => match own.stage {
            Stage::Gone => own.epoch >= part.epoch,
            Stage::Staged => (own.epoch, own.attempt) >= (part.epoch, attempt),
            Stage::Serving | Stage::Draining | Stage::Sealed => true,
        },
    };
    if outdated || copied.iter().any(|(key, _)| !key.starts_with(&prefix)) {
        return Ok(false);
    }
    for (key, _) in rows.rows(&prefix)? {
        rows.remove(&key)?;
    }
    for (key, row) in copied {
        rows.put_row(key, row)?;
    }
    let staged = Ownership { stage: Stage::Staged, epoch: part.epoch, attempt, to: None };
    put(rows, &rows::own(part.partition), &staged)?;
    Ok(true)
}

/// Step 3. False: the attempt was cancelled.
pub(crate) fn seal(rows: &mut dyn Rows, partition: usize, attempt: u64) -> Result<bool, StoreError> {
    match own(rows, partition)? {
        Some(own) if own.stage == Stage::Draining && own.attempt == attempt => {
            put(rows, &rows::own(partition), &Ownership { stage: Stage::Sealed, ..own })?;
            Ok(true)
        }
        _ => Ok(false),
    }
}

/// Serves the partition again, after the map has rejected this attempt for good.
pub(crate) fn unseal(rows: &mut dyn Rows, partition: usize, attempt: u64) -> Result<(), StoreError> {
    match own(rows, partition)? {
        Some(own) if own.stage == Stage::Sealed && own.attempt == attempt => {
            put(rows, &rows::own(partition), &Ownership { stage: Stage::Serving, to: None, ..own })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
