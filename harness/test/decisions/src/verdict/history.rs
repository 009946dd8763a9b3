//! Collects the events of a run in the form in which the verdict asks for them.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::suite::{CallResult, Examination, Purpose, Repetition, SuiteEvent};
use ordeal_core::{Event, HarnessEvent, Plan, Settings};

use super::tally::CallTally;
use crate::baseline::recording::Visibility;

/// The names of the variants of [`SuiteEvent`] in a history.
pub(super) const EVENT_NAMES: &str =
    "repetition fresh-stack traffic calls call-classes call-tried examined explored restarts left-out";

#[derive(Default)]
pub(super) struct SuiteHistory {
    pub(super) settings: Settings,
    pub(super) asks_for_faults: bool,
    /// The index of the first event that has one of those names, but cannot be read.
    pub(super) unreadable: Option<u64>,
    /// Whether a fault was repeated since the last result.
    pub(super) is_examining: bool,
    /// A trial after which that was still so when the run went on.
    pub(super) without_result: Option<u32>,
    /// The faults after which the suite has passed on the same stack.
    pub(super) recoveries: usize,
    /// The faults after which it has yet to.
    awaiting_recovery: usize,
    /// The repetitions after which the stack was replaced.
    before_fresh_stack: BTreeSet<u32>,
    /// The repetitions by number, each with the index of its event.
    pub(super) repetitions: BTreeMap<u32, (Repetition, u64)>,
    /// The repetitions that were examined, each with the result.
    pub(super) examined: Vec<(u32, Examination)>,
    /// For each of those, the repetition with which its examination ended.
    pub(super) examined_until: BTreeMap<u32, u32>,
    /// The repetitions during which a service exited by itself.
    pub(super) with_exit: BTreeSet<u32>,
    pub(super) calls: CallTally,
    pub(super) has_listed_calls: bool,
    /// The results of the faults at calls, by the numbers of their trials.
    pub(super) call_results: BTreeMap<u32, CallResult>,
    /// The id of the call of each of those trials.
    pub(super) call_ids: BTreeMap<u32, u64>,
    pub(super) service_faults: ServiceFaultCounts,
    /// The faults that have restarted a store, as repetitions describe them.
    pub(super) restarts: Vec<String>,
    /// Those that were to restart one, but were never injected.
    pub(super) missed_restarts: Vec<String>,
    /// Whether the run has come to the end of its trials and examinations.
    pub(super) is_finished: bool,
    /// The faults that the stack cannot have, each with the reason.
    pub(super) unavailable: Vec<(String, String)>,
    pub(super) visibility: Visibility,
    pub(super) opaque_ports: Vec<u16>,
}

/// How far the faults of whole services and links have come.
#[derive(Default)]
pub(super) struct ServiceFaultCounts {
    /// The pairs of a fault and a request that were tried.
    pub(super) tried: u64,
    /// All such pairs; 0 if they were not counted.
    pub(super) possible: u64,
    /// The faults that were never injected.
    pub(super) untried: Vec<String>,
}

impl SuiteHistory {
    pub(super) fn of(plan: &Plan, events: &[Event]) -> Self {
        let mut history = SuiteHistory { settings: plan.settings.clone(), ..SuiteHistory::default() };
        history.asks_for_faults = !plan.all_fault_kinds().is_empty() || !plan.faults_skipped.is_empty();
        for event in events {
            if let Some(suite_event) = SuiteEvent::of(event) {
                history.add(suite_event, event.index);
            } else if EVENT_NAMES.split(' ').any(|name| name == event.f) {
                history.unreadable.get_or_insert(event.index);
            } else if let Some(HarnessEvent::NodeExited(_)) = HarnessEvent::of(event) {
                // A repetition is recorded when it ends, so the exit belongs to the next one.
                let running = history.last_repetition().unwrap_or(0).saturating_add(1);
                history.with_exit.insert(running);
            }
        }
        history
    }

