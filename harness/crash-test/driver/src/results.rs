//! `crash-test.json`: what a crash test has found so far.

pub(crate) mod calls;
pub(crate) mod journal;
pub(crate) mod keep;
mod lone;
mod merge;
mod outside;
mod sequel;
pub(crate) mod status;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;
use ordeal_core::text::thousands;
use ordeal_core::{DiskModel, KnownCause, general_line};
use ordeal_crash_test_decisions::{Cause, CrashKind, StateResult, SubjectKind, TrialResult, TrialSymptom};
use ordeal_engine::campaign::kind::Kind;
use ordeal_engine::campaign::results::{Format, Header};
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::campaign::{Campaign, shard};
use ordeal_engine::error::Result;
use ordeal_engine::files::folder;
use serde::{Deserialize, Serialize};

use self::calls::CallResults;
use self::journal::JournalEntry;
use self::lone::LoneCounts;
use self::outside::OutsideFiles;
use self::status::{TRIALS_PER_UNDECIDED_MIN, TrialStatus};
use crate::layout;
use crate::protocol::reply::Reply;

/// The version of the whole folder.
const FORMAT: u64 = 2;
/// How many last lines of the check are kept, and how many more that differ in more than numbers.
const LAST_LINES_MAX: usize = 6;
/// The most causes that are kept, and the most groups of failing loads.
const FAILURES_MAX: usize = 20;

pub(crate) type CrashCampaign = Campaign<CrashResults>;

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
    #[serde(default, skip_serializing_if = "LoneCounts::is_empty")]
    pub lone_starts: LoneCounts,
    /// Further states, whose slow starts were not repeated alone.
    pub suspected_hangs: u64,
    /// Those of them that the short recording has left. It is only set while the long one is unfinished.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) hangs_of_short_recording: u64,
    /// Whether the run has acknowledged something, but no state from after that has passed.
    pub is_vacuous: bool,
    pub failures: Vec<TracedFailure>,
    pub unexplained: Vec<UnexplainedTrial>,
    /// Why no crash was tried.
    pub obstacle: Option<String>,
    /// The files that were written through a mapping.
    pub mapped: BTreeSet<String>,
    pub notes: BTreeSet<String>,
    /// What the recording or the trials could not test, each as a phrase.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) left_out: BTreeSet<String>,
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
    /// Whether `--load-again` was given; `None` for a target.
    pub(crate) loads_again: Option<bool>,
    /// In how many passing trials the load of `--load-again` has failed.
    #[serde(default)]
    pub(crate) failed_loads: u64,
    #[serde(default)]
    pub(crate) outside: OutsideFiles,
    /// What the check has printed last where it passed.
    #[serde(default)]
    pub(crate) last_lines: BTreeSet<String>,
    /// Whether the check also passes on damaged files, although it is not meant to.
    #[serde(default)]
    pub(crate) is_blind: bool,
    /// Says so if the recording may lack calls of sync and syncfs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unseen_syncs: Option<String>,
    /// The same, once a state has failed that such a call would rule out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) doubt: Option<String>,
    /// How a target has failed its second start after the whole load. A torn write is not needed for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) second_start_failure: Option<TrialSymptom>,
    /// How the rules of a target's checkers have fared in the states that have passed.
    #[serde(default, skip_serializing_if = "RuleTally::is_empty")]
    pub(crate) held: RuleTally,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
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
pub struct TracedFailure {
    pub cause: Cause,
    /// How many states were traced to it.
    pub states: u64,
    pub after_s: u64,
    /// How the saved state fails.
    pub symptom: TrialSymptom,
    pub detail: String,
    /// Its folder, within that of the crash test.
    pub saved: PathBuf,
}

/// The first state with a symptom that the state of no cause has, or the recorded run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnexplainedTrial {
    #[serde(rename = "standing")]
    pub status: TrialStatus,
    pub after_s: u64,
    pub symptom: TrialSymptom,
    pub detail: String,
    pub saved: PathBuf,
}

impl Format for CrashResults {
    const KIND: Kind =
        Kind { command: "crash-test", noun: "crash test", file: "crash-test.json", subfolder: None };
    type Entry = JournalEntry;

    fn read(dir: &Path) -> Result<Option<CrashResults>> {
        folder::read_versioned(dir, Self::KIND.file, FORMAT)
    }

