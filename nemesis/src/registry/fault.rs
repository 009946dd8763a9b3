//! A fault in one run: the planner draws its steps, and the runner injects them. It does what all faults
//! share: it follows the marks of a step, finds its nodes, and names its locks.

use std::sync::Arc;

use ordeal_core::{
    Aimed, Arming, BoxFuture, CallSequence, Cluster, Effect, FaultFuture, FaultProfile, FaultStep, Lock,
    Machine, Nemesis, Probe, Rng, SetupStage, Words,
};
use serde_json::Value;
use tokio::sync::Mutex;

use crate::disk::faults::adaptive;
use crate::fault::context::FaultContext;
use crate::fault::in_force::InForce;
use crate::fault::kinds::{Feature, Group, Spec, Targets};
use crate::fault::marks;
use crate::fault::minority::Held;
use crate::fault::selection::{self, Selection};
use crate::fault::typed::{Draw, FaultError, Need, Request, Site, Turn};
use crate::kernel::incarnations::check_examinable;
use crate::registry::erased::{AnyFault, AnyInjection};

/// A kind of fault in one run. It serves one injection at a time.
pub struct Fault {
    fault: &'static dyn AnyFault,
    spec: Spec,
    context: Arc<FaultContext>,
    in_force: InForce,
    last: Mutex<LastInjection>,
}

struct LastInjection {
    injection: Box<dyn AnyInjection>,
    /// Unless its healing was proved, the next injection takes it over, so that nothing is left behind.
    is_healed: bool,
    /// Its nodes, if it is on a minority and not healed.
    held: Held,
}

impl Fault {
    pub(crate) fn new(fault: &'static dyn AnyFault, context: &Arc<FaultContext>, in_force: InForce) -> Self {
        let last = LastInjection { injection: fault.injection(), is_healed: false, held: Held::default() };
        Fault { fault, spec: fault.spec(), context: Arc::clone(context), in_force, last: Mutex::new(last) }
    }

