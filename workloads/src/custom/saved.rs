//! The model's finding in a recorded run. Checking a run starts no program, so the finding is saved with a digest of the
//! operations, and only counts for those.

use ordeal_core::{
    Checker, EarlyAnomaly, Event, Finding, History, Intake, Limits, Operation, Remark, Rng, Verdict,
};
use serde_json::json;

use crate::checking::fixed_finding::Fixed;

/// Whether a saved finding of the model is, or keeps, a decision.
pub fn is_decided(finding: &Finding) -> bool {
    matches!(finding.verdict, Verdict::Valid | Verdict::Invalid) || finding.run.saved.is_some()
}

/// A checker whose finding is completed with the digest of the operations.
pub(super) struct Digested {
    checker: Box<dyn Checker>,
    conclude: fn(Finding, &str) -> Finding,
}

impl Digested {
    /// Adds the digest to the finding of a model.
    pub(super) fn model(checker: Box<dyn Checker>) -> Self {
        Digested { checker, conclude: note_digest }
    }

    /// Returns a saved finding, if it is about these operations.
    pub(super) fn saved(finding: &Finding) -> Self {
        let kept = finding.run.saved.as_ref().unwrap_or(finding);
        Digested { checker: Box::new(Fixed(kept.clone())), conclude: compare }
    }
}

fn note_digest(mut finding: Finding, digest: &str) -> Finding {
    finding.run.operations_digest = Some(digest.to_owned());
    finding
}

fn compare(saved: Finding, digest: &str) -> Finding {
    match &saved.run.operations_digest {
        _ if !is_decided(&saved) => saved,
        Some(then) if then == digest => saved,
        Some(_) => {
            let why =
                "the history has changed since the model checked it; add `--model PROGRAM` to `ordeal check`";
            let mut finding = Finding::new(&*saved.checker, Verdict::Unknown, why);
            finding.run.saved = Some(saved);
            finding
        }
        None => saved.with_remarks(
            Remark::LeftOut,
            ["whether the model's saved finding is about this history (`--model` checks it)"],
        ),
    }
}

/// The same for operations in any order. It notices changes, and does not withstand a forger.
#[derive(Default)]
struct Digest(u64);

impl Digest {
    fn add(&mut self, op: &Operation<'_>) {
        let end = op.complete.map(|end| (end.index, end.kind, &end.value));
        let text = json!([op.index(), op.invoke.process, op.f(), op.key(), op.input(), end]).to_string();
        self.0 = self.0.wrapping_add(Rng::fork(0, &text).next_u64());
    }

    fn text(&self) -> String {
        format!("{:016x}", self.0)
    }
}

impl Checker for Digested {
    fn name(&self) -> String {
        self.checker.name()
    }

    fn check(&self, history: &History) -> Finding {
        let mut digest = Digest::default();
        history.operations().iter().flatten().for_each(|op| digest.add(op));
        (self.conclude)(self.checker.check(history), &digest.text())
    }

    fn limit(&mut self, limits: &Limits) {
        self.checker.limit(limits);
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Digesting { of: self, intake: self.checker.intake()?, digest: Digest::default() }))
    }
}

struct Digesting<'c> {
    of: &'c Digested,
    intake: Box<dyn Intake + 'c>,
    digest: Digest,
}

impl Intake for Digesting<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        self.digest.add(op);
        self.intake.take(op);
    }

    fn mark(&mut self, event: &Event) {
        self.intake.mark(event);
    }

    fn catch_up(&mut self, running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        self.intake.catch_up(running)
    }

    fn finish(self: Box<Self>) -> Finding {
        (self.of.conclude)(self.intake.finish(), &self.digest.text())
    }
}
