//! Chooses the runs of a search, and learns from what they show. It knows no system and no bug.
//!
//! Each run has a tactic, a few kinds of fault (Groce et al., Swarm Testing, ISSTA 2012), and its own settings. Runs
//! with the tactic [`Tactic::Random`] depend only on their seed, so they are independent. All others prefer what has
//! not been tried.

mod drawn;
mod events;
mod kinds;
mod proposal;
mod tactics;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{Effect, Plan, Rng};
use ordeal_nemesis::internal::Registry;

use self::events::KnownEvents;
pub use self::events::{Cause, Event, Sighting, log_template};
pub use self::kinds::FaultKind;
use self::kinds::{draw, draw_evenly, least_tried, pick};
pub use self::proposal::{Lesson, Proposal, Tactic};
use crate::{Shard, Variation, variation};

/// The tactics of sixteen consecutive seeds, in some order.
const TACTICS: [(Tactic, usize); 7] = {
    use Tactic::*;
    [(Random, 3), (Strike, 3), (Storm, 3), (Absence, 2), (Rejoin, 2), (Calm, 2), (SameNode, 1)]
};
/// So many more runs change members or versions, if the system can.
const CHANGES: usize = 4;
/// The probability that a fault lasts throughout a run, beneath the others.
const BACKGROUND: f64 = 0.35;
/// The duration for which faults are drawn, unless the tactic is [`Tactic::Random`].
const DRAWN_MS: u64 = 25_000;
/// By how much waiting for the system may prolong a run.
const EXTRA_MS: u64 = 75_000;

/// The values that settings may take besides their defaults, by name.
pub type Choices = BTreeMap<String, Vec<String>>;

/// What a search may vary.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Space {
    /// The kinds of fault that the system is meant to survive.
    pub kinds: Vec<FaultKind>,
    /// Whether the user has fixed so much of the schedule that faults can only be drawn at random.
    pub is_fixed: bool,
    /// The number of initial nodes.
    pub nodes: usize,
    /// Whether faults can select the primary.
    pub has_primary: bool,
    /// The time within which the others must serve clients again when a node is lost.
    pub failover_ms: Option<u64>,
    /// Options of the target.
    pub options: Choices,
    /// Settings of the load.
    pub load: Choices,
}

/// Chooses the runs of one search, or of one part of it.
#[derive(Debug)]
pub struct Explorer {
    space: Space,
    registry: Registry,
    events: KnownEvents,
    /// How many runs have had each kind of fault, and each value of a setting, with each tactic.
    tried: BTreeMap<(Tactic, String), u32>,
}

impl Explorer {
    /// Starts without knowledge. Parts of a search strike at different events.
    pub fn new(space: Space, shard: Option<Shard>) -> Self {
        Explorer::with(space, shard, Registry::BUILT_IN)
    }

    pub(crate) fn with(space: Space, shard: Option<Shard>, registry: Registry) -> Self {
        Explorer { space, registry, events: KnownEvents::new(shard), tried: BTreeMap::new() }
    }

    /// The run with this seed.
    pub fn propose(&mut self, seed: u64) -> Proposal {
        let rng = &mut Rng::fork(seed, "explorer");
        let mut proposal = Proposal {
            seed,
            tactic: self.tactic(seed),
            drawn_ms: DRAWN_MS,
            options: BTreeMap::new(),
            promise: BTreeMap::new(),
            registry: self.registry,
            kinds: Vec::new(),
            background: None,
            strikes: Vec::new(),
            is_fixed: self.space.is_fixed,
            has_primary: self.space.has_primary,
            failover_ms: self.space.failover_ms,
            settings: Vec::new(),
        };
        // Not every system allows every tactic.
        for tactic in [proposal.tactic, Tactic::Storm, Tactic::Random] {
            proposal.tactic = tactic;
            if self.choose_faults(&mut proposal, rng) {
                break;
            }
        }
        let Proposal { tactic, ref mut settings, .. } = proposal;
        proposal.options = self.vary(&self.space.options, tactic, settings, rng);
        proposal.promise = self.vary(&self.space.load, tactic, settings, rng);
        proposal.promise.insert(Plan::EXTRA_MS.to_owned(), EXTRA_MS.to_string());
        let is_healthy = matches!(tactic, Tactic::Calm | Tactic::Absence);
        if !self.space.is_fixed && !is_healthy && rng.chance(BACKGROUND) {
            let is_free = |kind: &&FaultKind| proposal.kinds.iter().all(|other| !other.clashes_with(kind));
            let kinds = self.space.kinds.iter().filter(|kind| kind.can_be_background()).filter(is_free);
            proposal.background = draw(&kinds.collect::<Vec<_>>(), 1, rng, |_| 0).pop();
        }
        self.count(&proposal.clone().lesson(BTreeSet::new()));
        proposal
    }

    fn tactic(&self, seed: u64) -> Tactic {
        let mut deck: Vec<Tactic> =
            TACTICS.into_iter().flat_map(|(tactic, runs)| vec![tactic; runs]).collect();
        if !self.space.kinds.iter().all(FaultKind::can_repeat) {
            deck.extend([Tactic::Change; CHANGES]);
        }
        let cards = deck.len() as u64;
        Rng::fork(seed / cards, "tactics").shuffle(&mut deck);
        match deck[(seed % cards) as usize] {
            _ if self.space.is_fixed => Tactic::Random,
            // The high rate is all that a single node can have of it.
            Tactic::Absence if self.space.nodes == 1 => Tactic::Calm,
            tactic => tactic,
        }
    }

