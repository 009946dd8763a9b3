//! `repeat`, `shrink`, `search`, `merge`, `compare` and `bench search`.

use std::path::{Path, PathBuf};

use clap::Parser;
use ordeal_commands::compare::{self, BothRun};
use ordeal_commands::repeat::{self, RepeatRequest};
use ordeal_engine::exit::Body;
use ordeal_engine::shrink::{self, ShrinkRequest};
use ordeal_engine::{Conclusion, Exit, Options, RunCommand};
use ordeal_planner::RunRequest;
use ordeal_runner::RunDir;
use ordeal_search::SearchRequest;
use ordeal_search::bench::{self, BenchSearchRequest};

use super::run::prepared;
use crate::args::{
    Args, BenchSearchArgs, Command, CompareArgs, MergeArgs, RepeatArgs, RunArgs, SearchArgs, ShrinkArgs,
    Summaries,
};
use crate::events::{engine, events};
use crate::exit::{print, usage};
use crate::summaries;
use crate::terminal::{eprint, is_quiet, style};

pub(crate) fn repeat(args: &RepeatArgs) -> anyhow::Result<Exit> {
    let (run, changes) = changes(&args.source, &args.run, args.speed)?;
    let request = RepeatRequest {
        source: args.source.clone(),
        changes,
        has_stop: run.stop_at_violation.is_some(),
        runs: args.runs,
        anomaly: args.anomaly.clone(),
        options: Options {
            out: args.out.clone(),
            budget: None,
            shard: args.shard,
            known: args.known.causes(),
        },
    };
    let conclusion = repeat::repeat(&engine(args.jobs)?, &request)?;
    Ok(summarise("repeat", &conclusion, &args.summaries))
}

pub(crate) fn shrink(args: &ShrinkArgs) -> anyhow::Result<Exit> {
    let request = ShrinkRequest {
        run: args.dir.clone(),
        changes: changes(&args.dir, &args.run, args.speed)?.1,
        anomaly: args.anomaly.clone(),
        failure_rate: args.failure_rate,
        options: Options { out: args.out.clone(), budget: Some(args.budget), ..Options::default() },
    };
    let (_, conclusion) = shrink::shrink(&engine(args.jobs)?, &request)?;
    Ok(summarise("shrink", &conclusion, &args.summaries))
}

pub(crate) fn search(args: &SearchArgs) -> anyhow::Result<Exit> {
    let mut words = target_words(args.workload.as_ref(), &args.target, &args.stack.without.services);
    for (flag, value) in [("--faults", &args.faults), ("--binary", &args.binary)] {
        words.extend(value.iter().flat_map(|value| [flag.to_owned(), value.clone()]));
    }
    words.extend(args.run.iter().cloned());
    let run = run_arguments(&words)?;
    if sets_plan_or_seed(&run) || run.duration.is_some() || run.dry_run || run.stop_at_violation.is_some() {
        return usage(
            "`search` sets these itself: leave out --plan, --out, --seed, --for, --dry-run and --stop-at-violation",
        );
    }
    if run.speed.is_some() && args.speed.is_some() {
        return usage("--speed is given twice");
    }
    let mut run = command(run.request(), &words, args.stack.build || run.cluster.stack.build)?;
    run.request.speed = run.request.speed.or(args.speed);
    let options = Options {
        out: args.out.clone(),
        budget: Some(args.budget),
        shard: args.shard,
        known: args.known.causes(),
    };
    let request = SearchRequest { run, seed: args.seed, shrinks: !args.no_shrink, options };
    let conclusion = ordeal_search::search(&engine(args.jobs)?, &request)?.conclusion;
    Ok(summarise("search", &conclusion, &args.summaries))
}

pub(crate) fn merge(args: &MergeArgs) -> anyhow::Result<Exit> {
    let merged = ordeal_commands::kinds::merge_parts(&args.dirs, &events())?;
    Ok(summarise("merge", &merged, &args.summaries))
}

/// Prints the result of a command, and writes it to the files for CI.
pub(super) fn summarise(command: &str, conclusion: &Conclusion, files: &Summaries) -> Exit {
    let exit = conclude(conclusion);
    write_summaries(command, conclusion, files);
    exit
}

