//! What only Ordeal's own crates share. It may change in any release.

use ordeal_core::Anomaly;
use serde_json::Value;

/// An anomaly that concerns no single key.
pub fn keyless_anomaly(name: &str, message: String, events: Vec<u64>, details: Value) -> Anomaly {
    Anomaly { name: name.to_owned(), message, key: None, events, details }
}

/// ` at 20.775 s`, with the leading space. Nothing for 0, which is the time of every event in a history without times.
pub fn at_time(time_ns: u64) -> String {
    if time_ns == 0 { String::new() } else { format!(" at {:.3} s", time_ns as f64 / 1e6 / 1e3) }
}
