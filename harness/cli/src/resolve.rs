//! Turns arguments into a plan, and a plan into the target, workload and faults that carry it out.

mod faults;
mod moved;
mod scratch;
mod settings;
mod systems;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Context;
use ordeal_checkers::words::cut;
use ordeal_core::{Check, CheckTime, Fault, Launch, Plan, Target, TargetError, Workload, names};
use ordeal_nemesis::Clause;
use ordeal_targets::manifest::Manifest;
pub(crate) use ordeal_targets::program_or_name;

use self::faults::{asked_faults, choose_faults, joining};
pub(crate) use self::scratch::Scratch;
pub(crate) use self::systems::version_option;
use self::systems::{System, build_target, find_target};
use crate::args::{CLIENTS_MAX, KEYS_MAX, NODES_MAX, RATE_MAX, RATE_MIN, RunArgs, TIME_MS_MAX};
use crate::exit::{UsageError, usage};
use crate::file::announce_pipe;

/// Default number of clients per node: enough for concurrent operations on one key. Every second client only reads.
const CLIENTS_PER_NODE: usize = 4;
/// The default timeout of an operation.
pub(crate) const OP_TIMEOUT_MS: u64 = 2_000;
/// The largest plan: enough for the faults of a week.
const PLAN_BYTES_MAX: u64 = 256 << 20;
/// The most characters of an error about a plan, which may quote it.
const ERROR_CHARS_MAX: usize = 700;

/// A plan and what carries it out.
pub(crate) struct Resolved {
    pub(crate) plan: Plan,
    pub(crate) target: Arc<dyn Target>,
    pub(crate) workload: Arc<dyn Workload>,
    pub(crate) faults: Vec<Arc<dyn Fault>>,
    /// Whether the target has processes, and so needs a sandbox.
    pub(crate) processes: bool,
    /// The files of a system that ships with Ordeal; deleted on drop.
    _files: Option<Scratch>,
}

/// Resolves the command line, or the plan file that it names.
pub(crate) fn resolve(args: &RunArgs) -> anyhow::Result<Resolved> {
    let (mut plan, system, asked) = match &args.plan {
        Some(file) => reread(file, args)?,
        None => draft(args).map(|(plan, system, asked)| (plan, system, Some(asked)))?,
    };
    if plan.all_nodes() > usize::from(NODES_MAX) {
        return usage(format!("--nodes and --join: at most {NODES_MAX} nodes in all"));
    }
    plan.concurrency =
        args.concurrency.map_or(plan.concurrency, |clients| clients.for_nodes(plan.all_nodes()));
    if plan.concurrency > usize::from(CLIENTS_MAX) {
        return usage(format!("--concurrency: at most {CLIENTS_MAX} clients in all"));
    }
    if (args.latency.is_some() || args.topology.is_some())
        && !system.manifest().is_some_and(Manifest::speaks_maelstrom)
    {
        return usage(
            "--latency and --topology are for Maelstrom's nodes; for the latency of others, use --regions",
        );
    }
    let workload = find_workload(&plan.workload)?;
    check_promise(&*workload, &plan.promise)?;
    let (target, files) = build_target(system, &plan)?;
    let is_command = plan.workload == Plan::COMMAND;
    if is_command && plan.load_command().is_none() {
        return usage(format!(
            "`{}` has no clients for Ordeal: give a command for the load with --load",
            plan.target
        ));
    }
    if !is_command && !target.workloads().contains(&plan.workload.as_str()) {
        let serves = target.workloads().join(", ");
        return usage(format!(
            "target `{}` does not serve workload `{}`; it serves: {serves}",
            plan.target, plan.workload
        ));
    }
    if let Some(most) = target.objects_max(&plan.workload) {
        plan.keys = plan.keys.min(most);
    }
    let launch = first_launch(&*target, plan.nodes, plan.joining).map_err(|e| UsageError(e.to_string()))?;
    let processes = launch.is_some();
    let mut resolved = Resolved { plan, target, workload, faults: Vec::new(), processes, _files: files };
    choose_faults(&mut resolved, args, asked)?;
    Ok(resolved)
}

/// The command that would start the target's first node; `None` if the target has no processes.
pub(crate) fn first_launch(
    target: &dyn Target,
    nodes: usize,
    joining: usize,
) -> Result<Option<Launch>, TargetError> {
    let spec = ordeal_runner::cluster_spec(nodes, joining, &ordeal_runner::RunDir::open(Path::new(".")));
    match spec.nodes.first() {
        Some(node) => target.launch(node, &spec),
        None => Err(TargetError::Unsupported("a plan needs at least one node".to_owned())),
    }
}

