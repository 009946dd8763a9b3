//! The tables of rules, with those of the general checkers in the terms of `stocks`.

use ordeal_core::rules::{Cause, CheckerRules, Rule};

use super::{audit, local_reads, takeover, tenure, tokens};
use crate::checking::responses;

const LATEST_PRICE: Rule = Rule {
    sentence: "A strong read sees the latest price",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "read(s) after an update",
};
/// The business core has neither holders nor local reads.
const LATEST_CORE_PRICE: Rule = Rule {
    sentence: "A read sees the latest price",
    causes: &[Cause::Plain("a node answers from old state, or an update is lost or applied again")],
    ..LATEST_PRICE
};

const RESPONSES: CheckerRules =
    responses::RULES.with_optional(&responses::with_constants("Lookups agree on the holder of a token"));

/// The rules of the whole contract.
pub(in crate::use_cases::stocks) const RULES: &[CheckerRules] = &[
    tokens::RULES,
    CheckerRules::new("linearizable(register)", &[LATEST_PRICE]).with_main(&[LATEST_PRICE]),
    local_reads::RULES,
    audit::RULES,
    takeover::RULES,
    tenure::RULES,
    RESPONSES,
];

/// The rules of the business core.
pub(in crate::use_cases::stocks) const CORE_RULES: &[CheckerRules] = &[
    CheckerRules::new("linearizable(register)", &[LATEST_CORE_PRICE]).with_main(&[LATEST_CORE_PRICE]),
    responses::WITHOUT_CONSTANTS,
];
