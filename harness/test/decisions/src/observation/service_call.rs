//! A call between two services, as Ordeal saw it.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;

use ordeal_core::suite::CallFault;

/// What a call does to the callee's data, the weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// The callee hands over a message or a job for which the caller has been waiting.
    Delivery,
    Read,
    /// A write in a transaction.
    Uncommitted,
    Unknown,
    Write,
}

impl Access {
    /// Whether the call may change the data for good.
    pub fn may_commit(self) -> bool {
        self >= Access::Unknown
    }
}

/// What a call asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Label {
    /// The request without its values: `INSERT orders`.
    pub text: String,
    pub access: Access,
    /// Tells a poll from other calls with this text.
    pub shape: u64,
    /// Tells calls of one shape apart, where the shape says little. Calls from one place in the code may differ in it.
    pub variant: u64,
    /// Whether it may well be a read, and only counts as more because it calls a function or is not known.
    pub is_write_presumed: bool,
    /// Whether it waits for an item, and takes that. In a job, it is no write, because its answer is a delivery.
    pub is_blocking_pop: bool,
}

impl Label {
    /// `detail`: what else the calls from one place in the code have in common.
    pub fn new(text: String, access: Access, detail: impl Hash) -> Self {
        Label {
            shape: hash((&text, detail)),
            text,
            access,
            variant: 0,
            is_write_presumed: false,
            is_blocking_pop: false,
        }
    }

    /// `detail`: what may differ between a poll and another call of its shape.
    #[must_use]
    pub fn with_variant(self, detail: impl Hash) -> Self {
        Label { variant: hash(detail), ..self }
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

#[derive(Clone, Copy, Debug, Default)]
pub struct CallAnswer {
    /// About how many bytes of data it has.
    pub size: usize,
    pub is_error: bool,
}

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
