//! The clocks of a faster run.

use std::sync::OnceLock;

use super::page::{Setting, Skew};

/// Set in the harness of a faster run.
pub(super) static OF_RUN: OnceLock<Speed> = OnceLock::new();

/// How the clocks of all traced processes differ from the kernel's.
#[derive(Clone, Copy, Debug)]
pub(super) struct Speed {
    pub(super) factor: u32,
    pub(super) realtime: Skew,
    pub(super) monotonic: Skew,
}

impl Speed {
    pub(super) fn from_now(factor: u32) -> Self {
        let Setting { realtime, monotonic } = Setting::from_now(0, (i64::from(factor) - 1) * 1_000_000, true);
        Speed { factor, realtime: realtime.unwrap_or_default(), monotonic: monotonic.unwrap_or_default() }
    }

    /// That of this process, which may be normal.
    pub(super) fn of_run() -> Self {
        OF_RUN.get().copied().unwrap_or_else(|| Speed::from_now(1))
    }

    /// As a setting of a control page.
    pub(super) fn setting(&self) -> Setting {
        Setting { realtime: Some(self.realtime), monotonic: Some(self.monotonic) }
    }

    /// The time of the run at this time of the kernel. Before the run, both are the same.
    pub(super) fn run_time(&self, clock: i32, kernel_ns: i64) -> i64 {
        let anchor_ns = self.setting().of(clock).map_or(0, |skew| skew.anchor_ns).min(kernel_ns);
        (kernel_ns - anchor_ns).saturating_mul(self.factor.into()).saturating_add(anchor_ns)
    }

    /// The reverse.
    pub(super) fn kernel_time(&self, clock: i32, run_ns: i64) -> i64 {
        self.setting().of(clock).map_or(run_ns, |skew| skew.when_shows(run_ns)).min(run_ns)
    }
}
