use ordeal_core::{FaultReport, History, Process, Remark};
use serde_json::Value;

use super::*;
use crate::testing::{event, numbered};

/// Three clients, each on its own node, send a request every 10 ms for 10 s. `outcome` maps a node and a time in
/// milliseconds to the outcome.
fn history(outcome: impl Fn(usize, u64) -> EventKind) -> History {
    let fault = || "kill".to_owned();
    let killed = FaultReport { fault: fault(), proved: true, ..FaultReport::default() };
    let mut events = vec![
        HarnessEvent::Phase(Phase::Load).at(0),
        HarnessEvent::Inject { fault: fault(), args: json!({}) }.at(3_000_000_000),
        HarnessEvent::Injected(killed.clone()).at(3_000_000_000),
        HarnessEvent::Heal { fault: fault() }.at(5_000_000_000),
        HarnessEvent::Healed(killed).at(5_000_000_000),
        HarnessEvent::Phase(Phase::Heal).at(10_000_000_000),
    ];
    for at_ms in (0..10_000).step_by(10) {
        for node in 0..3 {
            let event = |time_ms: u64, kind| Event {
                node: Some(format!("n{}", node + 1).into()),
                ..event(time_ms * 1_000_000, node as u64, kind, "read", Value::Null)
            };
            events.extend([event(at_ms, EventKind::Invoke), event(at_ms + 5, outcome(node, at_ms))]);
        }
    }
    events.sort_by_key(|event| event.time);
    numbered(events)
}

fn failing(fails: impl Fn(usize, u64) -> bool) -> History {
    history(|node, at_ms| if fails(node, at_ms) { EventKind::Fail } else { EventKind::Ok })
}

fn out(nodes: usize, from_ms: u64, to_ms: u64) -> History {
    failing(|node, at_ms| node < nodes && (from_ms..to_ms).contains(&at_ms))
}

#[test]
fn an_outage_affects_most_nodes_and_counts_for_its_fault() {
    let finding = Outage::new(None).check(&out(2, 3_000, 5_500));
    assert_eq!((finding.verdict, &finding.measurements["longest_ms"]), (Verdict::Valid, &json!(2_500.0)));
    let kill = &finding.measurements["by_fault"][0];
    assert_eq!((&kill["outage_ms"], &kill["recovery_ms"]), (&json!(2_500.0), &json!(500.0)));
    assert!(finding.summary.contains("2.5 s, from 3.0 s on, during kill"), "{}", finding.summary);
    let one_node = Outage::new(Some(100)).check(&out(1, 3_000, 5_500));
    assert_eq!((one_node.verdict, &one_node.measurements["longest_ms"]), (Verdict::Valid, &json!(0.0)));
    assert!(one_node.measurements["inside_faults"]["bad_share"].as_f64().unwrap() > 0.3);
}

#[test]
fn an_outage_beyond_the_limit_is_a_violation_that_cites_its_fault() {
    assert_eq!(Outage::new(Some(3_000)).check(&out(3, 3_000, 5_500)).verdict, Verdict::Valid);
    let finding = Outage::new(Some(2_000)).check(&out(3, 3_000, 5_500));
    assert_eq!((finding.verdict, finding.anomalies.len()), (Verdict::Invalid, 1));
    assert_eq!(finding.anomalies[0].events.len(), 2 + CITED_MAX, "{:?}", finding.anomalies);
}

#[test]
fn an_outage_counts_for_the_next_fault_from_its_start() {
    let mut events = out(3, 3_000, 7_500).events;
    let paused = FaultReport { fault: "pause".to_owned(), proved: true, ..FaultReport::default() };
    events.extend([
        HarnessEvent::Inject { fault: paused.fault.clone(), args: json!({}) }.at(5_200_000_000),
        HarnessEvent::Injected(paused.clone()).at(5_200_000_000),
        HarnessEvent::Heal { fault: paused.fault.clone() }.at(7_000_000_000),
        HarnessEvent::Healed(paused).at(7_000_000_000),
    ]);
    events.sort_by_key(|event| event.time);
    let by_fault = &Outage::new(None).check(&numbered(events)).measurements["by_fault"];
    let shares = [0, 1].map(|at| json!([by_fault[at]["outage_ms"], by_fault[at]["recovery_ms"]]));
    assert_eq!(shares, [json!([2_200.0, 200.0]), json!([2_300.0, 500.0])]);
}

