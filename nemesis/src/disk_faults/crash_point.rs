//! `crash-point`: kills a node at its n-th sync (or write, rename, …) of a matching file, just before the call
//! takes effect. With `power`, unsynced data is lost too.
//!
//! Mechanism: a trap in the node's disk ([`crate::disk::Disk::arm`]) holds the call back while
//! [`crate::lifecycle::trigger`] kills the node. Of several nodes, only the first to reach the point dies, or several
//! if they reach it simultaneously.
//! Proof: see [`crate::lifecycle`]. If no node reaches the point within half the fault's duration, that is an error
//! (but see [`super::adaptive`]).
//! Source: Alagappan et al., Correlated Crash Vulnerabilities, OSDI 2016.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::arguments::{log_between, share};
use ordeal_core::{Cluster, Effect, Fault, FaultStep, Probe, Rng, Words, names};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::adaptive::{Fallback, unmarked};
use super::{NodeChoice, checked_share, disks_of, draw_seed, read_path_and_seed, take_call};
use crate::args::parse;
use crate::disk::{Armed, Call, Disk, Lost, Trap, TrapHit};
use crate::lifecycle::KilledNodes;
use crate::lifecycle::trigger::{Trigger, triggers};
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::nodes::{Running, some_running};
use crate::processes::blocking;
use crate::{FaultContext, selection};

pub(crate) const NAME: &str = "crash-point";
pub(crate) const ABOUT: &str = "kill a node at the n-th sync, write or rename of a file";
const EXPECTED: &str = r#"{"nodes": …, "call": "fsync", "path": "*.wal" or null, "nth": 1 or more, "power": true or false, "torn": 0 to 1, "seed": number}"#;
/// The highest `nth` that is drawn.
const NTH_MAX: u64 = 20;
/// The longest wait for a trap's report after the node has died.
const HIT_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) fn build(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    let fault = CrashPoint {
        context: Arc::clone(context),
        killed_nodes: KilledNodes::default(),
        lost: Mutex::default(),
        fallback: Fallback::default(),
    };
    on_nodes((NAME, ABOUT), Setup::Disks(Arc::clone(context)), fault)
}

struct CrashPoint {
    context: Arc<FaultContext>,
    killed_nodes: KilledNodes,
    /// What the disks of the killed nodes lost, with `power`.
    lost: Mutex<BTreeMap<usize, Lost>>,
    fallback: Fallback,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    #[serde(rename = "nodes")]
    _nodes: Value,
    call: Call,
    path: Option<String>,
    nth: u64,
    /// Whether unsynced data is lost.
    power: bool,
    /// The probability that an unsynced page survives.
    torn: f64,
    seed: u64,
}

/// A trap in a node's disk.
struct Armament {
    node: usize,
    armed: Armed,
}

impl Args {
    fn read(args: &Value) -> Result<Self, String> {
        let read: Args = parse(&unmarked(args), EXPECTED)?;
        checked_share("torn", read.torn, args)?;
        match read.nth {
            0 => Err(format!("expected {EXPECTED}, found {}", names::named(args))),
            _ => Ok(read),
        }
    }
}

impl CrashPoint {
    /// Sets the traps, and waits until one has killed its node. Returns the killed nodes, and the trap of the first.
    async fn kill_at_call(
        &self,
        cluster: &dyn Cluster,
        args: &Args,
        alive: Vec<Running>,
        disks: &[(usize, Arc<Disk>)],
        limit: Duration,
    ) -> Result<(Vec<usize>, Vec<Armament>), String> {
        let (triggers, watch) = triggers(alive);
        let mut armaments: Vec<Armament> = Vec::new();
        for trigger in triggers {
            let Some((node, disk)) = disks.iter().find(|(node, _)| *node == trigger.node()) else { continue };
            let armed = disk.arm(trap(args, trigger));
            armaments.push(Armament { node: *node, armed });
        }
        let disarm = |first: Option<usize>| armaments.retain(|armament| Some(armament.node) == first);
        let killed = watch.first(cluster, &self.killed_nodes, limit, disarm).await?;
        Ok((killed, armaments))
    }

