//! What the drivers of all commands share. They take typed requests and report typed events; nothing here prints.
//!
//! The [`Engine`] starts each job of a campaign as a process, which calls [`run::run`].

#![expect(missing_docs, reason = "fields and variants whose names say all have no comment")]

pub mod campaign;
pub mod error;
pub mod event;
pub mod exit;
pub mod files;
pub mod pool;
pub mod quote;
pub mod run;
pub mod shrink;
mod suspects;

pub use campaign::Options;
pub use error::Error;
pub use event::{Event, Events, Reading};
pub use exit::{Conclusion, Exit};
pub use pool::Engine;
pub use pool::run_backend::{Run, RunCommand};
pub use run::recording::RunFiles;
