//! `leave` and `replace`: a node leaves the system during the run. With `leave`, the node that joined last leaves for
//! good; with `replace`, a new node with an empty disk takes over the name of the one that left.
//!
//! Mechanism: asks the system to release the node until it has done so ([`Cluster::dismiss`]), for half of the fault's
//! duration, or at least [`RELEASE_TIMEOUT`]; then stops the node and empties its disk. Heal repeats the steps that
//! have not succeeded yet. For `replace`, it then starts the new node, and tells the system to add it.
//! Proof: the system released the node, and no process of it runs; healed: the system added the new node, and it runs.
//! Args: none; for `replace` `{"nodes": ["n4"]}`. If the node cannot leave, another one is chosen.

use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use ordeal_core::{
    Aim, Applies, BoxFuture, Cluster, Effect, Fault, FaultStep, Lock, Machine, Probe, Rng, Words, names,
};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::lifecycle::{KilledNodes, Termination};
use crate::processes::runs;
use crate::{FaultContext, locks, selection};

pub(crate) const LEAVE: &str = "leave";
pub(crate) const LEAVE_ABOUT: &str = "remove the node that joined last, for good";
pub(crate) const REPLACE: &str = "replace";
pub(crate) const REPLACE_ABOUT: &str = "remove a node and add a new one with an empty disk in its place";

/// Interval between attempts to change the membership.
const ASK_INTERVAL: Duration = Duration::from_millis(50);
/// The minimum time for the system to release a node, whose data must be moved first.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest wait on heal: all other faults have ended by then, or will soon.
const HEAL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a node that has left may take to exit.
const EXIT_TIMEOUT: Duration = Duration::from_millis(500);
/// Without a requested time, nodes leave in this part of the load, after all have joined.
const FROM: f64 = 0.6;
const UNTIL: f64 = 0.95;
/// If only nodes that joined can be replaced, one of them is replaced after this part of the load.
const REPLACED_AT: f64 = 0.5;

pub(crate) fn build_leave(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    build(false, context)
}

pub(crate) fn build_replace(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    build(true, context)
}

fn build(comes_back: bool, context: &Arc<FaultContext>) -> Box<dyn Fault> {
    Box::new(Leave { comes_back, context: Arc::clone(context), state: Mutex::default() })
}

struct Leave {
    /// Whether a new node takes its place (`replace`).
    comes_back: bool,
    context: Arc<FaultContext>,
    state: Mutex<State>,
}

/// The progress of the leaving node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Nobody,
    /// The system has not released it yet.
    Leaving(usize),
    /// It was stopped, and its data deleted.
    Gone(usize),
}

impl Leave {
    /// The node that will leave.
    async fn choose(&self, cluster: &dyn Cluster, args: &Value) -> Result<usize, String> {
        if !self.comes_back {
            let last = cluster.joined().checked_sub(1).filter(|&node| node >= cluster.spec().founders);
            return last.ok_or_else(|| "no node has joined that could leave".to_owned());
        }
        let able: Vec<usize> = (0..cluster.joined()).filter(|&node| cluster.can_leave(node)).collect();
        let meant = selection::resolve(args, cluster).await?;
        let meant = meant.first().copied().unwrap_or_default();
        if able.contains(&meant) {
            return Ok(meant);
        }
        let stand_in = able.get(meant % able.len().max(1)).copied();
        stand_in.ok_or_else(|| "no running node can leave".to_owned())
    }

    async fn begin(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        if *self.state.lock().await != State::Nobody {
            // The last healing was not completed.
            self.conclude(cluster).await?;
        }
        let mut members = self.context.members.lock().await;
        if let Some(&node) = members.unannounced.first() {
            return Err(format!("{} has not joined yet", names::node(node)));
        }
        if members.leaving {
            return Err("another node is still leaving".to_owned());
        }
        let begun = Instant::now();
        let mut state = self.state.lock().await;
        let node = self.choose(cluster, &step.args).await?;
        *state = State::Leaving(node);
        members.leaving = true;
        let timeout = Duration::from_millis(step.for_ms / 2).max(RELEASE_TIMEOUT);
        self.let_go(&mut state, cluster, begun + timeout).await?;
        Ok(json!({ "node": node, "after_ms": begun.elapsed().as_millis() as u64 }))
    }

    /// Waits until the system releases the leaving node, and stops it.
    async fn let_go(
        &self,
        state: &mut State,
        cluster: &dyn Cluster,
        deadline: Instant,
    ) -> Result<(), String> {
        let State::Leaving(node) = *state else { return Ok(()) };
        while let Err(why) = cluster.dismiss(node).await {
            if Instant::now() >= deadline {
                return Err(format!("{} has not left yet: {why}", names::node(node)));
            }
            tokio::time::sleep(ASK_INTERVAL).await;
        }
        // It may have exited on its own meanwhile.
        if cluster.init_pid(node).is_some() {
            let termination = Termination { signal: Signal::SIGTERM, timeout: EXIT_TIMEOUT };
            KilledNodes::default().kill(cluster, &[node], termination).await?;
        }
        cluster.discard(node, !self.comes_back).await?;
        *state = State::Gone(node);
        Ok(())
    }

