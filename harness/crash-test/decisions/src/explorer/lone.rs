//! Lists lone starts. A lone start runs one node without its peers, on the files that a crash of the load leaves on its
//! disk. It is far cheaper than a start of the cluster, and only shows whether the node gets through its own recovery.
//!
//! It never decides anything about a state. If it fails, the whole cluster is started on that state, and only that
//! result counts. The node is not put among running peers: they would see a rollback, which few systems claim to survive.

use std::collections::HashSet;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Explorer, UNEXPLAINED_MAX};
use crate::crash::{Crash, CrashState, Loss, StateId};
use crate::enumerate::{CLASS_ROUND, Enumerator};
use crate::trial::StateResult;

/// A node needs its peers if the cluster has refuted this many of its failures, and more than it has had passes.
const REFUTED_MIN: usize = 3;
/// Until the cluster has had each class, it gets this many times the time of the lone starts. Then the two swap.
const TIME_FACTOR: u32 = 2;

/// One node of one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoneStart {
    /// The index of the node, and of its disk.
    pub node: usize,
    /// A digest of the node and its files. Many states share it.
    files: StateId,
    state: StateId,
}

/// What the driver is to do next about lone starts.
pub enum LoneStep {
    /// Make this start on this state, and report the result to [`LoneStarts::observe`].
    Try(LoneStart, CrashState),
    /// Ask again.
    Busy,
    /// There is none to make now.
    Idle,
}

/// The time that each kind of start has taken.
#[derive(Clone, Copy, Debug, Default)]
pub struct StartTimes {
    /// That of the lone starts, and of listing them.
    pub lone: Duration,
    /// That of the listed states in the cluster.
    pub cluster: Duration,
}

/// How far the lone starts have got. They have their own walk over the crashes, which runs ahead of the cluster's.
pub struct LoneStarts {
    enumerator: Enumerator,
    classes: HashSet<u64>,
    /// The state whose nodes are being listed, and those nodes.
    state: Option<(CrashState, Range<usize>)>,
    listed: HashSet<StateId>,
    /// How many starts of each node have passed.
    passed: Vec<usize>,
    failed: Vec<LoneStart>,
}

impl LoneStarts {
    /// Begins the lone starts on the load of this explorer, which all further calls must get too.
    pub fn new(explorer: &Explorer<'_>) -> Self {
        let run = &explorer.runs[Crash::LOAD];
        LoneStarts {
            enumerator: Enumerator::new(Crash::LOAD, run, None, explorer.scope.clone()),
            classes: HashSet::new(),
            state: None,
            listed: HashSet::new(),
            passed: vec![0; run.recording.bases.len()],
            failed: Vec::new(),
        }
    }

    /// Whether the lone starts are behind their share of the time.
    pub fn is_due(&self, explorer: &Explorer<'_>, times: StartTimes) -> bool {
        if explorer.has_listed_classes() {
            times.lone < times.cluster * TIME_FACTOR
        } else {
            times.lone * TIME_FACTOR < times.cluster
        }
    }

    /// Takes a step towards the next node and files that have had no lone start yet.
    pub fn list(&mut self, explorer: &mut Explorer<'_>) -> LoneStep {
        let dependent = self.nodes_that_need_peers(explorer);
        let has_nodes = dependent.len() < self.passed.len();
        if !has_nodes || explorer.next_run().is_none() || explorer.failures().count() >= UNEXPLAINED_MAX {
            return LoneStep::Idle;
        }
        if let Some((state, nodes)) = self.state.take() {
            for node in nodes.clone().filter(|node| !dependent.contains(node)) {
                let files = StateId::of(&state.files[node..=node], node as u64);
                if self.listed.insert(files) {
                    self.state = Some((state.clone(), nodes));
                    return LoneStep::Try(LoneStart { node, files, state: state.id }, state);
                }
            }
        }
        if self.enumerator.round().is_none() {
            return LoneStep::Idle;
        }
        if let Some(crash) = self.enumerator.step(&mut explorer.runs[Crash::LOAD], &mut self.classes)
            && explorer.is_in_scope(&crash)
        {
            // A class says something about one node only. The others are at an arbitrary moment, and can wait.
            let nodes = match call_of_class(&crash) {
                Some(call) if self.enumerator.round() == Some(CLASS_ROUND) => {
                    let node = explorer.runs[Crash::LOAD].recording.calls[call].disk;
                    node..node + 1
                }
                _ => 0..self.passed.len(),
            };
            let state = explorer.state(crash);
            if !explorer.started.contains(&state.id) {
                self.state = Some((state, nodes));
            }
        }
        LoneStep::Busy
    }

    /// Takes the result of a lone start, also one from before an interruption. After a failure, the driver must
    /// [reopen](Explorer::reopen) its state.
    pub fn observe(&mut self, start: LoneStart, has_passed: bool) {
        self.listed.insert(start.files);
        if !has_passed {
            self.failed.push(start);
        } else if let Some(passed) = self.passed.get_mut(start.node) {
            *passed += 1;
        }
    }

    /// How many failed lone starts are of a state that has no result in the cluster.
    pub fn open_failures(&self, explorer: &Explorer<'_>) -> usize {
        self.failed.iter().filter(|start| !explorer.results.contains_key(&start.state)).count()
    }

    /// The nodes that get no further lone starts, because these fail although the cluster does not.
    pub fn nodes_that_need_peers(&self, explorer: &Explorer<'_>) -> Vec<usize> {
        let is_refuted = |start: &&LoneStart| {
            matches!(explorer.results.get(&start.state), Some(StateResult::Passed | StateResult::Undecided))
        };
        let needs_peers = |node: &usize| {
            let refuted = self.failed.iter().filter(|start| start.node == *node).filter(is_refuted).count();
            refuted >= REFUTED_MIN && refuted > self.passed[*node]
        };
        (0..self.passed.len()).filter(needs_peers).collect()
    }
}

/// The call by which a crash has its class: the first that it loses or tears, or else the last one before it.
fn call_of_class(crash: &Crash) -> Option<usize> {
    let last = crash.moment.calls().checked_sub(1);
    match &crash.loss {
        Loss::Calls(calls) => calls.first().copied().or(last),
        Loss::Torn { call, .. } => Some(*call),
        Loss::Unsynced => last,
    }
}
