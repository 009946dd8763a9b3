//! Messages between nodes. The API for clients is in `routes.rs`.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::conduct::Report;
use crate::customer::Row;
use crate::held::Order;
use crate::key::{Key, Range};
use crate::routing::{Routing, ShardId};

/// From the leading metadata node to a data node: [`Tell`] → [`Report`].
pub(crate) const TELL: &str = "/internal/tell";
/// From the target of a copy to its source: [`RowsOf`] → [`Page`].
pub(crate) const ROWS: &str = "/internal/rows";
/// From any node to a metadata node: [`Ask`] → `Result<serde_json::Value, ApiError>`.
pub(crate) const ASK: &str = "/internal/ask";

/// The longest message: a page of rows that ends with the largest possible customer.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// Routing and orders for a data node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tell {
    /// The routing, if the node has an older one.
    pub(crate) routing: Option<Table>,
    pub(crate) orders: Vec<Order>,
}

/// Who owns what, as nodes and clients see it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Table {
    pub(crate) epoch: u64,
    /// In the order of their ranges.
    pub(crate) shards: Vec<Entry>,
    /// The data nodes.
    pub(crate) nodes: Vec<String>,
    /// Splits, moves and aborted moves so far.
    pub(crate) splits: u64,
    pub(crate) moves: u64,
    pub(crate) aborts: u64,
}

/// A shard in the table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) shard: ShardId,
    #[serde(flatten)]
    pub(crate) range: Range,
    pub(crate) node: String,
    pub(crate) address: SocketAddr,
    pub(crate) epoch: u64,
}

impl Table {
    /// The routing with the nodes' addresses.
    pub(crate) fn of(routing: &Routing, addresses: &BTreeMap<String, SocketAddr>) -> Table {
        let mut shards: Vec<Entry> = routing
            .shards
            .values()
            .filter_map(|shard| {
                Some(Entry {
                    shard: shard.shard,
                    range: shard.range.clone(),
                    node: shard.node.clone(),
                    address: *addresses.get(&shard.node)?,
                    epoch: shard.epoch,
                })
            })
            .collect();
        shards.sort_by(|a, b| a.range.from.cmp(&b.range.from));
        let nodes = routing.nodes.iter().cloned().collect();
        let Routing { epoch, splits, moves, aborts, .. } = *routing;
        Table { epoch, shards, nodes, splits, moves, aborts }
    }

    /// The shard that the customer is in.
    pub(crate) fn shard_of(&self, key: &Key) -> Option<&Entry> {
        self.shards.iter().find(|entry| entry.range.contains(key))
    }
}

/// Which rows the target of a copy asks for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RowsOf {
    pub(crate) shard: ShardId,
    pub(crate) epoch: u64,
    /// Only rows that changed after this sequence number.
    pub(crate) after: u64,
    /// Only customers from this one on.
    pub(crate) from: Option<Key>,
}

/// A page of rows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Page {
    pub(crate) rows: Vec<Row>,
    /// Where the next page starts; `None` after the last one.
    pub(crate) next: Option<Key>,
    /// The shard's newest change.
    pub(crate) seq: u64,
    /// Whether the shard is frozen, so that no newer change will follow.
    pub(crate) frozen: bool,
}

/// Requests that only metadata nodes can answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Ask {
    /// The current routing: [`Table`].
    Routing,
    /// What the data nodes serve: [`Load`]. Only the leader knows it; a request is forwarded to it once at most.
    Load { passed_on: bool },
    /// Adds a data node: [`Table`].
    Join { request_id: String, node: String },
    /// Removes a data node: [`Table`], once it has no shards left.
    Leave { request_id: String, node: String },
}

/// What the data nodes hold and serve.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Load {
    pub(crate) epoch: u64,
    pub(crate) nodes: Vec<NodeLoad>,
}

/// What one data node holds and serves.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeLoad {
    pub(crate) node: String,
    /// In requests per second.
    pub(crate) capacity: u64,
    pub(crate) rate: f64,
    /// The age of the report; `None` without one.
    pub(crate) age_ms: Option<u64>,
    pub(crate) shards: Vec<ShardLoad>,
}

/// A shard at one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ShardLoad {
    pub(crate) shard: ShardId,
    pub(crate) epoch: u64,
    /// `owned`, `frozen` or `incoming`.
    pub(crate) state: String,
    pub(crate) customers: u64,
    pub(crate) rate: f64,
}

/// The part of a report that clients see.
pub(crate) fn node_load(node: &str, capacity: u64, seen: Option<(&Report, u64)>) -> NodeLoad {
    let Some((report, age_ms)) = seen else {
        return NodeLoad { node: node.to_owned(), capacity, rate: 0.0, age_ms: None, shards: Vec::new() };
    };
    let rate_of = |range: &Range| -> f64 {
        report.load.iter().filter(|(key, _)| range.contains(key)).map(|(_, rate)| rate).sum()
    };
    let shards = report.held.records.iter().filter_map(|(shard, record)| {
        Some(ShardLoad {
            shard: *shard,
            epoch: record.epoch,
            state: record.state.name()?.to_owned(),
            customers: report.customers.get(shard).copied().unwrap_or(0),
            rate: rate_of(&record.range),
        })
    });
    let rate = report.load.iter().map(|(_, rate)| rate).sum();
    NodeLoad { node: node.to_owned(), capacity, rate, age_ms: Some(age_ms), shards: shards.collect() }
}
