//! What each call of the protocol does.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{
    Effect, InjectionId, Key, NodeNames, NodeSpec, Op, Outcome, Workload, fault_in_words, names,
};
use ordeal_os::threads;
use ordeal_planner::FaultParser;
use ordeal_runner::{Armed, CallError, Injected, LiveCluster, NodeState, RunError};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::protocol::{Code, Refusal, Reply, Request};
use crate::{Endpoint, VERSION};

/// The defaults of `exec` and `logs`.
const EXEC_TIMEOUT_MS: u64 = 60_000;
const LOG_LINES: usize = 100;
/// How much of the end of a log is read.
const LOG_BYTES_MAX: u64 = 4 << 20;

/// What calls work with.
pub(crate) struct Context {
    pub(crate) cluster: Arc<LiveCluster>,
    /// `None` for a target without processes.
    pub(crate) faults: Option<FaultParser>,
    pub(crate) endpoint: Endpoint,
    /// The faults that were armed, in their order; `None` once one is disarmed.
    pub(crate) traps: Mutex<Vec<Option<Armed>>>,
}

/// On which side of the sandbox a caller is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Caller {
    Inside,
    Outside,
}

impl Context {
    pub(crate) async fn call(&self, request: Request, caller: Caller) -> Reply {
        self.execute(request, caller)
            .await
            .map_err(|refusal| refusal.named(&NodeNames::of(self.cluster.topology())))
    }

    async fn execute(&self, request: Request, caller: Caller) -> Reply {
        let cluster = &self.cluster;
        match request {
            Request::Status {} => Ok(self.status(caller)),
            Request::Primary {} => {
                let primaries = cluster.processes().ok_or(CallError::NoProcesses)?.primaries().await;
                let unknown = || {
                    Code::Invalid
                        .because("the target cannot say which node is primary: its manifest has no `primary`")
                };
                Ok(
                    json!({ "nodes": Vec::from_iter(primaries.ok_or_else(unknown)?.into_iter().map(names::node)) }),
                )
            }
            Request::WaitReady { nodes, timeout_ms } => self.wait_ready(nodes, timeout_ms).await,
            Request::Inject { fault } => {
                let step = self.faults.as_ref().ok_or(CallError::NoProcesses)?.parse(&fault)?;
                Ok(injection(&cluster.inject(step).await?))
            }
            Request::Arm { fault } => {
                let step = self.faults.as_ref().ok_or(CallError::NoProcesses)?.parse(&fault)?;
                let armed = cluster.arm(step).await?;
                let mut traps = self.traps.lock().await;
                traps.push(Some(armed));
                Ok(json!({ "trap": traps.len() }))
            }
            Request::Disarm { trap } => self.disarm(trap).await,
            Request::Heal { id } => {
                let active = cluster.active_faults();
                let healed = cluster.heal(id.map(InjectionId::new)).await?;
                let took: Duration = healed.iter().map(|healed| healed.heal_time).sum();
                let healed = active.iter().filter(|fault| healed.iter().any(|healed| healed.id == fault.id));
                Ok(
                    json!({ "healed": Vec::from_iter(healed.map(injection)), "took_us": took.as_micros() as u64 }),
                )
            }
            Request::Invoke { node, f, key, value } => {
                self.invoke(node.as_deref(), &Op { f: f.into(), key, value }).await
            }
            Request::StartLoad {} if cluster.config().plan.load_command().is_some() => {
                Err(CallError::NoWorkload.into())
            }
            Request::StartLoad {} => Ok(cluster.start_load().await.map(|()| json!({}))?),
            Request::StopLoad {} => {
                cluster.stop_load().await.map_err(CallError::from)?;
                Ok(json!({ "operations": self.operations() }))
            }
            Request::Exec { node, command, timeout_ms } => {
                let node = node.map(|name| self.node(&name)).transpose()?.map(|node| node.index);
                let (program, args) =
                    command.split_first().ok_or_else(|| Code::Invalid.because("`command` is empty"))?;
                let timeout = Duration::from_millis(timeout_ms.map_or(EXEC_TIMEOUT_MS, u64::from));
                let output = cluster.exec(node, (program, args), timeout).await?;
                Ok(json!({ "exit_code": output.exit_code, "stdout": output.stdout, "stderr": output.stderr }))
            }
            Request::Logs { node, lines } => {
                let logs = cluster.node_status(self.node(&node)?.index)?.logs;
                // A log may be on a disk that a fault has slowed.
                let read = move || {
                    Vec::from_iter(logs.iter().filter_map(|log| log_tail(log, lines.unwrap_or(LOG_LINES))))
                };
                Ok(json!({ "files": threads::blocking(read).await.map_err(|e| Code::Failed.because(e))? }))
            }
            Request::Address { node, port } => {
                let own = SocketAddr::from((self.node(&node)?.ip, port.get()));
                cluster.processes().ok_or(CallError::NoProcesses)?;
                let address =
                    if caller == Caller::Inside { Ok(own) } else { self.endpoint.forwarder.address(own) };
                Ok(json!({ "address": address.map_err(|e| Code::Unavailable.because(e))? }))
            }
            Request::Test(mut test) => {
                // The history leaves names as they are, but this one may have parameters.
                test.name = ordeal_os::secrets::mask(&test.name);
                let recorded = cluster.journal().record(test.at(cluster.journal().now())).await;
                recorded.map(|()| json!({})).map_err(|e| Code::Failed.because(e))
            }
            Request::Check {} => self.check().await,
            Request::Stop {} => {
                Err(Code::Invalid.because("this cluster follows a plan, and ends with its load command"))
            }
        }
    }

