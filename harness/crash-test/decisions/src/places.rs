//! The place of a crash in the program: the shapes of the calls around it, and whether something was just acknowledged.
//!
//! Only calls on the disk of the last one count. The interleavings of several nodes would multiply the places.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

use ordeal_core::sorting::sort_by_key;
use ordeal_nemesis::disk::FileCall;

use crate::crash::Moment;
use crate::run::RecordedRun;
use crate::shape::combine;

pub(crate) struct Places {
    /// The place of each prefix, as a hash.
    pub(crate) classes: Vec<u64>,
    /// All prefixes. It begins with one of each place, the most promising first.
    pub(crate) order: Vec<usize>,
    /// The same with the most visited places first.
    pub(crate) usual_first: Vec<usize>,
}

impl Places {
    pub(crate) fn of(run: &RecordedRun<'_>, first_write: u64) -> Places {
        let calls = &run.recording.calls;
        let mut classes = vec![0; calls.len() + 1];
        let mut is_routine = vec![true; calls.len() + 1];
        let mut frequencies = vec![usize::MAX; calls.len() + 1];
        let mut calls_by_shape: HashMap<u64, usize> = HashMap::new();
        for shape in &run.shapes {
            *calls_by_shape.entry(*shape).or_default() += 1;
        }
        for disk in 0..run.recording.bases.len() {
            let on_disk: Vec<usize> = (0..calls.len()).filter(|call| calls[*call].disk == disk).collect();
            for (index, last_call) in on_disk.iter().enumerate() {
                let prefix = last_call + 1;
                let around = &on_disk[index.saturating_sub(1)..on_disk.len().min(index + 2)];
                let shapes = around.iter().map(|call| run.shapes[*call]);
                frequencies[prefix] =
                    shapes.clone().map(|shape| calls_by_shape[&shape]).fold(usize::MAX, usize::min);
                classes[prefix] = combine(shapes.chain([run.acknowledges_after(prefix).into()]));
                is_routine[prefix] = !around.iter().any(|call| changes_whole_file(&calls[*call].call));
            }
        }

        let mut order = ranked_examples(run, &classes, &is_routine, &frequencies, first_write);
        let examples: HashSet<usize> = order.iter().copied().collect();
        order.extend((0..=calls.len()).filter(|prefix| !examples.contains(prefix)));

        let mut visits: HashMap<u64, usize> = HashMap::new();
        for class in &classes {
            *visits.entry(*class).or_default() += 1;
        }
        let mut usual_first = order.clone();
        sort_by_key(&mut usual_first[..examples.len()], |prefix| Reverse(visits[&classes[*prefix]]));
        Places { classes, order, usual_first }
    }
}

/// Snapshots, compactions and rotations make such calls.
fn changes_whole_file(call: &FileCall) -> bool {
    matches!(call, FileCall::Names(_) | FileCall::Resize { .. })
}

/// One prefix of each place. A place ranks lower if it is routine, has nothing to lose, or ends like an earlier one.
/// Of equal places, those at a rare call come first. `frequencies` has, for each prefix, how often the run makes the
/// rarest of the calls around it.
fn ranked_examples(
    run: &RecordedRun<'_>,
    classes: &[u64],
    is_routine: &[bool],
    frequencies: &[usize],
    first_write: u64,
) -> Vec<usize> {
    // The order of the hashes spreads the places over the run.
    let mut by_place: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
    for (prefix, class) in classes.iter().enumerate() {
        by_place.entry(*class).or_default().push(prefix);
    }
    // At the first visit to a place, there is often nothing to lose yet.
    let mut examples = Vec::from_iter(by_place.values().map(|visits| visits[visits.len() / 2]));
    sort_by_key(&mut examples, |prefix| frequencies[*prefix]);

    let mut counts: HashMap<(Option<&u64>, bool), usize> = HashMap::new();
    let mut ranked = Vec::new();
    for prefix in examples {
        let is_early = run.acknowledged(Moment::last_with(prefix)) < first_write;
        let with_same_last_call = counts.entry((run.shapes[..prefix].last(), is_early)).or_default();
        let rank = *with_same_last_call + usize::from(is_routine[prefix]) + usize::from(is_early);
        ranked.push(((rank, is_early), prefix));
        *with_same_last_call += 1;
    }
    sort_by_key(&mut ranked, |(rank, _)| *rank);
    ranked.into_iter().map(|(_, prefix)| prefix).collect()
}
