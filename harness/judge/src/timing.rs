//! Anomalies that mean that something did not happen in time. They only count if the machine has kept time.

use ordeal_core::Anomaly;

/// The anomalies that were time-bound before verdicts had the mark. New ones get only the mark.
const TIME_BOUND: &[&str] = &[
    "outage-too-long",
    "unavailable",
    "two-holders",
    "no-takeover",
    "stopped-accepting",
    "entry-too-old",
    "customer-unreachable",
    "uneven-load",
    "stale-too-long",
    "not-in-time",
    "orphan-shard",
    "leftover-copy",
];

/// Whether an anomaly of this name means that something did not happen in time. For anomalies that do not say so
/// themselves, such as those of users' own checks.
pub fn is_time_bound(anomaly: &str) -> bool {
    TIME_BOUND.contains(&anomaly)
}

/// Whether the anomaly has the mark, or one of the names that still count for users' own checks and checkers.
pub fn is_about_time(anomaly: &Anomaly) -> bool {
    anomaly.is_time_bound || is_time_bound(&anomaly.name)
}
