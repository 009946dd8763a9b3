mod account;

use ordeal_core::Remark;
use ordeal_core::rules::{RuleOutcome, rule_results};
use ordeal_core::suite::{
    Call, CallFault, CallResult, Difference, Examination, InconclusiveReason, InjectedFault, OnError,
    Placement, Point, Purpose, Quote, Reconnection, Repetition, SuiteEvent, UnusualAnswer,
};

use super::doubt::{Doubt, PartialWrite};
use super::*;

fn repetition(purpose: Purpose, exit_code: i32, inconclusive: Option<InconclusiveReason>) -> SuiteEvent {
    let placement = Placement::After { call: Call { route: "PUT /a".to_owned(), nth: 1 } };
    let fault = InjectedFault { fault: "kill db".to_owned(), placement };
    SuiteEvent::Repetition(Repetition {
        number: 0,
        purpose,
        selection: None,
        stack: None,
        began_ns: 0,
        exit_code: Some(exit_code),
        requests: 2,
        repeated: 0,
        met: Some(1),
        difference: None,
        unusual: None,
        rejection: None,
        reconnection: None,
        on_error: None,
        waited_ms: None,
        sequence: None,
        faults: if purpose == Purpose::Faults { vec![fault] } else { Vec::new() },
        failure: vec!["FAILED sum".to_owned()],
        inconclusive,
        output: "suite/3.log".to_owned(),
    })
}

/// The finding about two baselines and these events.
fn judged(later: &[SuiteEvent]) -> Finding {
    judged_within(None, later)
}

/// The history of two baselines and these events, with its repetitions numbered.
fn after_baselines(later: &[SuiteEvent]) -> Vec<Event> {
    let baseline = repetition(Purpose::Baseline, 0, None);
    let mut events = [&[baseline.clone(), baseline], later].concat();
    for (number, event) in (1..).zip(&mut events) {
        if let SuiteEvent::Repetition(repetition) = event {
            repetition.number = number;
        }
    }
    events.iter().map(|event| event.at(0)).collect()
}

/// The finding with this time of `--completes-within`.
fn judged_within(completes_ms: Option<u64>, later: &[SuiteEvent]) -> Finding {
    let mut plan = Plan { fault_kinds: vec!["kill".to_owned()], ..Plan::nothing("suite", "") };
    plan.settings.suite_completes_ms = completes_ms;
    finding(&plan, &after_baselines(later))
}

#[test]
fn only_a_confirmed_failure_is_a_violation() {
    let wrong = repetition(Purpose::Faults, 1, None);
    let healed = repetition(Purpose::Healed, 0, None);
    let examined =
        |result| judged(&[wrong.clone(), healed.clone(), SuiteEvent::Examined { repetition: 3, result }]);
    let found = examined(Examination::WrongAnswer { recurred: 3 });
    assert_eq!(found.anomalies[0].message.headline(), "`FAILED sum` with kill db after `PUT /a` #1");
    for undecided in [
        examined(Examination::NotRecurring),
        examined(Examination::AlsoWithout),
        judged(std::slice::from_ref(&wrong)),
    ] {
        assert_eq!(undecided.verdict, Verdict::Unknown, "{undecided:?}");
    }
}

#[test]
fn a_valid_run_has_a_conclusive_repetition_and_lists_the_other_failures() {
    let healed = repetition(Purpose::Healed, 0, None);
    let failed = |reason| repetition(Purpose::Faults, 1, Some(reason));
    assert_eq!(judged(&[]).verdict, Verdict::Unknown);
    assert_eq!(judged(&[failed(InconclusiveReason::TimedOut), healed.clone()]).verdict, Verdict::Unknown);
    assert_eq!(
        judged(&[failed(InconclusiveReason::Opaque { port: 443 }), healed.clone()]).verdict,
        Verdict::Unknown
    );
    let found = judged(&[failed(InconclusiveReason::TimedOut), healed, repetition(Purpose::Faults, 0, None)]);
    assert_eq!(found.verdict, Verdict::Valid);
    assert!(
        found.summary
            == "2 faults, in 2 repetitions of the tests; 1 repetition showed nothing about the stack"
            && found.remarks[&Remark::NotCounted].join("\n").contains("`FAILED sum` with kill db"),
        "{found:?}"
    );
}

#[test]
fn a_suite_that_hangs_is_not_quoted() {
    let mut hung = repetition(Purpose::Healed, 1, Some(InconclusiveReason::TimedOut));
    if let SuiteEvent::Repetition(it) = &mut hung {
        it.exit_code = None;
        it.failure = vec!["collected 4 items".to_owned(); 2];
    }
    let examined = SuiteEvent::Examined { repetition: 3, result: Examination::NoRecovery { last: 4 } };
    let found = judged(&[repetition(Purpose::Faults, 0, None), hung, examined]);
    assert_eq!(found.anomalies[0].message.headline(), "the suite hangs although kill db is healed");
    assert!(!found.anomalies[0].message.contains("collected"));
}

