//! What passes between the stages and a worker.
//!
//! The recording and each trial are processes of their own, because a process can enter only one sandbox. Each finds
//! an order in its folder, and leaves a reply there.

pub(crate) mod job;
pub(crate) mod order;
pub(crate) mod recording;
pub(crate) mod reply;
