//! Turns a request into a plan, with everything that carries it out.
//!
//! A run begins with a stored plan or with one of defaults. From there, both take the same steps.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use ordeal_core::suite::WORKLOAD as SUITE;
use ordeal_core::{Damage, Plan, Words, Workload};
use ordeal_os::secrets;
use ordeal_targets::manifest::{IMAGE, Manifest};
use ordeal_targets::{allows_burst, disk_of, stored_version};

use crate::checks::{idle_load, load_command};
use crate::error::{PlanError, invalid};
use crate::faults::{
    build_faults, fault_context, keep_faults, record_missing_groups, survives_its_damage, unclaimed,
};
use crate::plan_file::check_ranges;
use crate::requested::RequestedFaults;
use crate::schedule::Inputs;
use crate::stack::Stack;
use crate::stages::{burst, record};
use crate::steps::adds_a_node;
use crate::systems::{System, action_names, build_target, find_target, refuse_compose_flags};
use crate::workloads::workload_name;
use crate::{
    CLIENTS_MAX, Concurrency, FaultParser, NODES_MAX, Resolved, RunRequest, Upgrade, check_promise, disk,
    first_launch, images, moved, named_faults, read_plan, requests, schedule, settings, suite, use_cases,
    workload_of,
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
    let resolved = resolve_with(request, true)?;
    // The target is built for its nodes, before `survives` or `--stages` can leave out their joins.
    let has_idle_nodes = resolved.plan.joining > 0 && !resolved.plan.faults.iter().any(adds_a_node);
    if has_idle_nodes && !request.is_session { resolve_with(request, false) } else { Ok(resolved) }
}

/// `may_join`: whether a new schedule may add nodes at random times.
fn resolve_with(request: &RunRequest, may_join: bool) -> Result<Resolved, PlanError> {
    let mut notes = Vec::new();
    let (mut plan, system) = match &request.plan {
        Some(file) => reread(file, request)?,
        None => draft(request)?,
    };
    apply_request(&mut plan, request, &mut notes)?;
    // The promises may have selected a variant of the workload, such as a business core.
    let workload = workload_of(&plan, system.manifest())?;
    if request.plan.is_none() && !plan.is_suite() {
        record_defaults(&mut plan, &*workload, &system, request)?;
    }
    let mut requested = requested_faults(&mut plan, &*workload, &system, request, may_join)?;
    notes.extend(system.manifest().into_iter().flat_map(Manifest::notes).cloned());
    notes.extend(images::record_compose(&mut plan.settings, system.manifest().and_then(Manifest::imported)));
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
    notes.extend(requests::warnings(&plan, &*workload));
    check_promise(&*workload, &plan.promise)?;
    if request.plan.is_none() && request.warmup.is_none() && system.defaults().warmup_ms.is_none() {
        plan.warmup_ms = plan.warmup_ms.saturating_add(workload.properties(&plan).quiet_ms);
    }
    let manifest = system.manifest().cloned();
    let named_disk = plan.settings.disk.or(manifest.as_ref().and_then(disk_of));
    let has_named_keys = request.keys.is_some() || manifest.is_some() && system.defaults().keys.is_some();
    let may_add_clients =
        !has_clients && request.concurrency.is_none() && manifest.as_ref().is_none_or(allows_burst);
    let must_test = crate::promises::to_test(&plan, request, &system, &*workload);
    let (target, files) = build_target(system, &plan)?;
    use_cases::record_roles(&mut plan, &target.topology());
    if request.plan.is_none() {
        use_cases::record_serve_ms(&mut plan, &*workload, &*target);
        plan.settings.steers =
            crate::steering::is_possible(&plan, &target.topology(), &*workload).then_some(true);
    }
    if let Some(Err(why)) =
        target.survives().map(|text| ordeal_nemesis::parse_with(text, &action_names(&*target)))
    {
        notes.push(format!("the manifest's `survives` is ignored: {why}"));
    }
    let stack = manifest.map(|it| Stack::of(&it, &target.topology(), plan.all_nodes())).unwrap_or_default();
    if let Some(clients) = request.concurrency.or((!has_clients).then_some(CLIENTS)) {
        plan.concurrency = clients.for_nodes(target.topology().serving(plan.all_nodes()).len());
    }
    if plan.concurrency > usize::from(CLIENTS_MAX) {
        return invalid(format!("--concurrency: at most {CLIENTS_MAX} clients in all"));
    }
    check_ranges(&plan).map_err(|why| PlanError::Invalid(format!("{}: {why}", plan.target)))?;
    let is_command = plan.workload == Plan::COMMAND || plan.is_suite();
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
    choose_faults(&mut resolved, request, requested.as_mut(), may_add_clients)?;
    let Resolved { plan, target, notes, .. } = &mut resolved;
    plan.settings.must_test = must_test;
    notes.extend(images::record(&mut plan.settings, &**target));
    with_secrets(plan).for_each(|text| *text = secrets::conceal(text));
    Ok(resolved)
}

