//! What a call asks for, and what its answer shows.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

/// What a call does to the callee's data, the weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// The callee hands over a message or a job for which the caller has been waiting.
    Delivery,
    /// It changes nothing.
    Read,
    /// A write in a transaction.
    Uncommitted,
    /// It may do anything.
    Unknown,
    /// It changes the data for good.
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
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Label {
    /// The request without its values: `INSERT orders`.
    pub text: String,
    /// The same with its conditions, for people: `SELECT coins FROM wallets WHERE id = ? FOR UPDATE`.
    pub statement: String,
    /// Its table, or the prefix of its key. It may be empty.
    pub object: String,
    /// What it does to the data.
    pub access: Access,
    /// Tells a poll from other calls with this text.
    pub shape: u64,
    /// Tells calls of one shape apart, where the shape says little. Calls from one place in the code may differ in it.
    pub variant: u64,
    /// Whether it may well be a read, and only counts as more because it calls a function or is not known.
    pub is_write_presumed: bool,
    /// Whether it waits for an item, and takes that. In a job, it is no write, because its answer is a delivery.
    pub is_blocking_pop: bool,
    /// Whether it commits a transaction.
    pub is_commit: bool,
    /// Whether it is a query that takes a lock.
    pub locks: bool,
}

impl Label {
    /// `detail`: what else the calls from one place in the code have in common.
    pub fn new(text: String, access: Access, detail: impl Hash) -> Self {
        Label {
            shape: hash((&text, detail)),
            statement: text.clone(),
            object: String::new(),
            text,
            access,
            variant: 0,
            is_write_presumed: false,
            is_blocking_pop: false,
            is_commit: false,
            locks: false,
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

/// What the callee has answered.
#[derive(Clone, Copy, Debug, Default)]
pub struct CallAnswer {
    /// About how many bytes of data it has.
    pub size: usize,
    /// Whether the callee has refused the call.
    pub is_error: bool,
}

/// Whether a request with this method changes nothing. Source: RFC 9110, 9.2.1.
pub fn is_read_method(method: &str) -> bool {
    matches!(method, "GET" | "HEAD" | "OPTIONS" | "TRACE" | "QUERY")
}
