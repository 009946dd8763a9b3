//! Finds the violations and the doubts of a run, and derives the verdict from them. Nothing here builds or reads text.

use std::collections::BTreeMap;

use ordeal_core::Verdict;
use ordeal_core::suite::{CallResult, Difference, Examination, Purpose, Reconnection, Repetition};

use super::account::{Account, Standing};
use super::doubt::{Doubt, PartialWrite, Scope};
use super::history::SuiteHistory;
use crate::evidence::promises::is_violation;
use crate::evidence::repetition::may_be_leftovers;

/// A confirmed failure that breaks a rule, with all its evidence.
pub(super) enum Violation<'a> {
    WrongAnswer { last: &'a Repetition, recurred: u32 },
    FalseRefusal { last: &'a Repetition, rejection: &'a Difference },
    HalfApplied(PartialWrite<'a>),
    NeverCompleted { last: &'a Repetition },
    Stuck { reconnection: Reconnection, recurred: u32 },
    NoRecovery { last: &'a Repetition },
}

#[derive(Default)]
pub(super) struct Decision<'a> {
    /// Each with its trial, which has a fault.
    pub(super) violations: Vec<(&'a Repetition, Violation<'a>)>,
    /// The first says most.
    pub(super) doubts: Vec<Doubt<'a>>,
    pub(super) account: Account,
    /// The worst result of each repetition that was examined.
    examined: BTreeMap<u32, Standing>,
}

impl<'a> Decision<'a> {
    pub(super) fn of(history: &'a SuiteHistory) -> Self {
        let mut decision = Decision::default();
        decision.doubts.extend(history.unreadable.map(Doubt::Unreadable));
        if !history.is_usable() {
            decision.doubts.push(Doubt::Unusable);
        }
        for &(number, result) in &history.examined {
            let found = decision.add_examination(history, number, result);
            let found = found.unwrap_or_else(|| decision.open(Doubt::Incomplete(number)));
            let worst = decision.examined.entry(number).or_insert(found);
            *worst = found.max(*worst);
        }
        for (&number, result) in &history.call_results {
            decision.add_call(history, number, result);
        }
        decision.account = Account::of(history, &decision.examined);
        decision.add_gaps(history);
        decision
    }

    pub(super) fn verdict(&self) -> Verdict {
        if !self.violations.is_empty() && self.first_doubt(Scope::Run).is_none() {
            Verdict::Invalid
        } else if self.doubts.is_empty() {
            Verdict::Valid
        } else {
            Verdict::Unknown
        }
    }

    pub(super) fn first_doubt(&self, scope: Scope) -> Option<&Doubt<'a>> {
        self.doubts.iter().find(|doubt| doubt.scope() == scope)
    }

    /// Returns `None` if the history lacks a part of the evidence.
    fn add_examination(
        &mut self,
        history: &'a SuiteHistory,
        number: u32,
        result: Examination,
    ) -> Option<Standing> {
        let trial = history.repetition(number)?;
        if let Some(question) = history.unusual_answer(trial, result) {
            return Some(self.open(question));
        }
        let is_promised = is_violation(&history.settings, trial, result);
        Some(match result {
            Examination::StillRecovering { last } => {
                self.open(Doubt::StillRecovering(history.repetition(last)?))
            }
            Examination::Unexplained { last } => {
                let last = history.repetition(last)?;
                let follows_failed_test = trial.number != last.number && !trial.has_passed();
                if follows_failed_test && may_be_leftovers(last) {
                    return Some(Standing::NotJudged);
                }
                match history.faults_on_stack(last) {
                    faults @ 2.. => self.open(Doubt::SeveralFaults(last, faults)),
                    _ => self.open(Doubt::Unexplained(last)),
                }
            }
            // The other results are about a fault.
            _ if trial.faults.is_empty() => return None,
            Examination::WrongAnswer { recurred } => {
                let last = history.last_recurrence_of(trial).filter(|last| !last.faults.is_empty())?;
                self.broken(trial, Violation::WrongAnswer { last, recurred })
            }
            Examination::FalseRefusal { last } => {
                let last = history.repetition(last)?;
                self.broken(trial, Violation::FalseRefusal { last, rejection: last.rejection.as_deref()? })
            }
            Examination::NoRecovery { last } => {
                self.broken(trial, Violation::NoRecovery { last: history.repetition(last)? })
            }
            Examination::HalfApplied { resent, answered } => {
                let resent = history.repetition(resent)?;
                let write = PartialWrite { trial, resent, answered: history.repetition(answered)? };
                if is_promised {
                    self.broken(trial, Violation::HalfApplied(write))
                } else {
                    self.open(Doubt::PartialWrite(write))
                }
            }
            Examination::NeverCompleted { last } if is_promised => {
                self.broken(trial, Violation::NeverCompleted { last: history.repetition(last)? })
            }
            Examination::NeverCompleted { last } => {
                self.open(Doubt::MissingEffect(trial, history.repetition(last)?))
            }
            Examination::Stuck { recurred } if is_promised => {
                self.broken(trial, Violation::Stuck { reconnection: trial.reconnection?, recurred })
            }
            Examination::Stuck { .. } => self.open(Doubt::Stuck(trial, trial.reconnection?)),
            Examination::Unproven => self.open(Doubt::Unproven(trial)),
            Examination::SameCause { first } => self.lasting_failure(first)?,
            Examination::Late => Standing::Held,
            Examination::NotRecurring | Examination::AlsoWithout => Standing::NotJudged,
        })
    }

    fn add_call(&mut self, history: &'a SuiteHistory, number: u32, result: &'a CallResult) {
        if self.lasting_failure(number).is_some() {
            return;
        }
        match (result, history.repetition(number)) {
            (CallResult::Failed, _) | (_, None) => self.doubts.push(Doubt::Incomplete(number)),
            (CallResult::NotJudged { why, is_open: true, .. }, Some(trial)) => {
                self.doubts.push(Doubt::OpenAtCall(trial, why));
            }
            (CallResult::NotJudged { .. } | CallResult::Passed | CallResult::NotReached, _)
            | (CallResult::NoTimeout { .. } | CallResult::TimedOut, _) => {}
        }
    }

    /// Adds the doubts about what the run has not done.
    fn add_gaps(&mut self, history: &'a SuiteHistory) {
        self.doubts.extend(history.without_result.map(Doubt::Incomplete));
        let without_trial =
            history.restarts.iter().filter(|fault| history.trials_with(fault).next().is_none());
        let missed = history.missed_restarts.iter().chain(without_trial);
        self.doubts.extend(missed.map(|fault| Doubt::MissedRestart(fault)));
        if history.ends_in_examination() {
            self.doubts.push(Doubt::CutShort);
        }
        let needs_trial = history.asks_for_faults || history.trials().next().is_some();
        if needs_trial && self.account.trials.held == 0 {
            self.doubts.push(Doubt::NothingHeld);
        }
    }

    /// The standing of a repetition whose examination has given a violation or a doubt.
    fn lasting_failure(&self, number: u32) -> Option<Standing> {
        self.examined.get(&number).copied().filter(|standing| *standing >= Standing::Open)
    }

    fn broken(&mut self, trial: &'a Repetition, violation: Violation<'a>) -> Standing {
        self.violations.push((trial, violation));
        Standing::Broken
    }

    fn open(&mut self, doubt: Doubt<'a>) -> Standing {
        self.doubts.push(doubt);
        Standing::Open
    }
}

impl SuiteHistory {
    /// Whether each setup has passed, and the suite has passed twice without faults and sent requests.
    fn is_usable(&self) -> bool {
        let [first, second, ..] = Vec::from_iter(self.with_purpose(Purpose::Baseline))[..] else {
            return false;
        };
        let is_set_up = self.with_purpose(Purpose::Setup).all(Repetition::has_passed);
        is_set_up && first.has_passed() && second.has_passed() && second.requests > 0
    }

    /// Whether the run was cut short while it examined a failure.
    fn ends_in_examination(&self) -> bool {
        let Some(last) = self.trials().last() else { return false };
        let has_result = self.call_results.contains_key(&last.number) || self.examination_of(last).is_some();
        let is_suspect = last.inconclusive.is_none() || last.sequence.is_some();
        let has_open_failure = !last.has_passed() && last.reconnection.is_none() && is_suspect && !has_result;
        !self.is_finished && (has_open_failure || self.is_examining)
    }

    /// The question that takes the place of this result, if an answer of the failure may be an honest refusal.
    fn unusual_answer<'a>(&'a self, trial: &'a Repetition, result: Examination) -> Option<Doubt<'a>> {
        use Examination::{FalseRefusal, HalfApplied, NeverCompleted, Unproven, WrongAnswer};
        let (WrongAnswer { .. }
        | FalseRefusal { .. }
        | HalfApplied { .. }
        | NeverCompleted { .. }
        | Unproven) = result
        else {
            return None;
        };
        let mut failures = self.last_recurrence_of(trial).into_iter().chain([trial]);
        failures.find_map(|failed| Some(Doubt::UnusualAnswer(failed, failed.unusual.as_deref()?)))
    }

    /// By the last recurrence, more is known about what varies anyway, and needless faults are gone.
    fn last_recurrence_of<'a>(&'a self, trial: &'a Repetition) -> Option<&'a Repetition> {
        let examination = trial.number..=*self.examined_until.get(&trial.number)?;
        let last_with =
            |purpose| self.with_purpose(purpose).filter(|it| examination.contains(&it.number)).last();
        let recurrence = last_with(Purpose::Recurrence).unwrap_or(trial);
        // An answer that may be late is only a difference once a probe has waited for it.
        Some(match last_with(Purpose::Probe) {
            Some(probe) if recurrence.difference.is_none() && probe.difference.is_some() => probe,
            _ => recurrence,
        })
    }
}
