//! The checkers of `inventory`.

mod availability;
mod conflicts;
mod levels;
mod sessions;
mod siblings;
mod updates;

pub(super) use availability::AVAILABILITY;
pub(super) use conflicts::CONFLICTS;
pub(super) use levels::LEVELS;
pub(super) use sessions::SESSIONS;

use ordeal_core::Operation;
use ordeal_core::internal::rules::{CheckerRules, Rule};
use serde_json::Value;

use crate::responses::{Constant, response_to};

const AGREEMENT: Rule = Rule {
    sentence: "In the end, all warehouses agree",
    anomalies: &["divergence"],
    cause: "replication gives up on a peer, or merging depends on the order",
    evidence: "",
};

pub(super) const CONVERGENCE_RULES: CheckerRules = CheckerRules::new("convergence", &[AGREEMENT]);

pub(super) const RULES: &[CheckerRules] =
    &[levels::RULES, conflicts::RULES, sessions::RULES, CONVERGENCE_RULES, availability::RULES];

/// What never changes: the response to a request.
pub(super) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    match op.f() {
        "move" | "count" => vec![response_to(&op.input()[1], output)],
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests;
