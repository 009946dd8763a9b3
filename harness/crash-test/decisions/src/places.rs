//! The place of a crash in the program: the shapes of the calls around it, and whether something was just acknowledged.
//!
//! Only calls on the disk of the last one count. The interleavings of several nodes would multiply the places.

use std::collections::{BTreeMap, HashMap, HashSet};

use ordeal_core::sorting::sort_by_key;
use ordeal_nemesis::internal::disk::FileCall;

use super::crash::Moment;
use super::run::Run;
use super::shape::combine;

pub(super) struct Places {
    /// By prefix.
    pub(super) classes: Vec<u64>,
    /// All prefixes. It begins with one of each place, the most promising first.
    pub(super) order: Vec<usize>,
}

impl Places {
    pub(super) fn of(run: &Run<'_>, first_write: u64) -> Places {
        let calls = &run.recording.calls;
        let mut classes = vec![0; calls.len() + 1];
        // Snapshots, compactions and rotations change files as a whole.
        let mut is_routine = vec![true; calls.len() + 1];
        for disk in 0..run.recording.bases.len() {
            let own = Vec::from_iter((0..calls.len()).filter(|call| calls[*call].disk == disk));
            for (at, last) in own.iter().enumerate() {
                let around = &own[at.saturating_sub(1)..own.len().min(at + 2)];
                let shapes = around.iter().map(|call| run.shapes[*call]);
                classes[last + 1] = combine(shapes.chain([run.acknowledges_after(last + 1).into()]));
                is_routine[last + 1] = !around
                    .iter()
                    .any(|call| matches!(calls[*call].call, FileCall::Names(_) | FileCall::Resize { .. }));
            }
        }
        // The order of the hashes spreads the places over the run.
        let mut prefixes: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
        classes
            .iter()
            .enumerate()
            .for_each(|(prefix, class)| prefixes.entry(*class).or_default().push(prefix));
        let mut counts: HashMap<Option<&u64>, usize> = HashMap::new();
        let mut ranked = Vec::new();
        // At the first visit to a place, there is often nothing to lose yet.
        for prefix in prefixes.values().map(|all| all[all.len() / 2]) {
            let with_same_call = counts.entry(run.shapes[..prefix].last()).or_default();
            let is_early = run.acknowledged(Moment::last_with(prefix)) < first_write;
            let rank = *with_same_call + usize::from(is_routine[prefix]) + usize::from(is_early);
            ranked.push(((rank, is_early), prefix));
            *with_same_call += 1;
        }
        sort_by_key(&mut ranked, |(rank, _)| *rank);
        let mut seen = HashSet::new();
        let order = ranked.into_iter().map(|(_, prefix)| prefix).chain(0..=calls.len());
        Places { classes, order: order.filter(|prefix| seen.insert(*prefix)).collect() }
    }
}
