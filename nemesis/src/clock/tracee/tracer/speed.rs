//! The clocks of a faster run.

use crate::clock::page::{Setting, Skew};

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

    /// As a setting of a control page.
    pub(super) fn setting(&self) -> Setting {
        Setting { realtime: Some(self.realtime), monotonic: Some(self.monotonic) }
    }
}
