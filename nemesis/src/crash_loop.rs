//! `crash-loop`: kills nodes repeatedly, each time shortly after they start; then they stay down
//! until heal.
//!
//! It tests recovery that the next crash interrupts.
//! Mechanism: see [`crate::lifecycle`]. The loop takes half of the fault's time at most, and then has fewer
//! rounds than asked for, but never fewer than two.
//! Proof: no process is left of any incarnation, each of which had its own init process and namespace,
//! and each node died in every round.
//! Args: [`selection`], `"times": 5` (deaths) and `"up_ms": 50` (from each start to the next death).

use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::arguments::{log_between, time_us};
use ordeal_core::{Cluster, Effect, Fault, FaultStep, Probe, Rng, Words};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::lifecycle::{KilledNodes, Termination};
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::{FaultContext, args, selection};

pub(crate) const NAME: &str = "crash-loop";
pub(crate) const ABOUT: &str = "kill nodes repeatedly, each time shortly after they restart";

const EXPECTED: &str = r#"{"nodes": …, "times": 2 to 100, "up_ms": 0 to 60000}"#;
/// Deaths.
const TIMES: (u64, u64) = (2, 100);
const UP_MS_MAX: u64 = 60_000;

pub(crate) fn build(_: &Arc<FaultContext>) -> Box<dyn Fault> {
    on_nodes((NAME, ABOUT), Setup::Nothing, CrashLoop::default())
}

#[derive(Default)]
struct CrashLoop {
    killed_nodes: KilledNodes,
    /// How often each node must have died.
    rounds: Mutex<usize>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    /// Read by [`selection::resolve`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    times: u64,
    up_ms: u64,
}

impl Args {
    fn read(args: &Value) -> Result<Self, String> {
        let read: Args = args::parse(args, EXPECTED)?;
        match (TIMES.0..=TIMES.1).contains(&read.times) && read.up_ms <= UP_MS_MAX {
            true => Ok(read),
            false => Err(args::wrong("out of bounds", EXPECTED, args)),
        }
    }
}

impl NodeFault for CrashLoop {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        // Mostly one node, sometimes more, up to the whole cluster.
        let mut args = match rng.chance(0.7) {
            true => json!({ "nodes": selection::some(rng, nodes, 1) }),
            false => selection::draw(rng, nodes, has_primary),
        };
        args["times"] = json!(rng.between(2, 8));
        args["up_ms"] = json!(log_between(rng, 5, 300));
        args
    }

    fn words(&self) -> String {
        "times=5, up=50ms".to_owned()
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        let times = |text: &str| text.parse().ok().filter(|n| (TIMES.0..=TIMES.1).contains(n));
        if let Some(times) = words.value("times", "2 to 100", times)? {
            args["times"] = json!(times);
        }
        let up_ms = |text: &str| Some(time_us(text)? / 1_000).filter(|&ms| ms <= UP_MS_MAX);
        if let Some(up_ms) = words.value("up", "a time up to 60s, e.g. 50ms", up_ms)? {
            args["up_ms"] = json!(up_ms);
        }
        Ok(())
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        Args::read(args).map(drop)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Stopped]
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let Args { times, up_ms, .. } = Args::read(&step.args)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let begun = Instant::now();
        let deadline = begun + Duration::from_millis(step.for_ms / 2);
        let first = self.killed_nodes.kill(cluster, &nodes, Termination::KILL).await?;
        let mut rounds = 1;
        while rounds < times as usize {
            self.killed_nodes.restart(cluster, &first.nodes).await?;
            let left = deadline.saturating_duration_since(Instant::now());
            tokio::time::sleep(Duration::from_millis(up_ms).min(left)).await;
            // A node may have exited before that.
            if first.nodes.iter().any(|&node| cluster.init_pid(node).is_some()) {
                self.killed_nodes.kill(cluster, &first.nodes, Termination::KILL).await?;
            }
            rounds += 1;
            if Instant::now() >= deadline {
                break;
            }
        }
        *self.rounds.lock().await = rounds;
        Ok(json!({
            "nodes": first.nodes,
            "already_down": first.already_down,
            "times": rounds,
            "took_ms": begun.elapsed().as_millis() as u64,
        }))
    }

    async fn probe(&self, cluster: &dyn Cluster) -> Probe {
        let rounds = *self.rounds.lock().await;
        let mut probe = self.killed_nodes.look(cluster).await;
        probe.proved &= self.killed_nodes.deaths().await.into_values().all(|deaths| deaths == rounds);
        probe
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        *self.rounds.lock().await = 0;
        self.killed_nodes.revive(cluster).await
    }
}
