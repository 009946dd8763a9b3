//! The placement of documents: each policy has [`COPIES`] data nodes, its *homes*, which store its documents.
//!
//! Writes and reads need a majority of the homes. Two majorities overlap, so acknowledged documents are found while one
//! of three homes is down.

use ordeal_kit::fnv1a;

/// Copies of a document; fewer if there are fewer data nodes.
const COPIES: usize = 3;

/// The data nodes of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Placement {
    /// The index of the first data node; those before are the core.
    pub(crate) first: usize,
    /// The number of data nodes.
    pub(crate) count: usize,
}

impl Placement {
    /// The number of homes of a policy.
    pub(crate) fn copies(self) -> usize {
        self.count.min(COPIES)
    }

    /// A majority of a policy's homes.
    pub(crate) fn quorum(self) -> usize {
        self.copies() / 2 + 1
    }

    /// A policy's homes, as indices of peers.
    pub(crate) fn homes(self, policy: &str) -> impl Iterator<Item = usize> + use<> {
        let start = (fnv1a(policy) % self.count.max(1) as u64) as usize;
        (0..self.copies()).map(move |n| self.first + (start + n) % self.count)
    }

    /// All data nodes, starting with a different one for each `own`.
    pub(crate) fn all_from(self, own: usize) -> impl Iterator<Item = usize> + use<> {
        (0..self.count).map(move |n| self.first + (own + n) % self.count)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn homes_are_different_data_nodes_and_all_are_used() {
        let placement = Placement { first: 3, count: 4 };
        let mut used = BTreeSet::new();
        for n in 0..50 {
            let homes: BTreeSet<usize> = placement.homes(&format!("p{n}")).collect();
            assert_eq!(homes.len(), 3);
            used.extend(homes);
        }
        assert_eq!(used, BTreeSet::from([3, 4, 5, 6]));
        assert_eq!(placement.quorum(), 2);
    }

    #[test]
    fn with_few_data_nodes_all_are_homes() {
        assert_eq!(Placement { first: 3, count: 1 }.homes("p").collect::<Vec<_>>(), [3]);
        assert_eq!(Placement { first: 3, count: 2 }.quorum(), 2);
        assert_eq!(Placement { first: 3, count: 0 }.homes("p").count(), 0);
        assert_eq!(Placement { first: 3, count: 4 }.all_from(1).collect::<Vec<_>>(), [4, 5, 6, 3]);
    }
}
