//! The part that talks to the service: what is sent when, and with which values.

pub(super) mod client;
pub(super) mod jobs;
mod masking;
mod proof;
pub(super) mod rounds;
pub(super) mod session;
pub(super) mod tour;
mod values;
