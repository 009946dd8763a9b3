//! Starts, feeds, pauses and ends the further stacks. The driver passes their messages in, and carries out the orders.
//!
//! A trial that a further stack has taken always comes back: cleared, or for the own stack to try.

use std::collections::{BTreeMap, VecDeque};

use super::growth::{MachineUsage, Room, worthwhile_stacks};
use super::messages::{Answer, ClearedTrial, Report, SharedTrial, StackEnd};
use crate::trials::call_queue::{SharedCalls, trial_id};
use crate::trials::script::PlacedFault;

/// The number of the first further stack. The own stack is the first of all.
const FIRST_NUMBER: u32 = 2;
/// The number of stacks grows by at most this factor at once, because their starts take much of the machine.
const GROWTH_MAX: usize = 3;

/// What the driver is to do.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Order {
    Start(u32),
    Answer(u32, Answer),
    Kill(u32),
    /// Tell the user this.
    Note(String),
}

/// The trials that are shared.
pub(crate) struct Work {
    pub(crate) calls: SharedCalls,
    /// The time of the suite without faults.
    pub(crate) suite_ms: u64,
    pub(crate) duration_ms: u64,
}

/// A trial that the own stack must try.
pub(crate) struct HandedBack {
    pub(crate) fault: PlacedFault,
    /// What stays an open question unless it recurs there.
    pub(crate) anomaly: Option<String>,
}

/// What the own stack's repetitions have shown.
#[derive(Default)]
pub(crate) struct OwnStack {
    /// How many have failed in a row, and how many of the last of those had no fault.
    pub(crate) failures: u32,
    pub(crate) failures_without_fault: u32,
    pub(crate) has_crashed: bool,
    /// See [`SharedTrial::settling_ms_max`].
    pub(crate) settling_ms_max: u64,
    /// Whether the others stay paused during its next trial.
    pub(crate) stays_alone: bool,
    /// The number of its last trial.
    pub(crate) last_trial: u32,
    /// That trial, if a further stack has handed it back.
    pub(crate) retried: Option<HandedBack>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    /// Its suite has yet to pass twice.
    #[default]
    Starting,
    Trying,
    /// It gets no more trials.
    Finishing,
    /// It is killed once its suite does not run, which could leave something in the project's folder.
    Dismissed,
    Killed,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Activity {
    #[default]
    Busy,
    WaitsForTrial,
    WaitsToRepeat,
}

#[derive(Default)]
struct FurtherStack {
    stage: Stage,
    activity: Activity,
    has_run_suite: bool,
    /// The trials that it has taken, and not yet given back.
    taken: Vec<PlacedFault>,
    last_taken: Option<PlacedFault>,
    /// Those that it has cleared, by their ids. It may yet find that one has broken another test.
    cleared: BTreeMap<u64, PlacedFault>,
}

#[derive(Default)]
pub struct Coordinator {
    /// The number of stacks, with the own one, whatever the machine and the work.
    forced: Option<usize>,
    /// `None` before the calls are listed, and after the own stack's last trial.
    work: Option<Work>,
    room: Room,
    stacks: BTreeMap<u32, FurtherStack>,
    started: u32,
    /// Set once a further stack has had trouble, which the next one would have too.
    has_stopped_growing: bool,
    has_dismissed_all: bool,
    is_paused: bool,
    orders: Vec<Order>,
    /// Each with the number of its stack.
    pub(crate) cleared: Vec<(u32, PlacedFault, ClearedTrial)>,
    pub(crate) handed_back: VecDeque<HandedBack>,
    pub(crate) own: OwnStack,
}

impl Coordinator {
    pub fn new(forced: Option<usize>) -> Self {
        Coordinator { forced, ..Coordinator::default() }
    }

    pub fn observe(&mut self, usage: MachineUsage) {
        // Paused stacks use less than they need.
        if !self.is_paused {
            self.room.observe(usage);
        }
    }

