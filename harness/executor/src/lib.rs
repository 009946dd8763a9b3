//! Carries out runs and campaigns: takes typed requests, and reports typed events.
//!
//! Only Ordeal's own crates use this one. It may change in any release.

#![doc(hidden)]
