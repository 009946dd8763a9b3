//! Searches the nodes' logs for panics.

use std::cell::LazyCell;
use std::fs::File;
use std::io::Read;

use ordeal_checkers::format::count;
use ordeal_core::internal::{Damage, Settings};
use ordeal_core::{Effect, Finding, History, Plan, Promise, Timeline, Verdict};
use ordeal_runner::{LogTimes, RunDir};

/// How much of each node log is searched.
const LOG_BYTES: u64 = 256 * 1024 * 1024;
/// The finding about the nodes' logs.
pub(crate) const LOGS: &str = "logs";

/// The promise about damaged files, which every workload accepts.
pub const DAMAGE: Promise = Promise {
    name: Settings::DAMAGE,
    about: "what a node does with damaged files: `any`, or `handled`: it may refuse them, but has no runtime error",
    default: Damage::Any.name(),
    check: |text| Damage::parse(text).map(drop),
};
/// Its value for a system that claims to survive them.
pub const DAMAGE_HANDLED: &str = Damage::Handled.name();

/// Searches the nodes' logs for panics, except those with which a fault may end a node.
pub(crate) fn in_logs(dir: &RunDir, plan: &Plan, history: &History) -> Finding {
    let mut finding = Finding::new(LOGS, Verdict::Valid, "no panic of Rust, Go or C in the nodes' logs");
    // Only needed if there is a panic.
    let times = LazyCell::new(|| LogTimes::read(dir));
    for i in 1..=plan.all_nodes() {
        let id = format!("n{i}");
        for name in RunDir::NODE_LOGS {
            let path = dir.node(&id).join(name);
            let Ok(file) = File::open(&path) else { continue };
            let mut undecided = |why: String| {
                finding.verdict = Verdict::Unknown;
                finding.summary = why;
            };
            if file.metadata().is_ok_and(|m| m.len() > LOG_BYTES) {
                undecided(format!("{id} logged more than {} MB; the rest was not searched", LOG_BYTES >> 20));
            }
            let mut bytes = Vec::new();
            if let Err(e) = file.take(LOG_BYTES).read_to_end(&mut bytes) {
                undecided(format!("{name} of {id} could not be read: {e}"));
            }
            let panics = ordeal_checkers::panics_in_log(&id, &String::from_utf8_lossy(&bytes));
            finding.anomalies.extend(panics.into_iter().filter(|panic| {
                let before = panic.details["line"].as_u64().unwrap_or(1) as usize - 1;
                let begins =
                    bytes.split_inclusive(|byte| *byte == b'\n').take(before).map(<[u8]>::len).sum::<usize>();
                let at_ns = times.at(&id, name, begins as u64 + 1);
                !at_ns.is_some_and(|at_ns| {
                    ordeal_checkers::is_allowed_panic(&history.events, &id, at_ns)
                        && !(ordeal_checkers::is_runtime_error(panic)
                            && must_handle(plan, history, &id, at_ns))
                })
            }));
        }
    }
    if !finding.anomalies.is_empty() {
        finding.verdict = Verdict::Invalid;
        finding.summary = format!("{} in the nodes' logs", count(finding.anomalies.len(), "panic"));
    }
    finding
}

/// Whether the node's files were damaged before this time, and the system promises to handle that.
fn must_handle(plan: &Plan, history: &History, node: &str, at_ns: u64) -> bool {
    let mut earlier =
        Timeline::of(&history.events).injections.into_iter().filter(|fault| fault.from_ns <= at_ns);
    Settings::of(plan).damage == Some(Damage::Handled)
        && earlier.any(|fault| fault.effects.may_affect(Effect::DataDamaged, node))
}
