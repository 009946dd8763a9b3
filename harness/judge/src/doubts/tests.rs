use std::collections::BTreeSet;

use ordeal_core::rules::{CheckerRules, Rule, RuleOutcome};
use ordeal_core::{Event, HarnessEvent, Judgement, Message, Phase, Plan, RunEvent};

use super::*;
use crate::crash_test::timeless_violation;
use crate::{speed, suspected};

const fn rule(anomalies: &'static [&'static str], evidence: &'static str) -> Rule {
    Rule { sentence: "", anomalies, causes: &[], evidence }
}
const FRESH: Rule = rule(&["stale"], "read(s) after a write");
const KEPT: Rule = rule(&["lost"], "final read(s)");
const EXCLUSIVE: Rule = rule(&["two-holders"], "attempt(s)");
static RULES: [CheckerRules; 3] = [
    CheckerRules::new("reads", &[FRESH, EXCLUSIVE]).with_main(&[FRESH]),
    CheckerRules::new("set", &[]).with_optional(&[KEPT]).with_main(&[KEPT]),
    CheckerRules::new("side", &[EXCLUSIVE]),
];

fn invalid(checker: &str, anomalies: &[&str]) -> Finding {
    let anomaly = |name: &&str| {
        let anomaly = Anomaly::new(*name, Message::new(format!("{name}.")).and("More."), Vec::new());
        if *name == "slow" { anomaly.time_bound() } else { anomaly }
    };
    Finding { anomalies: anomalies.iter().map(anomaly).collect(), ..Finding::new(checker, Invalid, "") }
}

fn judgement(findings: Findings) -> Judgement {
    Judgement::of(findings.into_iter().map(|(_, finding)| finding).collect())
}

/// The name of a variant, in the README's spelling.
pub(crate) fn word(variant: &impl std::fmt::Debug) -> String {
    let name = format!("{variant:?}");
    let letters = name.chars().take_while(char::is_ascii_alphabetic);
    let spaced = letters.flat_map(|c| c.is_uppercase().then_some(' ').into_iter().chain(c.to_lowercase()));
    String::from_iter(spaced).trim().to_owned()
}

/// The number of variants of an enum that has one on each line.
pub(crate) fn variants(source: &str, name: &str) -> usize {
    let lines = source.lines().skip_while(|line| !line.ends_with(&format!("enum {name} {{")));
    lines.skip(1).take_while(|line| *line != "}").count()
}

/// The cells of each row of the README's table with this first column.
pub(crate) fn documented(column: &str) -> impl Iterator<Item = Vec<&'static str>> {
    let head = format!("| {column} |");
    let table = include_str!("../../README.md").lines().skip_while(move |line| !line.starts_with(&head));
    table.skip(2).take_while(|line| !line.is_empty()).map(|line| line.split('|').map(str::trim).collect())
}

#[test]
fn the_readme_has_the_table() {
    let text = String::new;
    let all = [
        Doubt::NoOperations,
        Doubt::Session,
        Doubt::CrashTest,
        Doubt::SurplusAnswer { node: text(), answer: text() },
        Doubt::Machine,
        Doubt::NoFinalReads,
        Doubt::Unfinished(Unfinished::CutShort),
        Doubt::Unconfirmed { anomaly: text() },
        Doubt::Misaddressed { node: text(), what: text() },
        Doubt::Caveat { why: text() },
        Doubt::UnseenSyncs { why: text() },
        Doubt::NotImplemented { functions: Vec::new() },
        Doubt::Speed,
        Doubt::Stall(Vec::new()),
        Doubt::Excused { why: text() },
        Doubt::Unreadable(Unreadable::LastLine),
        Doubt::NoChance { checkers: Vec::new(), lacking: Vec::new() },
        Doubt::UntestedPromise { promise: TestablePromise::Failover, why: text() },
    ];
    assert_eq!(variants(include_str!("../doubts.rs"), "Doubt"), all.len(), "a doubt is missing here");
    let effect = |&(scope, effect): &(Scope, Effect)| {
        let what = match scope {
            Scope::Run(_, name) => format!("a new finding `{name}`"),
            Scope::Findings(of) | Scope::Passes(of) | Scope::Violations(of) | Scope::TimeViolations(of) => {
                let subjects = Vec::from_iter(of.iter().map(word)).join(", ");
                if of == ANY {
                    format!("all {}", word(&scope))
                } else {
                    format!("{} of {subjects}", word(&scope))
                }
            }
            Scope::VacuousFindings => word(&scope),
            Scope::MainRules => "findings with main rules".to_owned(),
        };
        match effect {
            Effect::Dropped => format!("{what}: dropped"),
            Effect::Becomes(verdict) => format!("{what}: {}", verdict.as_str()),
        }
    };
    let row = |doubt: &Doubt| (word(doubt), Vec::from_iter(doubt.rows().iter().map(effect)).join("; "));
    let documented = documented("doubt").map(|cells| (cells[1].to_owned(), cells[3].to_owned()));
    assert_eq!(Vec::from_iter(documented), Vec::from_iter(all.iter().map(row)));
}

