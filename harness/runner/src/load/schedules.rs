//! Chooses the holds of the races that a generator arranges without knowing of calls, and says when that is done.
//!
//! The state of a key differs from race to race, so each likely hold is tried several times.

use std::collections::BTreeMap;

use ordeal_core::{CallEffect, HoldRank, RunEvent, Schedule, holds_of};

/// How often a likely hold is tried before the others, and in all.
const EARLY_TRIES: usize = 2;
const LIKELY_TRIES: usize = 6;
/// The steering ends after so many races in a row that were not needed, and after so many first ones without a call.
const SPARE_RACES: usize = 24;
const RACES_WITHOUT_CALLS: usize = 6;

/// The functions of the first and the second write.
pub(super) type Pair = [String; 2];

#[derive(Default)]
pub(super) struct Schedules {
    pairs: BTreeMap<Pair, Holds>,
    races: usize,
    spare_races: usize,
}

#[derive(Default)]
struct Holds {
    /// The most calls that the first write has made.
    calls: Vec<CallEffect>,
    /// How often each was played, and whether the write has ever reached it.
    played: BTreeMap<Option<usize>, (usize, bool)>,
}

impl Holds {
    /// The next hold, and the round of tries to which it belongs.
    fn next(&self) -> (usize, Option<usize>) {
        let round = |(rank, call): (HoldRank, Option<usize>)| {
            let played = self.played.get(&call).map_or(0, |(count, _)| *count);
            (if rank == HoldRank::Other { EARLY_TRIES + played * LIKELY_TRIES } else { played }, rank, call)
        };
        holds_of(&self.calls).map(round).min().map_or((0, None), |(round, _, call)| (round, call))
    }
}

impl Schedules {
    pub(super) fn next(&self, pair: &Pair) -> Option<usize> {
        self.pairs.get(pair)?.next().1
    }

    /// An empty schedule is a race that could not be steered.
    pub(super) fn add(&mut self, pair: Pair, schedule: &Schedule) {
        let holds = self.pairs.entry(pair).or_default();
        self.races += 1;
        self.spare_races = if holds.next().0 < LIKELY_TRIES { 0 } else { self.spare_races + 1 };
        let calls = schedule.effects_of_first();
        if calls.len() > holds.calls.len() {
            holds.calls = calls;
        }
        let (count, was_held) = holds.played.entry(schedule.call).or_default();
        *count += 1;
        *was_held |= schedule.held_ms.is_some();
    }

    pub(super) fn is_done(&self) -> bool {
        let has_calls = self.pairs.values().any(|holds| !holds.calls.is_empty());
        self.spare_races >= SPARE_RACES || (!has_calls && self.races >= RACES_WITHOUT_CALLS)
    }

    /// `None` if no write has called a store.
    pub(super) fn summary(&self) -> Option<RunEvent> {
        let pairs = self.pairs.values().filter(|holds| !holds.calls.is_empty());
        let played = pairs.clone().flat_map(|holds| holds.played.values());
        let tried = played.filter(|(_, was_held)| *was_held).count();
        let all: usize = pairs.map(|holds| holds_of(&holds.calls).count()).sum();
        (all > 0).then_some(RunEvent::Schedules { tried, of: all.max(tried) })
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Racer, StoreCall};

    use super::*;

    /// The holds until the steering ends, for a write that makes these calls.
    fn played(effects: &[CallEffect]) -> (Vec<Option<usize>>, Option<RunEvent>) {
        let call = |&effect| StoreCall { by: Racer::First, effect, statement: None, object: String::new() };
        let calls = Vec::from_iter(effects.iter().map(call));
        let pair = ["pay", "pay"].map(str::to_owned);
        let mut schedules = Schedules::default();
        let mut holds = Vec::new();
        while !schedules.is_done() {
            let call = schedules.next(&pair);
            let held_ms = calls.first().map(|_| 10);
            schedules
                .add(pair.clone(), &Schedule { call, held_ms, calls: calls.clone(), ..Schedule::default() });
            holds.push(call);
        }
        (holds, schedules.summary())
    }

    #[test]
    fn the_likely_holds_come_first_and_most_often() {
        let (holds, summary) = played(&[CallEffect::Read, CallEffect::Change, CallEffect::Commit]);
        assert_eq!(holds[..7], [None, Some(2), None, Some(2), None, Some(2), Some(0)]);
        assert_eq!(holds.len(), 2 * LIKELY_TRIES + 1 + SPARE_RACES);
        assert_eq!(summary, Some(RunEvent::Schedules { tried: 3, of: 3 }));
    }

    #[test]
    fn it_soon_ends_if_no_write_calls_a_store() {
        assert_eq!(played(&[]), (vec![None; RACES_WITHOUT_CALLS], None));
    }
}
