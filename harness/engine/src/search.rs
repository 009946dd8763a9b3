//! Runs many different plans, collects the distinct violations, and shrinks them.
//!
//! [`ordeal_campaign::explore`] chooses the runs. The first few with each likely cause are kept, and those with each reason
//! for no verdict; a run that is kept once is never deleted. The results are saved after every run, so a search can
//! continue after a crash of the machine.

mod crashes;
mod directory;
mod entry;
mod failing;
mod follow_up;
pub(crate) mod found;
pub(crate) mod observed;
pub(crate) mod plans;
mod record;
mod request;
mod reserve;
mod saturation;
mod text;

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ordeal_campaign::explore::{Proposal, Tactic};
use ordeal_campaign::internal::{KEPT_RUNS, Room, Shown};
use ordeal_core::{Plan, Verdict};
use ordeal_judge::SkipFinalReads;
use ordeal_judge::internal::skipped_faults;

use self::directory::Opened;
use self::entry::Entry;
use self::follow_up::FollowUp;
pub use self::found::Found;
use self::found::{Explored, Undecided};
use self::observed::Observed;
use self::plans::Plans;
use self::record::Recorder;
pub use self::request::SearchRequest;
use self::reserve::{OVERTIME, Reserve};
use self::saturation::Saturation;
use crate::budget::Budget;
use crate::crash_test::{CrashTestRequest, Subject, crash_test};
use crate::error::{Error, Result};
use crate::event::Event;
use crate::exit::{Conclusion, Exit};
use crate::journal::Journal;
use crate::limits::cores;
use crate::outcome::{RunOutcome, beside, discard, log, why_not_run};
use crate::quote::argument;
use crate::runs::{Campaign, Ended, Engine, Job, NO_NEW_RUNS, RunCommand};
use crate::tested::Watch;
use crate::{index, shard};

/// The search ends after this many consecutive runs that cannot be carried out.
const FAILURES_MAX: u32 = 5;
/// The reason for no verdict of those runs.
const NOT_RUN: &str = "not carried out";
const CUT_OFF: &str = "the runs that were still going on at the end of the budget";
/// Near the end of the budget, no run is started whose load would have less time.
const ROOM_MIN: Duration = Duration::from_secs(5);

pub struct Searched {
    pub found: Found,
    pub dir: PathBuf,
    pub conclusion: Conclusion,
}

pub fn search(engine: &Engine, request: &SearchRequest) -> Result<Searched> {
    let mut search = Search::open(engine, request)?;
    shard::announce(request.shard, &engine.events);
    let ended = search.carry_out();
    search.found.is_finished = matches!(ended, Ok(false));
    let Explored { used_up_ms, left_out, .. } = &mut search.found.explored;
    if search.found.is_finished {
        *used_up_ms = (request.budget.as_millis() as u64).max(*used_up_ms);
    }
    left_out.extend(search.has_cut_off.get().then(|| CUT_OFF.to_owned()));
    search.save()?;
    let Search { found, dir, watch, has_run, .. } = search;
    index::update_after(request.out.as_deref(), &dir, &engine.events);
    let at = argument(&dir);
    let note = match ended {
        Ok(false) if has_run => String::new(),
        Ok(false) => format!(
            "Nothing was run: the search in {at} had used up its budget, so this result is not new. To search again, use \
             another --out, or raise --budget.\n"
        ),
        Ok(true) => format!("The search was interrupted; the same command with --out {at} continues it.\n"),
        Err(error) if matches!(error, Error::Changed(_)) || found.exit() == Exit::Violation => {
            format!("The search has stopped: {}.\n", error.with_causes())
        }
        Err(error) => return Err(error),
    };
    let mut conclusion = found.conclusion(&dir);
    conclusion.left_out.extend((found.is_finished && !has_run).then(|| NO_NEW_RUNS.to_owned()));
    Ok(Searched { conclusion: conclusion.noting(&(watch.tested.doubts() + &note)), found, dir })
}

