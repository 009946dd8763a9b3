//! Finds a request that a fault has broken: it has worked before, and a node fails it ever since the healing, even alone.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::evidence::{MissingEvidence, Need};
use super::spec::Specification;
use crate::requests::trial::{Exchange, Purpose, Trial, Trials, is_failure};

/// A pool may have a few stale connections, so the first replays follow each other quickly.
const QUICK_REPLAYS: usize = 3;
const QUICK_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Breakdown<'t> {
    /// Each replay in which it has failed, with the failure. There is at least one.
    pub(super) failures: Vec<(&'t Trial, &'t Exchange)>,
}

impl<'t> Breakdown<'t> {
    pub(super) fn find(spec: &Specification<'t>, trials: &'t Trials) -> Option<Self> {
        let healed_ns = trials.healed_ns();
        let has_worked = |replay: &Trial, failed: &Exchange| {
            let before = spec.samples(&replay.sent()).first().filter(|it| it.trial.began_ns < healed_ns);
            before.is_some_and(|it| it.trial.exchanges().any(|it| it.step == failed.step && it.is_success()))
        };
        let mut working = BTreeSet::new();
        let mut failing = BTreeMap::<_, Vec<_>>::new();
        for trial in trials.all.iter().filter(|it| it.began_ns >= healed_ns) {
            for exchange in trial.exchanges() {
                let place = (exchange.step.request, &exchange.node);
                // A missing answer may only be slow.
                let is_error = exchange.status().is_some() && is_failure(exchange.status());
                if exchange.is_success() {
                    working.insert(place);
                } else if is_error && trial.purpose == Purpose::Replay && has_worked(trial, exchange) {
                    failing.entry(place).or_default().push((trial, exchange));
                }
            }
        }
        let (_, failures) = failing.into_iter().find(|(place, _)| !working.contains(place))?;
        Some(Breakdown { failures })
    }

    /// The time from its first failure to its last.
    pub(super) fn time(&self) -> Duration {
        let last_ns = self.failures.last().map_or(0, |(_, it)| it.ended_ns);
        Duration::from_nanos(last_ns.saturating_sub(self.failures[0].1.ended_ns))
    }

    /// Further replays, until it has failed for as long as a service may take to recover.
    pub(super) fn lack(&self, patience: Duration) -> Option<MissingEvidence<'t>> {
        let pause = match self.failures.len() {
            ..QUICK_REPLAYS => QUICK_PAUSE,
            _ if self.time() < patience => patience / 2,
            _ => return None,
        };
        Some(MissingEvidence { need: Need::Later(pause), sequence: self.failures[0].0.sent() })
    }
}
