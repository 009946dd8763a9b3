//! Holds back further runs until the first ones show what a cluster needs. They start together, and their clusters may
//! all idle until a first election, which says nothing about their needs under load.

use std::path::{Path, PathBuf};

use ordeal_core::{EventKind, History};
use ordeal_engine::pool::limits::cores;
use ordeal_engine::pool::usage::WINDOW;
use ordeal_runner::RunDir;

/// The most first runs for each core.
const RUNS_PER_CORE: usize = 2;

pub(crate) enum FirstRuns {
    /// With their directories.
    Starting(Vec<PathBuf>),
    /// One has ended, or has served its clients for as long as a measurement of the machine takes.
    Measured,
}

impl FirstRuns {
    pub(crate) fn add(&mut self, out: &Path) {
        if let FirstRuns::Starting(outs) = self {
            outs.push(out.to_owned());
        }
    }

    pub(crate) fn poll(&mut self) {
        if matches!(self, FirstRuns::Starting(outs) if outs.iter().any(|out| has_served(out))) {
            *self = FirstRuns::Measured;
        }
    }

    pub(crate) fn parallel_max(&self) -> usize {
        match self {
            FirstRuns::Starting(_) => RUNS_PER_CORE * cores(),
            FirstRuns::Measured => usize::MAX,
        }
    }
}

fn has_served(out: &Path) -> bool {
    let text = std::fs::read_to_string(RunDir::open(out).history()).unwrap_or_default();
    let Ok(history) = History::parse(&text) else { return false };
    let mut answers = history.events.iter().filter(|event| event.kind == EventKind::Ok);
    let (Some(first), Some(last)) = (answers.next(), answers.next_back()) else { return false };
    u128::from(last.time.saturating_sub(first.time)) >= WINDOW.as_nanos()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_runs_may_start_once_a_cluster_has_served_for_a_while() {
        let dir = tempfile::tempdir().unwrap();
        let mut first = FirstRuns::Starting(Vec::new());
        first.add(&dir.path().join("not-begun"));
        first.add(dir.path());
        let mut text = String::new();
        // The election takes 20 s.
        for (step, (time_s, outcome, is_held_back)) in
            [(1, "fail", true), (20, "ok", true), (21, "ok", true), (25, "ok", false)].into_iter().enumerate()
        {
            for (index, kind) in [(2 * step, "invoke"), (2 * step + 1, outcome)] {
                let event = serde_json::json!({
                    "index": index, "time": time_s * 1_000_000_000_u64, "process": 0, "type": kind, "f": "read",
                });
                text += &format!("{event}\n");
            }
            // The run is still writing its last line.
            std::fs::write(RunDir::open(dir.path()).history(), format!("{text}{{\"index\":")).unwrap();
            first.poll();
            assert_eq!(first.parallel_max() < usize::MAX, is_held_back, "at {time_s} s");
        }
    }
}
