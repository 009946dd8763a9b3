//! `rolling-restart`: restarts nodes one by one, each when the previous one is ready, as an
//! operator would.
//!
//! Mechanism: see [`crate::lifecycle`]. The nodes share half of the fault's duration; a node that is not ready when its
//! share is over does not delay the next one.
//! Proof: no old process of any node is left, and each node has a new init process.
//! Args: `{"order": ["n3", "n1", "n2"]}`, and optionally `"signal": "SIGTERM"`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Aim, BoxFuture, Cluster, Effect, Fault, FaultStep, Probe, Rng, Words};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::args::{self, Fatal};
use crate::lifecycle::{KilledNodes, Rolling, roll};
use crate::{FaultContext, locks, selection};

pub(crate) const NAME: &str = "rolling-restart";
pub(crate) const ABOUT: &str = "restart nodes one by one, each when the previous one is ready";

const EXPECTED: &str = r#"{"order": ["n3", "n1", "n2"]}, each node once, optionally with "signal": "SIGTERM" or another that ends a node"#;
const WORDS: &str =
    "nodes: names in restart order (n3, n1), a number of nodes, one, minority, majority or all";

pub(crate) fn build(_: &Arc<FaultContext>) -> Box<dyn Fault> {
    Box::new(RollingRestart::default())
}

#[derive(Default)]
struct RollingRestart {
    killed_nodes: KilledNodes,
    /// The nodes of the current injection.
    order: Mutex<Vec<usize>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    order: Vec<usize>,
    #[serde(default)]
    signal: Fatal,
}

impl Args {
    fn read(args: &Value, nodes: usize) -> Result<Self, String> {
        let read: Args = args::parse(args, EXPECTED)?;
        let each_once = selection::checked(&read.order, nodes).and_then(|nodes| {
            if nodes.len() == read.order.len() { Ok(()) } else { Err("a node is named twice".to_owned()) }
        });
        each_once.map(|()| read).map_err(|why| args::wrong(&why, EXPECTED, args))
    }
}

impl RollingRestart {
    async fn restart(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let Args { mut order, signal } = Args::read(&step.args, cluster.spec().nodes.len())?;
        order.retain(|&node| node < cluster.joined());
        self.order.lock().await.clone_from(&order);
        let time = Duration::from_millis(step.for_ms / 2);
        let turns =
            roll(&self.killed_nodes, cluster, Rolling { order: &order, signal, time }, |_| {}).await?;
        Ok(json!({ "order": order, "signal": signal.0.as_str(), "turns": turns }))
    }

    async fn look(&self, cluster: &dyn Cluster) -> Probe {
        let order: BTreeSet<usize> = self.order.lock().await.iter().copied().collect();
        let mut probe = self.killed_nodes.look(cluster).await;
        probe.proved &= self.killed_nodes.deaths().await.into_keys().eq(order);
        probe
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        self.order.lock().await.clear();
        self.killed_nodes.revive(cluster).await
    }
}

impl Fault for RollingRestart {
    fn name(&self) -> &'static str {
        NAME
    }

    fn about(&self) -> &'static str {
        ABOUT
    }

    fn draw(&self, rng: &mut Rng, nodes: usize, _: bool) -> Value {
        let mut order: Vec<usize> = (0..nodes).collect();
        rng.shuffle(&mut order);
        let signal = if rng.chance(0.5) { "SIGKILL" } else { "SIGTERM" };
        json!({ "order": order, "signal": signal })
    }

    fn read(
        &self,
        mut words: Words,
        rng: &mut Rng,
        nodes: usize,
        has_primary: bool,
    ) -> Result<Value, String> {
        let mut args = self.draw(rng, nodes, has_primary);
        if let Some(signal) = Fatal::read(&mut words) {
            args["signal"] = json!(signal);
        }
        let mut named = Vec::new();
        while let Some(number) = words.take(|word| word.strip_prefix('n')?.parse::<usize>().ok()) {
            named.push(number.checked_sub(1).ok_or("nodes are n1, n2, …")?);
        }
        if !named.is_empty() {
            if selection::checked(&named, nodes)?.len() != named.len() {
                return Err("a node is named twice".to_owned());
            }
            args["order"] = json!(named);
        } else if !words.flag("all")
            && let Some(some) = selection::read_count(&mut words, nodes)?
        {
            // The order is drawn already.
            let mut order: Vec<Value> = args["order"].as_array().cloned().unwrap_or_default();
            order.truncate(some);
            args["order"] = json!(order);
        }
        words.finish(&format!("a signal ({}), and {WORDS}", args::FATAL_WORDS)).map(|()| args)
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        Args::read(args, nodes).map(drop)
    }

    fn effects(&self, args: &Value) -> Vec<Effect> {
        Fatal::effects(args, true)
    }

    fn aim<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(async move {
            let Args { order, .. } = Args::read(args, cluster.spec().nodes.len())?;
            Ok(Some(locks::aim_at(NAME, args, &order)))
        })
    }

    fn another(&self) -> Option<Box<dyn Fault>> {
        Some(Box::new(RollingRestart::default()))
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(self.restart(cluster, step))
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(self.look(cluster))
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(self.heal(cluster))
    }
}
