//! A line of the registry.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use ordeal_core::Effect;

use super::erased::AnyFault;
use super::fault::Fault;
use crate::fault::context::FaultContext;
use crate::fault::kinds::{Group, Spec};

/// One kind of fault, with the fields of its [`Spec`].
pub struct Kind {
    fault: &'static dyn AnyFault,
    spec: Spec,
}

impl Kind {
    /// The kind of a [`TypedFault`](crate::TypedFault).
    pub fn of(fault: &'static dyn AnyFault) -> Self {
        Kind { fault, spec: fault.spec() }
    }

    /// Whether a cluster must be built for it: with the switch, its own file system, or clocks that can be skewed.
    pub fn needs_preparation(&self) -> bool {
        matches!(self.group, Group::Link | Group::Clock | Group::Disk)
    }

    /// Whether each injection adds a node to the cluster.
    pub fn adds_a_node(&self) -> bool {
        self.has(Effect::Joins)
    }

    /// Creates the fault for one run.
    pub fn build(&self, context: &Arc<FaultContext>) -> Fault {
        Fault::new(self.fault, context, context.in_force.clone())
    }

    /// Creates the fault, if it can be injected.
    ///
    /// # Errors
    /// Why this machine or a cluster of this size does not support it.
    pub fn usable(&self, context: &Arc<FaultContext>, nodes: usize) -> Result<Arc<Fault>, String> {
        let fault = self.build(context);
        match fault.unavailable(nodes) {
            Some(why) => Err(why.to_owned()),
            None => Ok(Arc::new(fault)),
        }
    }
}

impl Deref for Kind {
    type Target = Spec;

    fn deref(&self) -> &Spec {
        &self.spec
    }
}

impl fmt::Debug for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.name)
    }
}
