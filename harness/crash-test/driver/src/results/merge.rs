//! Combines the results of shards.

use std::path::Path;

use super::CrashResults;

impl CrashResults {
    /// Makes its paths start at this directory.
    pub fn located(mut self, dir: &Path) -> CrashResults {
        let failures = self.failures.iter_mut().map(|failure| &mut failure.saved);
        let unexplained = self.unexplained.iter_mut().map(|example| &mut example.saved);
        let calls = self.failing_calls.groups.iter_mut().map(|group| &mut group.saved);
        for saved in failures.chain(unexplained).chain(calls) {
            *saved = dir.join(&saved);
        }
        self
    }

    /// Adds another shard. Both must be [located](CrashResults::located).
    pub fn joined(mut self, other: CrashResults) -> CrashResults {
        self.shard = None;
        self.seconds = self.seconds.max(other.seconds);
        self.is_finished &= other.is_finished;
        self.coverage = self.coverage.min(other.coverage);
        self.calls = self.calls.max(other.calls);
        self.crashed_calls = self.crashed_calls.max(other.crashed_calls);

        self.recoveries = self.recoveries.saturating_add(other.recoveries);
        self.passed = self.passed.saturating_add(other.passed);
        self.failed = self.failed.saturating_add(other.failed);
        self.undecided = self.undecided.saturating_add(other.undecided);
        self.suspected_hangs = self.suspected_hangs.saturating_add(other.suspected_hangs);
        self.failed_loads = self.failed_loads.saturating_add(other.failed_loads);

        self.has_overflowed |= other.has_overflowed;
        self.obstacle = self.obstacle.or(other.obstacle);
        self.second_start_failure = self.second_start_failure.or(other.second_start_failure);
        self.doubt = self.doubt.or(other.doubt);
        // One shard is enough to show that states pass after a write, and that the check can fail.
        self.is_vacuous &= other.is_vacuous;
        self.is_blind &= other.is_blind;

        for failure in other.failures {
            self.add_failure(failure);
        }
        self.unexplained.extend(other.unexplained);
        self.failing_calls.join(other.failing_calls);
        self.lone_starts.join(other.lone_starts);
        self.outside.join(other.outside);
        self.held.merge(other.held);
        self.last_lines.extend(other.last_lines);
        self.mapped.extend(other.mapped);
        self.left_out.extend(other.left_out);
        self.notes.extend(other.notes);
        self.notes
            .insert("Each part has its own recording, and several may count the same state.".to_owned());
        self
    }
}
