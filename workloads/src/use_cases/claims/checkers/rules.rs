//! The tables of rules, with those of the general checkers in the terms of `claims`.

use ordeal_core::rules::{CheckerRules, Rule};

use super::{decisions, documents, premiums, versions};
use crate::checking::responses;
use crate::use_cases::claims::serving;

const LATEST_CLAIM: Rule = Rule {
    sentence: "A response shows the latest state of its claim",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "response(s) after a change",
};
/// With core versions, the search leaves the votes to `decisions`.
const LATEST_STATUS: Rule =
    Rule { sentence: "A response shows the latest status of its claim", ..LATEST_CLAIM };
const LATEST_HOLDER: Rule = Rule {
    sentence: "A read sees the latest holder of a policy",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "read(s) after a change",
};
const LATEST_PREMIUM: Rule = Rule {
    sentence: "A premium includes every earlier adjustment exactly once",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "response(s) after an adjustment",
};

const RESPONSES: CheckerRules = responses::RULES.with_optional(&responses::with_constants(
    "A retry gets its first response; a claim keeps its policy and amount",
));

/// The rules of the whole contract.
pub(in crate::use_cases::claims) const RULES: &[CheckerRules] = &[
    decisions::RULES,
    CheckerRules::new("linearizable(claim)", &[LATEST_STATUS]).with_main(&[LATEST_STATUS]),
    versions::RULES,
    premiums::RULES,
    documents::RULES,
    documents::FINAL_RULES,
    serving::RULES,
    RESPONSES,
];

/// The rules of the business core.
pub(in crate::use_cases::claims) const CORE_RULES: &[CheckerRules] = &[
    CheckerRules::new("linearizable(claim)", &[LATEST_CLAIM]).with_main(&[LATEST_CLAIM]),
    CheckerRules::new("linearizable(register)", &[LATEST_HOLDER]),
    CheckerRules::new("linearizable(premium)", &[LATEST_PREMIUM]),
    decisions::CORE_RULES,
    premiums::RULES,
    documents::RULES,
    documents::FINAL_RULES,
    RESPONSES,
];
