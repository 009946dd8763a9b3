//! What the control loop in `conductor.rs` remembers from one round to the next.

use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

use crate::conduct::{Report, Reports};
use crate::held::{Order, Record};
use crate::routing::{Change, ChangeStep, ShardId};

/// How often each data node is contacted at least, and how soon the same orders are repeated.
const CONTACT_EVERY: Duration = Duration::from_millis(150);
const TELL_AGAIN: Duration = Duration::from_millis(25);
/// Reports must be younger than this for a new change to begin.
const REPORT_AGE_MAX: Duration = Duration::from_millis(600);

/// What a leader remembers while it leads. A new leader starts with none of it.
#[derive(Default)]
pub(crate) struct Memory {
    pub(crate) reports: Reports,
    /// When each report arrived.
    pub(crate) heard: HashMap<String, Instant>,
    /// Nodes that have not answered their last message yet.
    pub(crate) waiting: HashSet<String>,
    /// The last orders sent to each node, and when.
    pub(crate) sent: HashMap<String, (Vec<Order>, Instant)>,
    current: Option<CurrentStep>,
    /// When load last moved between nodes, or the leader first looked at it.
    pub(crate) load_moved: Option<Instant>,
    /// The changes that this leader has begun; only used by the bug `change-orphaned-by-crash`.
    pub(crate) begun: HashSet<(ShardId, u64)>,
}

/// The current step, the state of its copy, and since when both are unchanged.
struct CurrentStep {
    change: Change,
    copy: Option<Record>,
    since: Instant,
}

impl Memory {
    /// The node's latest report, and its age in milliseconds.
    pub(crate) fn seen(&self, node: &str) -> Option<(&Report, u64)> {
        let at = self.heard.get(node)?;
        Some((self.reports.get(node)?, at.elapsed().as_millis() as u64))
    }

    pub(crate) fn fresh(&self, node: &str) -> bool {
        self.heard.get(node).is_some_and(|at| at.elapsed() < REPORT_AGE_MAX)
    }

    /// Whether to send the node these orders now. An empty list only asks for a report.
    pub(crate) fn is_due(&self, node: &str, orders: &[Order], epoch: u64) -> bool {
        if self.waiting.contains(node) {
            return false;
        }
        let Some((last, at)) = self.sent.get(node) else { return true };
        let outdated = self.reports.get(node).is_some_and(|report| report.routing < epoch);
        let again = if orders.is_empty() && !outdated { CONTACT_EVERY } else { TELL_AGAIN };
        last != orders || at.elapsed() >= again
    }

    /// For how long the current step and its copy have been unchanged.
    pub(crate) fn unchanged_for(&mut self, change: &Change) -> Duration {
        let copy = match &change.step {
            ChangeStep::Copying { to } | ChangeStep::Freezing { to } => {
                self.reports.get(to).and_then(|report| report.held.records.get(&change.shard)).cloned()
            }
            _ => None,
        };
        match &self.current {
            Some(current) if current.change == *change && current.copy == copy => current.since.elapsed(),
            _ => {
                self.current = Some(CurrentStep { change: change.clone(), copy, since: Instant::now() });
                Duration::ZERO
            }
        }
    }
}
