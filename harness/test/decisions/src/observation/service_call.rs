//! A call between two services, as Ordeal saw it.

use std::sync::Arc;

use ordeal_calls::{CallAnswer, Label};
use ordeal_core::suite::CallFault;

#[derive(Clone, Debug)]
pub struct ServiceCall {
    pub caller: Arc<str>,
    pub callee: Arc<str>,
    pub label: Label,
    pub began_ms: u64,
    /// The place of the suite's latest open request, or else of its last one.
    pub request: Option<usize>,
    /// The place of the call that its caller was serving.
    pub parent: Option<usize>,
    /// Whether it seems to be made for an open request of the suite.
    pub is_awaited: bool,
    /// Whether its connection has carried a call of this shape before, for which no request waited.
    pub is_routine: bool,
    /// The answer as the callee has sent it.
    pub answer: Option<CallAnswer>,
    /// The fault that has hit it.
    pub fault: Option<CallFault>,
}

/// What the calls from one place in the code share: caller, callee and shape.
pub(crate) type Origin = (Arc<str>, Arc<str>, u64);

impl ServiceCall {
    pub(crate) fn origin(&self) -> Origin {
        (Arc::clone(&self.caller), Arc::clone(&self.callee), self.label.shape)
    }

    pub fn is_like(&self, other: &ServiceCall) -> bool {
        self.origin() == other.origin()
    }

    /// Whether the callee got it, and has not refused it.
    pub(crate) fn has_succeeded(&self) -> bool {
        match self.answer {
            Some(answer) => !answer.is_error,
            None => self.fault.is_none(),
        }
    }
}
