//! A walk: a long random sequence over a few moves. A node that is taken away stays so until a later move brings it back.
//!
//! Each walk has few kinds of fault (Groce et al., Swarm Testing, ISSTA 2012), so that their combinations are frequent.

use std::collections::BTreeMap;

use ordeal_core::arguments::log_between;
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Condition, Effect, Rng};

use super::experience::Experience;
use super::kinds::{FaultKind, draw, pick};
use super::layout::{BURST, Layout, On, StepId};
use super::system::Role;
use super::tactic::Tactic;

const MOVES: usize = 20;
/// The most kinds that are drawn to take nodes away.
const AWAY_MAX: u64 = 2;
/// The most kinds that a walk gets because they have not taken effect yet, unless the search is about to end.
pub const UNTRIED_MAX: usize = 3;
/// How long a walk is expected to need for one such kind.
const UNTRIED_MS: u64 = 2_000;
/// The probability that a walk has restarts, each action, damage to files, and one further kind.
const WITH_RESTARTS: f64 = 0.8;
const WITH_ACTION: f64 = 0.7;
const WITH_DAMAGE: f64 = 0.5;
const WITH_OTHER: f64 = 0.3;
/// The probability that the system serves a burst before the next move, if it can.
const WITH_BURST: f64 = 0.75;
/// The probability that nodes stay away for a while, in which timeouts can expire, and for how long.
const WITH_PAUSE: f64 = 0.2;
const PAUSE_MS_MIN: u64 = 1_000;
const PAUSE_MS_MAX: u64 = 10_000;
/// The probability that a restart directly follows a write, if no node is away.
const AT_A_WRITE: f64 = 0.5;
/// The probability that a restart hits all nodes that are not away.
const OF_ALL_NODES: f64 = 0.5;
/// The longest duration of damage to files.
const DAMAGE_MS_MAX: u64 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Move {
    TakeAway,
    BringBack,
    /// One node is taken away, and then another is brought back.
    Swap,
    Restart,
    /// An action of an operator runs on a node.
    Act,
    /// Files are damaged.
    Damage,
    /// Any other kind, with the nodes that it was drawn with.
    Disturb,
}

impl Move {
    const ALL: [Move; 7] =
        [Move::TakeAway, Move::BringBack, Move::Swap, Move::Restart, Move::Act, Move::Damage, Move::Disturb];

    fn can_use(self, kind: &FaultKind) -> bool {
        let is_damage = kind.has(Effect::DataDamaged);
        match self {
            Move::TakeAway | Move::Swap => kind.takes_a_node_away(),
            Move::BringBack => true,
            Move::Restart => kind.stops_a_node(),
            Move::Act => kind.acts_on_a_node(),
            Move::Damage => is_damage,
            Move::Disturb => !is_damage && !kind.takes_a_node_away() && !kind.acts_on_a_node(),
        }
    }
}

/// How many untried kinds a walk gets that may be the last. A search only passes if half of its kinds have taken effect.
pub(super) fn untried_at_end(all: &[FaultKind], experience: &Experience, time_ms: u64) -> usize {
    let missing = all.len().div_ceil(2).saturating_sub(experience.effective_kinds().len());
    // Some will have no effect.
    (missing + UNTRIED_MAX).min((time_ms / UNTRIED_MS) as usize).max(UNTRIED_MAX)
}

/// Draws the kinds of a walk. Up to `untried_max` that have not taken effect yet come first.
pub(super) fn kinds(
    all: &[&FaultKind],
    untried_max: usize,
    experience: &Experience,
    rng: &mut Rng,
) -> Vec<FaultKind> {
    let repeatable: Vec<&FaultKind> = all.iter().copied().filter(|kind| kind.can_repeat()).collect();
    let draw_for = |purpose: Move, count: usize, rng: &mut Rng| {
        let candidates = repeatable.iter().copied().filter(|kind| purpose.can_use(kind));
        draw(candidates, all, count, rng, |kind| experience.steering(Tactic::Walk, kind.label()))
    };
    let mut drawn = draw_for(Move::TakeAway, rng.between(1, AWAY_MAX) as usize, rng);
    for (purpose, probability) in
        [(Move::Restart, WITH_RESTARTS), (Move::Damage, WITH_DAMAGE), (Move::Disturb, WITH_OTHER)]
    {
        if rng.chance(probability) || drawn.is_empty() {
            drawn.extend(draw_for(purpose, 1, rng));
        }
    }
    for &action in repeatable.iter().filter(|kind| kind.acts_on_a_node()) {
        if rng.chance(WITH_ACTION) || drawn.is_empty() {
            drawn.push(action.clone());
        }
    }

    let mut untried = repeatable;
    untried.retain(|kind| !experience.has_taken_effect(kind.label()));
    rng.shuffle(&mut untried);
    sort_by_key(&mut untried, |kind| (experience.tries(Tactic::Walk, kind.label()), drawn.contains(kind)));
    let mut kinds: Vec<FaultKind> = untried.into_iter().take(untried_max).cloned().collect();
    for kind in drawn {
        if !kinds.contains(&kind) {
            kinds.push(kind);
        }
    }
    kinds
}

/// Lays out a walk. It begins with each of the `untried` kinds by itself, to see whether that takes effect.
pub(super) fn lay_out(
    layout: &mut Layout<'_>,
    kinds: &[FaultKind],
    untried: &[String],
    roles: &[Role],
) -> Option<()> {
    let mut walk = Walk { layout, kinds, roles, away: BTreeMap::new() };
    walk.layout.next_scenario();
    for kind in kinds.iter().filter(|kind| untried.iter().any(|label| label == kind.label())) {
        let moves = [Move::TakeAway, Move::Act, Move::Damage, Move::Disturb];
        let first = moves.into_iter().find(|candidate| candidate.can_use(kind))?;
        walk.make(first, kind)?;
        if !walk.away.is_empty() {
            walk.wait();
            walk.bring_back();
        }
        walk.layout.next_scenario();
    }
    for _ in 0..MOVES {
        let (next, kind) = walk.choose()?;
        walk.make(next, kind)?;
        walk.wait();
    }
    while !walk.away.is_empty() {
        walk.bring_back();
    }
    Some(())
}

