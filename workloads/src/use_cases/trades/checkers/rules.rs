//! The tables of rules of `trades`.

use ordeal_core::internal::rules::CheckerRules;

use super::{answers, copies, decisions, executions, ledgers, waiting_lists};
use crate::use_cases::trades::serving;

/// The rules of the whole contract.
pub(in crate::use_cases::trades) const RULES: &[CheckerRules] =
    &[decisions::RULES, answers::RULES, copies::RULES, ledgers::RULES, waiting_lists::RULES, serving::RULES];

/// The rules of the business core.
pub(in crate::use_cases::trades) const CORE_RULES: &[CheckerRules] =
    &[decisions::RULES, answers::RULES, executions::RULES];
