//! `kill`: kills all selected nodes at the same time, and restarts them on heal or at once.
//!
//! Mechanism and proof: see [`crate::lifecycle`]. Mostly by `SIGKILL`; now
//! and then by `SIGTERM`, as an operator would, followed by `SIGKILL` if they take over half of
//! the fault's time.
//! Args: [`selection`], and optionally `"restart": "at-once"` and `"signal": "SIGTERM"`.

use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use ordeal_core::{Cluster, Effect, Fault, FaultStep, Probe, Rng, Words};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::args::{self, Fatal};
use crate::lifecycle::{KilledNodes, Termination};
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::{FaultContext, selection};

pub(crate) const NAME: &str = "kill";
pub(crate) const ABOUT: &str =
    "kill nodes, mostly with SIGKILL, and restart them with their data on heal or at once";

const EXPECTED: &str = r#"{"nodes": …}, optionally with "restart": "at-once" or "on-heal", and "signal": "SIGTERM" or another that ends a node"#;

pub(crate) fn build(_: &Arc<FaultContext>) -> Box<dyn Fault> {
    on_nodes((NAME, ABOUT), Setup::Nothing, Kill::default())
}

/// These words, with the defaults for the restart and the signal if they name none.
pub(crate) fn with_defaults(words: &Words) -> Words {
    let restart = words.are_all(|word| word != "at-once" && word != "on-heal").then_some("on-heal");
    let signal = Fatal::read(&mut words.clone()).is_none().then_some("SIGKILL");
    restart.into_iter().chain(signal).fold(words.clone(), |words, default| words.and(Words::parse(default)))
}

#[derive(Default)]
struct Kill {
    killed_nodes: KilledNodes,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    /// Read by [`selection::resolve`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    #[serde(default)]
    restart: Restart,
    #[serde(default)]
    signal: Fatal,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Restart {
    #[default]
    OnHeal,
    AtOnce,
}

impl NodeFault for Kill {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        let mut args = selection::draw(rng, nodes, has_primary);
        if rng.chance(0.25) {
            args["restart"] = json!("at-once");
        }
        if rng.chance(0.15) {
            args["signal"] = json!("SIGTERM");
        }
        args
    }

    fn words(&self) -> String {
        format!("at-once or on-heal, a signal ({})", args::FATAL_WORDS)
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        if let Some(restart) = ["at-once", "on-heal"].into_iter().find(|word| words.flag(word)) {
            args["restart"] = json!(restart);
        }
        if let Some(signal) = Fatal::read(words) {
            args["signal"] = json!(signal);
        }
        Ok(())
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        args::parse::<Args>(args, EXPECTED).map(drop)
    }

    fn effects(&self, args: &Value) -> Vec<Effect> {
        Fatal::effects(args, args["restart"] == "at-once")
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let Args { restart, signal: Fatal(signal), .. } = args::parse(&step.args, EXPECTED)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let timeout = Duration::from_millis(step.for_ms / 2);
        let killed = self.killed_nodes.kill(cluster, &nodes, Termination { signal, timeout }).await?;
        let mut done = json!({ "nodes": killed.nodes, "already_down": killed.already_down });
        if signal != Signal::SIGKILL {
            let forced: Vec<_> = killed.nodes.iter().filter(|node| !killed.exited.contains(node)).collect();
            done["signal"] = json!(signal.as_str());
            done["ended_by_itself"] = json!(killed.exited);
            done["killed"] = json!(forced);
        }
        if restart == Restart::AtOnce {
            self.killed_nodes.restart(cluster, &killed.nodes).await?;
            done["restart"] = json!("at-once");
        }
        Ok(done)
    }

    async fn probe(&self, cluster: &dyn Cluster) -> Probe {
        self.killed_nodes.look(cluster).await
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        self.killed_nodes.revive(cluster).await
    }
}
