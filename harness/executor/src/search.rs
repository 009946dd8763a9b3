//! Runs many different plans, collects the distinct violations, and shrinks them.
//!
//! [`ordeal_campaign::explore`] chooses the runs. Only the smallest run of each anomaly is kept, and the first of each
//! reason for no verdict. The results are saved after every run, so a search can continue after a crash of the machine.

mod entry;
pub(crate) mod found;
pub(crate) mod observed;
pub(crate) mod plans;

use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::explore::{Proposal, Tactic};
use ordeal_campaign::{Example, Shard};
use ordeal_core::{Finding, Judgement, Plan, Verdict};
use ordeal_judge::SkipFinalReads;

use self::entry::Entry;
pub use self::found::Found;
use self::found::{Explored, Repeated, Shrunk, Undecided};
use self::observed::Observed;
use self::plans::Plans;
use crate::budget::Budget;
use crate::confirm::confirm;
use crate::error::{Error, Result, unusable, usage};
use crate::event::Event;
use crate::journal::Journal;
use crate::outcome::{RunOutcome, beside, discard, log, why_not_run};
use crate::runs::{Campaign, Ended, Executor, Job, RunCommand};
use crate::shrink::{ShrinkRequest, Smallest};
use crate::{index, shrink};

/// The search ends after this many consecutive runs that cannot be carried out.
const FAILURES_MAX: u32 = 5;
/// If there are violations, this part of the budget is for shrinking them.
const FOR_SHRINKING: f64 = 0.25;
/// The least time in which a violation can be shrunk, and the most that it gets.
const SHRINK_TIME_MIN: Duration = Duration::from_secs(120);
const SHRINK_TIME_MAX: Duration = Duration::from_secs(600);
/// The share of runs in which a shrunk plan must fail. It is low, because what only a search finds is rare.
const SHRUNK_RATE: f64 = 0.5;

#[derive(Clone, Debug)]
pub struct SearchRequest {
    /// What all runs share. Only a search with the same words can be continued or merged.
    pub run: RunCommand,
    /// The total time, with that before an interruption.
    pub budget: Duration,
    /// The seed of the first run.
    pub seed: u64,
    pub shard: Option<Shard>,
    /// Whether a part of the budget is for shrinking.
    pub shrinks: bool,
    pub out: Option<PathBuf>,
}

pub struct Searched {
    pub found: Found,
    pub dir: PathBuf,
    pub interrupted: bool,
}

pub fn search(executor: &Executor, request: &SearchRequest) -> Result<Searched> {
    let mut search = Search::open(executor, request)?;
    let Search { plans, budget, dir, .. } = &search;
    executor.events.send(Event::SearchBegan { sample: &plans.sample, left: budget.left(), dir });
    let interrupted = executor.carry_out(&mut search)? || search.shrink()? || search.confirm()?;
    search.save()?;
    index::update_after(request.out.as_deref(), &search.dir, &executor.events);
    Ok(Searched { found: search.found, dir: search.dir, interrupted })
}

struct Search<'a> {
    executor: &'a Executor,
    request: &'a SearchRequest,
    dir: PathBuf,
    plans: Plans,
    next_seed: u64,
    budget: Budget,
    journal: Journal,
    found: Found,
    /// Consecutive runs that could not be carried out.
    failures: u32,
    /// A run to repeat at normal speed, because a faster one has suspected a violation about time.
    suspect: Option<(Proposal, Plan)>,
    /// Whether such a run is waiting or in progress.
    is_repeating: bool,
}

impl<'a> Search<'a> {
    /// Begins a search in a new directory, or continues the same search in an existing one.
    fn open(executor: &'a Executor, request: &'a SearchRequest) -> Result<Self> {
        let dir = index::campaign_dir(request.out.as_deref(), "search");
        let mut plans = Plans::new(request.run.request.clone(), request.shard, &executor.events)?;
        let what = format!("{} from seed {}", request.run.words.join(" "), request.seed);
        let earlier = std::fs::read_to_string(dir.join(found::FILE)).ok().and_then(|text| Found::read(&text));
        let found = match earlier {
            Some(found)
                if (&found.what, found.shard) == (&what, request.shard)
                    && !found.explored.schedule.is_empty() =>
            {
                found
            }
            _ if dir.exists() => {
                return usage(format!(
                    "{} exists already, and does not hold this search: use another --out",
                    dir.display()
                ));
            }
            _ => {
                let kinds = plans.sample.fault_kinds.iter().map(|kind| (kind.clone(), 0)).collect();
                let explored = Explored { schedule: plans.faults().to_owned(), kinds, ..Explored::default() };
                Found { what, shard: request.shard, explored, ..Found::default() }
            }
        };
        std::fs::create_dir_all(&dir).map_err(unusable(&dir))?;
        let (journal, runs) = Journal::open::<Entry>(&dir)?;
        found.save(&dir)?;
        runs.iter().for_each(|run| plans.explorer.recall(&run.lesson));
        Ok(Search {
            executor,
            request,
            dir,
            plans,
            next_seed: runs.iter().map(|run| run.seed.saturating_add(1)).fold(request.seed, u64::max),
            budget: Budget::start(request.budget, Duration::from_secs(found.seconds)),
            journal,
            found,
            failures: 0,
            suspect: None,
            is_repeating: false,
        })
    }

