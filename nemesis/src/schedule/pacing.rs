//! Adds the conditions with which drawn faults follow the pace of the system.
//!
//! Drawn times fit a system that reacts within a second. For slower ones, most periods wait until writes succeed, and
//! some faults take out one node, a primary if they are known, until the system has failed over.

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Condition, Effect, FaultStep, Marks, Rng, Topology, Words, names};

use super::{Asked, Setting};
use crate::fault::kinds::Feature;
use crate::fault::selection;
use crate::fault::typed::Change;
use crate::registry::Registry;

/// The probability that a period waits for successful writes. The others test faults during a recovery.
const WAITS: f64 = 0.8;

/// Whether drawn faults wait for the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// They keep their times.
    Fixed,
    /// They wait. A system with a primary has just had its failovers.
    AfterFailovers,
}

/// The faults that can force a failover.
pub(super) struct Failovers {
    /// Indices of the requested faults.
    faults: Vec<usize>,
    /// The nodes to take out, if there is no primary.
    replicas: Vec<usize>,
    pub(super) has_primary: bool,
}

impl Failovers {
    /// `None` if the requested faults cannot force one.
    pub(super) fn of(asked: &[Asked<'_>], setting: Setting, topology: &Topology, pace: Pace) -> Option<Self> {
        let has_primary = setting.has_primary && !topology.has_fixed_primary();
        let initial_members = setting.nodes - setting.joining;
        let mut replicas = Vec::from_iter(0..initial_members);
        replicas.retain(|&node| {
            topology.role_of(node).map_or(initial_members, |role| role.nodes.len()) >= Topology::REPLICAS_MIN
        });
        let mut faults =
            Vec::from_iter((0..asked.len()).filter(|&index| may_fail_over(&asked[index], has_primary)));
        // A partition is first, because only there the old primary keeps working. A crash is last.
        sort_by_key(&mut faults, |&index| {
            [Effect::Stopped, Effect::Suspended].map(|effect| asked[index].clause.kind.has(effect))
        });
        faults.dedup_by_key(|index| asked[*index].clause.kind.name);
        let can_fail_over = if has_primary { initial_members > 1 } else { !replicas.is_empty() };
        (pace != Pace::Fixed && can_fail_over && !faults.is_empty()).then_some(Failovers {
            faults,
            replicas,
            has_primary,
        })
    }

    /// The index of the requested fault for the failover with this number; `None` if the system has just had that.
    pub(super) fn fault(&self, number: usize) -> Option<usize> {
        let is_done = self.has_primary && number == 0;
        if is_done { None } else { Some(self.faults[number % self.faults.len()]) }
    }

    /// Aims a step at its node, and makes it last until the system has reacted.
    pub(super) fn aim(
        &self,
        step: &mut FaultStep,
        asked: &Asked<'_>,
        rng: &mut Rng,
        nodes: usize,
    ) -> Result<(), String> {
        let (node, reaction) = match self.has_primary {
            true => (selection::PRIMARY.to_owned(), Condition::NewPrimary),
            false => (names::node(*rng.pick(&self.replicas)), Condition::Writes),
        };
        step.args = asked.fault.read(Words::parse(&node), rng, nodes, self.has_primary)?;
        step.marks = Marks::default();
        Registry::BUILT_IN.pick_a_primary(step, rng);
        // A node that restarts at once may stay primary.
        Registry::BUILT_IN.change(step, Change::StayDown);
        step.marks.after = Some(Condition::Ready);
        step.marks.until = Some(reaction);
        Ok(())
    }
}

/// Makes most of the steps that begin a period wait for successful writes, and some in any case. One on a minority
/// also waits for the nodes, because it could otherwise only take those that are still away.
pub(super) fn wait_for_writes(step: &mut FaultStep, must_wait: bool, rng: &mut Rng) {
    if (rng.chance(WAITS) || must_wait) && step.marks.after.is_none() {
        let is_on_minority = !step.marks.minority.is_empty();
        step.marks.after = Some(if is_on_minority { Condition::Ready } else { Condition::Writes });
    }
}

/// Whether its kind can force a failover, and its words leave that choice of nodes open.
fn may_fail_over(Asked { clause, .. }: &Asked<'_>, has_primary: bool) -> bool {
    let is_primary = has_primary && clause.words.iter().any(|word| word == selection::PRIMARY);
    clause.kind.is(Feature::FailsOver)
        && clause.words.are_all(|word| is_primary && [selection::PRIMARY, "one"].contains(&word))
}
