//! The campaign of a crash test: tries the states that the explorer chooses, and confirms what fails.
//!
//! Two controls without a crash come first; they also tell the usual time of a start. A start that takes too long is
//! repeated alone. A cause counts once its state has failed again.

use std::collections::VecDeque;
use std::path::Path;
use std::time::{Duration, Instant};

use ordeal_campaign::Share;
use ordeal_campaign::internal::general_line;
use ordeal_campaign::internal::{Recurrence, Threshold};
use ordeal_crash_test_decisions::{Crash, Explained, Explorer, Moment, Next, State, StateId, Tried};
use ordeal_engine::campaign::Campaign;
use ordeal_engine::campaign::journal;
use ordeal_engine::error::{Context, Result};
use ordeal_engine::pool::limits::cores;
use ordeal_engine::pool::stage::{Directive, Ended, Job, Stage};
use ordeal_engine::stored::folder;
use ordeal_engine::stored::outcome::discard;
use ordeal_runner::internal::names_full_disk;

use crate::layout;
use crate::results::keep::Evidence;
use crate::results::keep::RecordResults;
use crate::results::status::Status;
use crate::results::{Coverage, CrashResults, Entry};
use crate::stages::attempt::{Attempt, Confirmation, Purpose};
use crate::stages::hangs::Suspects;
use crate::stages::recoveries::Recoveries;
use crate::stages::timeouts::Timeouts;
use crate::stages::turn::{Turn, has_overtime};
use crate::text::cause::{obstacle, sentence};
use crate::worker::commands::{Commands, misplaced_file};
use crate::worker::system::{CatchUp, HANG, TrialOrder, TrialResult};
use crate::worker::{self, Order, Reply};

const CUT_SHORT: &str = "The counts include states that had only a short wait for their missing data. \
                         The saved ones had the whole wait.";
const CUT_OFF: &str = "The last states were cut off when the time of the search was up.";
/// A check must fail in all repetitions. The start of a target is not deterministic, and a hang takes long.
const OF_CHECKS: Threshold = Threshold { failures: 3, attempts: 3 };
const OF_TARGETS: Threshold = Threshold { failures: 1, attempts: 3 };
/// How long the explorer may look for a state before the engine gets its turn.
const SLICE: Duration = Duration::from_millis(20);

pub(crate) struct Trials<'a, 'r> {
    pub(crate) campaign: &'r mut Campaign<CrashResults>,
    /// `None` for a target.
    commands: Option<&'r Commands>,
    pub(crate) explorer: Explorer<'a>,
    recoveries: Recoveries<'a>,
    /// See [`crate::worker::system::Recorded`].
    first_write: u64,
    pub(crate) turn: Turn,
    /// These go before what the explorer chooses.
    waiting: VecDeque<Attempt>,
    suspects: Suspects<Attempt>,
    started: u64,
    controls_left: usize,
    is_confirming: bool,
    is_busy: bool,
    pub(crate) timeouts: Timeouts,
}

impl<'a, 'r> Trials<'a, 'r> {
    pub(crate) fn new(
        campaign: &'r mut Campaign<CrashResults>,
        commands: Option<&'r Commands>,
        mut explorer: Explorer<'a>,
        recoveries: Recoveries<'a>,
        first_write: u64,
        deadline: Option<Instant>,
    ) -> Self {
        let controls = [Moment::last_with(campaign.results.calls as usize), Moment::first_with(0)]
            .map(|moment| Attempt::new(explorer.state(Crash::kill(moment)), Purpose::Control, true));
        Trials {
            campaign,
            commands,
            explorer,
            recoveries,
            first_write,
            turn: Turn::new(deadline),
            controls_left: controls.len(),
            waiting: controls.into(),
            suspects: Suspects::new(),
            started: 0,
            is_confirming: false,
            is_busy: false,
            timeouts: Timeouts::default(),
        }
    }