struct Search<'a> {
    engine: &'a Engine,
    request: &'a SearchRequest,
    dir: PathBuf,
    plans: Plans,
    next_seed: u64,
    budget: Budget,
    saturation: Saturation,
    journal: Journal,
    watch: Watch,
    found: Found,
    /// Whether this process has started a run.
    has_run: bool,
    /// Whether one of its runs has ended. Until then, it waits for that, however long it takes.
    has_result: bool,
    /// Whether the user knows that the first run outlasts the budget.
    is_overtime: Cell<bool>,
    has_cut_off: Cell<bool>,
    /// Consecutive runs that could not be carried out.
    failures: u32,
    /// A run to repeat at normal speed, because a faster one has suspected a violation about time.
    suspect: Option<(Proposal, Plan)>,
    /// Whether such a run is waiting or in progress.
    is_repeating: bool,
    /// How many of the faster runs are kept.
    suspects_kept: usize,
    /// The part of the budget that the runs leave to the crash test.
    for_crashes: Duration,
}

impl<'a> Search<'a> {
    /// Begins a search in a new directory, or continues the same search in an existing one.
    fn open(engine: &'a Engine, request: &'a SearchRequest) -> Result<Self> {
        let dir = index::campaign_dir(request.out.as_deref(), "search");
        let mut plans = Plans::new(request.run.request.clone(), request.shard, &engine.events)?;
        let Opened { journal, watch, found, next_seed } =
            directory::open(&dir, request, &mut plans, &engine.program)?;
        Ok(Search {
            engine,
            request,
            dir,
            plans,
            next_seed,
            budget: Budget::start(request.budget, Duration::from_secs(found.seconds)),
            saturation: Saturation::new(cores(), Duration::from_secs(found.seconds)),
            journal,
            watch,
            found,
            has_run: false,
            has_result: false,
            is_overtime: Cell::new(false),
            has_cut_off: Cell::new(false),
            failures: 0,
            suspect: None,
            is_repeating: false,
            suspects_kept: 0,
            for_crashes: Duration::ZERO,
        })
    }

    /// Returns whether it was interrupted.
    fn carry_out(&mut self) -> Result<bool> {
        let engine = self.engine;
        engine.events.send(Event::SearchBegan {
            sample: &self.plans.sample,
            left: self.budget.left(),
            dir: &self.dir,
        });
        let left_out = &mut self.found.explored.left_out;
        left_out.extend(skipped_faults(&self.plans.sample));
        left_out.iter().for_each(|what| engine.events.send(Event::LeftOut(what)));
        self.save()?;
        if self.test_crashes()? || engine.carry_out(self)? {
            // What discarded runs have written must not look like another build later.
            return self.watch.check().map(|()| true);
        }
        let Search { dir, plans, budget, watch, found, has_run, .. } = self;
        let mut follow_up = FollowUp { engine, dir, plans, budget, watch, found, has_run };
        Ok((self.request.shrinks && follow_up.shrink()?) || follow_up.confirm()?)
    }

    /// If a crash test is due, searches until its turn, and then carries it out. Returns whether it was interrupted.
    /// It needs the machine to itself, so it comes last: the search then waits only once for its slowest runs.
    fn test_crashes(&mut self) -> Result<bool> {
        let &mut Search { engine, request, .. } = self;
        let budget = crashes::budget(request.budget, self.found.explored.crashes.as_ref());
        let Some((budget, claim)) = budget.zip(self.plans.crashes.clone()).filter(|_| !self.is_used_up())
        else {
            return Ok(false);
        };
        if ordeal_os::secrets::any() {
            self.found.explored.left_out.insert(crashes::WITH_SECRETS.to_owned());
            return Ok(false);
        }
        self.for_crashes = budget;
        let interrupted = engine.carry_out(self)?;
        self.for_crashes = Duration::ZERO;
        // The runs may have taken longer than planned, and tracing a failure needs time too.
        let left = self.budget.left_with(OVERTIME).saturating_sub(self.reserved());
        let budget = budget.min(left / 4 * 3);
        if interrupted || budget < ROOM_MIN {
            self.found.explored.left_out.extend((!interrupted).then(|| crashes::WITHOUT_TIME.to_owned()));
            return Ok(interrupted);
        }
        self.has_run = true;
        self.found.explored.crashes_from_s.get_or_insert(self.budget.used_s());
        self.save()?;
        let run = RunCommand { request: self.plans.of_actions(), words: request.run.words.clone() };
        let tested = crash_test(
            engine,
            &CrashTestRequest {
                subject: Subject::Target(run),
                disks: claim.disks,
                crash: claim.crash,
                crashes_recovery: true,
                budget,
                deadline: Instant::now().checked_add(left),
                seed: request.seed,
                shard: request.shard,
                out: Some(self.dir.join(crashes::FOLDER)),
            },
        );
        self.watch.check()?;
        let Explored { crashes, left_out, .. } = &mut self.found.explored;
        let interrupted = crashes::take(tested, crashes, left_out);
        self.save().map(|()| interrupted)
    }

