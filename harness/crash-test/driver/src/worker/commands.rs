//! Any program, described by three shell commands. Each runs as a node does, in a data directory at one fixed path.

mod load;
mod overdue;
mod path_calls;
mod shell;
mod watch;

use std::fs::{self, File};
use std::future::{pending, ready};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_campaign::internal::general_line;
use ordeal_core::internal::TimeLimit;
use ordeal_crash_test_decisions::recovery_class;
use ordeal_engine::error::{Context, Error, Result, unusable, usage};
use ordeal_engine::event::Events;
use ordeal_nemesis::internal::disk::{Files, Observers, Probe, Recorder};
use serde::{Deserialize, Serialize};

pub(crate) use self::shell::misplaced_file;
use self::shell::{Shell, Step, copy_of, data, in_sandbox};
use crate::results::outside::Paths;
use crate::text::cause::listed_paths;
use crate::worker::printed::{self, last_line};
use crate::worker::system::{FirstRun, Outcome, RECORDING_BYTES_MAX, System, Trial, TrialOrder, TrialResult};

/// In the directory of a trial: the check's input, and the end of its output.
const CHECK_INPUT: &str = "check.in";
pub(crate) const CHECK_LOG: &str = "check.log";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Commands {
    /// What it writes counts as synced.
    pub setup: Option<String>,
    pub load: String,
    /// It reads what the load had printed, and fails by its exit code.
    pub check: String,
    /// Further directories with data, by their real paths. None is within another.
    #[serde(default)]
    pub data: Vec<PathBuf>,
    /// Whether the load runs once more before the check.
    #[serde(default)]
    pub loads_again: bool,
    /// Whether the check is meant to pass without the data.
    #[serde(default)]
    pub accepts_loss: bool,
    /// The promised time within which each command ends after a crash or an error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_within: Option<Duration>,
}

impl System for Commands {
    fn record(&self, dir: &Path, _: &Events) -> Result<Option<FirstRun>> {
        self.copy_data(dir)?;
        in_sandbox(async {
            let shell = Shell::new(dir, &self.data)?;
            if let Some(setup) = &self.setup {
                let ran = shell.run(Step::Setup, setup, (Stdio::null(), None), pending(), pending()).await?;
                ran.expect_success("--setup", setup)?;
            }
            load::record(shell, &self.load).await.map(FirstRun::Recorded)
        })
    }

    fn try_state(&self, trial: &Trial<'_>, _: &Events) -> Result<Option<Outcome>> {
        if let Some(missing) = self.data.iter().find(|folder| !folder.is_dir()) {
            return usage(format!(
                "the directory {} of --data is missing: create it; it can be empty",
                missing.display()
            ));
        }
        trial.build(0, &data(trial.dir))?;
        in_sandbox(async {
            let mut shell = Shell::new(trial.dir, &self.data)?;
            if trial.order.outside.is_some() {
                shell.watch()?;
            }
            let mut outcome = self.execute(&shell, trial).await?;
            outcome.observed.outside = shell.finish(trial.order.outside.as_ref().unwrap_or(&Paths::new()));
            let read = &outcome.observed.outside.read;
            if let Some(complaint) = outcome.result.complaint().filter(|_| !read.is_empty()) {
                let why = format!(
                    "The commands have read {}, which no state restores.\n{complaint}",
                    listed_paths(read)
                );
                outcome.result = TrialResult::Undecided { why };
            }
            Ok(outcome)
        })
    }
}

impl Commands {
    pub(crate) fn scripts(&self) -> impl Iterator<Item = (&'static str, &String)> {
        self.setup
            .iter()
            .map(|setup| ("--setup", setup))
            .chain([("--load", &self.load), ("--check", &self.check)])
    }

    fn copy_data(&self, dir: &Path) -> Result<()> {
        for folder in &self.data {
            match Files::read(folder, RECORDING_BYTES_MAX) {
                Err(error) if error.kind() == ErrorKind::FileTooLarge => {
                    return usage(format!(
                        "--data {} holds more than {} MiB: name only the directories in it that the program changes",
                        folder.display(),
                        RECORDING_BYTES_MAX >> 20
                    ));
                }
                files => files.map_err(unusable(folder))?.write_to(&copy_of(folder, dir)).at(dir)?,
            }
        }
        Ok(())
    }

