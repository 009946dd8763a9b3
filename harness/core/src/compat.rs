//! Converts between the public types and the internal ones, and keeps the names of earlier releases.

mod foreign;
mod plan;

pub use foreign::nemesis_of;

/// Parses the arguments of faults.
#[deprecated(note = "use `arguments`")]
pub mod words {
    pub use crate::arguments::{Words, log_between, share, time_us};
}
