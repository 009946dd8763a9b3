//! The part that decides, without I/O: from the requests of all keys to a verdict, or to what that still lacks.

pub(super) mod analysis;
pub(super) mod case;
pub(super) mod checker;
pub(super) mod masks;
mod pairs;
mod resets;
mod script;
mod signs;
pub(super) mod spec;
pub(super) mod words;