struct Walk<'a, 'b> {
    layout: &'a mut Layout<'b>,
    kinds: &'a [FaultKind],
    roles: &'a [Role],
    /// The step that keeps each of these nodes away.
    away: BTreeMap<usize, StepId>,
}

impl<'a> Walk<'a, '_> {
    fn nodes(&self) -> impl Iterator<Item = usize> {
        self.roles.iter().flat_map(|role| role.nodes.iter().copied())
    }

    fn present(&self) -> Vec<usize> {
        self.nodes().filter(|node| !self.away.contains_key(node)).collect()
    }

    fn can_write(&self) -> bool {
        let away = |role: &Role| role.nodes.iter().filter(|node| self.away.contains_key(node)).count();
        self.roles.iter().all(|role| role.can_spare(away(role)))
    }

    /// How likely a move is now. The weights mostly keep the system just able to work.
    fn weight(&self, next: Move) -> f64 {
        let is_whole = self.away.is_empty();
        let has_nodes = !self.present().is_empty();
        match next {
            Move::TakeAway if is_whole => 4.0,
            Move::TakeAway if self.can_write() => 1.5,
            Move::TakeAway if has_nodes => 0.5,
            Move::BringBack if !self.can_write() => 6.0,
            Move::BringBack if !is_whole => 2.0,
            Move::Swap if !is_whole && has_nodes => 1.0,
            Move::Restart | Move::Damage if has_nodes => 2.0,
            Move::Act if self.can_write() => 2.0,
            Move::Disturb if is_whole => 0.5,
            _ => 0.0,
        }
    }

    fn choose(&mut self) -> Option<(Move, &'a FaultKind)> {
        let mut possible: Vec<(Move, f64, Vec<&FaultKind>)> = Vec::new();
        for candidate in Move::ALL {
            let weight = self.weight(candidate);
            let kinds: Vec<&FaultKind> = self.kinds.iter().filter(|kind| candidate.can_use(kind)).collect();
            if weight > 0.0 && !kinds.is_empty() {
                possible.push((candidate, weight, kinds));
            }
        }
        let (next, _, kinds) = pick(&possible, &mut self.layout.rng, |(_, weight, _)| *weight)?;
        Some((*next, *self.layout.rng.pick(kinds)))
    }

    fn make(&mut self, next: Move, kind: &FaultKind) -> Option<()> {
        let present = self.present();
        match next {
            Move::BringBack => self.bring_back(),
            Move::TakeAway | Move::Swap => {
                let node = *self.layout.rng.pick(&present);
                let id = self.layout.begin(kind, On::These(vec![node]))?;
                if next == Move::Swap {
                    self.bring_back();
                }
                self.away.insert(node, id);
            }
            Move::Restart => self.restart(kind, present)?,
            Move::Act => {
                let node = *self.layout.rng.pick(&present);
                let id = self.layout.begin(kind, On::These(vec![node]))?;
                self.layout.end(id);
            }
            Move::Damage => {
                // All drawn steps damage the same minority.
                let mut damage = self.layout.drawn_step(kind)?;
                damage.for_ms = damage.for_ms.min(DAMAGE_MS_MAX);
                let nodes = self.layout.nodes_of(&damage, self.nodes().count());
                let spares_absent_nodes =
                    !nodes.is_empty() && nodes.iter().all(|node| present.contains(node));
                if self.away.is_empty() || spares_absent_nodes {
                    self.layout.add_drawn(damage);
                }
            }
            Move::Disturb => {
                let drawn = self.layout.drawn_step(kind)?;
                self.layout.add_drawn(drawn);
            }
        }
        Some(())
    }

    fn bring_back(&mut self) {
        let away: Vec<usize> = self.away.keys().copied().collect();
        if let Some(absence) = self.away.remove(self.layout.rng.pick(&away)) {
            self.layout.end(absence);
        }
    }

    /// Restarts one of the nodes, or all of them.
    fn restart(&mut self, kind: &FaultKind, present: Vec<usize>) -> Option<()> {
        let rng = &mut self.layout.rng;
        let is_triggered = self.away.is_empty() && rng.chance(AT_A_WRITE);
        let on = if rng.chance(OF_ALL_NODES) {
            On::These(present)
        } else if is_triggered {
            On::ThatNode
        } else {
            On::These(vec![*rng.pick(&present)])
        };
        let id = self.layout.begin(kind, on)?;
        if is_triggered {
            self.layout.at_a_write(id);
        }
        self.layout.end(id);
        Some(())
    }

    /// Lets clients work before the next move. Without a quorum, their writes are left half done.
    fn wait(&mut self) {
        if !self.away.is_empty() && self.layout.rng.chance(WITH_PAUSE) {
            let ms = log_between(&mut self.layout.rng, PAUSE_MS_MIN, PAUSE_MS_MAX);
            self.layout.pause(ms);
        }
        if !self.can_write() {
            self.layout.try_writes();
            return;
        }
        // Without a burst, the next move meets the recovery from this one.
        if self.layout.rng.chance(WITH_BURST) {
            if self.away.is_empty() {
                self.layout.next_scenario();
            } else {
                self.layout.wait_for(Condition::Writes, BURST);
            }
        }
    }
}