    /// Its name on the command line and in plans.
    pub fn name(&self) -> &'static str {
        self.spec.name
    }

    /// Why this machine or a cluster of this size does not support it, with the remedy.
    pub fn unavailable(&self, nodes: usize) -> Option<&str> {
        let machine = &self.context.machine;
        let missing = match self.spec.group {
            Group::Link => machine.no_switch.as_deref(),
            Group::Clock => machine.no_skew.as_deref(),
            Group::Disk => machine.no_fuse.as_deref(),
            _ => None,
        };
        self.fault.unavailable(&self.context, nodes).or(missing)
    }

    fn source<'a>(&'a self, rng: &'a mut Rng, nodes: usize, has_primary: bool) -> Draw<'a> {
        Draw {
            rng,
            nodes,
            has_primary,
            context: &self.context,
            is_damaging: self.spec.has(Effect::DataDamaged),
        }
    }

    /// The complete schedule of a fault that plans its own injections; `None` if they are drawn one by one.
    pub(crate) fn course(
        &self,
        words: Words,
        rng: &mut Rng,
        duration_ms: u64,
        nodes: usize,
    ) -> Result<Option<Vec<FaultStep>>, String> {
        let turns = self.fault.course(words, &mut self.source(rng, nodes, false), duration_ms)?;
        let step = |Turn { at_ms, for_ms, args }| FaultStep::new(self.name(), args, at_ms, for_ms);
        Ok(turns.map(|turns| turns.into_iter().map(step).collect()))
    }

    /// Draws the arguments of one injection at random. `has_primary`: whether the target can name its primary.
    pub fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        self.fault.draw(&mut self.source(rng, nodes, has_primary))
    }

    /// Parses the arguments in parentheses after its name, and draws what they leave open.
    ///
    /// # Errors
    /// The argument that is wrong, and what is expected.
    pub fn read(
        &self,
        words: Words,
        rng: &mut Rng,
        nodes: usize,
        has_primary: bool,
    ) -> Result<Value, String> {
        Ok(self.fault.read(words, &mut self.source(rng, nodes, has_primary))?)
    }

    /// Checks a step, which users may have edited, for a cluster of this size.
    ///
    /// # Errors
    /// Why its injection would always fail.
    pub fn check(&self, step: &FaultStep, nodes: usize) -> Result<(), String> {
        Ok(self.fault.check_step(step, &self.context, nodes)?)
    }

    fn site<'a>(&'a self, cluster: &'a dyn Cluster) -> Site<'a> {
        Site { cluster, context: &self.context, in_force: &self.in_force }
    }

    /// The nodes of a fault on a minority; `None` for any other.
    fn minority(&self, step: &FaultStep) -> Option<Vec<usize>> {
        if step.marks.minority.is_empty() { None } else { self.fault.listed(&step.args) }
    }

    /// Moves a step from a primary to another node, if there is one.
    async fn spare_primaries(&self, cluster: &dyn Cluster, step: &mut FaultStep) {
        let primaries = cluster.primaries().await.unwrap_or_default();
        let listed = self.fault.listed(&step.args).unwrap_or_default();
        let mut others = step.marks.among.clone().unwrap_or_else(|| Vec::from_iter(0..cluster.joined()));
        others.retain(|node| !primaries.contains(node));
        if listed.iter().any(|node| primaries.contains(node)) && others.len() >= listed.len() {
            self.fault.relist(&mut step.args, &others[..listed.len()]);
        }
    }

    /// Finds the nodes that a step selects now.
    async fn request<'a>(
        &self,
        cluster: &dyn Cluster,
        step: &'a FaultStep,
        arming: Option<Arc<Arming>>,
    ) -> Result<Request<&'a Value>, FaultError> {
        let subject = self.fault.subject(&step.args)?;
        let choose = |primaries| marks::choose(&step.marks, primaries);
        let nodes = match (self.spec.targets, &step.marks.primaries, subject) {
            (Targets::Nodes, ..) => selection::resolve(&step.args, cluster, &choose).await,
            (Targets::Own, ..) => Ok(Vec::new()),
            (_, Some(aimed), _) => Ok(aimed.clone()),
            (_, None, Some(Selection::Primary)) => selection::primaries(cluster, &choose).await,
            (_, None, _) => Ok(Vec::new()),
        };
        let nodes = nodes.map_err(FaultError::NoTarget)?;
        // Whoever arms a fault asks about its own point, not about a substitute.
        let is_adaptive = step.marks.adaptive == Some(true) && arming.is_none();
        Ok(Request { args: &step.args, nodes, for_ms: step.for_ms, is_adaptive, arming })
    }
}

impl Nemesis for Fault {
    fn profile(&self) -> FaultProfile {
        let Machine { iptables_restore, no_switch, .. } = &self.context.machine;
        let needs_switch = match self.spec.group {
            Group::Link => true,
            // Without iptables, the bridge can cut neither IPv6, multicast nor a port.
            Group::Network => iptables_restore.is_none() && no_switch.is_none(),
            _ => false,
        };
        FaultProfile { name: self.spec.name, lasts: !self.spec.is(Feature::Instant), needs_switch }
    }

    fn set_up<'a>(&'a self, cluster: &'a dyn Cluster, stage: SetupStage) -> FaultFuture<'a, ()> {
        Box::pin(async move {
            let FaultContext { disks, clocks, .. } = &*self.context;
            match (self.spec.group, stage) {
                (Group::Disk, SetupStage::BeforeStart) => disks.mount_all(cluster).await?,
                (Group::Disk, SetupStage::AfterStart) => disks.write_back_set_up(cluster).await?,
                (Group::Disk, SetupStage::AfterStop) => disks.unmount_all(cluster).await?,
                (Group::Clock, SetupStage::AfterStop) => clocks.dismantle()?,
                _ => {}
            }
            if stage == SetupStage::BeforeStart {
                self.last.lock().await.injection.prepare(&self.site(cluster)).await?;
            }
            Ok(())
        })
    }

