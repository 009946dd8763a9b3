//! The planted bugs; `--bug` enables one.

ordeal_kit::bugs! {
    FirstConfirmation = "first-confirmation":
        "a trade is confirmed by the first confirmation instead of a majority",
    CountedTwice = "counted-twice":
        "repeated confirmations of a node are counted again",
    MismatchCounted = "mismatch-counted":
        "confirmations of different details are counted too",
    MismatchRejects = "mismatch-rejects":
        "a single confirmation of different details rejects the trade",
    CallbackRunsTwice = "callback-runs-twice":
        "a trade is executed again whenever a node learns that it is confirmed",
    EntryLeaks = "entry-leaks":
        "an expired request is answered, but stays in the waiting list",
    RepliesSwapped = "replies-swapped":
        "an outcome is returned to the oldest waiting request instead of the one that it belongs to",
    ListLost = "list-lost":
        "accepted requests are stored only in memory, so a restart loses the undecided ones",
    VoteNotKept = "vote-not-kept":
        "a node that has confirmed a trade later confirms it with different details",
    BelowHighWaterMark = "below-high-water-mark":
        "a trade is settled although one settlement node has not confirmed it",
    SettledUntold = "settled-untold":
        "a trade is reported as settled before other nodes know it",
    RetryExecutesTwice = "retry-executes-twice":
        "a retried request is treated as a new trade, and confirmed and executed again",
    ExpiryConfirms = "expiry-confirms":
        "an expired request is answered as if the trade were confirmed",
    ExpiryRejects = "expiry-rejects":
        "an expired request is answered as if the trade were rejected",
    ReadsOwnCopy = "reads-own-copy":
        "a read returns the node's own copy, which may be stale",
    UnclearIsPending = "unclear-is-pending":
        "a read that cannot determine whether a trade is confirmed returns that it is pending",
    FollowingStops = "following-stops":
        "after a failed request to a node, decisions are never fetched from it again",
    AckBeforeSync = "ack-before-sync":
        "a node sends confirmations from memory, and syncs them up to 500 ms later",
    NeedsEveryNode = "needs-every-node":
        "a node refuses new trades while any other node does not answer, although a majority could confirm them",
}
