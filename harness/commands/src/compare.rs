//! Compares several runs of two builds, and finds the significant differences.

mod figures;
mod settings;
mod table;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use ordeal_core::Plan;
use ordeal_engine::error::{Context, Error, Result, unusable, usage};
use ordeal_engine::event::{Event, Events};
use ordeal_engine::exit::Conclusion;
use ordeal_engine::files::index;
use ordeal_engine::files::outcome::{discard_output, log};
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::run_backend::{Run, RunCommand};
use ordeal_engine::pool::stage::{Ended, Job, Stage};
use ordeal_engine::run::resolve;
use ordeal_planner::RunRequest;

use self::figures::MeasuredRun;

/// Compares the runs in two folders, whose builds have these names.
pub fn compare(names: [&str; 2], folders: &[PathBuf; 2], events: &Events) -> Result<Conclusion> {
    let a = read_all(&folders[0], events)?;
    let b = read_all(&folders[1], events)?;
    a.iter().chain(&b).try_for_each(|run| refuse_speed(&run.plan))?;
    if let Some(what) = settings::difference([&a, &b]) {
        return usage(format!("these runs have different settings, so they cannot be compared: {what}"));
    }
    Ok(table::table(names, [&a, &b]))
}

fn refuse_speed(plan: &Plan) -> Result<()> {
    match plan.speed() {
        1 => Ok(()),
        _ => usage(
            "runs with --speed cannot be compared: their latencies and outages are not those of real time",
        ),
    }
}

/// The run in this folder, or all those directly in it.
fn read_all(folder: &Path, events: &Events) -> Result<Vec<MeasuredRun>> {
    if folder.join("plan.json").is_file() {
        return Ok(vec![MeasuredRun::read(folder, events)?]);
    }
    let entries = std::fs::read_dir(folder).map_err(unusable(folder))?;
    let mut runs: Vec<PathBuf> = entries
        .filter_map(|entry| Some(entry.ok()?.path()))
        // `latest` is a link to one of the other runs.
        .filter(|path| !path.is_symlink() && path.join("plan.json").is_file())
        .collect();
    runs.sort();
    if runs.is_empty() {
        return usage(format!("{} has no runs", folder.display()));
    }
    runs.iter().map(|run| MeasuredRun::read(run, events)).collect()
}

/// The runs that [`run_both`] has made.
pub struct BothRun {
    pub dir: PathBuf,
    /// Those of each version; `None` if it was interrupted.
    pub folders: Option<[PathBuf; 2]>,
}

/// Runs both versions alternately, with the seeds from 1 to `seeds`.
pub fn run_both(engine: &Engine, versions: [&str; 2], run: &RunCommand, seeds: u32) -> Result<BothRun> {
    let events = &engine.events;
    let option = version_option(&run.request)?;
    let mut options = Vec::new();
    for version in versions {
        let version = format!("{option}={}", ordeal_targets::stored_version(option, version)?);
        let mut request = run.request.clone();
        request.options.push(version.clone());
        // An unknown version is refused before the first run.
        refuse_speed(&resolve::resolve(&request, events)?.plan)?;
        options.push(format!("--option={version}"));
    }
    let dir = index::campaign_dir(None, "compare");
    let folders = ["a", "b"].map(|name| dir.join(name));
    let mut turns = VecDeque::new();
    for seed in 1..=seeds {
        // The order alternates, so that a machine that becomes slower favours neither version.
        let order = if seed % 2 == 1 { [0, 1] } else { [1, 0] };
        for turn in order {
            std::fs::create_dir_all(&folders[turn]).at(&folders[turn])?;
            let words = run.words.iter().cloned().chain([options[turn].clone(), format!("--seed={seed}")]);
            let name = format!("{}, seed {seed} of {seeds}", versions[turn]);
            turns.push_back(Job::new(
                name,
                Run::of_arguments(words),
                folders[turn].join(format!("seed-{seed}")),
            ));
        }
    }
    if engine.with_jobs(1).execute(&mut InTurn { turns, events })?.is_interrupted() {
        return Ok(BothRun { dir, folders: None });
    }
    index::update_above(&dir, events);
    Ok(BothRun { dir, folders: Some(folders) })
}

/// Starts runs one after another; a run is identified by its description.
struct InTurn<'a> {
    turns: VecDeque<Job<String>>,
    events: &'a Events,
}

impl Stage for InTurn<'_> {
    type Id = String;

    fn next(&mut self) -> Result<Option<Job<String>>> {
        let Some(job) = self.turns.pop_front() else { return Ok(None) };
        self.events.send(Event::ComparedRunBegan { name: &job.id, dir: &job.out });
        Ok(Some(job))
    }

    fn ended(&mut self, name: String, Ended { out, outcome, interrupted, .. }: Ended<'_>) -> Result<()> {
        if outcome.is_none() && !interrupted {
            let output = std::fs::read_to_string(log(out)).unwrap_or_default();
            return usage(format!("{name} could not be run:\n{}", output.trim_end()));
        }
        discard_output(out);
        Ok(())
    }
}

/// The option that selects the version.
fn version_option(run: &RunRequest) -> Result<&'static str> {
    let target =
        run.target.as_deref().ok_or_else(|| Error::Usage("name the --target to compare".to_owned()))?;
    match ordeal_planner::version_option_of(target, run)? {
        Some(option) if run.binary.is_some() || run.options.iter().any(|text| is_of(text, option)) => {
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