    pub fn receive(&mut self, number: u32, report: Report) {
        let Some(stack) = self.stacks.get_mut(&number).filter(|stack| stack.stage != Stage::Killed) else {
            return;
        };
        let mut give_back = |id| stack.taken.extract_if(.., |fault| trial_id(fault) == id).next();
        match report {
            Report::Cleared(trial) => {
                if let Some(fault) = give_back(trial.id) {
                    stack.cleared.insert(trial.id, fault.clone());
                    self.cleared.push((number, fault, trial));
                }
            }
            Report::HandedBack(id) => {
                if let Some(fault) = give_back(id).or_else(|| stack.cleared.remove(&id)) {
                    self.handed_back.push_back(HandedBack { fault, anomaly: None });
                }
            }
            Report::WantsToRepeat => stack.activity = Activity::WaitsToRepeat,
            Report::WantsTrial => {
                stack.activity = Activity::WaitsForTrial;
                if stack.stage == Stage::Starting {
                    stack.stage = Stage::Trying;
                    self.orders
                        .push(Order::Note(format!("stack {number} passes the tests, and shares the faults")));
                }
            }
            Report::SuiteFailed => self.dismiss(&format!("the tests fail on stack {number} without faults")),
        }
    }

    /// Takes back the trials of a stack whose processes have ended.
    pub fn ended(&mut self, number: u32, end: StackEnd) {
        let Some(mut stack) = self.stacks.remove(&number) else { return };
        match end {
            StackEnd::Clean => {}
            StackEnd::Aborted(_) if stack.stage == Stage::Killed => {}
            StackEnd::Aborted(why) => {
                self.has_stopped_growing = true;
                self.orders
                    .push(Order::Note(format!("stack {number} has ended, and no more are added: {why}")));
            }
            StackEnd::Anomaly { name, folder } => {
                // If the own stack has crashes too, they do not come from running side by side.
                self.has_stopped_growing |= !self.own.has_crashed;
                let anomaly = format!("stack {number} had the anomaly `{name}`; its run is in {folder}");
                self.orders.push(Order::Note(anomaly.clone()));
                if let Some(fault) = stack.last_taken.take() {
                    stack.taken.retain(|other| *other != fault);
                    self.handed_back.push_back(HandedBack { fault, anomaly: Some(anomaly) });
                }
            }
        }
        self.handed_back.extend(stack.taken.into_iter().map(|fault| HandedBack { fault, anomaly: None }));
    }

    /// Takes back all trials, because the further stacks can no longer be reached.
    pub fn lose_all(&mut self, why: &str) {
        self.has_stopped_growing = true;
        for number in Vec::from_iter(self.stacks.keys().copied()) {
            self.orders.push(Order::Kill(number));
            self.ended(number, StackEnd::Aborted(why.to_owned()));
        }
    }

    /// What is due at this time since the first fault. The own stack has needed `start_ms` to get that far.
    pub fn orders(&mut self, now_ms: u64, start_ms: u64) -> Vec<Order> {
        self.kill_dismissed();
        if !self.is_paused {
            let left_ms = self.work.as_ref().map_or(0, |work| work.duration_ms.saturating_sub(now_ms));
            self.resize(left_ms, start_ms);
            self.answer(left_ms);
        }
        std::mem::take(&mut self.orders)
    }

    fn count(&self, stage: Stage) -> usize {
        self.stacks.values().filter(|stack| stack.stage == stage).count()
    }

