//! `ordeal bench search`: compares the plans of `ordeal search` with the default schedule, by the runs that each needs
//! to find a planted bug.
//!
//! Unless they are blind, both choose from the kinds of fault that reveal the bug, without the times and nodes that
//! `ordeal list bugs` has for it.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Context;
use ordeal_campaign::explore::Proposal;
use ordeal_core::Bug;
use ordeal_targets::{Entry, TARGETS};

use super::search::observed::Observed;
use super::search::plans::Plans;
use crate::args::{BenchSearchArgs, run_arguments};
use crate::exit::{Exit, eprint, print, usage};
use crate::runs::{self, Campaign, Job, Next, Ran, carry_out, why_not_run};

/// The bugs that audits missed most often.
const RAREST: [&str; 10] = [
    "lease-from-answer",
    "in-doubt-aborts",
    "in-doubt-commits",
    "hint-counted",
    "version-ties",
    "lease-without-fencing",
    "takeover-without-recovery",
    "holder-serves-after-expiry",
    "unclear-is-pending",
    "votes-lost-on-restart",
];

pub(crate) fn main(args: &BenchSearchArgs) -> anyhow::Result<Exit> {
    let dir = tempfile::tempdir().context("cannot create a directory for the runs")?;
    let mut comparison = Comparison { args, dir: dir.path().to_owned(), sides: sides(args)? };
    let interrupted = carry_out(&mut comparison, args.jobs)?;
    print(&comparison.table());
    Ok(if interrupted { Exit::Undecided } else { Exit::Valid })
}

/// Both sides of each bug, one after the other.
fn sides(args: &BenchSearchArgs) -> anyhow::Result<Vec<Side>> {
    let mut names: Vec<&str> = args.bugs.iter().map(String::as_str).collect();
    if names.is_empty() {
        names.extend(RAREST);
    }
    let mut sides = Vec::new();
    for name in names {
        let with_it =
            |target: &'static Entry| Some((target, target.bugs.iter().find(|bug| bug.name == name)?));
        let known = sides.len();
        for (target, bug) in TARGETS.iter().filter_map(with_it) {
            let words = words(target, bug, args.blind)?;
            let plans = Plans::new(run_arguments(&words)?.request(), None)?;
            let side = |plans| Side {
                target,
                bug,
                words: words.clone(),
                plans,
                proposal: None,
                runs: 0,
                seconds: 0.0,
                found: false,
                failed: false,
                began: None,
            };
            sides.extend([side(None), side(Some(plans))]);
        }
        if sides.len() == known {
            return usage(format!("no target has a bug `{name}` (see `ordeal list bugs`)"));
        }
    }
    Ok(sides)
}

/// The arguments of `ordeal run` for a bug.
fn words(target: &Entry, bug: &Bug, is_blind: bool) -> anyhow::Result<Vec<String>> {
    let clauses = ordeal_nemesis::parse(bug.faults).map_err(anyhow::Error::msg)?;
    let kinds: BTreeSet<&str> = clauses.iter().map(|clause| clause.kind.name).collect();
    let faults = (!is_blind).then(|| format!("--faults={}", Vec::from_iter(kinds).join(",")));
    let words = [target.workload_for(Some(bug.name)), "--target", target.name, "--bug", bug.name];
    Ok(words.map(str::to_owned).into_iter().chain(faults).collect())
}

/// The runs of a bug with one kind of plan. They run one after another, until the bug is found.
struct Side {
    target: &'static Entry,
    bug: &'static Bug,
    words: Vec<String>,
    /// The plans of `ordeal search`; `None` for the default schedule.
    plans: Option<Plans>,
    /// That of the current run.
    proposal: Option<Proposal>,
    runs: u32,
    /// The duration of all runs.
    seconds: f64,
    found: bool,
    /// Whether a run could not be carried out. No further runs are then started.
    failed: bool,
    /// When the current run began.
    began: Option<Instant>,
}

