//! Trades, a node's copy of them, and the roles of nodes.

use ordeal_kit::Id;
use serde::{Deserialize, Serialize};

/// The maximum price and volume, so small that sums of very many stay far below 2^63.
pub(crate) const AMOUNT_MAX: u64 = 1_000_000_000;

/// The details of a trade, on which the confirming nodes must agree.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Details {
    /// In cents.
    pub(crate) price: u64,
    /// The number of items traded.
    pub(crate) volume: u64,
    pub(crate) counterparty: Id,
}

/// The final decision on a trade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Decision {
    /// A majority has voted for these details.
    Confirmed(Details),
    /// All nodes have voted, and no details have a majority.
    Rejected,
}

/// A node's copy of a trade. Fields never change once they are set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TradeCopy {
    /// The details for which this node has voted.
    pub(crate) vote: Option<Details>,
    /// The decision, if this node knows it.
    pub(crate) decision: Option<Decision>,
    /// Whether this node has confirmed the settlement, as a settlement node.
    pub(crate) settlement: bool,
    /// Whether this node knows that all settlement nodes have confirmed.
    pub(crate) settled: bool,
}

/// The role of a node. All nodes confirm trades; settlement nodes also confirm settlements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Role {
    Trading,
    Clearing,
    Settlement,
}

/// The minimum number of nodes, one per role.
pub(crate) const NODES_MIN: usize = 3;

/// The name and the number of nodes of each role, in the order of the nodes. Two in five nodes settle and one in five
/// clears, but at least one each; the others trade.
pub fn role_sizes(nodes: usize) -> [(&'static str, usize); 3] {
    let (clearing, settlement) = ((nodes / 5).max(1), (nodes * 2 / 5).max(1));
    [
        ("trading", nodes.saturating_sub(clearing + settlement)),
        ("clearing", clearing),
        ("settlement", settlement),
    ]
}

/// The role of each node.
pub(crate) fn roles(nodes: usize) -> Vec<Role> {
    let sizes = [Role::Trading, Role::Clearing, Role::Settlement].into_iter().zip(role_sizes(nodes));
    sizes.flat_map(|(role, (_, count))| std::iter::repeat_n(role, count)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cluster_has_all_roles() {
        use Role::{Clearing, Settlement, Trading};
        assert_eq!(roles(5), [Trading, Trading, Clearing, Settlement, Settlement]);
        assert_eq!(roles(3), [Trading, Clearing, Settlement]);
        for nodes in NODES_MIN..=9 {
            for role in [Trading, Clearing, Settlement] {
                assert!(roles(nodes).contains(&role), "{nodes} {role:?}");
            }
        }
    }
}
