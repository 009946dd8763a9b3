//! Chooses the races outside the load: the steered ones, a few and then enough timed ones of each pair, and last those that
//! `--known` accepts.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::text::count;

use super::batch::Batch;
use super::replays::{SPARE_ATTEMPTS, with_controls};
use super::steering::Steering;
use super::timing::Aim;
use crate::requests::judge::analysis::Analysis;
use crate::requests::judge::pairs;
use crate::requests::terms::RACES_MIN;
use crate::requests::trial::{Purpose, Sequence, Trial};

/// The timed races of each pair in the first round.
const FIRST_RACES: usize = 3;
/// Pairs that lack races get so many further batches.
const TOP_UPS_MAX: usize = 8;

pub(super) struct Racing {
    steering: Steering,
    known_steering: Steering,
    /// The rounds of timed races that have begun before the load.
    rounds: usize,
    has_timed_known: bool,
    /// How many more keys, in how many more batches, pairs with too few races may get.
    spare_keys: usize,
    top_ups: usize,
}

impl Racing {
    pub(super) fn new(keys: usize) -> Self {
        Racing {
            steering: Steering::new(Purpose::Load, keys),
            known_steering: Steering::new(Purpose::Known, keys),
            rounds: 0,
            has_timed_known: false,
            spare_keys: keys,
            top_ups: TOP_UPS_MAX,
        }
    }

    pub(super) fn has_had_first_round(&self) -> bool {
        self.rounds > 0
    }

    /// The next races before the load; `None` once each pair has had its turn.
    pub(super) fn first(&mut self, analysis: &Analysis<'_>, scenarios: &[Sequence]) -> Option<Batch> {
        let Analysis { spec, trials, terms, .. } = analysis;
        if terms.steers && self.rounds == 0 {
            let others = scenarios.iter().filter(|it| terms.witnesses(it.pair()).is_empty());
            let steered = Vec::from_iter(terms.witnesses.iter().chain(others).cloned());
            if let Some(batch) = self.steering.next(spec, trials, &steered, terms) {
                return Some(batch);
            }
        }
        let most = [FIRST_RACES, usize::MAX].get(self.rounds).filter(|_| analysis.is_sound())?;
        self.rounds += 1;
        self.timed(analysis, scenarios, *most)
    }

    /// Further races of the pairs that have too few for a pass, unless the run cannot pass anyway.
    pub(super) fn top_up(&mut self, analysis: &Analysis<'_>, scenarios: &[Sequence]) -> Option<Batch> {
        self.top_ups = self.top_ups.checked_sub(1).filter(|_| may_pass(analysis))?;
        self.timed(analysis, scenarios, usize::MAX)
    }

    /// The next races of the accepted pairs, unless the run cannot pass anyway.
    pub(super) fn known(&mut self, analysis: &Analysis<'_>, scenarios: &[Sequence]) -> Option<Batch> {
        let Analysis { spec, trials, terms, .. } = analysis;
        if self.has_timed_known || scenarios.is_empty() || !may_pass(analysis) {
            return None;
        }
        if terms.steers
            && let Some(batch) = self.known_steering.next(spec, trials, scenarios, terms)
        {
            return Some(batch);
        }
        self.has_timed_known = true;
        let of_pair = |pair: &[usize; 2]| {
            let own = BTreeSet::from_iter(scenarios.iter().filter(|it| it.pair() == *pair));
            Vec::from_iter(
                own.iter()
                    .cycle()
                    .take(RACES_MIN + SPARE_ATTEMPTS)
                    .map(|it| (Purpose::Known, (*it).clone(), Aim::Overlap)),
            )
        };
        let pairs = BTreeSet::from_iter(scenarios.iter().map(Sequence::pair));
        Some(Batch::Races(Box::new(Vec::from_iter(pairs.iter().flat_map(of_pair)).into_iter())))
    }

    /// The races that the pairs lack, up to so many of each.
    fn timed(&mut self, analysis: &Analysis<'_>, scenarios: &[Sequence], most: usize) -> Option<Batch> {
        let mut races = Vec::new();
        for (pair, count, lacking) in shortfalls(analysis) {
            let mut own = BTreeSet::from_iter(analysis.terms.witnesses(pair));
            if own.is_empty() {
                own.extend(
                    scenarios.iter().filter(|it| it.pair() == pair && pairs::is_contested(analysis.spec, it)),
                );
            }
            races.extend(own.iter().cycle().skip(count).take(lacking.min(most)).map(|it| (*it).clone()));
        }
        races.truncate(self.spare_keys);
        self.spare_keys -= races.len();
        // The earlier rate is that of tries with any timing.
        let aim = if analysis.terms.is_again() { Aim::Nothing } else { Aim::Overlap };
        (!races.is_empty()).then(|| Batch::Races(with_controls(races.into_iter(), aim, analysis.trials)))
    }
}

/// The pairs that need further races, each with those that it has had, and those that it gets.
fn shortfalls(analysis: &Analysis<'_>) -> Vec<([usize; 2], usize, usize)> {
    let broken = analysis.broken_pairs();
    let shortfall = |(pair, count): ([usize; 2], usize)| {
        let needed = analysis.terms.needed(pair)?.timed;
        (count < needed && !broken.contains(&pair)).then(|| (pair, count, needed - count + SPARE_ATTEMPTS))
    };
    pairs::races(analysis).into_iter().filter_map(shortfall).collect()
}

/// How many pairs are done, and how long the others will take at the pace so far.
pub(super) fn progress(analysis: &Analysis<'_>) -> String {
    let keys = &analysis.trials.all;
    // A key counts until the next begins, but not while other files have their turn.
    let own_ns = |pair: &[Trial]| {
        let first_ns = pair[0].exchanges().next().map_or(pair[0].began_ns, |it| it.began_ns);
        pair[1].began_ns.saturating_sub(pair[0].began_ns).min(pair[0].busy_until_ns.saturating_sub(first_ns))
    };
    let spent_ns: u64 = keys.windows(2).map(own_ns).sum();
    let all = pairs::races(analysis).len();
    let open = shortfalls(analysis);
    let races: usize = open.iter().map(|(.., lacking)| lacking).sum();
    let left = Duration::from_nanos(spent_ns / keys.len().max(1) as u64 * races as u64);
    format!("racing; {} of {all} pairs are done, about {} s left", all - open.len(), left.as_secs() + 1)
}

/// How the races so far have fared.
pub(super) fn outcome(analysis: &Analysis<'_>) -> String {
    let raced = pairs::races(analysis).into_values().filter(|races| *races > 0).count();
    let result = if analysis.has_failed() { "it has a violation" } else { "no violation so far" };
    format!("{} raced; {result}", count(raced, "pair"))
}

fn may_pass(analysis: &Analysis<'_>) -> bool {
    analysis.is_sound() && !analysis.has_failed()
}
