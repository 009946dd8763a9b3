//! The planted bugs, switched on one at a time with `--bug`.

ordeal_kit::bugs! {
    WriteDropped = "write-dropped-in-handoff":
        "only the first round of a copy is kept, not what the source accepted from then until it was frozen",
    TwoOwners = "two-owners-accept":
        "a source that has frozen a shard keeps serving it until it deletes it, while the target already serves it",
    BoundaryLost = "boundary-key-lost":
        "a copy starts after the first customer of the shard, so the customer at which it was split is lost",
    BoundaryTwice = "boundary-key-on-both-sides":
        "the left half of a split keeps serving the customer at which the shard was split",
    OldEpoch = "old-epoch-accepted":
        "a frozen shard still serves requests that name the epoch at which it was frozen",
    DeletedEarly = "source-deleted-early":
        "the source is told to delete a shard as soon as it is frozen, before the copy is durable",
    Orphaned = "change-orphaned-by-crash":
        "a new leader does not continue a split or move that another one has begun",
    RequestsNotMoved = "requests-not-moved":
        "the record of completed requests is not copied with a shard, so its new owner repeats a retried request",
    LeaverNotEmptied = "leaver-not-emptied":
        "the shards of a leaving node are reassigned at once, without their customers",
    OldShardsBack = "old-shards-given-back":
        "a node that replaces one that left gets back the shards of the old one, but none of their data",
    StaleRouting = "stale-routing":
        "metadata nodes answer with the routing they have locally, without asking the leader",
    NeverRebalances = "never-rebalances":
        "nothing is split or moved, however uneven the load is",
    AckBeforeSync = "ack-before-sync":
        "data nodes acknowledge changes up to 500 ms before they are on disk",
    MoveLocksNode = "move-locks-node":
        "the source of the first move serves none of its customers for 12 s, also those that stay",
}
