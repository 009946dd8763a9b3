//! The rules of all checkers of this crate. Each stands beside its checker.

use ordeal_core::internal::rules::CheckerRules;

/// By checker.
pub static RULES: &[CheckerRules] = &[];
