//! Chooses the runs of a search, and learns from what they show. It knows no system and no bug.
//!
//! Most of the time goes to the sweep, which tries every point of each rare phase, and to walks. Runs with the tactic
//! [`Tactic::Random`] are independent of what others have found. Walks prefer what has not been tried, and avoid what has
//! led to failures.

mod arrange;
mod events;
pub(crate) mod experience;
mod kinds;
mod layout;
pub(crate) mod proposal;
mod settings;
mod shares;
pub(crate) mod sweep;
pub(crate) mod system;
#[cfg(test)]
mod tests;
mod walk;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ordeal_core::{Effect, Rng};
use ordeal_nemesis::internal::{Feature, Registry};

pub use self::events::{Cause, Event, Sighting, log_template};
use self::experience::Experience;
pub use self::kinds::FaultKind;
use self::kinds::{draw, make_consistent};
use self::layout::Pace;
use self::proposal::Shown;
pub use self::proposal::{Lesson, Proposal, Tactic};
use self::shares::{Share, Shares};
use self::sweep::{Batch, Sweep, Swept};
pub use self::system::{Choices, Space};
use super::variation;
use crate::{Shard, Variation};

/// The tactics besides the sweep and the walk, in the order of their first runs, and how often each is drawn later.
const OTHERS: [(Tactic, usize); 4] =
    [(Tactic::Calm, 1), (Tactic::Random, 5), (Tactic::Absence, 1), (Tactic::Change, 3)];
/// The probability that a fault lasts throughout a random run or a change, beneath the others.
const BACKGROUND: f64 = 0.25;
/// The duration for which faults are drawn, unless the tactic is [`Tactic::Random`].
const DRAWN_MS: u64 = 40_000;
/// The time of a load after which no scenario begins, and how long the last one is expected to take.
const LATEST_MS: u64 = 90_000;
const SCENARIO_MS: u64 = 8_000;
/// What is assumed of the start and the end of a run until one was observed, besides its settling.
const OVERHEAD_MS: u64 = 3_000;
/// Only scenarios can be fitted into less time than this.
const ROOM_MS_MIN: u64 = 45_000;

/// Chooses the runs of one search, or of one part of it.
#[derive(Debug)]
pub struct Explorer {
    space: Arc<Space>,
    registry: Registry,
    sweep: Sweep,
    shares: Shares,
    experience: Experience,
    /// The events in lessons, besides those that the sweep has recorded.
    events: BTreeSet<Event>,
}

impl Explorer {
    /// Starts without knowledge. Parts of a search strike at different events.
    pub fn new(space: Space, shard: Option<Shard>) -> Self {
        Explorer::with(space, shard, Registry::BUILT_IN)
    }

    pub(crate) fn with(space: Space, shard: Option<Shard>, registry: Registry) -> Self {
        Explorer {
            sweep: Sweep::new(&space, shard),
            space: Arc::new(space),
            registry,
            shares: Shares::default(),
            experience: Experience::default(),
            events: BTreeSet::new(),
        }
    }

    /// The run with this seed.
    pub fn propose(&mut self, seed: u64) -> Proposal {
        self.propose_within(seed, u64::MAX)
    }

