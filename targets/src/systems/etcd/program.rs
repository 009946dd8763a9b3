//! Finds the etcd program, and the environment that it needs.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use ordeal_core::TargetError;
use ordeal_os::program::{command, is_executable, spawn};

use crate::config::BINARY;
use crate::programs;

/// The name of the program, and of the target.
pub(super) const NAME: &str = "etcd";
/// The oldest release with the JSON gateway and the flags used here.
const OLDEST: (u32, u32) = (3, 4);
/// The timeout of `--version`.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);

/// The absolute path of the program. One that reports an older version is refused.
pub(super) fn supported_etcd(given: Option<&str>) -> Result<PathBuf, TargetError> {
    let found = match given {
        Some(name) => programs::find(name, Path::new("")),
        None => programs::installed(NAME),
    };
    let found = found.and_then(|p| std::path::absolute(p).ok()).ok_or_else(|| TargetError::Missing {
        program: given.unwrap_or(NAME).to_owned(),
        remedy: format!(
            "apt-get install etcd-server, or pass the path of its program, as in --{BINARY} PATH or --upgrade etcd..PATH"
        ),
    })?;
    if !is_executable(&found) {
        return Err(TargetError::Unsupported(format!("{} is not executable", found.display())));
    }
    match version_output(&found).as_deref().and_then(version) {
        Some(version) if version < OLDEST => Err(TargetError::Unsupported(format!(
            "{} is etcd {}.{}, but {}.{} or later is required: download one from \
             https://github.com/etcd-io/etcd/releases and pass --{BINARY} PATH",
            found.display(),
            version.0,
            version.1,
            OLDEST.0,
            OLDEST.1
        ))),
        _ => Ok(found),
    }
}

/// The variable that etcd needs on this kind of processor: before 3.5 it starts on aarch64 only if told so explicitly.
/// Later versions ignore it.
pub(super) fn for_processor(processor: &str) -> Option<(&'static str, &'static str)> {
    (processor == "aarch64").then_some(("ETCD_UNSUPPORTED_ARCH", "arm64"))
}

/// The output of `--version`; `None` if the program does not end in time.
fn version_output(program: &Path) -> Option<String> {
    let mut command = command(program);
    command.arg("--version").envs(for_processor(std::env::consts::ARCH));
    let mut child = spawn(command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null())).ok()?;
    let begun = Instant::now();
    while child.try_wait().ok()?.is_none() {
        if begun.elapsed() > VERSION_TIMEOUT {
            let _ = child.kill().and_then(|()| child.wait().map(drop));
            return None;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    // Read only once, because a process that the program has left running would keep the pipe open.
    let mut stdout = [0; 4096];
    let length = child.stdout.take()?.read(&mut stdout).ok()?;
    Some(String::from_utf8_lossy(&stdout[..length]).into_owned())
}

/// The major and minor version, from a line such as `etcd Version: 3.4.23`.
fn version(stdout: &str) -> Option<(u32, u32)> {
    let numbers = stdout.lines().find_map(|line| line.strip_prefix("etcd Version: "))?;
    let mut numbers = numbers.split('.').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??))
}
