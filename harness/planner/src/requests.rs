//! What `--requests`, `--url` and `--store` change in a plan and in its system.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use ordeal_core::{Plan, Settings, StorePort, URL_TARGET, Workload};
use ordeal_targets::manifest::Manifest;
use ordeal_targets::{requests_file, set_requests};
use ordeal_workloads::requests::{NAME, Requests};

use crate::RunRequest;
use crate::error::{PlanError, invalid};
use crate::systems::System;

/// A running service gets so many races for each pair of requests, within these bounds, unless the time ends first.
const KEYS_PER_PAIR: u64 = 30;
const KEYS_MIN: u64 = 200;
const KEYS_MAX: u64 = 3_000;
/// A pass needs most of these, however many pairs there are.
const KEYS_PER_PAIR_MIN: u64 = 20;
const LOAD_MS_MAX: u64 = 120_000;
/// Nothing makes it hang, but a development server may be slow.
const OP_TIMEOUT_MS: u64 = 10_000;

/// The first file or folder that a request names, or else the plan that it repeats.
fn named_file(request: &RunRequest, stored: Option<&Plan>) -> Option<PathBuf> {
    let settings = stored.map(|plan| &plan.settings);
    let planned = settings.into_iter().flat_map(|it| it.requests.iter().flatten().chain(&it.drafted));
    request.requests.iter().chain(&request.drafted).cloned().chain(planned.map(PathBuf::from)).next()
}

fn absolute(path: &Path) -> Result<String, PlanError> {
    let whole = std::path::absolute(path).map_err(PlanError::io(path.display().to_string()))?;
    Ok(whole.display().to_string())
}

/// Makes that file the workload of the system.
pub(crate) fn adapt(
    system: &mut System,
    request: &RunRequest,
    stored: Option<&Plan>,
) -> Result<(), PlanError> {
    match (system, named_file(request, stored)) {
        (System::Described(_, manifest, _), Some(file)) => {
            Ok(set_requests(manifest, absolute(&file)?.as_ref())?)
        }
        (System::Known(entry), Some(_)) if entry.name != URL_TARGET => {
            invalid(format!("--requests is for a service of your own, not for the target `{}`", entry.name))
        }
        _ => Ok(()),
    }
}

/// Stores the settings in the plan. A new plan for a running service also gets its limits.
pub(crate) fn apply(plan: &mut Plan, request: &RunRequest) -> Result<(), PlanError> {
    if plan.workload != NAME {
        if request.has_requests() {
            return invalid(format!("--requests does not go with the workload `{}`", plan.workload));
        }
        return Ok(());
    }
    if request.has_requests() {
        plan.settings.requests =
            Some(request.requests.iter().map(|it| absolute(it)).collect::<Result<_, _>>()?);
        plan.settings.drafted = request.drafted.as_deref().map(absolute).transpose()?;
    }
    plan.settings.again = request.again.clone().or(plan.settings.again.take());
    if plan.target == URL_TARGET && request.plan.is_none() {
        let pairs = requests_of(plan, None)?.pairs() as u64;
        plan.keys = (KEYS_PER_PAIR * pairs)
            .clamp(KEYS_MIN, KEYS_MAX)
            .max(KEYS_PER_PAIR_MIN * pairs)
            .min(crate::KEYS_MAX);
        plan.rate = None;
        plan.warmup_ms = 0;
        plan.duration_ms = LOAD_MS_MAX;
        plan.op_timeout_ms = OP_TIMEOUT_MS;
    }
    if !request.stores.is_empty() {
        plan.settings.stores =
            Some(request.stores.iter().map(|text| store_port(text)).collect::<Result<_, _>>()?);
    }
    let stores = plan.settings.stores.as_deref().unwrap_or_default();
    for address in stores.iter().flat_map(|it| &it.store) {
        if !address.ip().is_loopback() {
            return invalid(format!(
                "--store: {address} is not on this machine; give localhost, 127.0.0.1 or [::1]"
            ));
        }
        if stores.iter().any(|it| *address == (Ipv4Addr::LOCALHOST, it.port).into()) {
            return invalid(format!(
                "--store: Ordeal's own port must differ from that of the store, {}",
                address.port()
            ));
        }
    }
    Ok(())
}

/// Reads `PORT:HOST:PORT`. No name is looked up.
fn store_port(text: &str) -> Result<StorePort, PlanError> {
    let read = || {
        let (port, store) = text.split_once(':')?;
        let store = match store.strip_prefix("localhost:").map(str::parse) {
            Some(Ok(port)) => vec![(Ipv4Addr::LOCALHOST, port).into(), (Ipv6Addr::LOCALHOST, port).into()],
            _ => vec![store.parse::<SocketAddr>().ok()?],
        };
        Some(StorePort { port: port.parse().ok().filter(|port| *port > 0)?, store })
    };
    read().ok_or_else(|| {
        PlanError::Invalid(format!(
            "--store {text}: expected a free port, and the store on this machine, as in 6543:localhost:5432"
        ))
    })
}

/// What the user must know before the run: what it skips of the files, and whether it goes to a running service.
pub(crate) fn warnings(plan: &Plan, workload: &dyn Workload) -> Vec<String> {
    if plan.workload != NAME {
        return Vec::new();
    }
    let mut warnings = Requests::notes(&workload.declaration().unwrap_or_default());
    if plan.target == URL_TARGET
        && let Some(url) = plan.options.get(URL_TARGET)
    {
        warnings.push(format!(
            "the records of this run stay in the service at {url}: up to {} keys for the races of the load, and those of controls and further tries",
            plan.keys
        ));
    }
    for StorePort { port, .. } in plan.settings.stores.iter().flatten() {
        warnings.push(format!("start the service now, with 127.0.0.1:{port} as the address of its store"));
    }
    warnings
}

/// The workload `requests` of a plan, for a target with this manifest.
///
/// # Errors
/// If there is no file, or what is wrong with it.
pub fn requests_of(plan: &Plan, manifest: Option<&Manifest>) -> Result<Requests, PlanError> {
    let Settings { requests, drafted, .. } = &plan.settings;
    let given = requests.as_ref().map(|paths| Vec::from_iter(paths.iter().map(PathBuf::from)));
    let Some(paths) = given.or_else(|| Some(vec![requests_file(manifest?)?])) else {
        return invalid(format!(
            "the workload `{NAME}` needs `--requests FILE`, or `{NAME}` in the manifest"
        ));
    };
    Requests::read(&paths, drafted.as_deref().map(Path::new)).or_else(|error| invalid(error.to_string()))
}
