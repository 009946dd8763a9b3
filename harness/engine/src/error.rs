//! Why a request has failed.

use std::fmt::Display;
use std::path::Path;

use ordeal_planner::PlanError;

pub type Result<T, E = Error> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request, or a file that it names, is wrong.
    #[error("{0}")]
    Usage(String),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    Run(#[from] ordeal_runner::RunError),
    #[error(transparent)]
    Sandbox(#[from] ordeal_runner::sandbox::SandboxError),
    #[error(transparent)]
    Speed(#[from] ordeal_nemesis::SpeedError),
    #[error(transparent)]
    Control(#[from] ordeal_control::ControlError),
    #[error(transparent)]
    Target(#[from] ordeal_core::TargetError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
    /// Runs, or the harness itself, have ended without a result.
    #[error("{0}")]
    Aborted(String),
    /// Trouble of this machine has spoiled a job again and again. The campaign must stay unfinished, so that it is retried.
    #[error("{0}; the same command with the same --out then tries it again")]
    Spoiled(String),
    /// What a campaign tests is no longer what it began with.
    #[error("the target has changed during the campaign ({0}); restore it to continue, or use another --out")]
    Changed(String),
    /// Another error, with what it means for the request.
    #[error("{context}")]
    Caused { context: String, source: Box<Error> },
}

impl Error {
    /// The message, followed by those of its causes.
    pub fn with_causes(&self) -> String {
        let chain = std::iter::successors(Some(self as &dyn std::error::Error), |&error| error.source());
        chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
    }

    /// Whether the user can correct it by asking for something else.
    pub fn is_usage(&self) -> bool {
        match self {
            Error::Plan(error) => error.is_usage(),
            Error::Caused { source, .. } => source.is_usage(),
            other => matches!(other, Error::Usage(_)),
        }
    }
}

/// Fails with [`Error::Usage`].
pub fn usage<T>(why: impl Into<String>) -> Result<T> {
    Err(Error::Usage(why.into()))
}

/// The error for a path that the user has named.
pub fn unusable(path: &Path) -> impl FnOnce(std::io::Error) -> Error {
    move |error| Error::Usage(format!("{}: {error}", path.display()))
}

/// Makes [`Error::Caused`].
pub trait Context<T>: Sized {
    fn context(self, context: impl Display) -> Result<T>;

    fn at(self, path: &Path) -> Result<T> {
        self.context(path.display())
    }
}

impl<T, E: Into<Error>> Context<T> for Result<T, E> {
    fn context(self, context: impl Display) -> Result<T> {
        self.map_err(|error| Error::Caused { context: context.to_string(), source: Box::new(error.into()) })
    }
}
