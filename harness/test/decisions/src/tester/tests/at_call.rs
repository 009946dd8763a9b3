//! A simulated payment of two writes, of which the second fails.

use ordeal_core::Remark;
use ordeal_core::suite::{CallFault, OnError};

use super::*;
use crate::ProbeGoal;

const WITHOUT_FAULTS: &str = "POST /pay 200 =ok; api>db SET a; api>db SET b; GET /sum 200 =5";

/// The steps of a plan in which the call of this label fails twice.
fn failing_twice(label: &str) -> Vec<FaultStep> {
    let fault = fault_at(Some("POST /pay"), &format!("api>db {label}"), CallFault::Fail);
    plan_steps(&[fault.clone(), fault], 0)
}

/// `sum`: what the suite reads with the fault, and the calls before that. The fault is tried twice.
fn tried_within(
    completes_ms: Option<u64>,
    flag: &str,
    mut sum: impl FnMut(&Script) -> (&'static str, &'static str),
) -> TestRun {
    run_plan(&Plan { faults: failing_twice("SET b"), ..plan(completes_ms) }, api_and_store(), |script, _| {
        if script.faults.is_empty() {
            return (0, WITHOUT_FAULTS.to_owned());
        }
        let (sum, calls) = sum(script);
        let sent = format!(
            "POST /pay 200 =ok {flag}; api>db SET a; api>db SET b fails; {calls}; GET /sum 200 ={sum} unchanged"
        );
        ((sum != "5").into(), sent)
    })
}

fn tried(flag: &str, sum: impl FnMut(&Script) -> (&'static str, &'static str)) -> TestRun {
    tried_within(None, flag, sum)
}

fn waits(script: &Script, ms: u64) -> bool {
    script.wait.is_some_and(|(_, for_ms)| for_ms >= ms)
}

#[test]
fn a_write_is_half_applied_only_if_neither_nothing_nor_everything_has_happened() {
    let without_promise = tried("refused", |_| ("7", ""));
    assert_eq!(without_promise.verdict, Verdict::Unknown);
    assert!(without_promise.finding.summary.contains("A compensation may take longer"));
    let found = tried_within(Some(20_000), "refused", |_| ("7", ""));
    assert!(matches!(
        found.results[..],
        [Examination::HalfApplied { .. }, Examination::SameCause { first: 3 }]
    ));
    assert_eq!((found.verdict, found.steps.len()), (Verdict::Invalid, 1));
    for right in [OnError::Resend, OnError::UsualAnswer] {
        for after_ms in [None, Some(1_000), Some(15_000)] {
            let is_right =
                |script: &Script| script.on_error == right && after_ms.is_none_or(|ms| waits(script, ms));
            let tested = tried("refused", |script| (if is_right(script) { "5" } else { "7" }, ""));
            assert_eq!(tested.verdict, Verdict::Valid, "{right:?} {after_ms:?}");
        }
    }
}

/// Why the rule about wrong answers is not held; `None` if it is, or is broken.
fn doubt_about_answers(tested: &TestRun) -> Option<String> {
    let rules = ordeal_core::rules::rule_results(&tested.finding, Some(&crate::verdict::RULES));
    rules.iter().find(|it| it.rule.ends_with("no wrong answers")).unwrap().reason().cloned()
}

/// The sum if a write that got an error has been applied wholly.
fn sum_if_applied(script: &Script) -> (&'static str, &'static str) {
    (if script.on_error == OnError::UsualAnswer { "5" } else { "7" }, "")
}

#[test]
fn a_write_that_is_rejected_and_takes_effect_is_a_wrong_answer() {
    for error in ["402,=broke", "409,=broke"] {
        let found = tried(&format!("refused error:{error}"), sum_if_applied);
        assert!(matches!(
            found.results[..],
            [Examination::FalseRefusal { .. }, Examination::SameCause { .. }]
        ));
        let [anomaly] = &found.finding.anomalies[..] else { panic!("{:?}", found.finding) };
        assert_eq!((found.verdict, &*anomaly.name), (Verdict::Invalid, "wrong-answer"));
        assert!(
            anomaly
                .message
                .to_string()
                .contains("`broke` if `api → db: SET b` fails, although it takes effect")
        );
    }
}

#[test]
fn an_error_that_leaves_the_outcome_open_may_take_effect() {
    for error in ["503", "429", "408", "402,named", "200,=error"] {
        let tested = tried(&format!("refused error:{error}"), sum_if_applied);
        assert_eq!((tested.verdict, doubt_about_answers(&tested)), (Verdict::Valid, None), "{error}");
    }
}

#[test]
fn a_rejected_write_may_be_undone_at_once_or_later() {
    for after_ms in [None, Some(1_000), Some(15_000)] {
        let tested = tried("refused error:402", |script| {
            let is_undone = after_ms.is_none_or(|ms| waits(script, ms));
            (if is_undone == (script.on_error == OnError::Resend) { "5" } else { "7" }, "")
        });
        assert_eq!((tested.verdict, doubt_about_answers(&tested)), (Verdict::Valid, None), "{after_ms:?}");
    }
}

