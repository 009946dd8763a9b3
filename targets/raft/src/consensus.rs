//! The interface for patterns: a node of a replicated machine with typed commands, answers and reads.
//!
//! A typed wrapper around [`Node`], which handles the machine as JSON.

use std::any::Any;
use std::marker::PhantomData;
use std::ops::Deref;

use serde::Deserialize;
use tokio::sync::watch;

use crate::log::Log;
use crate::machine::{Machine, MachineType};
use crate::node::Node;
use crate::options::{Options, Refused, StartError};
use crate::types::{Applied, Position};

/// The result of a command that took effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Done<A> {
    /// The log position at which it was first applied.
    pub at: Position,
    /// The machine's answer.
    pub answer: A,
}

/// One node of a replicated machine. What does not depend on the machine is in [`Node`].
#[derive(Clone)]
pub struct Consensus<M: Machine> {
    node: Node,
    machine: PhantomData<fn() -> M>,
}

impl<M: Machine> Deref for Consensus<M> {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

impl<M: Machine> Consensus<M> {
    /// Opens log and snapshot, replays the entries known to be committed, and joins the cluster.
    ///
    /// # Errors
    /// See [`StartError`]; among others, if the log or the snapshot is damaged.
    pub async fn start(options: Options) -> Result<Self, StartError> {
        let log = Log::open(&options.dir, options.defects)?;
        Self::start_on(log, options).await
    }

    /// Starts with an open log.
    pub(crate) async fn start_on(log: Log, options: Options) -> Result<Self, StartError> {
        let node = Node::start_on(log, options, MachineType::of::<M>()).await?;
        Ok(Consensus { node, machine: PhantomData })
    }

    /// Replicates and applies a command, once per request id.
    ///
    /// # Errors
    /// See [`Refused`].
    pub async fn propose(&self, request: &str, command: &M::Command) -> Result<Done<M::Answer>, Refused> {
        let command = serde_json::to_value(command).map_err(|e| Refused::NotDone(e.to_string()))?;
        let Applied { at, answer } = self.node.propose(request, command).await?;
        let unreadable = |e: serde_json::Error| Refused::MaybeDone(e.to_string());
        Ok(Done { at, answer: Deserialize::deserialize(&answer).map_err(unreadable)? })
    }

    /// Reads the machine linearizably: in its state at some instant during this call.
    ///
    /// # Errors
    /// [`Refused::NotDone`] if no leader confirms the read in time.
    pub async fn read<T>(&self, look: impl FnOnce(&M) -> T) -> Result<T, Refused> {
        self.node.catch_up().await?;
        Ok(self.local(look))
    }

    /// Reads this node's copy of the machine, which may be stale.
    pub fn local<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        let replica = self.node.store.replica();
        let machine: &dyn Any = &*replica.machine;
        look(machine.downcast_ref().expect("the machine has the type that the node was started with"))
    }

    /// Watches the index of the last entry that this node has applied.
    pub fn follow(&self) -> watch::Receiver<u64> {
        self.node.store.follow()
    }
}
