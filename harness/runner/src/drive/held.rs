//! The orders that a scheduler holds: it learns when each has begun and has taken effect, and releases it itself.

use std::sync::Arc;

use ordeal_core::{Arming, FaultStep, Nemesis, RunEvent, TrialPart, names};
use tokio::sync::{mpsc, watch};

use super::injections::{Attempt, Injections, Permit};
use crate::{Journal, RecorderError};

/// How far a held order has got.
pub(super) enum Stage {
    /// With its nodes.
    Begun(Vec<usize>),
    Proved,
}

/// What the task of a held order has in addition.
pub(super) struct Held {
    pub(super) tag: usize,
    pub(super) reports: mpsc::UnboundedSender<(usize, Stage)>,
    pub(super) load_ended: watch::Receiver<bool>,
}

impl Held {
    fn report(&self, stage: Stage) {
        // Fails only if the run has.
        let _ = self.reports.send((self.tag, stage));
    }

    /// Injects the step, unless it is a recording. That notes the calls that its node makes on its files until the order
    /// is `released`, and so does a repeated strike that misses.
    pub(super) async fn execute(
        &self,
        injections: &Injections,
        journal: &Journal,
        fault: &Arc<dyn Nemesis>,
        step: &FaultStep,
        permit: Permit,
        mut released: watch::Receiver<bool>,
    ) -> Result<Option<Attempt>, RecorderError> {
        let mark = step.marks.scenario.clone().unwrap_or_default();
        let only_records = mark.part == Some(TrialPart::Recording);
        let node = permit.aim.targets.first().copied().unwrap_or_default();
        let from_ns = journal.now();
        let calls = (only_records || mark.repeat_ms.is_some()).then(|| fault.record_calls(node));
        let attempt = if only_records {
            self.report(Stage::Begun(permit.aim.targets.clone()));
            let _ = released.wait_for(|released| *released).await;
            None
        } else {
            self.inject(injections, fault, step, permit, released.clone()).await?
        };
        let has_struck = attempt.as_ref().is_some_and(|attempt| attempt.report.proved);
        let is_complete = *released.borrow() && !*self.load_ended.borrow() && !has_struck;
        if let Some(calls) = calls
            && is_complete
        {
            let node = names::node(node);
            journal
                .note_run(RunEvent::Recorded { scenario: mark.number, node, from_ns, sequence: calls() })
                .await?;
        }
        Ok(attempt)
    }

    /// Injects the step. If it is armed, it only counts as begun when it is in force or waits for its point, and it
    /// waits until it is `released`.
    async fn inject(
        &self,
        injections: &Injections,
        fault: &Arc<dyn Nemesis>,
        step: &FaultStep,
        permit: Permit,
        mut released: watch::Receiver<bool>,
    ) -> Result<Option<Attempt>, RecorderError> {
        let mut begun = Some(Stage::Begun(permit.aim.targets.clone()));
        let is_armed = step.marks.scenario.as_ref().is_some_and(|mark| mark.armed);
        let arming = is_armed.then(Arc::<Arming>::default);
        let follow = async {
            if let Some(arming) = &arming {
                arming.armed.wait().await;
            }
            begun.take().into_iter().for_each(|begun| self.report(begun));
            let _ = released.wait_for(|released| *released).await;
            arming.iter().for_each(|arming| arming.disarmed.set());
            std::future::pending().await
        };
        let attempt = tokio::select! {
            biased;
            never = follow => never,
            attempt = injections.inject(fault, step, permit, arming.clone()) => attempt?,
        };
        begun.into_iter().for_each(|begun| self.report(begun));
        if attempt.as_ref().is_some_and(|attempt| attempt.report.proved) {
            self.report(Stage::Proved);
        }
        Ok(attempt)
    }
}
