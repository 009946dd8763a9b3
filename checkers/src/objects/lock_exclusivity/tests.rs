use ordeal_core::{Checker, FaultReport, HarnessEvent, History, Process, Remark};

use super::*;
use crate::RULES;
use crate::testing::assert_has_rules;

/// Steps such as `500 1 acquire`: the time in milliseconds, the client and the function. `fail` or `info` may follow.
/// `500 pause` is a fault that lasts 100 ms.
fn history(text: &str) -> History {
    let mut events = Vec::new();
    for step in text.split("; ") {
        let words = Vec::from_iter(step.split(' '));
        let time = words[0].parse::<u64>().unwrap() * 1_000_000;
        if let [_, fault] = words[..] {
            let fault = fault.to_owned();
            let report = FaultReport { fault: fault.clone(), proved: true, ..FaultReport::default() };
            events.push(HarnessEvent::Inject { fault: fault.clone(), args: json!({}) }.at(time));
            events.push(HarnessEvent::Injected(report.clone()).at(time));
            events.push(HarnessEvent::Heal { fault }.at(time + 100_000_000));
            events.push(HarnessEvent::Healed(report).at(time + 100_000_000));
            continue;
        }
        let end = serde_json::from_value(json!(words.get(3).unwrap_or(&"ok"))).unwrap();
        for (time, kind) in [(time, EventKind::Invoke), (time + 1_000_000, end)] {
            events.push(Event {
                index: 0,
                time,
                process: Process::Client(words[1].parse().unwrap()),
                kind,
                f: words[2].to_owned().into(),
                value: Value::Null,
                key: Some(Key::Int(0)),
                node: None,
                error: None,
            });
        }
    }
    events.sort_by_key(|event| event.time);
    (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
    History { events, truncated: None }
}

#[track_caller]
fn assert_anomalies(lease_ms: Option<u64>, promises: LongHolds, cases: &[(&str, &str)]) {
    for (expected, text) in cases {
        let finding =
            LockExclusivity::default().lease_ms(lease_ms).with_long_holds(promises).check(&history(text));
        assert_has_rules(RULES, &finding);
        let names = Vec::from_iter(finding.anomalies.iter().map(|anomaly| &*anomaly.name));
        assert_eq!(names.join(" "), *expected, "{text}");
    }
}

#[test]
fn a_fault_may_end_the_session_of_a_long_hold() {
    let cases = [
        (TWO_HOLDERS, "0 1 acquire; 3000 2 acquire; 3010 2 release; 4000 1 release"),
        (TWO_HOLDERS, "0 1 acquire; 3000 2 acquire; 3010 2 release; 3500 pause; 4000 1 release"),
        (TWO_HOLDERS, "0 pause; 10 1 acquire; 20 2 acquire; 30 2 release; 40 1 release"),
        (TWO_HOLDERS, "0 pause; 20000 1 acquire; 23000 2 acquire; 23010 2 release"),
        ("", "0 1 acquire; 500 pause; 3000 2 acquire; 3010 2 release; 4000 1 release"),
        ("", "0 pause; 500 1 acquire; 3000 2 acquire; 3010 2 release"),
        ("", "0 1 acquire; 3000 2 acquire; 3010 2 release; 4000 1 release info"),
        ("", "0 1 acquire; 500 pause; 4000 1 release fail; 30000 2 acquire; 30010 2 release"),
        ("", "0 1 acquire; 50 kill; 100 1 release fail; 4000 2 acquire; 4010 2 release"),
        (TWO_HOLDERS, "0 1 acquire; 50 kill; 200 2 acquire; 210 2 release; 300 1 release fail"),
        (TWO_HOLDERS, "0 1 acquire; 100 1 release fail; 4000 2 acquire; 4010 2 release"),
    ];
    assert_anomalies(None, LongHolds::default(), &cases);
}

#[test]
fn a_grant_during_a_hold_that_a_fault_may_have_ended_needs_a_promise() {
    let lost = "0 1 acquire; 500 pause; 3000 2 acquire; 3010 2 release; 3500 2 acquire; 3510 2 release; 4000 1 release";
    let check = |text: &str, lease_ms, promises| {
        LockExclusivity::default().lease_ms(lease_ms).with_long_holds(promises).check(&history(text))
    };
    let renewing = LongHolds { renews: true, ..LongHolds::default() };
    for (text, lease_ms, promises) in [
        (lost, None, LongHolds::default()),
        (&format!("{lost} fail"), None, LongHolds { reports_loss: true, ..LongHolds::default() }),
        (&format!("{lost} info; 60000 2 acquire; 60010 2 release"), None, LongHolds::default()),
        (lost, Some(2_000), renewing),
        (&lost.replace("pause", "clock-step"), Some(10_000), LongHolds::default()),
    ] {
        let unpromised = check(text, lease_ms, promises);
        assert_eq!(unpromised.verdict, Verdict::Unknown, "{text}");
        for part in ["client 2", "3.001 s", "2 such cases", "`may-be-lost = true`"] {
            assert!(unpromised.summary.contains(part), "{}", unpromised.summary);
        }
        let promised = check(text, lease_ms, LongHolds { may_be_lost: true, ..promises });
        assert_eq!(promised.verdict, Verdict::Valid, "{text}");
        assert!(promised.remarks[&Remark::Note][0].contains("2 such cases"));
        assert!(promised.summary.starts_with("two holders only after faults"), "{}", promised.summary);
    }
    let short = "0 1 acquire; 50 kill; 100 2 acquire; 110 2 release; 200 1 release";
    let may_be_lost = LongHolds { may_be_lost: true, ..LongHolds::default() };
    for lease_ms in [None, Some(2_000)] {
        assert_eq!(check(short, lease_ms, LongHolds::default()).verdict, Verdict::Invalid);
        let promised = check(short, lease_ms, may_be_lost);
        assert!(promised.verdict == Verdict::Valid && promised.remarks.contains_key(&Remark::Note));
    }
    assert_eq!(check(&short.replace("kill", "pause"), Some(2_000), may_be_lost).verdict, Verdict::Invalid);
    // The hold has ended with an operation of unknown outcome, before the release.
    let gone = lost.replace("4000 1 release", "3800 1 acquire info; 4000 1 release");
    let summary = check(&gone, None, LongHolds::default()).summary;
    assert!(summary.contains("to 3.800 s"), "{summary}");
    // The client no longer counted on these holds.
    for (text, lease_ms) in [
        ("0 1 acquire; 500 pause; 4000 1 release fail; 30000 2 acquire; 30010 2 release", None),
        ("0 1 acquire; 50 kill; 100 1 release fail; 4000 2 acquire; 4010 2 release", None),
        (lost, Some(2_000)),
    ] {
        let finding = check(text, lease_ms, LongHolds::default());
        assert!(finding.verdict == Verdict::Valid && finding.remarks.is_empty(), "{text}");
    }
}

#[test]
fn only_a_wrong_clock_may_shorten_the_lease_of_a_long_hold() {
    let cases = [
        (TWO_HOLDERS, "0 1 acquire; 500 kill; 3000 2 acquire; 3010 2 release; 4000 1 release"),
        ("", "0 1 acquire; 500 clock-step; 3000 2 acquire; 3010 2 release; 4000 1 release"),
    ];
    assert_anomalies(Some(10_000), LongHolds::default(), &cases);
}

#[test]
fn a_lock_that_renews_itself_outlasts_its_lease_until_a_fault() {
    let lapses = "0 1 acquire; 3000 2 acquire; 3010 2 release; 6000 1 release fail";
    let cases = [
        (LAPSED, lapses),
        (TWO_HOLDERS, "0 1 acquire; 500 pause; 1500 2 acquire; 1510 2 release; 6000 1 release"),
        ("", "0 1 acquire; 500 pause; 3000 2 acquire; 3010 2 release; 6000 1 release"),
        ("", "0 1 acquire; 3000 1 release fail; 6000 2 acquire"),
    ];
    assert_anomalies(Some(2_000), LongHolds { renews: true, ..LongHolds::default() }, &cases);
    assert_anomalies(Some(2_000), LongHolds::default(), &[("", lapses)]);
}

#[test]
fn a_lock_that_reports_its_loss_confirms_no_release_after_another_grant() {
    let lost = "0 1 acquire; 500 pause; 3000 2 acquire; 3010 2 release; 6000 1 release";
    let cases = [
        (UNREPORTED_LOSS, lost),
        ("", &*format!("{lost} fail")),
        ("", &*format!("{lost} info")),
        ("", &*format!("{lost} fail; 7000 1 acquire; 7010 1 release")),
        ("", "0 1 acquire; 500 pause; 6000 2 acquire; 6000 1 release"),
        (
            "",
            "0 1 acquire; 50 kill; 200 1 release fail; 300 2 acquire; 310 2 release; 400 1 acquire; 410 1 release",
        ),
        (TWO_HOLDERS, "0 1 acquire; 100 2 acquire; 110 2 release; 200 1 release fail"),
    ];
    assert_anomalies(Some(2_000), LongHolds { renews: true, reports_loss: true, may_be_lost: true }, &cases);
    assert_anomalies(None, LongHolds { reports_loss: true, ..LongHolds::default() }, &cases);
    assert_anomalies(None, LongHolds::default(), &[("", lost)]);
}
