//! `ordeal target check`: starts a system from its manifest, and tries its operations.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use ordeal_core::{ClusterSpec, Plan, Primary, Target, names};
use ordeal_runner::sandbox::{self, Entered};
use ordeal_runner::{Audit, Progress, RunDir};
use ordeal_targets::manifest::Manifest;
use tokio::sync::watch;

use crate::args::run_arguments;
use crate::exit::{Exit, UsageError, eprint, print};
use crate::progress::Watcher;
use crate::resolve::{Resolved, Scratch, find_workload, resolve, this_program};
use crate::tryout::{KEY_RANGE, KEYS, Tryout};

/// How long to wait for a primary, and the pause between two polls.
const ELECTION_MAX: Duration = Duration::from_secs(15);
const POLL_PAUSE: Duration = Duration::from_millis(200);

pub(crate) fn check(path: &Path, workload: Option<&str>, options: &[String]) -> anyhow::Result<Exit> {
    let manifest = Manifest::read(path).map_err(|e| UsageError(e.to_string()))?;
    let resolved = resolved(path, workload.unwrap_or(&manifest.workload), options)?;
    // Created outside the sandbox, so that it is deleted whatever happens inside.
    let temporary = Scratch::new().context("cannot create a directory")?;
    let dir = RunDir::create(&temporary.path().join("try"))?;
    if resolved.processes {
        match sandbox::enter()? {
            Entered::Inside => {}
            Entered::Outside(Ok(code)) => return Ok(Exit::from_code(code)),
            Entered::Outside(Err(signal)) => anyhow::bail!("the check was killed by {signal}"),
        }
    }
    let only = workload.map(|name| manifest.workload_named(name));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (_interrupt, interrupt) = watch::channel(false);
    let progress = Arc::new(Progress::default());
    let Resolved { plan, target, workload, .. } = resolved;
    let audit = Audit {
        plan,
        target: Arc::clone(&target),
        workload,
        faults: Vec::new(),
        dir,
        harness: this_program()?,
        class: ordeal_nemesis::class,
        capture: None,
        progress: Arc::clone(&progress),
        interrupt,
    };
    let watcher = Watcher::start(progress);
    let tried = runtime.block_on(ordeal_runner::rehearse(&audit, async |cluster| {
        let served = target.workloads().iter().filter(|name| only.as_ref().is_none_or(|only| only == **name));
        let mut exit = match target.primary() {
            Some(primary) => try_primary(primary, cluster.spec()).await,
            None => Exit::Valid,
        };
        for (name, nth) in served.zip(0..) {
            let plan = Plan {
                workload: (*name).to_owned(),
                promise: manifest.promised_for(&*find_workload(name)?),
                keys: target.objects_max(name).unwrap_or(KEYS).min(KEYS),
                ..audit.plan.clone()
            };
            exit = exit.max(try_workload(&plan, nth * KEY_RANGE, &*target, cluster.spec()).await?);
        }
        anyhow::Ok(exit)
    }));
    watcher.finish();
    tried?
}

/// The plan that `ordeal run` would follow, without faults.
fn resolved(path: &Path, workload: &str, options: &[String]) -> anyhow::Result<Resolved> {
    let path = path.display().to_string();
    let path = if path.contains('/') { path } else { format!("./{path}") };
    let mut words = vec![workload, "--target", &path, "--faults", "none", "--seed", "1"];
    if workload == Plan::COMMAND {
        // A system without clients is only started. Its plan needs a load, which is not run.
        words.splice(..1, ["--load", "true"]);
    }
    options.iter().for_each(|option| words.extend(["--option", option]));
    resolve(&run_arguments(words)?)
}

/// Shows which nodes the manifest's `primary` names, and how long it takes.
async fn try_primary(primary: &dyn Primary, cluster: &ClusterSpec) -> Exit {
    let begun = Instant::now();
    loop {
        let asked = Instant::now();
        let nodes = primary.primaries(cluster).await;
        let ms = asked.elapsed().as_millis();
        if !nodes.is_empty() {
            print(&format!("primary: {}  ({ms} ms)\n", names::list(&nodes)));
            return Exit::Valid;
        }
        if begun.elapsed() > ELECTION_MAX {
            print(&format!(
                "primary: none; the command `primary` must succeed for the primary node  ({ms} ms)\n"
            ));
            return Exit::Undecided;
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
}

async fn try_workload(
    plan: &Plan,
    first_key: i64,
    target: &dyn Target,
    cluster: &ClusterSpec,
) -> anyhow::Result<Exit> {
    let workload = find_workload(&plan.workload)?;
    eprint(&format!("ordeal: {} on {}, {} nodes", plan.workload, target.name(), plan.nodes));
    let connect = |node: usize| Ok(target.client(&plan.workload, &cluster.nodes[node])?);
    let settle = Duration::from_millis(target.settle_ms());
    let tried = Tryout { workload: &*workload, plan, first_key, settle, connect: &connect }.run().await?;
    print(&tried.text());
    Ok(tried.exit())
}
