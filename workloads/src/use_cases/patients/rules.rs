//! The rules of the general checkers in the terms of `patients`.

use ordeal_core::rules::{Cause, CheckerRules, Rule};

use super::copies;
use crate::checking::responses;
use crate::use_cases::parts::serving::absences;

const ENTRIES: Rule = Rule {
    sentence: "A read sees every earlier entry, and none that was refused",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "read(s) after an append",
};
const SUMMARY: Rule = Rule {
    sentence: "A read sees the latest summary",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "read(s) after a write",
};
const KEPT: Rule = Rule {
    sentence: "An acknowledged entry is never lost",
    anomalies: &["lost-element"],
    causes: &[Cause::Plain("an entry is acknowledged before a quorum has it on disk, or is overwritten")],
    evidence: "append(s) before a final read",
};
const SENT: Rule = Rule {
    sentence: "In the end, a record has only entries that were sent and not refused",
    anomalies: &["unexpected-element", "resurrected-element"],
    causes: &[Cause::Plain("a write that has reached some replicas is refused with `definite: true`")],
    evidence: "final read(s)",
};
const ONCE: Rule = Rule {
    sentence: "In the end, an entry is in its record only once",
    anomalies: &["duplicate-element"],
    causes: &[Cause::Plain("a retry is appended again, or replicas are merged without removing duplicates")],
    evidence: "final read(s) with entries",
};
/// A clinic answers from a quorum, so this says nothing about its own copy.
const SAME_ANSWERS: Rule = Rule {
    sentence: "In the end, a read gets the same answer at every clinic",
    anomalies: &["divergence"],
    causes: &[Cause::Plain("a read asks too few replicas, or replicas break a tie differently")],
    evidence: "written object(s) at several clinics",
};

const OF_ENTRIES: CheckerRules =
    CheckerRules::new("linearizable(grow-set)", &[ENTRIES]).with_main(&[ENTRIES]);
const OF_SUMMARIES: CheckerRules =
    CheckerRules::new("linearizable(register)", &[SUMMARY]).with_main(&[SUMMARY]);
const DURABILITY: CheckerRules = CheckerRules::new("set-durability", &[KEPT, SENT, ONCE]).with_main(&[KEPT]);
const CONVERGENCE: CheckerRules = CheckerRules::new("convergence", &[SAME_ANSWERS]);
const RESPONSES: CheckerRules =
    responses::RULES.with_optional(&responses::with_constants("A version identifies one write of a summary"));

pub(super) const RULES: &[CheckerRules] =
    &[OF_ENTRIES, OF_SUMMARIES, DURABILITY, CONVERGENCE, copies::RULES, absences::RULES, RESPONSES];
pub(super) const CORE_RULES: &[CheckerRules] =
    &[OF_ENTRIES, OF_SUMMARIES, DURABILITY, CONVERGENCE, responses::WITHOUT_CONSTANTS];

#[cfg(test)]
mod tests {
    use ordeal_core::rules::{RuleOutcome, rule_results};
    use ordeal_core::{Plan, Workload};
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, checked, with_final_reads};
    use crate::use_cases::patients::{NAME, Patients};

    /// The sentences of the rules that these operations break.
    fn broken(lines: &[Line]) -> Vec<String> {
        let history = with_final_reads(lines, Vec::new());
        let mut results = Vec::new();
        for checker in Patients.checkers(&Plan { nodes: 2, ..Plan::nothing(NAME, "memory") }) {
            let finding = checked(&*checker, &history);
            results.extend(rule_results(&finding, CheckerRules::find(RULES, &finding.checker)));
        }
        results.retain(|result| matches!(result.outcome, RuleOutcome::Broken { .. }));
        results.into_iter().map(|result| result.rule).collect()
    }

    #[test]
    fn each_mistake_breaks_its_rule() {
        let change = |f, text: &str| Line::new(0, f, json!(text), json!(text)).on("p1");
        let append = change("append-entry", "e1");
        let entries =
            |from_ms, ids: &[&str]| Line::new(from_ms, "read-entries", Value::Null, json!(ids)).on("p1");
        let no_summary = Line::new(10, "read-summary", Value::Null, Value::Null).on("p1");
        assert_eq!(broken(&[append.clone(), entries(10, &[])]), [ENTRIES.sentence]);
        assert_eq!(broken(&[change("write-summary", "s1"), no_summary]), [SUMMARY.sentence]);
        let cases = [
            (vec![append.clone(), entries(950, &[])], KEPT),
            (vec![entries(950, &["e1"])], SENT),
            (vec![append.clone().ended("fail"), entries(950, &["e1"])], SENT),
            (vec![append.clone(), entries(950, &["e1", "e1"])], ONCE),
            (vec![append, entries(950, &["e1"]), entries(960, &[]).at("n2")], SAME_ANSWERS),
        ];
        for (lines, rule) in cases {
            assert!(broken(&lines).iter().any(|sentence| sentence == rule.sentence), "{}", rule.sentence);
        }
    }
}
