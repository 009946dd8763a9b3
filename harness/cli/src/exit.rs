//! Errors with their exit codes, and standard output.

use ordeal_engine::{Error, Exit};
use ordeal_planner::PlanError;
use ordeal_report::{plain, wrapped};

use crate::program_name::pasteable;
use crate::terminal::{style, warn};

/// Fails with an error that the user can fix: exit code 2.
pub(crate) fn usage<T>(why: impl Into<String>) -> anyhow::Result<T> {
    Err(Error::Usage(why.into()).into())
}

/// Prints an error and returns its exit code.
pub(crate) fn report(error: &anyhow::Error) -> Exit {
    warn(&format!("ordeal: {error:#}"));
    let is_usage = |cause: &(dyn std::error::Error + 'static)| {
        cause.downcast_ref().is_some_and(Error::is_usage)
            || cause.downcast_ref().is_some_and(PlanError::is_usage)
    };
    if error.chain().any(is_usage) { Exit::Usage } else { Exit::Harness }
}

/// Long output is printed in pieces of about this size.
const PIECE_BYTES: usize = 64 * 1024;

/// Prints the buffered text if it is long enough for a piece.
pub(crate) fn print_piece(text: &mut String) {
    if text.len() >= PIECE_BYTES {
        print_data(text);
        text.clear();
    }
}

/// Prints text for people to standard output: escaped, and on a terminal wrapped.
pub(crate) fn print_wrapped(text: &str) {
    print(&wrapped(&plain(text), style()));
}

/// Prints text for people that has been laid out.
pub(crate) fn print(text: &str) {
    print_data(&pasteable(text));
}

/// Prints a verdict.
pub(crate) fn print_verdict(text: &str, is_json: bool) {
    if is_json { print_data(text) } else { print(text) }
}

/// Prints to standard output as it is. A closed pipe (`| head`) is not an error; any other failure loses the verdict and
/// ends the program.
pub(crate) fn print_data(text: &str) {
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
