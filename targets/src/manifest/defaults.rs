//! The settings of a run that a manifest chooses for its system. The command line overrides them.

use serde::de::Error;
use serde::{Deserialize, Deserializer};

use super::Manifest;

/// A manifest's defaults for its runs. `None`: that of the workload, or of Ordeal.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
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

/// A duration with a unit, in milliseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Millis(pub(super) u64);

impl<'de> Deserialize<'de> for Millis {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let us = toml::Value::deserialize(from)?.as_str().and_then(ordeal_core::arguments::time_us);
        let us = us.ok_or_else(|| {
            D::Error::custom("expected a duration in quotes, like \"500ms\", \"30s\" or \"2m\"")
        })?;
        Ok(Millis(us.div_ceil(1_000)))
    }
}

/// Operations per second; `None` is the maximum.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rate(Option<f64>);

impl<'de> Deserialize<'de> for Rate {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match toml::Value::deserialize(from)? {
            toml::Value::Integer(rate) => Ok(Rate(Some(rate as f64))),
            toml::Value::Float(rate) => Ok(Rate(Some(rate))),
            toml::Value::String(word) if word == "max" => Ok(Rate(None)),
            _ => Err(D::Error::custom("expected a number of operations per second, or \"max\"")),
        }
    }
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
