//! The planted bugs; `--bug` enables one.

ordeal_kit::bugs! {
    OneVoteSuffices = "one-vote-suffices":
        "the first department that votes decides a claim, instead of two of three",
    VotesLostOnRestart = "votes-lost-on-restart":
        "snapshots lack the departments' votes, so a core node that restarts from one has lost them",
    StaleCoreRead = "stale-core-read":
        "a core node answers reads from its own, possibly stale state, without asking the leader",
    EpochIgnored = "epoch-ignored":
        "a data node does not wait for the core version that a request or a document requires",
    LeaseWithoutFencing = "lease-without-fencing":
        "the core ignores the fencing token of a premium adjustment, so one that has lost its lease still commits",
    AdjustedAgain = "adjusted-again":
        "a retried premium adjustment is not recognized and takes effect again",
    WatchGap = "watch-gap":
        "a lagging data node continues with the oldest change that the core still has, and misses earlier ones",
    OneHomeSuffices = "one-home-suffices":
        "a document is acknowledged when one of its homes has stored it; the others may never get it",
    AllHomesNeeded = "all-homes-needed":
        "a document is only acknowledged when all its homes have stored it, instead of a majority",
    LeaseNeverExpires = "lease-never-expires":
        "no node takes the lease from a holder that makes no progress, so a lost holder stops all adjustments",
}
