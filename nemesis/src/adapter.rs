//! Adapts a [`TypedFault`] to code that has its arguments as JSON: to [`Fault`] for planner and runner, and to
//! [`AnyFault`] for the registry.

use std::future::ready;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use ordeal_core::internal::ScenarioMark;
use ordeal_core::{
    Aim, Applies, BoxFuture, Cluster, Effect, Fault, FaultStep, Lock, Machine, Probe, Rng, Words,
};
use serde_json::{Map, Value, json};
use tokio::sync::Mutex;

use crate::args::{ArgsError, parse};
use crate::away::Held;
use crate::disk_faults::adaptive;
use crate::kinds::{Feature, Spec, Targets};
use crate::marks::Marks;
use crate::selection::{self, Selection};
use crate::typed::{Change, Draw, FaultError, Injected, Injection, Need, Request, Site, Turn, TypedFault};
use crate::{FaultContext, Group, InForce};

/// The methods of [`TypedFault`] that the registry calls, for the arguments of a step.
pub trait AnyFault: RefUnwindSafe + Sync {
    fn spec(&self) -> Spec;
    fn effects(&self, args: &Value) -> Vec<Effect>;
    fn need(&self, args: &Value) -> Option<Need>;
    fn subject(&self, args: &Value) -> Option<Selection>;
    /// `None` if nothing changes.
    fn changed(&self, args: &Value, change: Change<'_>) -> Option<Value>;
    /// The nodes that the arguments list, in whatever field.
    fn listed(&self, args: &Value) -> Option<Vec<usize>>;
    fn relist(&self, args: &mut Value, nodes: &[usize]);
    fn narrowed(&self, args: &Value) -> Vec<Value>;
    fn variant(&self, args: &Value) -> Option<String>;
}

impl<F: TypedFault> AnyFault for F {
    fn spec(&self) -> Spec {
        TypedFault::spec(self)
    }

    fn effects(&self, args: &Value) -> Vec<Effect> {
        let usual = || TypedFault::spec(self).effects.to_vec();
        of_step(self, args).map_or_else(usual, |args| TypedFault::effects(self, &args))
    }

    fn need(&self, args: &Value) -> Option<Need> {
        TypedFault::need(self, of_step(self, args)?)
    }

    fn subject(&self, args: &Value) -> Option<Selection> {
        TypedFault::subject(self, &of_step(self, args)?)
    }

    fn changed(&self, args: &Value, change: Change<'_>) -> Option<Value> {
        let mut typed = of_step(self, args)?;
        let before = json!(typed);
        self.change(&mut typed, change);
        Some(json!(typed)).filter(|after| *after != before).map(|after| with_marks_of(args, after))
    }

    fn listed(&self, args: &Value) -> Option<Vec<usize>> {
        match Selection::of(args) {
            Ok(Selection::These(nodes)) => Some(nodes),
            _ => TypedFault::listed(self, &of_step(self, args)?),
        }
    }

    fn relist(&self, args: &mut Value, nodes: &[usize]) {
        Selection::These(nodes.to_vec()).write(args);
        if let Some(changed) = self.changed(args, Change::Relist(nodes)) {
            *args = changed;
        }
    }

    fn narrowed(&self, args: &Value) -> Vec<Value> {
        let narrowed = of_step(self, args).map(|args| TypedFault::narrowed(self, &args));
        narrowed.into_iter().flatten().map(|typed| with_marks_of(args, json!(typed))).collect()
    }

    fn variant(&self, args: &Value) -> Option<String> {
        TypedFault::variant(self, of_step(self, args)?)
    }
}

/// The arguments of a step without what schedules add: its conditions, its [`Marks`], and those of an adaptive fault.
pub(crate) fn own(args: &Value) -> Value {
    let mut args = adaptive::unmarked(args);
    Marks::remove(&mut args);
    ScenarioMark::remove(&mut args);
    FaultStep { at_ms: 0, for_ms: 0, fault: String::new(), args, trigger: None }.without_conditions().args
}

fn of_step<F: TypedFault>(fault: &F, args: &Value) -> Option<F::Args> {
    fault.parse(&own(args)).ok()
}

/// Adds to new arguments what [`own`] leaves out of the old ones.
fn with_marks_of(old: &Value, mut new: Value) -> Value {
    let own = own(old);
    for (name, value) in old.as_object().into_iter().flat_map(Map::iter) {
        if own.get(name).is_none() {
            new[name] = value.clone();
        }
    }
    new
}

/// Makes a [`Fault`] for one run.
pub fn adapt<F: TypedFault>(fault: &'static F, context: &Arc<FaultContext>) -> Box<dyn Fault> {
    Adapter::boxed(fault, context, context.in_force.clone())
}

struct Adapter<F: TypedFault> {
    fault: &'static F,
    spec: Spec,
    context: Arc<FaultContext>,
    in_force: InForce,
    last: Mutex<Injected<F::Injection>>,
    /// The nodes of the last injection, if that is on a minority and not healed.
    held: Mutex<Held>,
}

impl<F: TypedFault> Adapter<F> {
    fn boxed(fault: &'static F, context: &Arc<FaultContext>, in_force: InForce) -> Box<dyn Fault> {
        let spec = TypedFault::spec(fault);
        Box::new(Adapter {
            fault,
            spec,
            context: Arc::clone(context),
            in_force,
            last: Mutex::default(),
            held: Mutex::default(),
        })
    }

