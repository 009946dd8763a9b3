//! The table of rules, with those of the general checkers in the terms of `telecom`.

use ordeal_core::rules::{CheckerRules, Rule};

use super::{balance, handovers, leftovers, owners, records, routings};
use crate::checking::responses;
use crate::use_cases::parts::serving::moves;

const LINEARIZABLE: Rule =
    Rule { anomalies: &["nonlinearizable"], evidence: "response(s) after a call", ..records::DURABLE };
const LIST_RULES: CheckerRules =
    CheckerRules::new("linearizable(list)", &[LINEARIZABLE]).with_main(&[LINEARIZABLE]);

/// Those of the checkers that know nothing of shards.
pub(in crate::use_cases::telecom) const RULES_OF_CALLS: &[CheckerRules] = &[records::RULES, LIST_RULES];

const RESPONSES: CheckerRules = responses::RULES.with_optional(&responses::with_constants(
    "A retry gets its first receipt; responses agree on an epoch's shards",
));

pub(in crate::use_cases::telecom) const RULES: &[CheckerRules] = &[
    records::RULES,
    LIST_RULES,
    owners::RULES,
    routings::RULES,
    balance::RULES,
    leftovers::RULES,
    handovers::RULES,
    moves::RULES,
    RESPONSES,
];
