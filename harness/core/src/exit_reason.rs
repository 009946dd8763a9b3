//! How the process of a node has ended.

/// The end of a node's process. A history stores it as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitReason {
    /// Its exit code, or 128 plus the signal that has ended it, as in a shell.
    Code(i32),
    /// The code is not known, as when the sandbox around the node was killed. This says what is.
    Other(String),
}

impl ExitReason {
    /// The end by SIGKILL.
    pub const KILLED: ExitReason = ExitReason::Code(128 + 9);

    /// The exit code, if it is known.
    pub fn code(&self) -> Option<i32> {
        if let ExitReason::Code(code) = self { Some(*code) } else { None }
    }
}
