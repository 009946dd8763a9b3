//! Searches for the adjustments of unknown outcome that explain some premiums.
//!
//! The premiums that clients saw suggest which of them took effect. That guess only orders the search: first come the
//! subsets that differ from it in few places.

use std::collections::BTreeSet;
use std::time::Instant;

/// The most steps of one search, and how many lie between two looks at the clock.
const STEPS_MAX: u64 = 20_000_000;
const CLOCK_STEPS: u64 = 4_096;
/// The numbers of departures from the guess that are tried in turn.
const DEPARTURES: [usize; 5] = [0, 1, 2, 4, usize::MAX];

/// An adjustment that may have taken effect.
pub(super) struct Term {
    pub(super) amount: i64,
    /// The places of the sums to which it adds.
    pub(super) sums: Vec<usize>,
    pub(super) is_likely: bool,
}

/// The search has run out of steps or time.
pub(super) struct GaveUp;

/// The amounts that lead from one seen premium to another: alone, or with one other amount that does not.
pub(super) fn filling_gaps(seen: &BTreeSet<i64>, amounts: &[i64]) -> Vec<i64> {
    let is_gap = |sum: i64| seen.iter().any(|before| seen.contains(&before.wrapping_add(sum)));
    let (mut filling, others): (Vec<i64>, Vec<i64>) = amounts.iter().partition(|&&amount| is_gap(amount));
    for (place, &one) in others.iter().enumerate() {
        filling.extend(
            others[..place].iter().filter(|&&other| is_gap(one + other)).flat_map(|&other| [other, one]),
        );
    }
    filling
}

/// The places of some terms that make these sums, if there are any.
pub(super) fn find(
    terms: &[Term],
    sums: &[i64],
    deadline: Option<Instant>,
) -> Result<Option<Vec<usize>>, GaveUp> {
    let mut reach = vec![vec![(0, 0); sums.len()]; terms.len() + 1];
    for (place, term) in terms.iter().enumerate().rev() {
        reach[place] = reach[place + 1].clone();
        for &sum in &term.sums {
            reach[place][sum].0 += term.amount.min(0);
            reach[place][sum].1 += term.amount.max(0);
        }
    }
    let mut search = Search { terms, reach, rest: sums.to_vec(), chosen: Vec::new(), steps: 0, deadline };
    for departures in DEPARTURES {
        if search.from(0, departures)? {
            return Ok(Some(search.chosen));
        }
    }
    Ok(None)
}

struct Search<'t> {
    terms: &'t [Term],
    /// The least and the most that the terms from each place on can add to each sum.
    reach: Vec<Vec<(i64, i64)>>,
    rest: Vec<i64>,
    chosen: Vec<usize>,
    steps: u64,
    deadline: Option<Instant>,
}

impl Search<'_> {
    fn from(&mut self, place: usize, departures: usize) -> Result<bool, GaveUp> {
        self.steps += 1;
        let is_late = || self.deadline.is_some_and(|deadline| Instant::now() >= deadline);
        if self.steps > STEPS_MAX || (self.steps.is_multiple_of(CLOCK_STEPS) && is_late()) {
            return Err(GaveUp);
        }
        if self.rest.iter().zip(&self.reach[place]).any(|(rest, (least, most))| rest < least || rest > most) {
            return Ok(false);
        }
        let Some(term) = self.terms.get(place) else { return Ok(true) };
        for (is_taken, departures) in
            [(term.is_likely, Some(departures)), (!term.is_likely, departures.checked_sub(1))]
        {
            let Some(departures) = departures else { break };
            let amount = if is_taken { term.amount } else { 0 };
            term.sums.iter().for_each(|&sum| self.rest[sum] -= amount);
            if self.from(place + 1, departures)? {
                if is_taken {
                    self.chosen.push(place);
                }
                return Ok(true);
            }
            term.sums.iter().for_each(|&sum| self.rest[sum] += amount);
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Rng;

    use super::*;

    fn terms(is_likely: impl Fn(usize) -> bool) -> Vec<Term> {
        let rng = &mut Rng::new(1);
        let mut amount = || rng.below(1 << 50) as i64 - (1 << 49);
        (0..70).map(|place| Term { amount: amount(), sums: vec![0], is_likely: is_likely(place) }).collect()
    }

    #[test]
    fn a_nearly_right_guess_decides_many_terms_and_a_useless_one_obeys_the_deadline() {
        let guessed = terms(|place| place % 2 == 0 && place != 10 && place != 40);
        let sum = guessed.iter().step_by(2).map(|term| term.amount).sum();
        assert!(matches!(find(&guessed, &[sum], None), Ok(Some(chosen)) if chosen.len() == 35));
        assert!(find(&terms(|_| false), &[sum], Some(Instant::now())).is_err());
    }

    #[test]
    fn an_amount_fills_a_gap_alone_or_with_another() {
        let seen = BTreeSet::from([0, 100, 1_111]);
        assert_eq!(filling_gaps(&seen, &[11, 100, 7, 1_000]), [100, 11, 1_000]);
    }
}
