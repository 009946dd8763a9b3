//! The traits that faults implement. A [`TypedFault`] is a kind of fault, and has no state. What one injection has done
//! is in an [`Injection`], which probes and heals it.

use std::panic::RefUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub use ordeal_core::FaultError;
use ordeal_core::{Arming, Cluster, Effect, Probe, Rng, Words};
use serde::Serialize;
use serde_json::Value;

use crate::disk::file_system::{CallPoint, WantedClass};
use crate::fault::args::ArgsError;
use crate::fault::context::FaultContext;
use crate::fault::in_force::InForce;
use crate::fault::kinds::Spec;
use crate::fault::selection::{self, Selection};

/// A kind of fault.
pub trait TypedFault: RefUnwindSafe + Sync + 'static {
    /// Its arguments. They are serialized into plans.
    type Args: Serialize + Send + Sync;
    /// What an injection has done.
    type Injection: Injection;

    /// Its description.
    fn spec(&self) -> Spec;

    /// Draws arguments.
    fn draw(&self, draw: &mut Draw<'_>) -> Self::Args;

    /// Reads the words in brackets after its name, and draws what they leave open.
    fn read(&self, words: Words, draw: &mut Draw<'_>) -> Result<Self::Args, ArgsError>;

    /// Parses the arguments in a plan, which users may have edited.
    fn parse(&self, json: &Value) -> Result<Self::Args, ArgsError>;

    /// Injects the fault. Records each step in `injection` as it goes, so that a failure can be healed too.
    fn apply(
        &self,
        site: &Site<'_>,
        request: Request<Self::Args>,
        injection: &mut Self::Injection,
    ) -> impl Future<Output = Installed> + Send;

    /// Why a run with this number of nodes cannot have it, apart from what its group needs from the machine.
    fn unavailable(&self, _context: &FaultContext, _nodes: usize) -> Option<&'static str> {
        None
    }

    /// Checks what depends on the run, except a selection of nodes.
    fn check(&self, _args: &Self::Args, _context: &FaultContext, _nodes: usize) -> Result<(), ArgsError> {
        Ok(())
    }

    /// The schedule of a fault that plans its own injections, within a load of this duration.
    fn course(
        &self,
        _words: Words,
        _draw: &mut Draw<'_>,
        _duration_ms: u64,
    ) -> Result<Option<Vec<Turn<Self::Args>>>, ArgsError> {
        Ok(None)
    }

    /// The nodes that it is for, if its arguments name them otherwise than by a selection in the field `nodes`.
    fn subject(&self, _args: &Self::Args) -> Option<Selection> {
        None
    }

    /// The nodes that it sets apart from the others, if its arguments list them otherwise than in the field `nodes`.
    /// [`Change::Relist`] replaces them.
    fn listed(&self, _args: &Self::Args) -> Option<Vec<usize>> {
        None
    }

    /// The nodes that an injection would hit now, and must lock.
    fn aim(&self, _cluster: &dyn Cluster, request: Request<Self::Args>) -> Result<Vec<usize>, FaultError> {
        Ok(request.nodes)
    }

    /// Its effects with these arguments.
    fn effects(&self, _args: &Self::Args) -> Vec<Effect> {
        self.spec().effects.to_vec()
    }

    /// What it needs from the target.
    fn need(&self, _args: Self::Args) -> Option<Need> {
        None
    }

    /// Makes a change that a search asks for, if that applies to it.
    fn change(&self, _args: &mut Self::Args, _change: Change<'_>) {}

    /// The arguments with fewer targets, for shrinking, unless these are a selection of nodes.
    fn narrowed(&self, _args: &Self::Args) -> Vec<Self::Args> {
        Vec::new()
    }

    /// The variant that the arguments describe; schedules avoid repeating one. `None`: the size of its selection.
    fn variant(&self, _args: Self::Args) -> Option<String> {
        None
    }
}

/// What an injection has done. The default value has done nothing.
pub trait Injection: Default + Send + 'static {
    /// Observes whether the fault has taken effect.
    fn probe(&mut self, site: &Site<'_>) -> impl Future<Output = Probe> + Send;

    /// Reverts what was done, and verifies that it is gone. Idempotent.
    fn heal(&mut self, site: &Site<'_>) -> impl Future<Output = Result<Probe, FaultError>> + Send;

    /// Whether it is waiting for more of the system's traffic to act on.
    fn awaits_traffic(&self) -> bool {
        false
    }

    /// Prepares the value for the first injection, before any node is started.
    fn prepare(&mut self, _site: &Site<'_>) -> impl Future<Output = Result<(), FaultError>> + Send {
        std::future::ready(Ok(()))
    }

    /// The value for the next injection, after this one was healed. It may inherit resources, such as sockets.
    fn successor(self) -> Self {
        Self::default()
    }
}

/// What an injection has done, for the history, or why it failed.
pub type Installed = Result<Value, FaultError>;

/// Where a fault acts.
pub struct Site<'a> {
    /// The running cluster.
    pub cluster: &'a dyn Cluster,
    /// What the faults of the run share.
    pub context: &'a Arc<FaultContext>,
    /// The rules on links. Those of overlapping injections of the same kind count as other faults' rules.
    pub in_force: &'a InForce,
}

/// What is to be injected.
pub struct Request<A> {
    /// The arguments.
    pub args: A,
    /// The nodes that they select now. For a fault on links, the primaries, if it is aimed at them.
    pub nodes: Vec<usize>,
    /// The duration of the fault.
    pub for_ms: u64,
    /// Whether the fault may adapt its arguments to the calls that the nodes make.
    pub is_adaptive: bool,
    /// Set if the fault is armed: it then waits for its point until it is disarmed.
    pub arming: Option<Arc<Arming>>,
}

impl<A> Request<A> {
    /// How long injecting may take. The other half of the duration is for the effects.
    pub fn half(&self) -> Duration {
        Duration::from_millis(self.for_ms / 2)
    }
}

/// An injection in a [course](TypedFault::course).
pub struct Turn<A> {
    pub(crate) at_ms: u64,
    pub(crate) for_ms: u64,
    pub(crate) args: A,
}

/// The source of a fault's random arguments.
pub struct Draw<'a> {
    /// All randomness comes from here.
    pub rng: &'a mut Rng,
    /// The number of nodes.
    pub nodes: usize,
    pub(crate) has_primary: bool,
    pub(crate) context: &'a FaultContext,
    pub(crate) is_damaging: bool,
}

