//! Tests any program through three shell commands. Each runs as a node does, in a data directory at one fixed path.

mod allocated;
mod damage;
mod load;
pub(crate) mod output;
mod overdue;
mod path_calls;
mod shell;
mod signal;
mod watch;

use std::fs::{self, File};
use std::future::{pending, ready};
use std::io::ErrorKind;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::{Symptom, TimeLimit, general_line};
use ordeal_crash_test_decisions::{TrialResult, TrialSymptom, recovery_class};
use ordeal_engine::error::{Context, Error, Result, unusable, usage};
use ordeal_engine::event::Events;
use ordeal_nemesis::disk::{Files, Observers, Probe, Recorder};

pub(crate) use self::shell::misplaced_file_hint;
use self::shell::{Shell, ShellStep, Streams, copy_of, data_dir, in_sandbox};
use super::system::{RecordedRun, TestedSystem, Trial};
use crate::layout;
use crate::protocol::order::{FailingCall, TrialOrder};
use crate::protocol::recording::{Paths, RECORDING_BYTES_MAX};
use crate::protocol::reply::Reply;
use crate::request::Commands;
use crate::text::phrases::listed_paths;

/// The check's standard input, in the directory of a trial.
const CHECK_INPUT: &str = "check.in";

impl TestedSystem for Commands {
    fn record(&self, dir: &Path, _: &Events) -> Result<Option<RecordedRun>> {
        self.copy_data(dir)?;
        in_sandbox(async {
            let shell = Shell::new(dir, &self.data)?;
            if let Some(script) = &self.setup {
                let streams = Streams { stdin: Stdio::null(), stdout: None };
                let setup = shell.run(ShellStep::Setup, script, streams, pending(), pending()).await?;
                setup.expect_success("--setup", script)?;
            }
            allocated::save(dir)?;
            let load = load::record(shell, &self.load).await?;
            Ok(RecordedRun { result: TrialResult::Passed, load: Some(load) })
        })
    }

    fn try_state(&self, trial: &Trial<'_>, _: &Events) -> Result<Option<Reply>> {
        if let Some(missing) = self.data.iter().find(|folder| !folder.is_dir()) {
            return usage(format!(
                "the directory {} of --data is missing: create it; it can be empty",
                missing.display()
            ));
        }
        trial.move_disk(0, &data_dir(trial.dir))?;
        if trial.order.failing_call.is_some() {
            allocated::restore(trial.recording, trial.dir);
        }
        in_sandbox(async {
            let order = trial.order;
            let mut shell = Shell::new(trial.dir, &self.data)?;
            if order.outside.is_some() {
                shell.watch()?;
            }
            let mut finished = match &order.failing_call {
                Some(call) => self.try_failing_call(&shell, order, call).await?,
                None => {
                    self.recover(&shell, order, output::read(trial.recording, order.acknowledged)?).await?
                }
            };
            finished.observed.outside = shell.finish(order.outside.as_ref().unwrap_or(&Paths::new()));
            let read = &finished.observed.outside.read;
            if !read.is_empty()
                && let Some(detail) = finished.result.detail()
            {
                let why = format!(
                    "The commands have read {}, which no state restores.\n{detail}",
                    listed_paths(read)
                );
                finished.result = TrialResult::Undecided { why };
            }
            Ok(finished)
        })
    }
}

impl Commands {
    /// Copies the directories of `--data` into that of the recording.
    fn copy_data(&self, dir: &Path) -> Result<()> {
        for folder in &self.data {
            let files = match Files::read(folder, RECORDING_BYTES_MAX) {
                Err(error) if error.kind() == ErrorKind::FileTooLarge => {
                    return usage(format!(
                        "--data {} holds more than {} MiB: name only the directories in it that the program changes",
                        folder.display(),
                        RECORDING_BYTES_MAX >> 20
                    ));
                }
                files => files.map_err(unusable(folder))?,
            };
            files.write_to(&copy_of(folder, dir)).at(dir)?;
        }
        Ok(())
    }

