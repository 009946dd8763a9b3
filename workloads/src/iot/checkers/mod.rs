//! The checkers of `iot`.
//!
//! - [`TRANSITION_LOG`]: all nodes have the same log, every acknowledged request is in it exactly once and as
//!   acknowledged, and its transitions follow the rules.
//! - [`EVENT_STREAM`]: consumers see each change of state in that log once, in order and without gaps, at any node and
//!   after any restart.
//! - [`ANSWERS`]: no two responses contradict each other, none is older than an earlier one, and no shutdown is
//!   forgotten.

mod agreed;
mod answers;
mod constants;
mod events;
mod log;
mod observed;

pub(super) use answers::ANSWERS;
pub(super) use constants::constants;
pub(super) use events::EVENT_STREAM;
pub(super) use log::TRANSITION_LOG;

#[cfg(test)]
mod tests;
