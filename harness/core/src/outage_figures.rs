//! How clients have fared with and without faults. The checker `outage` measures it.

use serde::{Deserialize, Serialize};

/// The outages of a run.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct OutageFigures {
    /// The longest.
    pub longest_ms: Option<f64>,
    /// The longest that no fault has forced.
    pub longest_not_forced_ms: Option<f64>,
    /// The operations while no fault was active.
    pub outside_faults: LoadFigures,
    /// The others.
    pub inside_faults: LoadFigures,
    /// Those during each fault.
    pub by_fault: Option<Vec<FaultFigures>>,
}

/// A group of operations. Quantiles are those of the successful ones.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LoadFigures {
    /// Their number.
    pub operations: Option<u64>,
    /// The share that failed or was slow.
    pub bad_share: Option<f64>,
    /// The median.
    pub latency_ms_p50: Option<f64>,
    /// The 99th percentile.
    pub latency_ms_p99: Option<f64>,
    /// The greatest of all.
    pub latency_ms_max: Option<f64>,
}

/// The effect of one fault.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultFigures {
    /// Its kind.
    pub fault: String,
    /// The ids of its nodes.
    pub nodes: Vec<String>,
    /// Its start.
    pub from_ms: f64,
    /// Its end, or that of the load.
    pub healed_ms: f64,
    /// The outage that counts for it.
    pub outage_ms: Option<f64>,
    /// The part of that after the healing.
    pub recovery_ms: Option<f64>,
    /// The operations during it.
    #[serde(flatten)]
    pub load: LoadFigures,
}