    /// The limit of a command for which the baseline suggests this timeout.
    fn limit(&self, order: &TrialOrder, timeout: Duration) -> TimeLimit {
        match (order.is_last_try, self.ends_within) {
            (true, Some(promised)) => TimeLimit::promised(promised),
            (true, None) => TimeLimit::chosen(timeout),
            // Progress does not extend these limits, because a slow trial is repeated alone.
            (false, Some(promised)) => TimeLimit::promised(timeout.min(promised)),
            (false, None) => TimeLimit::promised(timeout),
        }
    }

    async fn try_failing_call(
        &self,
        shell: &Shell<'_>,
        order: &TrialOrder,
        call: &FailingCall,
    ) -> Result<Reply> {
        let limit = self.limit(order, call.load_timeout);
        let Some((load, injection)) = load::with_failing_call(shell, &self.load, call, limit).await? else {
            return Ok(Reply::of(TrialResult::Passed));
        };
        let mut finished = match load.result {
            Some(result) => Reply::of(result),
            None => self.check_after_load(shell, order, load.printed).await?,
        };
        finished.observed.injection = Some(injection);
        Ok(finished)
    }

    /// Runs the second load, if there is one, and the check. `printed`: what the first load has acknowledged.
    async fn recover(&self, shell: &Shell<'_>, order: &TrialOrder, mut printed: Vec<u8>) -> Result<Reply> {
        let began = Instant::now();
        let limit = self.limit(order, order.timeout);
        let mut has_load_failed = false;
        if self.loads_again && !order.only_checks {
            let load = load::repeat(shell, &self.load, limit).await?;
            if let Some(result) = load.result {
                return Ok(Reply::of(result));
            }
            if printed.last().is_some_and(|byte| *byte != b'\n') {
                printed.push(b'\n');
            }
            printed.extend(load.printed);
            has_load_failed = load.command.code != Some(0);
        }
        fs::write(shell.dir.join(CHECK_INPUT), printed).at(shell.dir)?;
        let mut finished = if order.records_recovery() {
            self.record_check(shell, limit).await?
        } else {
            self.check(shell, ShellStep::Check, limit).await?
        };
        finished.observed.has_load_failed = has_load_failed;
        finished.started_in = began.elapsed();
        Ok(finished)
    }

    /// Runs the check on a recording disk, so that its recovery can be crashed too.
    async fn record_check(&self, shell: &Shell<'_>, limit: TimeLimit) -> Result<Reply> {
        let recorder = Recorder::new(RECORDING_BYTES_MAX, || 0);
        let disk = shell
            .mount(Observers { probe: Probe::new(None, || 0), recorder: Some(Arc::clone(&recorder)) })?;
        let mut finished = self.check(shell, ShellStep::RecordedCheck, limit).await?;
        disk.unmount().map_err(Error::Aborted)?;
        let Ok(recovery) = recorder.finish() else { return Ok(finished) };
        let changes_files = recovery_class(&recovery, 0, None).is_some();
        if changes_files && finished.result == TrialResult::Passed {
            // A check that cannot run twice would fail after a crash for its own reasons.
            let second_check = self.check(shell, ShellStep::Check, limit).await?;
            if second_check.result == TrialResult::Passed {
                finished.recovery_calls = Some(recovery);
            }
        }
        Ok(finished)
    }

    async fn check(&self, shell: &Shell<'_>, step: ShellStep, limit: TimeLimit) -> Result<Reply> {
        let dir = shell.dir;
        let streams = Streams { stdin: File::open(dir.join(CHECK_INPUT)).at(dir)?.into(), stdout: None };
        let check = shell.run(step, &self.check, streams, pending(), ready(limit)).await?;
        fs::write(dir.join(layout::CHECK_LOG), &check.log).at(dir)?;
        let result = if let Some(overdue) = &check.overdue {
            overdue.result("--check", "", &check.quoted_log())
        } else if check.code == Some(0) {
            TrialResult::Passed
        } else {
            let code = check.code.unwrap_or_default();
            let log = ordeal_os::text::without_colours(&check.log);
            let fatal_line = log.trim_end().lines().next_back().map(general_line);
            TrialResult::Failed {
                symptom: TrialSymptom::Other(Symptom { anomaly: format!("exit code {code}"), fatal_line }),
                detail: format!("--check exited with code {code}{}", check.quoted_log()),
            }
        };
        let mut finished = Reply::of(result);
        finished.observed.last_line = output::last_line(check.log.as_bytes());
        Ok(finished)
    }
}
