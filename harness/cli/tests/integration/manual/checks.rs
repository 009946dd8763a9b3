//! Generates the page of checks, and the list of rules in each contract, from the tables of rules.

use std::collections::BTreeSet;

use ordeal_core::Plan;
use ordeal_core::rules::{CheckerRules, Rule};
use ordeal_judge::rules_of;
use ordeal_testing::assert_generated;
use ordeal_workloads::{PATTERNS, Pattern};

use super::{code_list, reference};
use crate::common::repository;

/// The columns of the page of checks.
const PAGE_COLUMNS: usize = 120;

/// The columns of a contract, and the indentation of its description.
const CONTRACT_COLUMNS: usize = 116;
const CONTRACT_INDENT: &str = "    ";

/// A rule as users see it. Several checkers may share it.
#[derive(Clone, PartialEq)]
struct Row {
    sentence: &'static str,
    anomalies: BTreeSet<&'static str>,
}

fn rows(rules: impl IntoIterator<Item = &'static Rule>) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    for &Rule { sentence, anomalies, .. } in rules {
        match rows.iter_mut().find(|row| row.sentence == sentence) {
            Some(row) => row.anomalies.extend(anomalies),
            None => rows.push(Row { sentence, anomalies: anomalies.iter().copied().collect() }),
        }
    }
    rows
}

impl Row {
    fn names(&self) -> String {
        code_list(self.anomalies.iter().copied())
    }

    /// The rule and its anomalies. Some rules of crash tests have no anomaly.
    fn text(&self) -> String {
        let mut text = format!("**{}**", self.sentence);
        if !self.anomalies.is_empty() {
            text += &format!(" ({})", self.names());
        }
        text + "."
    }

    /// Its item in a list of the page.
    fn item(&self) -> String {
        item_lines(&self.text(), PAGE_COLUMNS).join("\n") + "\n"
    }
}

/// Wraps a text as an item of a Markdown list.
fn item_lines(text: &str, columns: usize) -> Vec<String> {
    let lines = ordeal_report::wrap(text, columns - 2);
    let bullets = std::iter::once("- ").chain(std::iter::repeat("  "));
    bullets.zip(lines).map(|(bullet, line)| format!("{bullet}{line}")).collect()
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

/// Lists the rules in groups. Each group stands below the names of the checkers or use cases that have its rules.
fn grouped(rules: &[Row], owners_of: impl Fn(&Row) -> Vec<&'static str>) -> String {
    let mut groups: Vec<(String, String)> = Vec::new();
    for row in rules {
        let title = code_list(owners_of(row));
        match groups.iter().position(|(other, _)| *other == title) {
            Some(index) => groups[index].1.push_str(&row.item()),
            None => groups.push((title, row.item())),
        }
    }
    let mut text = String::new();
    for (title, items) in groups {
        text += &format!("\n{title}:\n\n{items}");
    }
    text + "\n"
}

/// The names of the use cases that have this rule.
fn use_cases_with(row: &Row, use_cases: &[(&'static str, Vec<Row>)]) -> Vec<&'static str> {
    use_cases.iter().filter(|(_, rules)| rules.contains(row)).map(|(name, _)| *name).collect()
}

/// The names of the checkers that have this rule.
fn checkers_with(row: &Row, table: &[CheckerRules]) -> Vec<&'static str> {
    let checkers = table.iter().filter(|entry| entry.all().any(|rule| rule.sentence == row.sentence));
    checkers.map(|entry| entry.checker).collect()
}

/// The section of a use case, without the rules that it shares with others.
fn section(pattern: &Pattern, shared: &[Row]) -> String {
    let mut text = format!("\n### {}\n\n", pattern.workload);
    text.extend(of_use_case(pattern, true).iter().filter(|row| !shared.contains(row)).map(Row::item));
    let core = only_of_core(pattern);
    if !core.is_empty() {
        text += "\nWith `pattern=false`:\n\n";
        text.extend(core.iter().map(Row::item));
    }
    text
}

#[test]
fn the_page_of_checks_has_every_rule() {
    let page = reference("checks.md");
    let use_cases =
        Vec::from_iter(PATTERNS.iter().map(|pattern| (pattern.workload, of_use_case(pattern, true))));
    let mut shared: Vec<Row> = Vec::new();
    for row in use_cases.iter().flat_map(|(_, rules)| rules) {
        if use_cases_with(row, &use_cases).len() > 1 && !shared.contains(row) {
            shared.push(row.clone());
        }
    }
    assert_generated(&page, "shared", &grouped(&shared, |row| use_cases_with(row, &use_cases)));
    let sections: String = PATTERNS.iter().map(|pattern| section(pattern, &shared)).collect();
    assert_generated(&page, "use cases", &(sections + "\n"));
    for (name, table) in [
        ("checkers", ordeal_checkers::RULES),
        ("workloads", ordeal_workloads::RULES),
        ("runs", ordeal_judge::RULES),
        ("crash tests", ordeal_crash_test::RULES),
    ] {
        let mut rules = rows(table.iter().flat_map(CheckerRules::all));
        rules.retain(|row| !shared.contains(row));
        assert_generated(&page, name, &grouped(&rules, |row| checkers_with(row, table)));
    }
}

#[test]
fn each_contract_lists_its_rules() {
    for pattern in PATTERNS {
        let core = of_use_case(pattern, false);
        let is_of_core = |row: &Row| core.iter().any(|it| it.sentence == row.sentence);
        let (common, only_of_pattern) = of_use_case(pattern, true).into_iter().partition(is_of_core);
        let mut lines = Vec::new();
        for (title, rows) in [
            ("**Rules.** A verdict lists these rules, and names the anomalies that break them:", common),
            ("It also lists these rules, unless you set `pattern=false`:", only_of_pattern),
            ("With `pattern=false`, it adds these rules or anomalies:", only_of_core(pattern)),
        ] {
            if rows.is_empty() {
                continue;
            }
            lines.extend([title.to_owned(), String::new()]);
            for row in rows {
                lines.extend(item_lines(&format!("{}: {}", row.sentence, row.names()), CONTRACT_COLUMNS));
            }
            lines.push(String::new());
        }
        let indented =
            lines.iter().map(|line| format!("{CONTRACT_INDENT}{line}").trim_end().to_owned() + "\n");
        let contract =
            repository().join("workloads/src/use_cases").join(pattern.workload).join("openapi.yaml");
        assert_generated(&contract, "rules", &(indented.collect::<String>() + CONTRACT_INDENT));
    }
}
