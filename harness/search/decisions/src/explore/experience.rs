//! What the runs so far say about the system: which kinds of fault have no effect on it, and which kinds and settings
//! make it fail in known ways.
//!
//! Kinds and settings are counted alike, each under a label: the name of a kind or an action, or `setting=value`.

use std::collections::{BTreeMap, BTreeSet};

use super::feedback::RunSummary;
use super::tactic::Tactic;

/// A kind that so many walks have tried without any effect does not apply to the system.
pub const MISSES_MAX: u32 = 3;
/// The labels for the rules of the disks begin with this.
pub(super) const DISK: &str = "disk=";
/// However often something was in failing runs, it is still drawn with this share of its weight.
const STEERING_MIN: f64 = 0.03;

#[derive(Debug, Default)]
pub(super) struct Experience {
    /// The number of runs that have begun, by tactic and label.
    tries: BTreeMap<(Tactic, String), u32>,
    failure_rates: BTreeMap<String, FailureRate>,
    used_tactics: BTreeSet<Tactic>,
    /// The kinds that have taken effect.
    effective: BTreeSet<String>,
    /// The number of walks in which each kind had no effect.
    misses: BTreeMap<String, u32>,
    /// The times that runs took besides their load, in ascending order.
    overheads_ms: Vec<u64>,
}

#[derive(Clone, Copy, Debug, Default)]
struct FailureRate {
    /// The runs with a label that have ended.
    runs: u32,
    /// Those of them that it may have made fail.
    suspected: u32,
}

impl Experience {
    /// Notes that a run will be made.
    pub(super) fn begin_run(&mut self, summary: &RunSummary) {
        self.used_tactics.insert(summary.tactic);
        for label in labels(summary) {
            *self.tries.entry((summary.tactic, label.clone())).or_default() += 1;
        }
    }

    /// Notes what a run has shown.
    pub(super) fn end_run(&mut self, summary: &RunSummary) {
        for label in labels(summary) {
            // A sweep has the same kinds and options whatever fails, so its failures say nothing about them.
            let was_drawn = summary.tactic != Tactic::Sweep || label.starts_with(DISK);
            if was_drawn {
                let rate = self.failure_rates.entry(label.clone()).or_default();
                rate.runs += 1;
                rate.suspected += u32::from(summary.suspects.contains(label));
            }
        }
        for (kind, has_effect) in &summary.effects {
            if *has_effect {
                self.effective.insert(kind.clone());
            } else if summary.tactic == Tactic::Walk {
                *self.misses.entry(kind.clone()).or_default() += 1;
            }
        }
        if let Some(overhead_ms) = summary.overhead_ms {
            let place = self.overheads_ms.partition_point(|other| *other < overhead_ms);
            self.overheads_ms.insert(place, overhead_ms);
        }
    }

    pub(super) fn has_used(&self, tactic: Tactic) -> bool {
        self.used_tactics.contains(&tactic)
    }

    pub(super) fn tries(&self, tactic: Tactic, label: &str) -> u32 {
        self.tries.get(&(tactic, label.to_owned())).copied().unwrap_or(0)
    }

    pub(super) fn effective_kinds(&self) -> &BTreeSet<String> {
        &self.effective
    }

    pub(super) fn has_taken_effect(&self, kind: &str) -> bool {
        self.effective.contains(kind)
    }

    pub(super) fn is_dropped(&self, kind: &str) -> bool {
        !self.has_taken_effect(kind) && self.misses.get(kind).is_some_and(|misses| *misses >= MISSES_MAX)
    }

    /// The factor for the weight of a label, which is smaller the more often it was in failing runs. Their failures are
    /// known by now, and would hide others.
    pub(super) fn steering(&self, tactic: Tactic, label: &str) -> f64 {
        // Random runs bound the failure rate, so they must be independent of what others have found.
        if tactic == Tactic::Random {
            return 1.0;
        }
        let FailureRate { runs, suspected } = self.failure_rates.get(label).copied().unwrap_or_default();
        (1.0 - f64::from(suspected) / f64::from(runs + 1)).powi(3).max(STEERING_MIN)
    }

    /// The same factor, made smaller still the more often this tactic has tried the label.
    pub(super) fn steering_to_untried(&self, tactic: Tactic, label: &str) -> f64 {
        if tactic == Tactic::Random {
            return 1.0;
        }
        self.steering(tactic, label) / f64::from(1 + self.tries(tactic, label)).sqrt()
    }

    /// The time besides the load that three quarters of the runs have not exceeded.
    pub(super) fn overhead_ms(&self) -> Option<u64> {
        self.overheads_ms.get(self.overheads_ms.len() * 3 / 4).copied()
    }
}

fn labels(summary: &RunSummary) -> BTreeSet<&String> {
    summary.kinds.iter().chain(&summary.settings).collect()
}
