//! Chooses the runs of a search, and learns from what they show. It knows no system and no bug.
//!
//! Most of the time goes to the sweep, which strikes every class of file calls in each rare phase, and to walks. Runs with the tactic
//! [`Tactic::Random`] are independent of what others have found. Walks prefer what has not been tried, and avoid what has
//! led to failures.
//!
//! After the opening, each run gets the tactic that is furthest behind its share of the time (`explore/shares.rs`), then
//! its faults, and then its settings (`explore/settings.rs`). The trials of the sweep are chosen in
//! `explore/sweep/next_trial.rs`.

mod arrange;
mod events;
pub(crate) mod experience;
pub(crate) mod feedback;
mod kinds;
mod layout;
mod proposal;
mod settings;
mod shares;
pub(crate) mod sweep;
pub(crate) mod system;
mod tactic;
#[cfg(test)]
mod tests;
pub(crate) mod walk;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ordeal_core::{Effect, Rng};
use ordeal_nemesis::{Feature, Registry};

pub use self::events::{Cause, Event, Sighting, log_template};
use self::experience::Experience;
use self::feedback::RunFeedback;
pub use self::feedback::RunSummary;
pub use self::kinds::FaultKind;
use self::kinds::{draw, make_consistent};
use self::layout::Pace;
pub use self::proposal::Proposal;
use self::shares::{TimeShare, TimeShares};
use self::sweep::{Batch, Sweep, SweepProgress};
pub use self::system::{Choices, Space};
pub use self::tactic::Tactic;
use super::variation;
use crate::Variation;
use ordeal_campaign::Shard;

/// The tactics besides the sweep and the walk, in the order of their first runs, and how often each is drawn later.
const OTHER_TACTICS: [(Tactic, usize); 4] =
    [(Tactic::Calm, 1), (Tactic::Random, 5), (Tactic::Absence, 1), (Tactic::Change, 3)];
/// The probability that a fault lasts throughout a random run or a change, beneath the others.
const BACKGROUND_PROBABILITY: f64 = 0.25;
/// The duration for which faults are drawn, unless the tactic is [`Tactic::Random`].
const DRAWN_MS: u64 = 40_000;
/// The time of a load after which no scenario begins.
const LATEST_MS: u64 = 90_000;
/// How long the last scenario is expected to take.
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
    shares: TimeShares,
    experience: Experience,
    /// The events in summaries, besides those that the sweep has recorded.
    events: BTreeSet<Event>,
}

impl Explorer {
    /// Starts without knowledge. Parts of a search inject faults in different phases.
    pub fn new(space: Space, shard: Option<Shard>) -> Self {
        Explorer::with(space, shard, Registry::BUILT_IN)
    }

    pub(crate) fn with(space: Space, shard: Option<Shard>, registry: Registry) -> Self {
        Explorer {
            sweep: Sweep::new(&space, shard),
            space: Arc::new(space),
            registry,
            shares: TimeShares::default(),
            experience: Experience::default(),
            events: BTreeSet::new(),
        }
    }

