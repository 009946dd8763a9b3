//! Reads histories, Ordeal's own and those of other tools, operation by operation.
//!
//! [`Reader::open`] detects the format from the first bytes; [`Reader::profile`] says what follows from it, such as the
//! initial value of a register; [`Reader::read`] then passes on one [`Operation`](ordeal_core::Operation) after
//! another, with the function names that [`ordeal_core`] documents. Memory use grows with the number of clients and of
//! open operations, not with the file, in all formats but `plume`. [`Reader::collect`] builds a whole
//! [`History`](ordeal_core::History) for checkers that need one.
//!
//! The README of this crate describes the formats. Three rules hold for all of them:
//! - A malformed line is an error with its number and what was expected, never a guess and never a panic.
//! - A last line that was cut off is set aside and reported; in formats with one line per operation it is an error.
//! - Different values stay different.

mod ahead;
mod awdit;
mod cited;
mod clients;
mod compressed;
mod conventions;
mod detect;
mod edn;
mod etcd_log;
mod fastlin;
mod fields;
mod follow;
mod interval;
mod jepsen;
mod jepsen_text;
mod json;
mod lines;
mod names;
mod newlines;
mod number;
mod ours;
mod pairs;
mod quick;
mod reader;
mod sequence;
mod sink;
mod source;
mod stamp;
#[cfg(test)]
mod tests;
mod txn;
mod utf16;

pub use cited::{event_at, events_between};
pub use compressed::decompressed;
pub use follow::{Follower, follow};
pub use number::whole_numbers;
pub use reader::{Profile, ReadOptions, Reader, Summary};
pub use sink::Item;

/// The deepest nesting of forms and values.
pub(crate) const MAX_DEPTH: usize = 128;

/// The formats of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Ordeal's own JSON lines: one event per line, with index and time.
    Ordeal,
    /// Jepsen's EDN: one map per line, or one list of maps.
    JepsenEdn,
    /// The same as JSON, as elle-cli reads it: one object per line, or one array.
    JepsenJson,
    /// Jepsen's `history.txt`: process, type, function and value of one event per line.
    JepsenText,
    /// Porcupine's logs of a key-value store: EDN with `:get`, `:put`, `:append`.
    PorcupineKv,
    /// The logs of Jepsen's first etcd test, which Porcupine also checks.
    EtcdLog,
    /// fastlin's logs: a header such as `# queue`, then `method value start end`.
    Fastlin,
    /// AWDIT's human-readable format: `w key value` and `r key value`, in transactions and sessions.
    Awdit,
    /// The format of Plume and PolySI, and AWDIT's usual one: `w(key,value,session,transaction)`.
    Plume,
    /// One JSON object per operation, with the positions of its call and its return.
    Intervals,
}

impl Format {
    /// All formats.
    pub const ALL: &[Format] = &[
        Format::Ordeal,
        Format::JepsenEdn,
        Format::JepsenJson,
        Format::JepsenText,
        Format::PorcupineKv,
        Format::EtcdLog,
        Format::Fastlin,
        Format::Awdit,
        Format::Plume,
        Format::Intervals,
    ];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Format::Ordeal => "ordeal",
            Format::JepsenEdn => "jepsen-edn",
            Format::JepsenJson => "jepsen-json",
            Format::JepsenText => "jepsen-txt",
            Format::PorcupineKv => "porcupine-kv",
            Format::EtcdLog => "etcd-log",
            Format::Fastlin => "fastlin",
            Format::Awdit => "awdit",
            Format::Plume => "plume",
            Format::Intervals => "intervals",
        }
    }

    /// The format with this name.
    pub fn named(name: &str) -> Option<Format> {
        Format::ALL.iter().copied().find(|format| format.name() == name)
    }
}

/// What is wrong with a file, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct ReadError {
    /// The line, counted from 1.
    pub line: u64,
    /// What was expected, or what is wrong.
    pub why: String,
}

impl ReadError {
    pub(crate) fn new(line: u64, why: impl Into<String>) -> Self {
        ReadError { line, why: why.into() }
    }
}
