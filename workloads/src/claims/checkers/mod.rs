//! The checkers of `claims`: decisions follow the verdicts, responses match the core version that they name, each
//! premium adjustment is applied once and completely, and documents are never lost.

mod constants;
mod decisions;
mod documents;
mod premiums;
mod versions;

use std::collections::BTreeMap;

pub(super) use constants::constants;
pub(super) use decisions::Decisions;
pub(super) use documents::Documents;
use ordeal_checkers::{FINAL_READS, Phases};
use ordeal_core::{Anomaly, Finding, History, Key, Operation};
pub(super) use premiums::Premiums;
use serde::Deserialize;
pub(super) use versions::CoreVersions;

use crate::report::{Report, which};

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

/// The name of the policy or claim that the operation is about.
fn name_of(op: &Operation<'_>) -> String {
    op.key().map(Key::to_string).unwrap_or_default()
}

/// The finding; outputs that cannot be parsed make it `Unknown` if there is no anomaly.
fn conclude(name: &str, anomalies: Vec<Anomaly>, unread: &[String], fine: String, checked: usize) -> Finding {
    Report::of(anomalies, unread).finding(name, fine, checked == 0)
}

/// When the final reads began, if they did.
fn final_reads_begin(history: &History) -> Option<u64> {
    Phases::of(history).began(FINAL_READS).map(|(time_ns, _)| time_ns)
}

#[cfg(test)]
mod tests;