#[test]
fn the_slowest_operation_may_be_one_that_timed_out() {
    let mut history =
        lasting(out(0, 0, 0), |node, at_ms| if (node, at_ms) == (0, 3_500) { 2_000 } else { 5 });
    let timeout = history.events.iter_mut().find(|it| it.kind == EventKind::Ok && it.time == 5_500_000_000);
    timeout.unwrap().kind = EventKind::Info;
    let figures = &Outage::new(None).check(&history).measurements["inside_faults"];
    assert_eq!((&figures["latency_ms_p99"], &figures["latency_ms_max"]), (&json!(5.0), &json!(2_000.0)));
}

#[test]
fn usual_failures_are_not_an_outage() {
    let refused = history(|_, at_ms| if at_ms % 30 == 0 { EventKind::Ok } else { EventKind::Fail });
    assert_eq!(Outage::new(Some(1)).check(&refused).verdict, Verdict::Valid);
    let nothing = history(|_, _| EventKind::Info);
    assert_eq!(Outage::new(Some(1)).check(&nothing).verdict, Verdict::Unknown);
}

/// Changes how long operations take, in milliseconds, by node and time.
fn lasting(mut history: History, ms: impl Fn(usize, u64) -> u64) -> History {
    let mut busy_until = [0_u64; 3];
    let clients = std::mem::take(&mut history.events);
    for mut event in clients {
        let Process::Client(node) = event.process else {
            history.events.push(event);
            continue;
        };
        let at_ms = event.time / 1_000_000;
        if event.kind != EventKind::Invoke || at_ms < busy_until[node as usize] {
            continue;
        }
        let took_ms = ms(node as usize, at_ms);
        busy_until[node as usize] = at_ms + took_ms;
        history.events.push(event.clone());
        event.kind = EventKind::Ok;
        event.time += took_ms * 1_000_000;
        history.events.push(event);
    }
    history.events.sort_by_key(|event| event.time);
    numbered(history.events)
}

#[test]
fn the_start_of_client_programs_does_not_count() {
    let calm = || out(0, 0, 0);
    let slow_from = |from_ms| {
        lasting(calm(), move |_, at_ms| match at_ms {
            0 => 1_100,
            _ if (from_ms..5_000).contains(&at_ms) => 800,
            _ => 90 + at_ms % 50,
        })
    };
    let delayed = Outage::new(Some(1_000)).check(&slow_from(3_000));
    assert_eq!(delayed.verdict, Verdict::Invalid, "{delayed:#?}");
    let baseline = Outage::new(Some(100)).check(&slow_from(5_000));
    assert_eq!((baseline.verdict, &baseline.measurements["longest_ms"]), (Verdict::Valid, &json!(0.0)));
    let starting = lasting(calm(), |_, at_ms| if at_ms < 2_990 { 5_000 } else { 5 });
    assert_ne!(Outage::new(Some(1_000)).check(&starting).verdict, Verdict::Invalid);
    let mut refused = starting;
    let first_answer = refused.events.iter_mut().find(|event| event.kind == EventKind::Ok).unwrap();
    first_answer.kind = EventKind::Fail;
    assert_ne!(Outage::new(Some(1_000)).check(&refused).verdict, Verdict::Invalid);
    // These have started, and hang from the beginning of the fault on.
    let hanging = lasting(calm(), |_, at_ms| if (3_000..3_100).contains(&at_ms) { 2_000 } else { 5 });
    let hanging = Outage::new(Some(1_000)).check(&hanging);
    assert_eq!(hanging.verdict, Verdict::Invalid, "{hanging:#?}");
}