    fn aim<'a>(&'a self, cluster: &'a dyn Cluster, step: &'a FaultStep) -> FaultFuture<'a, Aimed> {
        Box::pin(async move {
            let effects = self.fault.effects(&step.args);
            let mut step = step.clone();
            if let Some(wanted) = self.minority(&step) {
                let reserved = self.in_force.away.reserve(cluster, &step.marks.minority, &wanted).await;
                self.fault.relist(&mut step.args, &reserved.map_err(FaultError::NoTarget)?);
            }
            if let Some(chosen) = &step.marks.among
                && step.marks.is_aimed_by_run()
                && !matches!(Selection::of(&step.args), Ok(Selection::Primary))
            {
                // A leader takes the place of only one of several listed nodes.
                let mut listed = self.fault.listed(&step.args).unwrap_or_default();
                let count =
                    if step.marks.leader_among.is_empty() { chosen.len() } else { listed.len().max(1) };
                listed.retain(|node| !chosen.contains(node));
                self.fault.relist(&mut step.args, &[&chosen[..], &listed].concat()[..count]);
            }
            if step.marks.follower == Some(true) {
                self.spare_primaries(cluster, &mut step).await;
            }
            let mut nodes = self.fault.aim(cluster, self.request(cluster, &step, None).await?)?;
            if matches!(self.spec.targets, Targets::Links | Targets::Sides) {
                step.marks.primaries = Some(nodes).filter(|nodes| !nodes.is_empty());
                let targets = step.marks.primaries.clone().or_else(|| self.fault.listed(&step.args));
                // Faults on links lock nothing, because their rules add up.
                return Ok(Aimed { step, locks: Vec::new(), effects, targets: targets.unwrap_or_default() });
            }
            if self.spec.is(Feature::Adaptive) && step.marks.adaptive == Some(true) {
                nodes = adaptive::aim(self.spec.name, &self.site(cluster), &mut step.marks, nodes).await?;
            }
            let action = self.fault.need(&step.args).and_then(Need::into_action);
            let locks = nodes.iter().map(|&node| self.spec.lock(action.as_deref(), Some(node)));
            let locks = locks.chain(self.spec.queue.map(Lock::cluster)).collect();
            Selection::These(nodes.clone()).write(&mut step.args);
            Ok(Aimed { step, locks, effects, targets: nodes })
        })
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
        arming: Option<Arc<Arming>>,
    ) -> FaultFuture<'a, Value> {
        Box::pin(async move {
            let request = self.request(cluster, step, arming).await?;
            let nodes = request.nodes.clone();
            let mut last = self.last.lock().await;
            if let Some(minority) = self.minority(step) {
                last.held = self.in_force.away.hold(&minority, self.spec.has(Effect::DataDamaged));
            }
            if std::mem::take(&mut last.is_healed) {
                last.injection.renew();
            }
            let installed = last.injection.apply(&self.site(cluster), request).await;
            if self.spec.examines_processes() {
                check_examinable(cluster, &nodes).await?;
            }
            let mut installed = installed?;
            if matches!(self.spec.targets, Targets::Links | Targets::Sides) && !nodes.is_empty() {
                installed[selection::PRIMARIES] = Value::from(nodes);
            }
            Ok(installed)
        })
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(async move { self.last.lock().await.injection.probe(&self.site(cluster)).await })
    }

    fn awaits_traffic(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.last.lock().await.injection.awaits_traffic() })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a, Probe> {
        Box::pin(async move {
            let mut last = self.last.lock().await;
            let healed = last.injection.heal(&self.site(cluster)).await;
            last.is_healed = healed.as_ref().is_ok_and(|probe| probe.proved);
            if last.is_healed {
                last.held = Held::default();
            }
            healed
        })
    }

    fn another(&self) -> Option<Arc<dyn Nemesis>> {
        let another = || Arc::new(Fault::new(self.fault, &self.context, self.in_force.another())) as _;
        self.spec.queue.is_none().then(another)
    }

    fn record_calls(&self, node: usize) -> Box<dyn FnOnce() -> CallSequence + Send> {
        Box::new(self.context.disks.record_calls(node))
    }
}
