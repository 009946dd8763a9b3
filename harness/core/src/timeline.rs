//! A run's timeline, derived once from the harness events for checkers, workloads and reports: phases, fault windows,
//! and outages of single nodes.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde_json::Value;

use crate::fault_words::links;
use crate::{Effects, Event, HarnessEvent, InjectionId, Phase, Process};

/// When each phase began. An operation belongs to the phase in which it was invoked.
#[derive(Clone, Debug, Default)]
pub struct Phases {
    /// Sorted by time, then by index.
    marks: Vec<(u64, u64, Phase)>,
}

/// One injection of a fault, from its start until it is healed. Times are in nanoseconds; `u64::MAX` means after the
/// end of the history.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultWindow {
    /// Its kind.
    pub fault: String,
    /// What was injected, if a probe verified it; otherwise null.
    pub installed: Value,
    /// Whether a probe verified that it took effect.
    pub proved: bool,
    /// Whether the injection failed.
    pub failed: bool,
    /// When the injection started.
    pub from_ns: u64,
    /// When the injection was complete.
    pub in_force_ns: u64,
    /// When the healing started.
    pub healing_ns: u64,
    /// When the healing was complete.
    pub to_ns: u64,
}

/// An injection in a history: its window, to which it dereferences, with its id and effects.
#[derive(Clone, Debug, PartialEq)]
pub struct Injection {
    /// Its id. Injections without one are numbered from 1 in the order of their start.
    pub id: InjectionId,
    /// Its times, and whether it was proved.
    pub window: FaultWindow,
    /// What it did or, unless it was proved, may have done.
    pub effects: Effects,
}

impl Deref for Injection {
    type Target = FaultWindow;

    fn deref(&self) -> &FaultWindow {
        &self.window
    }
}

/// A period in which clients could not reach a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The node.
    pub node: String,
    /// Whether the node was not running; otherwise, it was cut off from clients.
    pub down: bool,
    /// The start, in nanoseconds.
    pub from_ns: u64,
    /// The end, in nanoseconds; `u64::MAX`: after the end of the history.
    pub to_ns: u64,
}

/// Phases, fault windows and outages of a run.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    /// The phases.
    pub phases: Phases,
    /// The injections, sorted by start.
    pub injections: Vec<Injection>,
    /// Their windows, in the same order.
    pub faults: Vec<FaultWindow>,
    /// The periods in which nodes were not running.
    stops: Vec<Outage>,
}

impl Phases {
    /// The phases of a complete history.
    pub fn of(history: &crate::History) -> Self {
        let mut phases = Phases::default();
        history.events.iter().for_each(|event| phases.take(event));
        phases
    }

    /// Records the event if it starts a phase.
    pub fn take(&mut self, event: &Event) {
        if let Some(HarnessEvent::Phase(phase)) = HarnessEvent::of(event) {
            let mark = (event.time, event.index, phase);
            let place = self.marks.partition_point(|m| *m <= mark);
            self.marks.insert(place, mark);
        }
    }

    /// The phase to which an event belongs; `None` before the first.
    pub fn at(&self, event: &Event) -> Option<Phase> {
        self.at_stamp(event.time, event.index)
    }

    /// The phase to which an event with this time and index belongs; `None` before the first.
    pub fn at_stamp(&self, time_ns: u64, index: u64) -> Option<Phase> {
        let before = self.marks.partition_point(|m| (m.0, m.1) <= (time_ns, index));
        before.checked_sub(1).map(|i| self.marks[i].2)
    }

    /// Whether the event belongs to the final reads.
    pub fn is_final(&self, event: &Event) -> bool {
        self.at(event) == Some(Phase::FinalReads)
    }

    /// When this phase first started: the time in nanoseconds, and the index of the event.
    pub fn began(&self, phase: Phase) -> Option<(u64, u64)> {
        self.marks.iter().find(|m| m.2 == phase).map(|m| (m.0, m.1))
    }

    /// The phases in order, each with its start and its duration in nanoseconds (`None`: until the end).
    pub fn lasted(&self) -> impl Iterator<Item = (Phase, u64, Option<u64>)> {
        self.marks.iter().enumerate().map(|(i, m)| {
            let next = self.marks.get(i + 1);
            (m.2, m.0, next.map(|n| n.0 - m.0))
        })
    }
}

impl FaultWindow {
    fn new(fault: String, from_ns: u64) -> Self {
        let (installed, never) = (Value::Null, u64::MAX);
        FaultWindow {
            fault,
            installed,
            proved: false,
            failed: false,
            from_ns,
            in_force_ns: never,
            healing_ns: never,
            to_ns: never,
        }
    }

