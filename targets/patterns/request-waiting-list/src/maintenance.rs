//! Background tasks: answering expired requests, resuming unfinished ones, and learning decisions from other nodes.
//!
//! All of them are idempotent, so a node can stop at any time.

use std::sync::Arc;
use std::time::Duration;

use ordeal_kit::encode;
use tokio::task::JoinSet;

use crate::bugs::Bug;
use crate::cluster::{LEARNED, LearnedAnswer, LearnedQuery, NodeError};
use crate::coordinator::Coordinator;

/// The interval at which expired requests are answered.
const EXPIRE_INTERVAL: Duration = Duration::from_millis(20);
/// The interval at which unfinished requests are resumed.
const RESUME_INTERVAL: Duration = Duration::from_millis(250);
/// Requests resumed at a time.
const RESUMED_MAX: usize = 64;
/// The interval at which decisions are read from each other node.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(200);
/// Decisions per answer.
pub(crate) const FACTS_MAX: usize = 512;

/// Starts the tasks, which end when the set is dropped or shut down.
pub(crate) fn start(coordinator: &Arc<Coordinator>) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    tasks.spawn(expire(Arc::clone(coordinator)));
    tasks.spawn(resume(Arc::clone(coordinator)));
    let others = coordinator.cluster().all().into_iter().filter(|node| *node != coordinator.cluster().own);
    for node in others {
        tasks.spawn(follow(Arc::clone(coordinator), node));
    }
    tasks
}

async fn expire(coordinator: Arc<Coordinator>) {
    loop {
        coordinator.requests.expire();
        tokio::time::sleep(EXPIRE_INTERVAL).await;
    }
}

/// Resumes requests that have expired or that a restart interrupted. All get their turn, so that one that waits for a
/// node that is down does not block the others.
async fn resume(coordinator: Arc<Coordinator>) {
    let mut after = None;
    loop {
        match coordinator.cluster().store.unfinished(after.as_ref(), RESUMED_MAX) {
            Ok(requests) => {
                after = requests.last().filter(|_| requests.len() == RESUMED_MAX).cloned();
                let resumed = requests
                    .into_iter()
                    .map(|(request, trade)| Arc::clone(&coordinator).resume(request, trade));
                for why in
                    resumed.collect::<JoinSet<_>>().join_all().await.into_iter().filter_map(Result::err)
                {
                    tracing::debug!(?why, "a request is still unfinished");
                }
            }
            Err(why) => tracing::warn!(%why, "cannot read unfinished requests"),
        }
        tokio::time::sleep(RESUME_INTERVAL).await;
    }
}

/// Learns all decisions of another node, starting with the first.
async fn follow(coordinator: Arc<Coordinator>, node: usize) {
    let mut from = 0;
    loop {
        match learn_from(&coordinator, node, from).await {
            Ok(next) => from = next,
            // Failures before the first success are normal, because nodes start one after another.
            Err(_) if from > 0 && coordinator.bug == Some(Bug::FollowingStops) => return,
            Err(why) => tracing::debug!(node, %why, "cannot learn from a node"),
        }
        tokio::time::sleep(FOLLOW_INTERVAL).await;
    }
}

async fn learn_from(coordinator: &Coordinator, node: usize, mut from: u64) -> Result<u64, NodeError> {
    let is_catching_up = !coordinator.cluster().peers.answering(node);
    loop {
        let LearnedAnswer { facts, next } =
            coordinator.cluster().peers.post(node, LEARNED, encode(&LearnedQuery { from })?).await?;
        if !facts.is_empty() {
            let decisions = facts.len();
            coordinator.cluster().store.learn(facts).await?;
            if is_catching_up {
                ordeal_kit::info_throttled!(
                    decisions,
                    "caught up with {}",
                    coordinator.cluster().peers.id(node)
                );
            }
        }
        if next <= from {
            return Ok(from);
        }
        from = next;
    }
}
