//! Finds the rules of the checkers that workloads use. Each stands beside its checker.

use std::collections::HashMap;
use std::sync::LazyLock;

use ordeal_core::rules::CheckerRules;

use crate::checking::probes::{self, Demand};
use crate::checking::{responses, unraced};
use crate::custom::{self, model};
use crate::objects::{consumers, dumps, echo, jobs, lease, lock, set, transactions, watch};
use crate::use_cases::parts::probes::{Mode, Table};
use crate::use_cases::parts::{absences, refusals, serving};
use crate::use_cases::patterns::{PATTERNS, Pattern, find_pattern};
use crate::{promises, requests};

/// Those of the standard objects, and those that all use cases share.
pub static RULES: &[CheckerRules] = &[
    responses::RULES,
    refusals::RULES,
    absences::RULES,
    serving::absences::RULES,
    CheckerRules::new(promises::SCOPE, &[]),
    CheckerRules::new(unraced::NAME, &[]),
    model::RULES,
    CheckerRules::new(custom::NO_MODEL, &[]),
    consumers::RULES,
    dumps::compare::RULES,
    echo::RULES,
    jobs::completion::RULES,
    lease::lifetimes::RULES,
    lock::expiry::RULES,
    set::latest::RULES,
    transactions::durability::RULES,
    watch::deliveries::RULES,
    watch::revisions::RULES,
];

/// The rules of the findings with this name. `has_pattern`: a use case has its whole contract, not only its core.
pub fn rules_of(workload: Option<&str>, has_pattern: bool, checker: &str) -> Option<&'static CheckerRules> {
    let pattern = workload.and_then(find_pattern);
    if checker == probes::NAME {
        return PROBE_RULES.get(&(pattern?.workload, has_pattern));
    }
    let own = match pattern {
        Some(pattern) => own_rules(pattern, has_pattern),
        None if workload == Some(requests::NAME) => &[requests::RULES],
        None => &[],
    };
    let tables = [own, RULES, ordeal_checkers::RULES];
    tables.into_iter().find_map(|table| CheckerRules::find(table, checker))
}

fn own_rules(pattern: &Pattern, has_pattern: bool) -> &'static [CheckerRules] {
    if has_pattern { pattern.use_case.rules() } else { pattern.use_case.core_rules() }
}

/// The rules of the probes of each use case, with and without its pattern. They include those of its own rules that a
/// forbidden request can break.
static PROBE_RULES: LazyLock<HashMap<(&str, bool), CheckerRules>> = LazyLock::new(|| {
    let entry = |(pattern, has_pattern): (&Pattern, bool)| {
        let table = Table::of(pattern.workload, Mode { has_pattern, has_keys: true })?.ok()?;
        let anomalies = table.anomalies();
        let own = own_rules(pattern, has_pattern).iter().flat_map(CheckerRules::all);
        let broken = own.filter(|rule| rule.anomalies.iter().any(|name| anomalies.contains(name)));
        let rules = Vec::from_iter(table.demands().into_iter().map(Demand::rule).chain(broken.copied()));
        Some((
            (pattern.workload, has_pattern),
            CheckerRules::new(probes::NAME, &[]).with_optional(rules.leak()),
        ))
    };
    PATTERNS.iter().flat_map(|pattern| [(pattern, true), (pattern, false)]).filter_map(entry).collect()
});
