//! Turns a request into a plan, with everything that carries it out.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use ordeal_core::internal::suite::{WORKLOAD as SUITE, is_suite};
use ordeal_core::internal::{Damage, Settings};
use ordeal_core::{Plan, Words};
use ordeal_nemesis::{Clause, When};
use ordeal_os::secrets;
use ordeal_targets::internal::disk_of;
use ordeal_targets::manifest::{IMAGE, Manifest};
use ordeal_targets::stored_version;

use crate::checks::{idle_load, load_command};
use crate::error::{PlanError, invalid};
use crate::faults::{asked_faults, choose_faults, fault_context, joining, survives_its_damage};
use crate::plan_file::check_ranges;
use crate::stack::Stack;
use crate::systems::{System, build_target, find_target, refuse_compose_flags};
use crate::workloads::workload_name;
use crate::{
    CLIENTS_MAX, Concurrency, FaultParser, NODES_MAX, Resolved, RunRequest, burst, check_promise, disk,
    first_launch, images, moved, named_faults, read_plan, settings, suite, use_cases, workload_of,
};

/// The default number of clients: enough for concurrent operations on one key. Every second client only reads.
const CLIENTS: Concurrency = Concurrency::PerNode(4);
/// The default timeout of an operation.
pub const OP_TIMEOUT_MS: u64 = 2_000;

/// Resolves the settings, or the plan file that they name.
///
/// # Errors
/// Why such a run is impossible.
pub fn resolve(request: &RunRequest) -> Result<Resolved, PlanError> {
    let mut notes = Vec::new();
    let (mut plan, system, asked) = match &request.plan {
        Some(file) => reread(file, request, &mut notes)?,
        None => draft(request).map(|(plan, system, asked)| (plan, system, Some(asked)))?,
    };
    let mut settings = Settings::parse(&plan.promise)?;
    notes.extend(system.manifest().into_iter().flat_map(Manifest::notes).cloned());
    notes.extend(images::record_compose(&mut settings, system.manifest().and_then(Manifest::imported)));
    if let Some(image) = plan.options.get_mut(IMAGE).filter(|_| system.version_option() == Some(IMAGE)) {
        *image = stored_version(IMAGE, image).map_err(PlanError::io("the current directory"))?;
    }
    if let Some(manifest) = system.manifest().filter(|_| request.nodes.is_none()) {
        plan.nodes = manifest.fixed_nodes(&plan.options)?.unwrap_or(plan.nodes);
    }
    if plan.all_nodes() > usize::from(NODES_MAX) {
        return invalid(format!("--nodes and --join: at most {NODES_MAX} nodes in all"));
    }
    let has_clients = request.plan.is_some() || system.defaults().concurrency.is_some();
    if (request.latency.is_some() || request.topology.is_some())
        && !system.manifest().is_some_and(Manifest::speaks_maelstrom)
    {
        return invalid(
            "--latency and --topology are for Maelstrom's nodes; for the latency of others, use --regions",
        );
    }
    let workload = workload_of(&plan, system.manifest())?;
    check_promise(&*workload, &plan.promise)?;
    let manifest = system.manifest().cloned();
    let named_disk = settings.disk.or(manifest.as_ref().and_then(disk_of));
    let has_named_keys = request.keys.is_some() || manifest.is_some() && system.defaults().keys.is_some();
    let has_optional_faults = request.faults.is_none() && system.defaults().faults.is_none();
    let has_default_burst = burst::is_default(request, &system);
    let (target, files) = build_target(system, &plan)?;
    use_cases::record_roles(&mut plan, &target.topology());
    if request.plan.is_none() {
        use_cases::record_demand(&mut plan, &*workload, &*target);
    }
    let stack = manifest.map(|it| Stack::of(&it, &target.topology(), plan.all_nodes())).unwrap_or_default();
    if let Some(clients) = request.concurrency.or((!has_clients).then_some(CLIENTS)) {
        plan.concurrency = clients.for_nodes(target.topology().serving(plan.all_nodes()).len());
    }
    if plan.concurrency > usize::from(CLIENTS_MAX) {
        return invalid(format!("--concurrency: at most {CLIENTS_MAX} clients in all"));
    }
    check_ranges(&plan).map_err(|why| PlanError::Invalid(format!("{}: {why}", plan.target)))?;
    let is_command = plan.workload == Plan::COMMAND || is_suite(&plan);
    if is_command && plan.load_command().is_none() {
        return invalid(format!(
            "`{}` has no clients for Ordeal: give a command for the load with --load",
            plan.target
        ));
    }
    if !is_command && !target.workloads().contains(&plan.workload.as_str()) {
        let serves = target.workloads().join(", ");
        return invalid(format!(
            "target `{}` does not serve workload `{}`; it serves: {serves}",
            plan.target, plan.workload
        ));
    }
    if let Some(most) = target.objects_max(&plan.workload) {
        plan.keys = plan.keys.min(most);
    }
    if request.prepare.is_some() && !request.is_session && !is_command {
        return invalid("--prepare is for the faults that a command injects itself: it needs --load");
    }
    let processes = first_launch(&*target, plan.nodes, plan.joining)?.is_some();
    let mut resolved = Resolved {
        plan,
        target,
        workload,
        faults: Vec::new(),
        on_request: None,
        processes,
        notes,
        stack,
        has_named_keys,
        named_disk,
        _files: files,
    };
    let context = fault_context(&resolved, &settings, request)?;
    let is_new = asked.is_some();
    if is_new && !is_command {
        settings.failover_ms = settings.failover_ms.or(resolved.target.failover_ms().filter(|ms| *ms > 0));
    }
    if is_suite(&resolved.plan) {
        suite::choose_faults(&mut resolved, &settings, request, &context)?;
    } else {
        choose_faults(&mut resolved, &mut settings, request, asked.clone(), has_optional_faults, &context)?;
    }
    asked.as_ref().inspect(|clauses| named_faults::record(&resolved.plan, &mut settings, clauses, request));
    burst::choose(&resolved.plan, &mut settings, has_default_burst);
    if is_new && survives_its_damage(&resolved) {
        settings.damage.get_or_insert(Damage::Handled);
    }
    if processes && (request.is_session || is_command) {
        let Resolved { plan, target, workload, faults, .. } = &mut resolved;
        resolved.on_request =
            Some(FaultParser::prepare(plan, target, workload, &settings, faults, request, &context)?);
    }
    disk::choose(&mut resolved, &mut settings, request, is_new, &context);
    resolved.notes.extend(images::record(&mut settings, &*resolved.target));
    settings::record_unclaimed(&resolved, &mut settings, asked.as_deref());
    settings.store(&mut resolved.plan);
    with_secrets(&mut resolved.plan).for_each(|text| *text = secrets::conceal(text));
    Ok(resolved)
}