    fn resize(&mut self, left_ms: u64, start_ms: u64) {
        let Some(work) = &self.work else { return };
        let running = 1 + self.stacks.len();
        // A start and an end need more than the trials do, so the machine is judged without them.
        if self.count(Stage::Trying) < self.stacks.len() || left_ms == 0 {
            return;
        }
        if self.forced.is_none() && self.room.is_overloaded_by(running) {
            if let Some(last) = self.stacks.values_mut().next_back() {
                last.stage = Stage::Finishing;
            }
            return;
        }
        let work_ms = work.calls.least_ms(work.suite_ms, left_ms);
        if self.has_stopped_growing || work_ms == 0 {
            return;
        }
        let wanted = self
            .forced
            .unwrap_or_else(|| self.room.stacks().min(worthwhile_stacks(start_ms, left_ms, work_ms)));
        // Two stacks must have passed side by side before there is a third.
        let allowed = if running == 1 { 2 } else { GROWTH_MAX * running };
        for _ in running..wanted.min(allowed) {
            let number = FIRST_NUMBER + self.started;
            self.started += 1;
            self.stacks.insert(number, FurtherStack::default());
            self.orders.push(Order::Start(number));
        }
    }

    fn answer(&mut self, left_ms: u64) {
        for (&number, stack) in self.stacks.iter_mut().filter(|(_, stack)| stack.stage != Stage::Killed) {
            let answer = match std::mem::take(&mut stack.activity) {
                Activity::Busy => continue,
                Activity::WaitsToRepeat => {
                    stack.has_run_suite = true;
                    Answer::Repeat
                }
                Activity::WaitsForTrial => {
                    let next = match &self.work {
                        Some(work) if left_ms > 0 && stack.stage == Stage::Trying => work.calls.next(left_ms),
                        _ => None,
                    };
                    stack.take(next, self.own.settling_ms_max)
                }
            };
            self.orders.push(Order::Answer(number, answer));
        }
    }

    pub(crate) fn open(&mut self, work: Work) {
        self.work = Some(work);
    }

    /// Lets the further stacks finish their trials, and gives them no more.
    pub(crate) fn close(&mut self) {
        self.work = None;
        for stack in self.stacks.values_mut().filter(|stack| stack.stage == Stage::Starting) {
            stack.stage = Stage::Dismissed;
        }
    }

    /// Ends all further stacks for good.
    pub(crate) fn dismiss(&mut self, why: &str) {
        if self.has_dismissed_all {
            return;
        }
        self.has_dismissed_all = true;
        self.has_stopped_growing = true;
        self.orders.push(Order::Note(format!(
            "going on with one stack, because {why}; tests that run side by side share the project's folder"
        )));
        for stack in self.stacks.values_mut().filter(|stack| stack.stage != Stage::Killed) {
            stack.stage = Stage::Dismissed;
        }
    }

    fn kill_dismissed(&mut self) {
        for (&number, stack) in &mut self.stacks {
            let may_run_suite = stack.has_run_suite && stack.activity == Activity::Busy;
            if stack.stage == Stage::Dismissed && !may_run_suite {
                stack.stage = Stage::Killed;
                stack.activity = Activity::Busy;
                self.orders.push(Order::Kill(number));
            }
        }
    }

    /// Lets no further stack begin a repetition or a trial.
    pub(crate) fn pause(&mut self) {
        self.is_paused = true;
    }

    /// Called before each trial of the own stack.
    pub(crate) fn resume(&mut self) {
        self.is_paused = std::mem::take(&mut self.own.stays_alone);
    }

    /// Whether no further stack does anything, nor will before [`Coordinator::resume`].
    pub(crate) fn is_alone(&self) -> bool {
        self.is_paused && self.stacks.values().all(|stack| stack.activity != Activity::Busy)
    }

    pub fn has_stacks(&self) -> bool {
        !self.stacks.is_empty()
    }
}

impl FurtherStack {
    fn take(&mut self, trial: Option<PlacedFault>, settling_ms_max: u64) -> Answer {
        let Some(fault) = trial else {
            self.stage = Stage::Finishing;
            return Answer::Finish;
        };
        self.taken.push(fault.clone());
        self.last_taken = Some(fault.clone());
        Answer::Try(Box::new(SharedTrial { step: fault.step, placement: fault.placement, settling_ms_max }))
    }
}
