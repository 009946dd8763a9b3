//! How a test that has started is skipped.

use std::panic::resume_unwind;

/// If this environment variable is set, a test fails instead of being skipped.
pub(crate) const NO_SKIP: &str = "ORDEAL_TEST_NO_SKIP";

/// The payload with which a skipped test unwinds: what is missing, and how to get it.
pub(crate) enum Skipped {
    /// A machine for CI has it.
    Required(String),
    /// No machine has to have it.
    Optional(&'static str),
}

impl Skipped {
    pub(crate) fn raise(self) -> ! {
        resume_unwind(Box::new(self))
    }
}

/// Ends the test as skipped. The reason says what is missing, and how to get it.
pub fn skip(reason: impl Into<String>) -> ! {
    Skipped::Required(reason.into()).raise()
}
