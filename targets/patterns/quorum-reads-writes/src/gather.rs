//! One round of requests to all replicas, which ends as soon as enough have answered.

use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::protocol::{Round, RoundState};
use crate::replicas::{ReplicaError, Replicas};

/// Not enough replicas answered.
#[derive(Debug, thiserror::Error)]
#[error("{answered} of {need} required replicas answered{}", if *.late { " in time" } else { "; too many others cannot be reached" })]
pub(crate) struct NoQuorum {
    answered: usize,
    need: usize,
    late: bool,
}

/// A replica, and its answer or the reason for its absence.
pub(crate) type Answer<T> = (usize, Result<T, ReplicaError>);

/// The answers of a quorum, and the channel for later ones.
pub(crate) struct Gathered<T> {
    pub(crate) answers: Vec<(usize, T)>,
    pub(crate) late: mpsc::Receiver<Answer<T>>,
}

impl Replicas {
    /// Sends a request to every replica except those with `ready` answers, until `need` have answered.
    pub(crate) async fn gather<T, F>(
        self: &Arc<Self>,
        ready: Vec<(usize, T)>,
        need: usize,
        deadline: Instant,
        send: impl Fn(Arc<Replicas>, usize) -> F,
    ) -> Result<Gathered<T>, NoQuorum>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, ReplicaError>> + Send + 'static,
    {
        let nodes = self.nodes;
        let mut round = Round::new(nodes, need);
        for (node, answer) in ready {
            round.answer(node, answer);
        }
        let (sender, mut late) = mpsc::channel(nodes);
        for node in (0..nodes).filter(|node| round.is_open(*node)) {
            let (sender, request) = (sender.clone(), send(Arc::clone(self), node));
            tokio::spawn(async move {
                let answer = request.await;
                // The receiver is gone if a quorum has answered and nothing needs repair.
                let _ = sender.send((node, answer)).await;
            });
        }
        drop(sender);
        let mut step = round.step();
        let mut in_time = true;
        while step == RoundState::Wait && in_time {
            step = match timeout_at(deadline, late.recv()).await {
                Ok(Some((node, Ok(answer)))) => round.answer(node, answer),
                Ok(Some((node, Err(why)))) => {
                    tracing::debug!(node, %why, "a replica did not answer");
                    round.fail(node)
                }
                Ok(None) => RoundState::Failed,
                Err(_) => {
                    in_time = false;
                    RoundState::Wait
                }
            };
        }
        let answers = round.into_answers();
        if step == RoundState::Enough {
            return Ok(Gathered { answers, late });
        }
        Err(NoQuorum { answered: answers.len(), need, late: !in_time })
    }
}