    /// Whether the two windows overlap.
    pub fn overlaps(&self, other: &FaultWindow) -> bool {
        other.from_ns < self.to_ns && self.from_ns < other.to_ns
    }

    /// Whether the fault was active at this time.
    pub fn covers(&self, time_ns: u64) -> bool {
        !self.failed && (self.in_force_ns..self.to_ns).contains(&time_ns)
    }

    /// The names of the affected nodes; none if the fault does not list nodes or was not verified.
    pub fn nodes(&self) -> impl Iterator<Item = &str> {
        crate::FaultFields(&self.installed).nodes()
    }

    /// The links that were cut, as pairs of sender and receiver.
    pub fn cut(&self) -> impl Iterator<Item = (&str, &str)> {
        links(&self.installed["cut"])
    }

    /// The nodes that were cut off from clients in both directions.
    fn without_clients(&self) -> Vec<&str> {
        let links: Vec<(&str, &str)> = self.cut().collect();
        let to = links.iter().filter(|(from, _)| *from == "clients").map(|(_, to)| *to);
        to.filter(|node| links.contains(&(node, "clients"))).collect()
    }
}

impl Timeline {
    /// The timeline of these events. Client events are ignored.
    pub fn of<'e>(events: impl IntoIterator<Item = &'e Event>) -> Self {
        let mut timeline = Timeline::default();
        let mut open = BTreeMap::new();
        for event in events {
            if matches!(event.process, Process::Named(_)) {
                timeline.phases.take(event);
                timeline.take(event, &mut open);
            }
        }
        timeline.faults = timeline.injections.iter().map(|injection| injection.window.clone()).collect();
        timeline
    }

    /// `open`: the position of each injection that is not healed yet, by kind and id.
    fn take(&mut self, event: &Event, open: &mut BTreeMap<(String, Option<InjectionId>), usize>) {
        let (time, id) = (event.time, InjectionId::of(event));
        match HarnessEvent::of(event) {
            Some(HarnessEvent::Inject { fault, .. }) => {
                open.insert((fault.clone(), id), self.injections.len());
                let id = id.unwrap_or(InjectionId::new(self.injections.len() as u64 + 1));
                let (window, effects) = (FaultWindow::new(fault, time), Effects::of(event));
                self.injections.push(Injection { id, window, effects });
            }
            // A skipped injection may be reported while another one of the same kind is in force.
            Some(HarnessEvent::Injected(report)) if !report.was_skipped() => {
                let Some(&at) = open.get(&(report.fault, id)) else { return };
                let Injection { window, effects, .. } = &mut self.injections[at];
                if report.error.is_none() {
                    *effects = Effects::of(event);
                }
                window.in_force_ns = time;
                window.failed = report.error.is_some();
                window.proved = report.proved;
                if report.proved {
                    window.installed = report.installed;
                }
            }
            Some(HarnessEvent::Heal { fault }) => {
                if let Some(&at) = open.get(&(fault, id)) {
                    self.injections[at].window.healing_ns = time;
                }
            }
            Some(HarnessEvent::Healed(report)) => {
                if let Some(at) = open.remove(&(report.fault, id)) {
                    self.injections[at].window.to_ns = time;
                }
            }
            Some(HarnessEvent::NodeStopped { node, .. }) => self.stopped(node, time),
            Some(HarnessEvent::NodeExited(exit)) => self.stopped(exit.node, time),
            Some(HarnessEvent::NodeStarted { node, .. }) => {
                let down = self.stops.iter_mut().rfind(|stop| stop.node == node && stop.to_ns == u64::MAX);
                if let Some(stop) = down {
                    stop.to_ns = time;
                }
            }
            _ => {}
        }
    }

    fn stopped(&mut self, node: String, from_ns: u64) {
        self.stops.push(Outage { node, down: true, from_ns, to_ns: u64::MAX });
    }

    /// From the first stop of a node by the fault until the last of these nodes was restarted.
    pub fn down(&self, fault: &FaultWindow) -> Option<(u64, u64)> {
        let by_it = |stop: &&Outage| {
            (fault.from_ns..=fault.healing_ns).contains(&stop.from_ns)
                && fault.nodes().any(|it| it == stop.node)
        };
        let stops = self.stops.iter().filter(by_it);
        Some((
            stops.clone().map(|it| it.from_ns).min()?,
            stops.map(|it| it.to_ns).max()?.max(fault.healing_ns),
        ))
    }

    /// The windows as users see them, from `from_ns` to `to_ns`. A fault that stopped nodes lasts while they were down.
    pub fn lasting(&self) -> Vec<FaultWindow> {
        let lasting = |fault: &FaultWindow| {
            let (from_ns, to_ns) = self.down(fault).unwrap_or((fault.in_force_ns, fault.to_ns));
            FaultWindow { in_force_ns: fault.in_force_ns.min(from_ns), to_ns, ..fault.clone() }
        };
        self.faults.iter().map(lasting).collect()
    }

    /// The periods in which clients could not reach a node, because it was not running or a partition cut it off.
    pub fn outages(&self) -> Vec<Outage> {
        let cut_off = self.faults.iter().flat_map(|window| {
            window.without_clients().into_iter().map(|node| Outage {
                node: node.to_owned(),
                down: false,
                from_ns: window.in_force_ns,
                to_ns: window.healing_ns,
            })
        });
        self.stops.iter().cloned().chain(cut_off).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{FaultReport, NodeExit};

    fn history(events: Vec<(u64, HarnessEvent)>) -> Vec<Event> {
        let numbered = (0..).zip(events);
        numbered.map(|(index, (time, event))| Event { index, ..event.at(time) }).collect()
    }

    fn report(fault: &str, installed: Value) -> FaultReport {
        FaultReport { fault: fault.to_owned(), installed, proved: true, ..FaultReport::default() }
    }

    #[test]
    fn faults_last_from_their_injection_to_their_healing() {
        let fault = "kill".to_owned();
        let skipped = FaultReport {
            args: json!({}),
            error: Some("too late".to_owned()),
            proved: false,
            ..report("kill", Value::Null)
        };
        let events = history(vec![
            (1, HarnessEvent::Phase(Phase::Load)),
            (2, HarnessEvent::Inject { fault: fault.clone(), args: json!({}) }),
            (3, HarnessEvent::Injected(report("kill", json!({"nodes": ["n2"]})))),
            (4, HarnessEvent::Injected(skipped)),
            (5, HarnessEvent::Heal { fault: fault.clone() }),
            (6, HarnessEvent::Healed(report("kill", Value::Null))),
            (7, HarnessEvent::Phase(Phase::Heal)),
            (8, HarnessEvent::Healed(report("kill", Value::Null))),
        ]);
        let Timeline { phases, faults, .. } = Timeline::of(&events);
        assert_eq!((phases.began(Phase::Load), phases.began(Phase::Heal)), (Some((1, 0)), Some((7, 6))));
        let [kill] = &faults[..] else { panic!("{faults:?}") };
        assert_eq!((kill.from_ns, kill.in_force_ns, kill.healing_ns, kill.to_ns), (2, 3, 5, 6));
        assert_eq!(kill.nodes().collect::<Vec<_>>(), ["n2"]);
        assert!(kill.covers(4) && !kill.covers(6), "a skipped injection changes nothing");
    }

    #[test]
    fn injections_of_one_kind_are_paired_by_id() {
        let inject = HarnessEvent::Inject { fault: "kill".to_owned(), args: json!({}) };
        let healed = HarnessEvent::Healed(report("kill", Value::Null));
        let events = [(1, &inject, 1), (2, &inject, 2), (3, &healed, 1), (4, &healed, 2), (5, &healed, 1)]
            .map(|(time, event, id)| event.of_injection(time, InjectionId::new(id), &Effects::default()));
        let times: Vec<_> = Timeline::of(&events).injections.iter().map(|i| (i.from_ns, i.to_ns)).collect();
        assert_eq!(times, [(1, 3), (2, 4)]);
    }

    #[test]
    fn nodes_are_out_of_reach_while_they_are_down_or_cut_off() {
        let node = || "n1".to_owned();
        let cut = json!({"cut": [["clients", "n2"], ["n2", "clients"], ["clients", "n3"]]});
        let events = history(vec![
            (1, HarnessEvent::NodeStarted { node: node(), version: None }),
            (2, HarnessEvent::NodeExited(NodeExit { node: node(), ..NodeExit::default() })),
            (3, HarnessEvent::NodeStarted { node: node(), version: None }),
            (4, HarnessEvent::Inject { fault: "partition".to_owned(), args: json!({}) }),
            (5, HarnessEvent::Injected(report("partition", cut))),
            (6, HarnessEvent::NodeStopped { node: node(), status: None }),
        ]);
        let outages = Timeline::of(&events).outages();
        let periods: Vec<_> = outages.iter().map(|o| (&*o.node, o.down, o.from_ns, o.to_ns)).collect();
        assert_eq!(periods, [("n1", true, 2, 3), ("n1", true, 6, u64::MAX), ("n2", false, 5, u64::MAX)]);
    }
}
