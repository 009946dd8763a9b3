//! What one repetition says about the stack. Nothing here is a verdict: the tester must still confirm a suspicion.
//!
//! `repetition` compares a repetition with the baseline: its answers by `difference`, or else its connections by
//! `reconnect`. `reach` says whether its faults have met any traffic. For a fault at a call, `call_failure` finds where it
//! went wrong, and `sequence` draws the calls around that.

pub(crate) mod call_failure;
pub(crate) mod difference;
mod reach;
pub(crate) mod reconnect;
pub(crate) mod repetition;
mod sequence;
