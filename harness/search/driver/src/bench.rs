//! Compares the plans of `ordeal search` with the default schedule, by the runs that each needs
//! to find a planted bug.
//!
//! Unless they are blind, both choose from the kinds of fault that reveal the bug, without the times and nodes that
//! `ordeal list bugs` has for it.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_campaign::explore::Proposal;
use ordeal_core::Bug;
use ordeal_engine::error::{Context, Error, Result, usage};
use ordeal_engine::event::Events;
use ordeal_engine::exit::{Conclusion, Exit};
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::run_backend::{Run, RunCommand};
use ordeal_engine::pool::stage::{Ended, Job, Stage};
use ordeal_engine::stored::outcome::{discard, why_not_run};
use ordeal_judge::SkipFinalReads;
use ordeal_planner::RunRequest;
use ordeal_targets::{Entry, TARGETS};

use crate::observed::Observed;
use crate::plans::Plans;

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

/// Each field is described at the flag of `ordeal bench search` with the same name.
#[derive(Clone, Debug)]
pub struct BenchSearchRequest {
    pub bugs: Vec<String>,
    pub blind: bool,
    pub only_search: bool,
    pub runs: u32,
    pub seed: u64,
}

pub fn bench_search(engine: &Engine, request: &BenchSearchRequest) -> Result<Conclusion> {
    let events = &engine.events;
    let dir = tempfile::tempdir().context("cannot create a directory for the runs")?;
    let mut comparison = Comparison { request, events, dir: dir.path(), sides: sides(request, events)? };
    let exit = if engine.execute(&mut comparison)?.is_interrupted() { Exit::Undecided } else { Exit::Valid };
    Ok(Conclusion::new(comparison.table(), exit))
}

/// Both sides of each bug, one after the other.
fn sides(request: &BenchSearchRequest, events: &Events) -> Result<Vec<Side>> {
    let mut names: Vec<&str> = request.bugs.iter().map(String::as_str).collect();
    if names.is_empty() {
        names.extend(RAREST);
    }
    let mut sides = Vec::new();
    for name in names {
        let with_it =
            |target: &'static Entry| Some((target, target.bugs.iter().find(|bug| bug.name == name)?));
        let known = sides.len();
        for (target, bug) in TARGETS.iter().filter_map(with_it) {
            let run = command(target, bug, request.blind)?;
            let plans = Plans::new(run.request, None, events)?;
            let side = |plans| Side {
                target,
                bug,
                words: run.words.clone(),
                plans,
                runs: 0,
                seconds: 0.0,
                found: false,
                failed: false,
                is_running: false,
            };
            sides.extend([side(None), side(Some(plans))]);
        }
        if sides.len() == known {
            return usage(format!("no target has a bug `{name}` (see `ordeal list bugs`)"));
        }
    }
    Ok(sides)
}

/// The settings of the runs of a bug.
fn command(target: &Entry, bug: &Bug, is_blind: bool) -> Result<RunCommand> {
    let clauses = ordeal_nemesis::parse(bug.faults).map_err(Error::Aborted)?;
    let kinds: BTreeSet<&str> = clauses.iter().map(|clause| clause.kind.name).collect();
    let workload = target.workload_for(Some(bug.name));
    let mut request = RunRequest::default();
    request.workload = Some(workload.to_owned());
    request.target = Some(target.name.to_owned());
    request.bug = Some(bug.name.to_owned());
    request.faults = (!is_blind).then(|| Vec::from_iter(kinds).join(","));
    let mut words = [workload, "--target", target.name, "--bug", bug.name].map(str::to_owned).to_vec();
    words.extend(request.faults.iter().map(|faults| format!("--faults={faults}")));
    Ok(RunCommand { request, words })
}

/// The runs of a bug with one kind of plan. They run one after another, until the bug is found.
struct Side {
    target: &'static Entry,
    bug: &'static Bug,
    words: Vec<String>,
    /// The plans of `ordeal search`; `None` for the default schedule.
    plans: Option<Plans>,
    runs: u32,
    /// The duration of all runs.
    seconds: f64,
    found: bool,
    /// Whether a run could not be carried out. No further runs are then started.
    failed: bool,
    is_running: bool,
}

impl Side {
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
    request: &'a BenchSearchRequest,
    events: &'a Events,
    dir: &'a Path,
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
        let total = |side: usize| self.sides.chunks(2).map(|pair| pair[side].runs).sum::<u32>();
        let [default, searched] = [0, 1].map(total);
        format!(
            "{table}\n{default} runs with the default schedule, {searched} with plans of `ordeal search`\n"
        )
    }
}

impl Stage for Comparison<'_> {
    /// The side, and the proposal if it searches.
    type Id = (usize, Option<Proposal>);

    fn next(&mut self) -> Result<Option<Job<Self::Id>>> {
        let most = |side: &Side| {
            if self.request.only_search && side.plans.is_none() { 0 } else { self.request.runs }
        };
        let is_free =
            |side: &&mut Side| !side.is_running && !side.found && !side.failed && side.runs < most(side);
        // The side with the fewest runs first, so that both meet the machine in the same state.
        let next = self
            .sides
            .iter_mut()
            .enumerate()
            .filter(|(_, side)| is_free(side))
            .min_by_key(|(_, side)| side.runs);
        let Some((id, side)) = next else { return Ok(None) };
        let seed = self.request.seed + u64::from(side.runs);
        let out = self.dir.join(format!("{id}-{seed}"));
        let (proposal, run) = match &mut side.plans {
            None => (None, Run::of_arguments(side.words.iter().cloned().chain([format!("--seed={seed}")]))),
            Some(plans) => {
                let (proposal, plan) = plans.next(seed, u64::MAX)?;
                (Some(proposal), Run::of_plan(&plan))
            }
        };
        side.is_running = true;
        Ok(Some(Job::new(
            (id, proposal),
            run.stop_at(side.bug.anomalies, SkipFinalReads::AfterViolation),
            out,
        )))
    }

    fn ended(&mut self, (id, proposal): Self::Id, run: Ended<'_>) -> Result<()> {
        let Ended { out, outcome, took, interrupted, .. } = run;
        let side = &mut self.sides[id];
        side.is_running = false;
        if interrupted {
            return Ok(());
        }
        let found = outcome.map(|outcome| {
            side.bug.anomalies.iter().any(|anomaly| outcome.anomalies.iter().any(|name| name == anomaly))
        });
        side.failed = found.is_none();
        if let Some(found) = found {
            side.runs += 1;
            side.seconds += took.as_secs_f64();
            side.found = found;
            if let (Some(plans), Some(proposal)) = (&mut side.plans, proposal) {
                plans.explorer.learn(&proposal, &Observed::read(out).shown);
            }
        }
        let subject = format!("{} with {}", side.target.name, side.bug.name);
        let plans = if side.plans.is_some() { "search" } else { "default schedule" };
        self.events.note(&match found {
            Some(true) => format!("{subject}, {plans}, run {}: found", side.runs),
            Some(false) => format!("{subject}, {plans}, run {}: not found", side.runs),
            None => format!("{subject}: a run could not be carried out: {}", why_not_run(out)),
        });
        discard(out);
        Ok(())
    }
}
