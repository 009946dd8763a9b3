//! Tells the user about work that takes long.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

const REPORT_INTERVAL: Duration = Duration::from_secs(2);

static REPORTER: OnceLock<fn(&str)> = OnceLock::new();

/// Sets the function that shows a line about an image that is being fetched or unpacked. Only the first call counts.
pub fn report_progress_to(report: fn(&str)) {
    let _ = REPORTER.set(report);
}

/// One piece of work.
pub(crate) struct Progress {
    what: String,
    said: Instant,
}

impl Progress {
    pub(crate) fn begin(what: String) -> Self {
        say(&what);
        Progress { what, said: Instant::now() }
    }

    /// Says how far it is, unless that was said a moment ago.
    pub(crate) fn update(&mut self, how_far: impl FnOnce() -> String) {
        if self.said.elapsed() >= REPORT_INTERVAL {
            say(&format!("{}: {}", self.what, how_far()));
            self.said = Instant::now();
        }
    }
}

fn say(line: &str) {
    REPORTER.get().inspect(|report| report(line));
}

pub(crate) fn megabytes(bytes: u64) -> String {
    format!("{} MB", bytes / 1_000_000)
}