    fn site<'a>(&'a self, cluster: &'a dyn Cluster) -> Site<'a> {
        Site { cluster, context: &self.context, in_force: &self.in_force }
    }

    fn source<'a>(&'a self, rng: &'a mut Rng, nodes: usize, has_primary: bool) -> Draw<'a> {
        let is_damaging = self.spec.has(Effect::DataDamaged);
        Draw { rng, nodes, has_primary, context: &self.context, is_damaging }
    }

    fn parse(&self, args: &Value) -> Result<F::Args, ArgsError> {
        if self.spec.targets == Targets::Nodes && args.get("nodes").is_some() {
            // It explains a wrong selection better than the fault's own parser would.
            Selection::of(args)?;
        }
        let mut args = if self.spec.is(Feature::Adaptive) { adaptive::unmarked(args) } else { args.clone() };
        Marks::remove(&mut args);
        ScenarioMark::remove(&mut args);
        self.fault.parse(&args)
    }

    /// The nodes of a fault on a minority; `None` for any other.
    fn minority(&self, args: &Value) -> Option<Vec<usize>> {
        (!Marks::of(args).minority.is_empty()).then(|| AnyFault::listed(self.fault, args)).flatten()
    }

    /// Parses arguments, and finds the nodes that they select now.
    async fn request(
        &self,
        cluster: &dyn Cluster,
        json: &Value,
        for_ms: u64,
    ) -> Result<Request<F::Args>, FaultError> {
        let marks = Marks::of(json);
        let choose = |primaries| marks.choose(primaries);
        let (args, nodes) = match self.spec.targets {
            Targets::Nodes => {
                let args = self.parse(json)?;
                (args, selection::resolve(json, cluster, &choose).await.map_err(FaultError::NoTarget)?)
            }
            Targets::Links | Targets::Sides => {
                let mut planned = json.clone();
                let aimed = planned.as_object_mut().and_then(|fields| fields.remove(Aim::PRIMARIES));
                let args = self.parse(&planned)?;
                let primaries = match (aimed, self.fault.subject(&args)) {
                    (Some(aimed), _) => parse(&aimed, "a list of nodes")?,
                    (None, Some(Selection::Primary)) => {
                        selection::primaries(cluster, &choose).await.map_err(FaultError::NoTarget)?
                    }
                    (None, _) => Vec::new(),
                };
                (args, primaries)
            }
            Targets::Own => (self.parse(json)?, Vec::new()),
        };
        Ok(Request { args, nodes, for_ms, is_adaptive: adaptive::is_set(json) })
    }
}

/// An injection into exactly these nodes, which replace the selection in its arguments. Faults on links lock nothing,
/// because their rules add up.
async fn aim_at(spec: &Spec, site: &Site<'_>, mut args: Value, mut nodes: Vec<usize>) -> Result<Aim, String> {
    if matches!(spec.targets, Targets::Links | Targets::Sides) {
        if !nodes.is_empty() {
            args[Aim::PRIMARIES] = json!(nodes);
        }
        return Ok(Aim::new(args, Vec::new()));
    }
    if spec.is(Feature::Adaptive) && adaptive::is_set(&args) {
        nodes = adaptive::aim(spec.name, site, &mut args, nodes).await?;
    }
    let locks = nodes.iter().map(|&node| Lock::node(spec.resource(), node));
    let locks = locks.chain(spec.queue.map(Lock::cluster)).collect();
    Selection::These(nodes).write(&mut args);
    Ok(Aim::new(args, locks))
}

impl<F: TypedFault> Fault for Adapter<F> {
    fn name(&self) -> &'static str {
        self.spec.name
    }

