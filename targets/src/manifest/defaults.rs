//! The settings of a run that a manifest chooses for its system. The command line overrides them.

use super::Manifest;
use super::tables::{Millis, Rate};

/// A manifest's defaults for its runs. `None`: that of the workload, or of Ordeal.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Defaults {
    /// The faults, in the syntax of `--faults`.
    pub faults: Option<String>,
    /// The duration of the load with faults.
    pub duration_ms: Option<u64>,
    /// The duration of the warm-up.
    pub warmup_ms: Option<u64>,
    /// Operations per second; the inner `None` is the maximum.
    pub rate: Option<Option<f64>>,
    /// The number of clients.
    pub concurrency: Option<usize>,
    /// The number of keys.
    pub keys: Option<u64>,
    /// The timeout of an operation.
    pub op_timeout_ms: Option<u64>,
    /// The timeout for nodes to become ready.
    pub ready_timeout_ms: Option<u64>,
}

/// The manifest's key `faults`.
pub fn named_faults(manifest: &Manifest) -> Option<&str> {
    manifest.faults.as_deref()
}

impl Manifest {
    /// Its defaults for runs.
    pub fn defaults(&self) -> Defaults {
        let ms = |time: Option<Millis>| time.map(|Millis(ms)| ms);
        Defaults {
            faults: self.faults.as_deref().or(self.usual_faults()).map(str::to_owned),
            duration_ms: ms(self.duration),
            warmup_ms: ms(self.warmup),
            rate: self.rate.map(|Rate(rate)| rate),
            concurrency: self.concurrency,
            keys: self.keys,
            op_timeout_ms: ms(self.op_timeout),
            ready_timeout_ms: ms(self.ready_timeout),
        }
    }
}
