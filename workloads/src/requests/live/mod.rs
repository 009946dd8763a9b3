//! The part that talks to the service: what is sent when, and with which values.

mod batch;
pub(super) mod client;
mod commits;
pub(super) mod jobs;
mod judging;
mod learning;
mod masking;
pub(super) mod probe;
mod proof;
mod racing;
mod replays;
pub(super) mod rounds;
pub(super) mod session;
mod steering;
pub(super) mod timing;
mod tour;
mod values;
