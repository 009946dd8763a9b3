//! Draws the faults without a fixed time.
//!
//! The load is a sequence of periods, each with a random subset of the kinds, followed by about a second without faults.
//! Most bugs show when a fault begins or ends, but some need it to outlast a timeout: so of three periods one is short,
//! one medium and one long. Every tenth period has no fault at all, so that the system gets time to recover fully.
//!
//! Invariants:
//! - Kinds are dealt from shuffled decks of cards, so that none is left out by chance: one deck per exclusion group,
//!   and one for all other kinds. Every card is dealt at least once, and at least twice in loads of half a minute or
//!   more. Each kind has one card; those that find most bugs have two in loads of ten seconds or more. If time is
//!   short, all periods are shortened in proportion, and each has a fault.
//! - Kinds that exclude one another never share a period; others can overlap, and mostly begin at different times.
//! - A fault that stops most nodes would hide the others of its period, so it is brief and begins during one of them.
//! - Any fault may take the primary away. So one that only disturbs the primary begins with its period, and in a paced
//!   schedule when writes succeed.
//! - No variant (such as the number of killed nodes, the shape of a partition, or the order of magnitude of a delay) is
//!   repeated while another one can be drawn.
//! - In a paced schedule, the first period and every eighth after it is a failover: see [`super::pacing`]. It is first
//!   because a system that still recovers from another fault may rightly refuse to fail over.
//! - If `kill` is drawn, a node of every role crashes.
//! - A fault begins within the first second; the last one ends before the load does.

use std::collections::BTreeSet;
use std::iter::repeat_n;

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Effect, FaultStep, Rng, Topology};

use super::pacing::{Failovers, Pace, wait_for_writes};
use super::spared::crash_every_role;
use super::{Asked, Clause, Setting};
use crate::fault::kinds::{Excludes, Feature};
use crate::fault::selection::Selection;
use crate::process::kill;
use crate::registry::Registry;
use crate::registry::kind::Kind;

/// From this duration of the load, the frequent kinds have two cards.
const LONG_MS: u64 = 10_000;
/// From this duration of the load, every card is dealt at least twice.
const VERY_LONG_MS: u64 = 30_000;
/// How often arguments are drawn again if their variant has already been used.
const REDRAWS: usize = 16;
/// How long faults last in short, medium and long periods.
const FAULT_MS: [(u64, u64); 3] = [(1_000, 1_500), (1_500, 3_000), (3_000, 5_000)];
/// For periods with only a crash, and for faults that would hide others.
const BRIEF_MS: (u64, u64) = (200, 1_000);
const QUIET_MS: (u64, u64) = (500, 1_300);
/// How long a period without faults lasts, before its quiet time.
const RECOVERY_MS: (u64, u64) = (2_000, 5_000);
/// The average length of a period, with its quiet time.
const PERIOD_MS: u64 = {
    let [short, medium, long] = FAULT_MS;
    (mean(short) + mean(medium) + mean(long)) / 3 + mean(QUIET_MS)
};
/// The last period in each group of this size has no fault.
const GROUP: usize = 10;
/// The first period in each group of this size is a failover, if the schedule is paced.
const FAILOVER_GROUP: usize = 8;
/// The usual duration of a load, and the longest that many kinds of fault make it.
const USUAL_MS: (u64, u64) = (20_000, 60_000);
/// The probability that a period gets a card of a deck even if that is not necessary.
const TAKES_PART: f64 = 0.6;
/// The probability that it gets one more kind without an exclusion group.
const ONE_MORE: f64 = 0.4;

const fn mean((least, most): (u64, u64)) -> u64 {
    (least + most) / 2
}

/// A period before it is scaled to the available time.
pub(super) struct Period {
    /// Indices of the faults.
    pub(super) faults: Vec<usize>,
    fault_ms: u64,
    quiet_ms: u64,
    is_failover: bool,
}

/// How long a load should last so that each of these faults gets a period.
pub fn usual_duration_ms(clauses: &[Clause]) -> u64 {
    let kinds: Vec<&Kind> = clauses.iter().map(|clause| clause.kind).collect();
    let cards = decks(&kinds, USUAL_MS.0).iter().map(|deck| deck.wanted as u64).max().unwrap_or(0);
    (cards * PERIOD_MS).next_multiple_of(10_000).clamp(USUAL_MS.0, USUAL_MS.1)
}

