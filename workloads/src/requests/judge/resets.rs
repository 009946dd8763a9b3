//! Finds the counters that go back on most keys while nothing else changes, as a revision does that a restart resets.
//!
//! Only the owner of a service knows whether such a counter should survive. So it proves no loss, and allows no pass.

use std::collections::BTreeMap;

use super::masks::{Field, Leaves, differences, excess_at, leaves};
use crate::requests::exact::Compact;
use crate::requests::trial::{Exchange, Trials};

/// It must show on one of this many keys. A lost write only shows on the keys that were written just before a fault.
const KEYS_PER_RESET_MAX: usize = 4;

/// `compared`: what is compared of an answer.
pub(super) fn find(trials: &Trials, compared: &dyn Fn(&Exchange) -> Compact) -> Vec<Field> {
    let mut keys = 0;
    let mut resets: BTreeMap<Field, usize> = BTreeMap::new();
    for trial in trials.read_after_faults() {
        keys += 1;
        for early in trial.early.iter().filter(|it| it.is_success()) {
            let late = trial.late.iter().rfind(|it| it.step == early.step && it.status() == early.status());
            let Some(late) = late.filter(|late| late.answer.body != early.answer.body) else { continue };
            if let Some(path) =
                sole_decrease(&leaves(&compared(early).value()), &leaves(&compared(late).value()))
            {
                *resets.entry((early.step.request, path)).or_default() += 1;
            }
        }
    }
    resets.retain(|_, count| *count > 1 && *count * KEYS_PER_RESET_MAX > keys);
    resets.into_keys().collect()
}

/// The only path at which two answers differ, if its numbers have become less.
fn sole_decrease(early: &Leaves, late: &Leaves) -> Option<Vec<String>> {
    let [path] = Vec::from_iter(differences(early, late)).try_into().ok()?;
    (excess_at(&path, early, late)? > 0.0).then_some(path)
}
