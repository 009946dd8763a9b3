//! The recorded history, and what it is after a crash at any of its moments.
//!
//! File calls are marked with the history's clock before they return. An invocation gets its time before it is sent, and a
//! completion after it has arrived. So the events before a call's mark include all causes of the earlier calls, and no
//! effect of this one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{
    Effect, Effects, Event, EventKind, FaultReport, HarnessEvent, InjectionId, Phase, Timeline, names,
};
use ordeal_judge::internal::CRASH;
use ordeal_runner::internal::Stage;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The function of the event at which the setup begins.
const SETUP: &str = "setup";
/// A history has the real time between the crash and the recovery, in which leases expire, but no more than this.
const DOWNTIME_MAX: Duration = Duration::from_secs(600);

#[derive(Serialize, Deserialize)]
pub(super) struct Past {
    /// Where the run directory was.
    pub(super) path: PathBuf,
    /// When the history's clock showed 0.
    began: SystemTime,
    /// In the order of their times.
    events: Vec<Event>,
    /// How many of them precede every crash.
    given: usize,
}

/// A history that ends with a crash of all nodes.
pub(super) struct Crashed {
    pub(super) events: Vec<Event>,
    pub(super) stage: Stage,
    /// The actions that were running, each with its node.
    pub(super) actions: Vec<(String, usize)>,
}

impl Past {
    /// Crashes come after `from_ns`.
    pub(super) fn new(
        path: PathBuf,
        began: SystemTime,
        mut events: Vec<Event>,
        setup_ns: Option<u64>,
        from_ns: u64,
    ) -> Self {
        events.extend(setup_ns.map(|time| Event {
            f: SETUP.into(),
            value: Value::Null,
            ..HarnessEvent::Interrupted.at(time)
        }));
        sort_by_number(&mut events, |event| event.time);
        // Clients have seen nothing of the stop.
        let is_over = |event: &Event| {
            matches!(HarnessEvent::of(event), Some(HarnessEvent::Phase(Phase::Heal | Phase::Stop)))
        };
        events.truncate(events.iter().position(is_over).unwrap_or(events.len()));
        let given = events.partition_point(|event| event.time <= from_ns);
        Past { path, began, events, given }
    }

    /// How much had happened before this time.
    pub(super) fn seen(&self, time_ns: u64) -> u64 {
        self.events[self.given..].partition_point(|event| event.time < time_ns) as u64
    }

    /// The crash after so much had happened.
    pub(super) fn crash(self, seen: u64) -> Crashed {
        let Past { began, mut events, given, .. } = self;
        events.truncate(given.saturating_add(seen as usize));
        let mut stage = Stage::Starting;
        let mut open = BTreeMap::new();
        let mut running = BTreeSet::new();
        let mut action = Value::Null;
        for event in &events {
            match (event.process.client(), HarnessEvent::of(event)) {
                (Some(client), _) if event.kind == EventKind::Invoke => _ = open.insert(client, event),
                (Some(client), _) => _ = open.remove(&client),
                (_, Some(HarnessEvent::Phase(Phase::WarmUp))) => stage = Stage::Opening,
                (_, Some(HarnessEvent::Phase(Phase::Load))) => stage = Stage::Serving,
                (_, Some(HarnessEvent::NodeStarted { node, .. })) => _ = running.insert(node),
                (_, Some(HarnessEvent::NodeStopped { node, .. })) => _ = running.remove(&node),
                (_, Some(HarnessEvent::Inject { args, .. })) => action = args["action"].clone(),
                _ if event.f == SETUP => stage = Stage::SettingUp,
                _ => {}
            }
        }
        let injections = Timeline::of(&events).injections;
        let unhealed = injections.last().filter(|injection| injection.to_ns == u64::MAX);
        let operated = unhealed.into_iter().flat_map(|injection| injection.effects.nodes(Effect::Operated));
        let actions =
            operated.filter_map(|node| Some((action.as_str()?.to_owned(), names::index(node)?))).collect();

        let crash_ns = events.last().map_or(0, |event| event.time) + 1;
        let downtime = began.elapsed().unwrap_or_default().saturating_sub(Duration::from_nanos(crash_ns));
        let restart_ns = crash_ns + downtime.min(DOWNTIME_MAX).as_nanos() as u64;
        let nodes = json!({ "nodes": running });
        let effects = Effects::new(&[Effect::Stopped], &nodes);
        let id = InjectionId::new(injections.iter().map(|it| it.id.number()).max().unwrap_or(0) + 1);
        let report = FaultReport {
            fault: CRASH.to_owned(),
            installed: nodes.clone(),
            proved: true,
            ..FaultReport::default()
        };
        let unknown = |invocation: &Event| Event {
            time: crash_ns,
            kind: EventKind::Info,
            error: Some("open at the crash".to_owned()),
            ..invocation.clone()
        };
        let inject = HarnessEvent::Inject { fault: CRASH.to_owned(), args: nodes };
        let mut end = vec![inject.of_injection(crash_ns, id, &effects)];
        end.extend(
            running.into_iter().map(|node| HarnessEvent::NodeStopped { node, status: None }.at(crash_ns)),
        );
        end.push(HarnessEvent::Injected(report.clone()).of_injection(crash_ns, id, &effects));
        end.extend(open.into_values().map(unknown));
        end.push(HarnessEvent::Phase(Phase::Heal).at(crash_ns));
        let healing = [HarnessEvent::Heal { fault: CRASH.to_owned() }, HarnessEvent::Healed(report)];
        end.extend(healing.map(|event| event.of_injection(restart_ns, id, &effects)));
        events.extend(end);
        Crashed { events, stage, actions }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Process;

    use super::*;

    #[test]
    fn a_crash_keeps_what_came_before_it_and_leaves_open_operations_unknown() {
        use EventKind::{Info, Invoke, Ok};
        let phase = |phase, time_ns| HarnessEvent::Phase(phase).at(time_ns);
        let add = |kind, time_ns| Event {
            process: Process::Client(0),
            kind,
            f: "add".into(),
            ..phase(Phase::Load, time_ns)
        };
        let events = vec![
            phase(Phase::Start, 0),
            phase(Phase::WarmUp, 20),
            phase(Phase::Load, 30),
            add(Invoke, 40),
            add(Ok, 50),
            phase(Phase::Heal, 60),
            phase(Phase::Stop, 70),
        ];
        for (mark_ns, stage, kinds) in [
            (5, Stage::Starting, &[][..]),
            (15, Stage::SettingUp, &[]),
            (25, Stage::Opening, &[]),
            (41, Stage::Serving, &[Invoke, Info]),
            (50, Stage::Serving, &[Invoke, Info]),
            (51, Stage::Serving, &[Invoke, Ok]),
            (u64::MAX, Stage::Serving, &[Invoke, Ok]),
        ] {
            let past = Past::new(PathBuf::new(), SystemTime::now(), events.clone(), Some(10), 0);
            let seen = past.seen(mark_ns);
            let crashed = past.crash(seen);
            let of_client =
                Vec::from_iter(crashed.events.iter().filter(|it| it.f == "add").map(|it| it.kind));
            assert_eq!((crashed.stage, &of_client[..]), (stage, kinds), "at {mark_ns}");
            assert!(crashed.events.is_sorted_by_key(|event| event.time));
            assert!(crashed.events.iter().all(|event| event.value != "stop"));
        }
    }
}
