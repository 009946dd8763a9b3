//! `ordeal target check`: starts a system from its manifest, tries its operations, and rehearses faults.

mod rehearsal;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_commands::rehearsal::logs;
use ordeal_commands::tryout::{KEY_RANGE, KEYS, Tried, Tryout};
use ordeal_core::{ClusterSpec, Plan, Primary, Target, Workload, names};
use ordeal_engine::run::resolve;
use ordeal_engine::{Error, Exit};
use ordeal_planner::{Resolved, RunRequest, record_options, record_roles, requests_of, workload_of};
use ordeal_runner::LiveCluster;
use ordeal_targets::Selection;
use ordeal_targets::manifest::Manifest;
use ordeal_workloads::requests::{self, Requests};

use self::rehearsal::{Rehearsed, rehearse};
use super::client::PROTOCOL_BROKEN;
use super::drafts::Document;
use super::started::{Ending, with_system};
use crate::args::TargetCheckArgs;
use crate::events::events;
use crate::exit::{print, print_wrapped};
use crate::terminal::{eprint, style};

/// How long to wait for a primary, and the pause between two polls.
const ELECTION_MAX: Duration = Duration::from_secs(15);
const POLL_PAUSE: Duration = Duration::from_millis(200);

pub(crate) fn check(args: &TargetCheckArgs) -> anyhow::Result<Exit> {
    let read = |target: &PathBuf| Selection::find(target, &[], &args.without.services)?.read(target);
    let manifest = args.target.as_ref().map(read).transpose().map_err(|e| Error::Usage(e.to_string()))?;
    let workload = args.workload.as_deref();
    let mut request = request(args, workload.or(manifest.as_ref().map(|it| &*it.workload)));
    if let Some(document) = Document::take_from(&mut request)? {
        return document.draft_and_list(&request);
    }
    let mut resolved = resolve::resolve(&request, &events())?;
    let is_of_requests = resolved.plan.workload == requests::NAME;
    let requests =
        is_of_requests.then(|| requests_of(&resolved.plan, manifest.as_ref()).map(Arc::new)).transpose()?;
    if let Some(requests) = &requests {
        resolved.workload = Arc::<Requests>::clone(requests);
    }
    resolved.workload.try_programs(&resolved.plan).map_err(Error::Usage)?;
    with_system(&resolved, async |cluster| {
        let (exit, rehearsed) = match (&requests, &manifest) {
            (Some(requests), _) => try_requests(args, cluster, &resolved, requests).await,
            (None, Some(manifest)) => {
                let only = workload.map(|name| manifest.workload_named(name));
                try_and_rehearse(args, cluster, &resolved, manifest, only.as_deref()).await?
            }
            (None, None) => (Exit::Harness, Rehearsed::Skipped),
        };
        let conclusion = match (&manifest, exit) {
            (Some(_), _) => format!("{}\n", conclusion(exit, rehearsed)),
            (None, Exit::Valid) => {
                "The service answers. `ordeal run` with the same flags races these requests.\n".to_owned()
            }
            (None, _) => String::new(),
        };
        let needs_logs =
            !matches!((exit, rehearsed), (Exit::Valid, Rehearsed::Skipped | Rehearsed::Recovered));
        Ok(Ending { exit, needs_logs, conclusion })
    })
}

async fn try_and_rehearse(
    args: &TargetCheckArgs,
    cluster: &LiveCluster,
    resolved: &Resolved,
    manifest: &Manifest,
    only: Option<&str>,
) -> anyhow::Result<(Exit, Rehearsed)> {
    let (exit, has_warned) = try_all(cluster, manifest, only).await?;
    if exit != Exit::Valid {
        let lines = (0..cluster.spec().founders).map(|node| logs::quoted(cluster, node)).collect::<String>();
        if !lines.is_empty() {
            print_wrapped(&format!("from the logs:\n{lines}"));
        }
        return Ok((exit, Rehearsed::Skipped));
    }
    let with_warning = |rehearsed| if has_warned { Rehearsed::Warned } else { rehearsed };
    if args.no_rehearsal {
        return Ok((exit, with_warning(Rehearsed::Skipped)));
    }
    let name = &cluster.config().plan.workload;
    let plan = if name == Plan::COMMAND {
        cluster.config().plan.clone()
    } else {
        plan_to_try(cluster, manifest, name)?
    };
    let workload = workload_of(&plan, Some(manifest))?;
    Ok((exit, with_warning(rehearse(cluster, resolved, &*workload, &plan).await)))
}

/// Sends each request of a file alone, as a run does before its load, and shows what it has changed.
async fn try_requests(
    args: &TargetCheckArgs,
    cluster: &LiveCluster,
    resolved: &Resolved,
    requests: &Requests,
) -> (Exit, Rehearsed) {
    if let Err(error) = cluster.open().await {
        print(&ordeal_report::plain(&format!("{error}\n")));
        return (Exit::Undecided, Rehearsed::Skipped);
    }
    print(&ordeal_report::plain(&format!("{}\n\n", requests.tour().join("\n"))));
    if args.no_rehearsal || args.url.is_some() {
        return (Exit::Valid, Rehearsed::Skipped);
    }
    (
        Exit::Valid,
        rehearse(cluster, resolved, requests, &cluster.topology().workload_plan(&resolved.plan)).await,
    )
}