    /// The run with this seed, whose load should end within this time.
    pub fn propose_within(&mut self, seed: u64, room_ms: u64) -> Proposal {
        // However little room there is, scenarios may begin in its first half.
        let half_ms = room_ms.min(LATEST_MS) / 2;
        let latest_ms = room_ms.saturating_sub(SCENARIO_MS).clamp(half_ms, LATEST_MS);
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
            pace: Pace { reaction_timeout_ms: self.space.reaction_timeout_ms(), latest_ms },
            dropped: self.dropped(),
            is_strict: false,
            settings: Vec::new(),
        };
        let kinds = self.possible_kinds(seed, &proposal.dropped);
        // Not every system allows every tactic.
        for tactic in self.tactics(seed, room_ms) {
            proposal.tactic = tactic;
            self.choose_faults(&mut proposal, &kinds);
            if !proposal.kinds.is_empty() || tactic == Tactic::Calm {
                break;
            }
        }
        let rng = &mut Rng::fork(seed, "explorer");
        proposal.background = self.draw_background(&proposal, &kinds, rng);
        if proposal.tactic != Tactic::Opening {
            settings::choose(&mut proposal, &self.experience, rng);
        }
        if proposal.tactic == Tactic::Random {
            proposal.drawn_ms = Variation::new(seed).drawn_ms();
        }
        self.begin_run(&proposal.summary_of(&RunFeedback::default()));
        proposal
    }

    /// The proposal for another run of a plan that it has proposed. That counts as a walk.
    pub fn repeat(&mut self, proposal: &Proposal) -> Proposal {
        let repetition = Proposal { tactic: Tactic::Walk, batch: Batch::default(), ..proposal.clone() };
        self.begin_run(&repetition.summary_of(&RunFeedback::default()));
        repetition
    }

    /// The kinds that a run may have. Only one of them damages files: a second may remove the damage before it is noticed,
    /// and leaves the cause of a violation open.
    fn possible_kinds(&self, seed: u64, dropped: &BTreeSet<String>) -> Vec<&FaultKind> {
        let mut kinds: Vec<&FaultKind> =
            self.space.kinds.iter().filter(|kind| !dropped.contains(kind.label())).collect();
        let damaging: Vec<&FaultKind> =
            kinds.iter().copied().filter(|kind| kind.has(Effect::DataDamaged)).collect();
        if !damaging.is_empty() {
            let chosen = *Rng::fork(seed, "damage").pick(&damaging);
            kinds.retain(|kind| *kind == chosen || !kind.has(Effect::DataDamaged));
        }
        kinds
    }

    /// The tactics for a run, beginning with the one that is furthest behind its share of the time.
    fn tactics(&self, seed: u64, room_ms: u64) -> Vec<Tactic> {
        if self.space.has_long_faults && !self.experience.has_used(Tactic::Opening) {
            return vec![Tactic::Opening, Tactic::Random];
        }
        if self.space.is_fixed {
            return vec![Tactic::Random];
        }
        let has_room = room_ms >= ROOM_MS_MIN || self.space.kinds.is_empty();
        let mut tactics = Vec::new();
        for share in self.shares.by_need() {
            match share {
                TimeShare::Sweep => tactics.push(Tactic::Sweep),
                TimeShare::Walk => tactics.push(Tactic::Walk),
                TimeShare::Others if has_room => tactics.extend([self.other_tactic(seed), Tactic::Random]),
                TimeShare::Others => {}
            }
        }
        tactics.push(Tactic::Random);
        tactics
    }

    /// One of [`OTHER_TACTICS`]. A short search has few of these runs, so one that was never used comes first.
    fn other_tactic(&self, seed: u64) -> Tactic {
        let mut weighted = Vec::new();
        for (tactic, weight) in OTHER_TACTICS {
            if self.allows(tactic) {
                weighted.extend(std::iter::repeat_n(tactic, weight));
            }
        }
        let unused = weighted.iter().copied().find(|tactic| !self.experience.has_used(*tactic));
        unused.unwrap_or_else(|| *Rng::fork(seed, "tactics").pick(&weighted))
    }

    fn allows(&self, tactic: Tactic) -> bool {
        let kinds = &self.space.kinds;
        match tactic {
            Tactic::Absence => {
                self.space.failover_ms.is_some() && kinds.iter().any(FaultKind::forces_a_failover)
            }
            Tactic::Change => kinds.iter().any(|kind| !kind.can_repeat()),
            _ => true,
        }
    }

    /// Sets the kinds of fault for the proposal's tactic. They stay empty if the system has none that fit.
    fn choose_faults(&self, proposal: &mut Proposal, possible: &[&FaultKind]) {
        if self.space.is_fixed {
            proposal.kinds.clone_from(&self.space.kinds);
            return;
        }
        let tactic = proposal.tactic;
        let rng = &mut Rng::fork(proposal.seed, "kinds");
        let draw_where = |condition: fn(&FaultKind) -> bool, count: usize, rng: &mut Rng| {
            let candidates = possible.iter().copied().filter(|kind| condition(kind));
            draw(candidates, possible, count, rng, |kind| {
                self.experience.steering_to_untried(tactic, kind.label())
            })
        };
        proposal.kinds = match tactic {
            Tactic::Random => draw_where(|_| true, *rng.pick(&variation::KINDS), rng),
            Tactic::Opening => {
                possible.iter().copied().filter(|kind| kind.is(Feature::FailsOver)).cloned().collect()
            }
            Tactic::Absence => draw_where(FaultKind::forces_a_failover, 1, rng),
            Tactic::Change => {
                let lasting = draw_where(|kind| !kind.can_repeat(), 1, rng);
                let repeatable = draw_where(FaultKind::can_repeat, 1, rng);
                [lasting, repeatable].concat()
            }
            Tactic::Walk => {
                let untried_max = match proposal.pace.latest_ms {
                    LATEST_MS => walk::UNTRIED_MAX,
                    left_ms => walk::untried_at_end(&self.space.kinds, &self.experience, left_ms),
                };
                walk::kinds(possible, untried_max, &self.experience, rng)
            }
            Tactic::Sweep => {
                let effective = self.experience.effective_kinds();
                let Some(batch) = sweep::next_batch(&self.sweep, &self.space, effective, &proposal.dropped)
                else {
                    return;
                };
                proposal.batch = batch;
                proposal.batch.kinds(&self.space)
            }
            Tactic::Calm => Vec::new(),
        };
        make_consistent(&mut proposal.kinds, &self.space.kinds);
        let labels = proposal.kinds.iter().map(FaultKind::label);
        proposal.untried =
            labels.filter(|label| !self.experience.has_taken_effect(label)).map(str::to_owned).collect();
    }

    /// Now and then, draws a fault that lasts throughout the run.
    fn draw_background(
        &self,
        proposal: &Proposal,
        possible: &[&FaultKind],
        rng: &mut Rng,
    ) -> Option<FaultKind> {
        let allows_background =
            matches!(proposal.tactic, Tactic::Random | Tactic::Change) && !self.space.is_fixed;
        if !allows_background || !rng.chance(BACKGROUND_PROBABILITY) {
            return None;
        }
        let clashes = |kind: &FaultKind| proposal.kinds.iter().any(|other| other.clashes_with(kind));
        let candidates: Vec<&FaultKind> =
            possible.iter().copied().filter(|kind| kind.can_be_background() && !clashes(kind)).collect();
        draw(candidates.iter().copied(), &candidates, 1, rng, |_| 1.0).pop()
    }

    /// Notes that a run will be made, so that the runs beside it are given other work.
    fn begin_run(&mut self, summary: &RunSummary) {
        self.experience.begin_run(summary);
        self.shares.begin_run(summary.tactic);
        self.sweep.begin_run(&summary.trials);
    }

    /// Learns from a run that it has proposed.
    pub fn observe(&mut self, summary: &RunSummary) {
        self.events.extend(summary.events.iter().map(|(event, _)| event.clone()));
        self.experience.end_run(summary);
        self.shares.end_run(summary.tactic, summary.work);
        self.sweep.end_run(summary);
    }

    /// Learns from all that the driver reports about such a run. Returns the summary.
    pub fn learn(&mut self, proposal: &Proposal, feedback: &RunFeedback) -> RunSummary {
        let summary = proposal.summary_of(feedback);
        self.observe(&summary);
        summary
    }

    /// Learns from a run of an earlier explorer.
    pub fn recall(&mut self, summary: &RunSummary) {
        self.begin_run(summary);
        self.observe(summary);
    }

    /// The number of events that runs have shown, and of those at which a fault was aimed.
    pub fn events(&self) -> (usize, usize) {
        (self.events.union(&self.sweep.events()).count(), self.sweep.events_aimed_at())
    }

    /// How far its sweep has got.
    pub fn sweep_progress(&self) -> SweepProgress {
        SweepProgress::of(&self.sweep, &self.space)
    }

    /// The kinds and actions that it no longer draws, because they have no effect on the system.
    pub fn dropped(&self) -> BTreeSet<String> {
        let labels = self.space.kinds.iter().map(FaultKind::label);
        labels.filter(|label| self.experience.is_dropped(label)).map(str::to_owned).collect()
    }

    /// The time that a run takes besides its load.
    pub fn overhead_ms(&self) -> u64 {
        self.experience.overhead_ms().unwrap_or(self.space.settle_ms + OVERHEAD_MS)
    }
}
