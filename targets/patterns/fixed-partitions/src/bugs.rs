//! The planted bugs; `--bug` enables one.

ordeal_kit::bugs! {
    RoutingByNodeCount = "routing-by-node-count":
        "an account's partition depends on the number of nodes, so it changes when a node joins",
    AllPartitionsMoved = "all-partitions-moved":
        "a node that joins causes a new assignment of all partitions, not only of those needed for balance",
    LeaverNotEmptied = "leaver-not-emptied":
        "the partitions of a node that leaves are reassigned at once, without their data",
    OldPartitionsBack = "old-partitions-given-back":
        "a node that replaces one that left gets back its old partitions, without their data",
    HandoffWithoutFencing = "handoff-without-fencing":
        "the old owner of a partition continues to serve it during and after the handoff",
    RequestsLeftBehind = "requests-left-behind":
        "a partition moves without its request records, so the new owner does not recognize retries",
    HalfTransfer = "half-transfer":
        "a participant confirms a commit before it applies it, so a crash in between leaves half a transfer",
    LostCommitRecord = "lost-commit-record":
        "the coordinator does not store its commit decision, so a participant that asks later aborts",
    PayeeNotLocked = "payee-not-locked":
        "a participant votes yes without locking the account, so two transfers can get the same version of it",
    PrepareNotDurable = "prepare-not-durable":
        "a participant votes yes before its vote is on disk",
    InDoubtCommits = "in-doubt-commits":
        "a participant in doubt that cannot reach the coordinator commits after a timeout",
    InDoubtAborts = "in-doubt-aborts":
        "a participant that restarts in doubt aborts without asking for the decision",
    RetryAppliedTwice = "retry-applied-twice":
        "a retried transfer is not recognized and takes effect again",
    SnapshotNotConfirmed = "snapshot-not-confirmed":
        "a snapshot of several nodes reads each only once, without confirming that nothing changed",
    LockedRead = "locked-read":
        "a read of an account that a transfer in doubt has locked returns the old balance",
    AckBeforeSync = "ack-before-sync":
        "writes are acknowledged before they are on disk",
    HandoffLocksNode = "handoff-locks-node":
        "a node serves none of its accounts during a handoff, which takes 12 s for the first node that joins",
}
