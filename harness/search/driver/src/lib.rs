//! Runs many different plans, collects the distinct violations, and shrinks them.
//!
//! [`ordeal_campaign::explore`] chooses the runs. The first few with each likely cause are kept, and those with each reason
//! for no verdict; a run that is kept once is never deleted. The results are saved after every run, so a search can
//! continue after a crash of the machine.

#![doc(hidden)]

pub mod bench;
mod coverage;
mod crashes;
mod entry;
mod failing;
mod follow_up;
pub(crate) mod found;
pub(crate) mod observed;
pub(crate) mod plans;
mod record;
mod request;
mod reserve;
mod stuck;
mod text;

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ordeal_campaign::explore::{Proposal, Tactic};
use ordeal_campaign::internal::{KEPT_RUNS, Order, Shown};
use ordeal_core::{Plan, Verdict};
use ordeal_crash_test::{CrashTestRequest, Subject, crash_test};
use ordeal_engine::campaign::journal;
use ordeal_engine::campaign::report::Report;
use ordeal_engine::campaign::results::Results;
use ordeal_engine::campaign::{Campaign, Options};
use ordeal_engine::error::Result;
use ordeal_engine::event::Event;
use ordeal_engine::exit::Conclusion;
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::run_backend::{Run, RunCommand};
use ordeal_engine::pool::stage::{Completion, Directive, Ended, Job, Stage};
use ordeal_engine::stored::folder;
use ordeal_engine::stored::outcome::{RunOutcome, beside, discard, log, why_not_run};
use ordeal_judge::SkipFinalReads;
use ordeal_judge::internal::skipped_faults;

use self::entry::Entry;
use self::follow_up::{FollowUp, SHRINK_TIME_MIN};
pub use self::found::Found;
use self::found::{Attempts, Explored, Undecided};
use self::observed::Observed;
use self::plans::Plans;
use self::record::Recorder;
pub use self::request::SearchRequest;
use self::reserve::{Reserve, overtime};
use self::stuck::Stuck;

/// The reason for no verdict of the runs that cannot be carried out.
const NOT_RUN: &str = "not carried out";
/// Near the end of the budget, no run is started whose load would have less time.
const ROOM_MIN: Duration = Duration::from_secs(5);

pub struct Searched {
    pub found: Found,
    pub dir: PathBuf,
    pub conclusion: Conclusion,
}

pub fn search(engine: &Engine, request: &SearchRequest) -> Result<Searched> {
    let mut search = Search::open(engine, request)?;
    let ended = search.execute();
    let mut campaign = search.campaign;
    if matches!(ended, Ok(false)) {
        let used_up_ms = &mut campaign.results.explored.used_up_ms;
        *used_up_ms = (campaign.budget.total.as_millis() as u64).max(*used_up_ms);
    }
    let conclusion = campaign.finish(
        ended.map(|interrupted| if interrupted { Completion::Interrupted } else { Completion::Finished }),
        |found, dir| {
            let entries = journal::read::<Entry>(dir).unwrap_or_default();
            Report { runs: entries.into_iter().map(|entry| entry.row(dir)).collect(), ..found.report(dir) }
        },
    )?;
    Ok(Searched { conclusion, found: campaign.results, dir: campaign.dir })
}

/// The results before the first run.
fn unstarted(request: &SearchRequest, plans: &Plans) -> Found {
    let kinds = plans.sample.fault_kinds.iter().map(|kind| (kind.clone(), 0)).collect();
    let mut explored = Explored { schedule: plans.faults().to_owned(), kinds, ..Explored::default() };
    for kind in plans.sample.fault_kinds.iter().filter(|kind| plans.named.contains(*kind)) {
        explored.add_attempts(kind.clone(), Attempts { is_named: true, ..Attempts::default() });
    }
    Found {
        what: format!("{} from seed {}", request.run.words.join(" "), request.seed),
        explored,
        ..Found::default()
    }
}

