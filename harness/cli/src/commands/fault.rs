//! `ordeal fault test`: injects, verifies and heals every fault on a trivial cluster on this machine.

use std::fmt::Write;

use anyhow::Context;
use ordeal_engine::{Error, Exit, signals, speed};
use ordeal_nemesis::Severity;
use ordeal_planner::this_program;
use ordeal_runner::RunDir;
use ordeal_runner::sandbox::{self, Entered};
use ordeal_trial::{Settings, Trial, Try};

use crate::args::FaultTestArgs;
use crate::events::events;
use crate::exit::print;
use crate::terminal::eprint;

pub(crate) fn test(args: &FaultTestArgs) -> anyhow::Result<Exit> {
    let trials = ordeal_trial::choose(args.faults.as_deref(), args.nodes.into());
    let trials = trials.map_err(|why| Error::Usage(format!("--faults: {why}")))?;
    // Created outside the sandbox, so that it is deleted whatever happens inside.
    let (temporary, dir) = match &args.out {
        Some(out) => (None, out.clone()),
        None => {
            let temporary = tempfile::tempdir().context("cannot create a directory")?;
            let dir = temporary.path().join("test");
            (Some(temporary), dir)
        }
    };
    let dir =
        RunDir::create(&dir).map_err(|e| Error::Usage(format!("cannot create {}: {e}", dir.display())))?;
    let entered = match sandbox::enter()? {
        Entered::Inside => {
            // The process outside deletes it.
            let _ = temporary.map(tempfile::TempDir::keep);
            speed::enter(args.speed.unwrap_or(1), &events())?
        }
        outside => outside,
    };
    match entered {
        Entered::Inside => inside(args, trials, dir),
        Entered::Outside(Ok(code)) => Ok(Exit::from_code(code)),
        Entered::Outside(Err(signal)) => anyhow::bail!("the test was killed by {signal}"),
    }
}

fn inside(args: &FaultTestArgs, mut trials: Vec<Trial>, dir: RunDir) -> anyhow::Result<Exit> {
    let runtime = signals::runtime()?;
    let settings =
        Settings { nodes: args.nodes.into(), rounds: args.rounds, pairs: args.pairs, seed: args.seed };
    let complain = |what: &str| eprint(&format!("ordeal: {what}"));
    let left = ordeal_trial::test(&settings, &mut trials, dir, this_program()?, &complain);
    let left = runtime.block_on(left)?;
    print(&table(&trials));
    for what in &left {
        eprint(&format!("ordeal: left behind: {what}"));
    }
    let refused = |trial: &Trial| args.faults.is_some() && trial.clause.by_name && trial.fault.is_err();
    let failed = trials.iter().any(refused)
        || trials.iter().flat_map(|trial| &trial.tries).any(|t| t.failed.is_some());
    Ok(if failed || !left.is_empty() { Exit::Harness } else { Exit::Valid })
}

fn table(trials: &[Trial]) -> String {
    let mut out = String::new();
    let _ = writeln!(
        out,
        "  {:<20} {:<9} {:>5} {:>11} {:>11} {:>11} {:>11}",
        "fault", "result", "tries", "inject p50", "p99", "heal p50", "p99 (ms)"
    );
    for trial in trials {
        let name = trial.clause.kind.name;
        if let Err(why) = &trial.fault {
            let _ = writeln!(out, "  {name:<20} skipped   {why}");
            continue;
        }
        if trial.tries.is_empty() {
            continue;
        }
        let works = trial.tries.iter().all(|t| t.failed.is_none());
        let times = |us: fn(&Try) -> u64| {
            let mut sorted: Vec<u64> = trial.tries.iter().map(us).collect();
            sorted.sort_unstable();
            let at = |share: f64| sorted[((sorted.len() - 1) as f64 * share).round() as usize] as f64 / 1e3;
            (at(0.5), at(0.99))
        };
        let (inject, heal) = (times(|t| t.inject_us), times(|t| t.heal_us));
        let severity = match trial.clause.kind.severity {
            Severity::Survivable => "",
            Severity::Damaging | Severity::OnRequest => "  (not in `all`)",
        };
        let _ = writeln!(
            out,
            "  {name:<20} {:<9} {:>5} {:>11.1} {:>11.1} {:>11.1} {:>11.1}{severity}",
            if works { "works" } else { "FAILED" },
            trial.tries.len(),
            inject.0,
            inject.1,
            heal.0,
            heal.1
        );
    }
    out
}
