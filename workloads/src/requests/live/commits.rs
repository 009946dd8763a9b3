//! Chooses the faults at commits: each write loses the answer to each commit, has it fail, and is cut off after it.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ordeal_core::{CommitFault, Interruption};

use super::batch::{Action, Batch, Job, leading, reads};
use super::session::Session;
use super::timing::Aim;
use super::tour;
use crate::requests::judge::analysis::KEYS_MIN;
use crate::requests::judge::commits::commits;
use crate::requests::judge::spec::Specification;
use crate::requests::trial::{Purpose, RequestStep, Role, Sequence, Trials};

/// No key begins after this time.
pub(super) const TIME: Duration = Duration::from_secs(60);
/// No write reaches this fault, so it only shows the calls.
const NO_FAULT: Interruption = Interruption { commit: usize::MAX, kind: CommitFault::Fail };

/// Sends each setup without a fault, and leaves it out. That shows its commits, and the states that it may leave.
pub(super) fn setups(spec: &Specification<'_>) -> Batch {
    let mut keys = Vec::new();
    for Sequence { lead, writes } in tour::double_setups(spec.file) {
        for writes in [writes[..1].to_vec(), Vec::new()] {
            let key = (Purpose::Creation, Sequence { lead: lead.clone(), writes }, Aim::Interrupt(NO_FAULT));
            keys.extend(std::iter::repeat_n(key, KEYS_MIN));
        }
    }
    Batch::LoneRaces(Box::new(keys.into_iter()))
}

/// Each fault comes on as many keys as confirm a violation. The last commit of each write comes first: if a protocol is
/// only known by its turns, most earlier ones are reads.
pub(super) fn faults(spec: &Specification<'_>, trials: &Trials) -> Batch {
    let mut keys = Vec::new();
    for (purpose, sequence, count) in commits(spec, trials) {
        for (rank, commit) in (0..count).rev().enumerate() {
            let aims = CommitFault::ALL.map(|kind| [Aim::Interrupt(Interruption { commit, kind }); KEYS_MIN]);
            keys.extend(aims.concat().into_iter().map(|aim| (rank, (purpose, sequence.clone(), aim))));
        }
    }
    keys.sort_by_key(|(rank, _)| *rank);
    let begun = Instant::now();
    let keys = keys.into_iter().map(|(_, key)| key);
    Batch::LoneRaces(Box::new(keys.take_while(move |_| begun.elapsed() < TIME)))
}

/// After all other requests, reads the keys of the setups, and repeats each interrupted write as a new request. Fresh
/// keys show what that gets with and without the first one.
pub(super) fn aftermath(session: &Session, trials: &Trials) -> Batch {
    let last = |write: RequestStep| Action::Send(0, Role::Last, RequestStep { n: 1, ..write });
    let mut jobs = Vec::new();
    let mut interrupted = BTreeSet::new();
    for trial in &trials.all {
        if trial.purpose == Purpose::Creation {
            jobs.push(Job::new(trial.key.clone(), trial.purpose, reads(session, 0, Role::Late)));
        } else if let Some((_, write)) = trial.interruption() {
            jobs.push(Job::new(trial.key.clone(), trial.purpose, [last(write.step)]));
            interrupted.insert((trial.sequence([]).lead, write.step));
        }
    }
    for (lead, write) in interrupted {
        for earlier in [None, Some(Action::Send(0, Role::Write, write))] {
            let actions = leading(&lead, 0).chain(earlier).chain([last(write)]);
            jobs.push(Job::new(session.fresh_key(), Purpose::Probe, actions));
        }
    }
    Batch::AtOnce(jobs)
}
