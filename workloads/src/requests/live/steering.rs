//! Chooses the steered races: each request is held before its first change, then before each commit, and then before its
//! other calls while time remains.

use std::collections::BTreeMap;
use std::time::Duration;

use ordeal_core::HoldRank;

use super::batch::Batch;
use super::timing::Aim;
use crate::requests::file::Kind;
use crate::requests::judge::evidence::Placement;
use crate::requests::judge::pairs::is_contested;
use crate::requests::judge::schedules::{Schedules, without_later_writes};
use crate::requests::judge::spec::Specification;
use crate::requests::terms::Terms;
use crate::requests::trial::{Hold, Purpose, RequestStep, Sequence, Trial, Trials};

/// No likely schedule begins when the races have taken the first of these times, and no other one after the second.
/// All files share the second.
const LIKELY_TIME: Duration = Duration::from_secs(120);
const OTHERS_TIME: Duration = Duration::from_secs(15);
/// The time is looked at after so many races.
const BATCH_MAX: usize = 8;
/// A schedule that misses its call is played so often.
const ATTEMPTS: usize = 2;

pub(super) struct Steering {
    /// That of its keys.
    purpose: Purpose,
    attempts: BTreeMap<(Sequence, Hold), usize>,
    /// How many more keys it may use.
    keys: usize,
}

impl Steering {
    pub(super) fn new(purpose: Purpose, keys: usize) -> Self {
        Steering { purpose, attempts: BTreeMap::new(), keys }
    }

    /// `None` when all schedules are tried, or the time is up.
    pub(super) fn next(
        &mut self,
        spec: &Specification<'_>,
        trials: &Trials,
        scenarios: &[Sequence],
        terms: &Terms,
    ) -> Option<Batch> {
        let purpose = self.purpose;
        let schedules = Schedules::of(spec, trials, purpose);
        let mut open = Vec::new();
        for (race, first) in races(spec, scenarios) {
            let is_held = |it: &&Trial| it.was_held() && it.scenario().pair() == race.pair();
            let needed = terms.needed(race.pair()).map_or(0, |it| it.steered);
            let lacks_tries = needed > 0 && trials.of_purpose(purpose).filter(is_held).count() < needed;
            // The races take turns, each with its last call first.
            for (turn, (rank, hold)) in schedules.holds(race, first).into_iter().rev().enumerate() {
                let schedule = (race.clone(), hold);
                let attempts = self.attempts.get(&schedule).copied().unwrap_or(0);
                if !schedules.is_tried(race, hold) && attempts < ATTEMPTS {
                    open.push((rank, (attempts, turn), schedule));
                } else if schedules.is_tried(race, hold) && lacks_tries && rank != HoldRank::Other {
                    // The likely holds take turns.
                    open.push((HoldRank::Commit, (attempts, turn), schedule));
                }
            }
        }
        open.sort_by_key(|(_, place, _)| *place);
        let rank = open.iter().map(|(rank, ..)| *rank).min()?;
        let steered = trials.of_purpose(purpose).filter(|it| it.schedule.is_some());
        let spent: Duration = steered.filter_map(|it| Some(it.age_max(it.exchanges().last()?))).sum();
        if self.keys == 0
            || spent >= if rank == HoldRank::Other { OTHERS_TIME / terms.objects } else { LIKELY_TIME }
        {
            return None;
        }
        let of_rank = open.into_iter().filter(|(own, ..)| *own == rank).map(|(.., schedule)| schedule);
        let batch = Vec::from_iter(of_rank.take(BATCH_MAX.min(self.keys)));
        for schedule in &batch {
            *self.attempts.entry(schedule.clone()).or_default() += 1;
        }
        self.keys -= batch.len();
        let aim = |hold| Aim::Repeat(Placement { hold: Some(hold), ..Placement::default() });
        Some(Batch::LoneRaces(Box::new(
            batch.into_iter().map(move |(race, hold)| (purpose, race, aim(hold))),
        )))
    }
}

/// Each race in which both requests have an effect, or one is sent twice, with each request that can be held in it.
fn races<'s>(spec: &Specification<'_>, scenarios: &'s [Sequence]) -> Vec<(&'s Sequence, RequestStep)> {
    let mut races = BTreeMap::new();
    for race in scenarios.iter().filter(|it| it.racing() == 2) {
        if is_contested(spec, race) || race.is_repeat() {
            for &first in &race.writes[..2] {
                races.entry((without_later_writes(race), first.request)).or_insert((race, first));
            }
        }
    }
    // If the time does not suffice, each pair has at least raced in one state.
    let mut states = BTreeMap::<_, usize>::new();
    let mut races = Vec::from_iter(races.into_values());
    races.sort_by_cached_key(|(race, first)| {
        let count = states.entry((race.pair(), first.request)).or_default();
        *count += 1;
        (*count, race.pair().iter().any(|&request| spec.file.requests[request].kind == Kind::Read))
    });
    races
}
