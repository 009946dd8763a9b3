//! What one repetition says about the stack.

pub(crate) mod call_failure;
pub(crate) mod difference;
pub(crate) mod reach;
pub(crate) mod reconnect;
pub(crate) mod repetition;
pub(crate) mod sequence;
