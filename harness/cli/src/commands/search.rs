//! `ordeal search`: runs many different plans, and collects the distinct violations.
//!
//! [`ordeal_campaign::Variation`] chooses how runs differ. Only the smallest run of each anomaly is kept. `search.json`
//! is updated after every run, so a crash of the machine loses no results.

pub(super) mod found;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;
use ordeal_campaign::{Example, Variation, Violations};
use ordeal_core::{Finding, Judgement, Plan, Verdict};
use ordeal_report::plain;

use self::found::Found;
use crate::args::{Rate, SearchArgs, run_arguments};
use crate::exit::{Exit, UsageError, eprint, print, usage};
use crate::resolve::resolve;
use crate::runs::{self, Campaign, Job, Next, Ran, carry_out, parallel_runs, why_not_run};
use crate::{index, stamp};

/// The search ends after this many consecutive runs that cannot be carried out.
const FAILURES: u32 = 5;

pub(crate) fn main(args: &SearchArgs) -> anyhow::Result<Exit> {
    let words = words(args);
    let run = run_arguments(&words)?;
    let given = run.plan.is_some()
        || run.cluster.out.is_some()
        || run.cluster.seed.is_some()
        || run.duration.is_some();
    if given || run.dry_run || run.stop_at_violation.is_some() {
        return usage(
            "`search` sets these itself: leave out --plan, --out, --seed, --for, --dry-run and --stop-at-violation",
        );
    }
    let what = resolve(&run.request())?.plan;
    let dir = args.out.clone().unwrap_or_else(|| Path::new("results/search").join(stamp::now()));
    if dir.exists() {
        return usage(format!("{} exists already: use another --out", dir.display()));
    }
    std::fs::create_dir_all(&dir).map_err(|e| UsageError(format!("{}: {e}", dir.display())))?;
    eprint(&format!(
        "ordeal: searching {} on {} for {} s, in {}",
        what.workload,
        what.target,
        args.budget.as_secs(),
        dir.display()
    ));
    let mut search = Search {
        words,
        dir: dir.clone(),
        first_seed: args.seed,
        next_seed: args.seed,
        began: Instant::now(),
        budget: args.budget,
        found: Found {
            what: args_in_words(args),
            shard: args.shard,
            seconds: 0,
            violations: Violations::default(),
        },
        plans: HashMap::new(),
        failures: 0,
    };
    search.found.save(&dir)?;
    carry_out(&mut search, parallel_runs(args.jobs))?;
    search.found.seconds = search.began.elapsed().as_secs();
    search.found.save(&dir)?;
    match args.out {
        None => index::update_above(&dir),
        Some(_) => index::update_around(&dir),
    }
    print(&plain(&search.found.text(&dir)));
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

/// Identifies the search; equal in all its parts.
fn args_in_words(args: &SearchArgs) -> String {
    format!("{} from seed {}", words(args).join(" "), args.seed)
}

/// The plan of the run with this seed, with these arguments of `ordeal run`.
pub(super) fn plan(words: &[String], seed: u64) -> anyhow::Result<Plan> {
    let variation = Variation::new(seed);
    let more =
        ["--seed".to_owned(), seed.to_string(), "--for".to_owned(), format!("{}ms", variation.drawn_ms())];
    let run = run_arguments(words.iter().chain(&more))?;
    let mut plan = variation.of(resolve(&run.request())?.plan);
    // Settings given by the user stay.
    plan.keys = run.cluster.keys.unwrap_or(plan.keys);
    plan.warmup_ms = run.warmup.map_or(plan.warmup_ms, |time| time.as_millis() as u64);
    if let Some(Rate(rate)) = run.cluster.rate {
        plan.rate = rate;
    }
    Ok(plan)
}

struct Search {
    words: Vec<String>,
    dir: PathBuf,
    first_seed: u64,
    next_seed: u64,
    began: Instant,
    budget: Duration,
    found: Found,
    /// The plans of the runs in progress.
    plans: HashMap<u64, Plan>,
    /// Consecutive runs that could not be carried out.
    failures: u32,
}

impl Search {
    /// Adds a run, and keeps its directory only if it is the smallest with some anomaly.
    fn add(&mut self, seed: u64, ran: &Ran, plan: &Plan, out: &Path) {
        let after_s = self.began.elapsed().as_secs();
        let name = seed.to_string();
        let seen = ran.anomalies.iter().map(|anomaly| {
            let headline = headline(&ran.judgement, anomaly);
            (anomaly.clone(), Example::new(name.clone(), headline, plan))
        });
        let violations = &mut self.found.violations;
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

impl Campaign for Search {
    type Id = u64;

    fn next(&mut self) -> anyhow::Result<Next<u64>> {
        if self.began.elapsed() >= self.budget {
            return Ok(Next::Done);
        }
        while self.found.shard.is_some_and(|shard| !shard.has(self.next_seed - self.first_seed)) {
            self.next_seed += 1;
        }
        let seed = self.next_seed;
        self.next_seed += 1;
        let plan = plan(&self.words, seed)?;
        let out = self.dir.join(seed.to_string());
        let file = out.with_extension("json");
        std::fs::write(&file, plan.to_json()).with_context(|| file.display().to_string())?;
        self.plans.insert(seed, plan);
        let arguments = ["--plan".into(), file.into_os_string()];
        let stop = ["--stop-at-violation", "--skip-final-reads", "found"].map(Into::into);
        Ok(Next::Run(Job { id: seed, arguments: arguments.into_iter().chain(stop).collect(), out }))
    }

    fn ended(&mut self, seed: u64, out: &Path, interrupted: bool) -> anyhow::Result<()> {
        let _ = std::fs::remove_file(out.with_extension("json"));
        let Some(plan) = self.plans.remove(&seed) else { return Ok(()) };
        let Some(ran) = Ran::read(out) else {
            let why = why_not_run(out);
            runs::discard(out);
            self.failures += u32::from(!interrupted);
            if self.failures >= FAILURES {
                anyhow::bail!("{FAILURES} runs in a row could not be carried out: {why}");
            }
            return Ok(());
        };
        self.failures = 0;
        let _ = std::fs::remove_file(runs::log(out));
        let valid = ran.judgement.verdict == Verdict::Valid;
        if valid || !ran.anomalies.is_empty() {
            self.add(seed, &ran, &plan, out);
        } else {
            self.found.violations.undecided += u32::from(!interrupted);
            runs::discard(out);
        }
        self.found.seconds = self.began.elapsed().as_secs();
        self.found.save(&self.dir)
    }
}
