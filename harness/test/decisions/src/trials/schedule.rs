//! Chooses the next trial, and so shares the time between the faults at calls and those of whole services and links.

use std::collections::{BTreeSet, VecDeque};

use ordeal_core::FaultStep;
use ordeal_core::suite::{Point, Purpose, SuiteEvent};

use super::call_queue::CallQueue;
use super::connection_rounds::ConnectionRounds;
use super::request_queues::{Feedback, RequestQueues};
use super::restarts::{RestartTime, StoreRestarts};
use super::script::Script;

/// Extra repetitions after `--for` if none has been conclusive.
const OVERTIME_MAX: u32 = 4;
/// Calls get this many times as long as the other faults.
const CALLS_WEIGHT: u64 = 3;
/// However long other failures take to examine, calls get one of so many parts of the time. The first restarts of stores
/// may take half as long before them.
const RESERVED_PARTS: u64 = 2;
/// A return from selections to the whole suite costs a repetition, so the other faults wait until calls are ahead by the
/// time of this many suites, or by one of so many parts of the whole time.
const LEAD_IN_SUITES: u64 = 9;
const LEAD_PARTS: u64 = 4;

/// Chooses the faults of whole services and links.
pub(crate) enum ServiceFaultPicker {
    AtRequests(RequestQueues),
    AtConnections(ConnectionRounds),
}

impl ServiceFaultPicker {
    /// The next trial of this round.
    fn next(&mut self) -> Option<Script> {
        match self {
            ServiceFaultPicker::AtRequests(queues) => queues.next(),
            ServiceFaultPicker::AtConnections(rounds) => rounds.next(),
        }
    }

    /// The same, but it begins another round once all has been tried.
    fn next_or_repeat(&mut self) -> Option<Script> {
        match self {
            ServiceFaultPicker::AtRequests(queues) => queues.next_or_repeat(),
            ServiceFaultPicker::AtConnections(rounds) => rounds.next_or_repeat(),
        }
    }

    /// The next trial that is due even when the time is over.
    fn next_owed(&mut self) -> Option<Script> {
        match self {
            ServiceFaultPicker::AtRequests(queues) => queues.next_owed(),
            ServiceFaultPicker::AtConnections(rounds) => rounds.next_owed(),
        }
    }

    /// The names of the faults that have a place.
    pub(crate) fn fault_names(&self) -> BTreeSet<String> {
        match self {
            ServiceFaultPicker::AtRequests(queues) => queues.fault_names(),
            ServiceFaultPicker::AtConnections(rounds) => rounds.fault_names().collect(),
        }
    }

    fn owes_restart(&self) -> bool {
        match self {
            ServiceFaultPicker::AtRequests(queues) => queues.owes_restart(),
            ServiceFaultPicker::AtConnections(_) => false,
        }
    }
}

/// Where a trial comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    Plan,
    /// The plan too, but it has been tried with a selection, and now needs the whole suite.
    PlanWithSuite,
    Calls,
    ServiceFaults,
    Restarts,
}

pub(crate) struct Schedule {
    /// The repetitions whose faults the plan has placed. They come first, however long they take.
    planned: VecDeque<(Script, Origin)>,
    calls: CallQueue,
    service_faults: ServiceFaultPicker,
    pub(crate) restarts: StoreRestarts,
    duration_ms: u64,
    /// The time that the calls have had.
    calls_ms: u64,
    /// How far calls may be ahead of their share when the next trial is chosen.
    lead_ms: u64,
    overtime_left: u32,
    /// Once a failure is confirmed, nothing is tried twice, and only calls and first restarts are tried after the time is over.
    has_confirmed_failure: bool,
}

impl Schedule {
    pub(crate) fn new(
        planned: Vec<Script>,
        calls: CallQueue,
        service_faults: ServiceFaultPicker,
        restarts: StoreRestarts,
        duration_ms: u64,
    ) -> Self {
        Schedule {
            planned: planned.into_iter().map(|script| (script, Origin::Plan)).collect(),
            calls,
            service_faults,
            restarts,
            duration_ms,
            calls_ms: 0,
            lead_ms: 0,
            overtime_left: OVERTIME_MAX,
            has_confirmed_failure: false,
        }
    }