    /// Takes a line of the journal from before an interruption.
    pub(crate) fn recall(&mut self, entry: Entry) -> Result<()> {
        let Campaign { dir, results: found, .. } = &*self.campaign;
        match entry {
            Entry::Tried(state, tried) => self.explorer.observe(state, tried),
            Entry::Call(_) | Entry::Recording => {}
            Entry::Explained(state) => self.explorer.recall_explained(state),
            Entry::Recovery { after, .. } if after.run > 0 || after.moment.calls() as u64 > found.calls => {
                return Err(folder::damaged(&dir.join(journal::FILE)));
            }
            Entry::Recovery { class, after } => {
                self.recoveries.load(
                    &layout::of_recording(dir, found.is_short),
                    class,
                    after,
                    &mut self.explorer,
                )?;
            }
        }
        Ok(())
    }

    /// Notes in the results how far it has come.
    pub(crate) fn finish(self) {
        let found = &mut self.campaign.results;
        found.suspected_hangs = self.suspects.waiting.len() as u64;
        found
            .notes
            .extend((!self.turn.is_idle() && self.turn.deadline.is_some()).then(|| CUT_OFF.to_owned()));
        found.crashed_calls = found.crashed_calls.max(self.explorer.crashed_calls() as u64);
        found.mapped = self.explorer.mapped_files();
        if self.explorer.has_listed_classes() && self.turn.is_idle() {
            let is_complete = self.explorer.is_complete() && !self.is_confirming && !found.is_short;
            found.coverage = if is_complete { Coverage::AllStates } else { Coverage::AllClasses };
        }
    }

    fn choose(&mut self) -> Option<Attempt> {
        let began = Instant::now();
        self.is_busy = false;
        if !self.turn.admits(false) || self.turn.is_cut_off() || self.campaign.results.obstacle.is_some() {
            return None;
        }
        while began.elapsed() < SLICE {
            if let Some(first) = self.waiting.front() {
                return if self.turn.admits(first.is_alone) { self.waiting.pop_front() } else { None };
            }
            if self.turn.is_over() {
                return None;
            }
            let is_over = self.campaign.budget.left().is_zero();
            if !is_over && self.suspects.is_due(self.timeouts.of_start(true)) {
                self.waiting.extend(self.suspects.take());
                continue;
            }
            let (next, traces) = match self.explain(is_over) {
                Next::Idle if !is_over => (self.explorer.list(), false),
                next => (next, true),
            };
            match next {
                Next::Try { state, is_first_of_class } => {
                    let records_recovery =
                        is_first_of_class && state.crash.run == 0 && self.recoveries.has_room();
                    let purpose = if traces { Purpose::Trace } else { Purpose::Explore { records_recovery } };
                    return Some(Attempt::new(state, purpose, false));
                }
                Next::Explained(state, explained) => self.explained(state, explained),
                Next::Busy => {}
                Next::Idle => {
                    let matters = !is_over
                        || self.suspects.is_untried()
                        || (has_overtime(&self.campaign.budget) && !self.suspects.has_confirmed);
                    return if self.turn.is_idle() && matters { self.suspects.take() } else { None };
                }
            }
        }
        self.is_busy = true;
        None
    }

    fn explain(&mut self, only_new: bool) -> Next {
        let known = Vec::from_iter(self.campaign.results.failures.iter().map(|failure| &failure.cause));
        if self.is_confirming || !has_overtime(&self.campaign.budget) {
            Next::Idle
        } else {
            self.explorer.explain(&known, only_new)
        }
    }

    fn explained(&mut self, explains: StateId, explained: Explained) {
        match explained {
            Explained::Known(index) => self.campaign.results.failures[index].states += 1,
            Explained::Reduced(cause) => {
                if let Some(cause) = self.campaign.attribute(cause) {
                    return self.confirm(Confirmation { cause, explains, repetitions: Share::default() });
                }
            }
        }
        self.campaign.log(Entry::Explained(explains));
    }

    fn confirm(&mut self, confirmation: Confirmation) {
        self.is_confirming = true;
        let state = self.explorer.state(confirmation.cause.crash.clone());
        let is_alone = confirmation.cause.symptoms.contains(HANG);
        self.waiting.push_back(Attempt::new(state, Purpose::Confirm(confirmation), is_alone));
    }

