//! Chooses the part of a history that a report lists: all of a short one, else the events around the violations and
//! the faults, else the beginning.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_core::{HarnessEvent, History, Judgement};
use ordeal_formats::ReadOptions;

use crate::history::{HistoryJudged, around, cited, is_within, merged, read_again};

/// The most events listed, unless there are very many violations or faults.
const EVENTS_MAX: u64 = 20_000;
/// Large events are limited to about this much of the file.
const BYTES_MAX: u64 = 8 << 20;
/// The fewest events on either side of a violation or a fault, however many there are.
const RADIUS_MIN: u64 = 5;

pub(super) fn part(
    path: &Path,
    options: &ReadOptions,
    judgement: &Judgement,
    file: &HistoryJudged,
) -> History {
    let kept = &file.history.events;
    let operations = file.totals.ok + file.totals.fail + file.totals.info;
    let of_harness = kept.iter().filter(|event| event.process.client().is_none()).count();
    let all = 2 * operations + of_harness as u64;
    let event_bytes = path.metadata().map_or(0, |file| file.len()) / all.max(1);
    let edges = kept.iter().filter(|it| {
        matches!(HarnessEvent::of(it), Some(HarnessEvent::Injected(_) | HarnessEvent::Heal { .. }))
    });
    let groups = [cited(&judgement.findings), edges.map(|it| it.index).collect()];
    let wanted = ranges(&groups, all, EVENTS_MAX.min(BYTES_MAX / event_bytes.max(1)));
    let is_whole = kept.len() as u64 >= all;
    // Standard input cannot be read again.
    let read = (!is_whole && path.is_file()).then(|| read_again(path, options, &wanted));
    let from_memory = || kept.iter().filter(|event| is_within(&wanted, event.index)).cloned().collect();
    History { events: read.flatten().unwrap_or_else(from_memory), truncated: None }
}

/// Ranges around the indices of these groups, which share about `limit` of `all` events.
fn ranges(groups: &[BTreeSet<u64>], all: u64, limit: u64) -> Vec<(u64, u64)> {
    let groups = Vec::from_iter(groups.iter().filter(|it| !it.is_empty()));
    if all <= limit {
        return vec![(0, u64::MAX)];
    }
    if groups.is_empty() {
        return vec![(0, limit.saturating_sub(1))];
    }
    let share = limit / groups.len() as u64;
    let widest = |group: &&BTreeSet<u64>| {
        let mut radius = share / 2;
        loop {
            let ranges = around(group, radius.max(RADIUS_MIN));
            if radius <= RADIUS_MIN
                || ranges.iter().map(|(first, last)| last - first + 1).sum::<u64>() <= share
            {
                return ranges;
            }
            radius = radius * 9 / 10;
        }
    };
    merged(BTreeSet::from_iter(groups.iter().flat_map(widest)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_history_is_listed_around_every_violation_and_every_fault() {
        let cited = [BTreeSet::from([5_000, 900_000]), BTreeSet::new()];
        assert_eq!(ranges(&cited, 1_000_000, 42), [(4_990, 5_010), (899_990, 900_010)]);
        assert_eq!(ranges(&cited, 1_000_000, 1), [(4_995, 5_005), (899_995, 900_005)]);
        let with_faults = [BTreeSet::from([5_000]), BTreeSet::from([70, 5_020])];
        assert_eq!(ranges(&with_faults, 1_000_000, 84), [(60, 80), (4_982, 5_030)]);
        assert_eq!(ranges(&[], 1_000_000, 42), [(0, 41)]);
        assert_eq!(ranges(&cited, 42, 42), [(0, u64::MAX)]);
    }
}
