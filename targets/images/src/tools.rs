//! Runs skopeo, podman and docker. They know the user's credentials, mirrors and proxies.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use ordeal_os::program;

use crate::progress::Progress;
use crate::reference::Name;

const SKOPEO: &str = "skopeo";
pub(crate) const DOCKER: &str = "docker";
pub(crate) const PODMAN: &str = "podman";
/// The variable that names the only engine to use.
pub(crate) const ENGINE_VARIABLE: &str = "ORDEAL_ENGINE";
/// The files in a work folder with a tool's output.
pub(crate) const STDOUT: &str = "stdout";
pub(crate) const STDERR: &str = "stderr";
/// How long an engine may take to say whether it has an image.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL_MS: u8 = 2;
const PIPE_BYTES: usize = 1 << 16;
/// How much of a line of a tool is quoted, in characters.
const QUOTE_CHARS_MAX: usize = 400;

/// The programs that keep images themselves, as far as they are installed and wanted.
pub(crate) fn engines() -> Result<Vec<&'static str>, String> {
    let wanted: &[&str] = match &*std::env::var_os(ENGINE_VARIABLE).unwrap_or_default().to_string_lossy() {
        "" => &[DOCKER, PODMAN],
        "none" => &[],
        DOCKER => return Ok(vec![DOCKER]),
        PODMAN => return Ok(vec![PODMAN]),
        other => return Err(format!("{ENGINE_VARIABLE} must be docker, podman or none, not `{other}`")),
    };
    Ok(wanted.iter().copied().filter(|engine| is_installed(engine)).collect())
}

/// Those of skopeo, podman and docker that are installed.
pub fn installed_tools() -> impl Iterator<Item = &'static str> {
    [SKOPEO].into_iter().chain(engines().unwrap_or_default()).filter(|tool| is_installed(tool))
}

fn is_installed(tool: &str) -> bool {
    !program::installed(tool, &[]).is_empty()
}

/// Downloads an image into `work` with the first tool that succeeds, and returns its folder or archive.
pub(crate) fn download(name: &Name, work: &Path) -> Result<(PathBuf, Progress), String> {
    let mut complaints = Vec::new();
    for tool in installed_tools() {
        let mut progress = Progress::begin(format!("getting {} with {tool}", name.given));
        let got = match tool {
            SKOPEO => copy(name, work, &mut progress),
            _ => run(Command::new(tool).args(["pull", &name.full]), work, Some(&mut progress))
                .and_then(|()| save(tool, &name.full, work, &mut progress)),
        };
        match got {
            Ok(path) => return Ok((path, progress)),
            Err(why) => complaints.push(why),
        }
    }
    let remedy = "With an archive of `docker save`, `ordeal image add FILE` needs no tool";
    Err(match complaints.is_empty() {
        true => format!(
            "to get it by name, install skopeo (`apt-get install skopeo`), podman or docker. {remedy}"
        ),
        false => format!(
            "it could not be fetched; check its name, and your login. {remedy}.\n  {}",
            complaints.join("\n  ")
        ),
    })
}

fn copy(name: &Name, work: &Path, progress: &mut Progress) -> Result<PathBuf, String> {
    let folder = work.join("copied");
    let mut command = Command::new(SKOPEO);
    command.arg("copy").args(name.is_on_loopback().then_some("--src-tls-verify=false"));
    command.args([format!("docker://{}", name.full), format!("dir:{}", folder.display())]);
    run(&mut command, work, Some(progress)).map(|()| folder)
}

/// Saves an engine's image in `work`, and returns the archive.
pub(crate) fn save(
    engine: &str,
    image: &str,
    work: &Path,
    progress: &mut Progress,
) -> Result<PathBuf, String> {
    run(Command::new(engine).args(["save", image]), work, Some(progress)).map(|()| work.join(STDOUT))
}

/// Runs a tool with its output in `work`. Without `progress`, it is expected to end soon. An error begins with its name.
pub(crate) fn run(
    command: &mut Command,
    work: &Path,
    mut progress: Option<&mut Progress>,
) -> Result<(), String> {
    let tool = command.get_program().display().to_string();
    // A file that is truncated would be written to the disk when it is closed.
    let create = |name: &str| {
        let _ = fs::remove_file(work.join(name));
        File::create_new(work.join(name)).map_err(|error| format!("{tool}: {}: {error}", work.display()))
    };
    let status = supervise(command, [create(STDOUT)?, create(STDERR)?], &mut |elapsed| {
        progress.iter_mut().for_each(|progress| progress.update(|| format!("{} s", elapsed.as_secs())));
        progress.is_some() || elapsed < INSPECT_TIMEOUT
    });
    let complaint = match status {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => {
            text(&work.join(STDERR)).lines().last().map_or_else(|| status.to_string(), str::to_owned)
        }
        Err(error) => error.to_string(),
    };
    Err(format!("{tool}: {complaint:.QUOTE_CHARS_MAX$}"))
}

/// Runs a command to its end, or until `is_in_time` refuses how long it has taken. Its output and its errors reach
/// `files` through pipes, because an engine from a snap may not write to files in hidden folders.
pub(crate) fn supervise(
    command: &mut Command,
    files: [File; 2],
    is_in_time: &mut dyn FnMut(Duration) -> bool,
) -> io::Result<ExitStatus> {
    // SAFETY: makes one system call, which is allowed between fork and exec. The tool must end if Ordeal is killed.
    unsafe { command.pre_exec(|| Ok(set_pdeathsig(Signal::SIGKILL)?)) };
    let mut child =
        program::spawn(command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()))?;
    let pipes = [child.stdout.take().map(OwnedFd::from), child.stderr.take().map(OwnedFd::from)];
    let mut streams: Vec<(File, File)> = pipes.into_iter().flatten().map(File::from).zip(files).collect();
    let mut buffer = vec![0; PIPE_BYTES];
    let began = Instant::now();
    while is_in_time(began.elapsed()) {
        let status = child.try_wait()?;
        // A daemon that it has started may keep the pipes open.
        let has_copied = copy_some(&mut streams, &mut buffer).inspect_err(|_| _ = child.kill())?;
        if let Some(status) = status.filter(|_| !has_copied) {
            return Ok(status);
        }
    }
    child.kill().and_then(|()| child.wait())?;
    Err(io::Error::other(format!("no answer within {} s", began.elapsed().as_secs())))
}

/// Waits briefly for one of these pipes, and copies a piece to its file. Returns whether one was ready.
fn copy_some(streams: &mut Vec<(File, File)>, buffer: &mut [u8]) -> io::Result<bool> {
    let mut waited =
        Vec::from_iter(streams.iter().map(|(pipe, _)| PollFd::new(pipe.as_fd(), PollFlags::POLLIN)));
    match poll(&mut waited, POLL_INTERVAL_MS) {
        Err(Errno::EINTR) => return Ok(true),
        polled => polled?,
    };
    let Some(ready) = waited.iter().position(|pipe| pipe.any() == Some(true)) else { return Ok(false) };
    let (pipe, file) = &mut streams[ready];
    match pipe.read(buffer)? {
        0 => drop(streams.remove(ready)),
        length => file.write_all(&buffer[..length])?,
    }
    Ok(true)
}

/// What a tool has written to a file.
pub(crate) fn text(file: &Path) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).trim().to_owned()
}
