//! `join`: starts a new node during the run and adds it to the system's membership. It stays.
//!
//! Mechanism: the node's process starts like all others, in namespaces that exist from the beginning. Then the target
//! asks the system to add it ([`ordeal_core::Membership`]), repeatedly until the system accepts, for at most half the
//! fault's duration. Heal repeats this for nodes that the system has not accepted yet.
//! Proof: the system confirmed that it added the node, and a process of the node runs.
//! Args: none. Each injection adds the next node.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::{
    Aim, Applies, BoxFuture, Cluster, Effect, Fault, FaultStep, Lock, Machine, Probe, Rng, Words,
};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::FaultContext;

/// Its name.
pub const NAME: &str = "join";
pub(crate) const ABOUT: &str = "add a node to the running system";

/// Without a requested time, nodes join in this first part of the load.
const JOIN_PART: f64 = 0.5;
/// Interval between attempts to add a node.
const ASK_INTERVAL: Duration = Duration::from_millis(50);
/// The longest wait on heal: all other faults have ended by then, or will soon.
const HEAL_TIMEOUT: Duration = Duration::from_secs(5);

const WORDS: &str = "no arguments: the nodes join in their order";

pub(crate) fn build(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    Box::new(Join { context: Arc::clone(context), added: Mutex::default() })
}

struct Join {
    context: Arc<FaultContext>,
    /// The last node that the system added since the last injection.
    added: Mutex<Option<usize>>,
}

impl Join {
    async fn start(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let mut members = self.context.members.lock().await;
        let begun = Instant::now();
        let deadline = begun + Duration::from_millis(step.for_ms / 2);
        *self.added.lock().await = None;
        if members.leaving {
            return Err("another node is still leaving".to_owned());
        }
        let node = cluster.start_next().await?;
        members.unannounced.push(node);
        self.tell(&mut members.unannounced, cluster, deadline).await?;
        Ok(json!({ "node": node, "after_ms": begun.elapsed().as_millis() as u64 }))
    }

    /// Adds every node that the system has not accepted yet.
    async fn tell(
        &self,
        unannounced: &mut Vec<usize>,
        cluster: &dyn Cluster,
        deadline: Instant,
    ) -> Result<(), String> {
        while let Some(&node) = unannounced.first() {
            while let Err(why) = cluster.announce(node).await {
                if Instant::now() >= deadline {
                    return Err(format!("{} has not joined yet: {why}", cluster.spec().nodes[node].id));
                }
                tokio::time::sleep(ASK_INTERVAL).await;
            }
            unannounced.remove(0);
            *self.added.lock().await = Some(node);
        }
        Ok(())
    }

    async fn look(&self, cluster: &dyn Cluster) -> Probe {
        let members = self.context.members.lock().await;
        match *self.added.lock().await {
            Some(node) => {
                let init = cluster.init_pid(node);
                let seen = json!({ "node": node, "init_pid": init, "nodes": cluster.joined() });
                Probe { proved: init.is_some() && members.unannounced.is_empty(), seen }
            }
            None => Probe::failed("no node has joined"),
        }
    }
}

impl Fault for Join {
    fn name(&self) -> &'static str {
        NAME
    }

    fn about(&self) -> &'static str {
        ABOUT
    }

    fn applies(&self, _: &Machine, _: usize) -> Applies {
        match self.context.joining {
            0 => Applies::No(
                "the target does not support adding nodes at runtime, or was given none (--join)".to_owned(),
            ),
            _ => Applies::Yes,
        }
    }

    /// Each node joins once, in the first part of the load, so that the rest of the load runs with all nodes.
    fn course(
        &self,
        words: Words,
        rng: &mut Rng,
        duration_ms: u64,
        _: usize,
    ) -> Result<Option<Vec<FaultStep>>, String> {
        words.finish(WORDS)?;
        let turn_ms = (duration_ms as f64 * JOIN_PART) as u64 / self.context.joining.max(1) as u64;
        let for_ms = (turn_ms / 2).max(1);
        let step = |turn| FaultStep {
            at_ms: turn * turn_ms + rng.between(turn_ms / 8, turn_ms / 2),
            for_ms,
            fault: NAME.to_owned(),
            args: json!({}),
            trigger: None,
        };
        Ok(Some((0..self.context.joining as u64).map(step).collect()))
    }

    fn draw(&self, _: &mut Rng, _: usize, _: bool) -> Value {
        json!({})
    }

    fn read(&self, words: Words, _: &mut Rng, _: usize, _: bool) -> Result<Value, String> {
        words.finish(WORDS).map(|()| json!({}))
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Joins]
    }

    /// Waits for a node that is leaving or being replaced.
    fn aim<'a>(&'a self, _: &'a dyn Cluster, args: &'a Value) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        let aim = Aim::new(args.clone(), vec![Lock::cluster(crate::leave::LEAVE)]);
        Box::pin(std::future::ready(Ok(Some(aim))))
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(self.start(cluster, step))
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(self.look(cluster))
    }

    /// Reverts nothing: a node that has joined stays. Completes joins that the system has not accepted yet.
    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(async move {
            let mut members = self.context.members.lock().await;
            self.tell(&mut members.unannounced, cluster, Instant::now() + HEAL_TIMEOUT).await?;
            Ok(Probe { proved: true, seen: json!({ "nodes": cluster.joined() }) })
        })
    }
}
