//! `partition`: packets between some of the nodes are dropped, in one or both directions.
//!
//! Mechanism: iptables rules in each receiving node's network namespace or, if iptables does not work, the cluster's
//! own links ([`ordeal_core::Fabric`]). Variants: packets are rejected instead of dropped, which needs iptables;
//! clients are also cut off from the smaller side, which needs iptables or a switch; nodes are cut off and reconnected
//! one by one; or the partition comes and goes.
//! Proof: a datagram over every link, between nodes and between clients and nodes; exactly the expected ones arrive. If
//! packets are rejected, connections are refused at once. Each step of a gradual partition is proved like the whole.
//! Source: Jepsen's `nemesis.clj`, `nemesis/combined.clj`, and FoundationDB's swizzling.

mod built_in;
mod draw;
mod iptables;
mod parse;
mod probe;
mod shapes;
mod stages;
mod variants;

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::{
    Aim, Applies, BoxFuture, Cluster, Effect, Fault, FaultStep, LinkRule, Machine, Probe, Rng, Words,
};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use self::probe::Round;
use self::shapes::Shape;
use self::variants::{Style, Variant};
use crate::ends::{Links, NOT_IN_USE, in_use, names};
use crate::processes::blocking;
use crate::sockets::Sockets;
use crate::{FaultContext, InForce, selection};

pub(crate) const NAME: &str = "partition";
pub(crate) const ABOUT: &str = "drop or reject packets between groups of nodes: halves, minority, ring, bridge, primary, any sides or links; both ways or one way";

/// The total time in which nodes are reconnected one by one; these steps aren't proved.
const BACK: Duration = Duration::from_millis(800);
/// How often a flapping partition is cut: minimum and maximum.
const FLAPS: (usize, usize) = (2, 4);

pub(crate) fn build(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    Box::new(Partition::new(context, context.in_force.clone()))
}

struct Partition {
    context: Arc<FaultContext>,
    in_force: InForce,
    /// The name of its iptables chain, and the owner of its rules in the switch.
    chain: &'static str,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The links that are cut.
    cuts: Links,
    /// Links that were cut before, and have not been proved to work again.
    healing: Links,
    /// Whether packets are rejected.
    reject: bool,
    /// The order in which nodes are reconnected one by one, if they are.
    back: Option<Vec<usize>>,
    /// Whether all steps so far were proved.
    steps_proved: bool,
    /// Whether the iptables chains are installed.
    hooked: bool,
    /// Why iptables can't be used although it is installed; then the cluster's own links are cut.
    unusable: Option<String>,
    sockets: Option<Arc<Sockets>>,
}

impl Partition {
    fn new(context: &Arc<FaultContext>, in_force: InForce) -> Self {
        let chain = in_force.unique(iptables::CHAIN);
        Partition { context: Arc::clone(context), in_force, chain, state: Mutex::default() }
    }

    /// The path of `iptables-restore`, if it is used.
    fn rules(&self, state: &State) -> Option<&Path> {
        self.context.machine.iptables_restore.as_deref().filter(|_| state.unusable.is_none())
    }

    async fn split(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let nodes = cluster.spec().nodes.len();
        let (args, primaries) = selection::take_primaries(&step.args, cluster).await?;
        let (variant, shape) = Variant::split(&args)?;
        let shape = Shape::parse(&shape)?;
        let found = match shape {
            Shape::ThatNode {} => vec![selection::that_node(cluster)?],
            _ => primaries.clone(),
        };
        let cuts = shape.cuts(&variant, nodes, &found)?;
        let (turns, back) = variant.orders(nodes)?;
        let state = &mut *self.state.lock().await;
        if variant.reject && self.rules(state).is_none() {
            let why = state.unusable.as_deref().unwrap_or("iptables-restore is not installed");
            return Err(format!("`reject` needs iptables: {why}; leave it out"));
        }
        state.reject = variant.reject;
        state.back = (variant.style == Some(Style::Swizzle)).then_some(back);
        state.steps_proved = true;
        self.in_force.set(NAME, cuts.iter().copied(), &LinkRule { cut: true, ..LinkRule::default() });
        let budget = Duration::from_millis(step.for_ms / 2);
        let steps = match variant.style {
            None => self.apply(state, cluster, &cuts).await.map(|()| None)?,
            Some(Style::Swizzle) => Some(self.swizzle(state, cluster, &cuts, &turns, budget).await?),
            Some(Style::Flap) => Some(self.flap(state, cluster, &cuts, budget).await?),
        };
        let mechanism = if self.rules(state).is_some() { "iptables" } else { "built-in" };
        let mut installed = json!({ "mechanism": mechanism, "cut": names(&cuts) });
        if variant.reject {
            installed["reject"] = json!(true);
        }
        if let Some(steps) = steps {
            installed["steps"] = steps;
        }
        if let Some(why) = &state.unusable {
            installed["iptables"] = json!(why);
        }
        if !primaries.is_empty() {
            installed[selection::PRIMARIES] = json!(primaries);
        }
        Ok(installed)
    }

