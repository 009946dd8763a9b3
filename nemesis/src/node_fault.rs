//! What faults on selected nodes share: each implements [`NodeFault`], and [`on_nodes`] makes a [`Fault`] of it.

use std::future::ready;
use std::sync::Arc;

use ordeal_core::{Aim, Applies, BoxFuture, Cluster, Effect, Fault, FaultStep, Machine, Probe, Rng, Words};
use serde_json::Value;

use crate::{FaultContext, disk_faults, locks, selection};

/// A fault on the nodes that [`selection`] selects. `effects`, `inject`, `probe` and `heal` are those of [`Fault`].
pub(crate) trait NodeFault: Send + Sync + 'static {
    /// Draws all arguments, including the nodes.
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        selection::draw(rng, nodes, has_primary)
    }

    /// The words that [`NodeFault::read`] accepts.
    fn words(&self) -> String {
        String::new()
    }

    /// Takes the fault's own words, and overrides the drawn arguments. Leaves the nodes to [`selection::finish`].
    fn read(&self, _words: &mut Words, _args: &mut Value) -> Result<(), String> {
        Ok(())
    }

    /// Checks that no required argument is missing. Called after all words were parsed.
    fn complete(&self, _args: &Value) -> Result<(), String> {
        Ok(())
    }

    /// Checks all arguments except the nodes.
    fn check(&self, _args: &Value) -> Result<(), String> {
        Ok(())
    }

    fn effects(&self, args: &Value) -> Vec<Effect>;

    fn inject(
        &self,
        cluster: &dyn Cluster,
        step: &FaultStep,
    ) -> impl Future<Output = Result<Value, String>> + Send;

    fn probe(&self, cluster: &dyn Cluster) -> impl Future<Output = Probe> + Send;

    fn heal(&self, cluster: &dyn Cluster) -> impl Future<Output = Result<Probe, String>> + Send;
}

/// What a fault needs before the first node starts; set up once per run for all faults that need it.
pub(crate) enum Setup {
    Nothing,
    /// The nodes' data directories are on our own file system ([`crate::disk`]).
    Disks(Arc<FaultContext>),
    /// The nodes' clocks can be skewed.
    Clocks(Arc<FaultContext>),
}

/// Makes a fault with this name and description.
pub(crate) fn on_nodes(
    (name, about): (&'static str, &'static str),
    setup: Setup,
    fault: impl NodeFault,
) -> Box<dyn Fault> {
    Box::new(OnNodes { name, about, setup, fault })
}

struct OnNodes<F> {
    name: &'static str,
    about: &'static str,
    setup: Setup,
    fault: F,
}

impl<F: NodeFault> Fault for OnNodes<F> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn about(&self) -> &'static str {
        self.about
    }

    fn applies(&self, machine: &Machine, _: usize) -> Applies {
        let unavailable = match self.setup {
            Setup::Nothing => None,
            Setup::Disks(_) => machine.no_fuse.clone(),
            Setup::Clocks(_) => machine.no_skew.clone(),
        };
        unavailable.map_or(Applies::Yes, Applies::No)
    }

    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        self.fault.draw(rng, nodes, has_primary)
    }

    fn read(
        &self,
        mut words: Words,
        rng: &mut Rng,
        nodes: usize,
        has_primary: bool,
    ) -> Result<Value, String> {
        let mut args = self.fault.draw(rng, nodes, has_primary);
        self.fault.read(&mut words, &mut args)?;
        let args = selection::finish(words, rng, nodes, has_primary, args, &self.fault.words())?;
        self.fault.complete(&args).map(|()| args)
    }

    fn check(&self, args: &Value, nodes: usize) -> Result<(), String> {
        self.fault.check(args)?;
        selection::check(args, nodes)
    }

    fn prepare<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        match &self.setup {
            Setup::Nothing => Box::pin(ready(Ok(()))),
            Setup::Disks(context) => Box::pin(context.disks.mount_all(cluster)),
            Setup::Clocks(context) => Box::pin(ready(context.clocks.prepare(cluster))),
        }
    }

    fn started<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        match &self.setup {
            Setup::Disks(context) => Box::pin(context.disks.write_back_containers(cluster)),
            Setup::Nothing | Setup::Clocks(_) => Box::pin(ready(Ok(()))),
        }
    }

    fn dismantle<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        match &self.setup {
            Setup::Nothing => Box::pin(ready(Ok(()))),
            Setup::Disks(context) => Box::pin(context.disks.unmount_all(cluster)),
            Setup::Clocks(context) => Box::pin(ready(context.clocks.dismantle(cluster))),
        }
    }

    fn effects(&self, args: &Value) -> Vec<Effect> {
        self.fault.effects(args)
    }

    fn aim<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(async move {
            let nodes = selection::resolve(args, cluster).await?;
            if let Setup::Disks(context) = &self.setup
                && disk_faults::adaptive::is_set(args)
            {
                return disk_faults::adaptive::aim(self.name, &context.disks, cluster, args, &nodes)
                    .await
                    .map(Some);
            }
            Ok(Some(locks::aim_at(self.name, args, &nodes)))
        })
    }

    fn another(&self) -> Option<Box<dyn Fault>> {
        let context = match &self.setup {
            // Such a fault shares nothing with others.
            Setup::Nothing => &Arc::default(),
            Setup::Disks(context) | Setup::Clocks(context) => context,
        };
        crate::find(self.name).map(|kind| (kind.build)(context))
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(self.fault.inject(cluster, step))
    }

    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(self.fault.probe(cluster))
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(self.fault.heal(cluster))
    }
}
