//! Tries each mechanism in a process of its own, because a process can enter only one sandbox.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::sys::stat::{Mode, umask};
use ordeal_engine::Exit;
use ordeal_engine::run::{signals, speed};
use ordeal_planner::this_program;
use ordeal_runner::RunDir;
use ordeal_runner::sandbox::{self, Entered, THIS_PROGRAM};
use ordeal_trial::{MECHANISMS, Mechanism};
use tokio::sync::Semaphore;

use crate::events::events;
use crate::exit::print_data;

/// A trial that takes longer shows nothing. It usually takes a fraction of a second.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Whether this machine has something.
pub(super) enum Answer {
    /// What is available.
    Yes(String),
    /// The reason, the remedy and the consequence.
    No(String),
    /// Why that is not known.
    Unknown(String),
}

/// The answers for [`MECHANISMS`], in their order.
pub(super) fn try_all() -> anyhow::Result<Vec<Answer>> {
    // Another user may be unable to enter `TMPDIR`.
    let folder = tempfile::tempdir_in("/tmp").or_else(|_| tempfile::tempdir());
    let folder = folder.context("cannot create a directory for the trials; set TMPDIR to a writable one")?;
    std::fs::set_permissions(&folder, Permissions::from_mode(0o711))?;
    let runtime = signals::runtime()?;
    let answers = runtime.block_on(signals::unless_interrupted(try_all_in(folder.path())))?;
    answers.context("interrupted")?
}

async fn try_all_in(folder: &Path) -> anyhow::Result<Vec<Answer>> {
    let [sandbox, others @ ..] = &MECHANISMS;
    let cores = Arc::new(Semaphore::new(std::thread::available_parallelism().map_or(1, usize::from)));
    let start = |mechanism: &'static Mechanism, why_untried| {
        tokio::spawn(try_one(mechanism, why_untried, folder.join(mechanism.name), Arc::clone(&cores)))
    };
    let mut answers = vec![start(sandbox, None).await??];
    let no_sandbox = (!matches!(answers[0], Answer::Yes(_))).then_some("it needs the sandbox");
    for trial in others.each_ref().map(|it| start(it, no_sandbox.or_else(|| it.why_untried()))) {
        answers.push(trial.await??);
    }
    Ok(answers)
}

async fn try_one(
    mechanism: &Mechanism,
    why_untried: Option<&str>,
    dir: PathBuf,
    cores: Arc<Semaphore>,
) -> anyhow::Result<Answer> {
    let no =
        |why: &str| Answer::No(format!("{}. Needed for {}", why.trim_end_matches('.'), mechanism.needed_for));
    // This needs no sandbox, so that one call names as many missing flags as possible.
    if let Err(refusal) = mechanism.prepare() {
        return Ok(no(&refusal.to_string()));
    }
    if let Some(why) = why_untried {
        return Ok(Answer::Unknown(format!("not tried: {why}")));
    }
    let _core = cores.acquire().await?;
    let mut command = trial_command(mechanism.name, &dir);
    let Ok(output) = tokio::time::timeout(TIMEOUT, command.output()).await else {
        let why =
            format!("no result within {} s; try again when the machine is less busy", TIMEOUT.as_secs());
        return Ok(Answer::Unknown(why));
    };
    let output = output.context("cannot start a trial")?;
    // A panic, for example, leaves no error.
    let why = String::from_utf8_lossy(if output.stdout.is_empty() { &output.stderr } else { &output.stdout });
    let lines = Vec::from_iter(why.lines().map(str::trim));
    Ok(match output.status.success() {
        true => Answer::Yes(mechanism.ability.to_owned()),
        false if lines.is_empty() => no(&format!("the trial ended with {}", output.status)),
        false => no(&lines.join(" ")),
    })
}

fn trial_command(name: &str, dir: &Path) -> tokio::process::Command {
    let mut command = tokio::process::Command::new(THIS_PROGRAM);
    command.arg0("ordeal").args(["__try", name]).arg(dir).stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// `ordeal __try MECHANISM DIR`: the process of one trial. Its standard output has only its error.
pub(crate) fn trial(name: &str, dir: &Path) -> anyhow::Result<Exit> {
    try_here(name, dir).inspect_err(|error| print_data(&format!("{error:#}\n")))
}

fn try_here(name: &str, dir: &Path) -> anyhow::Result<Exit> {
    let mechanism = MECHANISMS.iter().find(|it| it.name == name).context("there is no such mechanism")?;
    set_pdeathsig(Signal::SIGKILL)?;
    // A node of another user must reach its folder.
    umask(Mode::S_IWGRP | Mode::S_IWOTH);
    let prepared = mechanism.prepare()?;
    let dir = RunDir::create(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let entered = match sandbox::enter()? {
        Entered::Inside => speed::enter(mechanism.speed, &events())?,
        outside => outside,
    };
    match entered {
        Entered::Inside => {
            signals::runtime()?.block_on(prepared.run(dir, this_program()?))?;
            Ok(Exit::Valid)
        }
        Entered::Outside(Ok(code)) => Ok(Exit::from_code(code)),
        Entered::Outside(Err(signal)) => anyhow::bail!("the trial was killed by {signal}"),
    }
}
