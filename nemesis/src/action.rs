//! `action`: runs an operator action from the target's manifest while the system runs, such as a failover, a
//! compaction, a backup or a schema change.
//!
//! Mechanism: the action's `run` command, for each selected node.
//! Proof: its `verify` command succeeds; without one, that `run` did. Heal: its `undo` command succeeds on every node
//! where the action was started, even if it failed there, since it may have had a partial effect; without one, the
//! effect stays.
//! Args: [`selection`], and `"action": "compact"`.

use std::sync::Arc;

use ordeal_core::{
    ActionPart, Aim, Applies, BoxFuture, Cluster, Effect, Fault, FaultStep, Machine, Probe, Rng, Words, names,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::{FaultContext, args, locks, selection};

pub(crate) const NAME: &str = "action";
pub(crate) const ABOUT: &str =
    "run an operator action from the target's manifest, such as a failover, a compaction or a backup";

const EXPECTED: &str = r#"{"nodes": ["n2"], "action": "compact"}"#;

pub(crate) fn build(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    Box::new(Action { known: context.actions.clone(), done: Mutex::default() })
}

struct Action {
    /// The names of the target's actions.
    known: Vec<String>,
    /// The action that was started and not undone yet, and its nodes.
    done: Mutex<Option<(String, Vec<usize>)>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    /// Read by [`selection::resolve`].
    #[serde(rename = "nodes")]
    _nodes: Value,
    action: String,
}

impl Action {
    /// Runs a part of the action on this node. Returns whether the action has this part.
    async fn act(cluster: &dyn Cluster, action: &str, part: ActionPart, node: usize) -> Result<bool, String> {
        let acted = cluster.act(action, part, node).await;
        acted.map_err(|why| format!("{action} at {}: {why}", names::node(node)))
    }

    async fn begin(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let Args { action, .. } = args::parse(&step.args, EXPECTED)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let mut done = self.done.lock().await;
        let (_, begun) = done.insert((action.clone(), Vec::new()));
        for &node in &nodes {
            begun.push(node);
            Self::act(cluster, &action, ActionPart::Run, node).await?;
        }
        Ok(json!({ "action": action, "nodes": nodes }))
    }

    async fn look(&self, cluster: &dyn Cluster) -> Probe {
        let Some((action, nodes)) = self.done.lock().await.clone() else {
            return Probe::failed("no action was run");
        };
        let mut verified = false;
        for node in nodes {
            match Self::act(cluster, &action, ActionPart::Verify, node).await {
                Ok(there) => verified = there,
                Err(why) => return Probe::failed(&why),
            }
        }
        Probe { proved: true, seen: json!({ "verified": verified }) }
    }

    async fn take_back(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let mut done = self.done.lock().await;
        let Some((action, nodes)) = &mut *done else {
            return Ok(Probe { proved: true, seen: json!("no action was run") });
        };
        let (mut undone, mut left, mut errors) = (false, Vec::new(), Vec::new());
        for &node in &*nodes {
            match Self::act(cluster, action, ActionPart::Undo, node).await {
                Ok(there) => undone = there,
                Err(why) => {
                    left.push(node);
                    errors.push(why);
                }
            }
        }
        if !left.is_empty() {
            // The next attempt only includes these.
            *nodes = left;
            return Err(errors.join("; "));
        }
        *done = None;
        Ok(Probe { proved: true, seen: json!({ "undone": undone }) })
    }
}

impl Fault for Action {
    fn name(&self) -> &'static str {
        NAME
    }

    fn about(&self) -> &'static str {
        ABOUT
    }

    fn applies(&self, _: &Machine, _: usize) -> Applies {
        match self.known.is_empty() {
            true => Applies::No("the target's manifest has no `[actions]`".to_owned()),
            false => Applies::Yes,
        }
    }

    fn draw(&self, rng: &mut Rng, nodes: usize, _: bool) -> Value {
        let action = if self.known.is_empty() { "" } else { rng.pick(&self.known) };
        json!({ "nodes": selection::some(rng, nodes, 1), "action": action })
    }

    fn read(
        &self,
        mut words: Words,
        rng: &mut Rng,
        nodes: usize,
        has_primary: bool,
    ) -> Result<Value, String> {
        let mut args = self.draw(rng, nodes, has_primary);
        let known = |word: &str| self.known.iter().find(|known| *known == word).cloned();
        let mut named = Vec::new();
        while let Some(action) = words.take(known) {
            named.push(action);
        }
        if !named.is_empty() {
            args["action"] = json!(rng.pick(&named));
        }
        selection::finish(
            words,
            rng,
            nodes,
            has_primary,
            args,
            &format!("actions ({})", self.known.join(", ")),
        )
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        let Args { action, .. } = args::parse(args, EXPECTED)?;
        if !self.known.contains(&action) {
            return Err(format!("there is no action `{action}`; there are {}", self.known.join(", ")));
        }
        selection::check(args, nodes)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Operated]
    }

    fn aim<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(
            async move { Ok(Some(locks::aim_at(NAME, args, &selection::resolve(args, cluster).await?))) },
        )
    }

    fn another(&self) -> Option<Box<dyn Fault>> {
        Some(Box::new(Action { known: self.known.clone(), done: Mutex::default() }))
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(self.begin(cluster, step))
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(self.look(cluster))
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(self.take_back(cluster))
    }
}
