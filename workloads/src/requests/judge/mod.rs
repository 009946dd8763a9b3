//! The part that decides, without I/O: from the requests of all keys to a verdict, or to what that still lacks.

mod ambiguity;
pub(super) mod analysis;
mod answers;
mod breakdown;
pub(super) mod case;
pub(super) mod checker;
pub(super) mod commits;
mod coverage;
pub(super) mod doubt;
pub(super) mod evidence;
mod excuses;
mod finding;
mod known;
pub(super) mod limits;
mod masked;
pub(super) mod masks;
pub(super) mod pairs;
mod repeats;
mod report;
mod resets;
pub(super) mod rest;
mod rules;
pub(super) mod schedules;
mod script;
mod signs;
pub(super) mod spec;
mod suspect;
#[cfg(test)]
mod tests;
mod tries;
pub(super) mod words;

pub use self::rules::NAME;
pub(crate) use self::rules::RULES;
pub(super) use self::rules::{FAILED_REQUEST, REPEATED_EFFECT};