pub(super) fn write_summaries(command: &str, conclusion: &Conclusion, files: &Summaries) {
    let name = format!("ordeal {command}");
    summaries::write_files(files, || conclusion.junit(&name), || conclusion.markdown(&name));
}

pub(crate) fn compare(args: &CompareArgs) -> anyhow::Result<Exit> {
    let names = [&*args.a, &*args.b];
    let mut folders = names.map(PathBuf::from);
    if !args.run.is_empty() {
        let run = run_arguments(&args.run)?;
        if sets_plan_or_seed(&run) || run.upgrade.is_some() {
            return usage(
                "`compare` sets version and seeds itself: leave out --plan, --out, --seed and --upgrade",
            );
        }
        let run = command(run.request(), &args.run, run.cluster.stack.build)?;
        match compare::run_both(&engine(None)?, names, &run, args.runs)? {
            BothRun { folders: Some(made), .. } => folders = made,
            BothRun { dir, .. } => {
                eprint(&format!("ordeal: interrupted; the runs so far are in {}", dir.display()));
                return Ok(Exit::Undecided);
            }
        }
    }
    Ok(conclude(&compare::compare(names, &folders, &events())?))
}

pub(crate) fn bench_search(args: &BenchSearchArgs) -> anyhow::Result<Exit> {
    let &BenchSearchArgs { blind, only_search, runs, seed, jobs, .. } = args;
    let request = BenchSearchRequest { bugs: args.bugs.clone(), blind, only_search, runs, seed };
    Ok(conclude(&bench::bench_search(&engine(jobs)?, &request)?))
}

/// Prints a result for the width of the terminal.
pub(super) fn conclude(conclusion: &Conclusion) -> Exit {
    if is_quiet() && matches!(conclusion.body, Body::Verdict(_)) {
        let verdict = conclusion.exit.verdict().as_str().to_uppercase();
        let left_out = String::from_iter(conclusion.left_out.iter().map(|it| format!(" Left out: {it}.")));
        print(&ordeal_report::plain(&format!("{verdict}  {}{left_out}\n", conclusion.headline)));
    } else {
        print(&conclusion.text(style()));
    }
    conclusion.exit
}

/// The arguments of `ordeal run` that say what is tested.
pub(super) fn target_words(workload: Option<&String>, targets: &[String], without: &[String]) -> Vec<String> {
    let mut words = Vec::from_iter(workload.cloned());
    for (name, values) in [("--target", targets), ("--without", without)] {
        words.extend(values.iter().flat_map(|value| [name.to_owned(), value.clone()]));
    }
    words
}

/// Parses arguments of `ordeal run` that another command has received.
pub(super) fn run_arguments(words: &[String]) -> anyhow::Result<RunArgs> {
    match Args::try_parse_from(["ordeal", "run"].into_iter().chain(words.iter().map(String::as_str))) {
        Ok(Args { command: Command::Run(run), .. }) => Ok(*run),
        Ok(_) => usage("expected the arguments of `ordeal run`"),
        Err(error) => usage(format!("arguments of `ordeal run`: {error}")),
    }
}

/// The command for the runs of a campaign. Their images are built once, now.
pub(super) fn command(request: RunRequest, words: &[String], builds: bool) -> anyhow::Result<RunCommand> {
    let words = words.iter().filter(|word| *word != "--build").cloned().collect();
    Ok(RunCommand { request: prepared(request, builds)?, words })
}

/// Whether they set what a campaign chooses for each run: its plan, its directory or its seed.
pub(super) fn sets_plan_or_seed(run: &RunArgs) -> bool {
    run.plan.is_some() || run.cluster.out.is_some() || run.cluster.seed.is_some()
}

/// Parses the arguments that change the plan in this file or run directory.
fn changes(source: &Path, words: &[String], speed: Option<u32>) -> anyhow::Result<(RunArgs, RunCommand)> {
    let run = run_arguments(&[&["--plan=plan.json".to_owned()], words].concat())?;
    if run.cluster.out.is_some() || run.dry_run {
        return usage("arguments after `--` change the plan: leave out --out and --dry-run");
    }
    if run.speed.is_some() {
        return usage("--speed belongs before `--`");
    }
    let mut request = run.request();
    request.speed = speed;
    request.plan = Some(if source.is_dir() { RunDir::open(source).plan() } else { source.to_owned() });
    let command = command(request, words, run.cluster.stack.build)?;
    Ok((run, command))
}