#[test]
fn a_system_that_is_only_slow_has_no_outage_if_latency_is_ignored() {
    let slow = lasting(out(0, 0, 0), |_, at_ms| if at_ms < 3_000 { 5 } else { 600 + at_ms % 70 });
    let failing = out(2, 3_000, 5_500);
    let verdicts = |history| {
        [false, true].map(|it| Outage::new(Some(2_000)).ignoring_latency(it).check(history).verdict)
    };
    assert_eq!(verdicts(&slow), [Verdict::Invalid, Verdict::Valid]);
    assert_eq!(verdicts(&failing), [Verdict::Invalid; 2]);
}

#[test]
fn an_outage_just_after_healing_counts_for_the_healed_fault() {
    let of = |from_ms| Outage::new(None).check(&out(3, from_ms, 8_000));
    let finding = of(5_100);
    let kill = &finding.measurements["by_fault"][0];
    assert_eq!((&kill["outage_ms"], &kill["recovery_ms"]), (&json!(2_900.0), &json!(2_900.0)));
    assert!(finding.summary.ends_with(", just after kill"), "{}", finding.summary);
    let later = of(6_500);
    assert_eq!(later.measurements["by_fault"][0]["outage_ms"], json!(0.0));
    assert!(later.summary.ends_with(" on"), "{}", later.summary);
}

#[test]
fn an_undecided_run_says_why() {
    let finding = Outage::new(Some(2_400)).check(&out(3, 3_000, 5_500));
    assert_eq!(finding.verdict, Verdict::Unknown);
    let why = "2.5 s count towards the limit of 2.4 s and may be measured up to 0.2 s too long: repeat";
    assert!(finding.summary.contains(why), "{}", finding.summary);
}

/// Changes the events of clients, given the time of their invocation in milliseconds.
fn changed(mut history: History, change: impl Fn(&mut Event, u64)) -> History {
    for event in history.events.iter_mut().filter(|event| event.process.client().is_some()) {
        change(event, event.time / 10_000_000 * 10);
    }
    history
}

#[test]
fn time_without_any_success_is_an_outage_even_if_its_errors_are_usual() {
    // Only n1 serves clients; the others always refuse.
    let primary_only = failing(|node, at_ms| node > 0 || (3_000..8_000).contains(&at_ms));
    let finding = Outage::new(Some(3_000)).check(&primary_only);
    assert_eq!((finding.verdict, &finding.measurements["longest_ms"]), (Verdict::Invalid, &json!(5_005.0)));
}

#[test]
fn only_the_usual_errors_of_a_function_are_excused() {
    let verdict = |later: &str| {
        let history = failing(|node, at_ms| at_ms % 50 == 10 || (node > 0 && at_ms >= 3_000));
        let history = changed(history, |event, at_ms| {
            let error = format!("{} {at_ms}", if at_ms < 3_000 { "the value is" } else { later });
            event.error = (event.kind == EventKind::Fail).then_some(error);
        });
        Outage::new(Some(3_000)).check(&history).verdict
    };
    assert_eq!((verdict("the value is"), verdict("no leader in term")), (Verdict::Valid, Verdict::Invalid));
}

#[test]
fn reads_and_writes_do_not_hide_each_other_s_outages() {
    for (rare, frequent) in [("write", "read"), ("read", "write")] {
        let history = failing(|_, at_ms| at_ms % 50 == 0 && (3_000..8_000).contains(&at_ms));
        let history =
            changed(history, |event, at_ms| event.f = if at_ms % 50 == 0 { rare } else { frequent }.into());
        let finding = Outage::new(Some(2_000)).with_reads_where(|op| op.f() == "read").check(&history);
        assert!(
            finding.anomalies[0].message.starts_with(&format!("no node served a {rare} for 5.0 s")),
            "{finding:?}"
        );
        assert_eq!(finding.measurements[&format!("longest_without_{frequent}s_ms")], json!(0.0));
    }
}

