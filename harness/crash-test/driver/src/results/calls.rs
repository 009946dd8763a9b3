//! What has come of the loads in which a call failed, or at which they were killed or got a signal, and which of them
//! belong together.

use std::collections::BTreeSet;
use std::path::PathBuf;

use ordeal_core::words;
use ordeal_crash_test_decisions::{ListedFault, Novelty, TrialResult, TrialSymptom};
use ordeal_nemesis::disk::{CallFault, Point, masked};
use serde::{Deserialize, Serialize};

use super::status::{InjectionKind, TRIALS_PER_UNDECIDED_MIN, TrialStatus};
use crate::protocol::reply::{CallInjection, Reply};

/// The most patterns of paths that a group names.
const PATTERNS_MAX: usize = 10;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CallResults {
    /// Whether `--io-errors` was given.
    pub(crate) has_errors: bool,
    /// Whether the load is killed for real.
    pub(crate) has_kills: bool,
    /// Whether the load gets SIGINT and SIGTERM.
    #[serde(default)]
    pub(crate) has_signals: bool,
    /// Whether the system passes a power loss after its whole load; `None` until that is needed.
    pub(crate) survives_power_loss: Option<bool>,
    /// How many are still to be tried.
    pub(crate) left: u64,
    pub(crate) passed: u64,
    /// How many of those were killed or got a signal, and so had no error.
    #[serde(default)]
    pub(crate) passed_crashes: u64,
    pub(crate) failed: u64,
    pub(crate) undecided: u64,
    pub(crate) not_reached: u64,
    /// How many loads were still retrying when their errors ended.
    pub(crate) outlasted: u64,
    pub(crate) groups: Vec<CallGroup>,
}

/// The loads with one symptom after one kind of call has failed, or after kills and signals. One of them is kept.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CallGroup {
    /// A failure is flaky until it has recurred.
    pub(crate) status: TrialStatus,
    pub(crate) fault: CallFault,
    /// `None` if the trial has ended without a result.
    #[serde(rename = "disruption")]
    pub(crate) injection: Option<CallInjection>,
    pub(crate) symptom: TrialSymptom,
    pub(crate) detail: String,
    pub(crate) saved: PathBuf,
    pub(crate) loads: u64,
    /// Whether the check fails each time on the files that the kept load has left.
    #[serde(default)]
    pub(crate) has_left_damage: bool,
    /// Whether only those files confirm it, because no repetition of that load has failed.
    #[serde(default)]
    pub(crate) is_rare: bool,
    /// The patterns of the paths at which their calls have failed.
    pub(crate) patterns: BTreeSet<String>,
    /// The first and the last of their calls, each with its place in the recording.
    pub(crate) span: [(usize, Point); 2],
}

impl CallGroup {
    /// A group of one load, which is not confirmed and not saved yet; `None` if the load has passed.
    pub(crate) fn of(listed: &ListedFault, reply: &Reply) -> Option<CallGroup> {
        let is_undecided = matches!(reply.result, TrialResult::Undecided { .. });
        let point = &listed.fault.point;
        let mut group = CallGroup {
            status: if is_undecided { TrialStatus::Undecided } else { TrialStatus::Flaky },
            fault: listed.fault.clone(),
            injection: reply.observed.injection.clone(),
            symptom: reply.result.symptom()?,
            detail: reply.result.detail()?.to_owned(),
            saved: PathBuf::new(),
            loads: 1,
            has_left_damage: reply.observed.has_left_damage && !is_undecided,
            is_rare: false,
            patterns: BTreeSet::new(),
            span: [(listed.place, point.clone()), (listed.place, point.clone())],
        };
        if !group.is_ambiguous() {
            group.patterns.insert(point.pattern());
        }
        Some(group)
    }

    pub(crate) fn injection_kind(&self) -> InjectionKind {
        InjectionKind::of(&self.fault)
    }

    /// Whether several calls have failed, so that any of them may be to blame.
    fn is_ambiguous(&self) -> bool {
        self.injection.as_ref().is_some_and(|injection| injection.hit.later_errors > 0)
    }