    async fn disarm(&self, trap: u64) -> Reply {
        let place = usize::try_from(trap).ok().and_then(|trap| trap.checked_sub(1));
        let armed = match place {
            Some(place) => self.traps.lock().await.get_mut(place).and_then(Option::take),
            None => None,
        };
        let armed = armed.ok_or_else(|| {
            Code::Invalid.because(format!("no trap {trap} is armed; `arm` returns its number"))
        })?;
        Ok(json!({ "fired": armed.disarm().await?.as_ref().map(injection) }))
    }

    /// The node with this name.
    fn node(&self, name: &str) -> Result<&NodeSpec, Refusal> {
        let (nodes, topology) = (&self.cluster.spec().nodes, self.cluster.topology());
        topology.node(name).and_then(|node| nodes.get(node)).ok_or_else(|| {
            let named = |node: &NodeSpec| match topology.alias(node.index) {
                Some(alias) => format!("{} ({alias})", node.id),
                None => node.id.clone(),
            };
            let all = nodes.iter().map(named).collect::<Vec<_>>().join(", ");
            Code::Invalid.because(format!("`{name}` is not the name of one node; there are {all}"))
        })
    }

    fn status(&self, caller: Caller) -> Value {
        let (cluster, config) = (&self.cluster, self.cluster.config());
        let names = NodeNames::of(cluster.topology());
        let node = |node: &NodeSpec| {
            let (state, pid) = match cluster.node_status(node.index).map(|status| status.state) {
                Ok(NodeState::Running { init_pid }) => ("running", Some(init_pid)),
                Ok(NodeState::NotJoined) => ("not-joined", None),
                Ok(_) => ("down", None),
                // It runs inside the harness.
                Err(_) => ("running", None),
            };
            json!({
                "id": node.id,
                "name": names.get(&node.id),
                "role": cluster.topology().role_of(node.index).map(|role| &role.name),
                "alias": cluster.topology().alias(node.index),
                "ip": node.ip,
                "state": state,
                "pid": pid,
                "data_dir": node.data_dir.to_string_lossy(),
            })
        };
        json!({
            "version": VERSION,
            "target": config.target.name(),
            "workload": config.plan.workload,
            "run": config.dir.path().to_string_lossy(),
            "inside": caller == Caller::Inside,
            "load": cluster.is_load_running() && config.plan.load_command().is_none(),
            "operations": self.operations(),
            "nodes": Vec::from_iter(cluster.spec().nodes.iter().map(node)),
            "faults": Vec::from_iter(cluster.active_faults().iter().map(injection)),
        })
    }

    fn operations(&self) -> Value {
        let totals = self.cluster.config().progress.totals();
        json!({ "ok": totals.ok, "fail": totals.fail, "info": totals.info })
    }

