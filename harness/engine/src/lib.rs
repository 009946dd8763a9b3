//! Executes runs, checks and campaigns: takes typed requests, and reports typed events. It prints nothing.
//!
//! [`ordeal_campaign`] decides what a campaign runs next. The [`Engine`] starts each of its runs as a process, which
//! calls [`run::run`]. Only Ordeal's own crates use this one. It may change in any release.

#![doc(hidden)]

pub mod audit;
pub mod backend;
pub mod bench_search;
mod budget;
mod campaign;
pub mod check;
mod clock;
pub mod compare;
mod confirm;
pub mod crash_test;
mod deadline;
mod driver;
mod error;
mod event;
mod exit;
pub mod file;
mod folder;
mod index;
mod journal;
mod judge;
pub mod kinds;
mod limits;
mod merge;
mod outcome;
pub mod pool;
pub mod quote;
pub mod recent;
mod recording;
pub mod rehearsal;
pub mod repeat;
pub mod resolve;
pub mod run;
mod run_backend;
pub mod saved;
pub mod search;
pub mod session;
pub mod shard;
pub mod shrink;
pub mod signals;
mod source;
pub mod speed;
pub mod stacks;
mod stage;
mod stamp;
pub mod store;
mod suite;
mod tested;
pub mod tryout;

pub use campaign::Options;
pub use error::Error;
pub use event::{Event, Events, Reading};
pub use exit::{Conclusion, Exit};
pub use pool::Engine;
pub use recording::RunFiles;
pub use run_backend::{Run, RunCommand};
