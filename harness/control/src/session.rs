//! A session: a live cluster that its owner drives instead of a plan. It leaves an ordinary run directory.

use ordeal_core::{BoxFuture, CheckTime, RunEvent};
use ordeal_runner::{LiveCluster, RunConfig, RunError, checks};
use tokio::sync::watch;

use crate::{Owner, Server};

/// How a session ended.
#[derive(Debug)]
pub struct SessionEnd {
    /// The exit code of its command or shell, if that exited by itself, or why it could not be started.
    pub owner: std::io::Result<Option<i32>>,
    /// Whether the cluster started, and reached its end.
    pub cluster: Result<(), RunError>,
}

/// Starts the cluster of a session.
///
/// # Errors
/// As [`LiveCluster::start`].
pub async fn start(cluster: &LiveCluster) -> Result<(), RunError> {
    let started = cluster.start().await;
    started.and(cluster.begin_faults().await)
}

/// Lets the owner drive a cluster until it ends, stops the cluster, and saves a plan that repeats the faults. `started`:
/// the result of the cluster's start. After a failed one, the owner can examine what runs.
pub fn drive<'a>(
    server: &'a Server,
    owner: &'a Owner,
    started: Result<(), RunError>,
) -> BoxFuture<'a, SessionEnd> {
    Box::pin(async move {
        let cluster = &*server.context.cluster;
        let (over, is_over) = watch::channel(false);
        let end = async {
            let mut interrupt = cluster.config().interrupt.clone();
            tokio::select! {
                Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => {}
                () = server.stop_requested() => {}
                _ = cluster.failed() => {}
            }
        };
        let run_owner = async {
            let ended = owner.run(&server.context, end).await;
            over.send_replace(true);
            ended
        };
        let (ended, ()) = tokio::join!(run_owner, cluster.run_checks(CheckTime::Load, &is_over));
        let event = RunEvent::SessionEnded {
            command: owner.command(),
            exit_code: ended.as_ref().ok().copied().flatten(),
        };
        let finished = finish(cluster, &event, started).await;
        let stopped = cluster.stop(finished).await.map(drop);
        let RunConfig { plan, dir, interrupt, .. } = cluster.config();
        if stopped.is_ok() {
            checks::run_finished(plan, dir, interrupt).await;
        }
        SessionEnd { owner: ended, cluster: stopped.and(save_plan(cluster)) }
    })
}

async fn finish(
    cluster: &LiveCluster,
    ended: &RunEvent,
    started: Result<(), RunError>,
) -> Result<(), RunError> {
    cluster.journal().record(ended.at(cluster.journal().now())).await?;
    if started.is_err() {
        // A system that never worked has no end state. A healing that fails is in the history.
        let _ = cluster.heal(None).await;
        return started;
    }
    cluster.finish().await
}

fn save_plan(cluster: &LiveCluster) -> Result<(), RunError> {
    let (config, failed) =
        (cluster.config(), |why: String| RunError::Harness(format!("cannot save the plan: {why}")));
    let plan = ordeal_planner::plan_of_session(&config.plan, cluster.requested_steps())
        .map_err(|e| failed(e.to_string()))?;
    ordeal_os::beneath::replace(config.dir.path(), &config.dir.plan(), plan.to_json().as_bytes())
        .map_err(|e| failed(e.to_string()))
}
