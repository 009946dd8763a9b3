//! Tells from repeated reads when the state of a service with workers rests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ordeal_core::Share;

use super::masks::{Field, differing_fields, leaves};
use crate::requests::trial::{Exchange, Trial, Trials};

/// The pauses between the reads that measure how late an effect comes. What still changes in the last one never rests.
pub(in crate::requests) const PAUSES_MS: [u64; 8] = [25, 25, 50, 100, 200, 400, 800, 1_600];
/// So many jobs may be pending at once. The lag is measured with as many, because they may share one worker.
pub(in crate::requests) const BACKLOG: usize = 8;
/// As many keys again follow each other by this time, because a worker may only wake now and then.
pub(in crate::requests) const STAGGER: Duration = Duration::from_millis(200);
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

/// The keys on which the lag was measured.
pub(super) fn probes(trials: &Trials) -> impl Iterator<Item = &Trial> {
    trials.all.iter().filter(|it| it.measures_lag())
}

/// The numbers that return to an earlier value on some key, as the time that a search took does. A word that returns,
/// such as `running` after a restart, is the work of a job.
fn flickering(trials: &Trials) -> BTreeSet<Field> {
    let mut fields = BTreeSet::new();
    for reads in probes(trials).flat_map(series) {
        for (at, step) in reads.windows(2).enumerate() {
            let has_returned =
                |field: &Field| reads[..at].iter().any(|earlier| !changed(earlier, step[1]).contains(field));
            let is_number = |(_, path): &Field| {
                let values = leaves(&step[1].answer.body.value()).remove(path).unwrap_or_default();
                values.iter().any(|it| it.trim_start_matches('"').starts_with(|c: char| c.is_ascii_digit()))
            };
            let moved = &changed(step[0], step[1]) - &fields;
            fields.extend(moved.into_iter().filter(|field| has_returned(field) && is_number(field)));
        }
    }
    fields
}

/// How long a key waits after the status 202: twice as long as the latest effect took to show.
pub(in crate::requests) fn wait_ms(trials: &Trials) -> u64 {
    let flickering = flickering(trials);
    let mut wait_ms = WAIT_MS_MIN;
    for trial in probes(trials) {
        let written_ns = trial.writes.last().or(trial.lead.last()).map_or(trial.began_ns, |it| it.ended_ns);
        for reads in series(trial) {
            let [.., before, last] = reads[..] else { continue };
            let restless = &changed(before, last) | &flickering;
            if let Some(at) = reads.iter().rposition(|it| !changed(it, last).is_subset(&restless)) {
                wait_ms = wait_ms.max(2 * reads[at + 1].ended_ns.saturating_sub(written_ns) / 1_000_000);
            }
        }
    }
    wait_ms
}

/// Whether a field has changed between the last two reads of some of these keys. One that has on all never rests.
pub(in crate::requests) fn is_moving(trials: &Trials, keys: &[&Trial]) -> bool {
    let flickering = flickering(trials);
    let mut fields: BTreeMap<Field, Share> = BTreeMap::new();
    for reads in keys.iter().flat_map(|trial| series(trial)) {
        let [.., before, last] = reads[..] else { continue };
        let changed = &changed(before, last) - &flickering;
        for path in leaves(&last.answer.body.value()).into_keys() {
            let field = (last.step.request, path);
            let has_changed = changed.contains(&field);
            fields.entry(field).or_default().add(has_changed);
        }
    }
    fields.values().any(|it| 0 < it.hits && it.hits < it.runs)
}
