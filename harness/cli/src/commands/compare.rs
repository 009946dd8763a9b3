//! `ordeal compare`: compares several runs of two builds, and finds the significant differences.

mod figures;
mod settings;
mod table;

use std::collections::VecDeque;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::Context;
use ordeal_core::Plan;
use ordeal_report::plain;

use self::figures::Ran;
use crate::args::{CompareArgs, RunArgs, run_arguments};
use crate::exit::{Exit, UsageError, eprint, print, usage};
use crate::runs::{self, Campaign, Job, Next, carry_out};
use crate::{index, resolve};

pub(crate) fn main(args: &CompareArgs) -> anyhow::Result<Exit> {
    let folders = match args.run.is_empty() {
        true => [PathBuf::from(&args.a), PathBuf::from(&args.b)],
        false => match run_both(args)? {
            Some(folders) => folders,
            None => return Ok(Exit::Undecided),
        },
    };
    let [a, b] = [read_all(&folders[0])?, read_all(&folders[1])?];
    a.iter().chain(&b).try_for_each(|run| refuse_speed(&run.plan))?;
    if let Some(what) = settings::difference([&a, &b]) {
        return usage(format!("these runs have different settings, so they cannot be compared: {what}"));
    }
    let (table, exit) = table::table([&args.a, &args.b], [&a, &b]);
    print(&plain(&table));
    Ok(exit)
}

fn refuse_speed(plan: &Plan) -> anyhow::Result<()> {
    match plan.speed() {
        1 => Ok(()),
        _ => usage(
            "runs with --speed cannot be compared: their latencies and outages are not those of real time",
        ),
    }
}

/// The run in this folder, or all those directly in it.
fn read_all(folder: &Path) -> anyhow::Result<Vec<Ran>> {
    if folder.join("plan.json").is_file() {
        return Ok(vec![Ran::read(folder)?]);
    }
    let entries = std::fs::read_dir(folder).map_err(|e| UsageError(format!("{}: {e}", folder.display())))?;
    let mut runs: Vec<PathBuf> = entries
        .filter_map(|entry| Some(entry.ok()?.path()))
        // `latest` is a link to one of the other runs.
        .filter(|path| !path.is_symlink() && path.join("plan.json").is_file())
        .collect();
    runs.sort();
    match runs.is_empty() {
        true => usage(format!("{} has no runs", folder.display())),
        false => runs.iter().map(|run| Ran::read(run)).collect(),
    }
}

/// Runs both versions alternately with the same seeds, and returns the folders of their runs; `None` if it was
/// interrupted.
fn run_both(args: &CompareArgs) -> anyhow::Result<Option<[PathBuf; 2]>> {
    let run = run_arguments(&args.run)?;
    let option = version_option(&run)?;
    let mut arguments = Vec::new();
    for version in [&args.a, &args.b] {
        let version = format!("{option}={}", ordeal_targets::stored_version(option, version)?);
        let all: Vec<OsString> =
            args.run.iter().cloned().chain(["-o".to_owned(), version]).map(Into::into).collect();
        // An unknown version is refused before the first run.
        refuse_speed(&resolve::resolve(&run_arguments(all.clone())?.request())?.plan)?;
        arguments.push(all);
    }
    let dir = Path::new("results").join("compare").join(crate::stamp::now());
    let folders = ["a", "b"].map(|name| dir.join(name));
    let mut turns = VecDeque::new();
    for seed in 1..=args.runs {
        // The order alternates, so that a machine that becomes slower favours neither version.
        let order = if seed % 2 == 1 { [0, 1] } else { [1, 0] };
        for turn in order {
            let version = [&args.a, &args.b][turn];
            std::fs::create_dir_all(&folders[turn]).with_context(|| folders[turn].display().to_string())?;
            let mut arguments = arguments[turn].clone();
            arguments.extend(["--seed", &seed.to_string()].map(Into::into));
            let id = format!("{version}, seed {seed} of {}", args.runs);
            turns.push_back(Job { id, arguments, out: folders[turn].join(format!("seed-{seed}")) });
        }
    }
    if carry_out(&mut InTurn(turns), Some(1))? {
        eprint(&format!("ordeal: interrupted; the runs so far are in {}", dir.display()));
        return Ok(None);
    }
    index::update_above(&dir);
    Ok(Some(folders))
}

/// Starts runs one after another; a run is identified by its description.
struct InTurn(VecDeque<Job<String>>);

impl Campaign for InTurn {
    type Id = String;

    fn next(&mut self) -> anyhow::Result<Next<String>> {
        let Some(job) = self.0.pop_front() else { return Ok(Next::Done) };
        eprint(&format!("ordeal: {}, in {}", job.id, job.out.display()));
        Ok(Next::Run(job))
    }

    fn ended(&mut self, what: String, out: &Path, interrupted: bool) -> anyhow::Result<()> {
        if !out.join("verdict.json").exists() && !interrupted {
            let log = std::fs::read_to_string(runs::log(out)).unwrap_or_default();
            return usage(format!("{what} could not be run:\n{}", log.trim_end()));
        }
        let _ = std::fs::remove_file(runs::log(out));
        Ok(())
    }
}

/// The option that selects the version.
fn version_option(run: &RunArgs) -> anyhow::Result<&'static str> {
    if run.plan.is_some() || run.cluster.out.is_some() || run.cluster.seed.is_some() || run.upgrade.is_some()
    {
        return usage(
            "`compare` sets version and seeds itself: leave out --plan, --out, --seed and --upgrade",
        );
    }
    let target =
        run.cluster.target.as_deref().ok_or_else(|| UsageError("name the --target to compare".to_owned()))?;
    match ordeal_planner::version_option(target)? {
        Some(option)
            if run.cluster.binary.is_some() || run.cluster.options.iter().any(|text| is_of(text, option)) =>
        {
            usage(format!("`compare` sets the version itself: leave out the option `{option}`"))
        }
        Some(option) => Ok(option),
        None => usage(format!("target `{target}` has only one version")),
    }
}

/// Whether `NAME=VALUE` has this name.
fn is_of(text: &str, name: &str) -> bool {
    text.split_once('=').is_some_and(|(of, _)| of == name)
}
