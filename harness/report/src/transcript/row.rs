//! One entry of a transcript, before it becomes text.

use serde_json::Value;

use crate::exchange::Exchange;

pub(super) struct Row {
    /// The index of its first event.
    pub(super) index: Option<u64>,
    pub(super) from_ns: u64,
    /// `u64::MAX` if it never ended.
    pub(super) to_ns: u64,
    /// Its node, or those of folded reads.
    pub(super) places: Vec<String>,
    /// Whether a violation cites it.
    pub(super) is_cited: bool,
    pub(super) content: Content,
}

pub(super) enum Content {
    Operation {
        exchange: Exchange,
        /// If a violation blames it: what is wrong with its result, or an empty string.
        wrong: Option<String>,
        read: Option<Read>,
        /// Whether it began after the last healing.
        is_final: bool,
        /// How many equal reads it stands for.
        times: u64,
    },
    /// A fault or a change of primary, which matters only near operations. `kind` names it where it is counted.
    Background { kind: String, text: String },
    /// Anything else that has happened.
    Note(String),
    /// A line of a node's log.
    Log(String),
}

/// What decides whether two reads are equal.
pub(super) struct Read {
    pub(super) request: String,
    pub(super) result: Value,
}

impl Row {
    /// One without a duration, an event or a node.
    pub(super) fn at(time_ns: u64, content: Content) -> Row {
        Row { index: None, from_ns: time_ns, to_ns: time_ns, places: Vec::new(), is_cited: false, content }
    }
}