    /// The same, if its load should end within this time.
    #[doc(hidden)]
    pub fn propose_within(&mut self, seed: u64, room_ms: u64) -> Proposal {
        let latest_ms = room_ms.saturating_sub(SCENARIO_MS).clamp(room_ms.min(LATEST_MS) / 2, LATEST_MS);
        let mut proposal = Proposal {
            seed,
            tactic: Tactic::Random,
            drawn_ms: DRAWN_MS,
            options: BTreeMap::new(),
            promise: BTreeMap::new(),
            registry: self.registry,
            space: Arc::clone(&self.space),
            kinds: Vec::new(),
            untried: Vec::new(),
            background: None,
            batch: Batch::default(),
            pace: Pace { patience_ms: self.space.patience_ms(), latest_ms },
            dropped: self.dropped(),
            is_strict: false,
            settings: Vec::new(),
        };
        let kinds = self.possible_kinds(seed, &proposal.dropped);
        let kinds = Vec::from_iter(&kinds);
        // Not every system allows every tactic.
        for tactic in self.tactics(seed, room_ms) {
            proposal.tactic = tactic;
            self.choose_faults(&mut proposal, &kinds);
            if !proposal.kinds.is_empty() || tactic == Tactic::Calm {
                break;
            }
        }
        let rng = &mut Rng::fork(seed, "explorer");
        if matches!(proposal.tactic, Tactic::Random | Tactic::Change)
            && !self.space.is_fixed
            && rng.chance(BACKGROUND)
        {
            let is_free = |kind: &&FaultKind| proposal.kinds.iter().all(|other| !other.clashes_with(kind));
            let possible = kinds.iter().copied().filter(|kind| kind.can_be_background()).filter(is_free);
            let possible = Vec::from_iter(possible);
            proposal.background = draw(&possible, &possible, 1, rng, |_| 1.0).pop();
        }
        settings::choose(&mut proposal, &self.experience, rng);
        if proposal.tactic == Tactic::Random {
            proposal.drawn_ms = Variation::new(seed).drawn_ms();
        }
        self.plan(&proposal.lesson_of(&Shown::default()));
        proposal
    }

    /// The proposal for another run of a plan that it has proposed. That counts as a walk.
    #[doc(hidden)]
    pub fn repeat(&mut self, proposal: &Proposal) -> Proposal {
        let repetition = Proposal { tactic: Tactic::Walk, batch: Batch::default(), ..proposal.clone() };
        self.plan(&repetition.lesson_of(&Shown::default()));
        repetition
    }

    /// The kinds that a run may have. Only one of them damages files: a second may remove the damage before it is noticed,
    /// and leaves the cause of a violation open.
    fn possible_kinds(&self, seed: u64, dropped: &BTreeSet<String>) -> Vec<FaultKind> {
        let kinds = self.space.kinds.iter().filter(|it| !dropped.contains(it.label()));
        let damaging = Vec::from_iter(kinds.clone().filter(|it| it.has(Effect::DataDamaged)));
        let chosen = (!damaging.is_empty()).then(|| *Rng::fork(seed, "damage").pick(&damaging));
        kinds.filter(|it| !it.has(Effect::DataDamaged) || Some(*it) == chosen).cloned().collect()
    }

    /// The tactics for a run, the best first.
    fn tactics(&self, seed: u64, room_ms: u64) -> Vec<Tactic> {
        if self.space.is_fixed {
            return vec![Tactic::Random];
        }
        let has_room = room_ms >= ROOM_MS_MIN || self.space.kinds.is_empty();
        let of_share = |share| match share {
            Share::Sweep => vec![Tactic::Sweep],
            Share::Walk => vec![Tactic::Walk],
            Share::Others if has_room => vec![self.other_tactic(seed), Tactic::Random],
            Share::Others => Vec::new(),
        };
        self.shares.by_need().into_iter().flat_map(of_share).chain([Tactic::Random]).collect()
    }

    /// One that no run has had, since a short search has few of these runs, or else any.
    fn other_tactic(&self, seed: u64) -> Tactic {
        let is_possible = |tactic| match tactic {
            Tactic::Absence => self.space.failover_ms.is_some() && self.space.kind(can_be_long).is_some(),
            Tactic::Change => self.space.kind(|kind| !kind.can_repeat()).is_some(),
            _ => true,
        };
        let possible = OTHERS.into_iter().filter(|(tactic, _)| is_possible(*tactic));
        let deck = Vec::from_iter(possible.flat_map(|(tactic, runs)| vec![tactic; runs]));
        let owed = deck.iter().find(|tactic| !self.experience.tactics.contains(tactic));
        *owed.unwrap_or_else(|| Rng::fork(seed, "tactics").pick(&deck))
    }

