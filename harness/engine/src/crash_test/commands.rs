//! Any program, described by three shell commands. Each runs as a node does, in a data directory at one fixed path.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_campaign::internal::crashes::recovery_class;
use ordeal_campaign::internal::general_line;
use ordeal_nemesis::internal::disk::{RecordedFolder, Recorder};
use ordeal_os::mutex::lock;
use ordeal_os::program::exit_code;
use ordeal_os::tail::Tail;
use ordeal_runner::sandbox::{self, Entered};
use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;

use super::printed::{self, Printed};
use super::system::{CatchUp, FirstRun, Outcome, RECORDING_BYTES_MAX, Recorded, System, Trial, TrialResult};
use crate::error::{Context, Error, Result, usage};
use crate::event::Events;
use crate::outcome::discard;
use crate::signals;

/// In the directory of a trial: the check's input, and the end of its output.
const CHECK_INPUT: &str = "check.in";
pub(super) const CHECK_LOG: &str = "check.log";
const LOG_BYTES: usize = 64 << 10;
/// How much of that a message quotes.
const QUOTED_LINES: usize = 5;
const QUOTED_LINE_CHARS: usize = 300;
/// The interval at which the load's output is read between calls.
const POLL: Duration = Duration::from_millis(5);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Commands {
    /// What it writes counts as synced.
    pub setup: Option<String>,
    pub load: String,
    /// It reads what the load had printed, and fails by its exit code.
    pub check: String,
}

impl System for Commands {
    fn record(&self, dir: &Path, _: &Events) -> Result<Option<FirstRun>> {
        in_sandbox(async {
            fs::create_dir_all(data(dir)).at(dir)?;
            if let Some(setup) = &self.setup {
                run(setup, dir, Stdio::null(), None, std::future::pending())
                    .await?
                    .expect_success("--setup", setup)?;
            }
            self.record_load(dir).await.map(FirstRun::Recorded)
        })
    }

    fn try_state(&self, trial: &Trial<'_>, _: &Events) -> Result<Option<Outcome>> {
        let dir = trial.dir;
        trial.build(0, &data(dir))?;
        fs::write(dir.join(CHECK_INPUT), printed::read(trial.recording, trial.acknowledged)?).at(dir)?;
        in_sandbox(async {
            if !trial.records_recovery {
                return self.check(trial).await;
            }
            let recorder = Recorder::new(RECORDING_BYTES_MAX, || 0);
            let folder = RecordedFolder::mount(&data(dir), &recorder).map_err(Error::Aborted)?;
            let outcome = self.check(trial).await?;
            if outcome.result != TrialResult::Passed {
                // A check that has hung may still hold the disk, which then ends with the sandbox.
                let _ = folder.unmount();
                return Ok(outcome);
            }
            folder.unmount().map_err(Error::Aborted)?;
            let recovery = recorder.finish().ok().filter(|calls| recovery_class(calls, 0).is_some());
            // A check that cannot run twice would fail after a crash for its own reasons.
            let is_repeatable = recovery.is_some() && self.check(trial).await?.result == TrialResult::Passed;
            Ok(Outcome { recovery: recovery.filter(|_| is_repeatable), ..outcome })
        })
    }
}

impl Commands {
    pub(super) fn scripts(&self) -> impl Iterator<Item = (&'static str, &String)> {
        self.setup
            .iter()
            .map(|setup| ("--setup", setup))
            .chain([("--load", &self.load), ("--check", &self.check)])
    }

    async fn record_load(&self, dir: &Path) -> Result<Recorded> {
        let (printed, writer) = Printed::new()?;
        let printed = Arc::new(Mutex::new(printed));
        let of_disk = Arc::clone(&printed);
        let recorder = Recorder::new(RECORDING_BYTES_MAX, move || lock(&of_disk).catch_up());
        let folder = RecordedFolder::mount(&data(dir), &recorder).map_err(Error::Aborted)?;
        let too_large = async {
            while !recorder.has_failed() && !lock(&printed).is_too_long() {
                tokio::time::sleep(POLL).await;
                lock(&printed).catch_up();
            }
        };
        let ran = run(&self.load, dir, Stdio::null(), Some(writer.into()), too_large).await?;
        let unmounted = folder.unmount();
        discard(&data(dir));
        let recording = recorder.finish().or_else(|why| usage(why.to_string()))?;
        let mut printed = lock(&printed);
        printed.catch_up();
        if printed.is_too_long() {
            let mib = printed::BYTES_MAX >> 20;
            return usage(format!("--load prints more than {mib} MiB: let it print only what --check needs"));
        }
        fs::write(dir.join(printed::FILE), &printed.bytes).at(dir)?;
        let log =
            if ran.log.is_empty() { String::from_utf8_lossy(&printed.bytes).into_owned() } else { ran.log };
        Ran { log, ..ran }.expect_success("--load", &self.load)?;
        unmounted.map_err(Error::Aborted)?;

        let mut acknowledged: Vec<u64> = recording.calls.iter().map(|call| call.mark).collect();
        let note = match printed.bytes.split_inclusive(|byte| *byte == b'\n').count() {
            0 => {
                Some("--load has printed nothing, so --check cannot tell whether acknowledged data is lost.")
            }
            2.. if acknowledged.last() == Some(&0) => Some(
                "--load has printed all its lines after its last call. If it buffers them, lost data can go unnoticed: \
                 flush each line, or use `stdbuf -oL`.",
            ),
            _ => None,
        };
        acknowledged.push(printed.bytes.len() as u64);
        Ok(Recorded {
            recording,
            acknowledged,
            first_write: 1,
            notes: note.map(str::to_owned).into_iter().collect(),
        })
    }

