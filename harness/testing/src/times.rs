//! Records how long each test takes.

use std::fs::File;
use std::io::{self, Write};
use std::time::Duration;

/// The environment variable that names the file.
pub(crate) const TIMES: &str = "ORDEAL_TEST_TIMES";

/// Appends a line in one write, because tests end concurrently.
pub(crate) fn record(test: &str, took: Duration) -> io::Result<()> {
    let Some(path) = std::env::var_os(TIMES) else { return Ok(()) };
    let line = format!("{:.1}\t{test}\n", took.as_secs_f64());
    File::options().create(true).append(true).open(path)?.write_all(line.as_bytes())
}
