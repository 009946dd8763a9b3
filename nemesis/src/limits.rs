//! Resource limits on a node's processes: one fault for all [`LimitKind`]s.
//!
//! Mechanism: `prlimit(2)` on every process of the node's PID namespace, repeated like signals ([`crate::sweep`]). Only
//! soft limits are changed, never above the hard ones, so undoing it needs no privilege. Child processes inherit the
//! limit; a restarted node has none.
//! Proof: `/proc/P/limits` of every process.
//! A node may exit because of the limit. The cluster is told to expect that, and heal restarts the node.
//!
//! Source: prlimit(2), proc_pid_limits(5).

mod prlimit;

use std::collections::BTreeMap;

use ordeal_core::{Cluster, Effect, Fault, FaultStep, Probe, Rng, Words, names};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

pub(crate) use self::prlimit::{Resource, descriptors};
use self::prlimit::{set_soft, soft};
use crate::args::{parse, wrong};
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::nodes::{Running, some_running};
use crate::processes::{Process, blocking, runs};
use crate::{selection, sweep};

/// The limit for the process with this PID; `None` if it has exited.
type Measure = Box<dyn Fn(i32) -> Option<u64> + Send>;

/// One kind of limit.
pub(crate) struct LimitKind {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    pub(crate) resource: Resource,
    /// The expected arguments in a plan, for error messages.
    pub(crate) expected: &'static str,
    /// The arguments on the command line, without the nodes, for error messages.
    pub(crate) words: &'static str,
    /// The name of the amount in a plan.
    pub(crate) key: &'static str,
    pub(crate) most: u64,
    pub(crate) draw: fn(&mut Rng) -> u64,
    /// Reads the amount from the command line, if it is given.
    pub(crate) take: fn(&mut Words) -> Result<Option<u64>, String>,
    /// The limit of a process, for this amount.
    pub(crate) limit: fn(i32, u64) -> Option<u64>,
}

/// Creates the fault.
pub(crate) fn build(kind: &'static LimitKind) -> Box<dyn Fault> {
    let fault = Limiting { kind, limits: Limits::on(kind.resource) };
    on_nodes((kind.name, kind.about), Setup::Nothing, fault)
}

struct Limiting {
    kind: &'static LimitKind,
    limits: Limits,
}

/// The arguments in a plan: the nodes, and the amount, whose name is [`LimitKind::key`].
#[derive(Deserialize)]
struct Args {
    /// Read by [`selection::resolve`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    #[serde(flatten)]
    amount: BTreeMap<String, u64>,
}

impl Limiting {
    fn amount(&self, args: &Value) -> Result<u64, String> {
        let LimitKind { key, most, expected, .. } = self.kind;
        let Args { amount, .. } = parse(args, expected)?;
        match (amount.get(*key), amount.len()) {
            (Some(amount), 1) if amount <= most => Ok(*amount),
            (Some(_), 1) => Err(wrong("out of bounds", expected, args)),
            (Some(_), _) => Err(wrong("unknown field", expected, args)),
            (None, _) => Err(wrong(&format!("missing field `{key}`"), expected, args)),
        }
    }
}

impl NodeFault for Limiting {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        let mut args = selection::draw(rng, nodes, has_primary);
        args[self.kind.key] = json!((self.kind.draw)(rng));
        args
    }

    fn words(&self) -> String {
        self.kind.words.to_owned()
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        if let Some(amount) = (self.kind.take)(words)? {
            args[self.kind.key] = json!(amount);
        }
        Ok(())
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        self.amount(args).map(drop)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Starved, Effect::MayExit]
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let amount = self.amount(&step.args)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let limit = self.kind.limit;
        self.limits.lower(cluster, &nodes, step.for_ms / 2, Box::new(move |pid| limit(pid, amount))).await
    }

    async fn probe(&self, _: &dyn Cluster) -> Probe {
        self.limits.look().await
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        self.limits.restore(cluster).await
    }
}

/// The limits one fault has set since it was last healed.
struct Limits {
    resource: Resource,
    limited: Mutex<Vec<Limited>>,
}

/// A node under a limit.
#[derive(Clone)]
struct Limited {
    node: Running,
    /// By PID and start time.
    processes: BTreeMap<(i32, u64), Change>,
}

/// The soft limit of one process.
#[derive(Clone, Copy)]
struct Change {
    before: u64,
    after: u64,
}

impl Limits {
    fn on(resource: Resource) -> Self {
        Limits { resource, limited: Mutex::default() }
    }

    /// Limits the running ones of these nodes. Returns what was done, for the history.
    async fn lower(
        &self,
        cluster: &dyn Cluster,
        nodes: &[usize],
        timeout_ms: u64,
        measure: Measure,
    ) -> Result<Value, String> {
        let (up, down) = some_running(cluster, nodes, timeout_ms).await?;
        for node in &up {
            cluster.tolerate_exit(node.node);
        }
        let resource = self.resource;
        let lower = move || {
            let mut all = Vec::new();
            for node in up {
                let mut limited = Limited { node, processes: BTreeMap::new() };
                let outcome = limited.lower(resource, &measure);
                all.push((limited, outcome));
            }
            all
        };
        let mut kept = self.limited.lock().await;
        let mut done = Vec::new();
        let mut errors = Vec::new();
        for (limited, outcome) in blocking(lower).await? {
            errors.extend(outcome.err());
            let limits: BTreeMap<i32, u64> =
                limited.processes.iter().map(|(&(pid, _), change)| (pid, change.after)).collect();
            done.push(json!({ "node": limited.node.node, "limits": limits }));
            // Recorded even after an error, so that heal reverts a partial injection.
            kept.push(limited);
        }
        match errors.is_empty() {
            true => Ok(json!({ "nodes": done, "down": down })),
            false => Err(errors.join("; ")),
        }
    }

