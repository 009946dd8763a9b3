//! The calls at which each request of a race can be held, and how many of those schedules a run has tried.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{CallEffect, HoldRank, holds_of};

use super::spec::Specification;
use crate::requests::file::Kind;
use crate::requests::trial::{Hold, Purpose, RequestStep, Sequence, Trials};

pub(in crate::requests) struct Schedules<'t> {
    spec: &'t Specification<'t>,
    /// The most calls that a request has made when it was sent first, by the requests before it.
    calls: BTreeMap<(Vec<RequestStep>, RequestStep), Vec<CallEffect>>,
    /// Each that was played, with whether its request was held.
    played: BTreeMap<(Sequence, Hold), bool>,
    /// Whether some calls are only known by their turns.
    pub(super) has_unread_calls: bool,
}

impl<'t> Schedules<'t> {
    pub(in crate::requests) fn of(spec: &'t Specification<'t>, trials: &Trials, purpose: Purpose) -> Self {
        let mut schedules =
            Schedules { spec, calls: BTreeMap::new(), played: BTreeMap::new(), has_unread_calls: false };
        for trial in trials.of_purpose(purpose) {
            let (Some(schedule), Some(hold)) = (&trial.schedule, trial.hold()) else { continue };
            let race = without_later_writes(&trial.scenario());
            schedules.has_unread_calls |= schedule.has_unread_calls();
            let own = schedule.effects_of_first();
            let known = schedules.calls.entry((race.lead.clone(), hold.first)).or_default();
            if own.len() > known.len() {
                *known = own;
            }
            *schedules.played.entry((race, hold)).or_default() |= trial.was_held();
        }
        schedules
    }

    /// The holds of this request in this race. Within a rank, the likeliest is last.
    pub(in crate::requests) fn holds(&self, race: &Sequence, first: RequestStep) -> Vec<(HoldRank, Hold)> {
        let of_request = self.calls.iter().filter(|((_, step), _)| step.request == first.request);
        let of_request = Vec::from_iter(of_request.map(|(_, calls)| calls));
        let may_change = of_request.is_empty() || of_request.iter().copied().flatten().any(|it| it.writes());
        // To count unread calls in each state would take a race each, which can find nothing.
        let alike = of_request.first().copied().filter(|_| self.has_unread_calls);
        let calls = self.calls.get(&(race.lead.clone(), first)).or(alike).map_or(&[][..], Vec::as_slice);
        // Most stores let a read see a part of a write, so only what a read changes is worth a hold.
        let has_read = race.pair().iter().any(|&request| self.spec.file.requests[request].kind == Kind::Read);
        let is_wanted = |(rank, _): &(HoldRank, _)| match rank {
            HoldRank::FirstChange => may_change,
            HoldRank::Commit => true,
            HoldRank::Other => !has_read,
        };
        // Any turn may be a change, so that hold comes before all calls, and only serves to show them.
        let has_served = self.has_unread_calls && calls.first().is_some_and(|it| it.writes());
        let ranked = |(rank, call)| match rank {
            HoldRank::FirstChange if has_served => (HoldRank::Other, call),
            _ => (rank, call),
        };
        let holds = holds_of(calls).map(ranked).filter(is_wanted);
        let mut holds = Vec::from_iter(holds.map(|(rank, call)| (rank, Hold { first, call })));
        if has_served {
            // Nothing tells its calls apart, and a race mostly spans several, so the likeliest holds halve the request.
            holds.sort_by_key(|(_, hold)| hold.call.map(usize::trailing_zeros));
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

pub(in crate::requests) fn without_later_writes(race: &Sequence) -> Sequence {
    Sequence { lead: race.lead.clone(), writes: race.writes[..race.racing()].to_vec() }
}

#[cfg(test)]
mod tests {
    use super::super::tests::read;
    use super::*;

    #[test]
    fn unread_calls_are_counted_once_and_then_halved() {
        let file = read("### add\nPOST /{{key}}/{{n}}\n### get\nGET /{{key}}\n");
        let trials = Trials::default();
        let spec = Specification::of(&file, &trials);
        let add = |n| RequestStep { request: 0, n };
        let calls = BTreeMap::from([((Vec::new(), add(10)), vec![CallEffect::Write; 8])]);
        let schedules = Schedules { spec: &spec, calls, played: BTreeMap::new(), has_unread_calls: true };
        let race = Sequence { lead: vec![add(1)], writes: vec![add(10), add(20)] };
        let holds = schedules.holds(&race, add(20)).into_iter().rev();
        let likely =
            Vec::from_iter(holds.filter(|(rank, _)| *rank != HoldRank::Other).map(|(_, it)| it.call));
        assert_eq!(likely, [4, 6, 2, 7, 5, 3, 1].map(Some));
    }
}
