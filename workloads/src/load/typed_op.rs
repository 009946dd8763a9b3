//! From an [`Op`] to the typed operation of a use case, and to its client.

use ordeal_core::{BoxFuture, Client, Op, Outcome};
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
        Err(e) => Box::pin(std::future::ready(Outcome::Fail(e.to_string().into()))),
    }
}

type Invoke<S> = for<'a> fn(&'a mut S, &'a Op) -> BoxFuture<'a, Outcome>;

/// A client that passes `invoke` each operation, and what it keeps between them, such as its connection.
pub(crate) fn client_with<S: Send + 'static>(state: S, invoke: Invoke<S>) -> Box<dyn Client> {
    Box::new(ClientWith { state, invoke })
}

struct ClientWith<S> {
    state: S,
    invoke: Invoke<S>,
}

impl<S: Send> Client for ClientWith<S> {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        (self.invoke)(&mut self.state, op)
    }
}
