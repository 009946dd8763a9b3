//! `join`: starts a new node during the run and adds it to the system's membership. It stays.
//!
//! Mechanism: the node's process starts like all others, in namespaces that exist from the beginning. Then the target
//! asks the system to add it ([`ordeal_core::Membership`]), repeatedly until the system accepts, for at most half the
//! fault's duration. Heal repeats this for nodes that the system has not accepted yet.
//! Proof: the system confirmed that it added the node, and a process of the node runs.
//! Args: none. Each injection adds the next node.

use std::time::{Duration, Instant};

use ordeal_core::{Cluster, Effect, Probe, Words};
use serde_json::{Value, json};

use crate::fault::args::{ArgsError, NoArgs};
use crate::fault::context::FaultContext;
use crate::fault::kinds::{Excludes, Group, Spec, Targets};
use crate::fault::typed::{Draw, FaultError, Injection, Installed, Request, Site, Turn, TypedFault};
use crate::operator::leave;

/// Its name.
pub const NAME: &str = "join";

/// Without a requested time, nodes join in this first part of the load.
const JOIN_PART: f64 = 0.5;
/// The longest wait on heal: all other faults have ended by then, or will soon.
const HEAL_TIMEOUT: Duration = Duration::from_secs(5);

const WORDS: &str = "no arguments: the nodes join in their order";

pub(crate) struct Join;

#[derive(Default)]
pub(crate) struct Joined {
    /// The last node that the system has added.
    last: Option<usize>,
}

impl Joined {
    /// Adds every node that the system has not accepted yet.
    async fn announce(
        &mut self,
        unannounced: &mut Vec<usize>,
        cluster: &dyn Cluster,
        deadline: Instant,
    ) -> Result<(), String> {
        while let Some(&node) = unannounced.first() {
            let announced = leave::retry(deadline, || cluster.announce(node)).await;
            announced
                .map_err(|why| format!("{} has not joined yet: {why}", cluster.spec().nodes[node].id))?;
            unannounced.remove(0);
            self.last = Some(node);
        }
        Ok(())
    }
}

impl TypedFault for Join {
    type Args = NoArgs;
    type Injection = Joined;

    fn spec(&self) -> Spec {
        let spec = Spec::new(NAME, "add a node to the running system", Group::Membership, &[Effect::Joins]);
        Spec { excludes: Excludes::Nothing, targets: Targets::Own, queue: Some(leave::QUEUE), ..spec }
    }

    fn unavailable(&self, context: &FaultContext, _: usize) -> Option<&'static str> {
        (context.joining == 0).then_some(
            "the target does not support adding nodes, or has none to add; give its manifest `joining = 2`",
        )
    }

    /// Each node joins once, in the first part of the load, so that the rest of the load runs with all nodes.
    fn course(
        &self,
        words: Words,
        draw: &mut Draw<'_>,
        duration_ms: u64,
    ) -> Result<Option<Vec<Turn<NoArgs>>>, ArgsError> {
        words.finish(WORDS)?;
        let joining = draw.context.joining as u64;
        let turn_ms = (duration_ms as f64 * JOIN_PART) as u64 / joining.max(1);
        let timed = |turn| Turn {
            at_ms: turn * turn_ms + draw.rng.between(turn_ms / 8, turn_ms / 2),
            for_ms: (turn_ms / 2).max(1),
            args: NoArgs {},
        };
        Ok(Some((0..joining).map(timed).collect()))
    }

    fn draw(&self, _: &mut Draw<'_>) -> NoArgs {
        NoArgs {}
    }

    fn read(&self, words: Words, _: &mut Draw<'_>) -> Result<NoArgs, ArgsError> {
        Ok(words.finish(WORDS).map(|()| NoArgs {})?)
    }

    fn parse(&self, _: &Value) -> Result<NoArgs, ArgsError> {
        Ok(NoArgs {})
    }

    async fn apply(&self, site: &Site<'_>, request: Request<NoArgs>, joined: &mut Joined) -> Installed {
        let mut members = site.context.members.lock().await;
        let begun = Instant::now();
        joined.last = None;
        if members.leaving {
            return Err(FaultError::NoTarget("another node is still leaving".to_owned()));
        }
        let node = site.cluster.start_next().await?;
        members.unannounced.push(node);
        joined.announce(&mut members.unannounced, site.cluster, begun + request.half()).await?;
        Ok(json!({ "node": node, "after_ms": begun.elapsed().as_millis() as u64 }))
    }
}

impl Injection for Joined {
    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        let members = site.context.members.lock().await;
        let Some(node) = self.last else { return Probe::failed("no node has joined") };
        let init = site.cluster.init_pid(node);
        let seen = json!({ "node": node, "init_pid": init, "nodes": site.cluster.joined() });
        Probe { proved: init.is_some() && members.unannounced.is_empty(), seen }
    }

    /// Reverts nothing: a node that has joined stays. Completes joins that the system has not accepted yet.
    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        let mut members = site.context.members.lock().await;
        self.announce(&mut members.unannounced, site.cluster, Instant::now() + HEAL_TIMEOUT).await?;
        Ok(Probe { proved: true, seen: json!({ "nodes": site.cluster.joined() }) })
    }
}
