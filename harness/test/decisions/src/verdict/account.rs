//! Accounts for everything that a run has listed.
//!
//! Each call, each restart of a store and each trial is counted once: as held, broken, not judged or not tried. A call or a
//! store has the worst result of its trials.

use std::collections::BTreeMap;
use std::fmt;

use ordeal_core::suite::{CallResult, Repetition};
use serde::Serialize;

use super::history::SuiteHistory;
use crate::evidence::repetition::speaks_for_stack;

/// What has come of something that was listed, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    NotTried,
    Held,
    NotJudged,
    /// It is not judged, and may hide a violation.
    Open,
    Broken,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Counts {
    pub(super) held: u64,
    pub(super) broken: u64,
    not_judged: u64,
    not_tried: u64,
    /// How many of those that are not judged leave the run undecided.
    open: u64,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Account {
    pub(super) calls: Counts,
    pub(super) stores: Counts,
    /// The repetitions that have tried new faults, and any other whose failure was examined.
    pub(super) trials: Counts,
    /// The standings of those, by their numbers.
    #[serde(skip)]
    standings: BTreeMap<u32, Standing>,
}

impl Account {
    /// `examined` has what the examinations have found, by the numbers of their repetitions.
    pub(super) fn of(history: &SuiteHistory, examined: &BTreeMap<u32, Standing>) -> Self {
        let before = |trial: &Repetition| (trial.number, history.standing_before_examination(trial));
        let mut standings = BTreeMap::from_iter(history.trials().map(before));
        for (&number, &found) in examined {
            let standing = standings.entry(number).or_insert(found);
            // An examination can clear a trial that has failed.
            *standing = if found == Standing::Held { found } else { found.max(*standing) };
        }

        let mut by_call = BTreeMap::new();
        for (number, call) in &history.call_ids {
            let standing = standings.get(number).copied().unwrap_or(Standing::NotTried);
            let worst = by_call.entry(call).or_insert(standing);
            *worst = standing.max(*worst);
        }
        let mut calls = Counts::of(by_call.values().copied());
        calls.not_tried += history.calls.listed().saturating_sub(by_call.len() as u64);

        let of_store = |restart: &String| {
            let of_trials = history.trials_with(restart).filter_map(|trial| standings.get(&trial.number));
            of_trials.max().copied().unwrap_or(Standing::NotTried)
        };
        let mut stores = Counts::of(history.restarts.iter().map(of_store));
        stores.not_tried += history.missed_restarts.len() as u64;
        Account { calls, stores, trials: Counts::of(standings.values().copied()), standings }
    }

    pub(super) fn has_held(&self, trial: &Repetition) -> bool {
        self.standings.get(&trial.number) == Some(&Standing::Held)
    }
}

impl Counts {
    fn of(standings: impl Iterator<Item = Standing>) -> Self {
        let mut counts = Counts::default();
        for standing in standings {
            match standing {
                Standing::NotTried => counts.not_tried += 1,
                Standing::Held => counts.held += 1,
                Standing::NotJudged | Standing::Open => counts.not_judged += 1,
                Standing::Broken => counts.broken += 1,
            }
            counts.open += u64::from(standing == Standing::Open);
        }
        counts
    }

    pub(super) fn total(&self) -> u64 {
        self.held + self.broken + self.not_judged + self.not_tried
    }
}

/// Leaves out what is zero: `5 held, 2 not tried`.
impl fmt::Display for Counts {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = [
            (self.held, "held"),
            (self.broken, "broken"),
            (self.not_judged, "not judged"),
            (self.not_tried, "not tried"),
        ];
        let phrases =
            all.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}"));
        out.write_str(&Vec::from_iter(phrases).join(", "))
    }
}

impl SuiteHistory {
    fn standing_before_examination(&self, trial: &Repetition) -> Standing {
        match self.call_results.get(&trial.number) {
            Some(CallResult::NotReached) => Standing::NotTried,
            Some(CallResult::Passed) => Standing::Held,
            Some(CallResult::NotJudged { is_open: true, .. }) => Standing::Open,
            // The examination of a failure says what it is.
            Some(CallResult::Failed | CallResult::NotJudged { .. }) => Standing::NotJudged,
            // A long delay only gives a note, so the suite's own result counts.
            Some(CallResult::NoTimeout { .. } | CallResult::TimedOut) | None => {
                if trial.faults.is_empty() {
                    Standing::NotTried
                } else if speaks_for_stack(trial, self.visibility) {
                    Standing::Held
                } else {
                    Standing::NotJudged
                }
            }
        }
    }
}