    fn header(&self) -> Header {
        Header {
            what: self.what.clone(),
            shard: self.shard,
            seconds: self.seconds,
            is_finished: self.is_finished,
            known: self.known.clone(),
        }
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
        let has_trials = self.states() > 0 || self.failing_calls.tried() > 0 || self.suspected_hangs > 0;
        has_trials || self.has(TrialStatus::Recorded)
    }
}

impl CrashResults {
    pub(crate) fn subject_kind(&self) -> SubjectKind {
        if self.loads_again.is_some() { SubjectKind::Commands } else { SubjectKind::Target }
    }

    /// How many distinct states have a result.
    pub fn states(&self) -> u64 {
        self.passed.saturating_add(self.failed).saturating_add(self.undecided)
    }

    /// Whether the crash test has ended, and more time would change nothing.
    pub fn is_exhausted(&self) -> bool {
        let has_only_recorded_violation = self.has(TrialStatus::Recorded) && self.calls == 0;
        let has_no_states_left = self.coverage == Coverage::AllStates || has_only_recorded_violation;
        self.is_finished && has_no_states_left && self.failing_calls.is_complete()
    }

    /// Whether it means something that there are no other violations than those listed. Exit code 0 needs this.
    pub(crate) fn is_conclusive(&self) -> bool {
        let could_show_failures = self.obstacle.is_none()
            && !self.is_blind
            && self.doubt.is_none()
            && self.outside.decisive.is_empty()
            && !self.has_overflowed;
        let has_open_questions =
            self.has_unconfirmed_state() || self.suspected_hangs > 0 || self.has_many_undecided();
        // A shard may have got no class at all.
        let is_complete_shard = self.shard.is_some() && self.coverage == Coverage::AllStates;
        let has_evidence = self.has_meaningful_pass() || is_complete_shard;
        self.is_finished
            && could_show_failures
            && has_evidence
            && !has_open_questions
            && self.lone_starts.open == 0
            && self.failing_calls.is_conclusive()
    }

    pub(crate) fn has_many_undecided(&self) -> bool {
        self.undecided > self.states() / TRIALS_PER_UNDECIDED_MIN
    }

    /// Whether a state has passed that had something to lose, if any has.
    pub(crate) fn has_meaningful_pass(&self) -> bool {
        self.passed > 0 && !self.is_vacuous
    }

    /// Whether a state has failed that is not reported as a violation.
    pub(crate) fn has_unconfirmed_state(&self) -> bool {
        let has_unreported_failure = self.failed > 0 && !self.has_failing_state();
        let doubtful = [TrialStatus::Unconfirmed, TrialStatus::Flaky, TrialStatus::Mapped];
        has_unreported_failure || doubtful.into_iter().any(|status| self.has(status))
    }

    /// Whether a state is reported as a violation.
    pub(crate) fn has_failing_state(&self) -> bool {
        !self.failures.is_empty() || self.has(TrialStatus::Failed)
    }

    /// Whether an unexplained trial with this status is kept.
    pub(crate) fn has(&self, status: TrialStatus) -> bool {
        self.unexplained.iter().any(|example| example.status == status)
    }

    /// Whether a state with this symptom is kept.
    pub(crate) fn has_example(&self, symptom: &TrialSymptom) -> bool {
        self.failures.iter().any(|failure| failure.symptom == *symptom)
            || self.unexplained.iter().any(|example| example.symptom == *symptom)
    }

    /// Counts a state. `is_after_write`: whether it had something to lose.
    pub(crate) fn count(&mut self, result: &StateResult, is_after_write: bool) {
        match result {
            StateResult::Passed => self.passed += 1,
            StateResult::Failed(_) => self.failed += 1,
            StateResult::Undecided => self.undecided += 1,
        }
        if is_after_write && *result == StateResult::Passed {
            self.is_vacuous = false;
        }
    }

    /// Notes what any trial has shown besides its result.
    pub(crate) fn observe(&mut self, reply: &Reply) {
        let has_passed = reply.result == TrialResult::Passed;
        self.outside.add(&reply.observed.outside, has_passed);
        if !has_passed {
            return;
        }
        if reply.observed.has_load_failed {
            self.failed_loads += 1;
        }
        if let Some(line) = &reply.observed.last_line {
            let is_new = self.last_lines.iter().all(|known| general_line(known) != general_line(line));
            let lines_max = if is_new { 2 * LAST_LINES_MAX } else { LAST_LINES_MAX };
            if self.last_lines.len() < lines_max {
                self.last_lines.insert(line.clone());
            }
        }
    }

