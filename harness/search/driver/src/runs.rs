//! The stage that makes the runs of a search: which run is next, when its load must end, and what becomes of it.
//!
//! | the run | what becomes of it |
//! |---|---|
//! | was interrupted, and has no violation | it is deleted, and does not count |
//! | has no verdict | it counts as undecided; five in a row abort the search |
//! | was faster, and suspects a new violation about time | a run at normal speed replaces it |
//! | was shortened by the budget, and is undecided | it is kept, and does not count |
//! | any other | it counts |
//!
//! In the last two cases, a run that has not recovered is also repeated; see `stuck.rs`.

use std::path::Path;
use std::time::Duration;

use ordeal_campaign::{KEPT_RUNS, Order};
use ordeal_core::Verdict;
use ordeal_engine::error::Result;
use ordeal_engine::files::outcome::{RunOutcome, beside, discard, log};
use ordeal_engine::pool::run_backend::Run;
use ordeal_engine::pool::stage::{Completion, Directive, Ended, Job, Stage};
use ordeal_judge::SkipFinalReads;
use ordeal_search_decisions::explore::Tactic;

use crate::first_runs::FirstRuns;
use crate::plans::PlannedRun;
use crate::repetitions::{AttemptResult, Reason, RepetitionId};
use crate::reserve::overtime;
use crate::state::Search;
use crate::stuck;

/// Without names, a run stops at any anomaly.
const ANY_ANOMALY: &[&str] = &[];

/// A run in progress.
struct ActiveRun {
    planned: PlannedRun,
    /// The repetition of which it is an attempt.
    repetition: Option<RepetitionId>,
}

impl ActiveRun {
    fn repeats_stuck_member(&self) -> bool {
        self.repetition.is_some_and(|id| id.reason == Reason::StuckMember)
    }

    fn repeats_recovery(&self) -> bool {
        self.repetition.is_some_and(|id| id.reason.is_about_recovery())
    }

    /// Why it must be repeated, if it has not recovered. A violation in the same run may well explain that.
    fn reason_to_repeat(&self, outcome: &RunOutcome) -> Option<Reason> {
        if !self.repeats_stuck_member() && stuck::needs_repetition(&self.planned.plan, &outcome.judgement) {
            return Some(Reason::StuckMember);
        }
        let is_unexplained = stuck::is_unrecovered(&outcome.judgement) && outcome.anomalies.is_empty();
        (is_unexplained && !self.repeats_recovery()).then_some(Reason::NoRecovery)
    }

    fn backend(&self) -> Run {
        let mut run = Run::of_plan(&self.planned.plan);
        // A frequent violation would hide all others from a sweep or a walk. These end when their nodes do not recover.
        if !matches!(self.planned.tactic, Tactic::Sweep | Tactic::Walk) {
            run = run.stop_at(ANY_ANOMALY, SkipFinalReads::AfterViolation);
        }
        if self.repeats_stuck_member() {
            run = run.with_order(Order::ConfirmStuckMember);
        }
        run
    }

    /// What it has shown as an attempt of a repetition.
    fn attempt_result(&self, ended: &Ended<'_>) -> AttemptResult {
        let has_failed = match &ended.outcome {
            Some(outcome) if self.repeats_stuck_member() => stuck::has_recurred(&outcome.judgement),
            Some(outcome) if self.repeats_recovery() => {
                stuck::is_unrecovered(&outcome.judgement) || stuck::has_recurred(&outcome.judgement)
            }
            Some(outcome) => !outcome.anomalies.is_empty(),
            None => false,
        };
        // Any other repetition takes the place of its run, and then counts as undecided.
        let is_still_owed = self.repeats_recovery() && ended.outcome.is_none();
        if has_failed {
            AttemptResult::Failed
        } else if ended.interrupted || is_still_owed {
            AttemptResult::Void
        } else {
            AttemptResult::Passed
        }
    }
}

struct RunStage<'s, 'a> {
    search: &'s mut Search<'a>,
    /// How much of the budget was used before it.
    began: Duration,
    has_announced_overtime: bool,
    /// Whether a plan was too long for the time that was left. Only a postponed turn brings more time.
    is_out_of_room: bool,
    first_runs: FirstRuns,
}

impl RunStage<'_, '_> {
    /// What the explorer proposes for the time that is left, if that fits.
    fn new_run(&mut self) -> Result<Option<ActiveRun>> {
        let search = &mut *self.search;
        if self.is_out_of_room {
            return Ok(None);
        }
        let Some(room_ms) = search.room_ms() else { return Ok(None) };
        let seed = search.take_seed();
        let planned = match search.plans.next(seed, room_ms) {
            Ok(planned) => planned,
            Err(error) => {
                // A target that cannot be planned any more has probably changed, which is the better message.
                search.campaign.watch.check()?;
                return Err(error);
            }
        };
        // A command ends its load itself, and may need much less than the plan allows.
        let is_too_long = planned.plan.duration_ms > room_ms && planned.plan.load_command().is_none();
        if is_too_long && search.campaign.has_run {
            search.plans.release(&planned);
            self.is_out_of_room = true;
            return Ok(None);
        }
        search.uncounted.insert(seed, planned.clone());
        Ok(Some(ActiveRun { planned, repetition: None }))
    }
}

impl Stage for RunStage<'_, '_> {
    type Id = ActiveRun;