    /// Without `nodes`, it waits for the members that no fault on request keeps from working.
    async fn wait_ready(&self, nodes: Option<Vec<String>>, timeout_ms: Option<u32>) -> Reply {
        let (cluster, faults) = (&self.cluster, self.cluster.active_faults());
        let is_spared = |node: &usize| {
            let hits = |fault: &Injected| {
                let effects = [Effect::Stopped, Effect::Suspended, Effect::Starved, Effect::LinkCut];
                effects.into_iter().any(|effect| fault.effects.may_affect(effect, &names::node(*node)))
            };
            !faults.iter().any(hits)
        };
        let nodes = match nodes {
            Some(names) => {
                names.iter().map(|name| Ok(self.node(name)?.index)).collect::<Result<_, Refusal>>()?
            }
            None => {
                (0..cluster.processes().ok_or(CallError::NoProcesses)?.joined()).filter(is_spared).collect()
            }
        };
        let timeout_ms = timeout_ms.map_or(cluster.config().plan.ready_timeout_ms, u64::from);
        cluster.wait_ready(nodes, Duration::from_millis(timeout_ms)).await?;
        Ok(json!({}))
    }

    async fn invoke(&self, node: Option<&str>, op: &Op) -> Reply {
        let node = node.map(|name| self.node(name)).transpose()?.map(|node| node.index);
        check_form(&*self.cluster.config().workload, op).map_err(|why| Code::Invalid.because(why))?;
        let (outcome, node) = self.cluster.invoke(node, op).await?;
        let node = node.map(names::node);
        Ok(match outcome {
            Outcome::Ok(value) => json!({ "type": "ok", "value": value, "node": node }),
            Outcome::Fail(why) => json!({ "type": "fail", "error": why.text, "node": node }),
            Outcome::Info(why) => json!({ "type": "info", "error": why.text, "node": node }),
        })
    }

    async fn check(&self) -> Reply {
        self.cluster.record_assertions().await;
        self.cluster.journal().flush().await.map_err(|e| CallError::from(RunError::from(e)))?;
        let cluster = Arc::clone(&self.cluster);
        let found = threads::blocking(move || ordeal_judge::violations_so_far(cluster.config())).await;
        let found = found.map_err(|e| Code::Failed.because(e))?.map_err(|e| Code::Failed.because(e))?;
        let anomalies =
            found.iter().map(|anomaly| json!({ "name": anomaly.name, "message": *anomaly.message }));
        Ok(json!({ "anomalies": Vec::from_iter(anomalies) }))
    }
}

fn injection(injected: &Injected) -> Value {
    json!({
        "id": injected.id,
        "fault": injected.fault,
        "description": fault_in_words(&injected.fault, &injected.installed),
        "effects": injected.effects,
        "took_us": (injected.inject_time + injected.probe_time).as_micros() as u64,
    })
}

/// Refuses an operation that its workload cannot read, or whose key or value has another type than in the manual's
/// example for a standard object.
fn check_form(workload: &dyn Workload, op: &Op) -> Result<(), String> {
    let name = workload.name();
    if workload.functions().contains(&&*op.f) && !workload.is_well_formed(op) {
        return Err(format!(
            "`{}` of `{name}` takes another key or value; for examples, see `ordeal show` of a run of this workload",
            op.f
        ));
    }
    let Some(entry) = ordeal_workloads::find(name) else { return Ok(()) };
    let Some(call) = entry.calls.iter().find(|call| call.f == op.f) else { return Ok(()) };
    let example: Value = serde_json::from_str(call.value).unwrap_or_default();
    // A lock may have no token to release, and an echo returns anything.
    let is_any = example.is_string() || (call.f == "release" && op.value.is_null());
    let has_type = is_any || std::mem::discriminant(&example) == std::mem::discriminant(&op.value);
    match (entry.has_keys, &op.key) {
        (true, Some(Key::Int(_))) | (false, None) if has_type => Ok(()),
        (true, Some(Key::Int(_))) | (false, None) => {
            Err(format!("`{}` takes a value like {example}, not {}", op.f, op.value))
        }
        (true, _) => Err(format!("`{}` needs a `key`, which is a whole number", op.f)),
        (false, Some(_)) => Err(format!("`{}` takes no `key`", op.f)),
    }
}

/// The last lines of a log; `None` if it does not exist.
fn log_tail(path: &Path, lines: usize) -> Option<Value> {
    let text = ordeal_os::tail::of_file(path, LOG_BYTES_MAX).ok()?;
    let all: Vec<&str> = text.lines().collect();
    Some(json!({ "path": path.to_string_lossy(), "lines": all[all.len().saturating_sub(lines)..] }))
}