impl Draw<'_> {
    /// Draws nodes. Faults that damage data all get theirs from the same minority.
    pub fn selection(&mut self) -> Selection {
        if self.is_damaging {
            selection::draw_from_minority(self.rng, self.nodes)
        } else {
            selection::draw(self.rng, self.nodes, self.has_primary)
        }
    }

    pub(crate) fn one_node(&mut self) -> Selection {
        Selection::These(selection::some(self.rng, self.nodes, 1))
    }

    /// Takes the words that select nodes, if any, and refuses the rest. `others`: the fault's own words.
    pub fn finish(&mut self, mut words: Words, nodes: &mut Selection, others: &str) -> Result<(), ArgsError> {
        if let Some(selected) = selection::read(&mut words, self.rng, self.nodes, self.has_primary)? {
            *nodes = selected;
        }
        let joint = if others.is_empty() { "" } else { ", and " };
        Ok(words.finish(&format!("{others}{joint}{}", selection::WORDS))?)
    }
}

/// What a step needs from the target. It is checked before the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Need {
    /// This operator action.
    Action(String),
    /// This program.
    Program(PathBuf),
    /// That this event can occur.
    Trigger(ordeal_core::Trigger),
    /// This version.
    Version(String),
}

impl Need {
    /// The name of the action, if it is one.
    pub fn into_action(self) -> Option<String> {
        if let Need::Action(action) = self { Some(action) } else { None }
    }
}

/// A change to the arguments of a step.
#[derive(Clone, Copy, Debug)]
pub enum Change<'a> {
    /// A fault on links hits all those of this node. `None`: of the primary, or of any node.
    Isolate(Option<usize>),
    /// These nodes take the place of those that are [listed](TypedFault::listed).
    Relist(&'a [usize]),
    /// Stopped nodes stay down until the fault is healed.
    StayDown,
    /// Nodes get no time to finish what they have begun.
    Abrupt,
    /// Nodes that are killed abruptly are lost with their machine: their peers hear nothing.
    Silent,
    /// Every sync takes this many microseconds.
    StallSyncs(u64),
    /// A crash comes at this file call, damage hits the files with its pattern, and a delay begins at the first such call.
    Point(&'a CallPoint),
    /// It is injected at the first file call of such a class.
    Class(&'a WantedClass),
    /// A partition only drops the packets to the node that it isolates or, if this is `false`, those from it.
    OnlyInward(bool),
    /// A delay of packets takes this many milliseconds, on all links between the primary and the other nodes.
    DelayPrimary(u64),
    /// Whether a node that it kills also loses what is not synced.
    LosePower(bool),
    /// It runs this operator action.
    Action(&'a str),
}
