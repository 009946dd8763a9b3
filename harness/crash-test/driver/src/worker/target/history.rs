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
    Effect, Effects, Event, EventKind, FaultFields, FaultReport, HarnessEvent, InjectionId, Phase, Timeline,
    names,
};
use ordeal_judge::CRASH;
use ordeal_runner::Stage;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The function of the event at which the setup begins.
const SETUP: &str = "setup";
/// A history has the real time between the crash and the recovery, in which leases expire, but no more than this.
const DOWNTIME_MAX: Duration = Duration::from_secs(600);

#[derive(Serialize, Deserialize)]
pub(super) struct RecordedHistory {
    /// Where the run directory was.
    pub(super) path: PathBuf,
    /// When the history's clock showed 0.
    began: SystemTime,
    /// In the order of their times.
    events: Vec<Event>,
    /// How many of them precede every crash.
    #[serde(rename = "given")]
    before_any_crash: usize,
}

/// A history that ends with a crash of all nodes.
pub(super) struct CrashedHistory {
    pub(super) events: Vec<Event>,
    pub(super) stage: Stage,
    /// The actions that were running, each with its node.
    pub(super) actions: Vec<(String, usize)>,
    /// The number for a further injection.
    pub(super) unused_id: InjectionId,
}

impl RecordedHistory {
    /// Crashes come after `from_ns`.
    pub(super) fn new(
        path: PathBuf,
        began: SystemTime,
        mut events: Vec<Event>,
        setup_ns: Option<u64>,
        from_ns: u64,
    ) -> Self {
        if let Some(time) = setup_ns {
            events.push(Event { f: SETUP.into(), value: Value::Null, ..HarnessEvent::Interrupted.at(time) });
        }
        sort_by_number(&mut events, |event| event.time);
        // Clients have seen nothing of the stop.
        let is_over = |event: &Event| {
            matches!(HarnessEvent::of(event), Some(HarnessEvent::Phase(Phase::Heal | Phase::Stop)))
        };
        if let Some(end) = events.iter().position(is_over) {
            events.truncate(end);
        }
        let before_any_crash = events.partition_point(|event| event.time <= from_ns);
        RecordedHistory { path, began, events, before_any_crash }
    }

    /// How many events, beyond those that precede every crash, had happened before this time.
    pub(super) fn events_before(&self, time_ns: u64) -> u64 {
        self.events[self.before_any_crash..].partition_point(|event| event.time < time_ns) as u64
    }

    /// The history in which all nodes crash after this many [events](Self::events_before).
    pub(super) fn crash_after(self, count: u64) -> CrashedHistory {
        let mut events = self.events;
        events.truncate(self.before_any_crash.saturating_add(count as usize));
        let crash_ns = events.last().map_or(0, |event| event.time) + 1;
        let downtime =
            self.began.elapsed().unwrap_or_default().saturating_sub(Duration::from_nanos(crash_ns));
        let restart_ns = crash_ns + downtime.min(DOWNTIME_MAX).as_nanos() as u64;

        let at_crash = ClusterAtCrash::after(&events);
        let stage = at_crash.stage;
        let timeline = Timeline::of(&events);
        let actions = at_crash.interrupted_actions(&timeline);
        let last_id = timeline.injections.iter().map(|injection| injection.id.number()).max().unwrap_or(0);
        let crash = at_crash.into_crash_events(InjectionId::new(last_id + 1), crash_ns, restart_ns);
        events.extend(crash);
        events.extend(healings(&timeline, restart_ns));
        CrashedHistory { events, stage, actions, unused_id: InjectionId::new(last_id + 2) }
    }
}

/// The cluster starts again with all its nodes and links, which ends the faults of a scenario. Only an action may go on.
fn healings(timeline: &Timeline, restart_ns: u64) -> Vec<Event> {
    let mut events = Vec::new();
    for injection in &timeline.injections {
        if injection.to_ns < u64::MAX || injection.effects.has(Effect::Operated) {
            continue;
        }
        let fault = injection.fault.clone();
        let of_injection =
            |event: HarnessEvent| event.of_injection(restart_ns, injection.id, &injection.effects);
        if injection.healing_ns == u64::MAX {
            events.push(of_injection(HarnessEvent::Heal { fault: fault.clone() }));
        }
        events.push(of_injection(HarnessEvent::Healed(FaultReport {
            fault,
            proved: true,
            ..FaultReport::default()
        })));
    }
    events
}

/// What was in progress at the end of a history.
struct ClusterAtCrash<'a> {
    stage: Stage,
    /// The invocation of each client that has not completed.
    open: BTreeMap<u64, &'a Event>,
    running_nodes: BTreeSet<String>,
    /// The action of the last injection.
    last_action: Option<String>,
}

impl<'a> ClusterAtCrash<'a> {
    fn after(events: &'a [Event]) -> Self {
        let mut cluster = ClusterAtCrash {
            stage: Stage::Starting,
            open: BTreeMap::new(),
            running_nodes: BTreeSet::new(),
            last_action: None,
        };
        for event in events {
            cluster.apply(event);
        }
        cluster
    }

