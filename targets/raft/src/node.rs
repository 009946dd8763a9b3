//! A node of the replicated machine: proposals, linearizable reads, and the routes for other nodes.
//!
//! Followers forward proposals to the leader. A proposal is done when the leader's machine has applied it, which
//! implies that a majority has it on disk. Thanks to the request id it can be forwarded repeatedly, until the timeout;
//! the error then says whether the command may still take effect.
//!
//! Reads use the read index (Ongaro 2014, section 6.4): the leader confirms its leadership with a round of heartbeats,
//! and the reader waits until its own machine has applied everything committed by then. A leader that restarts keeps
//! leading in its term, but may no longer know that the last entries it acknowledged are committed. openraft 0.9.25
//! uses the commit index saved before the restart, so reads could go back in time; here they wait for the entire log
//! that the leader had at its start.
//!
//! Nothing here depends on the type of the machine, so openraft is compiled only once.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use openraft::error::{ClientWriteError, RaftError};
use openraft::{BasicNode, Config, ServerState, SnapshotPolicy};
use ordeal_kit::{BoxFuture, PeerClient, PeerError, PeerOptions, post_json};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use crate::log::{Log, LogError};
use crate::machine::{MachineType, Store};
use crate::network::{self, MESSAGE_BYTES_MAX, Network};
use crate::options::{Options, Refused, StartError};
use crate::types::{Applied, Envelope, LogId, Position, Raft};

/// The longest command, in bytes of JSON.
pub const COMMAND_BYTES_MAX: usize = 64 << 10;
/// Entries per message to a follower; this many of the longest must fit into [`MESSAGE_BYTES_MAX`].
const ENTRIES_PER_MESSAGE: u64 = 64;
/// Undecided proposals that the node accepts as the leader.
const PROPOSALS_MAX: usize = 1024;
/// The delay between two attempts to reach a leader.
const RETRY: Duration = Duration::from_millis(50);
/// For lagging followers, the log keeps `snapshot_every / KEPT_BEHIND_SNAPSHOT` entries that a snapshot covers.
const KEPT_BEHIND_SNAPSHOT: u64 = 5;
/// The size of a snapshot chunk, in bytes.
const SNAPSHOT_CHUNK_BYTES: u64 = 256 << 10;
/// The timeout for sending a chunk, which for the last one includes saving the snapshot.
const SNAPSHOT_CHUNK_TIMEOUT_MS: u64 = 5_000;

const PROPOSE: &str = "/raft/propose";
const READ: &str = "/raft/read";
const STATUS: &str = "/raft/status";
const HEALTH: &str = "/health";

/// A node with any type of machine.
#[derive(Clone)]
pub struct Node {
    pub(crate) raft: Raft,
    log: Log,
    /// The last log entry when the node started.
    last_at_start: Option<LogId>,
    pub(crate) store: Arc<Store>,
    proposals: Arc<Semaphore>,
    peers: Arc<PeerClient>,
    options: Arc<Options>,
}

/// A node's view of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The node's name.
    pub id: String,
    /// Whether it believes itself to be the leader.
    pub leads: bool,
    /// The leader that it knows.
    pub leader: Option<String>,
    /// The current term.
    pub term: u64,
    /// The last entry applied to the machine.
    pub applied: u64,
    /// The last entry in the log.
    pub last: u64,
    /// The last entry purged from the log, because a snapshot covers it.
    pub purged: u64,
}

/// A leader's answer to a forwarded proposal.
#[derive(Debug, Serialize, Deserialize)]
enum Proposed {
    Done(Applied),
    /// The command was not added to the log.
    Refused(String),
    MaybeDone(String),
}

fn raft_error(e: impl Debug) -> StartError {
    StartError::Raft(format!("{e:?}"))
}