    fn judge(&mut self, attempt: Attempt, out: &Path) -> Result<()> {
        let reply = if self.controls_left > 0 { Ok(Reply::read(out)?) } else { Reply::read(out) };
        let Reply { result, started_in, catch_up, recovery, observed } = self.campaign.take_reply(reply)?;
        if attempt.is_alone {
            self.suspects.ended(matches!(result, TrialResult::Hung { .. }));
        }
        // The cause to which it leads is confirmed alone.
        let traces_hang = self.suspects.has_confirmed && matches!(attempt.purpose, Purpose::Trace);
        let complaint = match result {
            TrialResult::Hung { .. } if !attempt.is_alone && !traces_hang => {
                let attempt = Attempt { is_alone: true, ..attempt };
                match attempt.purpose {
                    Purpose::Explore { .. } => self.suspects.waiting.push_back(attempt),
                    _ => self.suspects.waiting.push_front(attempt),
                }
                return Ok(());
            }
            TrialResult::Passed => None,
            // A quota of this machine can cause that, although the disk has room.
            TrialResult::Failed { symptom, detail } if names_full_disk(std::slice::from_ref(&symptom)) => {
                Some((Status::Undecided, symptom, detail))
            }
            TrialResult::Failed { symptom, detail } => Some((Status::Failed, symptom, detail)),
            TrialResult::Hung { detail } => Some((Status::Failed, HANG.to_owned(), detail)),
            TrialResult::Undecided { why } => Some((Status::Undecided, general_line(&why), why)),
        };
        if !self.timeouts.accepts(catch_up, complaint.as_ref().map(|(_, symptom, _)| &**symptom)) {
            self.waiting.push_front(Attempt { was_cut_short: true, ..attempt });
            return Ok(());
        }
        if catch_up == CatchUp::CutShort && complaint.is_some() {
            self.campaign.results.notes.insert(CUT_SHORT.to_owned());
        }
        if attempt.is_alone && complaint.is_none() {
            self.timeouts.passed_alone(started_in);
        }
        let state = &attempt.state;
        let timeout = attempt.timeout(&self.timeouts, true);
        let complaint = complaint
            .map(|(status, symptom, detail)| (status, Evidence { out, state, symptom, detail, timeout }));
        match attempt.purpose {
            Purpose::Control => self.controlled(complaint.map(|(_, evidence)| evidence)),
            Purpose::Explore { .. } | Purpose::Trace => {
                recovery.map_or(Ok(()), |class| self.add_recovery(class, &state.crash, out))?;
                if complaint.is_none() {
                    self.campaign.results.held.add(observed.held);
                }
                self.explored(state, complaint)
            }
            Purpose::Confirm(confirmation) => self.repeated(confirmation, complaint),
        }
    }

    fn controlled(&mut self, failure: Option<Evidence<'_>>) -> Result<()> {
        self.controls_left -= 1;
        let Some(mut evidence) = failure else { return Ok(()) };
        let obstacle = obstacle(self.commands.map(|it| it.loads_again), evidence.state.crash.moment.calls());
        self.campaign.results.obstacle = Some(obstacle.to_owned());
        evidence.detail.extend(self.commands.map(|commands| misplaced_file(&commands.check)));
        self.campaign.add_unexplained(Status::Undecided, evidence)
    }