    fn save(&mut self) -> Result<()> {
        self.found.seconds = self.budget.used_s();
        self.found.explored.events = self.plans.explorer.events();
        self.found.save(&self.dir)
    }

    /// The first anomaly of each group that is still to be shrunk, with its smallest run.
    fn to_shrink(&self) -> Vec<(String, String)> {
        let firsts = self.found.groups().into_iter().map(|group| group[0]).filter(|_| self.request.shrinks);
        let left = firsts.filter(|first| !self.found.explored.shrunk.contains_key(&first.anomaly));
        left.map(|first| (first.anomaly.clone(), first.smallest.run.clone())).collect()
    }

    /// The time that is kept for shrinking the violations so far.
    fn reserved(&self) -> Duration {
        let share = Some(self.budget.total.mul_f64(FOR_SHRINKING)).filter(|time| *time >= SHRINK_TIME_MIN);
        share.unwrap_or_default().min(SHRINK_TIME_MAX * self.to_shrink().len() as u32)
    }

    /// Confirms and shrinks violations in the time that is left. Returns whether it was interrupted.
    fn shrink(&mut self) -> Result<bool> {
        let violations = self.to_shrink();
        for (done, (anomaly, run)) in violations.iter().enumerate() {
            if self.budget.left() < SHRINK_TIME_MIN / 2 {
                break;
            }
            let out = format!("{run}-shrunk-{done}");
            let mut changes = RunCommand::default();
            changes.request.speed = Some(self.plans.sample.speed());
            let request = ShrinkRequest {
                run: self.dir.join(run),
                anomaly: Some(anomaly.clone()),
                failure_rate: SHRUNK_RATE,
                budget: (self.budget.left() / (violations.len() - done) as u32)
                    .clamp(SHRINK_TIME_MIN, SHRINK_TIME_MAX)
                    .min(self.budget.left()),
                out: Some(self.dir.join(&out)),
                changes,
            };
            match shrink::shrink(self.executor, &request) {
                Ok(Smallest { interrupted: true, .. }) => return Ok(true),
                Ok(Smallest { plan, summary, is_confirmed, .. }) => {
                    let faults = plan.all_fault_kinds().into_iter().collect();
                    let shrunk = Shrunk { run: out, summary, faults, is_confirmed };
                    self.found.explored.shrunk.insert(anomaly.clone(), shrunk);
                    self.save()?;
                }
                Err(error) => self.executor.events.send(Event::NotShrunk(anomaly, error)),
            }
        }
        Ok(false)
    }

    /// Repeats at normal speed the violations that only faster runs have shown. Returns whether it was interrupted.
    fn confirm(&mut self) -> Result<bool> {
        let Explored { shrunk, at_normal_speed, .. } = &self.found.explored;
        let firsts = self.found.groups().into_iter().map(|group| group[0]);
        let left = firsts
            .filter(|it| !shrunk.contains_key(&it.anomaly) && !at_normal_speed.contains_key(&it.anomaly));
        let left: Vec<_> =
            left.map(|first| (first.anomaly.clone(), self.dir.join(&first.smallest.run))).collect();
        for (anomaly, run) in left {
            let plan = ordeal_planner::read_plan(&run.join("plan.json"));
            let Some(plan) = plan.ok().filter(|plan| plan.speed() > 1) else { continue };
            self.executor
                .events
                .send(Event::Confirming { after_s: self.budget.used_s(), anomaly: Some(&anomaly) });
            let prefix = beside(&run, &format!("-{}", self.found.explored.at_normal_speed.len()));
            let confirmed = confirm(self.executor, plan, &anomaly, &prefix)?;
            if confirmed.interrupted {
                return Ok(true);
            }
            let run = confirmed.run.as_ref().and_then(|run| Some(run.file_name()?.to_str()?.to_owned()));
            self.found.explored.at_normal_speed.insert(anomaly, Repeated { summary: confirmed.words(), run });
        }
        Ok(false)
    }

    /// Whether a faster run has suspected a violation about time that is not known yet, and not being repeated.
    fn has_new_suspect(&self, outcome: &RunOutcome) -> bool {
        let is_known = |name: &String| self.found.violations.found.iter().any(|known| known.anomaly == *name);
        outcome.anomalies.is_empty()
            && !self.is_repeating
            && !ordeal_judge::suspected(&outcome.judgement).iter().all(is_known)
    }

