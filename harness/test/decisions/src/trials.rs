//! What to try.

pub(crate) mod call_queue;
pub(crate) mod faults;
pub(crate) mod request_queues;
pub(crate) mod script;
