//! How a failure shows, and what the faults before it have done.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Effect;

/// What a fault does, as far as that tells bugs apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Impact {
    /// A node is stopped, and loses what it has not synced.
    UnsyncedLost,
    /// A disk refuses calls.
    DiskRefuses,
    /// Any other effect.
    #[serde(untagged)]
    Other(Effect),
}

impl Impact {
    /// The effects that count, the main ones first.
    pub const EFFECTS: [Effect; 12] = {
        use Effect::*;
        [
            DataDamaged,
            VersionChanged,
            Leaves,
            Joins,
            Stopped,
            Operated,
            LinkCut,
            Suspended,
            Starved,
            ClockWrong,
            Slowed,
            LinkDegraded,
        ]
    };

    pub(crate) fn all() -> impl Iterator<Item = Impact> {
        [Impact::UnsyncedLost, Impact::DiskRefuses].into_iter().chain(Impact::EFFECTS.map(Impact::Other))
    }

    /// Whether it concerns what is on a disk.
    pub fn is_of_disk(self) -> bool {
        matches!(self, Impact::UnsyncedLost | Impact::DiskRefuses | Impact::Other(Effect::DataDamaged))
    }
}

/// How a bug shows.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Symptom {
    /// The name of the anomaly.
    pub anomaly: String,
    /// The [general form](crate::general_line) of the log line that tells its cause, if there is one.
    pub fatal_line: Option<String>,
}

impl fmt::Display for Symptom {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.anomaly)?;
        self.fatal_line.iter().try_for_each(|line| write!(out, ": {line}"))
    }
}
