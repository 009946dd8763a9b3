//! `ordeal test` as a campaign: several stacks share the faults, and later ones continue what earlier ones have left.
//!
//! Its directory is always a run directory: that of the stack that decides the result. The others are in `stacks`. A single
//! new stack runs in that place at once, as any run does.

mod campaign;
mod follow;
mod job;
mod layout;
mod record;
mod report;
mod request;
pub mod results;
mod round;
mod settings;
mod single;
mod unexamined;

pub use self::campaign::campaign;
pub use self::request::TestRequest;
pub use self::single::{run_stack, single};

#[cfg(test)]
mod tests;
