//! Disks that fail, are slow or return wrong data, by rules: what [`disk_error`], [`disk_full`], [`slow_disk`] and
//! [`bit_flip`] share.
//!
//! Mechanism: rules on the nodes' disks ([`crate::disk::Disk::set_rules`]), one owner per kind of fault.
//! Proof: the disks count the calls that a rule affected. `inject` waits for the first one, for at most half the
//! fault's duration; a rule that affects no call isn't proved. A kind can have another observation instead. Observing
//! never syncs a disk: that would make the node's unsynced data durable.

pub(crate) mod bit_flip;
pub(crate) mod disk_error;
pub(crate) mod disk_full;
pub(crate) mod slow_disk;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::arguments::share;
use ordeal_core::{Cluster, Effect, Effects, Fault, FaultStep, Probe, Rng, Words};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::adaptive::{Fallback, unmarked};
use super::damage::{WATCH, started_json};
use super::{NodeChoice, disks_of, read_path_and_seed, take_call};
use crate::disk::{Action, Call, Disk, Rule};
use crate::lifecycle::KilledNodes;
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::nodes::{Running, running};
use crate::processes::blocking;
use crate::{FaultContext, selection};

/// Poll interval for the first affected call.
const POLL: Duration = Duration::from_millis(2);
/// How long no further call may be affected after the rules were removed.
const QUIET: Duration = Duration::from_millis(20);

/// What happens to the nodes when the rules are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum After {
    /// They continue.
    GoOn,
    /// They are restarted: many rightly refuse to continue after a disk error, see
    /// <https://lwn.net/Articles/752063/> (PostgreSQL's fsync surprise).
    Restart,
    /// They are restarted, and may rightly refuse to start, because their data may be damaged.
    RestartDamaged,
}

/// A kind of rule.
pub(crate) struct RuleKind {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    after: After,
    /// The words that `read` accepts.
    words: &'static str,
    /// Draws all arguments except the nodes.
    draw: fn(&mut Rng) -> Value,
    read: fn(&mut Words, &mut Value) -> Result<(), String>,
    /// The rule, and its seed.
    rule: fn(&Value) -> Result<(Rule, u64), String>,
    /// Observes the effect in a node's data directory, for rules that apply to all files. It decides alone whether the
    /// fault is proved. Blocks.
    observe: Option<fn(&Path) -> Option<Probe>>,
}

struct Ruled {
    kind: &'static RuleKind,
    context: Arc<FaultContext>,
    killed_nodes: KilledNodes,
    active: Mutex<Option<Active>>,
    fallback: Fallback,
}

/// The rules that are set.
struct Active {
    args: Value,
    disks: Vec<(usize, Arc<Disk>)>,
    /// The incarnations of the nodes that were running when the rules were set.
    lives: BTreeMap<usize, Running>,
}

impl Active {
    /// How many calls were affected, by node and kind of call.
    fn affected(&self, owner: &'static str) -> BTreeMap<usize, BTreeMap<Call, u64>> {
        self.disks.iter().map(|(node, disk)| (*node, disk.affected(owner))).collect()
    }

    /// The nodes that have exited since the rules were set.
    fn ended(&self, cluster: &dyn Cluster) -> Vec<usize> {
        let ended = |life: &&Running| cluster.init_pid(life.node) != Some(life.init);
        self.lives.values().filter(ended).map(|life| life.node).collect()
    }
}

fn any(affected: &BTreeMap<usize, BTreeMap<Call, u64>>) -> bool {
    affected.values().flat_map(BTreeMap::values).any(|&count| count > 0)
}

pub(crate) fn build(kind: &'static RuleKind, context: &Arc<FaultContext>) -> Box<dyn Fault> {
    let fault = Ruled {
        kind,
        context: Arc::clone(context),
        killed_nodes: KilledNodes::default(),
        active: Mutex::default(),
        fallback: Fallback::default(),
    };
    on_nodes((kind.name, kind.about), Setup::Disks(Arc::clone(context)), fault)
}

impl Ruled {
    /// Sets the rule, and waits until it has affected a call or a node has exited. Returns whether that was in time.
    async fn apply(
        &self,
        cluster: &dyn Cluster,
        active: &Active,
        (rule, seed): (&Rule, u64),
        limit: Duration,
    ) -> bool {
        for (node, disk) in &active.disks {
            disk.set_rules(self.kind.name, vec![rule.clone()], seed.wrapping_add(*node as u64));
        }
        let start = Instant::now();
        while !any(&active.affected(self.kind.name)) && active.ended(cluster).is_empty() {
            if start.elapsed() >= limit {
                return false;
            }
            tokio::time::sleep(POLL).await;
        }
        true
    }

    /// [`RuleKind::observe`] on the first of the disks.
    async fn observe(&self, cluster: &dyn Cluster, active: &Active) -> Option<Probe> {
        let observe = self.kind.observe?;
        let (rule, _) = (self.kind.rule)(&active.args).ok()?;
        let &(node, _) = active.disks.first()?;
        if rule.path.is_some() {
            return None;
        }
        let data = cluster.spec().nodes.get(node)?.data_dir.clone();
        blocking(move || observe(&data)).await.ok()?
    }
}