#[test]
fn one_dead_node_is_no_outage_of_rare_writes() {
    let history = changed(out(1, 3_000, 9_000), |event, at_ms| {
        if at_ms % 1_000 == 0 || (event.process == Process::Client(0) && at_ms >= 3_000) {
            event.f = "write".into();
        }
    });
    let finding = Outage::new(Some(100)).with_reads_where(|op| op.f() == "read").check(&history);
    assert_eq!((finding.verdict, &finding.measurements["longest_ms"]), (Verdict::Valid, &json!(0.0)));
}

#[test]
fn the_restart_of_client_programs_after_a_timeout_does_not_count() {
    let history = lasting(out(0, 0, 0), |_, at_ms| match at_ms {
        0 | 4_000 => 1_500,
        3_000 => 1_000,
        _ => 5,
    });
    let history = changed(history, |event, at_ms| {
        if (event.kind, at_ms) == (EventKind::Ok, 4_000) {
            event.kind = EventKind::Fail;
        }
    });
    let finding = Outage::new(None).check(&history);
    assert_eq!(finding.measurements["outages_ms"], json!([[3_000.0, 4_000.0]]));
}

#[test]
fn reads_and_writes_may_have_the_same_function() {
    let history = failing(|_, at_ms| at_ms % 50 == 0 && (3_000..8_000).contains(&at_ms));
    let history = changed(history, |event, at_ms| event.value = json!(at_ms % 50 == 0));
    let finding = Outage::new(Some(2_000)).with_reads_where(|op| *op.input() == false).check(&history);
    assert!(finding.anomalies[0].message.starts_with("no node served a write"), "{finding:?}");
}

#[test]
fn injected_latency_excuses_what_it_forces_and_no_more() {
    let verdict = |mut history: History, latency_ms: u64| {
        for event in history.events.iter_mut().filter(|event| event.f == "inject") {
            event.value["effects"] = json!({"slowed": ["n1", "n2", "n3"], "latency-us": latency_ms * 1_000});
        }
        let started = |node: &str| HarnessEvent::NodeStarted { node: node.to_owned(), version: None }.at(0);
        history.events.splice(0..0, ["n1", "n2", "n3"].map(started));
        let finding = Outage::new(Some(1_000)).with_op_timeout_ms(2_000).check(&numbered(history.events));
        assert_eq!(finding.remarks.contains_key(&Remark::Note), finding.verdict == Verdict::Valid);
        finding.verdict
    };
    let slow = || lasting(out(0, 0, 0), |_, at_ms| if (3_000..5_000).contains(&at_ms) { 300 } else { 5 });
    assert_eq!([verdict(slow(), 100), verdict(slow(), 1)], [Verdict::Valid, Verdict::Invalid]);
    let down = || out(3, 3_000, 5_000);
    assert_eq!([verdict(down(), 600), verdict(down(), 100)], [Verdict::Valid, Verdict::Invalid]);
    assert_eq!(verdict(out(3, 3_000, 9_000), 600), Verdict::Invalid, "it lasts long after the healing");
}

#[test]
#[ignore = "long"]
fn a_long_history_is_thinned_out_and_has_the_same_outages() {
    // Each operation of a short history becomes 50 of different clients.
    let mut events = Vec::new();
    for event in out(2, 8_000, 9_500).events {
        let Process::Client(node) = event.process else {
            events.push(event);
            continue;
        };
        events
            .extend((0..50).map(|copy| Event { process: Process::Client(node + 3 * copy), ..event.clone() }));
    }
    let history = numbered(events);
    let mut log = AvailabilityLog::new(Outage::new(None), &|_| false);
    history.operations().unwrap().iter().for_each(|op| log.take(op));
    assert!(log.operations.len() < 101_000, "of 150,000: {}", log.operations.len());
    let [thinned, exact] =
        [None, Some(60_000)].map(|limit_ms| Outage::new(limit_ms).check(&history).measurements);
    let longest_ms = [&thinned, &exact].map(|of| of["longest_ms"].as_f64().unwrap());
    assert!(longest_ms[1] == 1_500.0 && (longest_ms[0] - longest_ms[1]).abs() <= 100.0, "{longest_ms:?}");
    assert_eq!(thinned["outside_faults"], exact["outside_faults"]);
}
