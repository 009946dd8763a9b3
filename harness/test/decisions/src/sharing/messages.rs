//! What a further stack and the run's own stack tell each other.

use std::collections::BTreeMap;

use ordeal_core::FaultStep;
use ordeal_core::internal::suite::{CallResult, Placement, Repetition};
use serde::{Deserialize, Serialize};

/// A message of a further stack. After one that wants something, it does nothing until it has its [`Answer`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Report {
    WantsTrial,
    WantsToRepeat,
    Cleared(ClearedTrial),
    /// The own stack must try the trial with this id.
    HandedBack(u64),
    /// The suite has not passed twice without faults, or its setup has failed.
    SuiteFailed,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Answer {
    Try(Box<SharedTrial>),
    Repeat,
    /// There are no more trials for this stack.
    Finish,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SharedTrial {
    pub(crate) step: FaultStep,
    pub(crate) placement: Placement,
    /// The longest time that the own stack has needed to complete or undo a write. Only it waits long enough to
    /// learn that of a slow system, whose trials would otherwise all be handed back.
    pub(crate) settling_ms_max: u64,
}

/// A trial that says nothing against the stack.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClearedTrial {
    pub(crate) id: u64,
    pub(crate) result: CallResult,
    /// The number of its own repetition, which is among the `repetitions`.
    pub(crate) number: u32,
    /// Those that had its fault, with the further stack's numbers.
    pub(crate) repetitions: Vec<FurtherRepetition>,
    pub(crate) has_unreadable_failure: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FurtherRepetition {
    pub record: Repetition,
    pub took_ms: u64,
    /// The contents of its files, by the endings of their names.
    pub files: BTreeMap<String, String>,
}

/// How the run of a further stack has ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum StackEnd {
    Clean,
    /// It has this anomaly, such as a crash, and is kept in this folder of the run.
    Anomaly {
        name: String,
        folder: String,
    },
    /// It has no verdict, for this reason.
    Aborted(String),
}

/// A further stack's connection to the own stack.
#[allow(async_fn_in_trait, reason = "it is used on one thread")]
pub trait Link {
    async fn send(&mut self, report: Report);

    /// Returns `None` if the own stack is gone.
    async fn receive(&mut self) -> Option<Answer>;

    /// Reads [`FurtherRepetition::files`].
    fn files(&self, repetition: u32) -> BTreeMap<String, String>;
}
