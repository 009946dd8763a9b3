//! `power-loss`: kills all selected nodes at the same time and discards what they had not synced.
//! `torn-write`: the same, but the power failed while the disk was writing: each unsynced page
//! survives with some probability.
//!
//! Mechanism: `SIGKILL` ([`crate::lifecycle`]), then the disk reverts to its last synced state
//! ([`crate::disk::Disk::crash`]). On heal, the nodes start with the remaining data.
//! Proof: no process of the nodes is left, and the disk has no unsynced data.
//! Source: Pillai et al., All File Systems Are Not Created Equal, OSDI 2014.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordeal_core::arguments::share;
use ordeal_core::{Cluster, Effect, Fault, FaultStep, Probe, Rng, Words, names};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::{NodeChoice, checked_share, disks_of, draw_seed, read_seed};
use crate::args::parse;
use crate::disk::{Disk, Lost, Unsynced};
use crate::lifecycle::{KilledNodes, Termination};
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::nodes::running;
use crate::processes::blocking;
use crate::{FaultContext, selection};

pub(crate) const NAME: &str = "power-loss";
pub(crate) const ABOUT: &str = "kill nodes and discard everything they wrote but did not sync";
pub(crate) const TORN_NAME: &str = "torn-write";
pub(crate) const TORN_ABOUT: &str =
    "kill nodes and discard some of the pages that they wrote but did not sync";

pub(crate) fn build(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    build_either((NAME, ABOUT), false, context)
}

pub(crate) fn build_torn(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    build_either((TORN_NAME, TORN_ABOUT), true, context)
}

fn build_either(
    title: (&'static str, &'static str),
    torn: bool,
    context: &Arc<FaultContext>,
) -> Box<dyn Fault> {
    let fault = PowerLoss {
        torn,
        context: Arc::clone(context),
        killed_nodes: KilledNodes::default(),
        losses: Mutex::default(),
    };
    on_nodes(title, Setup::Disks(Arc::clone(context)), fault)
}

struct PowerLoss {
    /// Whether unsynced pages can survive.
    torn: bool,
    context: Arc<FaultContext>,
    killed_nodes: KilledNodes,
    /// What each killed node lost.
    losses: Mutex<BTreeMap<usize, Loss>>,
}

struct Loss {
    disk: Arc<Disk>,
    before: Unsynced,
    lost: Lost,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Plain {
    #[serde(rename = "nodes")]
    _nodes: Value,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Torn {
    #[serde(rename = "nodes")]
    _nodes: Value,
    /// The probability that an unsynced page survives.
    torn: f64,
    seed: u64,
}

impl PowerLoss {
    fn torn_and_seed(&self, args: &Value) -> Result<(f64, u64), String> {
        if self.torn {
            let read: Torn = parse(args, r#"{"nodes": …, "torn": 0 to 1, "seed": number}"#)?;
            return Ok((checked_share("torn", read.torn, args)?, read.seed));
        }
        parse::<Plain>(args, r#"{"nodes": …}"#).map(|_| (0.0, 0))
    }
}

/// What each disk would lose in a power loss now.
fn measure(disks: Vec<(usize, Arc<Disk>)>) -> Vec<(usize, Arc<Disk>, Unsynced)> {
    let measure = |(node, disk): (usize, Arc<Disk>)| {
        let unsynced = disk.unsynced();
        (node, disk, unsynced)
    };
    disks.into_iter().map(measure).collect()
}

/// Whether everything written had been synced.
fn is_nothing(lost: &Lost) -> bool {
    lost.pages + lost.pages_kept + lost.tail_bytes + lost.directory_ops == 0
}

impl NodeFault for PowerLoss {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        let args = match self.torn {
            true => json!({ "torn": rng.between(10, 90) as f64 / 100.0, "seed": draw_seed(rng) }),
            false => json!({}),
        };
        NodeChoice::OftenAll.add_to(args, rng, nodes, has_primary)
    }

    fn words(&self) -> String {
        let words =
            if self.torn { "the probability that a page survives (30%), seed=number" } else { "nothing" };
        words.to_owned()
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        if !self.torn {
            return Ok(());
        }
        if let Some(torn) = words.take(share) {
            args["torn"] = json!(torn);
        }
        read_seed(words, args)
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        self.torn_and_seed(args).map(drop)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Stopped]
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let (torn, seed) = self.torn_and_seed(&step.args)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let running: Vec<usize> = running(cluster, &nodes).await?.0.iter().map(|life| life.node).collect();
        let before = disks_of(&self.context.disks, &running)?;
        let before = blocking(move || measure(before)).await?;
        let killed = self.killed_nodes.kill(cluster, &nodes, Termination::KILL).await?;
        let mut losses = self.losses.lock().await;
        losses.clear();
        let mut report = Vec::new();
        for (node, disk, before) in before.into_iter().filter(|(node, ..)| killed.nodes.contains(node)) {
            let of_node = seed.wrapping_add(node as u64);
            let (disk, lost) = blocking(move || (Arc::clone(&disk), disk.crash(torn, of_node))).await?;
            let lost = lost.map_err(|e| format!("{}: {e}", names::node(node)))?;
            report.push(json!({ "node": node, "lost": lost }));
            losses.insert(node, Loss { disk, before, lost });
        }
        let mut installed =
            json!({ "nodes": killed.nodes, "already_down": killed.already_down, "losses": report });
        if losses.values().all(|loss| is_nothing(&loss.lost)) {
            installed["nothing_unsynced"] = json!(true);
        }
        Ok(installed)
    }

    async fn probe(&self, cluster: &dyn Cluster) -> Probe {
        let mut probe = self.killed_nodes.look(cluster).await;
        let losses = self.losses.lock().await;
        let Some(seen) = probe.seen.as_array_mut() else { return probe };
        for node in seen {
            let loss = node["node"].as_u64().and_then(|index| losses.get(&(index as usize)));
            let Some(loss) = loss else {
                probe.proved = false;
                node["lost"] = Value::Null;
                continue;
            };
            let disk = Arc::clone(&loss.disk);
            let now = blocking(move || disk.unsynced()).await;
            probe.proved &= now.as_ref().is_ok_and(|now| now.files == 0 && now.directory_ops == 0);
            node["unsynced_before"] = json!(loss.before);
            node["lost"] = json!(loss.lost);
            node["unsynced"] = now.map_or_else(|why| json!(why), |now| json!(now));
            if is_nothing(&loss.lost) {
                node["nothing_unsynced"] = json!(true);
            }
        }
        probe
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let probe = self.killed_nodes.revive(cluster).await?;
        if probe.proved {
            self.losses.lock().await.clear();
        }
        Ok(probe)
    }
}
