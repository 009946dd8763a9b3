//! What drives the cluster of a run. Usually that is the schedule of its plan.

use std::path::Path;
use std::sync::Arc;

use ordeal_control::{Endpoint, Server};
use ordeal_judge::{Following, SkipFinalReads, show_findings_so_far, stop_waiting_when_certain};
use ordeal_nemesis::scheduler_for;
use ordeal_planner::Resolved;
use ordeal_proxy::relay::Proxy;
use ordeal_runner::{LiveCluster, RunConfig, RunError, check_finished};
use tokio::runtime::Runtime;

use crate::error::Result;
use crate::event::{Event, Events};
use crate::run::deadline;
use crate::run::judge::masked;

/// Decides what happens between the start of a cluster and its verdict.
pub trait ClusterDriver {
    /// Gets the new run directory, before the sandbox is entered.
    fn prepare(&mut self, _dir: &Path) -> Result<()> {
        Ok(())
    }

    /// Starts, drives and stops the cluster. Returns the check that has followed its history, if one has.
    fn drive(
        &mut self,
        runtime: &Runtime,
        config: RunConfig,
        resolved: &mut Resolved,
    ) -> Result<Option<Following>>;
}

/// When the load ends early.
#[derive(Clone, Debug)]
pub struct EarlyStop {
    /// At one of these anomalies; without names, at any.
    pub anomalies: Vec<String>,
    pub skip_final_reads: SkipFinalReads,
}

/// Follows the schedule of the plan.
pub(super) struct PlanDriver<'a> {
    /// The control socket, if the plan has a load command.
    pub(super) endpoint: Option<Endpoint>,
    pub(super) stop: Option<&'a EarlyStop>,
    pub(super) events: &'a Events,
}

impl ClusterDriver for PlanDriver<'_> {
    fn drive(
        &mut self,
        runtime: &Runtime,
        mut config: RunConfig,
        resolved: &mut Resolved,
    ) -> Result<Option<Following>> {
        runtime.block_on(async {
            let mut wanted = Vec::new();
            if let Some(stop) = self.stop {
                wanted.clone_from(&stop.anomalies);
                stop_early(&mut config, stop.clone(), self.events.clone());
            } else {
                let (events, dir) = (self.events.clone(), config.dir.clone());
                tokio::spawn(show_findings_so_far(config.clone(), move |run| {
                    if let Ok(run) = masked(run) {
                        // Its scripts are only numbered and written at the end.
                        events.send(Event::ViolationsCertain(&ordeal_report::Judged {
                            dir: None,
                            ..run.judged(&dir)
                        }));
                    }
                }));
            }
            stop_waiting_when_certain(&mut config, wanted);
            tokio::spawn(deadline::obey(config.dir.path().to_owned(), Arc::clone(&config.progress)));
            follow_plan(config, self.endpoint.take(), resolved, self.stop.is_some()).await.map(Some)
        })
    }
}

/// Must be called in the runtime of the run.
fn stop_early(config: &mut RunConfig, stop: EarlyStop, events: Events) {
    let EarlyStop { anomalies, mut skip_final_reads } = stop;
    if config.workload.properties(&config.plan).judges_by_replay {
        skip_final_reads = SkipFinalReads::Never;
    }
    ordeal_judge::stop_at_violation(config, anomalies.clone(), skip_final_reads, move |found| {
        events.send(Event::ViolationSeen {
            anomaly: found.anomaly,
            ends_load: found.ends_load,
            wanted: &anomalies,
        });
    });
}

/// Executes the plan, and returns the check that has followed it. A load command gets the control socket.
async fn follow_plan(
    config: RunConfig,
    endpoint: Option<Endpoint>,
    resolved: &mut Resolved,
    stops_early: bool,
) -> Result<Following> {
    let cluster = Arc::new(LiveCluster::create(config).await?);
    let _proxy = Proxy::start(&resolved.stack.published, None)?;
    let faults = resolved.on_request.take();
    let following = Following::start(cluster.config(), stops_early);
    let _server =
        endpoint.map(|endpoint| Server::start(endpoint, Arc::clone(&cluster), faults, false)).transpose()?;
    let RunConfig { plan, dir, .. } = cluster.config();
    match ordeal_runner::run_on(&cluster, &mut *scheduler_for(&cluster.config().plan)).await {
        // The verdict names the cause and its remedy.
        Err(RunError::NoContact(_)) if ordeal_judge::has_misaddressed_messages(dir, plan) => {
            return Ok(following);
        }
        ran => _ = ran?,
    }
    check_finished(cluster.config()).await;
    Ok(following)
}
