//! Carries connections from outside the sandbox to the nodes, and lets a [`relay::Handler`] see their HTTP requests.
//!
//! Only Ordeal's own crates use this one. It may change in any release.

#![doc(hidden)]

pub mod relay;
