//! The tables of rules of `trades`.

use ordeal_core::rules::CheckerRules;

use super::{answers, copies, decisions, executions, ledgers, waiting_lists};
use crate::checking::responses;
use crate::use_cases::trades::serving;

const RESPONSES: CheckerRules =
    responses::RULES.with_optional(&responses::with_constants("A node keeps its role and its votes"));

/// The rules of the whole contract.
pub(in crate::use_cases::trades) const RULES: &[CheckerRules] = &[
    decisions::RULES,
    answers::RULES,
    copies::RULES,
    ledgers::RULES,
    waiting_lists::RULES,
    serving::RULES,
    RESPONSES,
];

/// The rules of the business core.
pub(in crate::use_cases::trades) const CORE_RULES: &[CheckerRules] =
    &[decisions::RULES, answers::RULES, executions::RULES, responses::WITHOUT_CONSTANTS];
