//! What has come of the loads in which a call failed, or at which they were killed.

use std::collections::BTreeSet;
use std::path::PathBuf;

use ordeal_campaign::internal::Symptom;
use ordeal_nemesis::internal::disk::{CallFailure, CallFault, Point};
use serde::{Deserialize, Serialize};

use crate::results::status::{Mishap, Status, TRIALS_PER_UNDECIDED_MIN};
use crate::worker::system::Disruption;

/// The most patterns of paths that a group names.
const PATTERNS_MAX: usize = 10;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CallResults {
    /// Whether `--io-errors` was given.
    pub(crate) has_errors: bool,
    /// Whether the load is killed for real.
    pub(crate) has_kills: bool,
    /// Whether the system passes a power loss after its whole load; `None` until that is needed.
    pub(crate) survives_power_loss: Option<bool>,
    /// How many are still to be tried.
    pub(crate) left: u64,
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) undecided: u64,
    pub(crate) not_reached: u64,
    /// How many loads were still retrying when their errors ended.
    pub(crate) outlasted: u64,
    pub(crate) groups: Vec<CallGroup>,
}

/// The loads with one symptom after one kind of call has failed, or after kills. One of them is kept.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CallGroup {
    /// A failure is flaky until it has recurred.
    pub(crate) status: Status,
    pub(crate) fault: CallFault,
    /// `None` if the trial has ended without a result.
    pub(crate) disruption: Option<Disruption>,
    pub(crate) symptom: String,
    pub(crate) detail: String,
    pub(crate) saved: PathBuf,
    pub(crate) loads: u64,
    pub(crate) patterns: BTreeSet<String>,
    /// The first and the last of their calls, each with its place in the recording.
    pub(crate) span: [(usize, Point); 2],
}

impl CallGroup {
    pub(crate) fn mishap(&self) -> Mishap {
        if self.fault.failure == CallFailure::Kill { Mishap::Crash } else { Mishap::FailedCall }
    }

    /// Whether several calls have failed, so that any of them may be to blame.
    pub(crate) fn is_ambiguous(&self) -> bool {
        self.disruption.as_ref().is_some_and(|it| it.hit.later_errors > 0)
    }

    pub(crate) fn is_like(&self, other: &CallGroup) -> bool {
        let is_kill = |group: &CallGroup| group.fault.failure == CallFailure::Kill;
        let matches_any_call =
            |group: &CallGroup| is_kill(group) || group.is_ambiguous() || group.status == Status::Undecided;
        self.symptom == other.symptom
            && is_kill(self) == is_kill(other)
            && (self.fault.point.call == other.fault.point.call
                || matches_any_call(self)
                || matches_any_call(other))
    }

    /// Whether both have failed after an error of one kind of call on one file, and differ only in their messages.
    pub(crate) fn has_cause_of(&self, other: &CallGroup) -> bool {
        let is_clear = |group: &CallGroup| {
            group.status == Status::Failed && group.mishap() == Mishap::FailedCall && !group.is_ambiguous()
        };
        let cause = |CallGroup { fault, symptom, .. }: &CallGroup| {
            (fault.point.call, fault.point.pattern(), Symptom::from_stored(symptom).anomaly)
        };
        is_clear(self) && is_clear(other) && cause(self) == cause(other)
    }

    pub(crate) fn absorb(&mut self, CallGroup { loads, patterns, span: [first, last], .. }: CallGroup) {
        self.loads = self.loads.saturating_add(loads);
        self.patterns.extend(patterns.into_iter().take(PATTERNS_MAX.saturating_sub(self.patterns.len())));
        if first.0 < self.span[0].0 {
            self.span[0] = first;
        }
        if last.0 > self.span[1].0 {
            self.span[1] = last;
        }
    }
}

impl CallResults {
    pub(crate) fn tried(&self) -> u64 {
        [self.passed, self.failed, self.undecided, self.not_reached].into_iter().fold(0, u64::saturating_add)
    }

    pub(crate) fn total(&self) -> u64 {
        self.tried().saturating_add(self.left)
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.left == 0
    }

    pub(crate) fn has(&self, status: Status) -> bool {
        self.groups.iter().any(|group| group.status == status)
    }

    pub(crate) fn is_conclusive(&self) -> bool {
        (self.total() == 0 || self.passed > 0 || self.failed > 0)
            && !self.has(Status::Flaky)
            && self.undecided <= self.tried() / TRIALS_PER_UNDECIDED_MIN
    }

    /// Adds another part.
    pub(crate) fn join(&mut self, other: CallResults) {
        self.left = self.left.saturating_add(other.left);
        self.passed = self.passed.saturating_add(other.passed);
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
