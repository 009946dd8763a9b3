//! What the runs so far say about the system: which kinds of fault have no effect on it, and which kinds and settings
//! make it fail in known ways.

use std::collections::{BTreeMap, BTreeSet};

use super::proposal::{Lesson, Tactic};

/// A kind that so many walks have tried without any effect does not apply to the system.
pub const MISSES_MAX: u32 = 3;
/// How the settings for the rules of the disks begin.
pub(super) const DISK: &str = "disk=";
/// However often something was in failing runs, it is still drawn with this share of its weight.
const STEERING_MIN: f64 = 0.03;

#[derive(Debug, Default)]
pub(super) struct Experience {
    /// How many runs have had each kind of fault, and each value of a setting, with each tactic.
    tried: BTreeMap<(Tactic, String), u32>,
    /// For each of these, the runs that have ended, and those that it may have made fail.
    suspicions: BTreeMap<String, (u32, u32)>,
    pub(super) tactics: BTreeSet<Tactic>,
    /// The kinds that have taken effect, and how many walks have tried each kind in vain.
    effective: BTreeSet<String>,
    misses: BTreeMap<String, u32>,
    /// Sorted.
    overheads_ms: Vec<u64>,
}

impl Experience {
    /// Takes a run that will be made.
    pub(super) fn plan(&mut self, Lesson { tactic, kinds, settings, .. }: &Lesson) {
        self.tactics.insert(*tactic);
        for what in BTreeSet::from_iter(kinds.iter().chain(settings)) {
            *self.tried.entry((*tactic, what.clone())).or_default() += 1;
        }
    }

    /// Takes a run that has ended.
    pub(super) fn observe(&mut self, lesson: &Lesson) {
        // A sweep has the same kinds and options whatever fails, so its failures say nothing about them.
        let is_drawn = |what: &&String| lesson.tactic != Tactic::Sweep || what.starts_with(DISK);
        for what in BTreeSet::from_iter(lesson.kinds.iter().chain(&lesson.settings).filter(is_drawn)) {
            let (runs, suspected) = self.suspicions.entry(what.clone()).or_default();
            *runs += 1;
            *suspected += u32::from(lesson.suspects.contains(what));
        }
        for (kind, has_effect) in &lesson.effects {
            if *has_effect {
                self.effective.insert(kind.clone());
            } else if lesson.tactic == Tactic::Walk {
                *self.misses.entry(kind.clone()).or_default() += 1;
            }
        }
        if let Some(ms) = lesson.overhead_ms {
            self.overheads_ms.insert(self.overheads_ms.partition_point(|other| *other < ms), ms);
        }
    }

    pub(super) fn tries(&self, tactic: Tactic, what: &str) -> u32 {
        self.tried.get(&(tactic, what.to_owned())).copied().unwrap_or(0)
    }

    pub(super) fn has_taken_effect(&self, kind: &str) -> bool {
        self.effective.contains(kind)
    }

    pub(super) fn is_dropped(&self, kind: &str) -> bool {
        !self.has_taken_effect(kind) && self.misses.get(kind) >= Some(&MISSES_MAX)
    }

    /// How much less often than usual to draw a kind or a value, because it was tried often or leads to failures that are
    /// known by now. Independent runs must not depend on that.
    pub(super) fn factor(&self, tactic: Tactic, what: &str) -> f64 {
        if tactic == Tactic::Random {
            return 1.0;
        }
        self.steering(what) / f64::from(1 + self.tries(tactic, what)).sqrt()
    }

    /// The part of that factor that is due to failures.
    pub(super) fn steering(&self, what: &str) -> f64 {
        let (runs, suspected) = self.suspicions.get(what).copied().unwrap_or_default();
        (1.0 - f64::from(suspected) / f64::from(runs + 1)).powi(3).max(STEERING_MIN)
    }

    /// The time besides the load that three quarters of the runs have not exceeded.
    pub(super) fn overhead_ms(&self) -> Option<u64> {
        self.overheads_ms.get(self.overheads_ms.len() * 3 / 4).copied()
    }
}
