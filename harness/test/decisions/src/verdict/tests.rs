use ordeal_core::internal::rules::{RuleOutcome, rule_results};
use ordeal_core::internal::suite::{
    Call, Examination, InconclusiveReason, InjectedFault, Placement, Purpose, Reconnection, Repetition,
    SuiteEvent,
};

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
    let baseline = repetition(Purpose::Baseline, 0, None);
    let mut events = [&[baseline.clone(), baseline], later].concat();
    for (number, event) in (1..).zip(&mut events) {
        if let SuiteEvent::Repetition(repetition) = event {
            repetition.number = number;
        }
    }
    let plan = Plan { fault_kinds: vec!["kill".to_owned()], ..Plan::nothing("suite", "") };
    finding(&plan, &Vec::from_iter(events.iter().map(|event| event.at(0))))
}

#[test]
fn only_a_confirmed_failure_is_a_violation() {
    let wrong = repetition(Purpose::Faults, 1, None);
    let healed = repetition(Purpose::Healed, 0, None);
    let examined =
        |result| judged(&[wrong.clone(), healed.clone(), SuiteEvent::Examined { repetition: 3, result }]);
    let found = examined(Examination::WrongAnswer { recurred: 3 });
    assert_eq!(found.anomalies[0].sentence(), "`FAILED sum` with kill db after `PUT /a` #1");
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
            && found.measurements[NOT_COUNTED].to_string().contains("`FAILED sum` with kill db"),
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
    assert_eq!(found.anomalies[0].sentence(), "the suite hangs although kill db is healed");
    assert!(!found.anomalies[0].message.contains("collected"));
}

#[test]
fn without_answers_it_says_which_faults_needed_no_reconnection_and_that_no_call_was_tried() {
    let traffic = SuiteEvent::Traffic { sees_answers: false, opaque_ports: vec![5432] };
    let found = judged(&[traffic, repetition(Purpose::Faults, 0, None)]);
    assert!(found.summary.contains("passed without reconnecting in 1"), "{found:?}");
    assert!(found.measurements[LEFT_OUT].to_string().contains("single calls"), "{found:?}");
}

#[test]
fn a_reconnection_is_valid_with_its_limits() {
    let mut failed = repetition(Purpose::Faults, 1, None);
    if let SuiteEvent::Repetition(it) = &mut failed {
        it.reconnection = Some(Reconnection::Reconnected);
    }
    let found = judged(&[SuiteEvent::Traffic { sees_answers: false, opaque_ports: vec![5432] }, failed]);
    assert_eq!(found.verdict, Verdict::Valid);
    assert!(found.measurements[NOT_COUNTED].to_string().contains("was not judged"), "{found:?}");
    assert!(found.measurements[NOTES].to_string().contains("its own connections"), "{found:?}");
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

#[test]
fn only_the_rules_that_were_tested_hold() {
    let outcomes = |events: &[SuiteEvent]| {
        let results = rule_results(&judged(events), Some(&RULES));
        let signs = results.iter().map(|result| match result.outcome {
            RuleOutcome::Held { .. } => '✓',
            RuleOutcome::Broken { .. } => '✗',
            RuleOutcome::NotTested { .. } => '?',
        });
        String::from_iter(signs)
    };
    assert_eq!(outcomes(&[]), "");
    assert_eq!(outcomes(&[repetition(Purpose::Faults, 0, None)]), "✓??✓");
    let examined = SuiteEvent::Examined { repetition: 3, result: Examination::WrongAnswer { recurred: 3 } };
    assert_eq!(outcomes(&[repetition(Purpose::Faults, 1, None), examined]), "✗???");
}

#[test]
fn a_websocket_leaves_out_only_itself_and_not_the_answers_at_its_port() {
    let traffic = SuiteEvent::Traffic { sees_answers: true, opaque_ports: vec![80] };
    let found = judged(&[traffic, repetition(Purpose::Faults, 0, None)]);
    let left_out = found.measurements[LEFT_OUT].to_string();
    assert!(left_out.contains("at port 80 that is not plain HTTP"), "{left_out}");
    assert!(!left_out.contains("answers"), "{left_out}");
}
