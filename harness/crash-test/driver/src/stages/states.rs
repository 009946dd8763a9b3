//! The stage that tries crash states. This file chooses the next trial, and `states/judge.rs` takes its result.
//!
//! Two controls without a crash come first; they also measure the baseline of a start. Then the explorer lists states,
//! and traces each failure to its cause. A start that is too slow is repeated alone. The state of a new cause is
//! repeated until [`StateConfirmation`] has a verdict: see the table in `decisions/src/confirm_state.rs`.
//! A target also gets lone starts of single nodes, in `states/lone.rs`.

pub(super) mod judge;
mod lone;

use std::collections::VecDeque;
use std::time::Duration;

use ordeal_crash_test_decisions::{
    Cause, Crash, Explanation, Explorer, ExplorerStep, LoneStarts, MachineSharing, Moment, StartTimes,
    StateConfirmation, StateId, SubjectKind, Symptoms,
};
use ordeal_engine::campaign::journal;
use ordeal_engine::error::{Error, Result};
use ordeal_engine::files::folder;
use ordeal_engine::files::outcome::discard;
use ordeal_engine::pool::limits::cores;
use ordeal_engine::pool::stage::{Directive, Ended, Job, Stage};

use super::attempt::{Purpose, StateAttempt, UnconfirmedCause};
use super::context::StageContext;
use super::hangs::SuspectedHangs;
use super::recoveries::Recoveries;
use crate::layout;
use crate::protocol::job::worker_job;
use crate::protocol::order::{TrialOrder, WorkerOrder};
use crate::results::Coverage;
use crate::results::journal::JournalEntry;

const CUT_OFF: &str = "The last states were cut off when the time of the search was up.";
/// How long the explorer may look for a state before the engine gets its turn.
const SLICE: Duration = Duration::from_millis(20);

pub(super) struct StateTrials<'a, 'c> {
    pub(super) context: StageContext<'c>,
    pub(super) explorer: Explorer<'a>,
    recoveries: Recoveries<'a>,
    /// From this amount of acknowledgements on, a state has something to lose.
    first_write: u64,
    /// These attempts go before what the explorer chooses.
    waiting: VecDeque<StateAttempt>,
    suspects: SuspectedHangs,
    lone: LoneStarts,
    times: StartTimes,
    started_trials: u64,
    /// Whether a cause is being confirmed. The next failure is traced after that, because it may have the same cause.
    is_confirming: bool,
    is_busy: bool,
    has_queued_second_start: bool,
}

/// What one step of choosing a trial has yielded.
enum Choice {
    Start(Box<StateAttempt>),
    /// No trial can start now.
    Wait,
    AskAgain,
}

impl<'a, 'c> StateTrials<'a, 'c> {
    pub(super) fn new(
        context: StageContext<'c>,
        mut explorer: Explorer<'a>,
        recoveries: Recoveries<'a>,
        first_write: u64,
    ) -> Self {
        let controls = [context.kill_after_load(), Crash::kill(Moment::first_with(0))]
            .map(|crash| StateAttempt::new(explorer.state(crash), Purpose::Control, MachineSharing::Alone));
        StateTrials {
            suspects: SuspectedHangs::new(context.campaign.budget.clock.clone()),
            lone: LoneStarts::new(&explorer),
            context,
            explorer,
            recoveries,
            first_write,
            waiting: controls.into(),
            times: StartTimes::default(),
            started_trials: 0,
            is_confirming: false,
            is_busy: false,
            has_queued_second_start: false,
        }
    }

    /// Takes the journal from before an interruption, and resumes what was due then.
    pub(super) fn recall(&mut self, entries: Vec<JournalEntry>) -> Result<()> {
        let mut due = Vec::new();
        for entry in entries {
            match entry {
                JournalEntry::Tried(state, result) => self.explorer.observe(state, result),
                JournalEntry::Lone { start, has_passed } => self.lone.observe(start, has_passed),
                JournalEntry::Explained(state) => self.explorer.recall_explained(state),
                JournalEntry::Recovery { class, after } => {
                    if after.hits_recovery() || !self.explorer.is_possible(&after) {
                        return Err(self.damaged_journal());
                    }
                    self.recoveries.load(self.context.campaign, class, after, &mut self.explorer)?;
                }
                JournalEntry::StateDue(state, crash) => due.push((state, crash)),
                JournalEntry::Call(_) | JournalEntry::CallDue(..) | JournalEntry::Recording => {}
            }
        }
        // Only now is it known which of them were settled by later lines.
        for (state, crash) in due {
            if !self.explorer.is_possible(&crash) {
                return Err(self.damaged_journal());
            }
            if let Some(slow) = self.explorer.reopen(state, crash) {
                let purpose = Purpose::Explore { records_recovery: false };
                self.suspects.add(StateAttempt::new(slow, purpose, MachineSharing::Alone));
            }
        }
        Ok(())
    }

