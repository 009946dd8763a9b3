//! Notes in each finding how its rules have fared.

use ordeal_core::rules::{CheckerRules, Rule, RuleOutcome, RuleResult, rule_results};
use ordeal_core::{Finding, History, Judgement, Plan, Remark, finding_names};
use ordeal_report::{SESSION, note_exchanges};
use ordeal_workloads::{find_pattern, has_pattern, requests};

use crate::doubts::detect;
use crate::evidence::request;
use crate::findings::{COMPLETE, EVIDENCE, NODE_NAMES, OPERATIONS, PROMISES, PROTOCOL, SERVICES, Subject};
use crate::{
    assertions, availability, client_exits, failover, leaders, load_output, maelstrom, panics, recovery,
    speed, stalls,
};

/// The rules of the findings that any run can have. Each stands beside its checker.
pub static RULES: &[CheckerRules] = &[
    panics::RULES,
    recovery::RULES,
    failover::RULES,
    leaders::RULES,
    availability::RULES,
    assertions::RULES,
    load_output::RULES,
    ordeal_test_decisions::verdict::RULES,
    // These describe the run, or say why it is undecided.
    CheckerRules::new(finding_names::COVERAGE, &[]),
    CheckerRules::new(finding_names::END_STATE, &[]),
    CheckerRules::new(finding_names::OBLIGATIONS, &[]),
    CheckerRules::new(COMPLETE, &[]),
    CheckerRules::new(EVIDENCE, &[]),
    CheckerRules::new(SERVICES, &[]),
    CheckerRules::new(SESSION, &[]),
    CheckerRules::new(client_exits::NAME, &[]),
    CheckerRules::new(maelstrom::NAME, &[]),
    CheckerRules::new(NODE_NAMES, &[]),
    CheckerRules::new(OPERATIONS, &[]),
    CheckerRules::new(speed::SPEED, &[]),
    CheckerRules::new(stalls::STALLS, &[]),
    CheckerRules::new(PROTOCOL, &[]),
    CheckerRules::new(PROMISES, &[]),
];

/// The rules of the findings with this name; `None` for a check of the user.
pub fn rules_of(workload: Option<&str>, has_pattern: bool, checker: &str) -> Option<&'static CheckerRules> {
    let of_workload = ordeal_workloads::rules_of(workload, has_pattern, checker);
    // A use case may have a checker of its own with the name of one of these.
    let is_of_use_case = workload.and_then(find_pattern).is_some_and(|pattern| {
        has_pattern && CheckerRules::find(pattern.use_case.rules(), checker).is_some()
    });
    if is_of_use_case { of_workload } else { CheckerRules::find(RULES, checker).or(of_workload) }
}

pub(crate) fn rules_in(plan: &Plan, checker: &str) -> Option<&'static CheckerRules> {
    rules_of(Some(&plan.workload), has_pattern(plan), checker)
}

/// Adds the results of its rules to each finding of a run that was not saved with them. `history` has the cited events.
pub fn note_rules_of_run(judgement: &mut Judgement, history: &History, plan: &Plan) {
    note_requests(judgement, history, Some(&plan.workload));
    let is_users = |name: &str| name != Plan::LOAD && plan.checks.iter().any(|check| check.name == name);
    for finding in &mut judgement.findings {
        let rules = if is_users(&finding.checker) {
            None
        } else if finding.checker == availability::RULES.checker && finding.run.ok_fraction.is_some() {
            // `inventory` has another checker of the same name.
            Some(&availability::RULES)
        } else {
            rules_in(plan, &finding.checker)
        };
        match &mut finding.rule_results {
            Some(stored) => restore_causes(stored, rules),
            None => note(finding, rules),
        }
    }
}

/// A stored verdict has the words of a usual cause, but only its rule says which of them need a fault.
fn restore_causes(stored: &mut [RuleResult], rules: Option<&CheckerRules>) {
    for result in stored {
        let RuleOutcome::Broken { cause, .. } = &mut result.outcome else { continue };
        let mut known = rules.into_iter().flat_map(CheckerRules::all).map(Rule::usual_cause);
        if let Some(known) = known.find(|known| known.all == cause.all) {
            *cause = known;
        }
    }
}

/// Completes the verdict about a history file, which is vacuous if no main rule had a chance to fail.
pub fn conclude_file(
    judgement: &mut Judgement,
    history: &History,
    workload: Option<&str>,
    has_pattern: bool,
) {
    let mut findings = Vec::from_iter(judgement.findings.drain(..).map(|it| (Subject::Answers, it)));
    let rules = |checker: &str| rules_of(workload, has_pattern, checker);
    if let Some(doubt) = detect::no_chance(&findings, &rules) {
        doubt.apply(&mut findings, history, &rules);
    }
    *judgement = Judgement::of(findings.into_iter().map(|(_, finding)| finding).collect());
    note_requests(judgement, history, workload);
    for finding in &mut judgement.findings {
        note(finding, rules(&finding.checker));
    }
}

fn note_requests(judgement: &mut Judgement, history: &History, workload: Option<&str>) {
    let of_use_case = workload.and_then(find_pattern).map(|pattern| pattern.workload);
    if let Some(workload) = of_use_case.or(workload.filter(|name| *name == requests::NAME)) {
        note_exchanges(judgement, history, &|invoke, output| request(workload, invoke, output));
    }
}

fn note(finding: &mut Finding, rules: Option<&CheckerRules>) {
    let results = match rules {
        Some(rules) if rules.checker == assertions::RULES.checker => assertions::results(finding),
        _ => rule_results(finding, rules),
    };
    finding.rule_results = Some(results);
    let main = Vec::from_iter(
        rules.into_iter().flat_map(|it| it.applied_main(finding)).map(|it| it.sentence.to_owned()),
    );
    if !main.is_empty() {
        finding.remarks.insert(Remark::MainRule, main);
    }
}
