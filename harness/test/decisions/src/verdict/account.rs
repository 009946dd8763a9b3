//! Accounts for everything that a run has listed, and derives the verdict from the counts.
//!
//! Each call, each restart of a store and each trial is counted once: as held, broken, not judged or not tried. A call or a
//! store has the worst result of its trials.

use std::collections::BTreeMap;
use std::fmt;

use ordeal_core::Verdict;
use ordeal_core::internal::suite::{CallResult, Examination, Purpose, Repetition};
use serde::Serialize;

use super::history::SuiteHistory;
use crate::evidence::repetition::speaks_for_stack;

/// What has come of something that was listed, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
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

#[derive(Debug, Serialize)]
pub(super) struct Account {
    pub(super) calls: Counts,
    pub(super) stores: Counts,
    /// The repetitions that have tried new faults, and any other whose failure was examined.
    pub(super) trials: Counts,
}

impl Account {
    pub(super) fn of(history: &SuiteHistory) -> Self {
        let standings = history.standings();
        let mut by_call = BTreeMap::new();
        for (number, call) in &history.call_ids {
            let standing = standings.get(number).copied().unwrap_or(Standing::NotTried);
            let worst = by_call.entry(call).or_insert(standing);
            *worst = standing.max(*worst);
        }
        let mut calls = Counts::of(by_call.values().copied());
        calls.not_tried += history.calls.listed().saturating_sub(by_call.len() as u64);

        let of_store = |restart: &String| {
            let has_restart = |trial: &&Repetition| trial.faults.iter().any(|fault| fault.fault == *restart);
            let trials = history.trials().filter(has_restart);
            trials
                .filter_map(|trial| standings.get(&trial.number))
                .max()
                .copied()
                .unwrap_or(Standing::NotTried)
        };
        let mut stores = Counts::of(history.restarts.iter().map(of_store));
        stores.not_tried += history.missed_restarts.len() as u64;
        Account { calls, stores, trials: Counts::of(standings.into_values()) }
    }

    /// The verdict about a suite that can be used, and for which faults were requested.
    pub(super) fn verdict(&self) -> Verdict {
        if self.trials.broken > 0 {
            Verdict::Invalid
        } else if self.trials.open > 0 || self.stores.not_tried > 0 || self.trials.held == 0 {
            Verdict::Unknown
        } else {
            Verdict::Valid
        }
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
    /// The standing of each trial, and of any other repetition that was examined, by their numbers.
    fn standings(&self) -> BTreeMap<u32, Standing> {
        let mut standings = BTreeMap::new();
        for trial in self.with_purpose(Purpose::Faults) {
            standings.insert(trial.number, self.standing_before_examination(trial));
        }
        for &(number, result) in &self.examined {
            let found = self.standing_after(number, result);
            let standing = standings.entry(number).or_insert(found);
            *standing = if result == Examination::Late { found } else { found.max(*standing) };
        }
        standings
    }

    fn standing_before_examination(&self, trial: &Repetition) -> Standing {
        match self.call_results.get(&trial.number) {
            // A long delay only gives a note, so the suite's own result counts.
            Some(CallResult::NoTimeout { .. } | CallResult::TimedOut) | None => {}
            Some(result) => return standing_at_call(result),
        }
        if trial.faults.is_empty() {
            Standing::NotTried
        } else if speaks_for_stack(trial, self.visibility) {
            Standing::Held
        } else {
            Standing::NotJudged
        }
    }

    fn standing_after(&self, number: u32, result: Examination) -> Standing {
        let (number, result) = match result {
            Examination::SameCause { first } => {
                let confirmed = self.examined.iter().find(|(earlier, _)| *earlier == first);
                confirmed.copied().unwrap_or((number, result))
            }
            _ => (number, result),
        };
        if self.anomaly(number, result).is_some() {
            Standing::Broken
        } else if self.open_question(number, result).is_some() {
            Standing::Open
        } else if result == Examination::Late {
            Standing::Held
        } else {
            Standing::NotJudged
        }
    }
}

fn standing_at_call(result: &CallResult) -> Standing {
    match result {
        CallResult::NotReached => Standing::NotTried,
        CallResult::Passed => Standing::Held,
        CallResult::NotJudged { is_open: true, .. } => Standing::Open,
        // The examination of a failure says what it is.
        CallResult::Failed
        | CallResult::NotJudged { .. }
        | CallResult::NoTimeout { .. }
        | CallResult::TimedOut => Standing::NotJudged,
    }
}