/// Schedules the requested faults or keeps those of the plan, builds them, and sets what depends on them.
fn choose_faults(
    resolved: &mut Resolved,
    request: &RunRequest,
    requested: Option<&mut RequestedFaults>,
    may_add_clients: bool,
) -> Result<(), PlanError> {
    let context = fault_context(resolved, request)?;
    let is_new = requested.is_some() || request.plan.is_none();
    let is_command = resolved.plan.load_command().is_some();
    if is_new && !is_command && resolved.plan.settings.failover_ms.is_none() {
        resolved.plan.settings.failover_ms = resolved.target.failover_ms().filter(|ms| *ms > 0);
    }
    let mut asked = None;
    if resolved.plan.is_suite() {
        suite::choose_faults(resolved, request, &context)?;
    } else if let Some(requested) = requested {
        requested.topology = resolved.target.topology();
        let inputs = Inputs { request, requested, context: &context, may_add_clients };
        let clauses = schedule::make(resolved, &inputs)?;
        build_faults(resolved, &context)?;
        let is_given = !requested.are_defaults() && request.faults_origin.is_none();
        named_faults::record(&mut resolved.plan, &clauses, is_given);
        let groups = if is_given { requested.named_groups() } else { Vec::new() };
        record_missing_groups(&mut resolved.plan, &groups, &clauses);
        asked = Some(clauses);
    } else if !is_new {
        keep_faults(resolved, request, &context)?;
    }
    if burst::is_excluded(&resolved.plan) {
        resolved.plan.settings.burst_clients = None;
        resolved.plan.settings.spike_clients = None;
    }
    if is_new && survives_its_damage(resolved) {
        resolved.plan.settings.damage.get_or_insert(Damage::Handled);
    }
    if resolved.processes && (request.is_session || is_command) {
        let Resolved { plan, target, workload, faults, .. } = resolved;
        resolved.on_request = Some(FaultParser::prepare(plan, target, workload, faults, request, &context)?);
    }
    disk::choose(resolved, request, is_new, &context);
    resolved.plan.settings.unclaimed = unclaimed(resolved, asked.as_deref());
    Ok(())
}

/// The commands and options of a plan, which has placeholders there for secrets.
fn with_secrets(plan: &mut Plan) -> impl Iterator<Item = &mut String> {
    plan.checks.iter_mut().flat_map(|check| &mut check.command).chain(plan.options.values_mut())
}