    fn about(&self) -> &'static str {
        self.spec.about
    }

    fn applies(&self, machine: &Machine, nodes: usize) -> Applies {
        let missing = match self.spec.group {
            Group::Link => machine.no_switch.as_deref(),
            Group::Clock => machine.no_skew.as_deref(),
            Group::Disk => machine.no_fuse.as_deref(),
            _ => None,
        };
        let why = self.fault.unavailable(&self.context, nodes).or(missing);
        why.map_or(Applies::Yes, |why| Applies::No(why.to_owned()))
    }

    fn needs_switch(&self) -> bool {
        let Machine { iptables_restore, no_switch, .. } = &self.context.machine;
        match self.spec.group {
            Group::Link => true,
            // Without iptables, the bridge can cut neither IPv6, multicast nor a port.
            Group::Network => iptables_restore.is_none() && no_switch.is_none(),
            _ => false,
        }
    }

    fn lasts(&self) -> bool {
        !self.spec.is(Feature::Instant)
    }

    fn course(
        &self,
        words: Words,
        rng: &mut Rng,
        duration_ms: u64,
        nodes: usize,
    ) -> Result<Option<Vec<FaultStep>>, String> {
        let turns = self.fault.course(words, &mut self.source(rng, nodes, false), duration_ms)?;
        let step = |Turn { at_ms, for_ms, args }| FaultStep {
            at_ms,
            for_ms,
            fault: self.spec.name.to_owned(),
            args: json!(args),
            trigger: None,
        };
        Ok(turns.map(|turns| turns.into_iter().map(step).collect()))
    }

    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        json!(self.fault.draw(&mut self.source(rng, nodes, has_primary)))
    }

    fn read(&self, words: Words, rng: &mut Rng, nodes: usize, has_primary: bool) -> Result<Value, String> {
        Ok(json!(self.fault.read(words, &mut self.source(rng, nodes, has_primary))?))
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        Marks::parse(args)?.check(nodes)?;
        self.fault.check(&self.parse(args)?, &self.context, nodes)?;
        if self.spec.targets == Targets::Nodes { selection::check(args, nodes) } else { Ok(()) }
    }

    fn prepare<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if self.spec.group == Group::Disk {
                self.context.disks.mount_all(cluster).await?;
            }
            Ok(self.last.lock().await.injection.prepare(&self.site(cluster)).await?)
        })
    }

    fn started<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        match self.spec.group {
            Group::Disk => Box::pin(self.context.disks.write_back_containers(cluster)),
            _ => Box::pin(ready(Ok(()))),
        }
    }

    fn dismantle<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        match self.spec.group {
            Group::Disk => Box::pin(self.context.disks.unmount_all(cluster)),
            Group::Clock => Box::pin(ready(self.context.clocks.dismantle())),
            _ => Box::pin(ready(Ok(()))),
        }
    }

    fn effects(&self, args: &Value) -> Vec<Effect> {
        AnyFault::effects(self.fault, args)
    }

    fn aim<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(async move {
            let mut args = args.clone();
            if let Some(wanted) = self.minority(&args) {
                let nodes = self.in_force.away.reserve(cluster, &Marks::of(&args).minority, &wanted).await?;
                self.fault.relist(&mut args, &nodes);
            }
            let nodes = self.fault.aim(cluster, self.request(cluster, &args, 0).await?)?;
            aim_at(&self.spec, &self.site(cluster), args, nodes).await.map(Some)
        })
    }

    fn another(&self) -> Option<Box<dyn Fault>> {
        self.spec.queue.is_none().then(|| Adapter::boxed(self.fault, &self.context, self.in_force.another()))
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(async move {
            if ScenarioMark::of(&step.args).is_some() {
                // So a search learns which step has led to which calls.
                self.context.disks.note_calls(cluster);
            }
            let request = self.request(cluster, &step.args, step.for_ms).await?;
            if let Some(nodes) = self.minority(&step.args) {
                *self.held.lock().await = self.in_force.away.hold(&nodes, self.spec.has(Effect::DataDamaged));
            }
            let mut last = self.last.lock().await;
            let previous = std::mem::take(&mut *last);
            let (injected, installed) = self.fault.inject(&self.site(cluster), request, previous).await;
            *last = injected;
            Ok(installed?)
        })
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(async move { self.last.lock().await.injection.probe(&self.site(cluster)).await })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(async move {
            let mut last = self.last.lock().await;
            let healed = last.injection.heal(&self.site(cluster)).await;
            last.is_healed = healed.as_ref().is_ok_and(|probe| probe.proved);
            if last.is_healed {
                *self.held.lock().await = Held::default();
            }
            Ok(healed?)
        })
    }
}
