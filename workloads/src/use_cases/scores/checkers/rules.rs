//! The table of rules, with those of the general checkers in the terms of `scores`.

use ordeal_core::rules::{Cause, CheckerRules, Rule};

use super::{feeds, hits, viewers};
use crate::checking::responses;

const LINEARIZABLE: Rule = Rule { anomalies: &["nonlinearizable"], ..viewers::LATEST };
const AGREEMENT: Rule = Rule {
    sentence: "In the end, all nodes show the same scores and events",
    anomalies: &["divergence"],
    causes: &[Cause::Plain("a cache has missed an invalidation, and keeps its copy")],
    evidence: "written object(s) on several nodes",
};

pub(in crate::use_cases::scores) const LINEARIZABLE_RULES: CheckerRules =
    CheckerRules::new("linearizable", &[LINEARIZABLE]).with_main(&[LINEARIZABLE]);

const RESPONSES: CheckerRules = responses::RULES.with_optional(&responses::with_constants(
    "A goal keeps its score, and a retry gets its first `sequence`",
));

pub(in crate::use_cases::scores) const RULES: &[CheckerRules] = &[
    feeds::RULES,
    viewers::RULES,
    LINEARIZABLE_RULES,
    CheckerRules::new("convergence", &[AGREEMENT]),
    hits::RULES,
    RESPONSES,
];