    async fn conclude(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let mut members = self.context.members.lock().await;
        let mut state = self.state.lock().await;
        let deadline = Instant::now() + HEAL_TIMEOUT;
        self.let_go(&mut state, cluster, deadline).await?;
        if let (true, State::Gone(node)) = (self.comes_back, *state) {
            cluster.start(node).await?;
            while let Err(why) = cluster.announce(node).await {
                if Instant::now() >= deadline {
                    return Err(format!("{} has not joined again yet: {why}", names::node(node)));
                }
                tokio::time::sleep(ASK_INTERVAL).await;
            }
            (*state, members.leaving) = (State::Nobody, false);
            let init = cluster.init_pid(node);
            return Ok(Probe { proved: init.is_some(), seen: json!({ "node": node, "init_pid": init }) });
        }
        if *state != State::Nobody {
            (*state, members.leaving) = (State::Nobody, false);
        }
        Ok(Probe { proved: true, seen: json!({ "nodes": cluster.joined() }) })
    }
}

impl Fault for Leave {
    fn name(&self) -> &'static str {
        if self.comes_back { REPLACE } else { LEAVE }
    }

    fn about(&self) -> &'static str {
        if self.comes_back { REPLACE_ABOUT } else { LEAVE_ABOUT }
    }

    fn applies(&self, _: &Machine, nodes: usize) -> Applies {
        let joining = self.context.joining;
        match self.context.leaving_from {
            None => Applies::No("the target does not support removing nodes at runtime".to_owned()),
            Some(from) if joining == 0 && (!self.comes_back || from >= nodes) => {
                Applies::No("only nodes that joined can leave: add `join` to the faults".to_owned())
            }
            Some(_) => Applies::Yes,
        }
    }

    fn lasts(&self) -> bool {
        self.comes_back
    }

    /// `leave`: each node that joined leaves once, in the last part of the load. `replace`: if only nodes that joined
    /// can be replaced, one of them is, before any leaves; otherwise, the times are drawn as for other faults.
    fn course(
        &self,
        words: Words,
        rng: &mut Rng,
        duration_ms: u64,
        nodes: usize,
    ) -> Result<Option<Vec<FaultStep>>, String> {
        let joining = self.context.joining;
        if self.comes_back {
            let only_joined = self.context.leaving_from.is_some_and(|from| from + joining >= nodes);
            let replace = |args| FaultStep {
                at_ms: (duration_ms as f64 * REPLACED_AT) as u64,
                for_ms: ((duration_ms as f64 * (FROM - REPLACED_AT)) as u64).max(1),
                fault: REPLACE.to_owned(),
                args,
                trigger: None,
            };
            let args = only_joined.then(|| self.read(words, rng, nodes, false)).transpose()?;
            return Ok(args.map(|args| vec![replace(args)]));
        }
        words.finish(LEAVE_WORDS)?;
        let turns = joining.max(1) as u64;
        let turn_ms = ((duration_ms as f64 * (UNTIL - FROM)) as u64 / turns).max(1);
        let step = |turn| FaultStep {
            at_ms: (duration_ms as f64 * FROM) as u64 + turn * turn_ms,
            for_ms: turn_ms,
            fault: LEAVE.to_owned(),
            args: json!({}),
            trigger: None,
        };
        Ok(Some((0..joining as u64).map(step).collect()))
    }

    fn draw(&self, rng: &mut Rng, nodes: usize, _: bool) -> Value {
        if self.comes_back { json!({ "nodes": selection::some(rng, nodes, 1) }) } else { json!({}) }
    }

    fn read(&self, words: Words, rng: &mut Rng, nodes: usize, has_primary: bool) -> Result<Value, String> {
        if !self.comes_back {
            return words.finish(LEAVE_WORDS).map(|()| json!({}));
        }
        let drawn = self.draw(rng, nodes, has_primary);
        selection::finish(words, rng, nodes, has_primary, drawn, "")
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        if self.comes_back { selection::check(args, nodes) } else { Ok(()) }
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Stopped, Effect::Leaves]
    }

    fn aim<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(async move {
            let mut aim = locks::aim_at(self.name(), args, &[self.choose(cluster, args).await?]);
            // Only one node is leaving or being replaced at a time.
            aim.locks.push(Lock::cluster(LEAVE));
            Ok(Some(aim))
        })
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(self.begin(cluster, step))
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(async move {
            let State::Gone(node) = *self.state.lock().await else {
                return Probe::failed("no node has left");
            };
            let runs = cluster.init_pid(node).is_some_and(runs);
            Probe { proved: !runs, seen: json!({ "node": node, "runs": runs, "nodes": cluster.joined() }) }
        })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(self.conclude(cluster))
    }
}

const LEAVE_WORDS: &str = "no arguments: the node that joined last leaves first";
