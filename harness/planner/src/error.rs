//! Why there is no plan.

use ordeal_core::{SettingError, TargetError};

/// Why settings or a file do not make a plan. Messages name settings by their flags, and say what to do.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// A setting, a fault or a plan is wrong, or impossible on this machine.
    #[error("{0}")]
    Invalid(String),
    /// The target does not support the request.
    #[error(transparent)]
    Target(#[from] TargetError),
    /// The machine has failed.
    #[error("{what}: {error}")]
    Io {
        /// What was attempted.
        what: String,
        /// The operating system's error.
        error: std::io::Error,
    },
}

impl PlanError {
    /// Whether the user can correct it by asking for something else.
    pub fn is_usage(&self) -> bool {
        !matches!(self, PlanError::Io { .. })
    }

    pub(crate) fn io(what: impl Into<String>) -> impl FnOnce(std::io::Error) -> Self {
        |error| PlanError::Io { what: what.into(), error }
    }
}

impl From<SettingError> for PlanError {
    fn from(error: SettingError) -> Self {
        PlanError::Invalid(error.to_string())
    }
}

/// Fails with [`PlanError::Invalid`].
pub(crate) fn invalid<T>(why: impl Into<String>) -> Result<T, PlanError> {
    Err(PlanError::Invalid(why.into()))
}
