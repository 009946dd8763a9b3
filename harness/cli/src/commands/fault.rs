//! `ordeal fault test`: injects, verifies and heals every fault on a trivial cluster on this machine.

use anyhow::Context;
use ordeal_engine::run::{signals, speed};
use ordeal_engine::{Error, Exit};
use ordeal_nemesis::Severity;
use ordeal_planner::this_program;
use ordeal_report::Grid;
use ordeal_runner::RunDir;
use ordeal_runner::sandbox::{self, Entered};
use ordeal_trial::{Settings, Trial, Try};

use crate::args::FaultTestArgs;
use crate::events::events;
use crate::exit::print;
use crate::terminal::{eprint, style};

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
    let Some(left) = runtime.block_on(signals::unless_interrupted(left))? else {
        print("The test was interrupted.\n");
        return Ok(Exit::Undecided);
    };
    let left = left?;
    print(&table(&trials));
    for what in &left {
        eprint(&format!("ordeal: left behind: {what}"));
    }
    let refused = |trial: &Trial| args.faults.is_some() && trial.clause.by_name && trial.fault.is_err();
    let failed = trials.iter().any(refused)
        || trials.iter().flat_map(|trial| &trial.tries).any(|t| t.failed.is_some());
    Ok(if failed || !left.is_empty() { Exit::Harness } else { Exit::Valid })
}

/// The faults that were tried, and then those that were skipped.
fn table(trials: &[Trial]) -> String {
    let mut tried = Grid::with_numbers(2..7);
    let mut skipped = Grid::default();
    tried.row(&["fault", "result", "tries", "inject p50", "p99", "heal p50", "p99 (ms)"], "");
    for trial in trials {
        let name = trial.clause.kind.name;
        if let Err(why) = &trial.fault {
            skipped.row(&[name, "skipped"], why);
            continue;
        }
        if trial.tries.is_empty() {
            continue;
        }
        let result = if trial.tries.iter().all(|t| t.failed.is_none()) { "works" } else { "FAILED" };
        let tries = trial.tries.len().to_string();
        let [inject_p50, inject_p99] = percentiles_ms(&trial.tries, |t| t.inject_us);
        let [heal_p50, heal_p99] = percentiles_ms(&trial.tries, |t| t.heal_us);
        let note = match trial.clause.kind.severity {
            Severity::Survivable => "",
            Severity::Damaging | Severity::OnRequest => "(not in `all`)",
        };
        tried.row(&[name, result, &tries, &inject_p50, &inject_p99, &heal_p50, &heal_p99], note);
    }
    tried.text(style()) + &skipped.text(style())
}

/// The median and the 99th percentile of at least one try.
fn percentiles_ms(tries: &[Try], us: fn(&Try) -> u64) -> [String; 2] {
    let mut sorted: Vec<u64> = tries.iter().map(us).collect();
    sorted.sort_unstable();
    let at = |share: f64| sorted[((sorted.len() - 1) as f64 * share).round() as usize];
    [0.5, 0.99].map(|share| format!("{:.1}", at(share) as f64 / 1e3))
}
