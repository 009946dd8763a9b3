//! The input of a run.

use std::path::PathBuf;
use std::sync::Arc;

use ordeal_core::{Nemesis, Plan, Target, Workload};
use tokio::sync::watch;

use crate::{Progress, RunDir};

/// Everything a run needs.
#[derive(Clone)]
pub struct RunConfig {
    /// The plan.
    pub plan: Plan,
    /// The system, configured according to the plan.
    pub target: Arc<dyn Target>,
    /// The workload.
    pub workload: Arc<dyn Workload>,
    /// The kinds of fault that can be injected. They are prepared before the first node starts.
    pub faults: Vec<Arc<dyn Nemesis>>,
    /// The run directory.
    pub dir: RunDir,
    /// The program that runs as each node's init process: this binary.
    pub harness: PathBuf,
    /// The capture file for all packets between nodes, and between clients and nodes.
    pub capture: Option<PathBuf>,
    /// The state of the run, for display.
    pub progress: Arc<Progress>,
    /// Becomes true to end the run early.
    pub interrupt: watch::Receiver<bool>,
}

#[cfg(test)]
impl RunConfig {
    /// A run of this plan in this folder, with the target and the workload that do nothing.
    pub(crate) fn null(plan: Plan, folder: &std::path::Path) -> Self {
        RunConfig {
            plan,
            target: Arc::new(ordeal_core::null::NullTarget),
            workload: Arc::new(ordeal_core::null::NullWorkload),
            faults: Vec::new(),
            dir: RunDir::create(&folder.join("run")).unwrap(),
            harness: "ordeal".into(),
            capture: None,
            progress: Arc::default(),
            interrupt: watch::channel(false).1,
        }
    }
}
