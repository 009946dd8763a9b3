//! Reads effects from histories. Where they are not recorded, and for crates without the registry of the nemesis, a table
//! has them by the name of the fault.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Value, json};

use super::{Effect, Effects};
use crate::{Event, FaultStep, HarnessEvent};

impl Effects {
    /// The effects of the injection to which this event belongs; none for other events. They are derived if the history
    /// does not record them.
    pub fn of(event: &Event) -> Self {
        let (fault, args, installed) = match HarnessEvent::of(event) {
            Some(HarnessEvent::Inject { fault, args }) => (fault, args, Value::Null),
            Some(HarnessEvent::Heal { fault }) => (fault, Value::Null, Value::Null),
            Some(HarnessEvent::Injected(report) | HarnessEvent::Healed(report)) if !report.was_skipped() => {
                // The result of an injection repeats the arguments that decide its effects.
                (report.fault, report.installed.clone(), report.installed)
            }
            _ => return Effects::default(),
        };
        let Some(recorded) = event.value["effects"].as_object() else {
            return Effects::new(&Effect::derive(&fault, &args), &installed);
        };
        // Effects that a later version has added are left out.
        let known = recorded.iter().filter_map(|(effect, places)| {
            Some((Effect::deserialize(json!(effect)).ok()?, BTreeSet::deserialize(places).ok()?))
        });
        Effects { places: known.collect(), latency_us: recorded.get("latency-us").and_then(Value::as_u64) }
    }

    /// The effects that a step of a plan will have, without their places.
    pub fn of_step(step: &FaultStep) -> Self {
        Effects::new(&Effect::derive(&step.fault, &step.args), &Value::Null)
    }
}

impl Effect {
    /// The effects of a built-in fault with these arguments.
    pub(crate) fn derive(fault: &str, args: &Value) -> Vec<Effect> {
        use Effect::*;
        let mut effects = match fault {
            "kill" if args["restart"] == "at-once" => vec![Stopped, Restarted],
            "kill" | "crash-loop" | "crash-at-line" | "crash-point" | "power-loss" | "torn-write" => {
                vec![Stopped]
            }
            "rolling-restart" | "restart-with" => vec![Stopped, Restarted],
            "upgrade" => vec![Stopped, Restarted, VersionChanged],
            "pause" => vec![Suspended],
            "slow-process" | "slow-disk" => vec![Slowed],
            "memory-limit" | "fd-limit" | "disk-error" | "disk-full" => vec![Starved, MayExit],
            "clock-step" | "clock-strobe" | "clock-drift" => vec![ClockWrong, MayExit],
            "bit-flip" => vec![DataDamaged, MayExit],
            "bit-rot" | "truncate" | "rollback" => vec![Stopped, Restarted, DataDamaged, MayExit],
            "join" => vec![Joins],
            "leave" | "replace" => vec![Stopped, Leaves],
            "action" => vec![Operated],
            "partition" | "flap" => vec![LinkCut],
            "loss" | "corrupt" | "reset" if args["share"].as_f64() >= Some(0.5) => vec![LinkCut],
            "loss" | "corrupt" | "reset" | "delay" | "duplicate" | "reorder" | "corrupt-undetected"
            | "rate" => {
                vec![LinkDegraded]
            }
            _ => Vec::new(),
        };
        if matches!(args["signal"].as_str(), Some("SIGABRT" | "SIGQUIT")) {
            effects.push(MayExit);
        }
        effects
    }
}