    /// Sets the kinds of fault for the proposal's tactic; none if the system has none that fit.
    fn choose_faults(&self, proposal: &mut Proposal, all: &[&FaultKind]) {
        let tactic = proposal.tactic;
        let rng = &mut Rng::fork(proposal.seed, "kinds");
        let some = |is_such: &dyn Fn(&FaultKind) -> bool, count, rng: &mut Rng| {
            let such: Vec<&FaultKind> = all.iter().copied().filter(|kind| is_such(kind)).collect();
            draw(&such, all, count, rng, |kind| self.experience.factor(tactic, kind.label()))
        };
        proposal.kinds = match tactic {
            Tactic::Random if self.space.is_fixed => return proposal.kinds.clone_from(&self.space.kinds),
            Tactic::Random => some(&|_| true, *rng.pick(&variation::KINDS), rng),
            Tactic::Absence => some(&can_be_long, 1, rng),
            Tactic::Change => {
                [some(&|kind| !kind.can_repeat(), 1, rng), some(&FaultKind::can_repeat, 1, rng)].concat()
            }
            Tactic::Walk => walk::kinds(all, &self.experience, rng),
            Tactic::Sweep => {
                let Some(batch) = self.sweep.next(&self.space, &self.experience) else { return };
                proposal.batch = batch;
                proposal.batch.kinds(&self.space)
            }
            _ => Vec::new(),
        };
        make_consistent(&mut proposal.kinds, &self.space.kinds);
        let labels = proposal.kinds.iter().map(FaultKind::label);
        proposal.untried =
            labels.filter(|it| !self.experience.has_taken_effect(it)).map(str::to_owned).collect();
    }

    /// Takes a run that will be made.
    fn plan(&mut self, lesson: &Lesson) {
        self.experience.plan(lesson);
        self.shares.begin(lesson.tactic);
        self.sweep.plan(&lesson.trials);
    }

    /// Learns from a run that it has proposed.
    pub fn observe(&mut self, lesson: &Lesson) {
        self.events.extend(lesson.events.iter().map(|(event, _)| event.clone()));
        self.experience.observe(lesson);
        self.shares.end(lesson.tactic, lesson.work);
        self.sweep.observe(&lesson.trials, lesson.suspected_trial.as_ref());
    }

    /// The same from all that the run has shown. Returns the lesson.
    #[doc(hidden)]
    pub fn learn(&mut self, proposal: &Proposal, shown: &Shown) -> Lesson {
        let lesson = proposal.lesson_of(shown);
        self.observe(&lesson);
        lesson
    }

    /// Learns from a run of an earlier explorer.
    pub fn recall(&mut self, lesson: &Lesson) {
        self.plan(lesson);
        self.observe(lesson);
    }

    /// The number of events that runs have shown, and of those at which a fault was aimed.
    pub fn events(&self) -> (usize, usize) {
        (BTreeSet::from_iter(self.events.iter().chain(self.sweep.events())).len(), self.sweep.aimed_at())
    }

    /// How far its sweep has got.
    #[doc(hidden)]
    pub fn swept(&self) -> Swept {
        self.sweep.swept(&self.space)
    }

    /// The kinds and actions that it no longer draws, because they have no effect on the system.
    #[doc(hidden)]
    pub fn dropped(&self) -> BTreeSet<String> {
        let labels = self.space.kinds.iter().map(FaultKind::label);
        labels.filter(|label| self.experience.is_dropped(label)).map(str::to_owned).collect()
    }

    /// The time that a run takes besides its load.
    #[doc(hidden)]
    pub fn overhead_ms(&self) -> u64 {
        self.experience.overhead_ms().unwrap_or(self.space.settle_ms + OVERHEAD_MS)
    }
}

/// Whether the others must take over from a node with this fault. One with a stuck disk may still answer.
fn can_be_long(kind: &FaultKind) -> bool {
    kind.takes_a_node_away() && !kind.is(Feature::DelaysCalls)
}
