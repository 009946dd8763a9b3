//! A built-in fault as a [`Fault`], which is what public types hold. The runner takes the [`Instance`] out of it.

use std::sync::Arc;

use ordeal_core::{
    Aim, Applies, BoxFuture, Cluster, Effect, Fault, FaultFuture, FaultStep, Machine, Marks, Nemesis, Probe,
    Rng, SetupStage, Step, Words,
};
use serde_json::Value;

use crate::fault::context::FaultContext;
use crate::fault::kinds::Group;
use crate::fault::typed::{Draw, Turn};
use crate::registry::erased::AnyFault;
use crate::registry::instance::Instance;

/// Creates a fault for one run.
pub fn public_fault(fault: &'static dyn AnyFault, context: &Arc<FaultContext>) -> Box<dyn Fault> {
    let instance = Arc::new(Instance::new(fault, context, context.in_force.clone()));
    Box::new(PublicFault { fault, context: Arc::clone(context), instance })
}

#[derive(Clone)]
struct PublicFault {
    fault: &'static dyn AnyFault,
    context: Arc<FaultContext>,
    instance: Arc<dyn Nemesis>,
}

type Reply<'a, T> = BoxFuture<'a, Result<T, String>>;

fn reply<'a, T: 'a>(call: FaultFuture<'a, T>) -> Reply<'a, T> {
    Box::pin(async { call.await.map_err(|error| error.to_string()) })
}

impl PublicFault {
    fn source<'a>(&'a self, rng: &'a mut Rng, nodes: usize, has_primary: bool) -> Draw<'a> {
        let is_damaging = self.fault.spec().has(Effect::DataDamaged);
        Draw { rng, nodes, has_primary, context: &self.context, is_damaging }
    }
}

impl Fault for PublicFault {
    fn built_in(&self) -> Option<Arc<dyn Nemesis>> {
        Some(Arc::clone(&self.instance))
    }

    fn name(&self) -> &'static str {
        self.fault.spec().name
    }

    fn about(&self) -> &'static str {
        self.fault.spec().about
    }

    fn applies(&self, machine: &Machine, nodes: usize) -> Applies {
        let missing = match self.fault.spec().group {
            Group::Link => machine.no_switch.as_deref(),
            Group::Clock => machine.no_skew.as_deref(),
            Group::Disk => machine.no_fuse.as_deref(),
            _ => None,
        };
        let why = self.fault.unavailable(&self.context, nodes).or(missing);
        why.map_or(Applies::Yes, |why| Applies::No(why.to_owned()))
    }

    fn needs_switch(&self) -> bool {
        self.instance.profile().needs_switch
    }

    fn lasts(&self) -> bool {
        self.instance.profile().lasts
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
            fault: self.name().to_owned(),
            args,
            trigger: None,
        };
        Ok(turns.map(|turns| turns.into_iter().map(step).collect()))
    }

    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        self.fault.draw(&mut self.source(rng, nodes, has_primary))
    }

    fn read(&self, words: Words, rng: &mut Rng, nodes: usize, has_primary: bool) -> Result<Value, String> {
        Ok(self.fault.read(words, &mut self.source(rng, nodes, has_primary))?)
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        Marks::parse(args).map_err(|error| error.to_string())?;
        Ok(self.fault.check_step(&Step::untimed(self.name(), args), &self.context, nodes)?)
    }

    fn prepare<'a>(&'a self, cluster: &'a dyn Cluster) -> Reply<'a, ()> {
        reply(self.instance.set_up(cluster, SetupStage::BeforeStart))
    }

    fn started<'a>(&'a self, cluster: &'a dyn Cluster) -> Reply<'a, ()> {
        reply(self.instance.set_up(cluster, SetupStage::AfterStart))
    }

    fn dismantle<'a>(&'a self, cluster: &'a dyn Cluster) -> Reply<'a, ()> {
        reply(self.instance.set_up(cluster, SetupStage::AfterStop))
    }

    fn effects(&self, args: &Value) -> Vec<Effect> {
        self.fault.effects(&Step::untimed(self.name(), args).args)
    }

    fn aim<'a>(&'a self, cluster: &'a dyn Cluster, args: &'a Value) -> Reply<'a, Option<Aim>> {
        Box::pin(async move {
            let aimed = reply(self.instance.aim(cluster, &Step::untimed(self.name(), args))).await?;
            Ok(Some(Aim::new(aimed.step.stored().args, aimed.locks)))
        })
    }

    fn another(&self) -> Option<Box<dyn Fault>> {
        Some(Box::new(PublicFault { instance: self.instance.another()?, ..self.clone() }))
    }

    fn inject<'a>(&'a self, cluster: &'a dyn Cluster, step: &'a FaultStep) -> Reply<'a, Value> {
        Box::pin(async move { reply(self.instance.inject(cluster, &Step::of(step), None)).await })
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        self.instance.probe(cluster)
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> Reply<'a, Probe> {
        reply(self.instance.heal(cluster))
    }
}
