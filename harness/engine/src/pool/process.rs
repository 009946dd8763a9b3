//! Runs one job as a process, again if a problem of this machine has spoiled it.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ordeal_os::program::exit_code;
use ordeal_os::threads;
use ordeal_targets::SAVED_DIR_VARIABLE;
use tokio::process::{Child, Command};
use tokio::sync::watch;

use super::machine_problem::MachineProblem;
use crate::error::{Context, Error, Result};
use crate::event::{Event, Events};
use crate::files::outcome::{RunOutcome, beside, discard, error_file, log, remove_inputs};
use crate::pool::backend::Backend;
use crate::pool::stage::Directive;
use crate::run::{deadline, signals};

const ATTEMPTS_MAX: u32 = 3;
/// Other jobs may free what this one lacks.
const RETRY_DELAY: Duration = Duration::from_secs(2);

pub(super) struct Process {
    pub(super) program: PathBuf,
    pub(super) backend: Arc<dyn Backend>,
    pub(super) speed: Option<u32>,
    pub(super) out: PathBuf,
    pub(super) directive: watch::Receiver<Directive>,
    pub(super) events: Events,
}

pub(super) struct Exited {
    pub(super) out: PathBuf,
    pub(super) is_shortened: bool,
}

impl Process {
    pub(super) async fn run(mut self) -> Result<Exited> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let code = self.attempt().await;
            remove_inputs(&self.out);
            let is_shortened = deadline::withdraw(&self.out);
            let Some(problem) = MachineProblem::of(&*self.backend, &self.out, code?) else {
                return Ok(Exited { out: self.out, is_shortened });
            };
            set_aside(&self.out, &self.events);
            if *self.directive.borrow() >= Directive::Interrupt {
                return Ok(Exited { out: self.out, is_shortened });
            }
            if attempts == ATTEMPTS_MAX {
                return Err(Error::Spoiled(format!(
                    "{problem}, so {} does not count. {}",
                    self.out.display(),
                    problem.remedy()
                )));
            }
            self.events.send(Event::Note(&format!("{problem}; trying {} again", self.out.display())));
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Returns the exit code, as a shell reports it.
    async fn attempt(&mut self) -> Result<i32> {
        let backend = Arc::clone(&self.backend);
        let out = self.out.clone();
        let prepare = move || {
            discard(&out);
            deadline::withdraw(&out);
            backend.prepare(&out)
        };
        let mut arguments = threads::blocking(prepare).await??;
        arguments.extend(self.speed.map(|speed| format!("--speed={speed}").into()));
        let mut child = spawn(&self.program, arguments, &self.out, self.backend.saved_dir())?;
        let pid = child.id().map(|pid| Pid::from_raw(pid as i32));
        loop {
            let directive = *self.directive.borrow_and_update();
            match (directive, pid) {
                (Directive::Continue, _) | (_, None) => {}
                (Directive::EndLoad, _) => deadline::request(&self.out)?,
                (Directive::Interrupt, Some(pid)) if self.backend.stops_gracefully() => {
                    // An error means that it has just ended.
                    let _ = kill(pid, ordeal_os::signals::to_stop(Signal::SIGTERM));
                }
                // The kernel removes everything that it has started.
                (Directive::Interrupt | Directive::Cancel, _) => child.kill().await?,
            }
            tokio::select! {
                status = child.wait() => {
                    let code = exit_code(status?);
                    if signals::may_be_eviction(code) && directive < Directive::Interrupt {
                        let _ = tokio::time::timeout(signals::EVICTION_TIME, self.directive.changed()).await;
                    }
                    return Ok(code);
                }
                Ok(()) = self.directive.changed() => {}
            }
        }
    }
}

/// Clears the directory of a job that does not count. A failing run is moved, because its history may show a real bug.
pub(super) fn set_aside(out: &Path, events: &Events) {
    let place = beside(out, "-not-counted");
    let has_failed = RunOutcome::read(out).is_some_and(|run| !run.anomalies.is_empty());
    if has_failed && fs::rename(out, &place).is_ok() {
        events
            .send(Event::Note(&format!("a failing run that does not count is kept in {}", place.display())));
    }
    discard(out);
}

fn spawn(program: &Path, arguments: Vec<OsString>, out: &Path, saved_dir: Option<&Path>) -> Result<Child> {
    let log_file = log(out);
    let file = fs::File::create(&log_file).at(&log_file)?;
    let mut command = Command::new(program);
    command.envs(saved_dir.map(|dir| (SAVED_DIR_VARIABLE, dir)));
    let campaign = Pid::this();
    // The run ends even if the campaign is killed.
    // SAFETY: only makes two system calls, which are allowed between fork and exec.
    unsafe {
        command.pre_exec(move || {
            set_pdeathsig(Signal::SIGKILL)?;
            if Pid::parent() == campaign { Ok(()) } else { Err(Errno::ESRCH.into()) }
        });
    }
    command
        .args(arguments)
        .arg("--out")
        .arg(out)
        .arg("--error-file")
        .arg(error_file(out))
        .stdin(Stdio::null())
        .stdout(file.try_clone()?)
        .stderr(file)
        // Ctrl-C must reach the run once, from this process, and not from the terminal too.
        .process_group(0)
        // If the campaign panics, its runs end with it.
        .kill_on_drop(true)
        .spawn()
        .context("cannot start this program")
}
