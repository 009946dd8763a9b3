//! `crash-test.json`: what a crash test has found so far.

pub(crate) mod calls;
pub(crate) mod keep;
pub(crate) mod outside;
pub(crate) mod status;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;
use ordeal_campaign::internal::{KnownCause, general_line};
use ordeal_core::internal::DiskModel;
use ordeal_crash_test_decisions::{Cause, Crash, CrashKind, StateId, Tried};
use ordeal_engine::campaign::kind::Kind;
use ordeal_engine::campaign::results::{Format, Header};
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::campaign::shard;
use ordeal_engine::error::Result;
use ordeal_engine::stored::folder;
use serde::{Deserialize, Serialize};

use crate::results::calls::CallResults;
use crate::results::outside::Outside;
use crate::results::status::{Status, TRIALS_PER_UNDECIDED_MIN};
use crate::worker::system::Observed;

/// The version of the whole folder. What version 1 lacks has a default.
const FORMAT: u64 = 2;
/// How many last lines of the check are kept, and how many more that differ in more than numbers.
const LAST_LINES_MAX: usize = 6;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CrashResults {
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
    /// Whether there were more symptoms or causes than are kept.
    #[serde(default)]
    pub has_overflowed: bool,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub known: BTreeSet<KnownCause>,
    /// After how many of the calls a crash was tried.
    #[serde(default)]
    pub(crate) crashed_calls: u64,
    /// Whether it is still at the short recording of a target.
    #[serde(default)]
    pub(crate) is_short: bool,
    #[serde(default)]
    pub(crate) failing_calls: CallResults,
    /// `None` for a target.
    pub(crate) loads_again: Option<bool>,
    /// In how many passing trials that load has failed.
    #[serde(default)]
    pub(crate) failed_loads: u64,
    #[serde(default)]
    pub(crate) outside: Outside,
    /// What the check has printed last where it passed.
    #[serde(default)]
    pub(crate) last_lines: BTreeSet<String>,
    /// Whether the check also passes on damaged files, although it is not meant to.
    #[serde(default)]
    pub(crate) is_blind: bool,
    /// The rules of a target's checkers that held in the states that have passed.
    #[serde(default, skip_serializing_if = "RuleTally::is_empty")]
    pub(crate) held: RuleTally,
}

/// A line of the journal.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Entry {
    Tried(StateId, Tried),
    Explained(StateId),
    Recovery {
        class: u64,
        after: Crash,
    },
    /// The failing call with this number was tried.
    Call(usize),
    /// The earlier lines are of another recording.
    Recording,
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

/// The first state with a symptom that the state of no cause has, or the recorded run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Unexplained {
    #[serde(rename = "standing")]
    pub status: Status,
    pub after_s: u64,
    pub symptom: String,
    pub detail: String,
    pub saved: PathBuf,
}

impl Format for CrashResults {
    const KIND: Kind =
        Kind { command: "crash-test", noun: "crash test", file: "crash-test.json", subfolder: None };
    type Entry = Entry;

    fn read(dir: &Path) -> Result<Option<CrashResults>> {
        folder::read_versioned(dir, Self::KIND.file, FORMAT)
    }

    fn header(&self) -> Header {
        let &CrashResults { shard, seconds, is_finished, .. } = self;
        Header { what: self.what.clone(), shard, seconds, is_finished, known: self.known.clone() }
    }

    fn set_header(&mut self, header: Header) {
        self.format = FORMAT;
        self.what = header.what;
        self.shard = header.shard;
        self.seconds = header.seconds;
        self.is_finished = header.is_finished;
        self.known = header.known;
    }

    fn has_cases(&self) -> bool {
        self.states() > 0 || self.failing_calls.tried() > 0 || self.has(Status::Recorded)
    }
}

impl CrashResults {
    pub fn states(&self) -> u64 {
        self.passed.saturating_add(self.failed).saturating_add(self.undecided)
    }

    /// `is_after_write`: whether the state had something to lose.
    pub(crate) fn count(&mut self, tried: &Tried, is_after_write: bool) {
        match tried {
            Tried::Passed => self.passed += 1,
            Tried::Failed(_) => self.failed += 1,
            Tried::Undecided => self.undecided += 1,
        }
        self.is_vacuous &= !(is_after_write && *tried == Tried::Passed);
    }