fn conclusion(exit: Exit, rehearsed: Rehearsed) -> &'static str {
    match (exit, rehearsed) {
        (Exit::Valid, Rehearsed::Skipped) => {
            "The system starts and answers. No restart or other fault was tried: `ordeal run` does that."
        }
        (Exit::Valid, Rehearsed::Recovered) => {
            "The system starts and answers, and the rehearsal has no warning."
        }
        (Exit::Valid, Rehearsed::Warned) => {
            "The system starts and answers. Settle the warnings above first: until then, `ordeal run` may misjudge it."
        }
        (Exit::Usage, _) => "The system starts, but not all answers could be read.",
        (Exit::Violation, _) => {
            "The answers contradict each other without any fault. Either the service has a bug, or the manifest or its \
             client describes it wrongly. `ordeal run` with `--faults none` shows the requests."
        }
        _ => "The system starts, but not everything succeeded. `ordeal up` starts it with a shell.",
    }
}

/// What `ordeal run` would be asked, without faults.
fn request(args: &TargetCheckArgs, workload: Option<&str>) -> RunRequest {
    let mut request = RunRequest::default();
    let path = args.target.as_ref().map(|path| path.display().to_string());
    request.target = path.map(|path| if path.contains('/') { path } else { format!("./{path}") });
    request.requests = args.requests.clone();
    (request.faults, request.seed) = (Some("none".to_owned()), Some(1));
    (request.options, request.binary) = (args.options.clone(), args.binary.clone());
    request.without = args.without.services.clone();
    request.use_running_service(args.url.as_deref());
    match workload.filter(|_| args.requests.is_empty()) {
        // A system without clients is only started. Its plan needs a load, which is not run.
        Some(Plan::COMMAND) => request.load = Some("true".to_owned()),
        workload => {
            request.workload = workload.map(str::to_owned);
            request.is_session = true;
            request.prepare = Some("none".to_owned());
        }
    }
    request
}

/// Tries `primary`, and each workload or `only` this one. Also returns whether there was a warning.
async fn try_all(
    cluster: &LiveCluster,
    manifest: &Manifest,
    only: Option<&str>,
) -> anyhow::Result<(Exit, bool)> {
    let (target, topology) = (&*cluster.config().target, cluster.topology());
    if let Some(roles) = topology.in_words() {
        print_wrapped(&format!("roles: {roles}\n"));
    }
    let mut exit = match target.primary() {
        Some(primary) => try_primary(primary, cluster.spec()).await,
        None => Exit::Valid,
    };
    let mut has_warned = false;
    let is_tried = |name: &&&str| only.map_or(**name != requests::NAME, |only| only == **name);
    let served = target.workloads().iter().filter(is_tried);
    for (name, nth) in served.zip(0..) {
        let plan = plan_to_try(cluster, manifest, name)?;
        let workload = workload_of(&plan, Some(manifest))?;
        let tried = try_workload(&*workload, &plan, nth * KEY_RANGE, target, cluster.spec()).await?;
        exit = exit.max(tried.exit());
        has_warned |= tried.has_warning();
    }
    Ok((exit, has_warned))
}

/// The plan with few keys for one of the system's workloads, as that sees it.
fn plan_to_try(cluster: &LiveCluster, manifest: &Manifest, name: &str) -> anyhow::Result<Plan> {
    let unconfigured = workload_of(&Plan::nothing(name, ""), Some(manifest))?;
    let mut plan = Plan {
        workload: name.to_owned(),
        promise: BTreeMap::new(),
        keys: cluster.config().target.objects_max(name).unwrap_or(KEYS).min(KEYS),
        ..cluster.config().plan.clone()
    };
    for (name, text) in manifest.promised_for(&*unconfigured) {
        plan.set_promise(&name, &text)?;
    }
    record_options(&mut plan, &*unconfigured, manifest);
    record_roles(&mut plan, cluster.topology());
    Ok(cluster.topology().workload_plan(&plan))
}

/// Shows which nodes the manifest's `primary` names, and how long it takes.
async fn try_primary(primary: &dyn Primary, cluster: &ClusterSpec) -> Exit {
    let begun = Instant::now();
    loop {
        let asked = Instant::now();
        let nodes = primary.primaries(cluster, &[]).await;
        let ms = asked.elapsed().as_millis();
        if !nodes.is_empty() {
            print_wrapped(&format!("primary: {}  ({ms} ms)\n", names::list(&nodes)));
            return Exit::Valid;
        }
        if begun.elapsed() > ELECTION_MAX {
            print_wrapped(&format!(
                "primary: none; the command `primary` must succeed for the primary node  ({ms} ms)\n"
            ));
            return Exit::Undecided;
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
}

async fn try_workload(
    workload: &dyn Workload,
    plan: &Plan,
    first_key: i64,
    target: &dyn Target,
    cluster: &ClusterSpec,
) -> anyhow::Result<Tried> {
    let nodes = ordeal_report::count(cluster.founders as u64, "node");
    eprint(&format!("ordeal: {} on {}, {nodes}", plan.workload, target.name()));
    let serving = target.topology().serving(cluster.founders);
    let connect = |place: usize| Ok(target.client_for(workload, &cluster.nodes[serving[place]])?);
    let settle = Duration::from_millis(target.settle_ms());
    let tried = Tryout { workload, plan, first_key, settle, connect: &connect }.run().await?;
    print(&tried.text(style()));
    if let Some(advice) = tried.contract_advice(plan) {
        print_wrapped(&advice);
    }
    if tried.breaks_protocol() {
        print_wrapped(&format!("{PROTOCOL_BROKEN}\n"));
    }
    Ok(tried)
}
