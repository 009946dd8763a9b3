//! `ordeal search`: runs many different plans, collects the distinct violations, and shrinks them.
//!
//! [`ordeal_campaign::explore`] chooses the runs. Only the smallest run of each anomaly is kept, and the first of each
//! reason for no verdict. The results are saved after every run, so a search can continue after a crash of the machine.

pub(super) mod found;
mod journal;
mod normal_speed;
pub(super) mod observed;
pub(super) mod plans;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;
use ordeal_campaign::explore::{Proposal, Tactic};
use ordeal_campaign::{Example, Violations};
use ordeal_core::{Finding, Judgement, Plan, Verdict};
use ordeal_report::plain;

use self::found::{Explored, Found, Shrunk, Undecided};
use self::journal::Entry;
use self::observed::Observed;
use self::plans::Plans;
use super::shrink;
use crate::args::{SearchArgs, ShrinkArgs, run_arguments};
use crate::exit::{Exit, UsageError, eprint, print, usage};
use crate::resolve::read_plan;
use crate::runs::{self, Campaign, Job, Next, Ran, carry_out, why_not_run};
use crate::terminal::argument;
use crate::{index, stamp};

/// The search ends after this many consecutive runs that cannot be carried out.
const FAILURES: u32 = 5;
/// If there are violations, this part of the budget is for shrinking them.
const FOR_SHRINKING: f64 = 0.25;
/// The least time in which a violation can be shrunk, and the most that it gets.
const SHRINK_TIME: (Duration, Duration) = (Duration::from_secs(120), Duration::from_secs(600));
/// The share of runs in which a shrunk plan must fail. It is low, because what only a search finds is rare.
const SHRUNK_RATE: f64 = 0.5;

pub(crate) fn main(args: &SearchArgs) -> anyhow::Result<Exit> {
    let run = run_arguments(words(args))?;
    let given = run.plan.is_some()
        || run.cluster.out.is_some()
        || run.cluster.seed.is_some()
        || run.duration.is_some();
    if given || run.dry_run || run.stop_at_violation.is_some() {
        return usage(
            "`search` sets these itself: leave out --plan, --out, --seed, --for, --dry-run and --stop-at-violation",
        );
    }
    if run.speed.is_some() && args.speed.is_some() {
        return usage("--speed is given twice");
    }
    let mut request = run.request();
    request.speed = request.speed.or(args.speed);
    let dir = args.out.clone().unwrap_or_else(|| Path::new("results/search").join(stamp::now()));
    let mut search = Search::open(args, dir.clone(), Plans::new(request, args.shard)?)?;
    let (Plan { workload, target, .. }, left_s) = (&search.plans.sample, search.time_left().as_secs());
    eprint(&format!("ordeal: searching {workload} on {target} for {left_s} s, in {}", dir.display()));
    let interrupted = carry_out(&mut search, args.jobs)?;
    search.running.keys().for_each(|seed| _ = std::fs::remove_file(plan_file(&dir, *seed)));
    let interrupted = interrupted || search.shrink()? || search.confirm()?;
    search.save()?;
    match args.out {
        None => index::update_above(&dir),
        Some(_) => index::update_around(&dir),
    }
    print(&plain(&search.found.text(&dir)));
    if interrupted {
        eprint(&format!("ordeal: interrupted; the same command with --out {} continues", argument(&dir)));
    }
    Ok(search.found.exit())
}

/// The arguments of `ordeal run` that all runs share.
fn words(args: &SearchArgs) -> Vec<String> {
    let mut words: Vec<String> = args.workload.iter().cloned().collect();
    for (name, value) in [("--target", &args.target), ("--faults", &args.faults)] {
        words.extend(value.iter().flat_map(|value| [name.to_owned(), value.clone()]));
    }
    words.extend(args.run.iter().cloned());
    words
}

/// The file from which a run in progress has read its plan.
fn plan_file(dir: &Path, seed: u64) -> PathBuf {
    dir.join(format!("{seed}.json"))
}

struct Search<'a> {
    args: &'a SearchArgs,
    dir: PathBuf,
    plans: Plans,
    next_seed: u64,
    /// How long it ran before it was interrupted, and when it continued.
    earlier: Duration,
    began: Instant,
    found: Found,
    /// The runs in progress.
    running: HashMap<u64, (Proposal, Plan)>,
    /// Consecutive runs that could not be carried out.
    failures: u32,
    /// A run to repeat at normal speed, because a faster one has suspected a violation about time.
    suspect: Option<(Proposal, Plan)>,
}