struct Search<'a> {
    engine: &'a Engine,
    request: &'a SearchRequest,
    campaign: Campaign<Found>,
    plans: Plans,
    next_seed: u64,
    stuck: Stuck,
    /// Whether one of its runs has ended. Until then, it waits for that, however long it takes.
    has_result: bool,
    /// Whether the user knows that runs outlast the budget.
    is_overtime: Cell<bool>,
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
        let mut plans = Plans::new(request.run.request.clone(), request.options.shard, &engine.events)?;
        let subject = Box::new(plans.subject(&engine.program));
        let (campaign, runs) = Campaign::open(engine, &request.options, unstarted(request, &plans), subject)?;
        runs.iter().for_each(|run| plans.explorer.recall(&run.lesson));
        // No directory is used twice, whatever the journal knows of it.
        let used = runs.iter().map(|run| run.seed).chain(folder::numbers(&campaign.dir));
        let made = used.filter_map(|seed| u32::try_from(seed.checked_sub(request.seed)?).ok()).max();
        Ok(Search {
            engine,
            request,
            plans,
            next_seed: request.seed + made.map_or(0, |made| u64::from(made) + 1),
            stuck: Stuck::default(),
            campaign,
            has_result: false,
            is_overtime: Cell::new(false),
            suspect: None,
            is_repeating: false,
            suspects_kept: 0,
            for_crashes: Duration::ZERO,
        })
    }

    /// Returns whether it was interrupted.
    fn execute(&mut self) -> Result<bool> {
        let engine = self.engine;
        let Plan { workload, target, .. } = &self.plans.sample;
        let seconds = self.campaign.budget.left().as_secs();
        let dir = self.campaign.dir.display();
        engine.events.note(&format!("searching {workload} on {target} for {seconds} s, in {dir}"));
        let left_out = &mut self.campaign.results.explored.left_out;
        left_out.extend(skipped_faults(&self.plans.sample));
        left_out.iter().for_each(|what| engine.events.send(Event::LeftOut(what)));
        self.save()?;
        if self.test_crashes()? || engine.execute(self)?.is_interrupted() {
            return Ok(true);
        }
        self.grant(self.reserved().min(SHRINK_TIME_MIN));
        let mut follow_up = FollowUp { engine, plans: &self.plans, campaign: &mut self.campaign };
        Ok((self.request.shrinks && follow_up.shrink()?) || follow_up.confirm()?)
    }

    /// If a crash test is due, searches until its turn, and then carries it out. Returns whether it was interrupted.
    /// It needs the machine to itself, so it comes last: the search then waits only once for its slowest runs.
    fn test_crashes(&mut self) -> Result<bool> {
        let &mut Search { engine, request, .. } = self;
        let budget =
            crashes::budget(self.campaign.budget.total, self.campaign.results.explored.crashes.as_ref());
        let Some((budget, claim)) = budget.zip(self.plans.crashes.clone()).filter(|_| !self.is_used_up())
        else {
            return Ok(false);
        };
        if ordeal_os::secrets::any() {
            self.campaign.results.explored.left_out.insert(crashes::WITH_SECRETS.to_owned());
            return Ok(false);
        }
        self.for_crashes = budget;
        let interrupted = engine.execute(self)?.is_interrupted();
        self.for_crashes = Duration::ZERO;
        self.grant((budget + self.reserved()).saturating_sub(overtime(&self.campaign.budget)));
        // The runs may have taken longer than planned, and tracing a failure needs time too.
        let left =
            self.campaign.budget.left_with(overtime(&self.campaign.budget)).saturating_sub(self.reserved());
        let budget = budget.min(left / 4 * 3);
        if interrupted || budget < ROOM_MIN {
            self.campaign
                .results
                .explored
                .left_out
                .extend((!interrupted).then(|| crashes::WITHOUT_TIME.to_owned()));
            return Ok(interrupted);
        }
        self.campaign.has_run = true;
        self.campaign.results.explored.crashes_from_s.get_or_insert(self.campaign.budget.used_s());
        self.save()?;
        let run = RunCommand { request: self.plans.of_actions(), words: request.run.words.clone() };
        let tested = crash_test(
            engine,
            &CrashTestRequest {
                subject: Subject::Target(run),
                disks: claim.disks,
                crash: claim.crash,
                crashes_recovery: true,
                io_errors: false,
                deadline: Instant::now().checked_add(left),
                seed: request.seed,
                options: Options {
                    budget: Some(budget),
                    out: Some(self.campaign.dir.join(crashes::FOLDER)),
                    ..request.options.clone()
                },
            },
        );
        self.campaign.watch.check()?;
        let Explored { crashes, left_out, .. } = &mut self.campaign.results.explored;
        let interrupted = crashes::take(tested, crashes, left_out);
        self.save().map(|()| interrupted)
    }

    /// Leaves this much time to the later stages, however long the runs have taken.
    fn grant(&mut self, left: Duration) {
        if self.campaign.has_run {
            self.campaign.budget.grant(left);
        }
    }

    fn save(&mut self) -> Result<()> {
        self.recorder().campaign.save()
    }

    /// The results, brought up to date.
    fn recorder(&mut self) -> Recorder<'_> {
        let Search { campaign, plans, .. } = self;
        campaign.results.explored.events = plans.explorer.events();
        campaign.results.explored.sweep = plans.explorer.swept();
        campaign.results.explored.lacking = plans.lacking;
        Recorder { campaign, named: &plans.named }
    }

    /// Whether it has finished before with this budget. It may have left a little of it, too little for a run.
    fn is_used_up(&self) -> bool {
        self.campaign.budget.total.as_millis() as u64 <= self.campaign.results.explored.used_up_ms
    }

    /// The time that is left for the load of another run; `None` if none is to be started.
    fn room_ms(&self) -> Option<u64> {
        let left = self.campaign.budget.left().saturating_sub(self.reserved() + self.for_crashes);
        let room = self.plans.room(left);
        // A short search would otherwise end much too early, or run nothing.
        let is_due = !left.is_zero() && (!self.campaign.has_run || left > overtime(&self.campaign.budget));
        let room_ms = u64::try_from(room.max(ROOM_MIN).as_millis()).unwrap_or(u64::MAX);
        (!self.is_used_up() && (room >= ROOM_MIN || is_due)).then_some(room_ms)
    }

    /// The next seed of this part.
    fn take_seed(&mut self) -> u64 {
        while self.request.options.shard.is_some_and(|shard| !shard.has(self.next_seed - self.request.seed)) {
            self.next_seed += 1;
        }
        self.next_seed += 1;
        self.next_seed - 1
    }

    /// A run that decides whether a violation is reported. It is made whatever the budget has left.
    fn take_repetition(&mut self) -> Option<(Proposal, Plan)> {
        self.suspect.take().or_else(|| {
            let (proposal, plan) = self.stuck.next()?;
            let seed = self.take_seed();
            Some((self.plans.explorer.repeat(&proposal), self.stuck.repetition(plan, seed)))
        })
    }

    /// What the explorer proposes.
    fn propose(&mut self, room_ms: u64) -> Result<(Proposal, Plan)> {
        let seed = self.take_seed();
        // A target that cannot be planned any more has probably changed.
        self.plans.next(seed, room_ms).or_else(|error| self.campaign.watch.check().and(Err(error)))
    }

    /// The time that is kept for shrinking the violations so far.
    fn reserved(&self) -> Duration {
        if self.request.shrinks {
            follow_up::reserved(&self.campaign.results, &self.campaign.budget)
        } else {
            Duration::ZERO
        }
    }

    /// Whether a faster run has suspected a violation about time that is not known yet, and not being repeated.
    fn has_new_suspect(&self, outcome: &RunOutcome) -> bool {
        let is_known =
            |name: &String| self.campaign.results.violations.found.iter().any(|known| known.anomaly == *name);
        outcome.anomalies.is_empty()
            && !self.is_repeating
            && !ordeal_judge::suspected(&outcome.judgement).iter().all(is_known)
    }

    /// Adds a run that was judged.
    fn add(
        &mut self,
        proposal: &Proposal,
        plan: &Plan,
        outcome: &RunOutcome,
        out: &Path,
        took: Duration,
    ) -> Result<()> {
        let judgement = &outcome.judgement;
        let after_s = self.campaign.budget.used_s();
        let mut observed = Observed::read(out);
        let detections = outcome.detections(out);
        let variants = failing::variants(outcome, &detections, plan, &observed, after_s);
        observed.shown.has_failed = !variants.is_empty();
        if variants.is_empty() {
            observed.add_duration(took * plan.speed());
        }
        let known = &self.campaign.results.explored.variants.0;
        if let Some(new) = variants.iter().find(|it| known.iter().all(|known| known.symptom != it.symptom)) {
            observed.add_new_failure(detections.get(&new.symptom.anomaly).map_or(u64::MAX, |it| it.time_ns));
        }
        let entry = Entry {
            seed: plan.seed,
            after_s,
            verdict: judgement.verdict,
            headline: ordeal_report::headline(judgement),
            anomalies: entry::anomalies(judgement),
            faults: observed.faults,
            steps: observed.steps,
            run_ms: observed.run_ns / 1_000_000,
            settle_ms: observed.settle_ns / 1_000_000,
            settings: proposal.options.clone().into_iter().chain(proposal.promise.clone()).collect(),
            lesson: self.plans.explorer.learn(proposal, &observed.shown),
        };
        let is_decided = judgement.verdict == Verdict::Valid || !variants.is_empty();
        let dropped = self.plans.explorer.dropped();
        let mut recorder = self.recorder();
        recorder.add_dropped(dropped);
        if proposal.tactic == Tactic::Sweep && failing::only_lacks_faults(judgement) {
            // The sweep reports the points that it has missed.
            discard(out);
        } else if is_decided {
            recorder.add_tested(plan, judgement, &entry, true);
            recorder.campaign.results.explored.independent_runs +=
                u32::from(proposal.tactic == Tactic::Random);
            recorder.add_decided(variants, &entry, out)?;
        } else {
            recorder.add_tested(plan, judgement, &entry, false);
            let (reason, undecided) = failing::undecided(judgement, plan.seed.to_string());
            recorder.add_undecided(reason, undecided, out)?;
        }
        self.campaign.log(entry);
        self.campaign.save()
    }

    /// Adds a run that could not be carried out.
    fn add_not_run(&mut self, seed: u64, out: &Path) -> Result<()> {
        let why = why_not_run(out);
        let run = if out.exists() { seed.to_string() } else { format!("{seed}.log") };
        let headline = format!("run {seed} could not be carried out: {why}");
        let undecided = Undecided { runs: 1, run, headline, findings: Vec::new(), kept: Vec::new() };
        self.recorder().add_undecided(NOT_RUN.to_owned(), undecided, out)?;
        self.campaign.count_error(Some(&why))
    }

    /// Arranges that the plan of a faster run is repeated at normal speed, in the same directory.
    fn repeat_slowly(&mut self, proposal: Proposal, mut plan: Plan, out: &Path) {
        let faster = beside(out, "-faster");
        let is_kept = self.suspects_kept < KEPT_RUNS && std::fs::rename(out, &faster).is_ok();
        self.suspects_kept += usize::from(is_kept);
        let kept = if is_kept { format!(" (see {})", faster.display()) } else { String::new() };
        let seed = plan.seed;
        self.campaign.announce(&format!(
            "run {seed} may have a violation about time{kept}; repeating it at normal speed"
        ));
        self.is_repeating = true;
        plan.set_speed(1);
        self.suspect = Some((proposal, plan));
    }
}