    /// Cuts nodes off one by one, evenly over this time, and proves each step except the last, which the probe proves.
    async fn swizzle(
        &self,
        state: &mut State,
        cluster: &dyn Cluster,
        cuts: &Links,
        turns: &[usize],
        budget: Duration,
    ) -> Result<Value, String> {
        let begin = Instant::now();
        let steps = stages::falling(cuts, turns);
        let mut told = Vec::new();
        for (number, (node, cuts)) in steps.iter().enumerate() {
            self.apply(state, cluster, cuts).await?;
            let mut step = json!({ "node": node, "after_ms": begin.elapsed().as_millis() as u64 });
            if number + 1 < steps.len() {
                self.prove_step(state, cluster, &mut step).await;
                let next = budget.mul_f64((number + 1) as f64 / steps.len() as f64);
                tokio::time::sleep(next.saturating_sub(begin.elapsed())).await;
            }
            told.push(step);
        }
        Ok(json!(told))
    }

    /// Cuts and reconnects repeatedly during this time, and proves each step; ends with a cut.
    async fn flap(
        &self,
        state: &mut State,
        cluster: &dyn Cluster,
        cuts: &Links,
        budget: Duration,
    ) -> Result<Value, String> {
        let begin = Instant::now();
        let hold = budget / (2 * FLAPS.1 as u32);
        let mut told = Vec::new();
        for flap in 1..=FLAPS.1 {
            let last = flap == FLAPS.1 || flap >= FLAPS.0 && begin.elapsed() + 2 * hold > budget;
            for (what, cuts) in [("cut", cuts.clone()), ("mended", Links::new())] {
                let turn = Instant::now();
                self.apply(state, cluster, &cuts).await?;
                let mut step = json!({ what: true, "after_ms": begin.elapsed().as_millis() as u64 });
                if last {
                    // The probe proves it.
                    told.push(step);
                    return Ok(json!(told));
                }
                self.prove_step(state, cluster, &mut step).await;
                told.push(step);
                tokio::time::sleep(hold.saturating_sub(turn.elapsed())).await;
            }
        }
        Ok(json!(told))
    }

    async fn prove_step(&self, state: &mut State, cluster: &dyn Cluster, step: &mut Value) {
        let round = self.observe(state, cluster).await;
        state.steps_proved &= round.proved;
        step["proved"] = json!(round.proved);
        if !round.proved {
            step["seen"] = round.seen;
        }
    }

    /// Cuts exactly these links.
    async fn apply(&self, state: &mut State, cluster: &dyn Cluster, cuts: &Links) -> Result<(), String> {
        // Even after an error, some of these may be cut.
        state.healing.extend(state.cuts.iter().chain(cuts));
        if let Some(program) = self.rules(state) {
            match iptables::stop_packets(program, self.chain, cluster, cuts, state.reject, !state.hooked)
                .await
            {
                Ok(()) => state.hooked = true,
                // It never worked here; perhaps the kernel lacks a module. The cluster's own links work without it.
                Err(why) if !state.hooked => {
                    // Some nodes may have applied their rules.
                    _ = iptables::flush(program, self.chain, cluster).await;
                    state.unusable = Some(why.clone());
                    if state.reject {
                        return Err(why);
                    }
                }
                Err(why) => return Err(why),
            }
        }
        if self.rules(state).is_none() {
            built_in::cut_links(cluster, &self.in_force, self.chain, cuts)?;
        }
        state.healing.retain(|link| !cuts.contains(link));
        state.cuts.clone_from(cuts);
        Ok(())
    }

    async fn look(&self, cluster: &dyn Cluster) -> Probe {
        let mut state = self.state.lock().await;
        let mut round = self.observe(&mut state, cluster).await;
        round.proved &= state.steps_proved;
        if !in_use(&state.cuts, cluster.joined()) {
            round.proved = false;
            round.seen["error"] = json!(NOT_IN_USE);
        }
        if state.reject && !state.cuts.is_empty() {
            let cuts = state.cuts.clone();
            let refusals = self.with_sockets(&mut state, cluster, move |sockets, in_force| {
                probe::refusals(sockets, in_force, &cuts)
            });
            let refusals = refusals.await.unwrap_or_else(|why| failed(&why));
            round.proved &= refusals.proved;
            round.seen["connections"] = refusals.seen;
        }
        round.into()
    }