    /// The trial to begin at this time, or `None` if the test is over.
    pub(crate) fn next(&mut self, now_ms: u64) -> Option<(Script, Origin)> {
        if let Some(planned) = self.planned.pop_front() {
            return Some(planned);
        }
        if let Some(script) = self.restarts.next(RestartTime::First) {
            return Some((script, Origin::Restarts));
        }
        let left_ms = self.duration_ms.saturating_sub(now_ms);
        let has_time = left_ms > 0;
        let lead_ms = std::mem::take(&mut self.lead_ms);
        if has_time
            && self.is_turn_of_service_faults(now_ms, lead_ms)
            && let Some(script) = self.service_faults.next()
        {
            return Some((script, Origin::ServiceFaults));
        }
        let calls_have_time = has_time || self.calls_ms <= self.reserved_for_calls_ms();
        if calls_have_time && let Some(fault) = self.calls.next(left_ms) {
            return Some((Script::new(Purpose::Faults, &[fault]), Origin::Calls));
        }
        let script = match (has_time, self.has_confirmed_failure) {
            (true, false) => self.service_faults.next_or_repeat(),
            (true, true) => self.service_faults.next(),
            (false, _) if self.service_faults.owes_restart() => self.service_faults.next(),
            (false, false) => self.service_faults.next_owed().or_else(|| self.next_in_overtime()),
            (false, true) => None,
        };
        match script {
            Some(script) => Some((script, Origin::ServiceFaults)),
            None => Some((self.restarts.next(RestartTime::Last)?, Origin::Restarts)),
        }
    }

    fn reserved_for_calls_ms(&self) -> u64 {
        self.duration_ms / RESERVED_PARTS
    }

    fn is_turn_of_service_faults(&self, now_ms: u64, lead_ms: u64) -> bool {
        let spent_ms = now_ms - self.calls_ms;
        let may_restart_first = spent_ms < self.reserved_for_calls_ms() / 2;
        let is_behind_calls = CALLS_WEIGHT * spent_ms + lead_ms < self.calls_ms;
        is_behind_calls || (may_restart_first && self.service_faults.owes_restart())
    }

    fn next_in_overtime(&mut self) -> Option<Script> {
        self.overtime_left = self.overtime_left.checked_sub(1)?;
        self.service_faults.next_or_repeat()
    }

    /// Counts the time of a trial at a call, with its examination.
    pub(crate) fn charge_calls(&mut self, cost_ms: u64) {
        self.calls_ms += cost_ms;
    }

    /// Tries a fault of the plan again. Its failure may have been found by another test than the one that makes its call.
    pub(crate) fn repeat_with_suite(&mut self, script: Script) {
        self.planned.push_back((script, Origin::PlanWithSuite));
    }

    /// Prefers for the next trial a call in the selection that has just run.
    pub(crate) fn stay_in_selection(&mut self, suite_ms: u64, is_in_selection: impl Fn(&Point) -> bool) {
        self.lead_ms = (LEAD_IN_SUITES * suite_ms).min(self.duration_ms / LEAD_PARTS);
        self.calls.bring_forward(is_in_selection);
    }

    /// Takes in what came of the last trial of a service or link.
    pub(crate) fn take_feedback(&mut self, feedback: &Feedback<'_>) {
        if let ServiceFaultPicker::AtRequests(queues) = &mut self.service_faults {
            queues.take_feedback(feedback);
        }
    }

    pub(crate) fn cancel_overtime(&mut self) {
        self.overtime_left = 0;
    }

    /// Puts off the faults at the calls of this route or job.
    pub(crate) fn postpone_calls_of(&mut self, subject: &str) {
        self.calls.postpone(subject);
    }

    /// Avoids meeting a confirmed failure again: by its subject if its fault was at a call, and else by its step.
    pub(crate) fn avoid_cause(&mut self, subject: Option<&str>, step: &FaultStep) {
        self.has_confirmed_failure = true;
        match (subject, &mut self.service_faults) {
            (Some(subject), _) => self.calls.postpone(subject),
            (None, ServiceFaultPicker::AtRequests(queues)) => queues.retire(step),
            (None, ServiceFaultPicker::AtConnections(_)) => {}
        }
    }

    /// The event that says how many faults of services and links were tried.
    pub(crate) fn progress_event(&self) -> SuiteEvent {
        match &self.service_faults {
            ServiceFaultPicker::AtRequests(queues) => {
                let (tried, of) = queues.progress();
                SuiteEvent::Explored { tried, of, untried: queues.untried() }
            }
            ServiceFaultPicker::AtConnections(rounds) => {
                SuiteEvent::Explored { tried: 0, of: 0, untried: rounds.untried() }
            }
        }
    }
}
