//! What to try: which faults, where, and in which order.
//!
//! `faults` lists them. `call_queue` orders those at calls. Those of whole services and links are placed by
//! `request_queues`, or by `connection_rounds` if the suite's answers cannot be read. `schedule` shares the time between
//! them, and hands out each trial as a `script`. `restarts` sees to it that no store is left out.

pub(crate) mod call_queue;
pub(crate) mod candidates;
pub(crate) mod connection_rounds;
pub(crate) mod fault_spec;
pub(crate) mod faults;
pub(crate) mod request_queues;
pub(crate) mod restarts;
pub(crate) mod schedule;
pub(crate) mod script;
