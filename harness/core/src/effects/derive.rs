//! The effects of faults in files that do not record them: plans, and histories of earlier versions. This is the only
//! place outside the nemesis that knows faults by name.

use serde_json::Value;

use super::Effect;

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
