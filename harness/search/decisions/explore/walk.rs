//! A walk: a long random sequence over a few moves. A node that is taken away stays so until a later move brings it back.
//!
//! Each walk has few kinds of fault (Groce et al., Swarm Testing, ISSTA 2012), so that their combinations are frequent.

use std::collections::BTreeMap;

use ordeal_core::arguments::log_between;
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Condition, Effect, Rng};

use super::experience::Experience;
use super::kinds::{FaultKind, draw, pick};
use super::layout::{BURST, Id, Layout, On};
use super::proposal::Tactic;
use super::system::Role;

const MOVES: usize = 20;
/// The most kinds that take nodes away, and that have not taken effect yet.
const AWAY_MAX: u64 = 2;
const UNTRIED_MAX: usize = 3;
/// The probability that a walk has restarts, each action, damage to files, and one further kind.
const WITH_RESTARTS: f64 = 0.8;
const WITH_ACTION: f64 = 0.7;
const WITH_DAMAGE: f64 = 0.5;
const WITH_OTHER: f64 = 0.3;
/// The probability that the system serves a burst before the next move, if it can.
const WITH_BURST: f64 = 0.75;
/// The probability that nodes stay away for a while, in which timeouts can expire, and for how long.
const WITH_PAUSE: f64 = 0.2;
const PAUSE_MS: (u64, u64) = (1_000, 10_000);
/// The probability that a restart directly follows a write, if no node is away.
const AT_A_WRITE: f64 = 0.5;
/// The longest duration of damage to files.
const DAMAGE_MS_MAX: u64 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Move {
    TakeAway,
    BringBack,
    Swap,
    Restart,
    Act,
    Damage,
    /// Any other kind, with the nodes that it was drawn with.
    Disturb,
}

impl Move {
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

/// Draws the kinds of a walk. Those that have not taken effect yet come first.
pub(super) fn kinds(all: &[&FaultKind], experience: &Experience, rng: &mut Rng) -> Vec<FaultKind> {
    let possible = Vec::from_iter(all.iter().copied().filter(|kind| kind.can_repeat()));
    let some = |step: Move, count: usize, rng: &mut Rng| {
        let such = Vec::from_iter(possible.iter().copied().filter(|kind| step.can_use(kind)));
        draw(&such, all, count, rng, |kind| experience.steering(kind.label()))
    };
    let mut kinds = some(Move::TakeAway, rng.between(1, AWAY_MAX) as usize, rng);
    for (step, chance) in
        [(Move::Restart, WITH_RESTARTS), (Move::Damage, WITH_DAMAGE), (Move::Disturb, WITH_OTHER)]
    {
        if rng.chance(chance) || kinds.is_empty() {
            kinds.extend(some(step, 1, rng));
        }
    }
    for action in possible.iter().filter(|kind| kind.acts_on_a_node()) {
        if rng.chance(WITH_ACTION) || kinds.is_empty() {
            kinds.push((*action).clone());
        }
    }
    let mut untried = Vec::from_iter(possible.iter().filter(|it| !experience.has_taken_effect(it.label())));
    rng.shuffle(&mut untried);
    sort_by_key(&mut untried, |kind| (experience.tries(Tactic::Walk, kind.label()), kinds.contains(kind)));
    let mut chosen = Vec::from_iter(untried.into_iter().take(UNTRIED_MAX).map(|kind| (*kind).clone()));
    for kind in kinds {
        chosen.extend((!chosen.contains(&kind)).then_some(kind));
    }
    chosen
}

/// Lays out a walk. It begins with each of the kinds `first` by itself.
pub(super) fn lay_out(
    layout: &mut Layout<'_>,
    kinds: &[FaultKind],
    first: &[String],
    roles: &[Role],
) -> Option<()> {
    let mut walk = Walk { layout, kinds, roles, away: BTreeMap::new() };
    walk.layout.next_scenario();
    for kind in kinds.iter().filter(|kind| first.iter().any(|label| label == kind.label())) {
        let moves = [Move::TakeAway, Move::Act, Move::Damage, Move::Disturb];
        walk.make(moves.into_iter().find(|step| step.can_use(kind))?, kind)?;
        if !walk.away.is_empty() {
            walk.wait();
            walk.bring_back();
        }
        walk.layout.next_scenario();
    }
    for _ in 0..MOVES {
        let (step, kind) = walk.choose()?;
        walk.make(step, kind)?;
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
    away: BTreeMap<usize, Id>,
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

    /// Keeps the system mostly just able to work.
    fn weight(&self, step: Move) -> f64 {
        let is_whole = self.away.is_empty();
        let has_nodes = !self.present().is_empty();
        match step {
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
        use Move::{Act, BringBack, Damage, Disturb, Restart, Swap, TakeAway};
        let kinds = self.kinds;
        let possible =
            [TakeAway, BringBack, Swap, Restart, Act, Damage, Disturb].into_iter().filter_map(|step| {
                let kinds = Vec::from_iter(kinds.iter().filter(|kind| step.can_use(kind)));
                (!kinds.is_empty() && self.weight(step) > 0.0).then(|| (step, self.weight(step), kinds))
            });
        let possible = Vec::from_iter(possible);
        let (step, _, kinds) = pick(&possible, &mut self.layout.rng, |(_, weight, _)| *weight)?;
        Some((*step, *self.layout.rng.pick(kinds)))
    }

    fn make(&mut self, step: Move, kind: &FaultKind) -> Option<()> {
        let present = self.present();
        match step {
            Move::BringBack => self.bring_back(),
            Move::TakeAway | Move::Swap => {
                let node = *self.layout.rng.pick(&present);
                let id = self.layout.begin(kind, On::These(vec![node]))?;
                if step == Move::Swap {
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
                let mut damage = self.layout.example(kind)?;
                damage.for_ms = damage.for_ms.min(DAMAGE_MS_MAX);
                let nodes = self.layout.nodes_of(&damage, self.nodes().count());
                if self.away.is_empty()
                    || !nodes.is_empty() && nodes.iter().all(|node| present.contains(node))
                {
                    self.layout.add_drawn(damage);
                }
            }
            Move::Disturb => {
                let drawn = self.layout.example(kind)?;
                self.layout.add_drawn(drawn);
            }
        }
        Some(())
    }

    fn bring_back(&mut self) {
        let node = *self.layout.rng.pick(&Vec::from_iter(self.away.keys().copied()));
        self.away.remove(&node).into_iter().for_each(|id| self.layout.end(id));
    }

    /// Restarts one of the nodes, or all of them.
    fn restart(&mut self, kind: &FaultKind, present: Vec<usize>) -> Option<()> {
        let rng = &mut self.layout.rng;
        let is_triggered = self.away.is_empty() && rng.chance(AT_A_WRITE);
        let on = if rng.chance(0.5) {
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
            let ms = log_between(&mut self.layout.rng, PAUSE_MS.0, PAUSE_MS.1);
            self.layout.pause(ms);
        }
        if !self.can_write() {
            self.layout.try_writes();
        } else if !self.layout.rng.chance(WITH_BURST) {
            // The next move meets the recovery from this one.
        } else if self.away.is_empty() {
            self.layout.next_scenario();
        } else {
            self.layout.wait_for(Condition::Writes, BURST);
        }
    }
}