    /// How many runs have had this with this tactic. Independent runs must not depend on it.
    fn tries(&self, tactic: Tactic, what: &str) -> u32 {
        let tries = self.tried.get(&(tactic, what.to_owned())).filter(|_| tactic != Tactic::Random);
        tries.copied().unwrap_or(0)
    }

    /// Draws values for these settings, mostly those that were tried least, and adds them to `drawn`. Returns those that
    /// are not defaults.
    fn vary(
        &self,
        choices: &Choices,
        tactic: Tactic,
        drawn: &mut Vec<String>,
        rng: &mut Rng,
    ) -> BTreeMap<String, String> {
        let varied = choices.iter().filter_map(|(name, values)| {
            let values: Vec<Option<&String>> = values.iter().map(Some).chain([None]).collect();
            let tries = |value: &Option<&String>| self.tries(tactic, &choice(name, *value));
            let least = values.iter().map(tries).min()?;
            let value = *pick(&values, rng, |value| 1.0 / f64::from(1 + tries(value) - least).powi(2))?;
            drawn.push(choice(name, value));
            Some((name.clone(), value?.clone()))
        });
        varied.collect()
    }

    /// Sets the kinds of fault for the proposal's tactic; `false` if the system has none that fit.
    fn choose_faults(&self, proposal: &mut Proposal, rng: &mut Rng) -> bool {
        let all = &self.space.kinds;
        let tactic = proposal.tactic;
        let tries = |kind: &FaultKind| self.tries(tactic, &kind.name);
        let such =
            |is_such: fn(&FaultKind) -> bool| all.iter().filter(|kind| is_such(kind)).collect::<Vec<_>>();
        let mut kinds = match tactic {
            Tactic::Calm => return true,
            Tactic::Random => {
                proposal.drawn_ms = Variation::new(proposal.seed).drawn_ms();
                if self.space.is_fixed {
                    all.clone()
                } else {
                    draw(&such(|_| true), *rng.pick(&variation::KINDS), rng, |_| 0)
                }
            }
            Tactic::Storm => draw(&such(FaultKind::can_repeat), rng.between(1, 2) as usize, rng, tries),
            Tactic::SameNode => draw(&such(FaultKind::can_repeat), rng.between(2, 3) as usize, rng, tries),
            Tactic::Absence => draw_evenly(&such(FaultKind::takes_a_node_away), rng, tries),
            Tactic::Rejoin if self.space.nodes > 1 => {
                let mut kinds = draw_evenly(&such(FaultKind::takes_a_node_away), rng, tries);
                kinds.extend(draw(&such(FaultKind::halts_a_node), 1, rng, |_| 0));
                kinds
            }
            Tactic::Rejoin => Vec::new(),
            Tactic::Change => {
                let changes = least_tried(&such(|kind| !kind.can_repeat()), tries);
                [changes, such(FaultKind::can_repeat)]
                    .iter()
                    .flat_map(|kinds| draw(kinds, 1, rng, tries))
                    .collect()
            }
            Tactic::Strike => {
                let (cause, strikes) = self.events.choose(all, rng);
                let mut kinds: Vec<FaultKind> = cause.into_iter().collect();
                let strikers = all.iter().filter(|kind| strikes.iter().any(|cell| cell.fault == kind.name));
                kinds.extend(strikers.filter(|kind| !kinds.contains(kind)).cloned().collect::<Vec<_>>());
                proposal.strikes = strikes;
                kinds
            }
        };
        if !self.space.is_fixed {
            make_consistent(&mut kinds, all);
        }
        proposal.kinds = kinds;
        !proposal.kinds.is_empty()
    }

    fn count(&mut self, Lesson { tactic, kinds, settings, strikes, .. }: &Lesson) {
        for what in BTreeSet::from_iter(kinds.iter().chain(settings)) {
            *self.tried.entry((*tactic, what.clone())).or_default() += 1;
        }
        self.events.count(strikes);
    }

    /// Learns from a run that it has proposed.
    pub fn observe(&mut self, lesson: &Lesson) {
        self.events.observe(&lesson.events, &lesson.strikes);
    }

    /// Learns from a run of an earlier explorer.
    pub fn recall(&mut self, lesson: &Lesson) {
        self.count(lesson);
        self.observe(lesson);
    }

    /// The number of events that runs have shown, and of those at which a fault was aimed.
    pub fn events(&self) -> (usize, usize) {
        self.events.known_and_struck()
    }
}

/// A node can only leave after it has joined. And a node that is replaced while another one has damaged files makes
/// two that lack data.
fn make_consistent(kinds: &mut Vec<FaultKind>, all: &[FaultKind]) {
    let any = |kinds: &[FaultKind], effect| kinds.iter().any(|kind| kind.has(effect));
    if any(kinds, Effect::DataDamaged) {
        kinds.retain(|kind| !kind.has(Effect::Leaves));
    }
    if any(kinds, Effect::Leaves) && !any(kinds, Effect::Joins) {
        kinds.extend(all.iter().filter(|kind| kind.has(Effect::Joins)).cloned());
    }
}

/// The name under which a value of a setting is counted; `None` is the default.
fn choice(name: &str, value: Option<&String>) -> String {
    format!("{name}={}", value.map_or("", String::as_str))
}