    async fn mend(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let state = &mut *self.state.lock().await;
        if let Some(back) = state.back.take() {
            let (begin, steps) = (Instant::now(), stages::rising(&state.cuts, &back));
            for (number, (_, cuts)) in steps.iter().enumerate() {
                self.apply(state, cluster, cuts).await?;
                let next = BACK.mul_f64((number + 1) as f64 / steps.len() as f64);
                tokio::time::sleep(next.saturating_sub(begin.elapsed())).await;
            }
        }
        match self.rules(state).filter(|_| state.hooked) {
            Some(program) => iptables::flush(program, self.chain, cluster).await?,
            None => built_in::cut_links(cluster, &self.in_force, self.chain, &Links::new())?,
        }
        self.in_force.clear(NAME);
        let cuts = std::mem::take(&mut state.cuts);
        state.healing.extend(cuts);
        let round = self.observe(state, cluster).await;
        if round.proved {
            state.healing.clear();
        }
        Ok(round.into())
    }

    /// Compares one round of datagrams with the current cuts.
    async fn observe(&self, state: &mut State, cluster: &dyn Cluster) -> Round {
        let cuts = state.cuts.clone();
        let healed = if cuts.is_empty() { state.healing.clone() } else { Links::new() };
        let round = self.with_sockets(state, cluster, move |sockets, in_force| {
            probe::round(sockets, in_force, &cuts, &healed)
        });
        round.await.unwrap_or_else(|why| failed(&why))
    }

    /// Calls `act` with the sockets on a blocking thread. The sockets are created once and kept.
    async fn with_sockets(
        &self,
        state: &mut State,
        cluster: &dyn Cluster,
        act: impl FnOnce(&Sockets, &InForce) -> Result<Round, String> + Send + 'static,
    ) -> Result<Round, String> {
        let sockets = match &state.sockets {
            Some(sockets) => Arc::clone(sockets),
            None => Arc::clone(state.sockets.insert(Arc::new(Sockets::open(cluster)?))),
        };
        let in_force = self.in_force.clone();
        blocking(move || act(&sockets, &in_force)).await?
    }
}

fn failed(why: &str) -> Round {
    Round { proved: false, seen: json!({ "error": why }) }
}

impl Fault for Partition {
    fn name(&self) -> &'static str {
        NAME
    }

    fn about(&self) -> &'static str {
        ABOUT
    }

    fn applies(&self, _: &Machine, nodes: usize) -> Applies {
        match nodes {
            0 | 1 => Applies::No("a partition needs at least two nodes; set --nodes".to_owned()),
            _ => Applies::Yes,
        }
    }

    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        let shape = draw::draw_shape(rng, nodes, has_primary);
        let rules = self.context.machine.iptables_restore.is_some();
        draw::draw_variant(rng, &shape, nodes, rules).join(shape.to_args())
    }

    fn read(
        &self,
        mut words: Words,
        rng: &mut Rng,
        nodes: usize,
        has_primary: bool,
    ) -> Result<Value, String> {
        if words.is_empty() {
            return Ok(self.draw(rng, nodes, has_primary));
        }
        let (shape, variant) = parse::read(&mut words, rng, nodes, has_primary)?;
        words.finish(parse::EXPECTED)?;
        // Any node can stand for the primary here.
        shape.cuts(&variant, nodes, &[0])?;
        if variant.reject && self.context.machine.iptables_restore.is_none() {
            return Err("`reject` needs iptables, which is not installed; leave it out".to_owned());
        }
        Ok(variant.join(shape.to_args()))
    }

    fn prepare<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async {
            // Tells whether iptables works here before anything depends on it.
            let state = &mut *self.state.lock().await;
            self.apply(state, cluster, &Links::new()).await
        })
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        let (variant, shape) = Variant::split(args)?;
        // Any node can stand for the primary here.
        Shape::parse(&shape)?.cuts(&variant, nodes, &[0])?;
        variant.orders(nodes).map(drop)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::LinkCut]
    }

    fn aim<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(async move { selection::aim_at_links(args, cluster).await.map(Some) })
    }

    fn another(&self) -> Option<Box<dyn Fault>> {
        Some(Box::new(Partition::new(&self.context, self.in_force.another())))
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(self.split(cluster, step))
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(self.look(cluster))
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(self.mend(cluster))
    }
}
