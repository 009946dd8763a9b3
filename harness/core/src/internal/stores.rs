//! Which workloads have no timers of their own.

/// Whether the workload of this name only stores data, so that a single node has nothing left to do once it answers.
pub fn only_stores(workload: &str) -> bool {
    ["append", "bank", "counter", "log", "register", "set", "wr"].contains(&workload)
}