    fn next(&mut self) -> Result<Option<Job<ActiveRun>>> {
        let run = match self.search.next_repetition() {
            Some(run) => Some(run),
            None => self.new_run()?,
        };
        let Some(run) = run else { return Ok(None) };
        let out = self.search.campaign.place(run.planned.plan.seed.to_string());
        let mut backend = run.backend().knowing(&self.search.campaign.results.explored.known);
        if let Some(dir) = &self.search.saved_dir {
            backend = backend.with_saved_dir(dir.path());
        }
        self.first_runs.add(&out);
        Ok(Some(Job::new(run, backend, out)))
    }

    fn ended(&mut self, run: ActiveRun, ended: Ended<'_>) -> Result<()> {
        self.first_runs = FirstRuns::Measured;
        self.search.end_run(run, &ended)?;
        if ended.out.exists() {
            self.search.limit_folder();
        }
        Ok(())
    }

    fn parallel_max(&self) -> usize {
        self.first_runs.parallel_max()
    }

    fn poll(&mut self) -> Result<()> {
        self.first_runs.poll();
        if self.search.postpone_overdue_turn(self.began) {
            self.is_out_of_room = false;
        }
        let search = &*self.search;
        let budget = &search.campaign.budget;
        let is_waiting = !search.uncounted.is_empty() || search.repetitions.has_attempt_in_progress();
        if is_waiting && !self.has_announced_overtime && budget.left_with(overtime(budget)).is_zero() {
            self.has_announced_overtime = true;
            search.campaign.announce(
                "the budget is used up; waiting for the last runs to be judged, which can take minutes",
            );
        }
        Ok(())
    }

    /// The last runs must neither use up the time for the crash test and for shrinking, nor exceed the budget by much.
    fn directive(&self, run: &ActiveRun) -> Directive {
        let budget = &self.search.campaign.budget;
        let reserve = self.search.reserve();
        let is_first = run.planned.tactic == Tactic::Opening || !self.search.has_run_ended;
        let keeps_whole_load = run.repetition.is_some() || is_first;
        let is_overdue = reserve.are_runs_overdue(budget) && !keeps_whole_load;
        if is_overdue || reserve.is_shrinking_due(budget) { Directive::EndLoad } else { Directive::Continue }
    }
}

impl Search<'_> {
    /// Makes runs until the time for them is used up and no repetition is due.
    pub(crate) fn make_runs(&mut self) -> Result<Completion> {
        let engine = self.engine;
        let began = self.campaign.budget.used();
        engine.execute(&mut RunStage {
            search: self,
            began,
            has_announced_overtime: false,
            is_out_of_room: false,
            first_runs: FirstRuns::Starting(Vec::new()),
        })
    }

    /// An attempt of a repetition that is due.
    fn next_repetition(&mut self) -> Option<ActiveRun> {
        let (id, mut planned) = self.repetitions.begin_attempt()?;
        if id.reason.is_about_recovery() {
            let seed = self.take_seed();
            planned = self.plans.repeat(planned, seed);
        }
        Some(ActiveRun { planned, repetition: Some(id) })
    }

    /// Applies the table in the header of this file.
    fn end_run(&mut self, run: ActiveRun, ended: &Ended<'_>) -> Result<()> {
        self.has_run_ended = true;
        // After a change, the run may have tested either of two systems. Its directory stays, but does not count.
        self.campaign.watch.check()?;
        if let Some(id) = run.repetition {
            self.repetitions.end_attempt(id, run.attempt_result(ended));
        }
        let has_violation = ended.outcome.as_ref().is_some_and(|outcome| !outcome.anomalies.is_empty());
        if ended.interrupted && !has_violation {
            discard(ended.out);
            return Ok(());
        }
        self.uncounted.remove(&run.planned.plan.seed);
        let Some(outcome) = &ended.outcome else {
            return self.record_not_run(&run.planned, ended.out);
        };
        self.campaign.count_error(None)?;
        if self.has_new_suspicion(outcome) && self.repetitions.accepts_suspicion() {
            return self.replace_by_normal_run(run.planned, ended.out);
        }
        let _ = std::fs::remove_file(log(ended.out));
        if run.repeats_recovery() && stuck::is_unrecovered(&outcome.judgement) {
            self.campaign.results.explored.fails_to_recover = true;
        }
        if let Some(reason) = run.reason_to_repeat(outcome) {
            self.repetitions.add(reason, run.planned.clone());
        }
        let is_decided = has_violation || outcome.judgement.verdict == Verdict::Valid;
        if ended.is_shortened && !is_decided {
            return self.record_shortened(&run.planned, &outcome.judgement);
        }
        self.record_judged(&run.planned, outcome, ended.out, ended.took)
    }

    /// Whether a faster run has no violation, but suspects one about time that the search has not found yet.
    fn has_new_suspicion(&self, outcome: &RunOutcome) -> bool {
        let found = &self.campaign.results.explored.variants;
        outcome.anomalies.is_empty()
            && ordeal_judge::suspected(&outcome.judgement).iter().any(|name| !found.has(name))
    }

    /// Moves a faster run aside, so that its plan is repeated at normal speed in the same directory.
    fn replace_by_normal_run(&mut self, run: PlannedRun, out: &Path) -> Result<()> {
        let seed = run.plan.seed;
        self.repetitions.add(Reason::Suspicion, run);
        self.save()?;
        let faster = beside(out, "-faster");
        let mut see = String::new();
        if self.faster_runs_kept < KEPT_RUNS && std::fs::rename(out, &faster).is_ok() {
            self.faster_runs_kept += 1;
            see = format!(" (see {})", faster.display());
        }
        self.campaign.announce(&format!(
            "run {seed} may have a violation about time{see}; repeating it at normal speed"
        ));
        Ok(())
    }
}