    fn explored(&mut self, state: &State, complaint: Option<(Status, Evidence<'_>)>) -> Result<()> {
        let tried = match &complaint {
            None => Tried::Passed,
            Some((Status::Failed, evidence)) => Tried::Failed(evidence.symptom.clone()),
            Some(_) => Tried::Undecided,
        };
        self.explorer.observe(state.id, tried.clone());
        self.campaign.results.count(&tried, state.acknowledged >= self.first_write);
        self.campaign.log(Entry::Tried(state.id, tried));
        complaint.map_or(Ok(()), |(status, evidence)| self.campaign.add_unexplained(status, evidence))
    }

    fn add_recovery(&mut self, class: u64, after: &Crash, out: &Path) -> Result<()> {
        let Campaign { dir, results: found, .. } = &mut *self.campaign;
        let dir = &layout::of_recording(dir, found.is_short);
        if self.recoveries.has_room() && !self.recoveries.classes.contains(&class) {
            std::fs::rename(out.join(layout::RECOVERY), dir.join(self.recoveries.next_file())).at(out)?;
            self.recoveries.load(dir, class, after.clone(), &mut self.explorer)?;
            found.recoveries = self.recoveries.classes.len() as u64;
            self.campaign.log(Entry::Recovery { class, after: after.clone() });
        }
        Ok(())
    }

    fn repeated(
        &mut self,
        confirmation: Confirmation,
        complaint: Option<(Status, Evidence<'_>)>,
    ) -> Result<()> {
        let status = complaint.as_ref().map_or(Status::Flaky, |(status, _)| *status);
        let failure = complaint.filter(|_| status == Status::Failed).map(|(_, evidence)| evidence);
        let threshold = match &failure {
            _ if self.commands.is_none() => OF_TARGETS,
            Some(evidence) if evidence.symptom == HANG => Threshold::ONCE,
            _ => OF_CHECKS,
        };
        let Share { hits, runs } = confirmation.repetitions;
        let repetitions = Share { hits: hits + u32::from(failure.is_some()), runs: runs + 1 };
        if threshold.decide(repetitions) == Recurrence::Open {
            self.confirm(Confirmation { repetitions, ..confirmation });
            return Ok(());
        }
        let Confirmation { cause, explains, .. } = confirmation;
        self.is_confirming = false;
        self.campaign.log(Entry::Explained(explains));
        match failure {
            Some(evidence) => {
                let sentence = sentence(&cause);
                let saved = self.campaign.add_failure(*cause, evidence)?;
                self.campaign.announce(&format!("found, in {}: {sentence}", saved.display()));
            }
            None if self.commands.is_some() || cause.symptoms.iter().eq([HANG]) => {
                self.campaign.doubt(&cause, status);
            }
            // The history of the first failure is evidence by itself.
            None => {}
        }
        Ok(())
    }
}

impl Stage for Trials<'_, '_> {
    type Id = Attempt;

    fn next(&mut self) -> Result<Option<Job<Attempt>>> {
        self.turn.save_if_due(|| self.campaign.report_progress())?;
        let Some(attempt) = self.choose() else { return Ok(None) };
        self.started += 1;
        self.turn.trial_began(attempt.is_alone);
        let short_wait = self.timeouts.short_wait(self.campaign.results.nodes);
        let order = TrialOrder {
            acknowledged: attempt.state.acknowledged,
            timeout: attempt.timeout(&self.timeouts, attempt.is_alone),
            is_last_try: attempt.is_alone,
            catch_up_alone: self.timeouts.of_start(true),
            short_wait: short_wait.filter(|_| attempt.may_be_cut_short()),
            known_recoveries: attempt.records_recovery().then(|| self.recoveries.classes.clone()),
            tear: attempt.state.crash.loss.tear(),
            is_short: self.campaign.results.is_short,
            outside: self
                .campaign
                .results
                .outside
                .to_watch(matches!(attempt.purpose, Purpose::Control | Purpose::Confirm(_))),
            ..TrialOrder::default()
        };
        let out = self.campaign.dir.join(layout::TRIALS).join(self.started.to_string());
        let disks = attempt.state.files.clone();
        Ok(Some(worker::job(attempt, out, Order::Try(order), disks)))
    }

    fn ended(&mut self, attempt: Attempt, run: Ended<'_>) -> Result<()> {
        self.turn.trial_ended();
        let judged = if run.interrupted { Ok(()) } else { self.judge(attempt, run.out) };
        discard(run.out);
        judged
    }

    fn directive(&self, _: &Attempt) -> Directive {
        self.turn.directive()
    }

    /// A cluster that starts slowly mostly waits for an election.
    fn parallel_min(&self) -> usize {
        if self.campaign.results.nodes > 1 && self.timeouts.starts_slowly() { 2 * cores() } else { 1 }
    }

    fn is_busy(&self) -> bool {
        self.is_busy
    }
}
