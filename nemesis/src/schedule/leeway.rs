//! What the parts of a schedule share: the leeway that they have, and the schedule that they add to.

use ordeal_core::{FaultStep, Role, Topology};

use super::Clause;

/// What a schedule may do beyond its clauses.
#[derive(Clone, Copy, Debug, Default)]
pub struct Leeway<'a> {
    /// Whether faults may wait for the system.
    pub is_paced: bool,
    /// Whether the clauses are Ordeal's own. Their times may then move, and their nodes are no limit.
    pub are_defaults: bool,
    /// Whether the frame is added to the duration of the load. Otherwise, it is taken from that.
    pub may_prolong: bool,
    /// The faults that the system claims to survive; `None`: all.
    pub survived: Option<&'a [Clause]>,
    /// The nodes that run once and exit, so that they cannot be away.
    pub jobs: &'a [usize],
    /// What comes between the faults of the clauses and the long outages.
    pub troubles: Option<&'a Schedule>,
}

/// The faults of a load.
#[derive(Debug)]
pub struct Schedule {
    /// Sorted by time.
    pub steps: Vec<FaultStep>,
    /// The planned duration of the load.
    pub duration_ms: u64,
}

/// Whether a clause allows a fault on all nodes of the role at once.
pub(super) fn covers(clause: &Clause, role: &Role, topology: &Topology) -> bool {
    let (named, others) = clause.named_nodes(topology);
    let limits_count = others.iter().any(|word| *word != "one" || role.nodes.len() != 1);
    !limits_count && (named.is_empty() || role.nodes.iter().all(|node| named.contains(node)))
}
