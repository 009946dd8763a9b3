//! What a use case has beyond a [`Workload`]: a business core, defaults that follow its promises, and the terms of its
//! contract.

use std::sync::Arc;

use ordeal_core::rules::CheckerRules;
use ordeal_core::{Op, Plan, Topology, Workload};
use serde_json::Value;

/// Implemented in the `use_case.rs` of each folder.
pub trait UseCase: Sync {
    /// The workload for `pattern=false`.
    fn core(&self) -> Arc<dyn Workload>;

    /// The rules of its own checkers, and those of general checkers in its terms.
    fn rules(&self) -> &'static [CheckerRules];

    /// The same for its business core.
    fn core_rules(&self) -> &'static [CheckerRules];

    /// An operation of the history in the terms of the contract; `None` if it is malformed. `output` is that of an
    /// operation that succeeded.
    fn exchange(&self, op: &Op, output: Option<&Value>) -> Option<Exchange>;

    /// The faults that test the whole contract under the promises of this plan; `None`: [`Workload::usual_faults`].
    fn default_faults(&self, _plan: &Plan, _topology: &Topology) -> Option<DefaultFaults> {
        None
    }

    /// The promises that a target states by the names of its roles.
    fn promises_of_roles(&self, _plan: &Plan, _topology: &Topology) -> Vec<(&'static str, String)> {
        Vec::new()
    }
}

/// A request and its response, as far as the history has them.
#[derive(Clone, Debug, PartialEq)]
pub struct Exchange {
    /// The `operationId`. If an operation is several requests, that of the main one.
    pub operation: &'static str,
    /// An object with the parameters of path and query and the fields of the body.
    pub request: Value,
    /// An object with the fields of the response, or a text for one that has none.
    pub response: Option<Value>,
}

/// The faults of a run that names none. The planner leaves out clauses that the target cannot have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefaultFaults {
    /// In the syntax of `--faults`.
    pub clauses: String,
    /// The load lasts at least this long, unless the user sets its duration.
    pub duration_ms_min: u64,
}