    /// Notes that the recorded run has a violation, unless an earlier recording had the same.
    pub(crate) fn add_recorded_violation(&mut self, symptom: TrialSymptom, detail: String, after_s: u64) {
        let status = TrialStatus::Recorded;
        if self.unexplained.iter().any(|example| example.status == status && example.symptom == symptom) {
            return;
        }
        let saved = layout::of_recording(Path::new(""), self.is_short).join(layout::RECORDING);
        self.unexplained.push(UnexplainedTrial { status, after_s, symptom, detail, saved });
    }

    /// Whether a cause would be kept if it were confirmed: it is simpler than a like one, or is new and has room.
    pub(crate) fn would_keep(&self, cause: &Cause) -> bool {
        match self.failures.iter().find(|known| known.cause.is_like(cause)) {
            Some(known) => cause.is_simpler_than(&known.cause),
            None => self.failures.len() < FAILURES_MAX,
        }
    }

    /// Counts a failing state whose cause is not worth keeping.
    pub(crate) fn count_without_keeping(&mut self, cause: Cause) {
        match self.failures.iter_mut().find(|known| known.cause.is_like(&cause)) {
            Some(known) => {
                known.states += 1;
                known.cause.symptoms.extend(cause.symptoms);
            }
            None => self.has_overflowed = true,
        }
    }

    /// Adds a confirmed failure. Of two with like causes, the simpler one stands for both.
    fn add_failure(&mut self, mut new: TracedFailure) {
        let Some(known) = self.failures.iter_mut().find(|known| known.cause.is_like(&new.cause)) else {
            self.failures.push(new);
            return;
        };
        if new.cause.is_simpler_than(&known.cause) {
            std::mem::swap(known, &mut new);
        }
        let TracedFailure { cause, states, after_s, symptom, detail, saved } = new;
        known.states = known.states.saturating_add(states);
        known.after_s = known.after_s.min(after_s);
        known.cause.symptoms.extend(cause.symptoms);
        if !self.has_example(&symptom) {
            self.unexplained.push(UnexplainedTrial {
                status: TrialStatus::Failed,
                after_s,
                symptom,
                detail,
                saved,
            });
        }
    }

    /// Gives this status to the states with the symptoms of a cause that was not confirmed.
    pub(crate) fn withdraw(&mut self, cause: &Cause, status: TrialStatus) {
        for example in &mut self.unexplained {
            if cause.symptoms.contains(&example.symptom) {
                example.status = status;
            }
        }
    }

    /// Removes the failing states whose symptom the state of a cause now shows.
    fn take_obsolete_examples(&mut self) -> Vec<UnexplainedTrial> {
        let is_obsolete = |example: &mut UnexplainedTrial| {
            example.status.is_failure()
                && self.failures.iter().any(|failure| failure.symptom == example.symptom)
        };
        self.unexplained.extract_if(.., is_obsolete).collect()
    }

    /// Prepares the results for the long recording. The counts and the failures of the short one stay.
    pub(crate) fn end_short_recording(&mut self) {
        if self.calls > 0 {
            let calls = thousands(self.calls);
            self.notes.insert(format!("The counts include a short first recording, of {calls} calls."));
        }
        if self.failing_calls.left > 0 {
            let untried = thousands(self.failing_calls.left);
            self.notes
                .insert(format!("They omit {untried} failing calls of that recording that were not tried."));
        }
        self.failing_calls.left = 0;
        self.hangs_of_short_recording = self.suspected_hangs;
        self.is_short = false;
        self.coverage = Coverage::SomeClasses;
        self.calls = 0;
        self.crashed_calls = 0;
        self.recoveries = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_needs_a_state_that_has_passed_after_a_write() {
        for coverage in [Coverage::SomeClasses, Coverage::AllStates] {
            let mut results =
                CrashResults { is_finished: true, is_vacuous: true, coverage, ..CrashResults::default() };
            for _ in 0..20 {
                results.count(&StateResult::Passed, false);
            }
            assert!(!results.is_conclusive());
            results.count(&StateResult::Undecided, true);
            assert!(!results.is_conclusive());
            results.count(&StateResult::Passed, true);
            assert!(results.is_conclusive());
        }
    }
}
