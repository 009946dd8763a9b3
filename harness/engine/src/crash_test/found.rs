//! `crash-test.json`: what a crash test has found so far.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;
use ordeal_campaign::internal::crashes::{Cause, CrashKind, Tried};
use ordeal_core::internal::DiskModel;
use serde::{Deserialize, Serialize};

use super::layout;
use crate::error::{Result, usage};
use crate::exit::Exit;
use crate::{folder, saved, shard};

/// The version of the whole folder.
pub(super) const FORMAT: u64 = 1;
/// For a valid result, at most one of so many states may be undecided.
const STATES_PER_UNDECIDED_MIN: u64 = 10;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Found {
    pub format: u64,
    /// The arguments that its parts and continuations must share.
    pub what: String,
    #[serde(with = "shard")]
    pub shard: Option<Shard>,
    pub crash: CrashKind,
    pub disks: Vec<DiskModel>,
    pub seconds: u64,
    /// Whether it has ended by itself.
    pub is_finished: bool,
    pub coverage: Coverage,
    /// The calls and the disks of the recorded run.
    pub calls: u64,
    pub nodes: usize,
    /// How many recoveries were recorded, to be crashed too.
    pub recoveries: u64,
    /// The distinct states, by result.
    pub passed: u64,
    pub failed: u64,
    pub undecided: u64,
    /// Further states, whose slow starts were not repeated alone.
    pub suspected_hangs: u64,
    /// Whether the run has acknowledged something, but no state from after that has passed.
    pub is_vacuous: bool,
    pub failures: Vec<Failure>,
    pub unexplained: Vec<Unexplained>,
    /// Why no crash was tried.
    pub obstacle: Option<String>,
    /// The files that were written through a mapping.
    pub mapped: BTreeSet<String>,
    pub notes: BTreeSet<String>,
}

/// Which states were tried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Coverage {
    #[default]
    SomeClasses,
    AllClasses,
    AllStates,
}

/// The failing states with one cause.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Failure {
    pub cause: Cause,
    pub states: u64,
    pub after_s: u64,
    /// How the saved state fails.
    pub symptom: String,
    pub detail: String,
    /// Its folder, within that of the crash test.
    pub saved: PathBuf,
}

/// The first state with a symptom that no cause has, or the recorded run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Unexplained {
    pub standing: Standing,
    pub after_s: u64,
    pub symptom: String,
    pub detail: String,
    pub saved: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    Failed,
    /// It is the recorded run, which has a violation without any crash.
    Recorded,
    /// The user's check has both passed and failed on it, or a hang did not recur.
    Flaky,
    /// It has failed, but only kills are tested, and it may lack stores to a mapped file.
    Mapped,
    Undecided,
}

impl Found {
    /// `None` if the folder has no crash test.
    pub(crate) fn read(dir: &Path) -> Result<Option<Found>> {
        let Some(text) = folder::read(dir, layout::FOUND)? else { return Ok(None) };
        let file = dir.join(layout::FOUND);
        let value: serde_json::Value = serde_json::from_str(&text).map_err(|_| folder::damaged(&file))?;
        if let Some(format) = value["format"].as_u64().filter(|format| *format > FORMAT) {
            return usage(format!(
                "{} has format {format}, which needs a newer version of ordeal",
                file.display()
            ));
        }
        serde_json::from_value(value).map_err(|_| folder::damaged(&file))
    }

    pub(super) fn save(&self, dir: &Path) -> Result<()> {
        saved::replace(&dir.join(layout::FOUND), (serde_json::to_string_pretty(self)? + "\n").as_bytes())
    }

    pub fn states(&self) -> u64 {
        self.passed.saturating_add(self.failed).saturating_add(self.undecided)
    }

    /// `is_after_write`: whether the state had something to lose.
    pub(super) fn count(&mut self, tried: &Tried, is_after_write: bool) {
        match tried {
            Tried::Passed => self.passed += 1,
            Tried::Failed(_) => self.failed += 1,
            Tried::Undecided => self.undecided += 1,
        }
        self.is_vacuous &= !(is_after_write && *tried == Tried::Passed);
    }

    pub(super) fn has(&self, standing: Standing) -> bool {
        self.unexplained.iter().any(|it| it.standing == standing)
    }

    /// Whether it has ended, and more time would change nothing.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.is_finished && (self.coverage == Coverage::AllStates || self.has(Standing::Recorded))
    }

    pub fn exit(&self) -> Exit {
        if !self.failures.is_empty() || self.has(Standing::Failed) || self.has(Standing::Recorded) {
            return Exit::Violation;
        }
        let is_valid = self.is_finished
            && self.obstacle.is_none()
            && self.failed == 0
            && self.suspected_hangs == 0
            && !self.has(Standing::Mapped)
            && self.undecided <= self.states() / STATES_PER_UNDECIDED_MIN
            // A part may have no class.
            && ((self.passed > 0 && !self.is_vacuous) || (self.shard.is_some() && self.coverage == Coverage::AllStates));
        if is_valid { Exit::Valid } else { Exit::Undecided }
    }

    /// Makes its paths start at this directory.
    pub(crate) fn located(mut self, dir: &Path) -> Found {
        let failures = self.failures.iter_mut().map(|it| &mut it.saved);
        failures
            .chain(self.unexplained.iter_mut().map(|it| &mut it.saved))
            .for_each(|it| *it = dir.join(&it));
        self
    }

    /// Adds another part. Both must be [located](Found::located).
    pub(crate) fn merged(mut self, other: Found) -> Found {
        self.shard = None;
        self.seconds = self.seconds.max(other.seconds);
        self.is_finished &= other.is_finished;
        self.is_vacuous &= other.is_vacuous;
        self.coverage = self.coverage.min(other.coverage);
        self.calls = self.calls.max(other.calls);
        self.recoveries = self.recoveries.saturating_add(other.recoveries);
        self.passed = self.passed.saturating_add(other.passed);
        self.failed = self.failed.saturating_add(other.failed);
        self.undecided = self.undecided.saturating_add(other.undecided);
        self.suspected_hangs = self.suspected_hangs.saturating_add(other.suspected_hangs);
        other.failures.into_iter().for_each(|failure| self.add(failure));
        self.unexplained.extend(other.unexplained);
        self.obstacle = self.obstacle.or(other.obstacle);
        self.mapped.extend(other.mapped);
        self.notes.extend(other.notes);
        self.notes
            .insert("Each part has its own recording, and several may count the same state.".to_owned());
        self
    }

    /// Adds a failure. Of two with like causes, the simpler one stands for both.
    pub(super) fn add(&mut self, mut new: Failure) {
        let Some(known) = self.failures.iter_mut().find(|known| known.cause.is_like(&new.cause)) else {
            return self.failures.push(new);
        };
        if new.cause.is_simpler_than(&known.cause) {
            std::mem::swap(known, &mut new);
        }
        known.states = known.states.saturating_add(new.states);
        known.after_s = known.after_s.min(new.after_s);
        known.cause.symptoms.extend(new.cause.symptoms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_needs_a_state_that_has_passed_after_a_write() {
        for coverage in [Coverage::SomeClasses, Coverage::AllStates] {
            let mut found = Found { is_finished: true, is_vacuous: true, coverage, ..Found::default() };
            (0..20).for_each(|_| found.count(&Tried::Passed, false));
            assert_eq!(found.exit(), Exit::Undecided);
            found.count(&Tried::Undecided, true);
            assert_eq!(found.exit(), Exit::Undecided);
            found.count(&Tried::Passed, true);
            assert_eq!(found.exit(), Exit::Valid);
        }
    }
}
