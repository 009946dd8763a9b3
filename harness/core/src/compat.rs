//! Names of earlier releases.

/// Parses the arguments of faults.
#[deprecated(note = "use `arguments`")]
pub mod words {
    pub use crate::arguments::{Words, log_between, share, time_us};
}