impl NodeFault for Ruled {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        let choice = match self.kind.after {
            After::GoOn | After::Restart => NodeChoice::Anyone,
            After::RestartDamaged => NodeChoice::SameFew,
        };
        choice.add_to((self.kind.draw)(rng), rng, nodes, has_primary)
    }

    fn words(&self) -> String {
        self.kind.words.to_owned()
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        (self.kind.read)(words, args)
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        (self.kind.rule)(&unmarked(args)).map(drop)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        match self.kind.after {
            After::GoOn => vec![Effect::Slowed],
            After::Restart => vec![Effect::Starved, Effect::MayExit],
            After::RestartDamaged => vec![Effect::DataDamaged, Effect::MayExit],
        }
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let args = unmarked(&step.args);
        let (rule, seed) = (self.kind.rule)(&args)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let disks = disks_of(&self.context.disks, &nodes)?;
        let (alive, down) = running(cluster, &nodes).await?;
        let lives = alive.into_iter().map(|life| (life.node, life)).collect();
        let mut active = self.active.lock().await;
        let active = active.insert(Active { args, disks, lives });
        if self.kind.after != After::GoOn {
            nodes.iter().for_each(|&node| cluster.expect_death(node));
        }
        let mut installed = json!({ "nodes": nodes, "down": down });
        if let Action::Delay { us } = rule.action {
            installed[Effects::LATENCY_US] = json!(us);
        }
        let (start, limit) = (Instant::now(), Duration::from_millis(step.for_ms / 2));
        let affected = self.apply(cluster, active, (&rule, seed), limit).await;
        if let Some(limit) =
            self.fallback.timeout(&step.args).filter(|_| !affected && self.kind.observe.is_none())
        {
            let rule = Rule { calls: vec![Call::Write, Call::Fsync], chance: 1.0, ..rule };
            self.apply(cluster, active, (&rule, seed), limit).await;
        }
        installed["waited_ms"] = json!(start.elapsed().as_millis() as u64);
        Ok(installed)
    }

    async fn probe(&self, cluster: &dyn Cluster) -> Probe {
        let active = self.active.lock().await;
        let Some(active) = active.as_ref() else { return Probe::failed("no rule is set") };
        let affected = active.affected(self.kind.name);
        let mut probe = Probe {
            proved: any(&affected),
            seen: json!({ "struck": affected, "ended": active.ended(cluster) }),
        };
        if let Some(observed) = self.observe(cluster, active).await {
            probe.proved = observed.proved;
            probe.seen["own_call"] = observed.seen;
        }
        self.fallback.record(probe.proved);
        if !probe.proved {
            probe.seen["error"] = json!("the nodes made no access to their files that it affects");
        }
        probe
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let name = self.kind.name;
        let mut state = self.active.lock().await;
        let Some(active) = state.as_ref() else {
            return Ok(Probe { proved: true, seen: json!({ "nodes": [] }) });
        };
        active.disks.iter().for_each(|(_, disk)| disk.clear_rules(name));
        let nodes: Vec<usize> = active.disks.iter().map(|(node, _)| *node).collect();
        let before = active.affected(name);
        tokio::time::sleep(QUIET).await;
        let after = active.affected(name);
        let mut probe = Probe { proved: !any(&after) || after == before, seen: json!({ "struck": before }) };
        match self.kind.after {
            After::GoOn => {}
            After::Restart => {
                self.killed_nodes.take_down(cluster, &nodes).await?;
                let revived = self.killed_nodes.revive(cluster).await?;
                probe.proved &= revived.proved;
                probe.seen["started"] = revived.seen;
            }
            After::RestartDamaged => {
                self.killed_nodes.take_down(cluster, &nodes).await?;
                let disks = active.disks.clone();
                // The kernel has cached the wrong data; a new mount starts with an empty cache.
                blocking(move || disks.iter().try_for_each(|(_, disk)| disk.offline(|_| Ok(())))).await??;
                let started = self.killed_nodes.try_revive(cluster, WATCH).await?;
                probe.seen["nodes"] = started_json(&started);
            }
        }
        if probe.proved {
            *state = None;
        }
        Ok(probe)
    }
}

/// Takes kinds of calls, a probability, `path=glob` and `seed=number`.
fn read_scope(words: &mut Words, args: &mut Value) -> Result<(), String> {
    let calls: Vec<Call> = std::iter::from_fn(|| take_call(words)).collect();
    if !calls.is_empty() {
        args["calls"] = json!(calls);
    }
    read_chance(words, args);
    read_path_and_seed(words, args)
}

/// Takes a probability.
fn read_chance(words: &mut Words, args: &mut Value) {
    if let Some(chance) = words.take(share) {
        args["chance"] = json!(chance);
    }
}