/// Draws the steps of faults without a fixed time.
pub(super) fn draw(
    asked: &[Asked<'_>],
    setting: Setting,
    topology: &Topology,
    pace: Pace,
) -> Result<Vec<FaultStep>, String> {
    if asked.is_empty() {
        return Ok(Vec::new());
    }
    let Setting { duration_ms, seed, .. } = setting;
    let rng = &mut Rng::fork(seed, "schedule");
    let lead_ms = rng.between(100, 900).min(duration_ms / 10);
    let room_ms = duration_ms - lead_ms;
    let kinds: Vec<&Kind> = asked.iter().map(|a| a.clause.kind).collect();
    let mut periods = deal(rng, &kinds, duration_ms, room_ms);
    let waits = &mut Rng::fork(seed, "pace");
    let failovers = Failovers::of(asked, setting, topology, pace);
    if let Some(failovers) = &failovers {
        periods = with_failovers(periods, failovers);
    }
    let total_ms: u64 = periods.iter().map(|p| p.fault_ms + p.quiet_ms).sum();
    let fit = |ms: u64| {
        if total_ms > room_ms { ms * room_ms / total_ms } else { ms }
    };

    // The nodes of a kind do not depend on which other kinds are requested.
    let mut whom: Vec<Rng> = asked.iter().map(|a| Rng::fork(seed, a.fault.name())).collect();
    let mut had: Vec<BTreeSet<String>> = vec![BTreeSet::new(); asked.len()];
    // The positions of the kills whose nodes were drawn.
    let (mut steps, mut kills) = (Vec::new(), Vec::new());
    let mut elapsed_ms = 0;
    for period in &periods {
        let begin_ms = lead_ms + fit(elapsed_ms);
        let length_ms = fit(period.fault_ms);
        let mut faults = Vec::new();
        for &index in &period.faults {
            let step = fresh(kinds[index], &mut had[index], || {
                asked[index].step(&mut whom[index], setting, topology)
            })?;
            faults.push((Turn::of(kinds[index], &step, setting.nodes), index, step));
        }
        sort_by_key(&mut faults, |(turn, ..)| *turn);
        for (position, (turn, index, step)) in faults.into_iter().enumerate() {
            let (delay_ms, for_ms) = place(rng, position, length_ms, turn);
            let mut step = FaultStep { at_ms: begin_ms + delay_ms, for_ms, ..step };
            if let Some(failovers) = failovers.as_ref().filter(|_| period.is_failover) {
                failovers.aim(&mut step, &asked[index], waits, setting.nodes)?;
            } else if step.fault == kill::NAME && asked[index].clause.words.is_empty() {
                kills.push(steps.len());
            }
            if pace != Pace::Fixed && position == 0 {
                wait_for_writes(&mut step, steps.is_empty() || turn == Turn::NeedsPrimary, waits);
            }
            steps.push(step);
        }
        elapsed_ms += period.fault_ms + period.quiet_ms;
    }
    let kills = steps.iter_mut().enumerate().filter(|(at, _)| kills.contains(at)).map(|(_, step)| step);
    crash_every_role(kills.collect(), topology, setting.nodes);
    Ok(steps)
}

/// Inserts the periods that are failovers.
fn with_failovers(periods: Vec<Period>, failovers: &Failovers) -> Vec<Period> {
    let [(short_ms, _), _, (long_ms, _)] = FAULT_MS;
    // Without a new primary, nothing shows when the nodes have noticed the fault, so it must outlast their timeouts.
    let fault_ms = if failovers.has_primary { short_ms } else { long_ms };
    let mut all = Vec::new();
    for period in periods {
        if all.len() % FAILOVER_GROUP == 0
            && let Some(fault) = failovers.fault(all.len() / FAILOVER_GROUP)
        {
            let faults = vec![fault];
            all.push(Period { faults, fault_ms, quiet_ms: QUIET_MS.0, is_failover: true });
        }
        all.push(period);
    }
    all
}

/// The order in which the faults of a period begin, so that none hides another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    /// It disturbs the primary, but does not force a failover.
    NeedsPrimary,
    Any,
    /// It stops a majority of the nodes.
    StopsMost,
}

impl Turn {
    fn of(kind: &Kind, step: &FaultStep, nodes: usize) -> Turn {
        let stops = kind.has(Effect::Suspended) || kind.is(Feature::Crash);
        match Registry::BUILT_IN.subject(step) {
            Some(selection) if stops && selection.known(nodes).len() > nodes / 2 => Turn::StopsMost,
            Some(Selection::Primary) if !stops && !kind.is(Feature::FailsOver) => Turn::NeedsPrimary,
            _ => Turn::Any,
        }
    }
}

/// Draws steps until the variant of one is new. If that fails too often, all variants can be used again.
fn fresh(
    kind: &Kind,
    had: &mut BTreeSet<String>,
    mut draw: impl FnMut() -> Result<FaultStep, String>,
) -> Result<FaultStep, String> {
    let mut step = draw()?;
    for _ in 0..REDRAWS {
        if had.insert(Registry::BUILT_IN.variant(kind.name, &step.args)) {
            return Ok(step);
        }
        step = draw()?;
    }
    had.clear();
    had.insert(Registry::BUILT_IN.variant(kind.name, &step.args));
    Ok(step)
}

