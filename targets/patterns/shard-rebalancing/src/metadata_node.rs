//! A metadata node: answers with the routing and the load, and adds and removes data nodes. The leader's control loop
//! is in `conductor.rs`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard};

use ordeal_kit::{ApiError, Id, PeerClient, RequestIds, locked, post_json};
use ordeal_raft::Consensus;
use serde_json::{Value, json};
use tokio::sync::Notify;

use crate::bugs::Bug;
use crate::memory::Memory;
use crate::messages::{ASK, Ask, Load, Table, node_load};
use crate::routing::{Command, Routing};

/// The number of metadata nodes, which come first.
pub const METADATA_NODES: usize = 3;

/// A metadata node.
pub(crate) struct MetadataNode {
    pub(crate) core: Consensus<Routing>,
    pub(crate) peers: PeerClient,
    /// Node addresses, by name.
    pub(crate) addresses: BTreeMap<String, SocketAddr>,
    /// The names of all nodes, in the order of the peers.
    pub(crate) names: Vec<String>,
    /// The initial data nodes, and the regions that start with a shard each.
    pub(crate) first: Vec<String>,
    pub(crate) regions: Vec<Id>,
    /// Requests per second that a data node can serve.
    pub(crate) capacity: u64,
    /// The ids of the control loop's proposals.
    pub(crate) request_ids: RequestIds,
    pub(crate) bug: Option<Bug>,
    pub(crate) memory: Mutex<Memory>,
    pub(crate) news: Notify,
}

impl MetadataNode {
    pub(crate) fn memory(&self) -> MutexGuard<'_, Memory> {
        locked(&self.memory)
    }

    /// Answers a request for metadata nodes.
    pub(crate) async fn answer(&self, ask: Ask) -> Result<Value, ApiError> {
        match ask {
            Ask::Routing => self.table(&self.routing().await?),
            Ask::Load { passed_on } => self.load(passed_on).await,
            Ask::Join { request_id, node } => {
                self.is_data_node(&node)?;
                // Before there are shards a join would have no effect, but its retry would count as done.
                self.routing().await?;
                let give_back = self.bug == Some(Bug::OldShardsBack);
                let join = Command::Join { node: node.clone(), give_back };
                self.core.propose(&format!("join-{request_id}"), &join).await?;
                // The node has joined by now, even if this cannot be confirmed.
                let routing = self.routing().await.map_err(|why| ApiError::maybe_done(why.reason))?;
                match routing.nodes.contains(&node) && !routing.leaving.contains(&node) {
                    true => self.table(&routing),
                    // Only the request id is remembered, so an earlier attempt may have added this node.
                    false => Err(ApiError::maybe_done(format!(
                        "{node} has left since this request, or the request id was used for another node"
                    ))),
                }
            }
            Ask::Leave { request_id, node } => {
                self.is_data_node(&node)?;
                // A leave without effect would be remembered, and no retry could succeed.
                let routing = self.routing().await?;
                if routing.nodes.contains(&node) && routing.others(&node).next().is_none() {
                    let why = format!("{node} is the only data node that is not leaving");
                    return Err(ApiError::unavailable(why));
                }
                let at_once = self.bug == Some(Bug::LeaverNotEmptied);
                let leave = Command::Leave { node: node.clone(), at_once };
                self.core.propose(&format!("leave-{request_id}"), &leave).await?;
                let routing = self.routing().await.map_err(|why| ApiError::maybe_done(why.reason))?;
                let has_nothing = routing.shards.values().all(|shard| shard.node != node);
                if !routing.nodes.contains(&node) || (at_once && has_nothing) {
                    return self.table(&routing);
                }
                Err(ApiError::maybe_done(match routing.leaving.contains(&node) {
                    true => format!("{node} still has shards"),
                    false => format!(
                        "{node} has joined again since this request, it has become the only data node, or the request \
                         id was used for another node"
                    ),
                }))
            }
        }
    }

    fn is_data_node(&self, node: &str) -> Result<(), ApiError> {
        let place = self.names.iter().position(|name| name == node);
        match place.is_some_and(|place| place >= METADATA_NODES) {
            true => Ok(()),
            false => Err(ApiError::malformed(format!("{node} is not a data node in --peers"))),
        }
    }

    /// The current routing.
    async fn routing(&self) -> Result<Routing, ApiError> {
        let routing = self.core.read(Routing::clone).await?;
        match routing.epoch {
            0 => Err(ApiError::unavailable("there are no shards yet")),
            _ => Ok(routing),
        }
    }

    /// The routing as clients see it.
    fn table(&self, routing: &Routing) -> Result<Value, ApiError> {
        Ok(json!(Table::of(routing, &self.addresses)))
    }

    /// What the data nodes reported to the leader.
    async fn load(&self, passed_on: bool) -> Result<Value, ApiError> {
        if self.core.leads() {
            let (epoch, nodes) =
                self.core.local(|routing| (routing.epoch, routing.nodes.iter().cloned().collect::<Vec<_>>()));
            let memory = self.memory();
            let node = |name: &String| node_load(name, self.capacity, memory.seen(name));
            return Ok(json!(Load { epoch, nodes: nodes.iter().map(node).collect() }));
        }
        let leader = self.core.status().leader;
        let leader = leader.and_then(|leader| self.names.iter().position(|name| *name == leader));
        match leader {
            Some(leader) if !passed_on => pass_on(&self.peers, leader, &Ask::Load { passed_on: true }).await,
            _ => Err(ApiError::unavailable("no leader is known")),
        }
    }
}

/// Forwards a request to a metadata node.
pub(crate) async fn pass_on(peers: &PeerClient, to: usize, ask: &Ask) -> Result<Value, ApiError> {
    // Indefinite even if nothing was sent: a join or leave can be repeated safely.
    post_json(peers, to, ASK, ask).await.map_err(ApiError::maybe_done)?
}
