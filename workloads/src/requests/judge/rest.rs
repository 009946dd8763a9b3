//! Tells from repeated reads when the state of a service with workers rests.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::Share;

use super::masks::{Field, differing_fields, leaves};
use crate::requests::trial::{Exchange, Purpose, Trial, Trials};

/// The pauses between the reads that measure how late an effect comes. What still changes in the last one never rests.
pub(in crate::requests) const PAUSES_MS: [u64; 8] = [25, 25, 50, 100, 200, 400, 800, 1_600];
const WAIT_MS_MIN: u64 = 100;

fn changed(before: &Exchange, after: &Exchange) -> BTreeSet<Field> {
    differing_fields(after.step.request, &before.answer.body, &after.answer.body)
}

/// The reads of a key that were answered, by request and node.
fn series(trial: &Trial) -> impl Iterator<Item = Vec<&Exchange>> {
    let mut series: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for read in trial.early.iter().chain(&trial.late).filter(|it| it.is_decided()) {
        series.entry((read.step, &read.node)).or_default().push(read);
    }
    series.into_values()
}

/// The fields of a series that never rest: they change in the last pause, or return to an earlier value, as the time that
/// a search took does. An effect stays.
fn restless(reads: &[&Exchange]) -> BTreeSet<Field> {
    let mut fields = BTreeSet::new();
    for (at, step) in reads.windows(2).enumerate() {
        let mut moved = changed(step[0], step[1]);
        if at + 2 < reads.len() {
            let unlike = Vec::from_iter(reads[..at].iter().map(|earlier| changed(earlier, step[1])));
            moved.retain(|field| unlike.iter().any(|it| !it.contains(field)));
        }
        fields.extend(moved);
    }
    fields
}

/// How long a key waits after the status 202: twice as long as the latest effect took to show.
pub(in crate::requests) fn wait_ms(trials: &Trials) -> u64 {
    let all =
        Vec::from_iter(trials.of_purpose(Purpose::Proof).filter(|it| !it.late.is_empty()).flat_map(series));
    let restless = BTreeSet::from_iter(all.iter().flat_map(|reads| restless(reads)));
    let mut wait_ms = WAIT_MS_MIN;
    for reads in all {
        let [first, .., last] = reads[..] else { continue };
        if let Some(at) = reads.iter().rposition(|it| !changed(it, last).is_subset(&restless)) {
            wait_ms = wait_ms.max(2 * (WAIT_MS_MIN + (reads[at + 1].ended_ns - first.ended_ns) / 1_000_000));
        }
    }
    wait_ms
}

/// Whether a field has changed between the last two reads of some of these keys. One that has on all never rests.
pub(in crate::requests) fn is_moving(keys: &[&Trial]) -> bool {
    let mut fields: BTreeMap<Field, Share> = BTreeMap::new();
    for reads in keys.iter().flat_map(|trial| series(trial)) {
        let [.., before, last] = reads[..] else { continue };
        let changed = changed(before, last);
        for path in leaves(&last.answer.body.value()).into_keys() {
            let field = (last.step.request, path);
            let has_changed = changed.contains(&field);
            fields.entry(field).or_default().add(has_changed);
        }
    }
    fields.values().any(|it| 0 < it.hits && it.hits < it.runs)
}
