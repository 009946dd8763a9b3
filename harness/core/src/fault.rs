//! Faults: how to inject them, verify that they have taken effect, and heal them.

use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use crate::{Aim, BoxFuture, Cluster, Effect, FaultStep, Nemesis, Probe, Rng, Words};

/// What this machine offers to faults, determined once before planning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    /// The path of `iptables-restore`, if installed.
    pub iptables_restore: Option<PathBuf>,
    /// Why file systems in user space (FUSE) are unavailable, and the remedy; `None` if they work.
    pub no_fuse: Option<String>,
    /// Why clocks cannot be skewed, and the remedy; `None` if they can.
    pub no_skew: Option<String>,
    /// Why the user-space switch between nodes is unavailable, and the remedy; `None` if it works.
    pub no_switch: Option<String>,
}

/// Whether a fault is available, decided at planning time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Applies {
    /// It is available.
    Yes,
    /// It is unavailable. The reason says what to do.
    No(String),
}

/// A kind of fault. One object serves a whole run, with one injection at a time; injections that overlap use
/// [`Fault::another`].
pub trait Fault: Send + Sync {
    /// The name on the command line and in plans.
    fn name(&self) -> &'static str;

    /// What it does, in one line.
    fn about(&self) -> &'static str;

    /// Whether the fault is available on this machine and for a cluster of this size.
    fn applies(&self, _machine: &Machine, _nodes: usize) -> Applies {
        Applies::Yes
    }

    /// Whether it needs the user-space switch ([`crate::Fabric::set`]), which is slower than the kernel's bridge and used only
    /// if a fault needs it.
    fn needs_switch(&self) -> bool {
        false
    }

    /// Whether it stays active for its planned duration. Otherwise, it is healed directly after its injection, and
    /// conflicting faults can follow at once.
    fn lasts(&self) -> bool {
        true
    }

    /// The complete schedule of a fault that plans its own injections; `None`: injections are drawn one by one. `words`
    /// as for [`Fault::read`].
    ///
    /// # Errors
    /// As [`Fault::read`].
    fn course(
        &self,
        _words: Words,
        _rng: &mut Rng,
        _duration_ms: u64,
        _nodes: usize,
    ) -> Result<Option<Vec<FaultStep>>, String> {
        Ok(None)
    }

    /// Draws the arguments of one injection, such as its nodes, at random. `has_primary`: the target can name its
    /// primary.
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value;

    /// Parses the arguments in parentheses after the fault's name. What they leave open is drawn at random; without
    /// any, this is [`Fault::draw`].
    ///
    /// # Errors
    /// The argument that is wrong, and what is expected.
    fn read(&self, words: Words, rng: &mut Rng, nodes: usize, has_primary: bool) -> Result<Value, String>;

    /// Validates arguments, which users may have edited, before anything is started. `nodes`: the number of nodes.
    ///
    /// # Errors
    /// Why [`Fault::inject`] would always reject them.
    fn check(&self, _args: &Value, _nodes: usize) -> Result<(), String> {
        Ok(())
    }

    /// Prepares for injections, before the first node is started. Only called if the plan contains this fault.
    ///
    /// # Errors
    /// Why the fault can't be injected in this run, which then fails.
    fn prepare<'a>(&'a self, _cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Called once after [`Fault::prepare`], when the system has started and is set up.
    ///
    /// # Errors
    /// As [`Fault::prepare`].
    fn started<'a>(&'a self, _cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Reverts [`Fault::prepare`], after the last node has stopped. Idempotent, and safe without a preceding `prepare`.
    ///
    /// # Errors
    /// What could not be removed, and why.
    fn dismantle<'a>(&'a self, _cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// What an injection with these arguments does to its nodes or links. [`Fault::inject`] returns those in the field
    /// `nodes` or `links`.
    fn effects(&self, args: &Value) -> Vec<Effect> {
        Effect::derive(self.name(), args)
    }

    /// Finds the target that `args` select now, and changes nothing. `None`: the arguments stay as they are, and the
    /// injection locks its exclusion group in the whole cluster.
    ///
    /// # Errors
    /// Why there is no such target now, e.g. no primary.
    fn aim<'a>(
        &'a self,
        _cluster: &'a dyn Cluster,
        _args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Another object of this kind, for an injection while this one is in use. It shares this one's preparations.
    /// `None` if the fault's locks allow only one injection at a time.
    fn another(&self) -> Option<Box<dyn Fault>> {
        None
    }

    /// Injects the fault as `step.args` say, and returns what it actually did, e.g. which node was the primary. A fault
    /// that acts step by step, e.g. on one node after another, may take up to half of `step.for_ms`; the other half is
    /// for the effects.
    ///
    /// # Errors
    /// Why it could not be injected.
    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>>;

    /// Observes whether the injected fault has taken effect.
    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe>;

    /// Reverts everything that the fault did, and verifies that it is gone. Idempotent.
    ///
    /// # Errors
    /// Why it could not be reverted.
    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>>;

    /// The built-in fault that this value only carries through public types. The runner calls that directly.
    fn built_in(&self) -> Option<Arc<dyn Nemesis>> {
        None
    }
}
