//! `leave` and `replace`: a node leaves the system during the run. With `leave`, the node that joined last leaves for
//! good; with `replace`, a new node with an empty disk takes over the name of the one that left.
//!
//! Mechanism: asks the system to release the node until it has done so ([`Cluster::dismiss`]), for half of the fault's
//! duration, or at least [`RELEASE_TIMEOUT`]; then stops the node and empties its disk. Heal repeats the steps that
//! have not succeeded yet. For `replace`, it then starts the new node, and tells the system to add it.
//! Proof: the system released the node, and no process of it runs; healed: the system added the new node, and it runs.
//! Args: none; for `replace` `{"nodes": ["n4"]}`. If the node cannot leave, another one is chosen.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use ordeal_core::{BoxFuture, Cluster, Effect, Probe, Words, names};
use serde_json::{Value, json};

use crate::disk::faults::wipe::empty_disk;
use crate::fault::args::{ArgsError, NoArgs};
use crate::fault::context::FaultContext;
use crate::fault::kinds::{Excludes, Feature, Group, Spec, Targets};
use crate::fault::selection::{OnlyNodes, Selection};
use crate::fault::typed::{Draw, FaultError, Injection, Installed, Request, Site, Turn, TypedFault};
use crate::kernel::processes::runs;
use crate::process::lifecycle::{KilledNodes, Termination};

/// The lock of all changes of membership: only one node joins, leaves or is replaced at a time.
pub(crate) const QUEUE: &str = "leave";
const LEAVE_WORDS: &str = "no arguments: the node that joined last leaves first";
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

pub(crate) struct Leave;
pub(crate) struct Replace;

const fn spec(name: &'static str, about: &'static str) -> Spec {
    let spec = Spec::new(name, about, Group::Membership, &[Effect::Stopped, Effect::Leaves]);
    Spec { excludes: Excludes::LifecycleQueued, queue: Some(QUEUE), ..spec }
}

/// `only_joined`: whether the fault can only hit nodes that join during the run.
fn unavailable(context: &FaultContext, only_joined: bool) -> Option<&'static str> {
    if context.leaving_from.is_none() {
        return Some(
            "the target does not support removing nodes; give its manifest `leave = [\"./remove\", \"{id}\"]`",
        );
    }
    (context.joining == 0 && only_joined)
        .then_some("only nodes that joined can leave: add `join` to the faults")
}

impl TypedFault for Leave {
    type Args = NoArgs;
    type Injection = Departure;

    fn spec(&self) -> Spec {
        let spec = spec("leave", "remove the node that joined last, for good");
        Spec { targets: Targets::Own, features: &[Feature::Instant], ..spec }
    }

    fn unavailable(&self, context: &FaultContext, _: usize) -> Option<&'static str> {
        unavailable(context, true)
    }

    /// Each node that joined leaves once, in the last part of the load.
    fn course(
        &self,
        words: Words,
        draw: &mut Draw<'_>,
        duration_ms: u64,
    ) -> Result<Option<Vec<Turn<NoArgs>>>, ArgsError> {
        words.finish(LEAVE_WORDS)?;
        let joining = draw.context.joining as u64;
        let begin_ms = (duration_ms as f64 * FROM) as u64;
        let for_ms = ((duration_ms as f64 * (UNTIL - FROM)) as u64 / joining.max(1)).max(1);
        Ok(Some(
            (0..joining)
                .map(|turn| Turn { at_ms: begin_ms + turn * for_ms, for_ms, args: NoArgs {} })
                .collect(),
        ))
    }

    fn draw(&self, _: &mut Draw<'_>) -> NoArgs {
        NoArgs {}
    }

    fn read(&self, words: Words, _: &mut Draw<'_>) -> Result<NoArgs, ArgsError> {
        Ok(words.finish(LEAVE_WORDS).map(|()| NoArgs {})?)
    }

    fn parse(&self, _: &Value) -> Result<NoArgs, ArgsError> {
        Ok(NoArgs {})
    }

    fn aim(&self, cluster: &dyn Cluster, _: Request<NoArgs>) -> Result<Vec<usize>, FaultError> {
        Ok(vec![choose(cluster, None)?])
    }

    async fn apply(&self, site: &Site<'_>, request: Request<NoArgs>, departure: &mut Departure) -> Installed {
        departure.begin(site, None, request.half()).await
    }
}

impl TypedFault for Replace {
    type Args = OnlyNodes;
    type Injection = Departure;

    fn spec(&self) -> Spec {
        spec("replace", "remove a node and add a new one with an empty disk in its place")
    }

