//! Runs a trial at a call, and its whole examination, with only the test that makes the call.
//!
//! | what is run | if |
//! |---|---|
//! | the test | it passes twice alone, makes the call both times, and that saves enough time |
//! | else its file | the same |
//! | else the suite | |
//!
//! A selection has a recording of its own, which is the tester's for the time of the trial. Faults are still listed,
//! counted and saved by their points in the whole suite.
//!
//! Tests can depend on each other's data, in both directions. Two rules keep that from being blamed on a fault: whatever
//! runs next first passes without faults, and a selection that fails on a fresh stack gets the whole suite run before it.
//! `widen` returns to the whole suite.

use std::collections::BTreeMap;

use ordeal_core::suite::{Point, Purpose};

use super::selections::{RecordedSelection, Scope};
use super::stack::Stack;
use super::state::Tester;
use crate::baseline::recording::Recording;
use crate::baseline::test_index::{TestIndex, translate};
use crate::evidence::repetition::RepetitionResult;
use crate::observation::test_span::{Selection, TestSpan};
use crate::trials::script::Script;

impl<S: Stack> Tester<'_, S> {
    /// The same as `try_call`, with as few tests as possible. The result has the fault's point in the whole suite.
    pub(super) async fn try_call_narrowly(&mut self, script: Script) -> Result<RepetitionResult, S::Error> {
        if let Some((point, _)) = script.at_call() {
            let test = self.recording.test_of(point);
            for selection in test.map(TestSpan::selections).into_iter().flatten() {
                if let Some(own_point) = self.prepare(&selection, point).await? {
                    let faults = vec![script.faults[0].at_point(&own_point)];
                    return self.try_call_in(&selection, Script { faults, ..script }).await;
                }
            }
        }
        self.widen().await?;
        self.try_call(script).await
    }

    async fn try_call_in(
        &mut self,
        selection: &Selection,
        script: Script,
    ) -> Result<RepetitionResult, S::Error> {
        self.activate(selection);
        let mut trial = self.try_call(script).await?;
        for fault in &mut trial.observed.injected {
            *fault = self.selections.in_suite(fault);
        }
        self.deactivate();
        // The fault may have broken something that this test does not use.
        if !trial.injected().is_empty() && self.health.last_unchecked().is_some() {
            self.selections.suspects.push(trial.clone());
        }
        Ok(trial)
    }

    /// Gets a selection ready for a trial at a point of the suite, and returns its own point for that call.
    async fn prepare(&mut self, selection: &Selection, point: &Point) -> Result<Option<Point>, S::Error> {
        if !self.selections.is_worthwhile(selection, &self.recording) {
            return Ok(None);
        }
        if !self.selections.recorded.contains_key(selection) {
            self.record_selection(selection).await?;
        }
        let Some(recorded) = self.selections.recorded.get_mut(selection) else { return Ok(None) };
        let Some(own_point) = own_point(point, &self.recording, &recorded.recording) else { return Ok(None) };
        recorded.suite_points.insert(own_point.clone(), point.clone());
        let is_current = self.selections.scope == Scope::Selection(selection.clone());
        let passes = is_current || self.enter(selection).await?.is_some();
        Ok(if passes { Some(own_point) } else { None })
    }

    /// Records a selection, unless it fails.
    async fn record_selection(&mut self, selection: &Selection) -> Result<(), S::Error> {
        let Some(first) = self.enter(selection).await? else { return Ok(()) };
        let Some(second) = self.enter(selection).await? else { return Ok(()) };
        let suite = &self.recording;
        let tests = TestIndex::new(&suite.baseline, &second.observed);
        let own = Recording::new(&[first.observed, second.observed], suite.services.clone());
        let recording = Recording { tests, visibility: suite.visibility, ..own };
        let recorded = RecordedSelection { recording, suite_points: BTreeMap::new(), needs_suite: false };
        self.selections.recorded.insert(selection.clone(), recorded);
        Ok(())
    }

    /// Runs a selection without faults after whatever has run before. If it fails, it is not used again.
    async fn enter(&mut self, selection: &Selection) -> Result<Option<RepetitionResult>, S::Error> {
        self.leave_scope().await?;
        // The jobs of earlier tests must not be recorded as its own.
        if let Some(last_write_ms) = self.recording.last_trailing_write_ms() {
            self.stack.sleep(2 * last_write_ms).await;
        }
        let result = self.repeat(Script::of_selection(selection)).await?;
        if !result.has_passed() {
            self.selections.unusable.insert(selection.clone());
            return Ok(None);
        }
        self.selections.scope = Scope::Selection(selection.clone());
        Ok(Some(result))
    }

    /// Makes sure that the stack works for the tests that have run last, before others run.
    pub(super) async fn leave_scope(&mut self) -> Result<(), S::Error> {
        match std::mem::replace(&mut self.selections.scope, Scope::Unknown) {
            Scope::Suite => {
                self.ensure_working_stack().await?;
                self.selections.suspects = self.health.take_unchecked();
            }
            Scope::Selection(selection) => {
                self.activate(&selection);
                self.ensure_working_stack().await?;
                self.deactivate();
                self.health.forget_unchecked();
            }
            Scope::Unknown => {}
        }
        Ok(())
    }

    /// Gives the active selection what it needs on a fresh stack. It may only have passed because of the suite's data.
    pub(super) async fn prepare_fresh_stack_for_selection(&mut self) -> Result<(), S::Error> {
        let Some(selection) = self.selections.active.clone() else { return Ok(()) };
        if !self.selections.recorded[&selection].needs_suite {
            if self.repeat(Script::of_selection(&selection)).await?.has_passed() {
                return Ok(());
            }
            self.selections.recorded.entry(selection.clone()).and_modify(|it| it.needs_suite = true);
            self.replace_stack().await?;
        }
        self.deactivate();
        self.repeat(Script::without_faults(Purpose::Control)).await?;
        self.activate(&selection);
        Ok(())
    }

    /// From now on, repetitions run this recorded selection, and are compared with its recording.
    fn activate(&mut self, selection: &Selection) {
        self.swap_recordings(selection);
        self.selections.active = Some(selection.clone());
    }

    pub(super) fn deactivate(&mut self) {
        if let Some(selection) = self.selections.active.take() {
            self.swap_recordings(&selection);
        }
    }

    fn swap_recordings(&mut self, selection: &Selection) {
        if let Some(recorded) = self.selections.recorded.get_mut(selection) {
            std::mem::swap(&mut self.recording, &mut recorded.recording);
        }
    }

    /// Whether the call at this point can be tried without changing from one selection to another.
    pub(super) fn is_in_current_selection(&self, point: &Point) -> bool {
        let Scope::Selection(selection) = &self.selections.scope else { return false };
        self.recording.test_of(point).is_some_and(|test| selection.contains(test))
    }
}

/// The point in a selection at which a fault shows what it would at this point of the suite.
fn own_point(point: &Point, suite: &Recording, own: &Recording) -> Option<Point> {
    let call = suite.traces[1].find(point)?;
    let same = translate(call, (&suite.tests, &suite.traces[1]), (&own.tests, &own.traces[1]))?;
    let is_regular = own.traces[0].find(&same.point).is_some();
    // A test may only write, and leave it to the next one to look at the result.
    let is_last_request = same.cause + 1 == own.traces[1].requests.len();
    let is_write = own.baseline.sites.last().is_some_and(|site| !site.request.is_read());
    let is_read_later = suite.baseline.reads_after(&suite.traces[1].requests[call.cause]) > 0;
    let loses_check = is_last_request && is_write && is_read_later;
    if is_regular && !loses_check { Some(same.point.clone()) } else { None }
}
