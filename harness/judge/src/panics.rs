//! Searches the nodes' logs for panics.

use std::cell::LazyCell;
use std::fs::File;
use std::io::Read;

use ordeal_core::{Finding, History, Plan, Verdict};
use ordeal_runner::{LogTimes, RunDir};

/// How much of each node log is searched.
const LOG_BYTES: u64 = 256 * 1024 * 1024;
/// The finding about the nodes' logs.
pub(crate) const LOGS: &str = "logs";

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
                !at_ns.is_some_and(|at_ns| ordeal_checkers::is_allowed_panic(&history.events, &id, at_ns))
            }));
        }
    }
    if !finding.anomalies.is_empty() {
        finding.verdict = Verdict::Invalid;
        let count = finding.anomalies.len();
        finding.summary = format!("{count} panic{} in the nodes' logs", if count == 1 { "" } else { "s" });
    }
    finding
}