/// The decks for a load of this duration.
fn decks(kinds: &[&Kind], duration_ms: u64) -> Vec<Deck> {
    let turns = if duration_ms >= VERY_LONG_MS { 2 } else { 1 };
    let deck = |excludes: Excludes| {
        let twice = |kind: &Kind| duration_ms >= LONG_MS && kind.is(Feature::Frequent);
        // In the same deck as the rest of their group, so that drawn faults of the group never overlap.
        let dealt_as = |kind: &Kind| match kind.excludes {
            Excludes::LifecycleQueued => Excludes::Lifecycle,
            other => other,
        };
        let of_it = kinds.iter().enumerate().filter(|(_, kind)| dealt_as(kind) == excludes);
        let all: Vec<usize> = of_it.flat_map(|(i, kind)| repeat_n(i, 1 + usize::from(twice(kind)))).collect();
        Deck { wanted: all.len() * turns, all, cards: Vec::new(), alone: excludes != Excludes::Nothing }
    };
    let decks = [Excludes::Lifecycle, Excludes::Clocks, Excludes::Nothing].map(deck);
    decks.into_iter().filter(|deck| !deck.all.is_empty()).collect()
}

/// Creates periods until the time is filled, and every deck was dealt as often as required.
pub(super) fn deal(rng: &mut Rng, kinds: &[&Kind], duration_ms: u64, room_ms: u64) -> Vec<Period> {
    let mut decks = decks(kinds, duration_ms);
    let most = decks.iter().map(|deck| deck.wanted).max().unwrap_or(0);
    let tight = room_ms / PERIOD_MS < (most + most / (GROUP - 1)) as u64;
    let mut periods: Vec<Period> = Vec::new();
    let (mut total_ms, mut lengths) = (0, Vec::new());
    while total_ms < room_ms || decks.iter().any(|deck| deck.wanted > 0) {
        let left = (room_ms.saturating_sub(total_ms) / PERIOD_MS) as usize * (GROUP - 1) / GROUP;
        let empty = periods.len() % GROUP == GROUP - 1 && !tight;
        let faults = if empty { Vec::new() } else { subset(rng, &mut decks, left.max(1)) };
        let (least_ms, most_ms) = match faults[..] {
            [] => RECOVERY_MS,
            [only] if kinds[only].is(Feature::Crash) => BRIEF_MS,
            _ => {
                if lengths.is_empty() {
                    lengths.extend(FAULT_MS);
                }
                lengths.swap_remove(rng.below(lengths.len() as u64) as usize)
            }
        };
        let period = Period {
            faults,
            fault_ms: rng.between(least_ms, most_ms),
            quiet_ms: rng.between(QUIET_MS.0, QUIET_MS.1),
            is_failover: false,
        };
        total_ms += period.fault_ms + period.quiet_ms;
        periods.push(period);
    }
    periods
}

/// The kinds of one period, in random order; at least one. `left`: the expected number of remaining periods with
/// faults.
fn subset(rng: &mut Rng, decks: &mut [Deck], left: usize) -> Vec<usize> {
    let mut subset = Vec::new();
    for deck in decks.iter_mut() {
        let needed = deck.wanted.div_ceil(left);
        let mut count = usize::from(rng.chance(TAKES_PART));
        count += usize::from(!deck.alone && rng.chance(ONE_MORE));
        deck.take(rng, count.max(needed), &mut subset);
    }
    if subset.is_empty() {
        let deck = rng.below(decks.len() as u64) as usize;
        decks[deck].take(rng, 1, &mut subset);
    }
    rng.shuffle(&mut subset);
    subset
}

/// When a fault begins within its period, and how long it lasts. The first fills the period; others are mostly shorter,
/// and brief if they would hide the first.
fn place(rng: &mut Rng, position: usize, length_ms: u64, turn: Turn) -> (u64, u64) {
    if position == 0 || turn == Turn::NeedsPrimary {
        return (0, length_ms.max(1));
    }
    let delay_ms = rng.between(0, length_ms / 2);
    let rest_ms = (length_ms - delay_ms).max(1);
    let (least_ms, most_ms) = if turn == Turn::StopsMost { BRIEF_MS } else { (rest_ms.div_ceil(2), rest_ms) };
    (delay_ms, rng.between(least_ms, most_ms).min(rest_ms))
}

/// Cards in random order, each the index of a kind. Shuffled again when all were dealt.
struct Deck {
    all: Vec<usize>,
    cards: Vec<usize>,
    /// The number of cards that must still be dealt.
    wanted: usize,
    /// Whether the kinds exclude one another, so that a period can only have one.
    alone: bool,
}

impl Deck {
    /// Deals up to this number of kinds that the period does not have yet.
    fn take(&mut self, rng: &mut Rng, count: usize, dealt: &mut Vec<usize>) {
        let count = if self.alone { count.min(1) } else { count };
        for _ in 0..count {
            if self.cards.is_empty() {
                self.cards.clone_from(&self.all);
                rng.shuffle(&mut self.cards);
            }
            let Some(at) = self.cards.iter().rposition(|card| !dealt.contains(card)) else { break };
            dealt.push(self.cards.remove(at));
            self.wanted = self.wanted.saturating_sub(1);
        }
    }
}
