//! The table of rules, with those of the general checkers in the terms of `accounts`.

use ordeal_core::rules::{Cause, CheckerRules, Rule};

use super::{effects, order, partition_moves};
use crate::checking::responses;
use crate::use_cases::parts::serving::moves;

const TOTAL: Rule = Rule {
    sentence: "Every complete snapshot has the same total",
    anomalies: &["wrong-total"],
    causes: &[Cause::Plain("a transfer is not atomic, or the accounts are read at different moments")],
    evidence: "snapshot(s) during or after a transfer",
};
const COVERED: Rule = Rule {
    sentence: "No snapshot shows an overdrawn account",
    anomalies: &["negative-value"],
    causes: &[Cause::Plain("the balance is checked and changed in two steps, without a lock")],
    evidence: "snapshot(s) in a run with attempts to overdraw",
};
const COMPLETE: Rule = Rule {
    sentence: "A snapshot without a null has the requested accounts, and no others",
    anomalies: &["missing-account", "unexpected-account", "no-number"],
    causes: &[Cause::Plain("accounts that could not be read are left out, or `ids` is ignored")],
    evidence: "snapshot(s)",
};

pub(in crate::use_cases::accounts) const BANK_RULES: CheckerRules =
    CheckerRules::new("bank", &[TOTAL, COVERED]).with_optional(&[COMPLETE]).with_main(&[TOTAL]);

pub(in crate::use_cases::accounts) const RULES: &[CheckerRules] = &[
    effects::RULES,
    BANK_RULES,
    order::RULES,
    partition_moves::RULES,
    moves::RULES,
    responses::WITHOUT_CONSTANTS,
];
