//! Exit codes, errors and standard output.

use std::process::ExitCode;

use ordeal_core::Verdict;
use ordeal_planner::PlanError;

pub(crate) use crate::terminal::eprint;
use crate::terminal::warn;

/// The exit code of a shell that cannot start a program.
pub(crate) const CANNOT_START: u8 = 127;

/// How `ordeal` ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Exit {
    /// The run is valid, or the command succeeded.
    Valid = 0,
    /// A violation was found.
    Violation = 1,
    /// The command line, a plan or a file is wrong.
    Usage = 2,
    /// Undecided: unknown or vacuous.
    Undecided = 3,
    /// The run could not be carried out: no sandbox, a full disk, a system that did not start.
    Harness = 4,
}

impl Exit {
    /// The exit code of a verdict; `expect_invalid` swaps success and violation.
    pub(crate) fn of(verdict: Verdict, expect_invalid: bool) -> Exit {
        match (verdict, expect_invalid) {
            (Verdict::Valid, false) | (Verdict::Invalid, true) => Exit::Valid,
            (Verdict::Invalid, false) | (Verdict::Valid, true) => Exit::Violation,
            (Verdict::Vacuous | Verdict::Unknown, _) => Exit::Undecided,
        }
    }

    /// The exit code of the same number.
    pub(crate) fn from_code(code: i32) -> Exit {
        [Exit::Valid, Exit::Violation, Exit::Usage, Exit::Undecided]
            .into_iter()
            .find(|exit| *exit as i32 == code)
            .unwrap_or(Exit::Harness)
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit as u8)
    }
}

/// An error that the user can fix: exit code 2.
#[derive(Debug)]
pub(crate) struct UsageError(pub(crate) String);

impl std::fmt::Display for UsageError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for UsageError {}

/// Fails with a [`UsageError`].
pub(crate) fn usage<T>(why: impl Into<String>) -> anyhow::Result<T> {
    Err(UsageError(why.into()).into())
}

/// Prints an error and returns its exit code.
pub(crate) fn report(error: &anyhow::Error) -> Exit {
    warn(&format!("ordeal: {error:#}"));
    let is_usage = |cause: &(dyn std::error::Error + 'static)| {
        cause.is::<UsageError>() || cause.downcast_ref().is_some_and(PlanError::is_usage)
    };
    if error.chain().any(is_usage) { Exit::Usage } else { Exit::Harness }
}

/// Long output is printed in pieces of about this size.
const PIECE_BYTES: usize = 64 * 1024;

/// Prints the buffered text if it is long enough for a piece.
pub(crate) fn print_piece(text: &mut String) {
    if text.len() >= PIECE_BYTES {
        print(text);
        text.clear();
    }
}

/// Prints to standard output. A closed pipe (`| head`) is not an error; any other failure loses the verdict and ends
/// the program.
pub(crate) fn print(text: &str) {
    use std::io::{ErrorKind, Write};
    let mut out = std::io::stdout();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(e) if e.kind() != ErrorKind::BrokenPipe => {
            warn(&format!("ordeal: cannot write to standard output: {e}"));
            std::process::exit(Exit::Harness as i32);
        }
        Ok(()) | Err(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expecting_a_violation_swaps_only_success_and_violation() {
        for (verdict, plain, expecting) in [
            (Verdict::Valid, Exit::Valid, Exit::Violation),
            (Verdict::Invalid, Exit::Violation, Exit::Valid),
            (Verdict::Unknown, Exit::Undecided, Exit::Undecided),
            (Verdict::Vacuous, Exit::Undecided, Exit::Undecided),
        ] {
            assert_eq!(Exit::of(verdict, false), plain);
            assert_eq!(Exit::of(verdict, true), expecting);
        }
    }
}