    async fn check(&self, &Trial { dir, timeout, .. }: &Trial<'_>) -> Result<Outcome> {
        let input = File::open(dir.join(CHECK_INPUT)).at(dir)?;
        let began = Instant::now();
        let ran = run(&self.check, dir, input.into(), None, tokio::time::sleep(timeout)).await?;
        let started_in = began.elapsed();
        fs::write(dir.join(CHECK_LOG), &ran.log).at(dir)?;
        let result = match ran.code {
            Some(0) => TrialResult::Passed,
            Some(code) => {
                let last =
                    ran.log.trim_end().lines().next_back().map(|line| format!(": {}", general_line(line)));
                let symptom = format!("exit code {code}{}", last.unwrap_or_default());
                TrialResult::Failed {
                    symptom,
                    detail: format!("--check exited with code {code}{}", ran.quoted()),
                }
            }
            None => TrialResult::Hung {
                detail: format!("--check did not end within {} s{}", timeout.as_secs(), ran.quoted()),
            },
        };
        Ok(Outcome { result, started_in, catch_up: CatchUp::default(), recovery: None })
    }
}

/// A line for a script that has failed, if it names a file as if it ran in the user's working directory.
pub(super) fn misplaced_file(script: &str) -> String {
    let mut words = script.split(|c: char| c.is_whitespace() || "'\"<>|&;=()".contains(c));
    let file = words.find(|word| !word.starts_with('/') && Path::new(word).is_file());
    file.map_or_else(String::new, |file| {
        let file = file.trim_start_matches("./");
        format!(
            "\nThe commands run in a new data directory. To name `{file}` of this folder, write $PWD/{file}, and put \
             the command in double quotes."
        )
    })
}

fn data(home: &Path) -> PathBuf {
    home.join("data")
}

fn in_sandbox<T>(work: impl Future<Output = Result<T>>) -> Result<Option<T>> {
    match sandbox::enter()? {
        Entered::Inside => signals::runtime()?.block_on(work).map(Some),
        Entered::Outside(Ok(_)) => Ok(None),
        Entered::Outside(Err(signal)) => {
            std::thread::sleep(signals::EVICTION_TIME);
            Err(Error::Aborted(format!("the harness was killed by {signal}")))
        }
    }
}

struct Ran {
    /// `None` if it was stopped.
    code: Option<i32>,
    log: String,
}

impl Ran {
    /// Its last lines, to end a sentence.
    fn quoted(&self) -> String {
        let lines: Vec<&str> =
            self.log.lines().rev().filter(|it| !it.trim().is_empty()).take(QUOTED_LINES).collect();
        let quote = |line: &&str| format!("\n  {}", String::from_iter(line.chars().take(QUOTED_LINE_CHARS)));
        if lines.is_empty() {
            ".".to_owned()
        } else {
            format!(":{}", String::from_iter(lines.iter().rev().map(quote)))
        }
    }

    fn expect_success(&self, flag: &str, script: &str) -> Result<()> {
        let Some(code) = self.code.filter(|code| *code != 0) else { return Ok(()) };
        Err(Error::Aborted(format!(
            "{flag} exited with code {code}{}{}",
            self.quoted(),
            misplaced_file(script)
        )))
    }
}

/// Runs a script until its end or `stop`. Without `stdout`, that is logged too.
async fn run(
    script: &str,
    home: &Path,
    stdin: Stdio,
    stdout: Option<Stdio>,
    stop: impl Future<Output = ()>,
) -> Result<Ran> {
    let (writer, reader) = pipe::pipe()?;
    let writer = writer.into_blocking_fd()?;
    let streams = [stdin, stdout.unwrap_or(writer.try_clone()?.into()), writer.into()];
    let mut child = sandbox::start_shell(script, home, streams).await.context("cannot start a shell")?;
    let mut log = Tail::new(LOG_BYTES);
    let ended = async {
        tokio::select! {
            biased;
            status = child.wait() => status.map(exit_code).map(Some),
            () = stop => child.kill().await.map(|()| None),
        }
    };
    let (code, ()) = tokio::join!(ended, log.read(Some(reader)));
    // Only the data directory passes from one command to the next.
    discard(&home.join("tmp"));
    let code = code?;
    if code.is_some_and(signals::may_be_eviction) {
        // If it is one, this process ends too, and accuses nobody.
        tokio::time::sleep(signals::EVICTION_TIME).await;
    }
    Ok(Ran { code, log: log.text() })
}