    fn add(&mut self, event: SuiteEvent, index: u64) {
        self.calls.add(&event);
        match event {
            SuiteEvent::Repetition(repetition) => {
                self.follow(&repetition);
                self.repetitions.insert(repetition.number, (repetition, index));
            }
            SuiteEvent::Examined { repetition, result } => {
                self.is_examining = false;
                self.examined.push((repetition, result));
                if let Some(last) = self.last_repetition() {
                    self.examined_until.insert(repetition, last);
                }
            }
            SuiteEvent::Calls { .. } => self.has_listed_calls = true,
            SuiteEvent::CallTried { call, repetition, result, .. } => {
                self.is_examining = false;
                self.call_ids.insert(repetition, call);
                self.call_results.insert(repetition, result);
            }
            SuiteEvent::Explored { tried, of, untried } => {
                self.service_faults = ServiceFaultCounts { tried, possible: of, untried };
                self.is_finished = true;
                self.expect_no_examination();
            }
            SuiteEvent::Traffic { sees_answers, opaque_ports } => {
                self.visibility =
                    if sees_answers { Visibility::Answers } else { Visibility::ConnectionsOnly };
                self.opaque_ports = opaque_ports;
            }
            SuiteEvent::LeftOut { fault, why } => self.unavailable.push((fault, why)),
            SuiteEvent::Restarts { done, missed } => {
                self.restarts = done;
                self.missed_restarts = missed;
            }
            SuiteEvent::FreshStack {} => {
                self.awaiting_recovery = 0;
                self.before_fresh_stack.extend(self.last_repetition());
            }
            SuiteEvent::CallClasses(_) => {}
        }
    }

    fn follow(&mut self, repetition: &Repetition) {
        let is_on_own_stack = repetition.stack.is_none();
        if is_on_own_stack && repetition.has_passed() {
            self.recoveries += std::mem::take(&mut self.awaiting_recovery);
        }
        self.is_examining |= repetition.purpose == Purpose::Recurrence;
        if repetition.purpose == Purpose::Faults {
            self.expect_no_examination();
            let has_met_traffic = !repetition.faults.is_empty() && repetition.met != Some(0);
            self.awaiting_recovery += usize::from(is_on_own_stack && has_met_traffic);
        }
    }

    /// The tester only goes on once it has recorded what came of repeating a fault.
    fn expect_no_examination(&mut self) {
        if std::mem::take(&mut self.is_examining) {
            self.without_result = self.trials().last().map(|trial| trial.number).or(self.last_repetition());
        }
    }

    fn last_repetition(&self) -> Option<u32> {
        self.repetitions.keys().next_back().copied()
    }

    pub(super) fn repetition(&self, number: u32) -> Option<&Repetition> {
        self.repetitions.get(&number).map(|(repetition, _)| repetition)
    }

    pub(super) fn with_purpose(&self, purpose: Purpose) -> impl Iterator<Item = &Repetition> {
        self.repetitions.values().map(|(repetition, _)| repetition).filter(move |it| it.purpose == purpose)
    }

    /// The repetitions that have tried new faults.
    pub(super) fn trials(&self) -> impl Iterator<Item = &Repetition> {
        self.with_purpose(Purpose::Faults)
    }

    pub(super) fn trials_with(&self, fault: &str) -> impl Iterator<Item = &Repetition> {
        self.trials().filter(move |trial| trial.faults.iter().any(|injected| injected.fault == fault))
    }

    /// How many faults the stack of this repetition had had by then.
    pub(super) fn faults_on_stack(&self, last: &Repetition) -> usize {
        let first = self.before_fresh_stack.range(..last.number).next_back().map_or(0, |number| number + 1);
        let on_stack = self.repetitions.range(first..=last.number).map(|(_, (repetition, _))| repetition);
        on_stack.filter(|it| it.stack.is_none()).map(|it| it.faults.len()).sum()
    }

    /// The result of the first examination of this repetition.
    pub(super) fn examination_of(&self, repetition: &Repetition) -> Option<Examination> {
        self.examined.iter().find(|(number, _)| *number == repetition.number).map(|(_, result)| *result)
    }

    /// How many faults have met the suite's traffic; `None` if the run did not measure that.
    pub(super) fn faults_met(&self) -> Option<u64> {
        self.trials().filter(|trial| !trial.faults.is_empty()).map(|trial| trial.met).sum()
    }
}