    fn damaged_journal(&self) -> Error {
        folder::damaged(&self.context.campaign.dir.join(journal::FILE))
    }

    pub(super) fn suspected_hangs(&self) -> u64 {
        self.suspects.count() as u64
    }

    /// Notes in the results how far the stage has come.
    pub(super) fn note_coverage(&mut self) {
        self.note_lone_coverage();
        let results = &mut self.context.campaign.results;
        results.crashed_calls = results.crashed_calls.max(self.explorer.crashed_calls() as u64);
        results.mapped = self.explorer.mapped_files();
        if !self.context.turn.is_idle() {
            if self.context.request.deadline.is_some() {
                results.notes.insert(CUT_OFF.to_owned());
            }
        } else if self.explorer.has_listed_classes() {
            let has_settled_all = self.explorer.is_complete() && !self.is_confirming;
            // After a short recording, the long one is still to come.
            results.coverage =
                if has_settled_all && !results.is_short { Coverage::AllStates } else { Coverage::AllClasses };
        }
    }

    fn choose(&mut self) -> Option<StateAttempt> {
        self.is_busy = false;
        let turn = &self.context.turn;
        let has_obstacle = self.context.campaign.results.obstacle.is_some();
        if has_obstacle || turn.is_cut_off() || !turn.admits(MachineSharing::AmongOthers) {
            return None;
        }
        let slice_end = self.context.now() + SLICE;
        while self.context.now() < slice_end {
            match self.choice() {
                Choice::Start(attempt) => return Some(*attempt),
                Choice::Wait => return None,
                Choice::AskAgain => {}
            }
        }
        self.is_busy = true;
        None
    }

    /// Prefers waiting attempts, then suspected hangs within their share of the time, then tracing, then new states.
    fn choice(&mut self) -> Choice {
        let start = |attempt: Option<StateAttempt>| attempt.map(Box::new).map_or(Choice::Wait, Choice::Start);
        if let Some(first) = self.waiting.front() {
            let can_start = self.context.turn.admits(first.sharing);
            return if can_start { start(self.waiting.pop_front()) } else { Choice::Wait };
        }
        if self.context.turn.is_over() {
            return Choice::Wait;
        }
        let has_budget = self.context.has_budget();
        if has_budget && self.suspects.is_due(self.context.timeouts.of_start(MachineSharing::Alone)) {
            self.waiting.extend(self.suspects.take());
            return Choice::AskAgain;
        }

        let mut step = self.trace(if has_budget { Symptoms::All } else { Symptoms::OnlyNew });
        let is_listing = has_budget && matches!(step, ExplorerStep::Idle);
        if is_listing {
            if let Some(choice) = self.lone_choice() {
                return choice;
            }
            step = self.explorer.list();
        }
        match step {
            ExplorerStep::Try { state, is_first_of_class } => {
                let records_recovery = is_first_of_class
                    && !state.crash.hits_recovery()
                    && self.recoveries.wants_more(self.context.campaign.budget.total);
                let purpose = if is_listing { Purpose::Explore { records_recovery } } else { Purpose::Trace };
                start(Some(StateAttempt::new(state, purpose, MachineSharing::AmongOthers)))
            }
            ExplorerStep::Explained(state, explanation) => {
                self.take_explanation(state, explanation);
                Choice::AskAgain
            }
            ExplorerStep::Busy => Choice::AskAgain,
            ExplorerStep::Idle if self.context.turn.is_idle() => start(self.take_suspect()),
            ExplorerStep::Idle => Choice::Wait,
        }
    }

    /// Beyond the budget, one suspect is always repeated. Further ones get the overtime until one has hung alone, and
    /// after that only if the trace of a failure waits for them.
    fn take_suspect(&mut self) -> Option<StateAttempt> {
        if self.context.has_budget() || !self.suspects.has_repeated_any() {
            self.suspects.take()
        } else if !self.context.has_overtime() {
            None
        } else if self.suspects.has_hung_alone() {
            self.suspects.take_state(self.explorer.awaited()?)
        } else {
            self.suspects.take()
        }
    }

    fn trace(&mut self, symptoms: Symptoms) -> ExplorerStep {
        if self.is_confirming || !self.context.has_overtime() {
            return ExplorerStep::Idle;
        }
        let failures = &self.context.campaign.results.failures;
        let known: Vec<&Cause> = failures.iter().map(|failure| &failure.cause).collect();
        self.explorer.explain(&known, symptoms)
    }

