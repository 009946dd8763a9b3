//! Chooses the runs of a search, and learns from what they show. It knows no system and no bug.
//!
//! Each run has a tactic, a few kinds of fault (Groce et al., Swarm Testing, ISSTA 2012), and its own settings. Runs
//! with the tactic [`Tactic::Random`] depend only on their seed, so they are independent. All others prefer what has
//! not been tried.

mod events;
mod kinds;
mod tactics;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{Effect, Plan, Rng};
use serde::{Deserialize, Serialize};

pub use self::events::{Cause, Event, Sighting, log_template};
use self::events::{Cell, KnownEvents};
pub use self::kinds::FaultKind;
use self::kinds::{draw, pick};
use crate::{Shard, Variation, variation};

/// The tactics of twelve consecutive seeds, in some order.
const TACTICS: [Tactic; 12] = {
    use Tactic::*;
    [Random, Random, Random, Strike, Strike, Strike, Storm, Storm, Storm, SameNode, Absence, Calm]
};
/// The probability that a fault lasts throughout a run, beneath the others.
const BACKGROUND: f64 = 0.35;
/// The probability that a free setting differs from its default.
const VARIED: f64 = 0.5;
/// The duration for which faults are drawn, unless the tactic is [`Tactic::Random`].
const DRAWN_MS: u64 = 25_000;
/// By how much waiting for the system may prolong a run.
const EXTRA_MS: u64 = 75_000;

/// How a run arranges its faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Tactic {
    /// At random, in quick succession.
    Random,
    /// At random, with crashes and pauses at events that earlier runs have shown.
    Strike,
    /// One or two kinds, briefly and again and again.
    Storm,
    /// Pairs of faults on one node.
    SameNode,
    /// One node is away for very many writes.
    Absence,
    /// No faults, and the highest rate.
    Calm,
}

/// The values that settings may take, by name.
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
    /// Options of the target.
    pub options: Choices,
    /// Settings of the load.
    pub load: Choices,
}

/// The next run. Its caller plans it as usual with these kinds and settings, and passes the plan to [`Proposal::apply`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Proposal {
    /// Its seed.
    pub seed: u64,
    /// Its tactic.
    pub tactic: Tactic,
    /// The duration for which to draw its faults.
    pub drawn_ms: u64,
    /// Options of the target.
    pub options: BTreeMap<String, String>,
    /// Settings of the load.
    pub promise: BTreeMap<String, String>,
    kinds: Vec<FaultKind>,
    background: Option<FaultKind>,
    strikes: Vec<Cell>,
}

/// What an explorer learns from a run. A new explorer that observes the same lessons continues the search.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Lesson {
    tactic: Tactic,
    kinds: Vec<String>,
    strikes: Vec<Cell>,
    events: BTreeSet<Sighting>,
}

impl Proposal {
    /// The names of its kinds of fault.
    pub fn kinds(&self) -> Vec<String> {
        self.kinds.iter().chain(&self.background).map(|kind| kind.name.clone()).collect()
    }

    /// Arranges the faults and the load of a plan.
    #[must_use]
    pub fn apply(&self, plan: Plan) -> Plan {
        tactics::apply(self, plan)
    }

    /// The lesson of its run, which showed these events.
    pub fn lesson(self, events: BTreeSet<Sighting>) -> Lesson {
        Lesson { tactic: self.tactic, kinds: self.kinds(), strikes: self.strikes, events }
    }
}

/// Chooses the runs of one search, or of one part of it.
#[derive(Debug)]
pub struct Explorer {
    space: Space,
    events: KnownEvents,
    /// How many runs have had each kind with each tactic.
    tried: BTreeMap<(Tactic, String), u32>,
    /// The runs that were proposed, by tactic and kinds, and have taught no lesson yet.
    open: Vec<(Tactic, Vec<String>)>,
}

impl Explorer {
    /// Starts without knowledge. Parts of a search strike at different events.
    pub fn new(space: Space, shard: Option<Shard>) -> Self {
        Explorer { space, events: KnownEvents::new(shard), tried: BTreeMap::new(), open: Vec::new() }
    }

    /// The run with this seed.
    pub fn propose(&mut self, seed: u64) -> Proposal {
        let (rng, deck) = (&mut Rng::fork(seed, "explorer"), TACTICS.len() as u64);
        let mut tactics = TACTICS;
        Rng::fork(seed / deck, "tactics").shuffle(&mut tactics);
        let mut proposal = Proposal {
            seed,
            tactic: if self.space.is_fixed { Tactic::Random } else { tactics[(seed % deck) as usize] },
            drawn_ms: DRAWN_MS,
            options: vary(&self.space.options, rng),
            promise: vary(&self.space.load, rng),
            kinds: Vec::new(),
            background: None,
            strikes: Vec::new(),
        };
        proposal.promise.insert(Plan::EXTRA_MS.to_owned(), EXTRA_MS.to_string());
        // Not every system allows every tactic.
        for tactic in [proposal.tactic, Tactic::Storm, Tactic::Random] {
            proposal.tactic = tactic;
            if self.choose_faults(&mut proposal, rng) {
                break;
            }
        }
        if !self.space.is_fixed && proposal.tactic != Tactic::Calm && rng.chance(BACKGROUND) {
            let is_free = |kind: &&FaultKind| proposal.kinds.iter().all(|other| !other.clashes_with(kind));
            let kinds = self.space.kinds.iter().filter(|kind| kind.can_be_background()).filter(is_free);
            proposal.background = draw(&kinds.collect::<Vec<_>>(), 1, rng, |_| 0).pop();
        }
        self.count(proposal.tactic, &proposal.kinds(), &proposal.strikes);
        self.open.push((proposal.tactic, proposal.kinds()));
        proposal
    }

    /// Sets the kinds of fault for the proposal's tactic; `false` if the system has none that fit.
    fn choose_faults(&self, proposal: &mut Proposal, rng: &mut Rng) -> bool {
        let (all, tactic) = (&self.space.kinds, proposal.tactic);
        let tries = |kind: &FaultKind| self.tried.get(&(tactic, kind.name.clone())).copied().unwrap_or(0);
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
            Tactic::Absence if self.space.nodes > 1 => {
                draw(&such(FaultKind::takes_a_node_away), 1, rng, tries)
            }
            Tactic::Absence => Vec::new(),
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

    fn count(&mut self, tactic: Tactic, kinds: &[String], strikes: &[Cell]) {
        kinds.iter().for_each(|kind| *self.tried.entry((tactic, kind.clone())).or_default() += 1);
        self.events.count(strikes);
    }

    /// Learns from a run, which may be one of an earlier explorer.
    pub fn observe(&mut self, lesson: &Lesson) {
        let Lesson { tactic, kinds, strikes, events } = lesson;
        match self.open.iter().position(|open| (&open.0, &open.1) == (tactic, kinds)) {
            Some(place) => _ = self.open.swap_remove(place),
            None => self.count(*tactic, kinds, strikes),
        }
        self.events.observe(events, strikes);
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

/// Draws values for some of these settings.
fn vary(choices: &Choices, rng: &mut Rng) -> BTreeMap<String, String> {
    let mut value = |values: &[String]| pick(values, rng, |_| 1.0).filter(|_| rng.chance(VARIED)).cloned();
    choices.iter().filter_map(|(name, values)| Some((name.clone(), value(values)?))).collect()
}
