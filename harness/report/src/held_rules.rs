//! The rules that held, in a short verdict: the main ones, a line for the others, and one for forms and limits.

use ordeal_core::rules::{RuleOutcome, RuleResult};
use ordeal_core::{Judgement, Remark, finding_names};

use crate::format::count;
use crate::rule_list::{ListedRule, RuleList, of_finding};

/// The most held rules that stand before the folded ones.
const LISTED_MAX: usize = 4;
/// Up to this many are all listed.
const UNFOLDED_MAX: usize = 8;

/// Folds the held rules of a list. Returns whether there were enough for that.
pub(crate) fn fold(list: &mut RuleList, judgement: &Judgement) -> bool {
    let is_held = |rule: &ListedRule| matches!(rule.result.outcome, RuleOutcome::Held { .. });
    if list.rules.iter().filter(|rule| is_held(rule)).count() <= UNFOLDED_MAX {
        return false;
    }
    let of_forms = judgement.findings.iter().filter(|it| finding_names::OF_FORMS.contains(&&*it.checker));
    let of_forms = Vec::from_iter(of_forms.flat_map(of_finding).map(|result| result.rule));
    let held = list.rules.extract_if(.., |rule| is_held(rule));
    let (forms, mut listed): (Vec<_>, Vec<_>) = held.partition(|rule| of_forms.contains(&rule.result.rule));
    let main = judgement.remarks(Remark::MainRule);
    ordeal_core::sorting::sort_by_key(&mut listed, |rule| !main.contains(&rule.result.rule));
    let others = listed.split_off(listed.len().min(LISTED_MAX));
    listed.extend(in_one_line(others, |all| format!("{} held", count(all, "other rule"))));
    listed.extend(in_one_line(forms, |all| format!("{} on forms and limits held", count(all, "rule"))));
    list.rules.splice(..0, listed);
    true
}

fn in_one_line(mut rules: Vec<ListedRule>, sentence: fn(u64) -> String) -> Option<ListedRule> {
    if rules.len() <= 1 {
        return rules.pop();
    }
    let outcome = RuleOutcome::Held { evidence: String::new() };
    Some(ListedRule {
        result: RuleResult { rule: sentence(rules.len() as u64), outcome },
        examples: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Finding, Verdict};

    use super::*;
    use crate::Judged;

    fn held(checker: &str, rules: usize) -> Finding {
        let result = |nth| RuleResult {
            rule: format!("{checker} {nth}"),
            outcome: RuleOutcome::Held { evidence: "1 read".to_owned() },
        };
        Finding {
            rule_results: Some((0..rules).map(result).collect()),
            ..Finding::new(checker, Verdict::Valid, "")
        }
    }

    fn folded(findings: Vec<Finding>) -> Vec<String> {
        let judgement = Judgement::of(findings);
        let mut list = RuleList::of(&Judged::of_file(&crate::testing::history(&[]), &judgement));
        fold(&mut list, &judgement);
        list.rules.into_iter().map(|rule| rule.result.rule).collect()
    }

    #[test]
    fn a_long_list_leads_with_the_main_rules_and_a_short_one_stays() {
        let long = folded(vec![held("probes", 3), held("own", 7).with_remarks(Remark::MainRule, ["own 6"])]);
        let expected =
            ["own 6", "own 0", "own 1", "own 2", "3 other rules held", "3 rules on forms and limits held"];
        assert_eq!(long, expected);
        assert_eq!(folded(vec![held("probes", 3), held("own", 5)]).len(), 8);
    }
}
