//! The table of rules, with those of the general checkers in the terms of `orders`.

use ordeal_core::rules::CheckerRules;

use super::{delays, outcomes, promises, sequences};
use crate::checking::responses;

const RESPONSES: CheckerRules = responses::RULES.with_optional(&responses::with_constants(
    "A retry gets its first response; the buffer keeps its settings",
));

pub(in crate::use_cases::orders) const RULES: &[CheckerRules] =
    &[sequences::RULES, promises::RULES, outcomes::RULES, delays::RULES, RESPONSES];
