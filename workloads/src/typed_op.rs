//! From an [`Op`] to the typed operation of a use case.

use ordeal_core::{BoxFuture, Op, Outcome};
use serde::de::DeserializeOwned;

/// An operation that does not belong to the workload.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not an operation of the {workload} workload: {op}")]
pub struct NotMine {
    /// The workload that received it.
    pub workload: &'static str,
    /// The operation.
    pub op: String,
}

impl NotMine {
    pub(crate) fn new(workload: &'static str, op: &Op) -> Self {
        NotMine { workload, op: format!("{op:?}") }
    }
}

/// Parses the input of an operation of this workload.
pub(crate) fn input<T: DeserializeOwned>(workload: &'static str, op: &Op) -> Result<T, NotMine> {
    T::deserialize(&op.value).map_err(|_| NotMine::new(workload, op))
}

/// Sends a typed operation with `ask`. One of another workload fails without a request.
pub(crate) fn perform<'a, T, F: Future<Output = Outcome> + Send + 'a>(
    parsed: Result<T, NotMine>,
    ask: impl FnOnce(T) -> F,
) -> BoxFuture<'a, Outcome> {
    match parsed {
        Ok(op) => Box::pin(ask(op)),
        Err(e) => Box::pin(std::future::ready(Outcome::Fail(e.to_string()))),
    }
}
