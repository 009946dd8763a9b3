//! The steps of a split and of a move, in order. The node that completes a step logs `step NAME: shard …` right after
//! it. So a fault that waits for this line stops the node at that step, for example
//! `crash-at-line(line=step frozen, all) at 2s for 12s`.

use crate::routing::{Change, ChangeStep, ShardId};

/// The name of a step.
pub(crate) type Name = &'static str;

pub(crate) const SPLIT_PLANNED: Name = "split-planned";
pub(crate) const SPLIT: Name = "split";
pub(crate) const SPLIT_DONE: Name = "split-done";
pub(crate) const MOVE_PLANNED: Name = "move-planned";
pub(crate) const COPY_BEGUN: Name = "copy-begun";
pub(crate) const SNAPSHOT_READ: Name = "snapshot-read";
pub(crate) const COPIED: Name = "copied";
pub(crate) const FREEZE_DECIDED: Name = "freeze-decided";
pub(crate) const FROZEN: Name = "frozen";
pub(crate) const REST_READ: Name = "rest-read";
pub(crate) const REST_COPIED: Name = "rest-copied";
pub(crate) const SWITCHED: Name = "switched";
pub(crate) const ACTIVATED: Name = "activated";
pub(crate) const ACTIVATION_NOTED: Name = "activation-noted";
pub(crate) const DELETED: Name = "deleted";
pub(crate) const MOVE_DONE: Name = "move-done";
pub(crate) const ABORT_DECIDED: Name = "abort-decided";
pub(crate) const KEPT: Name = "kept";
pub(crate) const ABORT_DONE: Name = "abort-done";

/// Every step: its name, who completes it, and what is true from then on.
pub const STEPS: &[(&str, &str, &str)] = &[
    (SPLIT_PLANNED, "metadata", "the routing has both halves"),
    (SPLIT, "owner", "the owner has both halves, on disk"),
    (SPLIT_DONE, "metadata", "the split is complete"),
    (MOVE_PLANNED, "metadata", "the move is committed"),
    (COPY_BEGUN, "target", "the target has recorded that it copies"),
    (SNAPSHOT_READ, "source", "the source has sent its first customers"),
    (COPIED, "target", "the target has a copy that lacks only later changes, on disk"),
    (FREEZE_DECIDED, "metadata", "the decision to freeze the source is committed"),
    (FROZEN, "source", "the source has stopped serving, on disk"),
    (REST_READ, "source", "the source has sent the last changes"),
    (REST_COPIED, "target", "the target has a complete copy, on disk"),
    (SWITCHED, "metadata", "the routing names the target, at a new epoch"),
    (ACTIVATED, "target", "the target serves"),
    (ACTIVATION_NOTED, "metadata", "it is committed that the target serves"),
    (DELETED, "source", "the source has deleted its copy; after an aborted move, the target has"),
    (MOVE_DONE, "metadata", "the move is complete"),
    (ABORT_DECIDED, "metadata", "the move is aborted: the source keeps the shard, at a new epoch"),
    (KEPT, "source", "the source serves again"),
    (ABORT_DONE, "metadata", "nothing is left of the aborted move"),
];

/// Logs that this node has completed a step for this shard.
pub(crate) fn done(step: Name, shard: ShardId) {
    tracing::info!("step {step}: shard {shard}");
}

/// The step that is complete when a change advances.
pub(crate) fn advanced(change: &Change) -> Name {
    match change.step {
        ChangeStep::Splitting { .. } => SPLIT_DONE,
        ChangeStep::Copying { .. } => FREEZE_DECIDED,
        ChangeStep::Freezing { .. } => SWITCHED,
        ChangeStep::Activating { .. } => ACTIVATION_NOTED,
        ChangeStep::Deleting { .. } => MOVE_DONE,
        ChangeStep::Aborting { .. } => ABORT_DONE,
    }
}