impl<'a> Search<'a> {
    /// Begins a search in a new directory, or continues the same search in an existing one.
    fn open(args: &'a SearchArgs, dir: PathBuf, mut plans: Plans) -> anyhow::Result<Self> {
        let what = format!("{} from seed {}", words(args).join(" "), args.seed);
        let earlier = std::fs::read_to_string(dir.join(found::FILE)).ok().and_then(|text| Found::read(&text));
        let found = match earlier {
            Some(found)
                if (&found.what, found.shard) == (&what, args.shard)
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
                Found { what, shard: args.shard, seconds: 0, violations: Violations::default(), explored }
            }
        };
        std::fs::create_dir_all(&dir).map_err(|e| UsageError(format!("{}: {e}", dir.display())))?;
        found.save(&dir)?;
        let runs = journal::read(&dir)?;
        runs.iter().for_each(|run| plans.explorer.recall(&run.lesson));
        Ok(Search {
            args,
            dir,
            plans,
            next_seed: runs.iter().map(|run| run.seed.saturating_add(1)).fold(args.seed, u64::max),
            earlier: Duration::from_secs(found.seconds),
            began: Instant::now(),
            found,
            running: HashMap::new(),
            failures: 0,
            suspect: None,
        })
    }

    fn elapsed(&self) -> Duration {
        self.earlier + self.began.elapsed()
    }

    fn time_left(&self) -> Duration {
        self.args.budget.saturating_sub(self.elapsed())
    }

    fn save(&mut self) -> anyhow::Result<()> {
        (self.found.seconds, self.found.explored.events) =
            (self.elapsed().as_secs(), self.plans.explorer.events());
        self.found.save(&self.dir)
    }

    /// The first anomaly of each group that is still to be shrunk, with its smallest run.
    fn to_shrink(&self) -> Vec<(String, String)> {
        let firsts = self.found.groups().into_iter().map(|group| group[0]).filter(|_| !self.args.no_shrink);
        let left = firsts.filter(|first| !self.found.explored.shrunk.contains_key(&first.anomaly));
        left.map(|first| (first.anomaly.clone(), first.smallest.run.clone())).collect()
    }

    /// The time that is kept for shrinking the violations so far.
    fn reserved(&self) -> Duration {
        let share = Some(self.args.budget.mul_f64(FOR_SHRINKING)).filter(|time| *time >= SHRINK_TIME.0);
        share.unwrap_or_default().min(SHRINK_TIME.1 * self.to_shrink().len() as u32)
    }

    /// Confirms and shrinks violations in the time that is left. Returns whether it was interrupted.
    fn shrink(&mut self) -> anyhow::Result<bool> {
        let (violations, (least, most)) = (self.to_shrink(), SHRINK_TIME);
        for (done, (anomaly, run)) in violations.iter().enumerate() {
            if self.time_left() < least / 2 {
                break;
            }
            let out = format!("{run}-shrunk-{done}");
            let args = ShrinkArgs {
                dir: self.dir.join(run),
                anomaly: Some(anomaly.clone()),
                failure_rate: SHRUNK_RATE,
                budget: (self.time_left() / (violations.len() - done) as u32)
                    .clamp(least, most)
                    .min(self.time_left()),
                jobs: self.args.jobs,
                out: Some(self.dir.join(&out)),
                speed: Some(self.plans.sample.speed()),
                run: Vec::new(),
            };
            match shrink::shrink(&args) {
                Ok((_, true)) => return Ok(true),
                Ok((result, false)) => {
                    let faults = read_plan(&self.dir.join(&out).join("plan.json"))?.all_fault_kinds();
                    let faults = faults.into_iter().collect();
                    let shrunk =
                        Shrunk { run: out, summary: result.summary, faults, is_confirmed: result.fails };
                    self.found.explored.shrunk.insert(anomaly.clone(), shrunk);
                    self.save()?;
                }
                Err(error) => eprint(&plain(&format!("ordeal: `{anomaly}` was not shrunk: {error:#}"))),
            }
        }
        Ok(false)
    }

    /// Adds a decided run, and keeps its directory only if it is the smallest with some anomaly.
    fn add(&mut self, entry: &Entry, ran: &Ran, plan: &Plan, out: &Path) {
        let (name, after_s) = (entry.seed.to_string(), entry.after_s);
        let seen = ran.anomalies.iter().map(|anomaly| {
            let headline = headline(&ran.judgement, anomaly);
            (anomaly.clone(), Example::new(name.clone(), headline, plan))
        });
        let Found { violations, explored, .. } = &mut self.found;
        if !ran.anomalies.is_empty() {
            explored.failures.add(ran.anomalies.iter().cloned().collect(), entry.faults.clone());
        }
        let before: Vec<String> = violations.found.iter().map(|known| known.smallest.run.clone()).collect();
        for anomaly in violations.add(seen.collect(), after_s) {
            eprint(&format!("{after_s:>5} s  found `{anomaly}`, in {}", out.display()));
        }
        for run in before.into_iter().chain([name]).filter(|run| !violations.needs(run)) {
            runs::discard(&self.dir.join(run));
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
    type Id = u64;

    fn next(&mut self) -> anyhow::Result<Next<u64>> {
        let (proposal, plan) = match self.suspect.take() {
            Some(suspect) => suspect,
            None if self.time_left() <= self.reserved() => return Ok(Next::Done),
            None => {
                while self.args.shard.is_some_and(|shard| !shard.has(self.next_seed - self.args.seed)) {
                    self.next_seed += 1;
                }
                self.next_seed += 1;
                self.plans.next(self.next_seed - 1)?
            }
        };
        let seed = plan.seed;
        let out = self.dir.join(seed.to_string());
        // It may be left from a search that was killed.
        runs::discard(&out);
        let file = plan_file(&self.dir, seed);
        std::fs::write(&file, plan.to_json()).with_context(|| file.display().to_string())?;
        self.running.insert(seed, (proposal, plan));
        let arguments = ["--plan".into(), file.into_os_string()];
        // A run that ends at a known violation could not show another one.
        let is_first = self.found.violations.found.is_empty();
        let stop = ["--stop-at-violation", "--skip-final-reads", "found"]
            .into_iter()
            .filter(|_| is_first)
            .map(Into::into);
        Ok(Next::Run(Job { id: seed, arguments: arguments.into_iter().chain(stop).collect(), out }))
    }

    fn speed(&self, seed: &u64) -> Option<u32> {
        self.running.get(seed).map(|(_, plan)| plan.speed())
    }

    fn ended(&mut self, seed: u64, out: &Path, interrupted: bool) -> anyhow::Result<()> {
        let _ = std::fs::remove_file(plan_file(&self.dir, seed));
        let Some((proposal, plan)) = self.running.remove(&seed) else { return Ok(()) };
        let Some(ran) = Ran::read(out).filter(|ran| !interrupted || !ran.anomalies.is_empty()) else {
            let why = why_not_run(out);
            runs::discard(out);
            if !interrupted {
                self.failures += 1;
                self.found.violations.undecided += 1;
                eprint(&plain(&format!(
                    "{:>5} s  run {seed} could not be carried out: {why}",
                    self.elapsed().as_secs()
                )));
            }
            anyhow::ensure!(
                self.failures < FAILURES,
                "{FAILURES} runs in a row could not be carried out: {why}"
            );
            return Ok(());
        };
        self.failures = 0;
        if !interrupted && self.has_new_suspect(&ran) {
            let (mut plan, after_s) = (plan, self.elapsed().as_secs());
            eprint(&format!(
                "{after_s:>5} s  run {seed} may have a violation about time; repeating it at normal speed"
            ));
            plan.set_speed(1);
            self.suspect = Some((proposal, plan));
            return Ok(());
        }
        let _ = std::fs::remove_file(runs::log(out));
        let (Observed { faults, events }, is_independent) =
            (Observed::read(out), proposal.tactic == Tactic::Random);
        let entry = Entry {
            seed,
            after_s: self.elapsed().as_secs(),
            verdict: ran.judgement.verdict,
            headline: ordeal_report::headline(&ran.judgement),
            anomalies: journal::anomalies(&ran.judgement),
            faults,
            settings: proposal.options.clone().into_iter().chain(proposal.promise.clone()).collect(),
            lesson: proposal.lesson(events),
        };
        self.plans.explorer.observe(&entry.lesson);
        journal::append(&self.dir, &entry)?;
        self.found.explored.add_assertions(ordeal_judge::assertion_coverage(&ran.judgement));
        entry.faults.iter().for_each(|kind| *self.found.explored.kinds.entry(kind.clone()).or_default() += 1);
        if entry.verdict == Verdict::Valid || !ran.anomalies.is_empty() {
            self.found.explored.independent_runs += u32::from(is_independent);
            self.add(&entry, &ran, &plan, out);
        } else {
            self.found.violations.undecided += 1;
            let finding = ran.judgement.findings.iter().find(|finding| finding.verdict == entry.verdict);
            let finding = finding.map(|finding| finding.checker.clone()).unwrap_or_default();
            let undecided =
                Undecided { runs: 1, run: seed.to_string(), headline: entry.headline.unwrap_or_default() };
            if !self.found.explored.add_undecided(finding, undecided) {
                runs::discard(out);
            }
        }
        self.save()
    }

    /// The last runs must not use up the time for shrinking.
    fn is_wanted(&self, _seed: &u64) -> bool {
        self.time_left() > SHRINK_TIME.0 || self.reserved().is_zero()
    }
}