#[test]
fn a_rejection_after_all_writes_keeps_the_rule_from_being_held_if_the_tests_pass_either_way() {
    for (flags, is_held) in [("refused error:402", false), ("refused error:402 partial", true)] {
        let mut trials = 0;
        let tested = run(failing_twice("SET b"), |script, _| {
            trials += usize::from(script.purpose == Purpose::Faults);
            let flags = if trials == 1 && !script.faults.is_empty() { flags } else { "" };
            (0, WITHOUT_FAULTS.replace("=ok", &format!("=ok {flags}")))
        });
        let doubt = doubt_about_answers(&tested);
        assert_eq!((tested.verdict, doubt.is_none()), (Verdict::Valid, is_held));
        assert!(doubt.is_none_or(|why| why.contains("`POST /pay` was rejected")));
    }
}

#[test]
fn a_wrong_answer_that_does_not_recur_keeps_the_rule_from_being_held() {
    let mut count = 0;
    let at_call = tried("prompt", |_| {
        count += 1;
        (if count == 1 { "7" } else { "5" }, "")
    });
    let mut has_failed = false;
    let of_service = run(Vec::new(), |script, _| {
        if restarts_the_store(script) && !std::mem::replace(&mut has_failed, true) { WRONG } else { PASSES }
    });
    for tested in [at_call, of_service] {
        assert_eq!(tested.verdict, Verdict::Valid);
        assert!(doubt_about_answers(&tested).unwrap().contains("cannot tell"));
    }
}

#[test]
fn a_missing_effect_is_undecided_without_a_promise_and_a_double_one_is_wrong() {
    let lost = tried("", |_| ("7", ""));
    assert!(
        matches!(lost.results[0], Examination::NeverCompleted { .. }) && lost.verdict == Verdict::Unknown
    );
    let twice = tried("", |_| ("7", "api>db SET a; api>db SET b"));
    assert!(matches!(twice.results[0], Examination::WrongAnswer { .. }) && twice.verdict == Verdict::Invalid);
    assert_eq!(
        tried("", |script| (if waits(script, 15_000) { "5" } else { "7" }, "")).verdict,
        Verdict::Valid
    );
}

#[test]
fn one_pass_at_any_time_ends_an_accusation() {
    for passing in 1..=12 {
        let mut count = 0;
        let tested = tried("refused", |_| {
            count += 1;
            (if count % passing == 0 { "5" } else { "7" }, "")
        });
        assert_eq!(tested.results, [], "{passing}");
    }
}

#[test]
fn a_failure_that_recurs_and_cannot_be_read_is_an_open_question() {
    let unreadable = tried_within(Some(20_000), "encoded", |_| ("7", ""));
    assert_eq!((unreadable.results, unreadable.verdict), (vec![], Verdict::Unknown));
    assert_eq!(unreadable.finding.measurements["account"]["calls"]["open"], 1);
    assert!(unreadable.finding.summary.contains("no answer that Ordeal can read"));
    assert!(unreadable.finding.remarks[&Remark::Note].join("\n").contains("1 call: 1 not judged"));

    let mut count = 0;
    let once = tried("encoded", |_| {
        count += 1;
        (if count == 1 { "7" } else { "5" }, "")
    });
    assert_eq!(once.verdict, Verdict::Valid);
}

#[test]
fn a_failure_at_a_call_that_cannot_be_aimed_at_is_an_open_question() {
    let open_calls = |label: &str, later: &'static str| {
        let mut count = 0;
        let suite = |flags: &str, sum: u32| {
            format!("POST /pay 200 =ok; api>db SET a; api>db {label} {flags}; GET /sum 200 ={sum}")
        };
        let tested = run(failing_twice(label), |script, _| {
            count += script.faults.len();
            match (script.faults.len(), count) {
                (0, _) => (0, suite("", 5)),
                (_, 1) => (1, suite("fails", 7)),
                _ => (0, suite(later, 5)),
            }
        });
        tested.finding.measurements["account"]["calls"]["open"].clone()
    };
    assert_eq!(open_calls("SET b", "missed"), 1);
    assert_eq!(open_calls("SET b", "fails prompt"), 0);
    assert_eq!(open_calls("turn", "fails prompt"), 1);
}

#[test]
fn a_lasting_refusal_that_resembles_an_expected_one_is_an_open_question() {
    let mut goals = Vec::new();
    let tested = run(failing_twice("SET b"), |script, _| {
        goals.extend(script.probe.as_ref().map(|probe| probe.goal));
        if script.faults.is_empty() {
            (0, "POST /pay 200 =ok; api>db SET b; GET /quota 429 =spent")
        } else {
            (1, "POST /pay 200 =ok hit; api>db SET b fails; GET /quota 429 =locked forever")
        }
    });
    assert_eq!((tested.verdict, goals[0]), (Verdict::Unknown, ProbeGoal::UsualAnswer));
}

#[test]
fn where_calls_cannot_be_read_only_the_answer_can_show_that_a_write_was_never_completed() {
    let tested = |completes_ms: Option<u64>, sum: u32| {
        let plan = Plan { faults: failing_twice("turn"), ..plan(completes_ms) };
        run_plan(&plan, api_and_store(), |script, _| {
            if script.faults.is_empty() {
                return (0, "POST /pay 200 =ok; api>db turn; GET /sum 200 =5".to_owned());
            }
            (1, format!("POST /pay 200 =ok; api>db turn lost; api>db turn; GET /sum 200 ={sum} unchanged"))
        })
    };
    assert_eq!(tested(Some(2_000), 10).finding.anomalies[0].name, "wrong-answer");
    assert_eq!(tested(Some(2_000), 0).finding.anomalies[0].name, "never-completed");
    let without_promise = tested(None, 10);
    assert_eq!(without_promise.verdict, Verdict::Unknown);
    assert!(without_promise.finding.summary.contains("does not have its usual effect"));
}
