//! Checks that a change is only refused with status 404 if something that it names may not exist.
//!
//! Nothing is ever deleted in the use cases, so whatever was created exists from then on. A retry may be answered like
//! its first attempt, so only that is judged.

use std::collections::{HashMap, HashSet};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Checker, EventKind, Finding, HttpStatus, Key, Operation};

use crate::checking::report::{Report, anomaly, which};
use crate::checking::whole_history::Batch;
use crate::use_cases::parts::refusals::{is_refused_with, request};

const NAME: &str = ordeal_core::finding_names::ABSENCES;

const FOUND: Rule = Rule {
    sentence: "A write gets 404 only if it refers to a missing record",
    anomalies: &["refused-as-absent"],
    causes: &[Cause::Plain("a lookup error is treated as a missing record")],
    evidence: "answered change(s) of existing records",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[FOUND]);

/// The names of what must exist for an operation; none if it is not judged.
type Needs = for<'h> fn(&Operation<'h>) -> Vec<&'h str>;

/// The checker. `creations`: the functions that create their key.
pub(crate) fn checker(creations: &'static [&'static str], needs: Needs) -> Box<dyn Checker> {
    Box::new(Batch::new(NAME, move |_, operations| check(operations, creations, needs)))
}

fn check(operations: &[Operation<'_>], creations: &[&str], needs: Needs) -> Finding {
    let mut created = HashMap::new();
    for op in operations.iter().filter(|op| op.kind() == EventKind::Ok && creations.contains(&op.f())) {
        if let Some(Key::Text(name)) = op.key() {
            created.entry(name.as_str()).or_insert(op);
        }
    }
    let mut report = Report::default();
    let mut changes = 0;
    let mut requests = HashSet::new();
    for op in operations {
        let names = needs(op);
        if names.is_empty() || !requests.insert(request(op)) {
            continue;
        }
        let earlier = |name| created.get(name).copied().filter(|creation| creation.ret < op.call);
        let Some(creations) = names.iter().map(earlier).collect() else { continue };
        let is_absent = is_refused_with(op, HttpStatus(404));
        changes += usize::from(is_absent || op.kind() == EventKind::Ok);
        if is_absent {
            report.add(refused_as_absent(op, &names, creations));
        }
    }
    report.finding(NAME, count(changes, "change"), false).tested(&FOUND, changes)
}

fn refused_as_absent<'h>(refusal: &Operation<'h>, names: &[&str], creations: Vec<&Operation<'h>>) -> Anomaly {
    let why = format!("{} had been created", names.join(" and "));
    let message = format!("{} was refused with 404, but {why}.", which(refusal));
    let cited = Vec::from_iter(creations.into_iter().chain([refusal]));
    anomaly(FOUND.anomalies[0], refusal.key(), &cited, message).blaming(refusal.index()).marking(why)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, VALID, check, checked, found, history, outcomes};

    #[test]
    fn only_an_acknowledged_creation_rules_out_a_404() {
        let checker = checker(&["open"], |op| Vec::from_iter(op.input().as_str()));
        let open = |from_ms| Line::new(from_ms, "open", Value::Null, Value::Null).on("a0");
        let pay = |status| Line::new(10, "pay", json!("a0"), Value::Null).refused(status);
        assert_eq!(check(&*checker, &[open(0), pay(404)]), found("refused-as-absent"));
        let earlier = Line::new(0, "pay", json!("a0"), Value::Null).refused(404);
        assert_eq!(check(&*checker, &[earlier, open(1), pay(404)]), VALID);
        for lines in [[open(0), pay(503)], [open(8), pay(404)], [open(0).ended("info"), pay(404)]] {
            assert_eq!(check(&*checker, &lines), VALID);
        }
    }

    #[test]
    fn only_an_answered_change_after_the_creation_is_a_chance() {
        let checker = checker(&["open"], |op| Vec::from_iter(op.input().as_str()));
        let open = Line::new(0, "open", Value::Null, Value::Null).on("a0");
        let pay = |from_ms| Line::new(from_ms, "pay", json!("a0"), Value::Null);
        for (pay, expected) in [
            (pay(10), "1 answered change of existing records"),
            (pay(2), "not tested"),
            (pay(10).ended("info"), "not tested"),
            (pay(10).refused(503), "not tested"),
        ] {
            let finding = checked(&*checker, &history(&[open.clone(), pay], Vec::new()));
            assert_eq!(outcomes(&finding, &RULES), [expected]);
        }
    }
}
