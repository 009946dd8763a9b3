//! The counts of the lone starts. They are kept apart from those of the states, because they say nothing about data.

use ordeal_core::text::thousands;
use ordeal_report::count;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct LoneCounts {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    /// The failed ones on whose states the cluster has no result yet.
    pub(crate) open: u64,
}

impl LoneCounts {
    pub(crate) fn is_empty(&self) -> bool {
        self.passed == 0 && self.failed == 0
    }

    pub(crate) fn count(&mut self, has_passed: bool) {
        if has_passed {
            self.passed += 1;
        } else {
            self.failed += 1;
        }
    }

    pub(super) fn join(&mut self, other: LoneCounts) {
        self.passed = self.passed.saturating_add(other.passed);
        self.failed = self.failed.saturating_add(other.failed);
        self.open = self.open.saturating_add(other.open);
    }

    /// What was tried, if anything.
    pub fn remark(&self) -> Option<String> {
        if self.is_empty() {
            return None;
        }
        let starts = count(self.passed.saturating_add(self.failed), "lone start");
        let outcome = match self.failed {
            0 => "None failed.".to_owned(),
            failed => {
                format!("{} failed, which only counts if the whole cluster fails too.", thousands(failed))
            }
        };
        Some(format!("Also made {starts}, which only start one node and say nothing about data. {outcome}"))
    }

    pub(crate) fn left_out(&self) -> Option<String> {
        (self.open > 0).then(|| format!("repeating {} in the cluster", count(self.open, "failed lone start")))
    }
}
