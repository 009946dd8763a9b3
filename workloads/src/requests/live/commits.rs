//! Chooses the faults at commits: each write loses the answer to each commit, has it fail, and is cut off after it.

use std::time::{Duration, Instant};

use ordeal_core::{CommitFault, Interruption};

use super::jobs::Batch;
use super::timing::Aim;
use crate::requests::judge::analysis::KEYS_MIN;
use crate::requests::judge::schedules::Schedules;
use crate::requests::judge::spec::Specification;
use crate::requests::trial::{Purpose, Trials};

/// No key begins after this time.
pub(super) const TIME: Duration = Duration::from_secs(60);

/// Each fault comes on as many keys as confirm a violation. The last commit of each write comes first: if a protocol is
/// only known by its turns, most earlier ones are reads.
pub(super) fn batch(spec: &Specification<'_>, trials: &Trials) -> Batch {
    let mut keys = Vec::new();
    for (sequence, commits) in Schedules::of(spec, trials).commits() {
        for (rank, commit) in (0..commits).rev().enumerate() {
            let aims = CommitFault::ALL
                .into_iter()
                .flat_map(|kind| [Aim::Interrupt(Interruption { commit, kind }); KEYS_MIN]);
            keys.extend(aims.map(|aim| (rank, (Purpose::Load, sequence.clone(), aim))));
        }
    }
    keys.sort_by_key(|(rank, _)| *rank);
    let begun = Instant::now();
    Batch::LoneRaces(Box::new(
        keys.into_iter().map(|(_, key)| key).take_while(move |_| begun.elapsed() < TIME),
    ))
}
