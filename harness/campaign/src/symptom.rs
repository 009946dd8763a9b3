//! How a failure shows, and what the faults before it have done.

use std::fmt;

use ordeal_core::{Effect, Injection};
use ordeal_nemesis::{Group, Registry};
use serde::{Deserialize, Serialize};

/// So many of the first runs with a symptom are kept.
pub const KEPT_RUNS: usize = 3;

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
    const EFFECTS: [Effect; 12] = {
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

    /// The main impact of an injection.
    pub fn of(fault: &Injection) -> Option<Impact> {
        use Effect::{Starved, Stopped};
        let effect = Impact::EFFECTS.into_iter().find(|effect| fault.effects.has(*effect))?;
        Some(match (effect, Registry::BUILT_IN.spec(&fault.fault).group) {
            (Stopped, _) if Registry::BUILT_IN.has_cut_power(fault) => Impact::UnsyncedLost,
            (Starved, Group::Disk) => Impact::DiskRefuses,
            _ => Impact::Other(effect),
        })
    }

    /// Whether it concerns what is on a disk.
    pub fn is_of_disk(self) -> bool {
        matches!(self, Impact::UnsyncedLost | Impact::DiskRefuses | Impact::Other(Effect::DataDamaged))
    }
}

/// How a bug shows.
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
