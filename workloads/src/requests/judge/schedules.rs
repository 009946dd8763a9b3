//! The calls at which each request of a race can be held, and how many of those schedules a run has tried.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::CallEffect;

use super::spec::Specification;
use crate::requests::file::Kind;
use crate::requests::trial::{Hold, Purpose, RequestStep, Sequence, Trial, Trials};

/// How likely a hold at a call is to show a race, the likeliest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::requests) enum Rank {
    /// The request has read what it needs.
    FirstChange,
    /// It may have given up a lock of its own too early.
    Commit,
    Other,
}

pub(in crate::requests) struct Schedules<'t> {
    spec: &'t Specification<'t>,
    /// The most calls that a request has made when it was sent first, by the requests before it.
    calls: BTreeMap<(Vec<RequestStep>, RequestStep), Vec<CallEffect>>,
    /// Each that was played, with whether its request was held.
    played: BTreeMap<(Sequence, Hold), bool>,
}

impl<'t> Schedules<'t> {
    pub(in crate::requests) fn of(spec: &'t Specification<'t>, trials: &Trials) -> Self {
        let mut schedules = Schedules { spec, calls: BTreeMap::new(), played: BTreeMap::new() };
        for trial in trials.of_purpose(Purpose::Load) {
            let (Some(schedule), Some(hold)) = (&trial.schedule, trial.hold()) else { continue };
            let race = without_later_writes(&trial.scenario());
            let own = Vec::from_iter(schedule.calls_of_first().map(|at| schedule.calls[at].effect));
            let known = schedules.calls.entry((race.lead.clone(), hold.first)).or_default();
            if own.len() > known.len() {
                *known = own;
            }
            *schedules.played.entry((race, hold)).or_default() |= trial.was_held();
        }
        schedules
    }

    /// The holds of this request in this race.
    pub(in crate::requests) fn holds(&self, race: &Sequence, first: RequestStep) -> Vec<(Rank, Hold)> {
        let mut of_request =
            self.calls.iter().filter(|((_, step), _)| step.request == first.request).peekable();
        let may_change =
            of_request.peek().is_none() || of_request.any(|(_, calls)| calls.iter().any(|it| it.writes()));
        let calls = self.calls.get(&(race.lead.clone(), first)).map_or(&[][..], Vec::as_slice);
        // Most stores let a read see a part of a write, so only what a read changes is worth a hold.
        let has_read = race.pair().iter().any(|&request| self.spec.file.requests[request].kind == Kind::Read);
        let wanted = later_ranks(calls).filter(|(_, rank)| !has_read || *rank != Rank::Other);
        let mut holds = Vec::from_iter(wanted.map(|(call, rank)| (rank, Hold { first, call: Some(call) })));
        if may_change {
            holds.push((Rank::FirstChange, Hold { first, call: None }));
        }
        holds
    }

    pub(in crate::requests) fn is_tried(&self, race: &Sequence, hold: Hold) -> bool {
        self.played.get(&(without_later_writes(race), hold)) == Some(&true)
    }

    /// How many schedules were tried, and how many the races have that were begun.
    pub(super) fn count(&self) -> (usize, usize) {
        let races = BTreeSet::from_iter(self.played.keys().map(|(race, hold)| (race, hold.first)));
        let holds = races.into_iter().flat_map(|(race, first)| self.holds(race, first));
        let tried = self.played.values().filter(|was_held| **was_held).count();
        (tried, holds.count().max(tried))
    }
}

/// Whether a request of this key has made a call of which nothing but its turn is known.
pub(super) fn has_turns(trial: &Trial) -> bool {
    trial.schedule.iter().flat_map(|it| &it.calls).any(|call| call.statement.is_none())
}

pub(in crate::requests) fn without_later_writes(race: &Sequence) -> Sequence {
    Sequence { lead: race.lead.clone(), writes: race.writes[..race.racing()].to_vec() }
}

/// The ranks of all calls but the first change.
fn later_ranks(calls: &[CallEffect]) -> impl Iterator<Item = (usize, Rank)> {
    let first_change = calls.iter().position(|effect| effect.writes());
    let others = calls.iter().enumerate().filter(move |(call, _)| Some(*call) != first_change);
    others.map(|(call, effect)| match effect {
        CallEffect::Commit | CallEffect::Write => (call, Rank::Commit),
        CallEffect::Read | CallEffect::Lock | CallEffect::Change => (call, Rank::Other),
    })
}

#[cfg(test)]
mod tests {
    use CallEffect::{Change, Commit, Lock, Read, Write};

    use super::*;

    #[test]
    fn after_the_first_change_the_commits_are_the_likeliest_calls() {
        let of = |calls| Vec::from_iter(later_ranks(calls));
        assert_eq!(
            of(&[Lock, Change, Change, Commit]),
            [(0, Rank::Other), (2, Rank::Other), (3, Rank::Commit)]
        );
        assert_eq!(of(&[Write, Write]), [(1, Rank::Commit)]);
        assert_eq!(of(&[Read]), [(0, Rank::Other)]);
    }
}