/// The plan that the arguments describe, still without faults, its system, and the faults requested.
fn draft(args: &RunArgs) -> anyhow::Result<(Plan, System, Vec<Clause>)> {
    let system = args.target.as_deref().map(find_target).transpose()?;
    let workload = match (&args.workload, &system) {
        _ if args.load.is_some() => Plan::COMMAND.to_owned(),
        (Some(workload), Some(System::Described(_, manifest, _))) => manifest.workload_named(workload),
        (Some(workload), _) => workload.clone(),
        (None, Some(System::Known(entry))) => entry.workload_for(args.bug.as_deref()).to_owned(),
        (None, Some(System::Described(_, manifest, _))) => manifest.workload.clone(),
        (None, None) => return usage("name a workload or a target".to_owned()),
    };
    let asks = find_workload(&workload)?;
    let system = match (system, ordeal_targets::default_target(&workload)) {
        (Some(system), _) => system,
        (None, Some(entry)) => System::Known(entry),
        (None, None) if args.load.is_some() => {
            return usage("--load needs a --target".to_owned());
        }
        (None, None) => {
            return usage(format!(
                "workload `{workload}` has no reference target; name one with --target: your system's manifest (`ordeal new \
                 target` creates one), or `memory` to try the harness{}",
                ordeal_targets::BUILD_HINT
            ));
        }
    };
    let version_option = system.version_option();
    let target = system.name();
    let usual_nodes = match &system {
        System::Known(entry) => entry.default_nodes,
        System::Described(_, manifest, _) => manifest.nodes,
    };
    let promise = system.manifest().map(|manifest| manifest.promised_for(&*asks)).unwrap_or_default();
    let checks = system.manifest().map(Manifest::checks).transpose();
    let mut checks = checks.map_err(|e| UsageError(e.to_string()))?.unwrap_or_default();
    checks.splice(0..0, args.load.as_deref().map(own_load).transpose()?);
    let mut plan = Plan {
        nodes: usual_nodes,
        promise,
        rate: Some(200.0),
        keys: 20,
        // A command has no warm-up.
        warmup_ms: if args.load.is_some() { 0 } else { 2_000 },
        duration_ms: 20_000,
        op_timeout_ms: OP_TIMEOUT_MS,
        ready_timeout_ms: 60_000,
        seed: draw_seed(),
        checks,
        ..Plan::nothing(&workload, target)
    };
    settings::apply(&mut plan, args)?;
    let mut asked = asked_faults(args, &*asks, system.manifest(), plan.duration_ms)?;
    plan.joining = joining(args, &asked, system.joining(), plan.duration_ms)?;
    plan.concurrency = plan.all_nodes() * CLIENTS_PER_NODE;
    if let Some(upgrade) = &args.upgrade {
        let Some(name) = version_option else {
            return usage(format!("--upgrade: target `{target}` has only one version"));
        };
        if plan.options.contains_key(name) {
            return usage(format!(
                "--upgrade sets the version in which nodes start: leave out the option `{name}`"
            ));
        }
        if upgrade.from == upgrade.to {
            return usage("--upgrade: the old and the new version are the same");
        }
        let [from, to] = [&upgrade.from, &upgrade.to].map(|version| program_or_name(version));
        plan.options.insert(name.to_owned(), from?);
        let (to, back) = (to?, if args.roll_back { ", roll-back" } else { "" });
        let whole = ordeal_nemesis::parse(&format!("{}(to={to}{back})", ordeal_nemesis::UPGRADE));
        asked.extend(whole.map_err(|why| UsageError(format!("--upgrade: {why}")))?);
    }
    Ok((plan, system, asked))
}

/// The plan of a file with the arguments applied, its system, and the faults requested instead of its own.
fn reread(file: &Path, args: &RunArgs) -> anyhow::Result<(Plan, System, Option<Vec<Clause>>)> {
    let mut plan = read_plan(file)?;
    let system = moved::system_of(&mut plan, args.target.as_deref())?;
    if let Some(script) = &args.load {
        if plan.workload != Plan::COMMAND {
            return usage(format!("--load: the plan runs the workload `{}`, not a command", plan.workload));
        }
        plan.checks.retain(|check| check.name != Plan::LOAD);
        plan.checks.insert(0, own_load(script)?);
    }
    settings::apply(&mut plan, args)?;
    moved::warn_of_missing_paths(&plan);
    if args.faults.is_none() {
        plan.joining = args.join.map_or(plan.joining, usize::from);
        return Ok((plan, system, None));
    }
    let workload = find_workload(&plan.workload)?;
    let asked = asked_faults(args, &*workload, system.manifest(), plan.duration_ms)?;
    plan.joining = joining(args, &asked, system.joining(), plan.duration_ms)?;
    Ok((plan, system, Some(asked)))
}

