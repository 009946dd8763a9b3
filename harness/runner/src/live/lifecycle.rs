//! Builds the cluster, starts its nodes, and stops them.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Cluster, ClusterSpec, Fabric, LinkRule, Regions, Rng, Role, SetupStage, TimeLimit};
use tokio::task::JoinSet;

use crate::cluster::{Handle, LocalCluster};
use crate::drive::Driver;
use crate::load::{Clients, Source};
use crate::sandbox::{Network, Wiring};
use crate::{RunConfig, RunError};

/// How long each setup program may take, unless the time for nodes to become ready is longer.
const SETUP_TIMEOUT_MIN: Duration = Duration::from_secs(120);

/// What a start does when nodes are ready for their setup.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Setup {
    Run,
    /// Their data has it already.
    Skip,
    /// The start ends here.
    Stop,
}

/// Called before the setup of each role, and of the system.
pub(super) type AtSetup<'a> = &'a (dyn Fn() -> Setup + Sync);

/// Builds the network of a cluster whose nodes are all down. `None` for a target without processes.
pub(super) fn build(
    config: &RunConfig,
    clients: &Arc<Clients>,
    source: &Arc<Source>,
) -> Result<Option<Driver>, RunError> {
    let Clients { spec, journal, shared, .. } = &**clients;
    let Some(first) = spec.nodes.first() else {
        return Err(RunError::Plan("a cluster needs at least one node".to_owned()));
    };
    if config.target.launch(first, spec)?.is_none() {
        return match config.plan.faults.is_empty() {
            true => Ok(None),
            false => Err(RunError::Plan(format!(
                "target `{}` has no processes to break: run it with `--faults none`",
                config.target.name()
            ))),
        };
    }
    let network = Network::build(spec.nodes.len(), &wiring(config))?;
    if let Some(regions) = &config.plan.regions {
        let regions = Regions::parse(regions, spec.nodes.len()).map_err(RunError::Plan)?;
        for ((from, to), delay_us) in regions.delays() {
            let rule = LinkRule { delay_us, ..LinkRule::default() };
            network.set("regions", from, to, rule).map_err(RunError::Plan)?;
        }
    }
    let cluster =
        Handle::new(LocalCluster::new(config, spec.clone(), network, journal.clone(), Arc::clone(shared)));
    if let Some(steering) = &clients.steering {
        steering.tap(&cluster, clients.topology.clone());
    }
    Ok(Some(Driver::new(config, Arc::clone(clients), Arc::clone(source), cluster)))
}

/// Takes all kinds of fault through this stage.
pub(super) async fn set_up_faults(driver: &Driver, stage: SetupStage) -> Result<(), RunError> {
    for fault in driver.faults.iter() {
        let done = fault.set_up(&driver.cluster, stage).await;
        done.map_err(|error| RunError::Prepare { fault: fault.profile().name, why: error.to_string() })?;
    }
    Ok(())
}

/// Starts the nodes role by role, and sets the system up. `limit`: for the nodes of a role to become ready.
pub(super) async fn start(
    config: &RunConfig,
    driver: &Driver,
    limit: TimeLimit,
    setup: AtSetup<'_>,
) -> Result<(), RunError> {
    let handle = &driver.cluster;
    let cluster = &handle.0;
    cluster.expect_first_starts();
    let topology = config.target.topology();
    let spec = cluster.spec();
    let stuck =
        |roles: Vec<&str>| RunError::Plan(format!("the roles {} wait for one another", roles.join(", ")));
    let mut stages = topology.stages().map_err(stuck)?;
    if stages.is_empty() {
        start_nodes(cluster, limit, (0..spec.founders).collect()).await?;
    }
    let is_service = |node| handle.container(node).is_some_and(|it| it.details.service.is_some());
    if (0..spec.founders).all(is_service) {
        start_services(config, cluster, limit, std::mem::take(&mut stages).concat(), setup).await?;
    }
    for stage in stages {
        let nodes = stage.iter().flat_map(|role| &role.nodes).copied();
        start_nodes(cluster, limit, nodes.filter(|&node| node < spec.founders).collect()).await?;
        for role in stage {
            match setup() {
                Setup::Run => set_up(config, Some(role), spec).await?,
                Setup::Skip => {}
                Setup::Stop => return Ok(()),
            }
        }
    }
    match setup() {
        Setup::Run => set_up(config, None, spec).await?,
        Setup::Skip => return cluster.await_formed(limit).await,
        Setup::Stop => return Ok(()),
    }
    cluster.await_formed(limit).await?;
    set_up_faults(driver, SetupStage::AfterStart).await?;
    // A target learns from this query how long its probe takes on a healthy cluster.
    let primaries = driver.ask_for_primaries().await;
    tracing::info!(nodes = spec.nodes.len(), ?primaries, "the cluster is ready");
    Ok(())
}