    /// The limit of a command whose usual time gives this timeout.
    fn limit(&self, order: &TrialOrder, timeout: Duration) -> TimeLimit {
        match (order.is_last_try, self.ends_within) {
            (true, Some(promised)) => TimeLimit::promised(promised),
            (true, None) => TimeLimit::chosen(timeout),
            // A slow one is repeated alone.
            (false, promised) => TimeLimit::promised(timeout.min(promised.unwrap_or(timeout))),
        }
    }

    async fn execute(&self, shell: &Shell<'_>, trial: &Trial<'_>) -> Result<Outcome> {
        let Some(call) = &trial.order.failing_call else {
            return self
                .recover(shell, trial, printed::read(trial.recording, trial.order.acknowledged)?)
                .await;
        };
        let Some((loaded, disruption)) =
            load::disrupt(shell, &self.load, call, self.limit(trial.order, call.load_timeout)).await?
        else {
            return Ok(Outcome::of(TrialResult::Passed));
        };
        let mut outcome = match loaded.result {
            Some(result) => Outcome::of(result),
            None => self.recover(shell, trial, loaded.printed).await?,
        };
        outcome.observed.disruption = Some(disruption);
        Ok(outcome)
    }

    /// `printed`: what the load has acknowledged.
    async fn recover(
        &self,
        shell: &Shell<'_>,
        Trial { dir, order, .. }: &Trial<'_>,
        mut printed: Vec<u8>,
    ) -> Result<Outcome> {
        let began = Instant::now();
        let limit = self.limit(order, order.timeout);
        let mut has_load_failed = false;
        if self.loads_again && !order.only_checks {
            let loaded = load::repeat(shell, &self.load, limit).await?;
            if let Some(result) = loaded.result {
                return Ok(Outcome::of(result));
            }
            printed.extend(printed.last().is_some_and(|byte| *byte != b'\n').then_some(b'\n'));
            printed.extend(loaded.printed);
            has_load_failed = loaded.ran.code != Some(0);
        }
        fs::write(dir.join(CHECK_INPUT), printed).at(dir)?;
        let mut outcome = if order.records_recovery() {
            self.record_check(shell, limit).await?
        } else {
            self.check(shell, Step::Check, limit).await?
        };
        outcome.observed.has_load_failed = has_load_failed;
        Ok(Outcome { started_in: began.elapsed(), ..outcome })
    }

    async fn record_check(&self, shell: &Shell<'_>, limit: TimeLimit) -> Result<Outcome> {
        let recorder = Recorder::new(RECORDING_BYTES_MAX, || 0);
        let disk = shell
            .mount(Observers { probe: Probe::new(None, || 0), recorder: Some(Arc::clone(&recorder)) })?;
        let outcome = self.check(shell, Step::RecordedCheck, limit).await?;
        disk.unmount().map_err(Error::Aborted)?;
        let recovery = recorder.finish().ok().filter(|calls| recovery_class(calls, 0, None).is_some());
        // A check that cannot run twice would fail after a crash for its own reasons.
        let is_repeatable = outcome.result == TrialResult::Passed
            && recovery.is_some()
            && self.check(shell, Step::Check, limit).await?.result == TrialResult::Passed;
        Ok(Outcome { recovery: recovery.filter(|_| is_repeatable), ..outcome })
    }

    async fn check(&self, shell: &Shell<'_>, step: Step, limit: TimeLimit) -> Result<Outcome> {
        let dir = shell.dir;
        let input = File::open(dir.join(CHECK_INPUT)).at(dir)?;
        let ran = shell.run(step, &self.check, (input.into(), None), pending(), ready(limit)).await?;
        fs::write(dir.join(CHECK_LOG), &ran.log).at(dir)?;
        let result = match (&ran.overdue, ran.code) {
            (Some(overdue), _) => overdue.result("--check", "", &ran.quoted()),
            (None, Some(0)) => TrialResult::Passed,
            (None, code) => {
                let code = code.unwrap_or_default();
                let last =
                    ran.log.trim_end().lines().next_back().map(|line| format!(": {}", general_line(line)));
                let symptom = format!("exit code {code}{}", last.unwrap_or_default());
                TrialResult::Failed {
                    symptom,
                    detail: format!("--check exited with code {code}{}", ran.quoted()),
                }
            }
        };
        let mut outcome = Outcome::of(result);
        outcome.observed.last_line = last_line(ran.log.as_bytes());
        Ok(outcome)
    }
}
