//! Logs the elections that a node sees.

use openraft::ServerState;
use ordeal_kit::{Peer, info_throttled};

use crate::types::Raft;

/// Logs each change of this node's role or leader, until the node stops.
pub(crate) fn log(raft: &Raft, peers: Vec<Peer>) {
    let mut metrics = raft.server_metrics();
    tokio::spawn(async move {
        let mut logged: Option<(ServerState, Option<u64>, u64)> = None;
        loop {
            let (state, leader, term) = {
                let now = metrics.borrow_and_update();
                (now.state, now.current_leader, now.vote.leader_id().get_term())
            };
            let was_leader = matches!(logged, Some((ServerState::Leader, ..)));
            if logged.replace((state, leader, term)) != Some((state, leader, term)) {
                if was_leader && state != ServerState::Leader {
                    info_throttled!(term, "no longer the leader");
                }
                match (state, leader.and_then(|leader| peers.get(leader as usize))) {
                    (ServerState::Leader, _) => info_throttled!(term, "became the leader"),
                    (ServerState::Candidate, _) => info_throttled!(term, "started an election"),
                    (ServerState::Follower, Some(leader)) => info_throttled!(term, "following {}", leader.id),
                    _ => {}
                }
            }
            if metrics.changed().await.is_err() {
                return;
            }
        }
    });
}
