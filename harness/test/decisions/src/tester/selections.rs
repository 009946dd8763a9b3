//! What is known about running single tests, or their files, in place of the suite, and whether that pays.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::suite::{Placement, Point, Purpose};

use crate::baseline::recording::Recording;
use crate::evidence::repetition::RepetitionResult;
use crate::observation::test_span::Selection;
use crate::trials::script::{PlacedFault, Script};

/// A selection must save at least this much in each repetition, and half of the suite's time.
const SAVING_MS_MIN: u64 = 500;
/// Selections are given up when they have cost the time of this many suites more than they have saved.
const LOSS_IN_SUITES_MAX: u64 = 6;

/// What has run last on the stack. Tests leave data behind, so anything else must show that it still passes.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) enum Scope {
    #[default]
    Suite,
    Selection(Selection),
    /// Nothing is known to pass.
    Unknown,
}

/// A selection that has passed twice.
pub(super) struct RecordedSelection {
    /// While the selection is active, the tester has this recording, and that of the suite is kept here.
    pub(super) recording: Recording,
    /// The suite's point for each of its own points that was tried.
    pub(super) suite_points: BTreeMap<Point, Point>,
    /// Whether it fails on a fresh stack until the whole suite has run there.
    pub(super) needs_suite: bool,
}

#[derive(Default)]
pub(super) struct Selections {
    /// The selection that repetitions run.
    pub(super) active: Option<Selection>,
    pub(super) scope: Scope,
    pub(super) recorded: BTreeMap<Selection, RecordedSelection>,
    /// Those that have failed without faults.
    pub(super) unusable: BTreeSet<Selection>,
    /// The selections that have run on this stack since the whole suite, in order.
    pub(super) since_suite: Vec<Selection>,
    /// The trials on this stack after which the whole suite has not passed yet, with their points in the suite.
    pub(super) suspects: Vec<RepetitionResult>,
    pub(super) saved_ms: u64,
    pub(super) spent_ms: u64,
    /// Whether selections have been seen to make the whole suite fail without any fault.
    pub(super) spoil_suite: bool,
}

impl Selections {
    /// Whether to run this selection instead of the suite that has this recording.
    pub(super) fn is_worthwhile(&self, selection: &Selection, suite: &Recording) -> bool {
        let saves_enough = suite.tests.ms_outside(selection) >= SAVING_MS_MIN.max(suite.suite_ms / 2);
        let has_paid = self.spent_ms <= self.saved_ms + LOSS_IN_SUITES_MAX * suite.suite_ms;
        saves_enough && has_paid && !self.spoil_suite && !self.unusable.contains(selection)
    }

    fn active_record(&self) -> Option<&RecordedSelection> {
        self.recorded.get(self.active.as_ref()?)
    }

    /// Lets a script run only the active selection, if there is one.
    pub(super) fn apply_to(&self, script: &mut Script) {
        if script.purpose != Purpose::Setup && self.active.is_some() {
            script.selection.clone_from(&self.active);
            script.suite_point = script.at_call().and_then(|(point, _)| self.suite_point(point)).cloned();
        }
    }

    fn suite_point(&self, point: &Point) -> Option<&Point> {
        self.active_record()?.suite_points.get(point)
    }

    /// This fault with its point in the whole suite, by which ids and plans name it.
    pub(super) fn in_suite(&self, fault: &PlacedFault) -> PlacedFault {
        let Placement::AtCall { point, .. } = &fault.placement else { return fault.clone() };
        fault.at_point(self.suite_point(point).unwrap_or(point))
    }

    /// Takes in a repetition, and counts what its selection has cost or saved.
    pub(super) fn note_repetition(&mut self, script: &Script, took_ms: u64) {
        let Some(selection) = &script.selection else { return };
        if self.since_suite.last() != Some(selection) {
            self.since_suite.push(selection.clone());
        }
        if script.purpose == Purpose::Selection {
            self.spent_ms += took_ms;
        } else if let Some(RecordedSelection { recording: of_suite, .. }) = self.active_record() {
            self.saved_ms += of_suite.tests.ms_outside(selection);
        }
    }

    pub(super) fn note_fresh_stack(&mut self) {
        self.since_suite.clear();
        self.suspects.clear();
    }
}
