//! The table of rules, with those of the general checkers in the terms of `inventory`.

use ordeal_core::rules::{Cause, CheckerRules, Rule};

use super::{availability, conflicts, levels, sessions};

const AGREEMENT: Rule = Rule {
    sentence: "In the end, all warehouses show the same stock",
    anomalies: &["divergence"],
    causes: &[Cause::Plain("replication gives up on a peer, or merging depends on the order")],
    evidence: "updated SKU(s) in several warehouses",
};

pub(in crate::use_cases::inventory) const CONVERGENCE_RULES: CheckerRules =
    CheckerRules::new("convergence", &[AGREEMENT]);

pub(in crate::use_cases::inventory) const RULES: &[CheckerRules] =
    &[levels::RULES, conflicts::RULES, sessions::RULES, CONVERGENCE_RULES, availability::RULES];
