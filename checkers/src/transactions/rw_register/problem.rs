//! The nodes to be ordered, and the constraints known in advance.

use super::super::graph::{EVERY, Edge, Graph, Kind};
use super::super::level::Time;
use super::super::order::{imposed, real_time};
use super::super::versions::{NONE, Raw, Rows, Versions};

/// Transactions, the auxiliary nodes between them, and their unconditional order constraints.
pub(super) struct Problem<'a> {
    pub(super) raw: &'a Raw,
    versions: &'a Versions,
    /// Reads-from, and the order that time imposes.
    pub(super) after: Graph,
    /// The same edges reversed: from the later node to the earlier one.
    pub(super) before: Graph,
    /// The versions that each transaction reads from others, and the readers of each version.
    reads: Rows,
    readers: Rows,
    /// What stands in for the end time of each node, if the history has none.
    estimated_ends: Vec<u32>,
}

impl<'a> Problem<'a> {
    /// With `late`, transactions must also respect real time up to this tolerance, even if the level does not require
    /// it.
    pub(super) fn new(raw: &'a Raw, versions: &'a Versions, time: Time, late: Option<u64>) -> Self {
        let took_effect = |t: usize| versions.took_effect[t];
        let mut imposed = imposed(time, &raw.txns, took_effect);
        if let Some(late) = late {
            let nearly = real_time(&raw.txns, late, took_effect);
            imposed.instants = nearly.instants;
            imposed.edges.extend(nearly.edges);
        }
        let nodes = raw.txns.len() + imposed.instants;
        let reads = versions.reads.distinct();
        let each = |emit: &mut dyn FnMut(Edge)| {
            for &(from, to) in &imposed.edges {
                emit(Edge { from, to, kind: time.kind(), label: 0 });
            }
            for txn in 0..raw.txns.len() as u32 {
                for &version in reads.of(txn) {
                    let writer = versions.writer[version as usize];
                    if writer != NONE {
                        emit(Edge { from: writer, to: txn, kind: Kind::Wr, label: version });
                    }
                }
            }
        };
        let after = Graph::build(nodes, each);
        let before = Graph::build(nodes, |emit| {
            each(&mut |edge| emit(Edge { from: edge.to, to: edge.from, ..edge }));
        });
        let pairs = (0..raw.txns.len() as u32)
            .flat_map(|txn| reads.of(txn).iter().map(move |&version| (version, txn)));
        let readers = Rows::grouped(versions.key.len(), pairs);
        let estimated_ends = if raw.is_untimed() { latest_rounds(&after) } else { Vec::new() };
        Problem { raw, versions, after, before, reads, readers, estimated_ends }
    }

    pub(super) fn txns(&self) -> usize {
        self.raw.txns.len()
    }

    /// Every node that must be placed: transactions that took effect, and auxiliary nodes.
    pub(super) fn nodes(&self) -> impl Iterator<Item = u32> {
        (0..self.after.nodes() as u32).filter(|&node| self.must_be_placed(node))
    }

    pub(super) fn must_be_placed(&self, node: u32) -> bool {
        self.versions.took_effect.get(node as usize).copied().unwrap_or(true)
    }

    pub(super) fn is_txn(&self, node: u32) -> bool {
        (node as usize) < self.txns()
    }

    /// The versions that a node reads from others; an auxiliary node reads nothing.
    pub(super) fn reads(&self, node: u32) -> &[u32] {
        if self.is_txn(node) { self.reads.of(node) } else { &[] }
    }

    pub(super) fn writes(&self, node: u32) -> &[u32] {
        if self.is_txn(node) { self.versions.writes.of(node) } else { &[] }
    }

    pub(super) fn readers(&self, version: u32) -> &[u32] {
        self.readers.of(version)
    }

    pub(super) fn key(&self, version: u32) -> u32 {
        self.versions.key[version as usize]
    }

    /// The writer of a version; `NONE` if it is the initial one.
    pub(super) fn writer(&self, version: u32) -> u32 {
        self.versions.writer[version as usize]
    }

    pub(super) fn keys(&self) -> usize {
        self.raw.keys.len()
    }

    pub(super) fn versions(&self) -> usize {
        self.versions.key.len()
    }

    /// Priority among the nodes that can be placed: transactions that write nothing first, since they can only help;
    /// then by end time.
    pub(super) fn urgency(&self, node: u32) -> u64 {
        match self.raw.txns.get(node as usize) {
            Some(txn) if !self.writes(node).is_empty() => {
                self.estimated_ends.get(node as usize).map_or(txn.end, |&end| end.into()).saturating_add(1)
            }
            _ => 0,
        }
    }
}

/// The last round in which each node can be placed, if each edge takes one. This puts a write just before its readers,
/// where it holds up the fewest other writes.
fn latest_rounds(after: &Graph) -> Vec<u32> {
    let mut rounds = vec![u32::MAX; after.nodes()];
    let order: Vec<u32> = after.components(EVERY).order().into_iter().flatten().collect();
    for &node in order.iter().rev() {
        rounds[node as usize] =
            after.out(node).map(|edge| rounds[edge.to as usize] - 1).min().unwrap_or(u32::MAX);
    }
    rounds
}