    fn save(&mut self) -> Result<()> {
        let Recorder { found, dir, .. } = self.recorder();
        found.save(dir)
    }

    /// The results, brought up to date.
    fn recorder(&mut self) -> Recorder<'_> {
        let Search { found, dir, plans, budget, engine, .. } = self;
        found.seconds = budget.used_s();
        found.explored.events = plans.explorer.events();
        found.explored.scenarios = plans.explorer.covered();
        Recorder { found, dir, events: &engine.events, named: &plans.named }
    }

    /// Whether it has finished before with this budget. It may have left a little of it, too little for a run.
    fn is_used_up(&self) -> bool {
        self.request.budget.as_millis() as u64 <= self.found.explored.used_up_ms
    }

    /// What is left for another run; `None` if none is to be started.
    fn room(&self) -> Option<Room> {
        let left = self.budget.left().saturating_sub(self.reserved() + self.for_crashes);
        let room = self.plans.room(left);
        // A short search would otherwise end much too early, or run nothing.
        let is_due = !left.is_zero() && (!self.has_run || left > self.budget.total.mul_f64(OVERTIME));
        (!self.is_used_up() && (room >= ROOM_MIN || is_due)).then_some(Room {
            load_ms: u64::try_from(room.max(ROOM_MIN).as_millis()).unwrap_or(u64::MAX),
            may_saturate: self.saturation.is_affordable(self.budget.used()),
        })
    }

    /// The time that is kept for shrinking the violations so far.
    fn reserved(&self) -> Duration {
        if self.request.shrinks { follow_up::reserved(&self.found, &self.budget) } else { Duration::ZERO }
    }

    /// Whether a faster run has suspected a violation about time that is not known yet, and not being repeated.
    fn has_new_suspect(&self, outcome: &RunOutcome) -> bool {
        let is_known = |name: &String| self.found.violations.found.iter().any(|known| known.anomaly == *name);
        outcome.anomalies.is_empty()
            && !self.is_repeating
            && !ordeal_judge::suspected(&outcome.judgement).iter().all(is_known)
    }

    /// Adds a run that could not be carried out.
    fn add_not_run(&mut self, seed: u64, out: &Path) -> Result<()> {
        let why = why_not_run(out);
        let run = if out.exists() { seed.to_string() } else { format!("{seed}.log") };
        let headline = format!("run {seed} could not be carried out: {why}");
        let undecided = Undecided { runs: 1, run, headline, findings: Vec::new(), kept: Vec::new() };
        self.recorder().add_undecided(NOT_RUN.to_owned(), undecided, out)?;
        self.failures += 1;
        match self.failures < FAILURES_MAX {
            true => Ok(()),
            false => {
                Err(Error::Aborted(format!("{FAILURES_MAX} runs in a row could not be carried out: {why}")))
            }
        }
    }

    /// Arranges that the plan of a faster run is repeated at normal speed, in the same directory.
    fn repeat_slowly(&mut self, proposal: Proposal, mut plan: Plan, out: &Path) {
        let faster = beside(out, "-faster");
        let is_kept = self.suspects_kept < KEPT_RUNS && std::fs::rename(out, &faster).is_ok();
        self.suspects_kept += usize::from(is_kept);
        let kept = is_kept.then_some(&*faster);
        self.engine.events.send(Event::SearchSuspects {
            after_s: self.budget.used_s(),
            seed: plan.seed,
            kept,
        });
        self.is_repeating = true;
        plan.set_speed(1);
        self.suspect = Some((proposal, plan));
    }
}