/// A new plan with the defaults of its system and of Ordeal, and that system.
fn draft(request: &RunRequest) -> Result<(Plan, System), PlanError> {
    let found = request.target.as_deref().map(|name| find_target(name, request, None));
    let (mut system, selection) = found.transpose()?.unzip();
    system.iter_mut().try_for_each(|system| requests::adapt(system, request, None))?;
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
    let mut bare = Plan::nothing(&workload, "");
    requests::apply(&mut bare, request)?;
    let asks = workload_of(&bare, system.as_ref().and_then(System::manifest))?;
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
    let target = system.name();
    let usual_nodes = match &system {
        System::Known(entry) => entry.default_nodes,
        System::Described(_, manifest, _) => manifest.nodes,
    };
    let promises = match system.manifest() {
        Some(manifest) => manifest.promised_for(&*asks),
        None => ordeal_targets::promised_by(target, asks.name()),
    };
    let checks = system.manifest().map(Manifest::checks).transpose()?.unwrap_or_default();
    let defaults = system.defaults();
    let mut plan = Plan {
        nodes: usual_nodes,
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
    plan.settings.derived = Some(settings::derived(&defaults));
    plan.settings.known = system.manifest().and_then(|manifest| manifest.known.clone());
    promises.iter().try_for_each(|(name, text)| plan.set_promise(name, text))?;
    selection.unwrap_or_default().store(&mut plan);
    for (check, ms) in system.manifest().into_iter().flat_map(Manifest::eventual_checks) {
        plan.set_within_ms(check, ms);
    }
    if plan.is_suite() {
        suite::draft(&mut plan, request);
    }
    Ok((plan, system))
}

/// The plan of a file, and its system.
fn reread(file: &Path, request: &RunRequest) -> Result<(Plan, System), PlanError> {
    let mut plan = read_plan(file)?;
    plan.settings.tries = None;
    if let Some(tries) = &request.plan_of_tries {
        plan.clone_from(tries);
    }
    let mut system = moved::system_of(&mut plan, request)?;
    requests::adapt(&mut system, request, Some(&plan))?;
    with_secrets(&mut plan).for_each(|text| *text = secrets::reveal(text));
    Ok((plan, system))
}

/// Applies all of a request but its faults.
fn apply_request(plan: &mut Plan, request: &RunRequest, notes: &mut Vec<String>) -> Result<(), PlanError> {
    requests::apply(plan, request)?;
    if let Some(script) = &request.load {
        if plan.workload != Plan::COMMAND && !plan.is_suite() {
            return invalid(format!("--load: the plan runs the workload `{}`, not a command", plan.workload));
        }
        plan.checks.retain(|check| check.name != Plan::LOAD);
        plan.checks.insert(0, load_command(script)?);
    }
    let planned = plan.faults.len();
    settings::apply(plan, request)?;
    if plan.faults.len() < planned && request.faults.is_none() {
        let left_out = planned - plan.faults.len();
        notes.push(format!(
            "{left_out} of the plan's {planned} faults start after the load of {} ms and are left out; use `--faults` to plan \
             new ones",
            plan.duration_ms
        ));
    }
    if request.plan.is_some() {
        if let Some(name) = with_secrets(plan).find_map(|text| secrets::placeholder(text)) {
            return invalid(format!(
                "the plan does not store the secret {name}; give its command or option again, or add it to the .env of \
                 the Compose file"
            ));
        }
        notes.extend(moved::missing_paths(plan));
    }
    Ok(())
}

/// Completes a new plan with the options of its system, and with the load of a session.
fn record_defaults(
    plan: &mut Plan,
    workload: &dyn Workload,
    system: &System,
    request: &RunRequest,
) -> Result<(), PlanError> {
    match system.manifest() {
        Some(manifest) => use_cases::record_options(plan, workload, manifest),
        None => ordeal_targets::record_stated_options(plan),
    }
    if request.is_session && plan.workload == Plan::COMMAND {
        plan.checks.insert(0, idle_load(plan.duration_ms)?);
    }
    Ok(())
}

/// The faults for a new schedule; `None` if the plan keeps its own, or gets them while it runs. Sets the duration and
/// the nodes that join, which depend on them.
fn requested_faults(
    plan: &mut Plan,
    workload: &dyn Workload,
    system: &System,
    request: &RunRequest,
    may_join: bool,
) -> Result<Option<RequestedFaults>, PlanError> {
    let needs_schedule = match request.plan {
        Some(_) => request.faults.is_some(),
        None => !plan.is_suite() && !request.is_session,
    };
    if !needs_schedule {
        request.stages.iter().try_for_each(|names| record::keep_only(plan, names))?;
        plan.joining = request.join.map_or(plan.joining, usize::from);
        return Ok(None);
    }
    let mut requested = RequestedFaults::new(request, workload, system, plan, may_join);
    plan.duration_ms = requested.budget_ms.map_or_else(|| requested.usual_ms(plan), Ok)?;
    plan.joining = requested.joining(plan, request.join, system.joining())?;
    if let Some(upgrade) = &request.upgrade {
        requested.upgrade = Some(start_upgrade(plan, system, upgrade, request.roll_back)?);
    }
    Ok(Some(requested))
}

/// Lets the nodes start in the old version. Returns the arguments of the fault that upgrades them.
fn start_upgrade(
    plan: &mut Plan,
    system: &System,
    upgrade: &Upgrade,
    rolls_back: bool,
) -> Result<Words, PlanError> {
    let Some(name) = system.version_option() else {
        return invalid(format!("--upgrade: target `{}` has only one version", system.name()));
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
    let words = Words::parse(&format!("to={}", to?));
    Ok(if rolls_back { words.and(Words::parse("roll-back")) } else { words })
}

/// A seed for a run that was given none.
pub fn draw_seed() -> u64 {
    // Weak entropy is enough, because the seed is printed and stored. Below 2^32 it is short enough to type.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let mut rng = ordeal_core::Rng::new(now.as_nanos() as u64 ^ (u64::from(std::process::id()) << 40));
    rng.next_u64() >> 32
}