/// The commands and options of a plan, which has placeholders there for the secrets of a Compose file.
fn with_secrets(plan: &mut Plan) -> impl Iterator<Item = &mut String> {
    plan.checks.iter_mut().flat_map(|check| &mut check.command).chain(plan.options.values_mut())
}

/// The plan that the settings describe, still without faults, its system, and the faults requested.
fn draft(request: &RunRequest) -> Result<(Plan, System, Vec<Clause>), PlanError> {
    let found = request.target.as_deref().map(|name| find_target(name, request, None));
    let (system, selection) = found.transpose()?.unzip();
    let workload = match (&request.workload, &system) {
        (Some(workload), _) if workload == SUITE => workload.clone(),
        _ if request.load.is_some() => Plan::COMMAND.to_owned(),
        (Some(workload), Some(System::Described(_, manifest, _))) => manifest.workload_named(workload),
        (Some(workload), _) => workload.clone(),
        (None, Some(System::Known(entry))) => entry.workload_for(request.bug.as_deref()).to_owned(),
        (None, Some(System::Described(_, manifest, _))) => manifest.workload.clone(),
        (None, None) => {
            return invalid("name a system with --target, or a workload that has a reference target");
        }
    };
    let workload = workload_name(&workload).to_owned();
    let asks = workload_of(&Plan::nothing(&workload, ""), system.as_ref().and_then(System::manifest))?;
    let system = match (system, ordeal_targets::default_target(&workload)) {
        (Some(system), _) => system,
        (None, Some(entry)) => refuse_compose_flags(entry.name, request).map(|()| System::Known(entry))?,
        (None, None) if request.load.is_some() => {
            return invalid("--load needs a --target".to_owned());
        }
        (None, None) => {
            return invalid(format!(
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
    let promise = match system.manifest() {
        Some(manifest) => manifest.promised_for(&*asks),
        None => ordeal_targets::internal::promised_by(target, asks.name()),
    };
    let checks = system.manifest().map(Manifest::checks).transpose()?.unwrap_or_default();
    let defaults = system.defaults();
    let mut plan = Plan {
        nodes: usual_nodes,
        promise,
        concurrency: defaults.concurrency.unwrap_or(1),
        rate: defaults.rate.unwrap_or(Some(200.0)),
        keys: defaults.keys.unwrap_or(20),
        // A command has no warm-up.
        warmup_ms: if workload == Plan::COMMAND { 0 } else { defaults.warmup_ms.unwrap_or(2_000) },
        duration_ms: defaults.duration_ms.unwrap_or_else(|| ordeal_nemesis::usual_duration_ms(&[])),
        op_timeout_ms: defaults.op_timeout_ms.unwrap_or(OP_TIMEOUT_MS),
        ready_timeout_ms: defaults.ready_timeout_ms.unwrap_or(60_000),
        seed: draw_seed(),
        checks,
        ..Plan::nothing(&workload, target)
    };
    selection.unwrap_or_default().store(&mut plan);
    let eventual = system.manifest().into_iter().flat_map(Manifest::eventual_checks);
    let times: Vec<_> = eventual.map(|(check, ms)| (check.to_owned(), ms)).collect();
    Settings::edit(&mut plan, |settings| settings.within_ms = (!times.is_empty()).then_some(times));
    if let Some(script) = &request.load {
        plan.checks.insert(0, load_command(script)?);
    }
    if is_suite(&plan) {
        suite::draft(&mut plan, request);
        settings::apply(&mut plan, request)?;
        return Ok((plan, system, Vec::new()));
    }
    settings::apply(&mut plan, request)?;
    // The promises may have selected a variant, such as a business core.
    let asks = ordeal_workloads::internal::variant_of(&plan).unwrap_or(asks);
    match system.manifest() {
        Some(manifest) => use_cases::record_options(&mut plan, &*asks, manifest),
        None => ordeal_targets::internal::record_stated_options(&mut plan),
    }
    if request.is_session {
        if workload == Plan::COMMAND {
            plan.checks.insert(0, idle_load(plan.duration_ms)?);
        }
        plan.joining = request.join.map_or(0, usize::from);
        return Ok((plan, system, Vec::new()));
    }
    let has_duration = request.duration.is_some() || defaults.duration_ms.is_some();
    if !has_duration && request.faults.is_none() && defaults.faults.is_none() {
        let needed_ms = use_cases::default_faults(&plan).map_or(0, |faults| faults.duration_ms_min);
        plan.duration_ms = plan.duration_ms.max(needed_ms);
    }
    let mut asked = asked_faults(request, &*asks, &system, &plan)?;
    if !has_duration && asked.iter().all(|clause| clause.when == When::Drawn) {
        plan.duration_ms = plan.duration_ms.max(ordeal_nemesis::usual_duration_ms(&asked));
    }
    plan.joining = joining(request, &asked, system.joining(), plan.duration_ms)?;
    if let Some(upgrade) = &request.upgrade {
        let Some(name) = version_option else {
            return invalid(format!("--upgrade: target `{target}` has only one version"));
        };
        if plan.options.contains_key(name) {
            return invalid(format!(
                "--upgrade sets the version in which nodes start: leave out the option `{name}`"
            ));
        }
        if upgrade.from == upgrade.to {
            return invalid("--upgrade: the old and the new version are the same");
        }
        let [from, to] = [&upgrade.from, &upgrade.to]
            .map(|version| stored_version(name, version).map_err(PlanError::io(version)));
        plan.options.insert(name.to_owned(), from?);
        let mut words = Words::parse(&format!("to={}", to?));
        if request.roll_back {
            words = words.and(Words::parse("roll-back"));
        }
        let Some(kind) = ordeal_nemesis::find(ordeal_nemesis::UPGRADE) else {
            return invalid("--upgrade: this build has no such fault");
        };
        asked.push(Clause::untimed(kind, words));
    }
    Ok((plan, system, asked))
}

/// The plan of a file with the settings applied, its system, and the faults requested instead of its own.
fn reread(
    file: &Path,
    request: &RunRequest,
    notes: &mut Vec<String>,
) -> Result<(Plan, System, Option<Vec<Clause>>), PlanError> {
    let mut plan = read_plan(file)?;
    let system = moved::system_of(&mut plan, request)?;
    with_secrets(&mut plan).for_each(|text| *text = secrets::reveal(text));
    if let Some(script) = &request.load {
        if plan.workload != Plan::COMMAND && !is_suite(&plan) {
            return invalid(format!("--load: the plan runs the workload `{}`, not a command", plan.workload));
        }
        plan.checks.retain(|check| check.name != Plan::LOAD);
        plan.checks.insert(0, load_command(script)?);
    }
    let planned = plan.faults.len();
    settings::apply(&mut plan, request)?;
    if plan.faults.len() < planned && request.faults.is_none() {
        let (left_out, ms) = (planned - plan.faults.len(), plan.duration_ms);
        notes.push(format!(
            "{left_out} of the plan's {planned} faults start after the load of {ms} ms and are left out; use `--faults` to plan \
             new ones"
        ));
    }
    if let Some(name) = with_secrets(&mut plan).find_map(|text| secrets::placeholder(text)) {
        return invalid(format!(
            "the plan uses the secret {name}, which the Compose file no longer has; add it to .env, or give the command \
             or option again"
        ));
    }
    notes.extend(moved::missing_paths(&plan));
    if request.faults.is_none() {
        plan.joining = request.join.map_or(plan.joining, usize::from);
        return Ok((plan, system, None));
    }
    let workload = workload_of(&plan, system.manifest())?;
    let asked = asked_faults(request, &*workload, &system, &plan)?;
    plan.joining = joining(request, &asked, system.joining(), plan.duration_ms)?;
    Ok((plan, system, Some(asked)))
}

/// A seed for a run that was given none.
pub fn draw_seed() -> u64 {
    // Weak entropy is enough, because the seed is printed and stored. Below 2^32 it is short enough to type.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let mut rng = ordeal_core::Rng::new(now.as_nanos() as u64 ^ (u64::from(std::process::id()) << 40));
    rng.next_u64() >> 32
}