    pub(crate) fn observe(
        &mut self,
        Observed { last_line, has_load_failed, outside, .. }: &Observed,
        has_passed: bool,
    ) {
        self.failed_loads += u64::from(has_passed && *has_load_failed);
        self.outside.add(outside, has_passed);
        let Some(line) = last_line.as_ref().filter(|_| has_passed) else { return };
        let is_new = self.last_lines.iter().all(|known| general_line(known) != general_line(line));
        if self.last_lines.len() < if is_new { 2 * LAST_LINES_MAX } else { LAST_LINES_MAX } {
            self.last_lines.insert(line.clone());
        }
    }

    pub(crate) fn has(&self, status: Status) -> bool {
        self.unexplained.iter().any(|it| it.status == status)
    }

    /// Whether it has ended, and more time would change nothing.
    pub fn is_exhausted(&self) -> bool {
        self.is_finished
            && self.failing_calls.is_complete()
            && (self.coverage == Coverage::AllStates || (self.has(Status::Recorded) && self.calls == 0))
    }

    /// Whether a state with this symptom is kept.
    pub(crate) fn has_example(&self, symptom: &str) -> bool {
        self.failures.iter().any(|it| it.symptom == symptom)
            || self.unexplained.iter().any(|it| it.symptom == symptom)
    }

    pub(crate) fn has_failing_state(&self) -> bool {
        !self.failures.is_empty() || self.has(Status::Failed)
    }

    /// Whether the absence of other violations than those that it lists means something.
    pub(crate) fn is_conclusive(&self) -> bool {
        self.is_finished
            && self.obstacle.is_none()
            && (self.failed == 0 || self.has_failing_state())
            && !self.has_overflowed && !self.is_blind && self.outside.decisive.is_empty() && self.failing_calls.is_conclusive()
            && self.suspected_hangs == 0
            && !self.has(Status::Flaky)
            && !self.has(Status::Mapped)
            && self.undecided <= self.states() / TRIALS_PER_UNDECIDED_MIN
            // A part may have no class.
            && ((self.passed > 0 && !self.is_vacuous) || (self.shard.is_some() && self.coverage == Coverage::AllStates))
    }

    /// Makes its paths start at this directory.
    pub fn located(mut self, dir: &Path) -> CrashResults {
        let failures = self.failures.iter_mut().map(|it| &mut it.saved);
        failures
            .chain(self.unexplained.iter_mut().map(|it| &mut it.saved))
            .chain(self.failing_calls.groups.iter_mut().map(|it| &mut it.saved))
            .for_each(|it| *it = dir.join(&it));
        self
    }

    /// Adds another part. Both must be [located](CrashResults::located).
    pub fn joined(mut self, other: CrashResults) -> CrashResults {
        self.shard = None;
        self.seconds = self.seconds.max(other.seconds);
        self.is_finished &= other.is_finished;
        self.has_overflowed |= other.has_overflowed;
        self.is_vacuous &= other.is_vacuous;
        self.failed_loads = self.failed_loads.saturating_add(other.failed_loads);
        self.is_blind &= other.is_blind;
        self.crashed_calls = self.crashed_calls.max(other.crashed_calls);
        self.held.merge(other.held);
        self.failing_calls.join(other.failing_calls);
        self.outside.changed.extend(other.outside.changed);
        self.outside.decisive.extend(other.outside.decisive);
        self.last_lines.extend(other.last_lines);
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
    pub(crate) fn add(&mut self, mut new: Failure) {
        let Some(known) = self.failures.iter_mut().find(|known| known.cause.is_like(&new.cause)) else {
            return self.failures.push(new);
        };
        if new.cause.is_simpler_than(&known.cause) {
            std::mem::swap(known, &mut new);
        }
        known.states = known.states.saturating_add(new.states);
        known.after_s = known.after_s.min(new.after_s);
        let Failure { cause, after_s, symptom, detail, saved, .. } = new;
        known.cause.symptoms.extend(cause.symptoms);
        if !self.has_example(&symptom) {
            self.unexplained.push(Unexplained { status: Status::Failed, after_s, symptom, detail, saved });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_needs_a_state_that_has_passed_after_a_write() {
        for coverage in [Coverage::SomeClasses, Coverage::AllStates] {
            let mut found =
                CrashResults { is_finished: true, is_vacuous: true, coverage, ..CrashResults::default() };
            (0..20).for_each(|_| found.count(&Tried::Passed, false));
            assert!(!found.is_conclusive());
            found.count(&Tried::Undecided, true);
            assert!(!found.is_conclusive());
            found.count(&Tried::Passed, true);
            assert!(found.is_conclusive());
        }
    }
}