    fn apply(&mut self, event: &'a Event) {
        if let Some(client) = event.process.client() {
            if event.kind == EventKind::Invoke {
                self.open.insert(client, event);
            } else {
                self.open.remove(&client);
            }
            return;
        }
        match HarnessEvent::of(event) {
            Some(HarnessEvent::Phase(Phase::WarmUp)) => self.stage = Stage::Opening,
            Some(HarnessEvent::Phase(Phase::Load)) => self.stage = Stage::Serving,
            Some(HarnessEvent::NodeStarted { node, .. }) => {
                self.running_nodes.insert(node);
            }
            Some(HarnessEvent::NodeStopped { node, .. }) => {
                self.running_nodes.remove(&node);
            }
            Some(HarnessEvent::Inject { args, .. }) => {
                self.last_action = FaultFields(&args).action().map(str::to_owned);
            }
            _ if event.f == SETUP => self.stage = Stage::SettingUp,
            _ => {}
        }
    }

    /// Actions run one after another, so only the last one can be in progress. It is listed with each of its nodes.
    fn interrupted_actions(&self, timeline: &Timeline) -> Vec<(String, usize)> {
        match (self.last_action.as_deref(), timeline.injections.last()) {
            (Some(action), Some(unhealed)) if unhealed.to_ns == u64::MAX => {
                let nodes = unhealed.effects.nodes(Effect::Operated);
                nodes.filter_map(|node| Some((action.to_owned(), names::index(node)?))).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The events of a fault that stops all nodes, leaves all open operations unknown, and is healed at the restart.
    fn into_crash_events(self, id: InjectionId, crash_ns: u64, restart_ns: u64) -> Vec<Event> {
        let fault = CrashFault::new(id, &self.running_nodes);
        let mut events = vec![fault.beginning(crash_ns)];
        for node in self.running_nodes {
            events.push(HarnessEvent::NodeStopped { node, status: None }.at(crash_ns));
        }
        events.push(fault.injected(crash_ns));
        for invocation in self.open.into_values() {
            let error = Some("open at the crash".to_owned());
            events.push(Event { time: crash_ns, kind: EventKind::Info, error, ..invocation.clone() });
        }
        events.push(HarnessEvent::Phase(Phase::Heal).at(crash_ns));
        events.extend(fault.healing(restart_ns));
        events
    }
}

/// Makes the events of the fault that stands for a crash.
pub(super) struct CrashFault {
    id: InjectionId,
    args: Value,
}

impl CrashFault {
    pub(super) fn new(id: InjectionId, nodes: &BTreeSet<String>) -> Self {
        CrashFault { id, args: json!({ "nodes": nodes }) }
    }

    pub(super) fn beginning(&self, time_ns: u64) -> Event {
        self.event(&HarnessEvent::Inject { fault: CRASH.to_owned(), args: self.args.clone() }, time_ns)
    }

    pub(super) fn injected(&self, time_ns: u64) -> Event {
        self.event(&HarnessEvent::Injected(self.report()), time_ns)
    }

    pub(super) fn healing(&self, time_ns: u64) -> [Event; 2] {
        [HarnessEvent::Heal { fault: CRASH.to_owned() }, HarnessEvent::Healed(self.report())]
            .map(|event| self.event(&event, time_ns))
    }

    fn event(&self, event: &HarnessEvent, time_ns: u64) -> Event {
        event.of_injection(time_ns, self.id, &Effects::new(&[Effect::Stopped], &self.args))
    }

    fn report(&self) -> FaultReport {
        FaultReport {
            fault: CRASH.to_owned(),
            installed: self.args.clone(),
            proved: true,
            ..FaultReport::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Process;

    use super::*;

    #[test]
    fn a_fault_that_is_in_force_at_the_crash_ends_with_the_restart() {
        let args = json!({ "nodes": ["n2"] });
        let effects = Effects::new(&[Effect::Stopped], &args);
        let kill = HarnessEvent::Inject { fault: "kill".to_owned(), args };
        let events =
            vec![HarnessEvent::Phase(Phase::Load).at(0), kill.of_injection(9, InjectionId::new(1), &effects)];
        let crashed = RecordedHistory::new(PathBuf::new(), SystemTime::now(), events, None, 0).crash_after(1);
        let [kill, crash] = &Timeline::of(&crashed.events).faults[..] else { panic!("{:?}", crashed.events) };
        assert!(kill.to_ns < u64::MAX && kill.to_ns == crash.to_ns);
    }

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
            let history =
                RecordedHistory::new(PathBuf::new(), SystemTime::now(), events.clone(), Some(10), 0);
            let seen = history.events_before(mark_ns);
            let crashed = history.crash_after(seen);
            let of_client =
                Vec::from_iter(crashed.events.iter().filter(|it| it.f == "add").map(|it| it.kind));
            assert_eq!((crashed.stage, &of_client[..]), (stage, kinds), "at {mark_ns}");
            assert!(crashed.events.is_sorted_by_key(|event| event.time));
            assert!(crashed.events.iter().all(|event| event.value != "stop"));
        }
    }
}