impl Side {
    /// The arguments of `ordeal run` for this run.
    fn arguments(&mut self, seed: u64, file: &Path) -> anyhow::Result<Vec<OsString>> {
        let mut arguments: Vec<OsString> = match &mut self.plans {
            None => self.words.iter().cloned().chain([format!("--seed={seed}")]).map(Into::into).collect(),
            Some(plans) => {
                let (proposal, plan) = plans.next(seed)?;
                std::fs::write(file, plan.to_json()).with_context(|| file.display().to_string())?;
                self.proposal = Some(proposal);
                vec!["--plan".into(), file.into()]
            }
        };
        arguments.push(format!("--stop-at-violation={}", self.bug.anomalies.join(",")).into());
        arguments.extend(["--skip-final-reads", "found"].map(Into::into));
        Ok(arguments)
    }

    fn text(&self) -> String {
        let Side { runs, seconds, .. } = self;
        if *runs == 0 {
            return "– | –".to_owned();
        }
        let runs = if self.found { runs.to_string() } else { format!("> {runs}") };
        format!("{runs} | {seconds:.0}")
    }
}

struct Comparison<'a> {
    args: &'a BenchSearchArgs,
    dir: PathBuf,
    sides: Vec<Side>,
}

impl Comparison<'_> {
    fn table(&self) -> String {
        let mut table =
            "| target | bug | default schedule: runs | s | search: runs | s |\n|---|---|---|---|---|---|\n"
                .to_owned();
        for pair in self.sides.chunks(2) {
            let Side { target, bug, .. } = &pair[0];
            let [default, searched] = [0, 1].map(|side| pair[side].text());
            table += &format!("| `{}` | `{}` | {default} | {searched} |\n", target.name, bug.name);
        }
        let total = |searches: bool| {
            self.sides
                .iter()
                .filter(|side| side.plans.is_some() == searches)
                .map(|side| side.runs)
                .sum::<u32>()
        };
        table
            + &format!(
                "\n{} runs with the default schedule, {} with plans of `ordeal search`\n",
                total(false),
                total(true)
            )
    }
}

impl Campaign for Comparison<'_> {
    type Id = usize;

    fn next(&mut self) -> anyhow::Result<Next<usize>> {
        let most =
            |side: &Side| if self.args.only_search && side.plans.is_none() { 0 } else { self.args.runs };
        let is_free =
            |side: &&mut Side| side.began.is_none() && !side.found && !side.failed && side.runs < most(side);
        // The side with the fewest runs first, so that both meet the machine in the same state.
        let next = self
            .sides
            .iter_mut()
            .enumerate()
            .filter(|(_, side)| is_free(side))
            .min_by_key(|(_, side)| side.runs);
        let Some((id, side)) = next else {
            let is_over = self.sides.iter().all(|side| side.began.is_none());
            return Ok(if is_over { Next::Done } else { Next::Wait });
        };
        let seed = self.args.seed + u64::from(side.runs);
        let out = self.dir.join(format!("{id}-{seed}"));
        let arguments = side.arguments(seed, &out.with_extension("json"))?;
        side.began = Some(Instant::now());
        Ok(Next::Run(Job { id, arguments, out }))
    }

    fn ended(&mut self, id: usize, out: &Path, interrupted: bool) -> anyhow::Result<()> {
        let side = &mut self.sides[id];
        let Some(began) = side.began.take() else { return Ok(()) };
        if interrupted {
            return Ok(());
        }
        let Some(ran) = Ran::read(out) else {
            let (target, bug) = (side.target.name, side.bug.name);
            eprint(&format!("{target} with {bug}: a run could not be carried out: {}", why_not_run(out)));
            side.failed = true;
            runs::discard(out);
            return Ok(());
        };
        side.runs += 1;
        side.seconds += began.elapsed().as_secs_f64();
        side.found = ran.anomalies.iter().any(|anomaly| side.bug.anomalies.contains(&&**anomaly));
        if let (Some(plans), Some(proposal)) = (&mut side.plans, side.proposal.take()) {
            plans.explorer.observe(&proposal.lesson(Observed::read(out).events));
        }
        let what = if side.plans.is_some() { "search" } else { "default schedule" };
        let found = if side.found { "found" } else { "not found" };
        eprint(&format!("{} with {}, {what}, run {}: {found}", side.target.name, side.bug.name, side.runs));
        runs::discard(out);
        Ok(())
    }
}
