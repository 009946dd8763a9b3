//! `upgrade`: restarts nodes one by one in another version of the system, which they keep.
//!
//! Without a requested time, this is a complete upgrade: the nodes follow in random order, spread over the load, so
//! that both versions run together for a long time. On request, some are downgraded in between. After the last node,
//! the system is told that the upgrade is complete ([`Cluster::finalise`]).
//!
//! Mechanism: sets the node's version ([`Cluster::set_version`]), which also applies if another fault restarts the
//! node; then a restart, see [`crate::lifecycle`].
//! Proof: according to the kernel, the node was started as this version is started.
//! Args: `{"nodes": ["n2"], "version": "3.5"}`, and `"finalise": true` if this completes the upgrade.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use ordeal_core::{
    Aim, Applies, BoxFuture, Cluster, Effect, Fault, FaultStep, Lock, Machine, Probe, Rng, Words,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::args::{self, Fatal};
use crate::lifecycle::{KilledNodes, Rolling, roll};
use crate::started::compare;
use crate::{FaultContext, locks, selection};

/// Its name.
pub const NAME: &str = "upgrade";
pub(crate) const ABOUT: &str = "restart nodes one by one in another version of the system, and keep it";
/// Arguments for a target with a version called `next`.
pub(crate) const EXAMPLE: &str = "to=next";

const EXPECTED: &str =
    r#"{"nodes": ["n2"], "version": "3.5"}, with "finalise": true if this completes the upgrade"#;
const WORDS: &str = "to=VERSION";
/// The part of the load in which nodes are upgraded. Before and after it, all nodes run the same version.
const FROM: f64 = 0.1;
const UNTIL: f64 = 0.8;
/// How long each heal repeats a failing [`Cluster::finalise`]: the system may not be ready for it yet.
const FINALISE_RETRIES: Duration = Duration::from_secs(5);
const ASK_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) fn build(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    Box::new(Upgrade {
        context: Arc::clone(context),
        killed_nodes: KilledNodes::default(),
        state: Mutex::default(),
    })
}

struct Upgrade {
    context: Arc<FaultContext>,
    killed_nodes: KilledNodes,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The nodes that were upgraded last.
    nodes: BTreeSet<usize>,
    /// The version whose upgrade is still to be finalised.
    to_finalise: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    /// Read by [`selection::resolve`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    version: String,
    #[serde(default)]
    finalise: bool,
}

/// The arguments of one restart.
fn turn(node: usize, version: &str) -> Value {
    json!({ "nodes": [node], "version": version })
}

fn version(words: &mut Words) -> Result<String, String> {
    let version = words.value("to", "a version", |text| (!text.is_empty()).then(|| text.to_owned()))?;
    version.ok_or_else(|| "the version is missing: say `to=VERSION`".to_owned())
}

impl Upgrade {
    async fn restart(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let Args { version, finalise, .. } = args::parse(&step.args, EXPECTED)?;
        let mut order = selection::resolve(&step.args, cluster).await?;
        let meant = order.iter().copied().collect();
        order.retain(|&node| cluster.version(node).as_deref() != Some(&version));
        let mut state = self.state.lock().await;
        state.nodes = meant;
        // All nodes have the same versions, so if the first one accepts this, all do.
        let set = order.first().map(|&node| cluster.set_version(node, &version));
        set.transpose()?;
        let time = Duration::from_millis(step.for_ms);
        let rolling = Rolling { order: &order, signal: Fatal(Signal::SIGTERM), time };
        if finalise {
            // Nodes that join later start in the new version.
            let _members = self.context.members.lock().await;
            let later = cluster.joined()..cluster.spec().nodes.len();
            later.for_each(|node| _ = cluster.set_version(node, &version));
        }
        let change = |node| _ = cluster.set_version(node, &version);
        let turns = roll(&self.killed_nodes, cluster, rolling, change).await?;
        state.to_finalise = finalise.then(|| version.clone());
        Ok(json!({ "nodes": order, "version": version, "turns": turns }))
    }

    async fn look(&self, cluster: &dyn Cluster) -> Probe {
        let state = self.state.lock().await;
        let (as_told, seen) = compare(cluster, &state.nodes, &[]).await;
        Probe { proved: as_told && !state.nodes.is_empty(), seen }
    }

