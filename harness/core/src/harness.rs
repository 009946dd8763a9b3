//! The harness's own events: phases, faults, process exits and clock offsets. In a history, they belong to the process
//! `nemesis`. Only this crate reads and writes their JSON.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{Effects, Event, EventKind, ExitReason, InjectionId, Process, names};

/// A phase of a run. It lasts until the next one begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Phase {
    /// The nodes are started.
    Start,
    /// Load without faults.
    WarmUp,
    /// Load with faults.
    Load,
    /// All faults are healed.
    Heal,
    /// The runner waits until all nodes are ready and the system has settled, then runs a first round of final reads.
    Settle,
    /// The final reads record the end state of every node.
    FinalReads,
    /// The nodes are stopped.
    Stop,
}

impl Phase {
    /// All phases in order.
    pub const ALL: [Phase; 7] = [
        Phase::Start,
        Phase::WarmUp,
        Phase::Load,
        Phase::Heal,
        Phase::Settle,
        Phase::FinalReads,
        Phase::Stop,
    ];

    /// The name in histories.
    pub const fn as_str(self) -> &'static str {
        match self {
            Phase::Start => "start",
            Phase::WarmUp => "warm-up",
            Phase::Load => "load",
            Phase::Heal => "heal",
            Phase::Settle => "settle",
            Phase::FinalReads => "final-reads",
            Phase::Stop => "stop",
        }
    }

    /// The phase with this name.
    pub fn named(name: &str) -> Option<Phase> {
        Phase::ALL.into_iter().find(|phase| phase.as_str() == name)
    }
}

/// An event of the harness itself.
#[derive(Clone, Debug, PartialEq)]
pub enum HarnessEvent {
    /// A phase begins.
    Phase(Phase),
    /// The trigger of a fault occurred; its injection follows at once.
    Triggered {
        /// The kind of fault.
        fault: String,
        /// The event, as [`crate::Trigger`] describes it.
        event: String,
        /// The node where it occurred.
        node: String,
    },
    /// A fault is about to be injected.
    Inject {
        /// Its kind.
        fault: String,
        /// Its arguments in the plan.
        args: Value,
    },
    /// The injection is complete, or failed.
    Injected(FaultReport),
    /// A fault is about to be healed.
    Heal {
        /// Its kind.
        fault: String,
    },
    /// The healing is complete, or failed.
    Healed(FaultReport),
    /// A node's process was started.
    NodeStarted {
        /// The node.
        node: String,
        /// The version that it runs, if the target has several.
        version: Option<String>,
    },
    /// A node's process ended as intended by the harness or a fault.
    NodeStopped {
        /// The node.
        node: String,
        /// The exit status, if it is recorded.
        status: Option<ExitReason>,
    },
    /// A node's process ended unexpectedly.
    NodeExited(NodeExit),
    /// A node did not become ready after healing.
    NodeNotReady {
        /// The node.
        node: String,
        /// How long the harness waited, in milliseconds.
        after_ms: Option<u64>,
    },
    /// A sample of a node's clock offset.
    ClockOffset(ClockOffset),
    /// The user interrupted the run.
    Interrupted,
    /// The load ended early at the first violation, as requested.
    StoppedAtViolation {
        /// The anomaly.
        anomaly: String,
    },
    /// The harness could not complete the run.
    Failed(String),
}

/// The result of an injection or a healing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FaultReport {
    /// The kind of fault.
    pub fault: String,
    /// The planned arguments, if the injection was skipped.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub args: Value,
    /// What was actually done, e.g. which nodes were killed.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub installed: Value,
    /// Whether a probe verified that the fault was active, or, after healing, that it was gone.
    #[serde(default)]
    pub proved: bool,
    /// What the probe observed.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub seen: Value,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl FaultReport {
    /// Whether a planned injection was never started.
    pub fn was_skipped(&self) -> bool {
        self.error.is_some() && !self.args.is_null()
    }
}

/// An unexpected exit of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeExit {
    /// The node.
    pub node: String,
    /// The exit status, if it is recorded.
    #[serde(default)]
    pub status: Option<ExitReason>,
    /// The last lines of its log.
    #[serde(default)]
    pub log: Vec<String>,
    /// Whether the disk that holds the run directory, and with it the node's data, was full.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disk_full: bool,
}

impl NodeExit {
    /// Its exit code, if that is known.
    pub fn code(&self) -> Option<i32> {
        self.status.as_ref()?.code()
    }
}