impl Campaign for Search<'_> {
    type Id = (Proposal, Plan);

    fn next(&mut self) -> Result<Option<Job<Self::Id>>> {
        let (proposal, plan) = match (self.suspect.take(), self.room()) {
            (Some(suspect), _) => suspect,
            (None, None) => return Ok(None),
            (None, Some(room)) => {
                while self.request.shard.is_some_and(|shard| !shard.has(self.next_seed - self.request.seed)) {
                    self.next_seed += 1;
                }
                self.next_seed += 1;
                // A target that cannot be planned any more has probably changed.
                self.plans
                    .next(self.next_seed - 1, room)
                    .or_else(|error| self.watch.check().and(Err(error)))?
            }
        };
        self.has_run = true;
        if proposal.is_saturated {
            self.saturation.spend(Duration::from_millis(plan.duration_ms) / plan.speed());
        }
        let job = Job::of_plan((proposal, plan.clone()), &plan, self.dir.join(plan.seed.to_string()))?;
        // What follows a violation says little, also if that is known: the explorer steers away from it instead.
        Ok(Some(job.stop_at(&[] as &[&str], SkipFinalReads::AfterViolation)))
    }

    fn ended(&mut self, (proposal, plan): Self::Id, run: Ended<'_>) -> Result<()> {
        let Ended { out, outcome, interrupted, took } = run;
        self.has_result = true;
        // The run may have tested either of two systems. Its directory stays, but does not count.
        self.watch.check()?;
        self.is_repeating &= plan.speed() > 1;
        let outcome = match outcome {
            Some(outcome) if !interrupted || !outcome.anomalies.is_empty() => outcome,
            None if !interrupted => {
                // Its scenarios are still to be tried.
                self.plans.explorer.learn(proposal, &Shown::default());
                return self.add_not_run(plan.seed, out);
            }
            _ => {
                discard(out);
                return Ok(());
            }
        };
        self.failures = 0;
        if !interrupted && self.has_new_suspect(&outcome) {
            self.repeat_slowly(proposal, plan, out);
            return Ok(());
        }
        let _ = std::fs::remove_file(log(out));
        let judgement = &outcome.judgement;
        let after_s = self.budget.used_s();
        let mut observed = Observed::read(out);
        let detections = outcome.detections(out);
        match outcome.anomalies.is_empty() {
            true => observed.add_duration(took * plan.speed()),
            false => observed.add_failure(detections.values().map(|seen| seen.time_ns).min()),
        }
        let variants = failing::variants(&outcome, &detections, &plan, &observed, after_s);
        let is_independent = proposal.tactic == Tactic::Random;
        let entry = Entry {
            seed: plan.seed,
            after_s,
            verdict: judgement.verdict,
            headline: ordeal_report::headline(judgement),
            anomalies: entry::anomalies(judgement),
            faults: observed.faults,
            run_ms: observed.run_ns / 1_000_000,
            settle_ms: observed.settle_ns / 1_000_000,
            settings: proposal.options.clone().into_iter().chain(proposal.promise.clone()).collect(),
            lesson: self.plans.explorer.learn(proposal, &observed.shown),
        };
        let is_decided = entry.verdict == Verdict::Valid || !outcome.anomalies.is_empty();
        let dropped = self.plans.explorer.dropped();
        let mut recorder = self.recorder();
        recorder.add_tested(&plan, judgement, &entry, is_decided);
        recorder.add_dropped(dropped);
        if is_decided {
            recorder.found.explored.independent_runs += u32::from(is_independent);
            recorder.add_decided(variants, &entry, out)?;
        } else {
            let (reason, undecided) = failing::undecided(judgement, plan.seed.to_string());
            recorder.add_undecided(reason, undecided, out)?;
        }
        // After the results, so that they lack nothing that the journal has.
        self.journal.append(&entry)
    }

    /// The last runs must neither use up the time for the crash test and for shrinking, nor exceed the budget by much.
    fn is_wanted(&self, (_, plan): &Self::Id) -> bool {
        let reserve = Reserve { for_crashes: self.for_crashes, for_shrinking: self.reserved() };
        let is_used_up = self.budget.left_with(OVERTIME).is_zero();
        if is_used_up && !self.has_result && !self.is_overtime.replace(true) {
            self.engine.events.send(Event::SearchOvertime { after_s: self.budget.used_s() });
        }
        // It decides whether a violation is reported.
        let is_repetition = self.is_repeating && plan.speed() == 1;
        let is_late = reserve.are_runs_overdue(&self.budget) && self.has_result && !is_repetition;
        self.has_cut_off.set(self.has_cut_off.get() || is_late);
        !is_late && !reserve.is_shrinking_due(&self.budget)
    }
}