    /// Adds a decided run, and keeps its directory only if it is the smallest with some anomaly.
    fn add(&mut self, entry: &Entry, outcome: &RunOutcome, plan: &Plan, out: &Path) {
        let name = entry.seed.to_string();
        let after_s = entry.after_s;
        let seen = outcome.anomalies.iter().map(|anomaly| {
            let headline = headline(&outcome.judgement, anomaly);
            (anomaly.clone(), Example::new(name.clone(), headline, plan))
        });
        let Found { violations, explored, .. } = &mut self.found;
        if !outcome.anomalies.is_empty() {
            explored.failures.add(outcome.anomalies.iter().cloned().collect(), entry.faults.clone());
        }
        let before: Vec<String> = violations.found.iter().map(|known| known.smallest.run.clone()).collect();
        for anomaly in violations.add(seen.collect(), after_s) {
            self.executor.events.send(Event::SearchFound { after_s, anomaly: &anomaly, run: out });
        }
        for run in before.into_iter().chain([name]).filter(|run| !violations.needs(run)) {
            discard(&self.dir.join(run));
        }
    }
}

/// One anomaly of a run, in one line.
fn headline(judgement: &Judgement, anomaly: &str) -> String {
    let one = judgement.findings.iter().find_map(|finding| {
        let anomaly = finding.anomalies.iter().find(|seen| seen.name == anomaly)?;
        Some(Finding { anomalies: vec![anomaly.clone()], ..finding.clone() })
    });
    // The anomaly that ended the load may be in no finding.
    let one = one.map(|finding| Judgement::of(vec![finding]));
    ordeal_report::headline(one.as_ref().unwrap_or(judgement)).unwrap_or_default()
}

impl Campaign for Search<'_> {
    type Id = (Proposal, Plan);

    fn next(&mut self) -> Result<Option<Job<Self::Id>>> {
        let (proposal, plan) = match self.suspect.take() {
            Some(suspect) => suspect,
            None if self.budget.left() <= self.reserved() => return Ok(None),
            None => {
                while self.request.shard.is_some_and(|shard| !shard.has(self.next_seed - self.request.seed)) {
                    self.next_seed += 1;
                }
                self.next_seed += 1;
                self.plans.next(self.next_seed - 1)?
            }
        };
        let job = Job::of_plan((proposal, plan.clone()), &plan, self.dir.join(plan.seed.to_string()))?;
        // A run that ends at a known violation could not show another one.
        let is_first = self.found.violations.found.is_empty();
        Ok(Some(if is_first { job.stop_at(&[] as &[&str], SkipFinalReads::AfterViolation) } else { job }))
    }

    fn ended(&mut self, (proposal, mut plan): Self::Id, run: Ended<'_>) -> Result<()> {
        let Ended { out, outcome, interrupted, .. } = run;
        let seed = plan.seed;
        let after_s = self.budget.used_s();
        self.is_repeating &= plan.speed() > 1;
        let Some(outcome) = outcome.filter(|it| !interrupted || !it.anomalies.is_empty()) else {
            let why = why_not_run(out);
            discard(out);
            if !interrupted {
                self.failures += 1;
                self.found.violations.undecided += 1;
                self.executor.events.send(Event::SearchRunFailed { after_s, seed, why: &why });
            }
            if self.failures >= FAILURES_MAX {
                return Err(Error::Aborted(format!(
                    "{FAILURES_MAX} runs in a row could not be carried out: {why}"
                )));
            }
            return Ok(());
        };
        self.failures = 0;
        if !interrupted && self.has_new_suspect(&outcome) {
            self.executor.events.send(Event::SearchSuspects { after_s, seed });
            self.is_repeating = true;
            plan.set_speed(1);
            self.suspect = Some((proposal, plan));
            return Ok(());
        }
        let _ = std::fs::remove_file(log(out));
        let Observed { faults, events } = Observed::read(out);
        let is_independent = proposal.tactic == Tactic::Random;
        let entry = Entry {
            seed,
            after_s,
            verdict: outcome.judgement.verdict,
            headline: ordeal_report::headline(&outcome.judgement),
            anomalies: entry::anomalies(&outcome.judgement),
            faults,
            settings: proposal.options.clone().into_iter().chain(proposal.promise.clone()).collect(),
            lesson: proposal.lesson(events),
        };
        self.plans.explorer.observe(&entry.lesson);
        self.journal.append(&entry)?;
        self.found.explored.add_assertions(ordeal_judge::assertion_coverage(&outcome.judgement));
        entry.faults.iter().for_each(|kind| *self.found.explored.kinds.entry(kind.clone()).or_default() += 1);
        if entry.verdict == Verdict::Valid || !outcome.anomalies.is_empty() {
            self.found.explored.independent_runs += u32::from(is_independent);
            self.add(&entry, &outcome, &plan, out);
        } else {
            self.found.violations.undecided += 1;
            let finding = outcome.judgement.findings.iter().find(|finding| finding.verdict == entry.verdict);
            let finding = finding.map(|finding| finding.checker.clone()).unwrap_or_default();
            let undecided =
                Undecided { runs: 1, run: seed.to_string(), headline: entry.headline.unwrap_or_default() };
            if !self.found.explored.add_undecided(finding, undecided) {
                discard(out);
            }
        }
        self.save()
    }

    /// The last runs must not use up the time for shrinking.
    fn is_wanted(&self, _: &Self::Id) -> bool {
        self.budget.left() > SHRINK_TIME_MIN || self.reserved().is_zero()
    }
}