    /// Undoes nothing. Finalises the upgrade if it is complete.
    async fn conclude(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let lives = self.killed_nodes.revive(cluster).await?;
        let mut state = self.state.lock().await;
        let deadline = Instant::now() + FINALISE_RETRIES;
        while let Some(version) = &state.to_finalise {
            match cluster.finalise(version).await {
                Ok(()) => state.to_finalise = None,
                Err(why) if Instant::now() >= deadline => {
                    return Err(format!("the upgrade to {version} was not finalised: {why}"));
                }
                Err(_) => tokio::time::sleep(ASK_INTERVAL).await,
            }
        }
        let versions: Vec<_> = (0..cluster.joined()).map(|node| cluster.version(node)).collect();
        Ok(Probe { proved: lives.proved, seen: json!({ "lives": lives.seen, "versions": versions }) })
    }
}

impl Fault for Upgrade {
    fn name(&self) -> &'static str {
        NAME
    }

    fn about(&self) -> &'static str {
        ABOUT
    }

    fn applies(&self, _: &Machine, _: usize) -> Applies {
        match self.context.version {
            Some(_) => Applies::Yes,
            None => Applies::No("the target has only one version".to_owned()),
        }
    }

    /// Its duration is only a time limit.
    fn lasts(&self) -> bool {
        false
    }

    fn course(
        &self,
        mut words: Words,
        rng: &mut Rng,
        duration_ms: u64,
        nodes: usize,
    ) -> Result<Option<Vec<FaultStep>>, String> {
        let to = version(&mut words)?;
        let back = words.flag("roll-back");
        words.finish(&format!("{WORDS}, and roll-back"))?;
        let mut order: Vec<usize> = (0..nodes).collect();
        rng.shuffle(&mut order);
        let mut turns: Vec<Value> = Vec::new();
        if let Some(first) = self.context.version.as_deref().filter(|_| back) {
            // Half of the nodes are upgraded, some of these are downgraded, and then the upgrade starts again.
            let upgraded = nodes.div_ceil(2);
            let returning = rng.between(1, upgraded as u64) as usize;
            turns.extend(order[..upgraded].iter().map(|&node| turn(node, &to)));
            turns.extend(order[..returning].iter().map(|&node| turn(node, first)));
            order = [&order[upgraded..], &order[..returning]].concat();
        }
        turns.extend(order.iter().map(|&node| turn(node, &to)));
        // The last step is for all nodes, including any that could not be upgraded before.
        turns.pop();
        turns.push(json!({ "nodes": "all", "version": to, "finalise": true }));
        let begin_ms = (duration_ms as f64 * FROM) as u64;
        let turn_ms = ((duration_ms as f64 * (UNTIL - FROM)) as u64 / turns.len() as u64).max(1);
        let step = |(at, args)| FaultStep {
            at_ms: begin_ms + at as u64 * turn_ms,
            for_ms: turn_ms,
            fault: NAME.to_owned(),
            args,
            trigger: None,
        };
        Ok(Some(turns.into_iter().enumerate().map(step).collect()))
    }

    /// Draws only the nodes; the version must be given, or `inject` fails.
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        selection::draw(rng, nodes, has_primary)
    }

    fn read(
        &self,
        mut words: Words,
        rng: &mut Rng,
        nodes: usize,
        has_primary: bool,
    ) -> Result<Value, String> {
        let version = version(&mut words)?;
        let args = json!({ "nodes": "all", "version": version });
        let mut args = selection::finish(words, rng, nodes, has_primary, args, WORDS)?;
        args["finalise"] = json!(args["nodes"] == "all");
        Ok(args)
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        args::parse::<Args>(args, EXPECTED)?;
        selection::check(args, nodes)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Stopped, Effect::Restarted, Effect::VersionChanged]
    }

    fn aim<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(async move {
            let mut aim = locks::aim_at(NAME, args, &selection::resolve(args, cluster).await?);
            // The steps of an upgrade follow one another.
            aim.locks.push(Lock::cluster(NAME));
            Ok(Some(aim))
        })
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
        Box::pin(self.conclude(cluster))
    }
}