/// Starts each role as soon as those are ready that it names, as Compose does: a service may need one that it does not name.
async fn start_services(
    config: &RunConfig,
    cluster: &Arc<LocalCluster>,
    limit: TimeLimit,
    mut waiting: Vec<&Role>,
    setup: AtSetup<'_>,
) -> Result<(), RunError> {
    let mut starting = JoinSet::new();
    let mut ready = Vec::new();
    loop {
        let is_due = |role: &mut &Role| role.after.iter().all(|name| ready.contains(name));
        let due: Vec<Role> = waiting.extract_if(.., is_due).cloned().collect();
        for role in due {
            let nodes: Vec<usize> =
                role.nodes.iter().copied().filter(|&node| node < cluster.spec().founders).collect();
            // One after another, because they may fill the same volume.
            cluster.start_nodes(&nodes).await.map_err(RunError::Start)?;
            let cluster = Arc::clone(cluster);
            starting.spawn(async move { cluster.await_start(nodes, limit).await.map(|()| role) });
        }
        let Some(started) = starting.join_next().await else { return Ok(()) };
        let role = started.map_err(|e| RunError::Harness(e.to_string()))??;
        match setup() {
            Setup::Run => set_up(config, Some(&role), cluster.spec()).await?,
            Setup::Skip => {}
            Setup::Stop => return Ok(()),
        }
        ready.push(role.name);
    }
}

/// Sets up a role, or else the system.
async fn set_up(config: &RunConfig, role: Option<&Role>, spec: &ClusterSpec) -> Result<(), RunError> {
    let limit = SETUP_TIMEOUT_MIN.max(config.plan.ready_timeout());
    let _wait = config.progress.waits.begin("each setup program", limit);
    let done = match role {
        Some(role) => config.target.set_up_role(role, spec, limit).await,
        None => config.target.set_up(spec, limit).await,
    };
    done.map_err(RunError::Start)
}

/// Starts these nodes, and waits until they are ready.
async fn start_nodes(
    cluster: &Arc<LocalCluster>,
    limit: TimeLimit,
    nodes: Vec<usize>,
) -> Result<(), RunError> {
    cluster.start_nodes(&nodes).await.map_err(RunError::Start)?;
    cluster.await_start(nodes, limit).await
}

/// Chooses the kernel's bridge, unless something needs the user-space switch, which is slower.
fn wiring(config: &RunConfig) -> Wiring {
    let needed = config.capture.is_some()
        || config.plan.regions.is_some()
        || config.plan.settings.steers == Some(true)
        || config.faults.iter().any(|fault| fault.profile().needs_switch);
    if !needed {
        return Wiring::Bridge;
    }
    let seed = Rng::fork(config.plan.seed, "switch").next_u64();
    Wiring::Switch { seed, capture: config.capture.clone() }
}

/// Stops all nodes and reverts the preparations for faults. Returns the errors.
pub(super) async fn stop(Driver { cluster, faults, .. }: &Driver) -> Vec<String> {
    cluster.0.stop().await;
    cluster.0.keep_logs();
    cluster.0.withdraw_names();
    let mut left = Vec::new();
    for fault in faults.iter() {
        if let Err(why) = fault.set_up(cluster, SetupStage::AfterStop).await {
            tracing::error!(fault = fault.profile().name, %why, "not dismantled");
            left.push(format!("{}: {why}", fault.profile().name));
        }
    }
    left
}
