//! The error of all readers.

/// What is wrong with a file, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct ReadError {
    /// The line, counted from 1.
    pub line: u64,
    /// What was expected, or what is wrong.
    pub why: String,
}

impl ReadError {
    pub(crate) fn new(line: u64, why: impl Into<String>) -> Self {
        ReadError { line, why: why.into() }
    }
}