impl Node {
    /// Opens the snapshot, replays the entries known to be committed, and joins the cluster.
    pub(crate) fn start_on(
        log: Log,
        options: Options,
        machine: MachineType,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let store = Store::open(&options.dir, machine, options.defects).map_err(StartError::Snapshot)?;
            if log.purged() > store.saved() {
                let why = "the entries up to it were purged, but no snapshot covers them".to_owned();
                let at = log.purged().map_or(0, |id| id.index).to_string();
                return Err(LogError::Damaged { at, why }.into());
            }
            log.keep_behind(store.covered());
            let peer_options = PeerOptions::usual(options.timeout, MESSAGE_BYTES_MAX);
            let peers = Arc::new(PeerClient::new(&options.peers, peer_options).map_err(raft_error)?);
            let last_at_start = log.last();
            let config = Arc::new(config(&options).validate().map_err(raft_error)?);
            let network = Network { peers: Arc::clone(&peers) };
            let raft = Raft::new(options.own as u64, config, network, log.clone(), Arc::clone(&store))
                .await
                .map_err(raft_error)?;
            crate::elections::log(&raft, options.peers.clone());
            if !raft.is_initialized().await.map_err(raft_error)? {
                let nodes = options.peers.iter().map(|peer| BasicNode::new(peer.address));
                let members: std::collections::BTreeMap<u64, BasicNode> = (0..).zip(nodes).collect();
                match raft.initialize(members).await {
                    // An API error means that another node was faster; all have the same initial members.
                    Ok(()) | Err(RaftError::APIError(_)) => {}
                    Err(e) => return Err(raft_error(e)),
                }
            }
            let proposals = Arc::new(Semaphore::new(PROPOSALS_MAX));
            Ok(Node { raft, log, last_at_start, store, proposals, peers, options: Arc::new(options) })
        })
    }

    /// The routes for the other nodes, and two for everybody: `GET /health` (`{"id", "ready"}`, ready if a leader is
    /// known) and `GET /raft/status` ([`Status`]).
    pub fn routes(&self) -> Router {
        let own = Router::new()
            .route(
                PROPOSE,
                post(async |State(node): State<Self>, Json(envelope): Json<Envelope>| {
                    Json(node.propose_here(envelope).await)
                }),
            )
            .route(READ, post(async |State(node): State<Self>| Json(node.read_index().await)))
            .route(STATUS, get(async |State(node): State<Self>| Json(node.status())))
            .route(
                HEALTH,
                get(async |State(node): State<Self>| {
                    let Status { id, leader, .. } = node.status();
                    Json(serde_json::json!({ "id": id, "ready": leader.is_some() }))
                }),
            )
            .layer(DefaultBodyLimit::max(MESSAGE_BYTES_MAX))
            .with_state(self.clone());
        own.merge(network::routes(self.raft.clone()))
    }

    /// Replicates and applies a command, once per request id.
    pub(crate) fn propose<'a>(
        &'a self,
        request: &'a str,
        command: Value,
    ) -> BoxFuture<'a, Result<Applied, Refused>> {
        Box::pin(async move {
            if command.to_string().len() > COMMAND_BYTES_MAX {
                let why = format!("the command is longer than {COMMAND_BYTES_MAX} bytes");
                return Err(Refused::NotDone(why));
            }
            let envelope = Envelope { request: request.to_owned(), command };
            let deadline = Instant::now() + self.options.timeout;
            let mut maybe = None;
            loop {
                let late = |_| Proposed::MaybeDone("no majority confirmed the command in time".to_owned());
                let why = match timeout_at(deadline, self.attempt(&envelope)).await.unwrap_or_else(late) {
                    Proposed::Done(applied) => return Ok(applied),
                    Proposed::Refused(why) => why,
                    Proposed::MaybeDone(why) => maybe.insert(why).clone(),
                };
                if self.has_failed() || Instant::now() + RETRY >= deadline {
                    // Once proposed, a command may be in a log and can still take effect.
                    return Err(maybe.map_or(Refused::NotDone(why), Refused::MaybeDone));
                }
                tokio::time::sleep(RETRY).await;
            }
        })
    }

    /// Makes one attempt: locally if this node leads, otherwise at the presumed leader.
    async fn attempt(&self, envelope: &Envelope) -> Proposed {
        match self.leader() {
            Some(leader) if leader == self.options.own => self.propose_here(envelope.clone()).await,
            Some(leader) => self.forward(leader, envelope).await,
            None => Proposed::Refused("no leader is known".to_owned()),
        }
    }

    /// Waits until this node has applied everything that was committed at the time of the call.
    pub(crate) fn catch_up(&self) -> BoxFuture<'_, Result<(), Refused>> {
        Box::pin(async move {
            if self.options.defects.local_reads {
                return Ok(());
            }
            let deadline = Instant::now() + self.options.timeout;
            let late = || Refused::NotDone("no leader confirmed the read in time".to_owned());
            let index = loop {
                match timeout_at(deadline, self.read_index_of_leader()).await {
                    Ok(Some(index)) => break index,
                    Ok(None) if !self.has_failed() && Instant::now() + RETRY < deadline => {
                        tokio::time::sleep(RETRY).await;
                    }
                    Ok(None) | Err(_) => return Err(late()),
                }
            };
            let mut applied = self.store.follow();
            match timeout_at(deadline, applied.wait_for(|applied| *applied >= index)).await {
                Ok(Ok(_)) => Ok(()),
                _ => Err(late()),
            }
        })
    }

    /// This node's view of the cluster.
    pub fn status(&self) -> Status {
        let metrics = self.raft.metrics().borrow().clone();
        Status {
            id: self.options.peers[self.options.own].id.clone(),
            leads: self.leads(),
            leader: self.leader().and_then(|at| self.options.peers.get(at)).map(|peer| peer.id.clone()),
            term: metrics.current_term,
            applied: self.store.applied(),
            last: metrics.last_log_index.unwrap_or(0),
            purged: metrics.purged.map_or(0, |id| id.index),
        }
    }

    /// Whether this node believes itself to be the leader.
    pub fn leads(&self) -> bool {
        self.raft.metrics().borrow().state == ServerState::Leader
    }

    /// Completes with the reason when this node has failed for good.
    pub fn failed(&self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            let mut metrics = self.raft.metrics();
            loop {
                if let Err(fatal) = &metrics.borrow_and_update().running_state {
                    return fatal.to_string();
                }
                if metrics.changed().await.is_err() {
                    return "raft has stopped".to_owned();
                }
            }
        })
    }

    fn has_failed(&self) -> bool {
        self.raft.metrics().borrow().running_state.is_err()
    }

    /// Stops the node, and waits until all writes are finished and the files are closed.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Err(e) = self.raft.shutdown().await {
                tracing::warn!(%e, "raft did not stop cleanly");
            }
            self.log.close().await;
            let store = Arc::clone(&self.store);
            // Waits for a snapshot that is being saved. A panic has already been reported.
            let _ = tokio::task::spawn_blocking(move || store.saved()).await;
        })
    }

    fn leader(&self) -> Option<usize> {
        self.raft.metrics().borrow().current_leader.map(|leader| leader as usize)
    }

    /// The read index, from the leader; `None` if no leader confirms it.
    async fn read_index_of_leader(&self) -> Option<u64> {
        match self.leader()? {
            leader if leader == self.options.own => self.read_index().await,
            leader => post_json(&self.peers, leader, READ, &()).await.ok()?,
        }
    }

    /// The read index, if this node can confirm that it still leads.
    async fn read_index(&self) -> Option<u64> {
        let confirmed = tokio::time::timeout(self.options.timeout, self.raft.get_read_log_id()).await;
        let (committed, _) = confirmed.ok()?.ok()?;
        let led_before =
            self.last_at_start.filter(|last| committed.is_some_and(|id| id.leader_id == last.leader_id));
        Some(committed.max(led_before).map_or(0, |id| id.index))
    }

    /// Proposes a command if this node is the leader.
    async fn propose_here(&self, envelope: Envelope) -> Proposed {
        if !self.options.defects.no_dedupe
            && let Some(applied) = self.store.replica().answered(&envelope.request)
        {
            return Proposed::Done(applied.clone());
        }
        if !self.leads() {
            return Proposed::Refused("the leader has changed".to_owned());
        }
        if self.options.defects.ack_early {
            return self.ack_early(envelope).await;
        }
        let Ok(permit) = Arc::clone(&self.proposals).try_acquire_owned() else {
            return Proposed::Refused(format!(
                "{PROPOSALS_MAX} proposals are already waiting for a majority"
            ));
        };
        let raft = self.raft.clone();
        // Continues if the client gives up: the permit limits all commands that may still take effect.
        let decided = tokio::spawn(async move {
            let _permit = permit;
            raft.client_write(envelope).await
        });
        match decided.await {
            Ok(Ok(written)) => Proposed::Done(written.data),
            // The leader may have been deposed with the command in its log.
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => {
                Proposed::MaybeDone("the leader has changed".to_owned())
            }
            Ok(Err(e)) => Proposed::MaybeDone(e.to_string()),
            Err(e) => Proposed::MaybeDone(e.to_string()),
        }
    }

    /// A planted bug: answers as if the command had been applied, before it is replicated.
    async fn ack_early(&self, envelope: Envelope) -> Proposed {
        let at = { self.store.replica().applied.map(Position::from).unwrap_or_default() };
        let mut ahead = self.store.replica().clone();
        let applied = ahead.command(Position { index: at.index + 1, ..at }, &envelope.command);
        match self.raft.client_write_ff(envelope).await {
            Ok(_) => Proposed::Done(applied),
            Err(e) => Proposed::MaybeDone(e.to_string()),
        }
    }

    async fn forward(&self, leader: usize, envelope: &Envelope) -> Proposed {
        match post_json(&self.peers, leader, PROPOSE, envelope).await {
            Ok(passed) => passed,
            // Nothing was sent.
            Err(e @ (PeerError::Busy | PeerError::Unreachable)) => Proposed::Refused(e.to_string()),
            Err(e) => Proposed::MaybeDone(e.to_string()),
        }
    }
}

fn config(options: &Options) -> Config {
    let heartbeat = options.heartbeat.as_millis() as u64;
    Config {
        heartbeat_interval: heartbeat,
        election_timeout_min: heartbeat * 5,
        election_timeout_max: heartbeat * 10,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(options.snapshot_every),
        max_in_snapshot_log_to_keep: options.snapshot_every / KEPT_BEHIND_SNAPSHOT,
        snapshot_max_chunk_size: SNAPSHOT_CHUNK_BYTES,
        install_snapshot_timeout: SNAPSHOT_CHUNK_TIMEOUT_MS,
        max_payload_entries: ENTRIES_PER_MESSAGE,
        ..Config::default()
    }
}