    async fn cut_power(
        &self,
        args: &Args,
        killed: &[usize],
        disks: Vec<(usize, Arc<Disk>)>,
    ) -> Result<(), String> {
        for (node, disk) in disks.into_iter().filter(|(node, _)| killed.contains(node)) {
            let (torn, seed) = (args.torn, args.seed.wrapping_add(node as u64));
            let lost = blocking(move || disk.crash(torn, seed)).await?;
            self.lost.lock().await.insert(node, lost.map_err(|e| format!("{}: {e}", names::node(node)))?);
        }
        Ok(())
    }
}

fn trap(args: &Args, trigger: Trigger) -> Trap {
    let kill = Box::new(move || trigger.pull());
    Trap { call: args.call, path: args.path.clone(), nth: args.nth, kill }
}

impl NodeFault for CrashPoint {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        // Many systems never rename a file.
        let call = match rng.below(20) {
            0..=9 => Call::Fsync,
            10..=18 => Call::Write,
            _ => Call::Rename,
        };
        let nth = log_between(rng, 1, NTH_MAX);
        let power = rng.chance(0.5);
        let torn = if power && rng.chance(0.5) { rng.between(10, 90) as f64 / 100.0 } else { 0.0 };
        let args = json!({ "call": call, "path": null, "nth": nth, "power": power, "torn": torn, "seed": draw_seed(rng) });
        NodeChoice::Anyone.add_to(args, rng, nodes, has_primary)
    }

    fn words(&self) -> String {
        "a call (open, create, read, write, fsync, rename, unlink, truncate, mkdir), nth=number, path=*.wal, power, no-power, torn=30%, seed=number".to_owned()
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        if let Some(call) = take_call(words) {
            args["call"] = json!(call);
        }
        if let Some(nth) = words.value("nth", "a number", |text| text.parse::<u64>().ok())? {
            args["nth"] = json!(nth);
        }
        for (word, power) in [("power", true), ("no-power", false)] {
            if words.flag(word) {
                args["power"] = json!(power);
            }
        }
        if let Some(torn) = words.value("torn", "a share such as 30%", share)? {
            args["torn"] = json!(torn);
        }
        read_path_and_seed(words, args)
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        Args::read(args).map(drop)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Stopped]
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let mut args = Args::read(&step.args)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let (alive, down) = some_running(cluster, &nodes, 0).await?;
        self.lost.lock().await.clear();
        let disks = disks_of(&self.context.disks, &nodes)?;
        let mut limit = Duration::from_millis(step.for_ms / 2);
        let (mut killed, mut armaments) =
            self.kill_at_call(cluster, &args, alive.clone(), &disks, limit).await?;
        if let Some(timeout) = self.fallback.timeout(&step.args).filter(|_| killed.is_empty()) {
            (args.call, args.nth, limit) = (Call::Write, 1, timeout);
            (killed, armaments) = self.kill_at_call(cluster, &args, alive, &disks, limit).await?;
        }
        self.fallback.record(!killed.is_empty());
        if killed.is_empty() {
            let path = args.path.as_deref().unwrap_or("*");
            let call = format!("{:?}", args.call).to_lowercase();
            let (nth, limit_ms) = (args.nth, limit.as_millis());
            return Err(format!(
                "none of {} reached {call} number {nth} on {path} within {limit_ms} ms",
                names::list(&nodes)
            ));
        }
        if args.power {
            self.cut_power(&args, &killed, disks).await?;
        }
        let mut at = Vec::new();
        for Armament { node, armed } in armaments {
            if let Some(hit) = blocking(move || armed.wait(HIT_TIMEOUT)).await? {
                let TrapHit { call, path, count } = hit;
                at.push(json!({ "node": node, "call": call, "path": path, "count": count }));
            }
        }
        Ok(json!({ "killed": killed, "armed": nodes, "down": down, "at": at }))
    }

    async fn probe(&self, cluster: &dyn Cluster) -> Probe {
        let mut probe = self.killed_nodes.look(cluster).await;
        let lost = self.lost.lock().await;
        for node in probe.seen.as_array_mut().into_iter().flatten() {
            let of_node = node["node"].as_u64().and_then(|index| lost.get(&(index as usize)));
            if let Some(of_node) = of_node {
                node["lost"] = json!(of_node);
            }
        }
        probe
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        self.killed_nodes.revive(cluster).await
    }
}