/// Checks that the workload has these promises, and knows their values.
pub(crate) fn check_promise(
    workload: &dyn Workload,
    promise: &BTreeMap<String, String>,
) -> anyhow::Result<()> {
    for (name, value) in promise {
        let mut known = workload.promises().iter().chain([&ordeal_judge::AVAILABILITY]);
        let Some(known) = known.find(|promise| promise.name == name) else {
            let all: Vec<&str> = workload.promises().iter().map(|promise| promise.name).collect();
            let all = if all.is_empty() { "none".to_owned() } else { all.join(", ") };
            return usage(format!("workload `{}` has no promise `{name}`; it has: {all}", workload.name()));
        };
        (known.check)(value).map_err(|why| UsageError(format!("the promise `{name}`: {why}")))?;
    }
    Ok(())
}

/// The command of `--load`. It runs in the current folder, and its output is kept.
fn own_load(script: &str) -> anyhow::Result<Check> {
    if script.trim().is_empty() {
        return usage("--load: the command is empty");
    }
    let folder = std::env::current_dir()?.display().to_string();
    // At the end of the load the shell ignores SIGTERM and waits for the command.
    let run = "cd \"$1\" && exec >&2 && trap : TERM && eval \"$2\"";
    let command = ["/bin/sh", "-c", run, Plan::LOAD, &folder, script].map(str::to_owned).to_vec();
    Ok(Check { name: Plan::LOAD.to_owned(), command, when: CheckTime::Load })
}

/// Reads a plan, and refuses values out of range.
pub(crate) fn read_plan(file: &Path) -> anyhow::Result<Plan> {
    announce_pipe(file);
    let wrong = |why: String| UsageError(format!("{}: {}", file.display(), cut(&why, ERROR_CHARS_MAX)));
    let mut text = String::new();
    let read = File::open(file).and_then(|file| file.take(PLAN_BYTES_MAX).read_to_string(&mut text));
    if read.map_err(|e| wrong(e.to_string()))? as u64 == PLAN_BYTES_MAX {
        return Err(wrong(format!("a plan must be smaller than {} MiB", PLAN_BYTES_MAX >> 20)).into());
    }
    let plan = Plan::from_json(text.trim_start_matches('\u{feff}')).map_err(wrong)?;
    if plan.nodes == 0
        || plan.nodes.saturating_add(plan.joining) > usize::from(NODES_MAX)
        || plan.concurrency == 0
        || !(1..=KEYS_MAX).contains(&plan.keys)
    {
        return usage(format!(
            "{}: a plan needs 1 to {NODES_MAX} nodes, 1 to {KEYS_MAX} keys, and at least one client",
            file.display()
        ));
    }
    if plan.rate.is_some_and(|rate| !(RATE_MIN..=RATE_MAX).contains(&rate)) {
        return usage(format!("{}: rate must be from 0.001 to 10000000, or null", file.display()));
    }
    let times = [plan.warmup_ms, plan.duration_ms, plan.op_timeout_ms, plan.ready_timeout_ms];
    let steps = plan.faults.iter().flat_map(|step| [step.at_ms, step.for_ms]);
    let load_ms = plan.duration_ms;
    if let Some(late) = plan.faults.iter().find(|step| step.at_ms.saturating_add(step.for_ms) > load_ms) {
        return usage(format!(
            "{}: {} at {} ms for {} ms lasts longer than the load, which ends at {load_ms} ms",
            file.display(),
            late.fault,
            late.at_ms,
            late.for_ms
        ));
    }
    let clients = usize::from(CLIENTS_MAX);
    if plan.concurrency > clients || times.into_iter().chain(steps).any(|ms| ms > TIME_MS_MAX) {
        return usage(format!("{}: at most 10000 clients, and no duration above a week", file.display()));
    }
    Ok(plan)
}

/// The workload of this name.
pub(crate) fn find_workload(name: &str) -> anyhow::Result<Arc<dyn Workload>> {
    match ordeal_workloads::find(name) {
        Some(entry) => Ok(Arc::from((entry.build)())),
        None if name == Plan::COMMAND => Ok(Arc::new(ordeal_workloads::command::Command)),
        None => {
            let known: Vec<_> = ordeal_workloads::WORKLOADS.iter().map(|w| w.name).collect();
            let meant = names::meant(name, known.iter().copied());
            usage(format!("there is no workload `{name}`{meant}; there are: {}", known.join(", ")))
        }
    }
}

/// The path of this binary, which also runs reference nodes and is every node's init.
pub(crate) fn this_program() -> anyhow::Result<PathBuf> {
    // Not its path: nodes restarted during a run must be this build even if the file on disk was replaced meanwhile.
    let program = PathBuf::from(ordeal_runner::sandbox::THIS_PROGRAM);
    std::fs::metadata(&program).context("cannot find this program in /proc; is it mounted?")?;
    Ok(program)
}

pub(crate) fn draw_seed() -> u64 {
    // Weak entropy is enough, because the seed is printed and stored. Below 2^32 it is short enough to type.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let mut rng = ordeal_core::Rng::new(now.as_nanos() as u64 ^ (u64::from(std::process::id()) << 40));
    rng.next_u64() >> 32
}
