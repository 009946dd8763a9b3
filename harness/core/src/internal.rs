//! What only Ordeal's own crates share. It may change in any release.

mod anomalies;

pub use anomalies::TimeBound;
