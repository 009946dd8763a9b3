//! Faults that wait for a trigger, a point, or the decision of a scheduler.

use ordeal_core::{Event, EventKind, HarnessEvent, Timeline};

use crate::played::{ARMED, REACTIVE, RESTART, Run, TRIGGERED};

#[test]
fn faults_are_injected_when_their_triggers_occur() {
    let run = Run::completed(TRIGGERED);
    let history = run.history();
    let place = |f: &str, fault: &str| {
        let is_it = |e: &&Event| e.f == f && e.kind == EventKind::Info && e.value["fault"] == fault;
        history.events.iter().find(is_it).unwrap_or_else(|| panic!("no {f} of {fault}"))
    };
    for (fault, event, at) in [
        (RESTART, "20 `ping` operations were acknowledged", None),
        ("pause", "a `ping` was sent to n3", Some("n3")),
        ("loss", "a node logged `host n2`", Some("n2")),
        ("partition", "a node became primary", Some("n2")),
    ] {
        let (triggered, injected) = (place("triggered", fault), place("inject", fault));
        assert_eq!(triggered.value["event"], event);
        assert!(at.is_none_or(|at| triggered.value["node"] == at), "{}", triggered.value);
        assert!(triggered.index < injected.index);
        assert_eq!(injected.value["installed"]["node"], triggered.value["node"], "the trigger's node");
    }
    let load = history.events.iter().find(|e| e.f == "phase" && e.value == "load").unwrap().index;
    let restart = place("triggered", RESTART).index;
    let answered =
        |e: &&Event| e.f == "ping" && e.kind == EventKind::Ok && (load..restart).contains(&e.index);
    assert!(history.events.iter().filter(answered).count() >= 20);
    let never = place("inject", "kill").value["error"].as_str().unwrap();
    assert!(never.starts_with("the load ended before 1000000 writes were acknowledged (0 were)"), "{never}");
    let begun = Timeline::of(&history.events).faults;
    assert_eq!(begun.iter().filter(|fault| fault.fault == "kill").count(), 0, "it was skipped");
}

#[test]
fn a_scheduler_decides_by_what_it_observes() {
    let run = Run::completed(REACTIVE);
    let events = run.history().events;
    let injection = events.iter().position(|event| event.f == "inject").unwrap();
    assert!(events[..injection].iter().filter(|event| event.kind == EventKind::Ok).count() >= 20);
    assert!(events.iter().any(|event| event.f == "stopped-at-violation" && event.value == "healed"));
}

#[test]
fn an_armed_fault_waits_for_its_point_until_it_is_disarmed() {
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    let history = Run::completed(ARMED).history();
    let mut proved = Vec::new();
    for event in history.events.iter().filter_map(HarnessEvent::of) {
        match event {
            HarnessEvent::Injected(report) => proved.push(report.proved),
            HarnessEvent::Healed(report) => assert!(report.proved, "{report:?}"),
            HarnessEvent::NodeExited(exit) => panic!("an unexpected exit: {exit:?}"),
            _ => {}
        }
    }
    let miss_and_hits = [false, true, true];
    assert_eq!(proved, [vec![true], miss_and_hits.repeat(3), vec![false]].concat());
}