    /// Whether it does not point to one kind of call, and so fits a group of any kind.
    fn fits_any_call(&self) -> bool {
        self.injection_kind() == InjectionKind::Crash
            || self.is_ambiguous()
            || self.status == TrialStatus::Undecided
    }

    /// Whether both belong into one group.
    fn is_like(&self, other: &CallGroup) -> bool {
        let is_same_call = self.fault.point.call == other.fault.point.call;
        let calls_fit = is_same_call || self.fits_any_call() || other.fits_any_call();
        calls_fit && self.symptom == other.symptom && self.injection_kind() == other.injection_kind()
    }

    /// Whether it should replace the example of its group: that one is unconfirmed, or less clear about the call.
    pub(super) fn is_better_example_than(&self, kept: &CallGroup) -> bool {
        let is_clearer = kept.is_ambiguous() && !self.is_ambiguous();
        let is_confirmed = self.status == TrialStatus::Failed;
        if kept.status == TrialStatus::Flaky {
            is_confirmed || self.has_left_damage
        } else {
            is_confirmed && is_clearer
        }
    }

    /// Whether both are violations at one file, or the same violation at a file of their own each. After errors, they
    /// must also be at one kind of call.
    pub(crate) fn has_cause_of(&self, other: &CallGroup) -> bool {
        let are_confirmed = self.status == TrialStatus::Failed && other.status == TrialStatus::Failed;
        let is_same_call = self.fault.point.call == other.fault.point.call;
        let calls_fit = match (self.injection_kind(), other.injection_kind()) {
            (InjectionKind::Crash, InjectionKind::Crash) => true,
            (InjectionKind::FailedCall, InjectionKind::FailedCall) => {
                is_same_call || self.is_ambiguous() || other.is_ambiguous()
            }
            _ => false,
        };
        let is_same_file = self.files().any(|file| other.files().any(|theirs| theirs == file));
        are_confirmed && calls_fit && (is_same_file || self.differs_only_in_files(other))
    }

    /// Whether the symptoms have the same words, except where each names a file at which its own faults have come.
    fn differs_only_in_files(&self, other: &CallGroup) -> bool {
        let texts = [self, other].map(|group| group.symptom.to_string());
        let [ours, theirs] = texts.each_ref().map(|text| Vec::from_iter(words(text)));
        let fits = |(our, their): (&&str, &&str)| our == their || (self.names(our) && other.names(their));
        ours.len() == theirs.len() && ours.iter().zip(&theirs).all(fits)
    }

    /// Whether this word is part of the path of one of its files.
    fn names(&self, word: &str) -> bool {
        self.patterns.iter().flat_map(|pattern| words(pattern)).any(|own| own == word)
    }

    /// The patterns of the files at which the first and the last fault of the kept load have come.
    fn files(&self) -> impl Iterator<Item = String> {
        let last = self.injection.as_ref().and_then(|injection| injection.hit.last_error.as_ref());
        last.map(|(_, path)| masked(path)).into_iter().chain([self.fault.point.pattern()])
    }

    /// Counts the loads of another group as its own.
    pub(super) fn absorb(&mut self, other: CallGroup) {
        self.loads = self.loads.saturating_add(other.loads);
        let room = PATTERNS_MAX.saturating_sub(self.patterns.len());
        self.patterns.extend(other.patterns.into_iter().take(room));
        let [our_first, our_last] = &mut self.span;
        let [first, last] = other.span;
        if first.0 < our_first.0 {
            *our_first = first;
        }
        if last.0 > our_last.0 {
            *our_last = last;
        }
    }
}

impl CallResults {
    pub(crate) fn tried(&self) -> u64 {
        [self.passed, self.failed, self.undecided, self.not_reached].into_iter().fold(0, u64::saturating_add)
    }

    /// In how many loads the call has come at which the fault was aimed.
    pub(crate) fn reached(&self) -> u64 {
        self.tried() - self.not_reached
    }

    pub(crate) fn total(&self) -> u64 {
        self.tried().saturating_add(self.left)
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.left == 0
    }

    pub(crate) fn has(&self, status: TrialStatus) -> bool {
        self.groups.iter().any(|group| group.status == status)
    }