#[test]
fn only_time_bound_violations_that_overlap_a_stall_are_undecided() {
    let event = |index: u64| {
        let time_ns = index * 1_000_000_000;
        let event = match index {
            5 => RunEvent::Stalled { for_ms: 1_500 }.at(time_ns),
            _ => HarnessEvent::Phase(Phase::Load).at(time_ns),
        };
        Event { index, ..event }
    };
    let history = History { events: (0..9).map(event).collect(), truncated: None };
    for (anomalies, expected) in [
        (&[("outage-too-long", [2, 3])][..], Unknown),
        (&[("two-holders", [1, 4])], Unknown),
        (&[("two-holders", [1, 3])], Invalid),
        (&[("two-holders", [2, 7]), ("two-holders", [6, 8])], Invalid),
        (&[("lost-element", [2, 7])], Invalid),
    ] {
        let mut finding = Finding::new("checker", Invalid, "");
        for (name, events) in anomalies {
            let anomaly = Anomaly::new(*name, "", events.to_vec());
            let anomaly = if *name == "outage-too-long" { anomaly.lasting(2000, 7000) } else { anomaly };
            finding.anomalies.push(if *name == "lost-element" { anomaly } else { anomaly.time_bound() });
        }
        let mut findings = vec![(Answers, finding)];
        Doubt::Stall(stalls::all(&history.events)).apply(&mut findings, &history, &|_| None);
        assert_eq!(judgement(findings).verdict, expected, "{anomalies:?}");
    }
}

#[test]
fn a_fault_that_is_not_claimed_excuses_only_a_late_recovery() {
    let history = History { events: failover::tests::pause("n1", 1, 2), truncated: None };
    for (unclaimed, anomaly, expected) in [
        ("pause", "several-primaries", Unknown),
        ("pause", "orphan-lock", Unknown),
        ("pause", "late-failover", Unknown),
        ("pause", "stuck-lock", Invalid),
        ("kill", "several-primaries", Invalid),
    ] {
        let mut plan = Plan::nothing("lock", "mine");
        plan.settings.unclaimed = Some(unclaimed.split(',').map(str::to_owned).collect());
        let mut findings = vec![(Answers, invalid("checker", &[anomaly]))];
        if let Some(doubt) = detect::excused(&plan, &history, &findings) {
            doubt.apply(&mut findings, &history, &|_| None);
        }
        assert_eq!(judgement(findings).verdict, expected, "{unclaimed} {anomaly}");
    }
}

fn at_speed(mut findings: Findings) -> Judgement {
    let withdrawn = Doubt::Speed.apply(&mut findings, &History::default(), &|_| None);
    findings.push((Other, speed::finding(5, withdrawn)));
    judgement(findings)
}

#[test]
fn a_faster_run_reports_safety_violations_and_only_suspects_those_about_time() {
    for (subject, anomalies, verdict, expected) in [
        (Answers, &["two-holders"][..], Unknown, &["two-holders"][..]),
        (Answers, &["slow", "lost-write"], Invalid, &["slow"]),
        (Deadline, &["late"], Unknown, &["late"]),
        (Check, &["late"], Invalid, &[]),
    ] {
        let judgement = at_speed(vec![(subject, invalid("checker", anomalies))]);
        assert_eq!(judgement.verdict, verdict, "{anomalies:?}");
        assert_eq!(suspected(&judgement), expected);
    }
    let summary = &at_speed(vec![(Answers, invalid("locks", &["slow"]))]).findings[0].summary;
    assert!(summary.starts_with("slow, but a faster run gives no verdict about time"), "{summary}");
    let partly = at_speed(vec![(Answers, invalid("locks", &["slow", "lost-write", "slow"]))]);
    let reason = partly.findings[0].incomplete.as_ref().unwrap();
    assert!(reason.starts_with("slow (2 such cases in all), but a faster run"), "{reason}");
}

#[test]
fn a_faster_run_only_suspects_reads_of_being_stale_for_too_long() {
    let mut plan = Plan::nothing("stocks", "lease-coordination");
    for (option, ms) in [("lease-ms", "1500"), ("staleness-ms", "1000")] {
        plan.options.insert(option.to_owned(), ms.to_owned());
    }
    let checkers = (ordeal_workloads::find("stocks").unwrap().build)().checkers(&plan);
    for name in ["stale-too-long", "not-in-time"] {
        let file = format!("{}/../../workloads/golden/stocks/{name}.jsonl", env!("CARGO_MANIFEST_DIR"));
        let history = History::parse(&std::fs::read_to_string(file).unwrap()).unwrap();
        let judgement =
            at_speed(crate::check_all(&checkers, &history).into_iter().map(|it| (Answers, it)).collect());
        assert_eq!(judgement.verdict, Unknown, "{judgement:#?}");
        assert_eq!(suspected(&judgement), [name]);
        assert!(crate::is_time_bound(name), "also in an old verdict");
    }
}