impl Stage for Search<'_> {
    type Id = (Proposal, Plan);

    fn next(&mut self) -> Result<Option<Job<Self::Id>>> {
        let (proposal, plan) = match (self.take_repetition(), self.room_ms()) {
            (Some(repetition), _) => repetition,
            (None, None) => return Ok(None),
            (None, Some(room_ms)) => self.propose(room_ms)?,
        };
        let out = self.campaign.place(plan.seed.to_string());
        let mut run = Run::of_plan(&plan);
        // A frequent violation would hide all others from a sweep or a walk. These end when their nodes do not recover.
        if !matches!(proposal.tactic, Tactic::Sweep | Tactic::Walk) {
            run = run.stop_at(&[] as &[&str], SkipFinalReads::AfterViolation);
        }
        if self.stuck.is_repetition(&plan) {
            run = run.with_order(Order::ConfirmStuckMember);
        }
        Ok(Some(Job::new((proposal, plan), run, out)))
    }

    fn ended(&mut self, (proposal, plan): Self::Id, run: Ended<'_>) -> Result<()> {
        let Ended { out, outcome, interrupted, took, is_shortened } = run;
        self.has_result = true;
        // The run may have tested either of two systems. Its directory stays, but does not count.
        self.campaign.watch.check()?;
        self.is_repeating &= plan.speed() > 1;
        let outcome = match outcome {
            Some(outcome) if !interrupted || !outcome.anomalies.is_empty() => outcome,
            None if !interrupted => {
                // Its trials are still to be made.
                self.plans.explorer.learn(&proposal, &Shown::default());
                return self.add_not_run(plan.seed, out);
            }
            _ => {
                discard(out);
                return Ok(());
            }
        };
        self.campaign.count_error(None)?;
        if !interrupted && self.has_new_suspect(&outcome) {
            self.repeat_slowly(proposal, plan, out);
            return Ok(());
        }
        let _ = std::fs::remove_file(log(out));
        self.stuck.observe(&proposal, &plan, &outcome.judgement);
        let is_decided = outcome.judgement.verdict == Verdict::Valid || !outcome.anomalies.is_empty();
        if is_shortened && !is_decided {
            self.plans.explorer.learn(&proposal, &Shown::default());
            let what = format!(
                "run {} (the budget ended its load; it was judged, is undecided, and is kept)",
                plan.seed
            );
            self.campaign.results.explored.left_out.insert(what);
            return self.save();
        }
        self.add(&proposal, &plan, &outcome, out, took)
    }

    /// The last runs must neither use up the time for the crash test and for shrinking, nor exceed the budget by much.
    fn directive(&self, (_, plan): &Self::Id) -> Directive {
        let reserve = Reserve { for_crashes: self.for_crashes, for_shrinking: self.reserved() };
        let is_used_up = self.campaign.budget.left_with(overtime(&self.campaign.budget)).is_zero();
        if is_used_up && !self.is_overtime.replace(true) {
            self.campaign.announce(
                "the budget is used up; waiting for the last runs to be judged, which can take minutes",
            );
        }
        let is_repetition = (self.is_repeating && plan.speed() == 1) || self.stuck.is_repetition(plan);
        let is_late = reserve.are_runs_overdue(&self.campaign.budget) && self.has_result && !is_repetition;
        if is_late || reserve.is_shrinking_due(&self.campaign.budget) {
            Directive::EndLoad
        } else {
            Directive::Continue
        }
    }
}
