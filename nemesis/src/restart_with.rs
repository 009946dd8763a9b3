//! `restart-with`: restarts nodes one by one with another program, other arguments or another environment: an upgrade,
//! a downgrade, a change of configuration. Heal restarts them as they were.
//!
//! Mechanism: changes the node's launch ([`Cluster::change_launch`]), which also applies if another fault restarts the
//! node; then a rolling restart, see [`crate::lifecycle`].
//! Proof: how each node's processes were actually started, according to the kernel ([`compare`]); before and after
//! heal.
//! Args: [`selection`], and at least one of `"program": "/path"`, `"args": ["--flag"]` (after the target's own) and
//! `"env": {"K": "V"}`; optionally `"signal": "SIGKILL"`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use ordeal_core::{Cluster, Effect, Fault, FaultStep, LaunchChange, Probe, Words};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::args::{self, Fatal};
use crate::lifecycle::{KilledNodes, Rolling, roll};
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::started::compare;
use crate::{FaultContext, selection};

pub(crate) const NAME: &str = "restart-with";
pub(crate) const ABOUT: &str =
    "restart nodes one by one with another program, arguments or environment; undone on heal";
/// Arguments for the nodes of `ordeal fault test`.
pub(crate) const EXAMPLE: &str = "n1, arg=--upgraded";

const EXPECTED: &str = r#"{"nodes": …} with at least one of "program": "/path", "args": ["--flag"] and "env": {"K": "V"}, optionally with "signal": "SIGKILL""#;
const WORDS: &str =
    "at least one of program=/path, arg=--flag and env=K=V (the last two can be repeated), a signal";
/// How long each node may take on heal to exit and be ready again, before the next one follows.
const HEAL_TURN: Duration = Duration::from_secs(3);

pub(crate) fn build(_: &Arc<FaultContext>) -> Box<dyn Fault> {
    on_nodes((NAME, ABOUT), Setup::Nothing, RestartWith::default())
}

#[derive(Default)]
struct RestartWith {
    killed_nodes: KilledNodes,
    changed: Mutex<Changed>,
}

/// What this fault has changed.
#[derive(Default)]
struct Changed {
    nodes: BTreeSet<usize>,
    /// The environment variables that they got.
    env: Vec<(String, String)>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    /// Read by [`selection::resolve`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    #[serde(default)]
    program: Option<PathBuf>,
    #[serde(default)]
    args: Vec<String>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    /// Operators ask a program to exit before they replace it.
    #[serde(default = "politely")]
    signal: Fatal,
}

fn politely() -> Fatal {
    Fatal(Signal::SIGTERM)
}

impl Args {
    fn read(args: &Value) -> Result<(Self, LaunchChange), String> {
        let read: Args = args::parse(args, EXPECTED)?;
        let change = read.change().map_err(|why| args::wrong(&why, EXPECTED, args))?;
        Ok((read, change))
    }

    fn changes_nothing(&self) -> bool {
        self.program.is_none() && self.args.is_empty() && self.env.is_empty()
    }

    fn change(&self) -> Result<LaunchChange, String> {
        if self.changes_nothing() {
            return Err("no change is given".to_owned());
        }
        let (program, args) = (self.program.clone(), self.args.clone());
        let env: Vec<_> = self.env.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
        if let Some(program) = program.as_ref().filter(|p| !p.is_absolute()) {
            return Err(format!("the program {} needs an absolute path", program.display()));
        }
        Ok(LaunchChange { program, args, env })
    }
}

/// Only the nodes are drawn; the change must be given, or `inject` fails.
impl NodeFault for RestartWith {
    fn words(&self) -> String {
        WORDS.to_owned()
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        let absolute = |path: &str| path.starts_with('/').then(|| path.to_owned());
        let program = words.value("program", "an absolute path", absolute)?;
        let mut extra: Vec<String> = Vec::new();
        while let Some(arg) = words.value("arg", "an argument", |arg| Some(arg.to_owned()))? {
            extra.push(arg);
        }
        let mut env = BTreeMap::new();
        let pair = |text: &str| text.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned()));
        while let Some((key, value)) = words.value("env", "K=V", pair)? {
            env.insert(key, value);
        }
        if let Some(signal) = Fatal::read(words) {
            args["signal"] = json!(signal);
        }
        args["program"] = json!(program);
        args["args"] = json!(extra);
        args["env"] = json!(env);
        Ok(())
    }

    fn complete(&self, args: &Value) -> Result<(), String> {
        match args::parse::<Args>(args, EXPECTED)?.changes_nothing() {
            true => Err(format!("no change is given; expected {WORDS}")),
            false => Ok(()),
        }
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        Args::read(args).map(drop)
    }

    fn effects(&self, args: &Value) -> Vec<Effect> {
        Fatal::effects(args, true)
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let (asked, change) = Args::read(&step.args)?;
        let order = selection::resolve(&step.args, cluster).await?;
        // What an image has shows when its node starts.
        let on_this_machine = order.iter().any(|&node| cluster.container(node).is_none());
        if let Some(program) = change.program.as_ref().filter(|program| on_this_machine && !program.is_file())
        {
            return Err(format!("there is no program {}", program.display()));
        }
        // Includes nodes that are down: the change applies when they are started.
        {
            let mut changed = self.changed.lock().await;
            changed.nodes.extend(&order);
            changed.env.clone_from(&change.env);
        }
        let time = Duration::from_millis(step.for_ms / 2);
        let rolling = Rolling { order: &order, signal: asked.signal, time };
        let change = |node| cluster.change_launch(node, NAME, change.clone());
        let turns = roll(&self.killed_nodes, cluster, rolling, change).await?;
        Ok(json!({ "nodes": order, "signal": asked.signal.0.as_str(), "turns": turns }))
    }

    async fn probe(&self, cluster: &dyn Cluster) -> Probe {
        let changed = self.changed.lock().await.nodes.clone();
        let mut probe = self.killed_nodes.look(cluster).await;
        let (as_told, seen) = compare(cluster, &changed, &[]).await;
        probe.proved &= as_told && !changed.is_empty();
        Probe { proved: probe.proved, seen: json!({ "lives": probe.seen, "started": seen }) }
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let mut changed = self.changed.lock().await;
        let order: Vec<usize> = changed.nodes.iter().copied().collect();
        // Nodes that are down will start unchanged; all others are restarted.
        order.iter().for_each(|&node| cluster.change_launch(node, NAME, LaunchChange::default()));
        let time = HEAL_TURN * order.len() as u32;
        let rolling = Rolling { order: &order, signal: politely(), time };
        roll(&self.killed_nodes, cluster, rolling, |_| {}).await?;
        let lives = self.killed_nodes.revive(cluster).await?;
        let (as_told, seen) = compare(cluster, &changed.nodes, &changed.env).await;
        let proved = lives.proved && as_told;
        if proved {
            *changed = Changed::default();
        }
        Ok(Probe { proved, seen: json!({ "lives": lives.seen, "started": seen }) })
    }
}