#[test]
fn without_answers_it_says_which_faults_needed_no_reconnection_and_that_no_call_was_tried() {
    let traffic = SuiteEvent::Traffic { sees_answers: false, opaque_ports: vec![5432] };
    let found = judged(&[traffic, repetition(Purpose::Faults, 0, None)]);
    assert!(found.summary.contains("passed without reconnecting in 1"), "{found:?}");
    assert!(found.remarks[&Remark::LeftOut].join("\n").contains("single calls"), "{found:?}");
}

#[test]
fn a_reconnection_is_valid_with_its_limits() {
    let mut failed = repetition(Purpose::Faults, 1, None);
    if let SuiteEvent::Repetition(it) = &mut failed {
        it.reconnection = Some(Reconnection::Reconnected);
    }
    let found = judged(&[SuiteEvent::Traffic { sees_answers: false, opaque_ports: vec![5432] }, failed]);
    assert_eq!(found.verdict, Verdict::Valid);
    assert!(found.remarks[&Remark::NotCounted].join("\n").contains("was not judged"), "{found:?}");
    assert!(found.summary.ends_with("reconnected and went on in 1"), "{found:?}");
    assert!(found.remarks[&Remark::Note].join("\n").contains("its own connections"), "{found:?}");
}

#[test]
fn a_stack_that_stayed_down_once_is_undecided() {
    let down = Some(InconclusiveReason::TimedOut);
    let events = [
        repetition(Purpose::Faults, 0, None),
        repetition(Purpose::Faults, 1, down.clone()),
        repetition(Purpose::Healed, 1, down),
        SuiteEvent::Examined { repetition: 4, result: Examination::Unexplained { last: 5 } },
    ];
    assert_eq!(judged(&events).verdict, Verdict::Unknown);
}

/// A trial that has passed, with this change.
fn trial(change: impl FnOnce(&mut Repetition)) -> SuiteEvent {
    let SuiteEvent::Repetition(mut trial) = repetition(Purpose::Faults, 0, None) else { unreachable!() };
    change(&mut trial);
    SuiteEvent::Repetition(trial)
}

/// The repetition 3, which has passed with a fault at a call in this request, and its result.
fn passed_at_call(route: &str, fault: CallFault, on_error: Option<OnError>) -> Vec<SuiteEvent> {
    let request = Some(Call { route: route.to_owned(), nth: 1 });
    let [caller, callee, label] = ["api", "db", "SET a"].map(str::to_owned);
    let point = Box::new(Point { request, caller, callee, label, nth: 1 });
    let trial = trial(|it| {
        it.faults[0].placement = Placement::AtCall { point, fault };
        it.on_error = on_error;
    });
    vec![trial, SuiteEvent::CallTried { call: 1, trial: 1, repetition: 3, result: CallResult::Passed }]
}

/// For right answers, whole writes, completed writes and the recovery: the chances of a rule that held, `✗` or `?`.
fn outcomes(finding: &Finding) -> String {
    let signs = rule_results(finding, Some(&RULES)).into_iter().map(|result| match result.outcome {
        RuleOutcome::Held { evidence } => evidence.chars().next().unwrap(),
        RuleOutcome::Broken { .. } => '✗',
        RuleOutcome::NotTested { .. } => '?',
    });
    String::from_iter(signs)
}

#[test]
fn a_rule_holds_only_in_the_trials_that_could_have_broken_it() {
    let passed = || trial(|_| {});
    let healed = || repetition(Purpose::Healed, 0, None);
    let refused = || repetition(Purpose::Faults, 1, Some(InconclusiveReason::TimedOut));
    let reconnected = trial(|it| it.reconnection = Some(Reconnection::Reconnected));
    let unread = SuiteEvent::Traffic { sees_answers: false, opaque_ports: vec![5432] };
    for (events, expected) in [
        (vec![], ""),
        (vec![passed()], "1?1?"),
        (vec![passed(), passed(), healed()], "2?22"),
        (vec![passed(), refused()], "1?1?"),
        (vec![passed(), refused(), healed()], "1?12"),
        (vec![passed(), SuiteEvent::FreshStack {}, healed()], "1?1?"),
        (vec![trial(|it| it.met = Some(0)), passed()], "1?1?"),
        (vec![trial(|it| it.stack = Some(2)), healed()], "1?1?"),
        (vec![unread, reconnected, healed()], "???1"),
        (passed_at_call("PUT /a", CallFault::Fail, Some(OnError::Resend)), "11??"),
        (passed_at_call("PUT /a", CallFault::Fail, None), "1?1?"),
        (passed_at_call("PUT /a", CallFault::Hold, None), "1???"),
        (passed_at_call("GET /a", CallFault::Fail, None), "1???"),
    ] {
        assert_eq!(outcomes(&judged_within(Some(1_000), &events)), expected, "{events:?}");
    }
    assert_eq!(outcomes(&judged(&[passed(), healed()])), "1??1");
}

