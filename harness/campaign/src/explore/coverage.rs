//! Which steps, pairs and chains a search has tried, which kinds have no effect, and which scenarios are worth extending.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::scenario::{STEPS_MAX, Step, When};

/// A kind that has had so many fair tries without ever taking effect does not apply to the system.
pub const MISSES_MAX: u32 = 3;
/// The most scenarios that are remembered for extending.
const PROMISING_MAX: usize = 500;

/// A scenario of a run, and what became of it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Played {
    pub(super) steps: Vec<Step>,
    /// For each step, whether it took effect; `None` if the run did not get to it.
    pub(super) effects: Vec<Option<bool>>,
    /// How many events were first seen during it.
    pub(super) new_events: u32,
}

/// What has taken effect, for the result of a search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Covered {
    /// The number of kinds, with each action as one.
    pub kinds: usize,
    /// Those that took effect.
    pub steps: BTreeSet<String>,
    /// For each kind, those that took effect as the step after it.
    pub pairs: BTreeMap<String, BTreeSet<String>>,
    /// The scenarios of which at least three steps took effect.
    pub chains: u64,
    /// The scenarios that led to new events.
    pub novel: u64,
}

impl Covered {
    /// Adds what another part of the search has covered.
    pub fn merge(&mut self, other: Covered) {
        self.kinds = self.kinds.max(other.kinds);
        self.steps.extend(other.steps);
        other.pairs.into_iter().for_each(|(first, next)| self.pairs.entry(first).or_default().extend(next));
        self.chains = self.chains.saturating_add(other.chains);
        self.novel = self.novel.saturating_add(other.novel);
    }
}

/// A scenario that has led to new events.
pub(super) struct Promising<'a> {
    pub(super) steps: &'a [Step],
    /// The settings of its run, which the events may need.
    pub(super) settings: &'a [String],
    pub(super) weight: f64,
}

#[derive(Debug)]
struct Novelty {
    new_events: u32,
    extensions: u32,
    settings: Vec<String>,
}

#[derive(Debug, Default)]
pub(super) struct Coverage {
    pub(super) covered: Covered,
    /// How many steps of each kind, and after each kind, are planned in runs that have not ended.
    pending: BTreeMap<(Option<String>, String), u32>,
    /// How often each kind, and each kind after another, has had no effect.
    misses: BTreeMap<(Option<String>, String), u32>,
    novelties: BTreeMap<Vec<Step>, Novelty>,
}

/// Each step with the kind before it.
fn links(steps: &[Step]) -> impl Iterator<Item = (Option<String>, String)> {
    let before = [None].into_iter().chain(steps.iter().map(|step| Some(step.fault.clone())));
    before.zip(steps.iter().map(|step| step.fault.clone()))
}

impl Coverage {
    /// Takes a scenario that a run will have.
    pub(super) fn plan(&mut self, steps: &[Step]) {
        links(steps).for_each(|link| *self.pending.entry(link).or_default() += 1);
        let prefix = &steps[..steps.len().saturating_sub(1)];
        self.novelties.get_mut(prefix).into_iter().for_each(|novelty| novelty.extensions += 1);
    }

    /// Takes what became of it in a run with these settings.
    pub(super) fn observe(&mut self, played: &Played, settings: &[String]) {
        let Played { steps, effects, new_events } = played;
        let effect = |position: usize| effects.get(position).copied().flatten();
        for (position, link) in links(steps).enumerate() {
            self.pending.entry(link.clone()).and_modify(|pending| *pending = pending.saturating_sub(1));
            match (effect(position), &link) {
                (Some(true), (before, kind)) => {
                    self.covered.steps.insert(kind.clone());
                    let before = before.clone().filter(|_| effect(position - 1) == Some(true));
                    before.map(|before| self.covered.pairs.entry(before).or_default().insert(kind.clone()));
                }
                // An event that does not come says nothing about the fault.
                (Some(false), _) if !matches!(steps[position].when, When::At(_)) => {
                    *self.misses.entry(link).or_default() += 1;
                }
                _ => {}
            }
        }
        let with_effect = effects.iter().filter(|effect| **effect == Some(true)).count();
        self.covered.chains += u64::from(with_effect >= 3);
        if *new_events > 0 && with_effect > 0 {
            self.covered.novel += 1;
            if steps.len() < STEPS_MAX && self.novelties.len() < PROMISING_MAX {
                let novelty = Novelty { new_events: *new_events, extensions: 0, settings: settings.to_vec() };
                self.novelties.insert(steps.clone(), novelty);
            }
        }
    }

    fn is_open(&self, before: Option<&str>, kind: &str) -> bool {
        let link = (before.map(str::to_owned), kind.to_owned());
        let count = |counts: &BTreeMap<_, u32>| counts.get(&link).copied().unwrap_or(0);
        count(&self.pending) == 0 && count(&self.misses) < MISSES_MAX
    }

    /// Whether a kind still needs a try by itself, and no run in progress has one.
    pub(super) fn is_untried(&self, kind: &str) -> bool {
        !self.covered.steps.contains(kind) && self.is_open(None, kind)
    }

    /// Whether a pair needs no further try.
    pub(super) fn has_pair(&self, first: &str, second: &str) -> bool {
        self.covered.pairs.get(first).is_some_and(|next| next.contains(second))
            || !self.is_open(Some(first), second)
    }

    /// Whether a kind has never taken effect, although it was tried often enough on a healthy system.
    pub(super) fn is_dropped(&self, kind: &str) -> bool {
        !self.covered.steps.contains(kind) && self.misses.get(&(None, kind.to_owned())) >= Some(&MISSES_MAX)
    }

    pub(super) fn promising(&self) -> impl Iterator<Item = Promising<'_>> {
        self.novelties.iter().map(|(steps, Novelty { new_events, extensions, settings })| {
            // Any first restart shows hundreds of new lines.
            let weight = f64::from(1 + new_events).ln() / f64::from(1 + extensions).powi(2);
            Promising { steps, settings, weight }
        })
    }
}
