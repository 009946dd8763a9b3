//! Output settings: `--quiet`, `--verbose`, colours, width, and messages on standard error.

use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use console::Term;
use ordeal_report::{Style, plain, wrapped};

use crate::program_name::pasteable;

/// Whether `--quiet` was given.
static QUIET: AtomicBool = AtomicBool::new(false);
static VERBOSE: AtomicBool = AtomicBool::new(false);

/// From now on prints only the verdict and errors.
pub(crate) fn be_quiet() {
    QUIET.store(true, Ordering::Relaxed);
}

/// Whether to print only the verdict and errors.
pub(crate) fn is_quiet() -> bool {
    QUIET.load(Ordering::Relaxed)
}

/// From now on a run ends with every finding.
pub(crate) fn be_verbose() {
    VERBOSE.store(true, Ordering::Relaxed);
}

pub(crate) fn is_verbose() -> bool {
    VERBOSE.load(Ordering::Relaxed)
}

/// Colours and line breaks for standard output.
pub(crate) fn style() -> Style {
    let out = std::io::stdout();
    let colours_wanted = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    Style { colours: colours_wanted && out.is_terminal() && !is_dumb(), width: width(&Term::stdout()) }
}

/// The width of standard error.
pub(crate) fn error_width() -> Option<usize> {
    width(&Term::stderr())
}

/// Files and pipes have none.
fn width(stream: &Term) -> Option<usize> {
    stream.size_checked().map(|(_, columns)| columns.into())
}

/// Whether a line on standard error can be replaced.
pub(crate) fn is_live() -> bool {
    std::io::stderr().is_terminal() && !is_dumb()
}

fn is_dumb() -> bool {
    std::env::var_os("TERM").is_some_and(|name| name == "dumb")
}

/// Prints a note on standard error, unless `--quiet` was given.
pub(crate) fn eprint(line: &str) {
    if !is_quiet() {
        warn(line);
    }
}

/// Prints a warning or an error on standard error. It may quote nodes and files, so secrets are masked and control
/// characters are escaped. On a terminal, it is wrapped.
pub(crate) fn warn(line: &str) {
    let style = Style { colours: false, width: error_width() };
    let text = wrapped(&plain(&ordeal_os::secrets::mask(line)), style).to_string();
    let _ = writeln!(std::io::stderr(), "{}", pasteable(&text));
}