#[test]
fn each_rule_can_be_broken_and_then_no_other_holds() {
    for (result, expected) in [
        (Examination::WrongAnswer { recurred: 3 }, "✗???"),
        (Examination::HalfApplied { resent: 6, answered: 6 }, "?✗??"),
        (Examination::NeverCompleted { last: 6 }, "??✗?"),
        (Examination::NoRecovery { last: 6 }, "???✗"),
    ] {
        let mut events = passed_at_call("PUT /a", CallFault::Fail, Some(OnError::Resend));
        events.extend([trial(|_| {}), repetition(Purpose::Faults, 1, None)]);
        events.push(SuiteEvent::Examined { repetition: 6, result });
        assert_eq!(outcomes(&judged_within(Some(1_000), &events)), expected);
    }
}

#[test]
fn a_run_that_ends_in_an_examination_is_undecided_but_leaves_no_question_to_its_continuation() {
    let found = judged(&[trial(|_| {}), repetition(Purpose::Faults, 1, None)]);
    assert_eq!(found.verdict, Verdict::Unknown);
    assert!(found.summary.ends_with("the run ended while it examined a failure"), "{found:?}");
    assert!(found.run.undecided.is_none());
}

#[test]
fn no_violation_counts_after_a_failed_setup() {
    let examined = SuiteEvent::Examined { repetition: 3, result: Examination::WrongAnswer { recurred: 3 } };
    let found =
        judged(&[repetition(Purpose::Faults, 1, None), repetition(Purpose::Setup, 1, None), examined]);
    assert_eq!((found.verdict, found.anomalies.len()), (Verdict::Unknown, 0));
}

