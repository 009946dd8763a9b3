//! The planted bugs, switched on one at a time with `--bug`.

ordeal_kit::bugs! {
    AckBeforeQuorum = "ack-before-quorum":
        "the leader answers a reading before any other node has it",
    ReadWithoutReadIndex = "read-without-read-index":
        "reads answer from what this node has applied, without checking that a leader is there",
    LogNotPersisted = "log-not-persisted":
        "log and vote are acknowledged before they are on disk",
    FollowerAppliesOutOfOrder = "follower-applies-out-of-order":
        "entries that reach a node's state machine together are applied in reverse order",
    RetryAppliedTwice = "retry-applied-twice":
        "a retried request takes effect again",
    EventSkippedAfterRestart = "event-skipped-after-restart":
        "a restarted node publishes only events applied since; those it missed are never in its stream",
    NeedsEveryNode = "needs-every-node":
        "a node accepts a reading or a reset only if all other nodes answer a ping",
}
