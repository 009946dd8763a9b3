//! What a search needs to test one recording after another, each in a crash test of its own.

use std::path::Path;

use ordeal_engine::campaign::results::Format;
use ordeal_engine::files::outcome::discard;

use super::status::TrialStatus;
use super::{CrashResults, UnexplainedTrial};
use crate::layout;

/// A recording costs as much as several states, so a slow system must not get a new one after only a few.
const STATES_MIN: u64 = 20;

impl CrashResults {
    /// Whether its time has ended without a failure, and before its recording has paid off.
    pub fn needs_more_time(&self) -> bool {
        let has_failure = self.failed > 0 || self.has(TrialStatus::Recorded);
        let has_paid_off = self.has_meaningful_pass() && self.states() >= STATES_MIN;
        let can_go_on = self.obstacle.is_none() && !self.is_exhausted();
        self.is_finished && can_go_on && !has_failure && !has_paid_off
    }

    /// Whether its time has ended before any state has passed that had something to lose.
    pub fn lacks_states(&self) -> bool {
        self.needs_more_time() && !self.has_meaningful_pass()
    }

    /// Whether a trial has failed without any crash, and has thereby ended the crash test.
    pub fn has_failed_control(&self) -> bool {
        self.failed_control().is_some()
    }

    /// That trial.
    pub(crate) fn failed_control(&self) -> Option<&UnexplainedTrial> {
        self.obstacle.as_ref()?;
        self.unexplained.iter().rfind(|example| example.status == TrialStatus::Undecided)
    }

    /// Adds the crash test of a later recording. Both must be [located](CrashResults::located).
    pub fn followed_by(self, mut later: CrashResults) -> CrashResults {
        // Another obstacle says nothing about the other recordings.
        if !later.has_cases() && !later.has_failed_control() {
            return self;
        }
        later.unexplained.retain(|new| {
            self.unexplained.iter().all(|known| known.status != new.status || known.symptom != new.symptom)
        });
        CrashResults {
            seconds: self.seconds.saturating_add(later.seconds),
            calls: self.calls.saturating_add(later.calls),
            crashed_calls: self.crashed_calls.saturating_add(later.crashed_calls),
            shard: self.shard,
            ..self.joined(later)
        }
    }

    /// Deletes the recorded calls of a crash test that will not be continued. They are most of its folder.
    pub fn discard_calls(&self, dir: &Path) {
        discard(&dir.join(layout::CALLS));
        for number in 1..=self.recoveries as usize {
            discard(&dir.join(layout::recovery(number)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::Coverage;

    #[test]
    fn only_a_recording_with_few_states_and_no_failure_gets_more_time() {
        let few = CrashResults { is_finished: true, passed: 3, ..CrashResults::default() };
        assert!(few.needs_more_time());
        assert!(CrashResults { passed: 50, is_vacuous: true, ..few.clone() }.needs_more_time());
        for done in [
            CrashResults { passed: 50, ..few.clone() },
            CrashResults { failed: 1, ..few.clone() },
            CrashResults { coverage: Coverage::AllStates, ..few.clone() },
            CrashResults { obstacle: Some(String::new()), ..few.clone() },
        ] {
            assert!(!done.needs_more_time(), "{done:?}");
        }
    }

    #[test]
    fn recordings_add_up_and_one_without_states_does_not_spoil_the_others() {
        let first = CrashResults { is_finished: true, passed: 3, calls: 10, ..CrashResults::default() };
        let blocked = CrashResults { obstacle: Some(String::new()), ..CrashResults::default() };
        let all = first.clone().followed_by(blocked).followed_by(first);
        assert!(all.is_conclusive() && all.passed == 6 && all.calls == 20, "{all:?}");
    }
}
