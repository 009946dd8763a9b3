//! Generates the page of checks, and the list of rules in each contract, from the tables of rules.

use std::collections::BTreeSet;

use ordeal_core::Plan;
use ordeal_core::internal::rules::{CheckerRules, Rule};
use ordeal_judge::internal::rules_of;
use ordeal_testing::assert_generated;
use ordeal_workloads::internal::{PATTERNS, Pattern};

use crate::common::repository;

/// The columns of a contract, and the indentation of its description.
const CONTRACT_COLUMNS: usize = 116;
const CONTRACT_INDENT: &str = "    ";

/// A rule as users see it. Several checkers may share it.
struct Row {
    sentence: &'static str,
    anomalies: BTreeSet<&'static str>,
    cause: &'static str,
}

fn rows(rules: impl IntoIterator<Item = &'static Rule>) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    for &Rule { sentence, anomalies, cause, .. } in rules {
        match rows.iter_mut().find(|row| row.sentence == sentence) {
            Some(row) => row.anomalies.extend(anomalies),
            None => rows.push(Row { sentence, anomalies: anomalies.iter().copied().collect(), cause }),
        }
    }
    rows
}

impl Row {
    fn names(&self) -> String {
        Vec::from_iter(self.anomalies.iter().map(|name| format!("`{name}`"))).join(", ")
    }
}

/// The rules of a use case, or of its business core.
fn of_use_case(pattern: &Pattern, has_pattern: bool) -> Vec<Row> {
    let (own, workload) = if has_pattern {
        (pattern.use_case.rules(), (ordeal_workloads::find(pattern.workload).unwrap().build)().into())
    } else {
        (pattern.use_case.core_rules(), pattern.use_case.core())
    };
    let mut plan = Plan::nothing(pattern.workload, "");
    plan.promise.insert("pattern".to_owned(), has_pattern.to_string());
    let used = workload.checkers(&plan).into_iter().map(|checker| {
        let name = checker.name();
        rules_of(Some(pattern.workload), has_pattern, &name).unwrap_or_else(|| panic!("{name} has no rules"))
    });
    rows(own.iter().chain(used).flat_map(CheckerRules::all))
}

/// Those of its business core that the whole contract does not have.
fn only_of_core(pattern: &Pattern) -> Vec<Row> {
    let whole = of_use_case(pattern, true);
    let mut core = of_use_case(pattern, false);
    core.retain(|row| {
        whole.iter().all(|it| it.sentence != row.sentence || !it.anomalies.is_superset(&row.anomalies))
    });
    core
}

fn table_row(checker: &str, row: &Row) -> String {
    format!("{checker}| {} | {} | {} |\n", row.sentence, row.names(), row.cause)
}

#[test]
fn the_page_of_checks_has_every_rule() {
    let page = repository().join("harness/manual/reference/checks.md");
    let mut use_cases = String::new();
    for pattern in PATTERNS {
        use_cases += &format!("\n### {}\n", pattern.workload);
        for (title, rows) in
            [("rule", of_use_case(pattern, true)), ("with `pattern=false`", only_of_core(pattern))]
        {
            if !rows.is_empty() {
                use_cases += &format!("\n| {title} | anomalies | usual cause |\n|---|---|---|\n");
                use_cases.extend(rows.iter().map(|row| table_row("", row)));
            }
        }
    }
    assert_generated(&page, "use cases", &(use_cases + "\n"));
    for (name, table) in [
        ("checkers", ordeal_checkers::internal::RULES),
        ("workloads", ordeal_workloads::internal::RULES),
        ("runs", ordeal_judge::internal::RULES),
        ("crash tests", ordeal_crash_test::RULES),
    ] {
        let mut text = String::from("| checkers | rule | anomalies | usual cause |\n|---|---|---|---|\n");
        for row in rows(table.iter().flat_map(CheckerRules::all)) {
            let checkers = table.iter().filter(|entry| entry.all().any(|rule| rule.sentence == row.sentence));
            let checkers = Vec::from_iter(checkers.map(|entry| format!("`{}`", entry.checker)));
            text += &table_row(&format!("| {} ", checkers.join(", ")), &row);
        }
        assert_generated(&page, name, &text);
    }
}

#[test]
fn each_contract_lists_its_rules() {
    for pattern in PATTERNS {
        let mut lines = Vec::new();
        for (title, rows) in [
            (
                "**Rules.** A verdict lists these rules, and names the anomalies that break them:",
                of_use_case(pattern, true),
            ),
            (
                "The business core has those that need nothing of the pattern, and these:",
                only_of_core(pattern),
            ),
        ] {
            if rows.is_empty() {
                continue;
            }
            lines.extend([title.to_owned(), String::new()]);
            for row in rows {
                let item = ordeal_report::internal::wrap(
                    &format!("{}: {}", row.sentence, row.names()),
                    CONTRACT_COLUMNS - 2,
                );
                let bullets = std::iter::once("- ").chain(std::iter::repeat("  "));
                lines.extend(bullets.zip(item).map(|(bullet, line)| format!("{bullet}{line}")));
            }
            lines.push(String::new());
        }
        let indented =
            lines.iter().map(|line| format!("{CONTRACT_INDENT}{line}").trim_end().to_owned() + "\n");
        let contract = repository().join("workloads/src").join(pattern.workload).join("openapi.yaml");
        assert_generated(&contract, "rules", &(indented.collect::<String>() + CONTRACT_INDENT));
    }
}
