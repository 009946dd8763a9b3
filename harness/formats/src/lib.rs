//! Reads histories, Ordeal's own and those of other tools, operation by operation.
//!
//! [`Reader::open`] detects the format from the first bytes; [`Reader::profile`] says what follows from it, such as the
//! initial value of a register; [`Reader::read`] then passes on one [`Operation`](ordeal_core::Operation) after
//! another, with the function names that [`ordeal_core`] documents. Memory use grows with the number of clients and of
//! open operations, not with the file, in all formats but `plume`. [`Reader::collect`] builds a whole
//! [`History`](ordeal_core::History) for checkers that need one.
//!
//! `harness/manual/reference/history-formats.md` describes the formats. Three rules hold for all of them:
//! - A malformed line is an error with its number and what was expected, never a guess and never a panic.
//! - A last line that was cut off is set aside and reported; in formats with one line per operation it is an error.
//! - Different values stay different.

mod ahead;
mod awdit;
mod blocks;
mod cited;
mod clients;
mod compressed;
mod conventions;
mod detect;
mod edn;
mod edn_lines;
mod error;
mod etcd_log;
mod fastlin;
mod fields;
mod follow;
mod interval;
mod jepsen;
mod jepsen_json;
mod jepsen_text;
mod json;
mod lines;
mod names;
mod newlines;
mod number;
mod ours;
mod pairs;
mod pieces;
mod plume;
mod quick;
mod raw;
mod reader;
mod sequence;
mod sink;
mod slots;
mod source;
mod stamp;
#[cfg(test)]
mod tests;
mod txn;
mod untimed;
mod utf16;

pub use cited::events_between;
pub use compressed::decompressed;
pub use detect::Format;
pub use error::ReadError;
pub use follow::{Follower, follow};
pub use reader::{Profile, ReadOptions, Reader, with_file};
pub use sink::{Item, Summary};
pub use stamp::compact_utc;