    pub(crate) fn has_confirmed_hang(&self) -> bool {
        self.confirmed().any(|group| group.symptom == TrialSymptom::Hang)
    }

    /// The groups that are violations.
    pub(crate) fn confirmed(&self) -> impl Iterator<Item = &CallGroup> {
        self.groups.iter().filter(|group| group.status == TrialStatus::Failed)
    }

    /// The symptoms with which a load with this fault would be like a confirmed one.
    pub(crate) fn symptoms_confirmed_for(&self, fault: &CallFault) -> BTreeSet<TrialSymptom> {
        let fits = |group: &&CallGroup| {
            let calls_fit = group.fault.point.call == fault.point.call || group.fits_any_call();
            calls_fit && group.injection_kind() == InjectionKind::of(fault)
        };
        self.confirmed().filter(fits).map(|group| group.symptom.clone()).collect()
    }

    pub(crate) fn novelty_of(&self, new: &CallGroup) -> Novelty {
        if self.confirmed().any(|group| group.is_like(new)) { Novelty::Known } else { Novelty::New }
    }

    /// The group to which a load belongs. One with the same fault is preferred, because a failure that has recurred
    /// must replace its own unconfirmed example.
    pub(super) fn index_of_like(&self, new: &CallGroup) -> Option<usize> {
        let with_same_fault =
            self.groups.iter().position(|group| group.is_like(new) && group.fault == new.fault);
        with_same_fault.or_else(|| self.groups.iter().position(|group| group.is_like(new)))
    }

    /// Whether it means something that no further load has failed.
    pub(crate) fn is_conclusive(&self) -> bool {
        let has_evidence = self.total() == 0 || self.passed > 0 || self.failed > 0;
        has_evidence && !self.has_many_undecided() && !self.has(TrialStatus::Flaky)
    }

    pub(crate) fn has_many_undecided(&self) -> bool {
        self.undecided > self.tried() / TRIALS_PER_UNDECIDED_MIN
    }

    /// Adds the loads of another shard.
    pub(crate) fn join(&mut self, other: CallResults) {
        self.left = self.left.saturating_add(other.left);
        self.passed = self.passed.saturating_add(other.passed);
        self.passed_crashes = self.passed_crashes.saturating_add(other.passed_crashes);
        self.failed = self.failed.saturating_add(other.failed);
        self.undecided = self.undecided.saturating_add(other.undecided);
        self.not_reached = self.not_reached.saturating_add(other.not_reached);
        self.outlasted = self.outlasted.saturating_add(other.outlasted);
        for group in other.groups {
            match self.groups.iter_mut().find(|known| known.is_like(&group) && known.status == group.status) {
                Some(known) => known.absorb(group),
                None => self.groups.push(group),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_nemesis::disk::{CallFailure, CallKind};

    use super::*;

    fn interrupted_at(path: &str, symptom: &str) -> CallGroup {
        let point = Point {
            disk: 0,
            call: CallKind::Write,
            path: path.to_owned(),
            occurrence: 1,
            position: 1,
            needs_space: false,
            can_be_short: false,
            mark: 0,
        };
        CallGroup {
            status: TrialStatus::Failed,
            injection: None,
            symptom: symptom.into(),
            detail: String::new(),
            saved: PathBuf::new(),
            loads: 1,
            has_left_damage: false,
            is_rare: false,
            patterns: [point.pattern()].into(),
            span: [(0, point.clone()), (0, point.clone())],
            fault: CallFault { point, failure: CallFailure::Interrupt, persists: false, power_loss: None },
        }
    }

    #[test]
    fn the_same_failure_at_two_files_has_one_cause() {
        let first = interrupted_at("a", "exit code 1: not a file: 'a.gz'");
        for (symptom, is_same) in [
            ("exit code 1: not a file: 'b.gz'", true),
            ("exit code 1: not a file: 'index.gz'", false),
            ("exit code 1: not a number: 'b.gz'", false),
            ("exit code 1: not a file: 'b.gz' is damaged", false),
        ] {
            assert_eq!(first.has_cause_of(&interrupted_at("b", symptom)), is_same, "{symptom}");
        }
    }
}