    fn unavailable(&self, context: &FaultContext, nodes: usize) -> Option<&'static str> {
        unavailable(context, context.leaving_from >= Some(nodes))
    }

    /// If only nodes that joined can be replaced, one of them is, before any leaves. Otherwise, the times are drawn as
    /// for other faults.
    fn course(
        &self,
        words: Words,
        draw: &mut Draw<'_>,
        duration_ms: u64,
    ) -> Result<Option<Vec<Turn<OnlyNodes>>>, ArgsError> {
        if draw.context.leaving_from.is_none_or(|from| from + draw.context.joining < draw.nodes) {
            return Ok(None);
        }
        let at_ms = (duration_ms as f64 * REPLACED_AT) as u64;
        let for_ms = ((duration_ms as f64 * (FROM - REPLACED_AT)) as u64).max(1);
        Ok(Some(vec![Turn { at_ms, for_ms, args: self.read(words, draw)? }]))
    }

    fn draw(&self, draw: &mut Draw<'_>) -> OnlyNodes {
        OnlyNodes { nodes: draw.one_node() }
    }

    fn read(&self, words: Words, draw: &mut Draw<'_>) -> Result<OnlyNodes, ArgsError> {
        let mut args = self.draw(draw);
        draw.finish(words, &mut args.nodes, "").map(|()| args)
    }

    fn parse(&self, json: &Value) -> Result<OnlyNodes, ArgsError> {
        Ok(OnlyNodes { nodes: Selection::of(json)? })
    }

    fn aim(&self, cluster: &dyn Cluster, request: Request<OnlyNodes>) -> Result<Vec<usize>, FaultError> {
        Ok(vec![choose(cluster, request.nodes.first().copied())?])
    }

    async fn apply(
        &self,
        site: &Site<'_>,
        request: Request<OnlyNodes>,
        departure: &mut Departure,
    ) -> Installed {
        departure.begin(site, request.nodes.first().copied(), request.half()).await
    }
}

/// Asks for a change of the membership until the system accepts it, or the deadline has passed.
pub(crate) async fn retry<'a>(
    deadline: Instant,
    ask: impl Fn() -> BoxFuture<'a, Result<(), String>>,
) -> Result<(), String> {
    loop {
        match ask().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(ASK_INTERVAL).await,
            answer => return answer,
        }
    }
}

/// The node that will leave. `replaced`: the one that was selected to be replaced, if any.
fn choose(cluster: &dyn Cluster, replaced: Option<usize>) -> Result<usize, FaultError> {
    let Some(meant) = replaced else {
        let last = cluster.joined().checked_sub(1).filter(|&node| node >= cluster.spec().founders);
        return last.ok_or_else(|| FaultError::NoTarget("no node has joined that could leave".to_owned()));
    };
    let able: Vec<usize> = (0..cluster.joined()).filter(|&node| cluster.can_leave(node)).collect();
    if able.contains(&meant) {
        return Ok(meant);
    }
    let stand_in = able.get(meant % able.len().max(1)).copied();
    stand_in.ok_or_else(|| FaultError::NoTarget("no running node can leave".to_owned()))
}

#[derive(Default)]
pub(crate) struct Departure {
    /// Whether a new node takes the place of the old one.
    is_replaced: bool,
    progress: Progress,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Progress {
    #[default]
    Idle,
    /// The system has not released the node yet.
    Leaving(usize),
    /// It was stopped, and its data deleted.
    Gone(usize),
}

impl Departure {
    async fn begin(&mut self, site: &Site<'_>, replaced: Option<usize>, timeout: Duration) -> Installed {
        if self.progress != Progress::Idle {
            // The last healing was not completed.
            self.heal(site).await?;
        }
        let mut members = site.context.members.lock().await;
        if let Some(&node) = members.unannounced.first() {
            return Err(FaultError::NoTarget(format!("{} has not joined yet", names::node(node))));
        }
        if members.leaving {
            return Err(FaultError::NoTarget("another node is still leaving".to_owned()));
        }
        let begun = Instant::now();
        let node = choose(site.cluster, replaced)?;
        *self = Departure { is_replaced: replaced.is_some(), progress: Progress::Leaving(node) };
        members.leaving = true;
        self.let_go(site, begun + timeout.max(RELEASE_TIMEOUT)).await?;
        Ok(json!({ "node": node, "after_ms": begun.elapsed().as_millis() as u64 }))
    }

    /// Waits until the system releases the leaving node, and stops it.
    async fn let_go(&mut self, site: &Site<'_>, deadline: Instant) -> Result<(), String> {
        let cluster = site.cluster;
        let Progress::Leaving(node) = self.progress else { return Ok(()) };
        let dismissed = retry(deadline, || cluster.dismiss(node)).await;
        dismissed.map_err(|why| format!("{} has not left yet: {why}", names::node(node)))?;
        // It may have exited on its own meanwhile.
        if cluster.init_pid(node).is_some() {
            let termination = Termination { signal: Signal::SIGTERM, timeout: EXIT_TIMEOUT };
            KilledNodes::default().kill(cluster, &[node], termination).await?;
        }
        empty_disk(site, node, !self.is_replaced).await?;
        self.progress = Progress::Gone(node);
        Ok(())
    }
}

impl Injection for Departure {
    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        let Progress::Gone(node) = self.progress else { return Probe::failed("no node has left") };
        let runs = site.cluster.init_pid(node).is_some_and(runs);
        Probe { proved: !runs, seen: json!({ "node": node, "runs": runs, "nodes": site.cluster.joined() }) }
    }

    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        let cluster = site.cluster;
        let mut members = site.context.members.lock().await;
        let deadline = Instant::now() + HEAL_TIMEOUT;
        self.let_go(site, deadline).await?;
        let mut probe = Probe { proved: true, seen: json!({ "nodes": cluster.joined() }) };
        let Progress::Gone(node) = self.progress else { return Ok(probe) };
        if self.is_replaced {
            cluster.start(node).await?;
            let announced = retry(deadline, || cluster.announce(node)).await;
            announced.map_err(|why| format!("{} has not joined again yet: {why}", names::node(node)))?;
            let init = cluster.init_pid(node);
            probe = Probe { proved: init.is_some(), seen: json!({ "node": node, "init_pid": init }) };
        }
        self.progress = Progress::Idle;
        members.leaving = false;
        Ok(probe)
    }
}
