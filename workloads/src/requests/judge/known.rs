//! Whether the races that `--known` accepts still go wrong.

use std::collections::BTreeSet;

use super::analysis::Analysis;
use super::case::{Case, is_judged};
use crate::requests::terms::RACES_MIN;
use crate::requests::trial::{Purpose, Trial};

/// A sentence for each accepted pair that has gone wrong, or has raced enough without that.
pub(super) fn notes<'t>(analysis: &Analysis<'t>) -> Vec<String> {
    let Analysis { spec, trials, terms, .. } = analysis;
    let note = |(&pair, purpose): (&[usize; 2], Purpose)| {
        let is_own =
            |it: &Trial| it.purpose == purpose && it.writes.len() > 1 && it.scenario().pair() == pair;
        let keys = trials.all.iter().filter(|it| is_own(it) && is_judged(spec, it)).count();
        let explained = Vec::from_iter(analysis.explained.iter().filter(|it| is_own(it.trial)));
        let has_failed = |it: &&&Case<'t>| !it.trial.was_held() && it.failure(spec, trials).is_some();
        let wrong = analysis.suspects.iter().filter(|it| is_own(it.case.trial)).count()
            + explained.iter().filter(has_failed).count();
        let name = spec.file.pair_name(pair);
        if wrong > 0 {
            Some(format!("the known race of {name} still went wrong, on {wrong} of {keys} keys"))
        } else if keys >= RACES_MIN && explained.len() == keys {
            Some(format!(
                "the known race of {name} went wrong on none of {keys} keys. If it is fixed, stop accepting it"
            ))
        } else {
            None
        }
    };
    let pairs = BTreeSet::from_iter(terms.known.iter().chain(&terms.known_repeats));
    let known = pairs.into_iter().map(|pair| (pair, Purpose::Known));
    known.chain(terms.failing.iter().map(|pair| (pair, Purpose::Load))).filter_map(note).collect()
}

/// The names of the pairs of which only the races with one request id are accepted.
pub(super) fn only_as_repeats(Analysis { spec, terms, .. }: &Analysis<'_>) -> Vec<String> {
    let repeats = terms.known_repeats.iter().filter(|pair| !terms.known.contains(pair));
    repeats.map(|pair| spec.file.pair_name(*pair)).collect()
}
