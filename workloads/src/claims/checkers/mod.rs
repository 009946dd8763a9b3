//! The checkers of `claims`: decisions follow the verdicts, responses match the core version that they name, each
//! premium adjustment is applied once and completely, and documents are never lost.

mod constants;
mod decisions;
mod documents;
mod premiums;
mod versions;

use std::collections::BTreeMap;

pub(super) use constants::constants;
pub(super) use decisions::DECISIONS;
pub(super) use documents::DOCUMENTS;
use ordeal_checkers::{FINAL_READS, Phases};
use ordeal_core::{History, Operation};
pub(super) use premiums::PREMIUMS;
use serde::Deserialize;
pub(super) use versions::CORE_VERSIONS;

use crate::report::which;

/// A policy in a response. The business core has no versions, so there all are 0.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
struct Policy {
    holder: String,
    premium: i64,
    #[serde(default)]
    changed: u64,
}

/// A policy at a version, with the data node that returned it.
#[derive(Clone, Debug, Deserialize)]
struct PolicyAt {
    #[serde(default)]
    version: u64,
    policy: Option<Policy>,
    node: Option<String>,
}

/// The response to an adjustment.
#[derive(Clone, Debug, Deserialize)]
struct Adjusted {
    #[serde(default)]
    version: u64,
    premiums: BTreeMap<String, i64>,
}

/// The input of an operation.
///
/// # Errors
/// If it cannot be parsed.
fn argument<'h, T: Deserialize<'h>>(op: &Operation<'h>) -> Result<T, String> {
    T::deserialize(op.input()).map_err(|e| format!("the input of {} cannot be parsed: {e}", which(op)))
}

/// When the final reads began, if they did.
fn final_reads_begin(history: &History) -> Option<u64> {
    Phases::of(history).began(FINAL_READS).map(|(time_ns, _)| time_ns)
}

#[cfg(test)]
mod tests;
