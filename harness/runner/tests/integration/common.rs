//! Shared by the tests of this crate.

use std::process::ExitCode;

use ordeal_runner::sandbox::{self, Entered};

/// Enters the sandbox. Returns the exit code of this process if it stayed outside.
pub(crate) fn enter() -> Result<(), ExitCode> {
    match sandbox::enter() {
        Ok(Entered::Inside) => Ok(()),
        Ok(Entered::Outside(Ok(code))) => Err(ExitCode::from(code as u8)),
        Ok(Entered::Outside(Err(signal))) => {
            eprintln!("killed by {signal}");
            Err(ExitCode::FAILURE)
        }
        Err(error) => {
            eprintln!("{error}");
            Err(ExitCode::FAILURE)
        }
    }
}