#[test]
fn all_events_of_a_suite_are_known_by_name() {
    let error = serde_json::from_str::<SuiteEvent>(r#"{"f": "none"}"#).unwrap_err().to_string();
    // The error names the unknown variant, and then all others.
    let names = Vec::from_iter(error.split('`').skip(3).step_by(2));
    assert_eq!(names.join(" "), history::EVENT_NAMES);
}

#[test]
fn the_readme_lists_each_doubt_with_its_scope() {
    let SuiteEvent::Repetition(it) = &trial(|_| {}) else { unreachable!() };
    let answer = unusual_answer();
    let doubts = [
        Doubt::Unreadable(0),
        Doubt::Unusable,
        Doubt::Incomplete(0),
        Doubt::UnusualAnswer(it, &answer),
        Doubt::PartialWrite(PartialWrite { trial: it, resent: it, answered: it }),
        Doubt::MissingEffect(it, it),
        Doubt::Stuck(it, Reconnection::Never),
        Doubt::Unproven(it),
        Doubt::StillRecovering(it),
        Doubt::Unexplained(it),
        Doubt::SeveralFaults(it, 2),
        Doubt::OpenAtCall(it, ""),
        Doubt::MissedRestart(""),
        Doubt::CutShort,
        Doubt::NothingHeld,
    ];
    assert_eq!(doubts.len(), include_str!("doubt.rs").matches("Doubt::").count());
    let rows = doubts.iter().map(|doubt| {
        let name = String::from_iter(format!("{doubt:?}").chars().take_while(char::is_ascii_alphabetic));
        format!("| `{name}` | {} |", format!("{:?}", doubt.scope()).to_lowercase())
    });
    let (_, table) = include_str!("../../../README.md").split_once("| doubt | scope |").unwrap();
    let listed = Vec::from_iter(table.lines().skip(2).take_while(|line| !line.is_empty()));
    assert_eq!(listed.len(), doubts.len());
    for (line, row) in listed.iter().zip(rows) {
        assert!(line.starts_with(&row), "{line} is not {row}");
    }
}

#[test]
fn a_websocket_leaves_out_only_itself_and_not_the_answers_at_its_port() {
    let traffic = SuiteEvent::Traffic { sees_answers: true, opaque_ports: vec![80] };
    let found = judged(&[traffic, repetition(Purpose::Faults, 0, None)]);
    let left_out = found.remarks[&Remark::LeftOut].join("\n");
    assert!(left_out.contains("at port 80 that is not plain HTTP"), "{left_out}");
    assert!(!left_out.contains("answers"), "{left_out}");
}

fn unusual_answer() -> UnusualAnswer {
    let [usual, got] = ["paid", "won't"].map(|text| Quote { status: 200, text: text.to_owned() });
    UnusualAnswer {
        call: Call { route: "PUT /a".to_owned(), nth: 1 },
        usual,
        got,
        refusal: Some("200:won't".to_owned()),
    }
}

/// A repetition that has failed with a fault, with this change.
fn failure(purpose: Purpose, change: impl FnOnce(&mut Repetition)) -> SuiteEvent {
    trial(|it| {
        it.purpose = purpose;
        it.exit_code = Some(1);
        change(it);
    })
}

#[test]
fn an_unusual_answer_in_the_trial_or_its_last_recurrence_turns_a_wrong_one_into_a_question() {
    for unusual_in in [Purpose::Faults, Purpose::Recurrence] {
        for (result, verdict, questions) in [
            (Examination::WrongAnswer { recurred: 3 }, Verdict::Unknown, 1),
            (Examination::HalfApplied { resent: 5, answered: 5 }, Verdict::Unknown, 1),
            (Examination::NeverCompleted { last: 5 }, Verdict::Unknown, 1),
            (Examination::Unproven, Verdict::Unknown, 1),
            (Examination::NoRecovery { last: 5 }, Verdict::Invalid, 0),
            (Examination::NotRecurring, Verdict::Valid, 0),
        ] {
            let [first, again] = [Purpose::Faults, Purpose::Recurrence].map(|purpose| {
                failure(purpose, |it| {
                    it.unusual = (purpose == unusual_in).then(|| Box::new(unusual_answer()));
                })
            });
            let examined = SuiteEvent::Examined { repetition: 4, result };
            let found = judged_within(Some(1_000), &[trial(|_| {}), first, again, examined]);
            let asked = found.measurements[UNUSUAL_ANSWERS].as_array().unwrap().len();
            assert_eq!((found.verdict, asked), (verdict, questions), "{result:?}");
            assert_eq!(found.summary.contains(r"`--refusal '200:won'\''t'`"), questions > 0, "{found:?}");
        }
    }
}

#[test]
fn a_wrong_answer_says_on_what_it_rests() {
    let UnusualAnswer { call, usual, got, .. } = unusual_answer();
    let refused = InconclusiveReason::Unanswered { call: call.clone(), status: Some(500) };
    let difference = Box::new(Difference { call, field: None, usual, got });
    for (difference, waited_ms, inconclusive, expected) in [
        (None, None, None, "Every request was answered."),
        (Some(&difference), Some(1), None, "Ordeal let the test wait"),
        (Some(&difference), None, Some(refused), "That refusal outlasted"),
        (Some(&difference), None, None, "That is the first difference"),
    ] {
        let failed = failure(Purpose::Faults, |it| {
            it.difference = difference.cloned();
            it.waited_ms = waited_ms;
            it.inconclusive = inconclusive;
        });
        let result = Examination::WrongAnswer { recurred: 3 };
        let found = judged(&[failed, SuiteEvent::Examined { repetition: 3, result }]);
        assert!(found.anomalies[0].message.contains(expected), "{found:?}");
    }
}

#[test]
fn only_the_faults_on_the_same_stack_can_have_broken_it_together() {
    let down = || repetition(Purpose::Healed, 1, Some(InconclusiveReason::TimedOut));
    let examined = || SuiteEvent::Examined { repetition: 5, result: Examination::Unexplained { last: 6 } };
    for (between, expected) in [
        (repetition(Purpose::Healed, 0, None), "several faults together"),
        (SuiteEvent::FreshStack {}, "the suite kept failing after the healing"),
    ] {
        let found = judged(&[trial(|_| {}), between, trial(|_| {}), down(), examined()]);
        assert!(found.summary.starts_with(expected), "{found:?}");
    }
}

#[test]
fn leftovers_explain_a_lasting_failure_only_after_a_failed_test() {
    let unanswered =
        |status| Some(InconclusiveReason::Unanswered { call: unusual_answer().call, status: Some(status) });
    for (exit_code, reason, expected) in [
        (1, None, Verdict::Valid),
        (1, unanswered(422), Verdict::Valid),
        (1, unanswered(503), Verdict::Unknown),
        (0, None, Verdict::Unknown),
    ] {
        let examined = SuiteEvent::Examined { repetition: 4, result: Examination::Unexplained { last: 5 } };
        let suspect = repetition(Purpose::Faults, exit_code, None);
        let found = judged(&[trial(|_| {}), suspect, repetition(Purpose::Healed, 1, reason), examined]);
        assert_eq!(found.verdict, expected, "{found:?}");
    }
}