    fn take_explanation(&mut self, explains: StateId, explanation: Explanation) {
        let results = &mut self.context.campaign.results;
        match explanation {
            Explanation::Known(index) => results.failures[index].states += 1,
            Explanation::Reduced(cause) if results.would_keep(&cause) => {
                let subject = self.context.request.subject_kind();
                let confirmation = StateConfirmation::new(subject, cause.symptoms.clone());
                self.repeat(UnconfirmedCause { cause, explains, confirmation });
                return;
            }
            Explanation::Reduced(cause) => results.count_without_keeping(*cause),
        }
        self.context.campaign.log(JournalEntry::Explained(explains));
    }

    /// Queues the next repetition of the state of a cause.
    fn repeat(&mut self, unconfirmed: UnconfirmedCause) {
        self.is_confirming = true;
        let state = self.explorer.state(unconfirmed.cause.crash.clone());
        let sharing = unconfirmed.confirmation.sharing();
        self.waiting.push_back(StateAttempt::new(state, Purpose::Confirm(unconfirmed), sharing));
    }

    /// Charges the time of a trial to the shares that limit its kind.
    fn add_time(&mut self, attempt: &StateAttempt, took: Duration) {
        match attempt.purpose {
            Purpose::Lone(_) => self.times.lone += took,
            Purpose::Explore { .. } => self.times.cluster += took,
            Purpose::Control | Purpose::SecondStart | Purpose::Trace | Purpose::Confirm(_) => {}
        }
        let is_target = self.context.request.subject_kind() == SubjectKind::Target;
        // A target only records a start that has something to lose.
        if is_target && attempt.records_recovery() && attempt.state.acknowledged >= self.first_write {
            self.recoveries.add_time(took);
        }
    }

    /// Once a second start fails without a torn write, it would be blamed on each of those.
    fn starts_twice(&self, attempt: &StateAttempt) -> Option<bool> {
        if matches!(attempt.purpose, Purpose::SecondStart) {
            return Some(true);
        }
        self.context.campaign.results.second_start_failure.is_some().then_some(false)
    }

    fn order(&self, attempt: &StateAttempt) -> TrialOrder {
        let StageContext { timeouts, campaign, .. } = &self.context;
        let timeout = attempt.timeout(timeouts, attempt.sharing);
        TrialOrder {
            is_last_try: attempt.is_alone(),
            catch_up_alone: timeouts.of_start(MachineSharing::Alone),
            short_wait: if attempt.may_wait_shortly() {
                timeouts.short_wait(campaign.results.nodes)
            } else {
                None
            },
            known_recoveries: attempt.records_recovery().then(|| self.recoveries.classes().to_vec()),
            lone_node: attempt.lone_node(),
            starts_twice: self.starts_twice(attempt),
            outside: campaign.results.outside.to_watch(attempt.is_control_or_confirmation()),
            ..self.context.last_try_order(
                attempt.state.acknowledged,
                attempt.state.crash.loss.tear(),
                timeout,
            )
        }
    }
}

impl Stage for StateTrials<'_, '_> {
    type Id = StateAttempt;

    fn next(&mut self) -> Result<Option<Job<StateAttempt>>> {
        self.context.save_if_due()?;
        let Some(attempt) = self.choose() else { return Ok(None) };
        self.started_trials += 1;
        self.context.turn.trial_began(attempt.sharing);
        let out = layout::of_trial(&self.context.campaign.dir, &self.started_trials.to_string());
        let order = WorkerOrder::Try(self.order(&attempt));
        let disks = attempt.disks();
        Ok(Some(worker_job(attempt, out, order, disks)))
    }

    fn ended(&mut self, attempt: StateAttempt, job: Ended<'_>) -> Result<()> {
        self.context.turn.trial_ended();
        self.add_time(&attempt, job.took);
        let judged = match attempt.purpose {
            _ if job.interrupted => Ok(()),
            Purpose::Lone(start) => self.judge_lone(start, attempt.state, job.out),
            _ => self.judge(attempt, job.out),
        };
        discard(job.out);
        judged
    }

    fn directive(&self, _: &StateAttempt) -> Directive {
        self.context.turn.directive()
    }

    /// A cluster that starts slowly mostly waits for an election, so more of them fit than there are CPUs.
    fn parallel_min(&self) -> usize {
        let is_cluster = self.context.campaign.results.nodes > 1;
        if is_cluster && self.context.timeouts.starts_slowly() { 2 * cores() } else { 1 }
    }

    fn is_busy(&self) -> bool {
        self.is_busy
    }
}