#[test]
fn the_rule_of_a_withdrawn_violation_is_not_held() {
    let finding =
        invalid("reads", &["stale", "two-holders"]).tested(&EXCLUSIVE, 9).independent(&EXCLUSIVE, &[FRESH]);
    let finding = &at_speed(vec![(Answers, finding)]).findings[0];
    assert!(matches!(FRESH.outcome(finding), RuleOutcome::Broken { .. }));
    let reason = format!("two-holders, but {}", Doubt::Speed);
    assert_eq!(EXCLUSIVE.outcome(finding), RuleOutcome::NotTested { reason });
}

#[test]
fn a_rule_may_have_been_broken_if_its_violation_is_only_in_doubt() {
    let excused = |doubt: Doubt, subject| {
        let mut findings = vec![(subject, invalid("failover", &[failover::LATE]))];
        findings[0].1.anomalies[0].is_time_bound = true;
        doubt.apply(&mut findings, &History::default(), &|_| Some(&failover::RULES));
        assert_eq!(findings[0].1.verdict, Unknown);
        judgement(findings).remarks(ordeal_core::Remark::ExcusedRule)
    };
    let unseen = || Doubt::UnseenSyncs { why: String::new() };
    assert_eq!(excused(unseen(), Service), [failover::RULES.optional[0].sentence]);
    assert_eq!(excused(unseen(), Check), ["The check `failover` passes"]);
    assert_eq!(excused(Doubt::Speed, Service), [""; 0]);
    assert_eq!(excused(Doubt::Excused { why: String::new() }, Service), [""; 0]);
}

#[test]
fn deadlines_and_a_short_load_do_not_count_in_a_crash_test() {
    let mut findings = vec![
        (Answers, Finding::new("stats", Vacuous, "")),
        (Answers, invalid("lease", &["two-holders"])),
        (Answers, invalid("set", &["stale-too-long", "lost-element"])),
        (Faults, Finding::new("faults", Unknown, "")),
        (Recovery, invalid("recovery", &["slow"])),
        (Subject::Obligations, Finding::new("obligations", Unknown, "")),
    ];
    assert_eq!(timeless_violation(&judgement(findings.clone())).map(|it| &*it.name), Some("lost-element"));
    Doubt::CrashTest.apply(&mut findings, &History::default(), &|_| None);
    let left = Vec::from_iter(findings.iter().map(|(_, it)| (&*it.checker, it.anomalies.len())));
    assert_eq!(left, [("set", 1), ("recovery", 1), ("obligations", 0)]);
}

#[test]
fn a_pass_is_vacuous_if_no_main_rule_had_a_chance_to_fail() {
    let valid = |checker| Finding::new(checker, Valid, "");
    let reads = |chances| (Answers, valid("reads").tested(&FRESH, chances).tested(&EXCLUSIVE, 5));
    let set = |chances| (Answers, valid("set").tested(&KEPT, chances));
    let side = || (Answers, valid("side").tested(&EXCLUSIVE, 0));
    let apply = |mut findings: Findings| {
        if let Some(doubt) = detect::no_chance(&findings, &|name| CheckerRules::find(&RULES, name)) {
            doubt.apply(&mut findings, &History::default(), &|_| None);
        }
        judgement(findings).findings
    };
    for (findings, expected) in [
        (vec![reads(1), side()], [Valid, Valid]),
        (vec![reads(0), side()], [Vacuous, Valid]),
        (vec![reads(0), set(1)], [Valid, Valid]),
        (vec![reads(0), set(0)], [Vacuous, Vacuous]),
        (vec![(Answers, valid("reads")), side()], [Vacuous, Valid]),
        // No main rule applies.
        (vec![(Answers, valid("set")), side()], [Valid, Valid]),
        (vec![(Check, reads(0).1), side()], [Valid, Valid]),
        // Another finding decides, and says more.
        (vec![reads(0), (Crashes, invalid("crashes", &["crash"]))], [Valid, Invalid]),
        (vec![reads(0), (Answers, Finding::new("stats", Vacuous, ""))], [Valid, Vacuous]),
    ] {
        let verdicts = Vec::from_iter(apply(findings.clone()).iter().map(|finding| finding.verdict));
        assert_eq!(verdicts, expected, "{findings:?}");
    }
    assert_eq!(
        BTreeSet::from_iter(apply(vec![reads(0), set(0)]).iter().map(|finding| &*finding.summary)),
        BTreeSet::from(["there were no reads after a write; there were no final reads"])
    );
}