/// A sample of a node's clock offset.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ClockOffset {
    /// The node.
    pub node: String,
    /// The offset of its wall clock, in microseconds.
    pub offset_us: i64,
    /// The kind of fault that skewed it.
    #[serde(default)]
    pub fault: Option<String>,
    /// The time of the sample, in milliseconds after the injection. All samples are recorded together when the fault is
    /// healed.
    #[serde(default)]
    pub at_ms_after_inject: Option<u64>,
    /// The offset of its monotonic clock, in microseconds.
    #[serde(default)]
    pub monotonic_offset_us: i64,
    /// Whether a process on the node read the clock; otherwise, the offset was computed.
    #[serde(default)]
    pub measured: bool,
}

impl HarnessEvent {
    /// Parses an event of a history; `None` if it is not a known harness event.
    pub fn of(event: &Event) -> Option<HarnessEvent> {
        let Process::Named(_) = event.process else { return None };
        let value = &event.value;
        let text = |field: &str| value.get(field).and_then(Value::as_str).map(str::to_owned);
        let report = || {
            let mut report = FaultReport::deserialize(value).ok()?;
            report.error = report.error.or_else(|| event.error.clone());
            for nodes in [&mut report.args, &mut report.installed, &mut report.seen] {
                *nodes = names::named(nodes);
            }
            Some(report)
        };
        Some(match (event.kind, &*event.f) {
            (EventKind::Info, "triggered") => {
                HarnessEvent::Triggered { fault: text("fault")?, event: text("event")?, node: text("node")? }
            }
            (EventKind::Invoke, "inject") => {
                HarnessEvent::Inject { fault: text("fault")?, args: names::named(&value["args"]) }
            }
            (EventKind::Invoke, "heal") => HarnessEvent::Heal { fault: text("fault")? },
            (EventKind::Info, "inject") => HarnessEvent::Injected(report()?),
            (EventKind::Info, "heal") => HarnessEvent::Healed(report()?),
            (EventKind::Info, "phase") => HarnessEvent::Phase(Phase::named(value.as_str()?)?),
            (EventKind::Info, "node-started") => {
                HarnessEvent::NodeStarted { node: text("node")?, version: text("version") }
            }
            (EventKind::Info, "node-stopped") => {
                let status = ExitReason::deserialize(&value["status"]).ok();
                HarnessEvent::NodeStopped { node: text("node")?, status }
            }
            (EventKind::Info, "node-exited") => HarnessEvent::NodeExited(NodeExit::deserialize(value).ok()?),
            (EventKind::Info, "node-not-ready") => {
                HarnessEvent::NodeNotReady { node: text("node")?, after_ms: value["after_ms"].as_u64() }
            }
            (EventKind::Info, "clock-offset") => {
                HarnessEvent::ClockOffset(ClockOffset::deserialize(value).ok()?)
            }
            (EventKind::Info, "interrupted") => HarnessEvent::Interrupted,
            (EventKind::Info, "stopped-at-violation") => {
                HarnessEvent::StoppedAtViolation { anomaly: value.as_str()?.to_owned() }
            }
            (EventKind::Info, "failed") => {
                HarnessEvent::Failed(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
            }
            _ => return None,
        })
    }

    /// The history event at this time. Its index is assigned when it is written.
    pub fn at(&self, time_ns: u64) -> Event {
        let (kind, f, value) = self.parts();
        Event { kind, ..Event::of_harness(time_ns, f.into(), value) }
    }

    /// Like [`HarnessEvent::at`], for an event that injects or heals the injection with this id and these effects.
    pub fn of_injection(&self, time_ns: u64, id: InjectionId, effects: &Effects) -> Event {
        let mut event = self.at(time_ns);
        if let Some(fields) = event.value.as_object_mut() {
            fields.extend([("id".to_owned(), json!(id)), ("effects".to_owned(), json!(effects))]);
        }
        event
    }

    /// Its type, function and value in a history.
    pub fn parts(&self) -> (EventKind, &'static str, Value) {
        use EventKind::{Info, Invoke};
        let report = |report: &FaultReport| names::named(&json!(report));
        match self {
            HarnessEvent::Phase(phase) => (Info, "phase", json!(phase.as_str())),
            HarnessEvent::Triggered { fault, event, node } => {
                (Info, "triggered", json!({ "fault": fault, "event": event, "node": node }))
            }
            HarnessEvent::Inject { fault, args } => {
                (Invoke, "inject", json!({ "fault": fault, "args": names::named(args) }))
            }
            HarnessEvent::Injected(injected) => (Info, "inject", report(injected)),
            HarnessEvent::Heal { fault } => (Invoke, "heal", json!({ "fault": fault })),
            HarnessEvent::Healed(healed) => (Info, "heal", report(healed)),
            HarnessEvent::NodeStarted { node, version } => {
                let mut value = json!({ "node": node });
                if let Some(version) = version {
                    value["version"] = json!(version);
                }
                (Info, "node-started", value)
            }
            HarnessEvent::NodeStopped { node, status } => {
                let mut value = json!({ "node": node });
                if let Some(status) = status {
                    value["status"] = json!(status);
                }
                (Info, "node-stopped", value)
            }
            HarnessEvent::NodeExited(exit) => (Info, "node-exited", json!(exit)),
            HarnessEvent::NodeNotReady { node, after_ms } => {
                (Info, "node-not-ready", json!({ "node": node, "after_ms": after_ms }))
            }
            HarnessEvent::ClockOffset(offset) => (Info, "clock-offset", json!(offset)),
            HarnessEvent::Interrupted => (Info, "interrupted", Value::Null),
            HarnessEvent::StoppedAtViolation { anomaly } => (Info, "stopped-at-violation", json!(anomaly)),
            HarnessEvent::Failed(why) => (Info, "failed", json!(why)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_survive_a_round_trip() {
        let report = FaultReport {
            fault: "kill".to_owned(),
            installed: json!({"nodes": ["n1"]}),
            proved: true,
            seen: json!([{"node": "n1"}]),
            ..FaultReport::default()
        };
        let exit =
            NodeExit { node: "n2".to_owned(), status: Some(ExitReason::Code(1)), ..NodeExit::default() };
        let offset = ClockOffset { node: "n3".to_owned(), offset_us: -5, ..ClockOffset::default() };
        let [fault, event, node] = ["kill", "a write was acknowledged", "n2"].map(str::to_owned);
        let mut events = vec![
            HarnessEvent::Triggered { fault, event, node },
            HarnessEvent::Inject { fault: "kill".to_owned(), args: json!({"nodes": ["n1"]}) },
            HarnessEvent::Injected(report.clone()),
            HarnessEvent::Heal { fault: "kill".to_owned() },
            HarnessEvent::Healed(FaultReport { error: Some("no".to_owned()), proved: false, ..report }),
            HarnessEvent::NodeStarted { node: "n1".to_owned(), version: None },
            HarnessEvent::NodeStarted { node: "n1".to_owned(), version: Some("3.5".to_owned()) },
            HarnessEvent::NodeStopped { node: "n1".to_owned(), status: Some(ExitReason::KILLED) },
            HarnessEvent::NodeExited(exit),
            HarnessEvent::NodeNotReady { node: "n1".to_owned(), after_ms: Some(7) },
            HarnessEvent::ClockOffset(offset),
            HarnessEvent::Interrupted,
            HarnessEvent::StoppedAtViolation { anomaly: "lost".to_owned() },
            HarnessEvent::Failed("no space".to_owned()),
        ];
        events.extend(Phase::ALL.map(HarnessEvent::Phase));
        for event in events {
            let line = serde_json::to_string(&event.at(5)).unwrap();
            assert_eq!(HarnessEvent::of(&serde_json::from_str(&line).unwrap()), Some(event), "{line}");
        }
    }

    #[test]
    fn node_numbers_of_version_1_become_names() {
        let line = r#"{"index":0,"time":1,"process":"nemesis","type":"info","f":"inject","value":{"fault":"kill","installed":{"nodes":[0,2]},"proved":true,"seen":[]}}"#;
        let Some(HarnessEvent::Injected(report)) = HarnessEvent::of(&serde_json::from_str(line).unwrap())
        else {
            panic!("an injection")
        };
        assert_eq!(report.installed, json!({"nodes": ["n1", "n3"]}));
        assert_eq!(HarnessEvent::Injected(report.clone()).parts().2["installed"], report.installed);
    }

    #[test]
    fn client_events_are_not_harness_events() {
        let line = r#"{"index":0,"time":1,"process":3,"type":"info","f":"phase","value":"load"}"#;
        assert_eq!(HarnessEvent::of(&serde_json::from_str(line).unwrap()), None);
    }
}