    /// Checks that every process of each node is limited. A node that has exited since also counts, although the reason
    /// for its exit is unknown.
    async fn look(&self) -> Probe {
        let (limited, resource) = (self.limited.lock().await.clone(), self.resource);
        let look = move || {
            let mut proved = !limited.is_empty();
            let mut seen = Vec::new();
            for of_node in &limited {
                match of_node.look(resource) {
                    Ok((all, processes)) => {
                        proved &= all;
                        let ended = processes.is_empty();
                        seen.push(
                            json!({ "node": of_node.node.node, "ended": ended, "processes": processes }),
                        );
                    }
                    Err(why) => {
                        proved = false;
                        seen.push(json!({ "node": of_node.node.node, "error": why }));
                    }
                }
            }
            Probe { proved, seen: Value::Array(seen) }
        };
        blocking(look).await.unwrap_or_else(|why| Probe::failed(&why))
    }

    /// Restores the limits of all live processes, and restarts nodes that have exited. Idempotent.
    async fn restore(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let mut kept = self.limited.lock().await;
        let (limited, resource) = (kept.clone(), self.resource);
        let restore = move || limited.iter().map(|of_node| of_node.restore(resource)).collect::<Vec<_>>();
        let restored = blocking(restore).await?.into_iter().collect::<Result<Vec<_>, _>>()?;
        let mut proved = true;
        let mut seen = Vec::new();
        for (of_node, processes) in kept.iter().zip(restored) {
            let node = of_node.node.node;
            let down = cluster.init_pid(node).is_none();
            if down {
                cluster.start(node).await.map_err(|e| format!("cannot start {}: {e}", names::node(node)))?;
            }
            let up = cluster.init_pid(node).is_some_and(runs);
            proved &= up;
            seen.push(json!({ "node": node, "restored": processes, "started": down, "up": up }));
        }
        if proved {
            kept.clear();
        }
        Ok(Probe { proved, seen: Value::Array(seen) })
    }
}

/// All methods block.
impl Limited {
    fn lower(&mut self, resource: Resource, measure: &Measure) -> Result<(), String> {
        sweep::until_quiet(|| {
            let mut set = false;
            for process in self.node.processes()? {
                set |= self.lower_one(resource, &process, measure)?;
            }
            Ok(set)
        })
        .map(|_| ())
        .map_err(|why| format!("{}: {why}", names::node(self.node.node)))
    }

    /// Returns whether it set a limit.
    fn lower_one(
        &mut self,
        resource: Resource,
        process: &Process,
        measure: &Measure,
    ) -> Result<bool, String> {
        let key = (process.pid, process.started);
        if self.processes.contains_key(&key) {
            return Ok(false);
        }
        let (Some(before), Some(limit)) = (soft(resource, process.pid), measure(process.pid)) else {
            return Ok(false);
        };
        // It has inherited the limit, or already has a stricter one.
        if self.processes.values().any(|change| change.after == before) || before <= limit {
            return Ok(false);
        }
        let change = Change { before, after: limit };
        if set_soft(resource, process.pid, limit)? {
            self.processes.insert(key, change);
            return Ok(true);
        }
        Ok(false)
    }

    /// The change that this fault made to the limit of the process; `None` if its limit is not from this fault.
    fn change_of(&self, process: &Process, soft: u64) -> Option<Change> {
        let own = self.processes.get(&(process.pid, process.started)).copied();
        // Child processes have inherited a limit.
        own.or_else(|| self.processes.values().find(|change| change.after == soft).copied())
            .filter(|change| change.after == soft)
    }

    /// Whether every live process has a limit from this fault, and the limits, for the history.
    fn look(&self, resource: Resource) -> Result<(bool, Vec<Value>), String> {
        let mut all = true;
        let mut seen = Vec::new();
        for process in self.node.processes()? {
            let Some(soft) = soft(resource, process.pid) else { continue };
            all &= match self.processes.get(&(process.pid, process.started)) {
                Some(change) => soft <= change.after,
                None => self.processes.values().any(|change| soft <= change.after),
            };
            seen.push(json!({ "pid": process.pid, "soft": soft, "used": resource.used(process.pid) }));
        }
        Ok((all, seen))
    }

    /// Restores limits until no live process has one from this fault. Returns the PIDs of the changed processes.
    fn restore(&self, resource: Resource) -> Result<Vec<i32>, String> {
        let mut restored = Vec::new();
        sweep::until_quiet(|| {
            let before = restored.len();
            for process in self.node.processes()? {
                let soft = soft(resource, process.pid);
                if let Some(change) = soft.and_then(|soft| self.change_of(&process, soft))
                    && set_soft(resource, process.pid, change.before)?
                {
                    restored.push(process.pid);
                }
            }
            Ok(restored.len() > before)
        })?;
        Ok(restored)
    }
}
