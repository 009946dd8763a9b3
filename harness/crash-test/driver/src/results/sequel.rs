//! What a search needs to test one recording after another, each in a crash test of its own.

use std::path::Path;

use ordeal_engine::campaign::results::Format;
use ordeal_engine::stored::outcome::discard;

use super::CrashResults;
use crate::layout;

impl CrashResults {
    /// Whether its time ended before it had a result on any state with data, so that only more time is missing.
    pub fn needs_more_time(&self) -> bool {
        let has_result = self.has_meaningful_pass() || self.failed > 0;
        self.is_finished && !has_result && self.obstacle.is_none() && !self.is_exhausted()
    }

    /// Adds the crash test of a later recording. Both must be [located](CrashResults::located).
    pub fn followed_by(self, mut later: CrashResults) -> CrashResults {
        // Its obstacle says nothing about the other recordings.
        if !later.has_cases() {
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
