//! When `jobs` and `queue` may deliver something again.

use ordeal_core::{
    Effect, Effects, Event, FaultReport, HarnessEvent, InjectionId, NodeExit, Obligation, Plan, Remark,
    RunEvent,
};
use serde_json::{Value, json};

use crate::checking::by_hand::{Line, history, phase};

const MS: u64 = 1_000_000;

fn by(client: u64, from_ms: u64, f: &str, input: Value, output: Value) -> Line {
    Line::new(from_ms, f, input, output).on("a").by(client)
}

fn fault(effect: Effect, from_ms: u64) -> Vec<Event> {
    let effects = Effects::new(&[effect], &json!({"nodes": ["n1"]}));
    let inject = HarnessEvent::Inject { fault: "new".to_owned(), args: json!({}) };
    let healed = HarnessEvent::Healed(FaultReport { fault: "new".to_owned(), ..FaultReport::default() });
    let at =
        |(event, at_ms): (HarnessEvent, u64)| event.of_injection(at_ms * MS, InjectionId::new(1), &effects);
    [(inject, from_ms), (healed, from_ms + 1_000)].map(at).into()
}

/// A message is sent at 30 s, finished by client 1 at 31 s, and comes again at 50 s.
struct Case {
    events: Vec<Event>,
    /// What client 1 does afterwards, and others.
    more: Vec<Line>,
    held_ms: u64,
    repeats: &'static str,
}

impl Case {
    fn calm() -> Case {
        let more = vec![by(1, 60_000, "other", Value::Null, Value::Null)];
        Case {
            events: vec![Obligation::event(0), phase(0, "load")],
            more,
            held_ms: 20,
            repeats: "after-faults",
        }
    }

    fn with(events: Vec<Event>) -> Case {
        Case { events: [Case::calm().events, events].concat(), ..Case::calm() }
    }

    fn and(line: Line) -> Case {
        let mut case = Case::calm();
        case.more.insert(0, line);
        case
    }

    /// Whether it is a violation, which must be the same in both workloads.
    #[track_caller]
    fn is_violation(&self) -> bool {
        let (one, end_ms) = (json!(1), 31_000 + self.held_ms);
        let jobs = vec![
            by(0, 30_000, "put", json!(1), json!(1)),
            by(1, 31_000, "take", Value::Null, one.clone()),
            by(1, end_ms - 5, "ack", one.clone(), json!(true)),
            by(2, 50_000, "take", Value::Null, one.clone()),
        ];
        let queue = vec![
            by(0, 30_000, "enqueue", json!(1), json!(1)),
            by(1, 31_000, "dequeue", Value::Null, one.clone()).until(end_ms),
            by(2, 50_000, "dequeue", Value::Null, one),
        ];
        let [in_jobs, in_queue] = [("jobs", jobs), ("queue", queue)].map(|(name, mut lines)| {
            let mut plan = Plan::nothing(name, "x");
            plan.promise
                .extend([("acks", "advisory"), ("repeats", self.repeats)].map(|(a, b)| (a.into(), b.into())));
            lines.extend(self.more.iter().cloned());
            let checkers = (crate::registry::find(name).unwrap().build)().checkers(&plan);
            let finding =
                crate::checking::by_hand::checked(&*checkers[0], &history(&lines, self.events.clone()));
            assert!(
                finding.anomalies.iter().all(|it| it.message.contains("repeats=any-time")),
                "{finding:?}"
            );
            let is_excused = finding.anomalies.is_empty() && self.repeats == "after-faults";
            assert_eq!(finding.remarks.contains_key(&Remark::Note), is_excused, "{finding:?}");
            !finding.anomalies.is_empty()
        });
        assert_eq!(in_jobs, in_queue);
        in_jobs
    }
}

#[test]
fn a_repeat_needs_a_fault_at_a_fitting_time() {
    assert!(Case::calm().is_violation());
    for (effect, at_ms, is_violation) in [
        (Effect::Stopped, 1_000, true),
        (Effect::Stopped, 22_000, false),
        (Effect::Suspended, 40_000, false),
        (Effect::LinkDegraded, 49_000, false),
        (Effect::Stopped, 51_000, true),
        (Effect::DataDamaged, 1_000, false),
        (Effect::DataDamaged, 51_000, true),
    ] {
        assert_eq!(Case::with(fault(effect, at_ms)).is_violation(), is_violation, "{effect:?} at {at_ms}");
    }
    let exit = HarnessEvent::NodeExited(NodeExit::default());
    assert!(!Case::with(vec![exit.at(50_200 * MS)]).is_violation());
    assert!(!Case::with(vec![RunEvent::Stalled { for_ms: 900 }.at(32_000 * MS)]).is_violation());
}

#[test]
fn a_slow_or_failing_client_explains_a_repeat() {
    let other = |client, at_ms| by(client, at_ms, "other", json!(2), json!(2));
    assert!(!Case { held_ms: 300, ..Case::calm() }.is_violation());
    assert!(!Case { more: Vec::new(), ..Case::calm() }.is_violation(), "it has ended");
    assert!(Case { more: vec![other(1, 45_000)], ..Case::calm() }.is_violation(), "it has ended much later");
    assert!(!Case::and(other(1, 32_000).ended("fail")).is_violation());
    assert!(Case::and(other(3, 32_000).ended("fail")).is_violation());
    assert!(!Case::and(other(3, 32_000).ended("info")).is_violation());
    assert!(Case::and(other(3, 2_000).ended("info")).is_violation());
    assert!(!Case::and(other(3, 32_000).until(33_000)).is_violation());
}

#[test]
fn a_repeat_needs_no_cause_if_the_promise_says_so_or_faults_are_not_recorded() {
    assert!(!Case { repeats: "any-time", ..Case::calm() }.is_violation());
    assert!(!Case { events: Vec::new(), ..Case::calm() }.is_violation());
    assert!(!Case { events: vec![phase(0, "load")], ..Case::calm() }.is_violation(), "of an older build");
}
