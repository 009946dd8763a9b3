//! Gets images by name, through skopeo, podman or docker. They know the user's credentials, mirrors and proxies.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use ordeal_os::program;

use crate::error::at;
use crate::progress::Progress;
use crate::reference::Name;

const SKOPEO: &str = "skopeo";
/// The programs that keep images themselves.
const ENGINES: [&str; 2] = ["docker", "podman"];
/// How long an engine may take to say whether it has an image.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// How much of a tool's complaint is quoted, in characters.
const QUOTE_CHARS_MAX: usize = 400;

/// An image that a container engine has.
pub(crate) struct EngineImage {
    engine: &'static str,
    /// The engine's ID of it. That changes when the image is built again.
    pub(crate) id: String,
}

impl EngineImage {
    /// The image with this name in the first engine that has one. `work`: a folder for temporary files.
    pub(crate) fn find(name: &Name, work: &Path) -> Option<EngineImage> {
        ENGINES.into_iter().find_map(|engine| {
            let arguments = ["image", "inspect", "--format", "{{.Id}}", &name.given];
            let id = run(engine, &arguments, work, None).ok()?;
            (!id.is_empty()).then_some(EngineImage { engine, id })
        })
    }

    /// Saves it in `work`, and returns the archive.
    pub(crate) fn save(&self, name: &Name, work: &Path) -> Result<PathBuf, String> {
        // A name without a tag would stand for all of its tags.
        save(self.engine, &self.id, name, work)
    }
}

/// Downloads an image into `work` with the first tool that succeeds, and returns its folder or archive.
pub(crate) fn download(name: &Name, work: &Path) -> Result<PathBuf, String> {
    let mut complaints = Vec::new();
    for tool in installed_tools() {
        let progress = Some(Progress::begin(format!("getting {} with {tool}", name.given)));
        let got = match tool {
            SKOPEO => copy(name, work, progress),
            _ => run(tool, &["pull", &name.full], work, progress)
                .and_then(|_| save(tool, &name.full, name, work)),
        };
        match got {
            Ok(path) => return Ok(path),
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

fn copy(name: &Name, work: &Path, progress: Option<Progress>) -> Result<PathBuf, String> {
    let folder = work.join("copied");
    let mut arguments = vec!["copy".to_owned()];
    arguments.extend(name.is_on_loopback().then(|| "--src-tls-verify=false".to_owned()));
    arguments.extend([format!("docker://{}", name.full), format!("dir:{}", folder.display())]);
    run(SKOPEO, &arguments, work, progress).map(|_| folder)
}

fn save(engine: &str, image: &str, name: &Name, work: &Path) -> Result<PathBuf, String> {
    let (archive, progress) =
        (work.join("saved.tar"), Progress::begin(format!("reading {} from {engine}", name.given)));
    let arguments = [OsStr::new("save"), "-o".as_ref(), archive.as_ref(), image.as_ref()];
    run(engine, &arguments, work, Some(progress)).map(|_| archive)
}

/// Those of skopeo, podman and docker that are installed.
pub fn installed_tools() -> impl Iterator<Item = &'static str> {
    [SKOPEO].into_iter().chain(ENGINES).filter(|tool| !program::installed(tool, &[]).is_empty())
}

/// Runs a tool, and returns its output. Without `progress`, it is expected to end soon.
fn run(
    tool: &str,
    arguments: &[impl AsRef<OsStr>],
    work: &Path,
    mut progress: Option<Progress>,
) -> Result<String, String> {
    let [output, errors] = ["stdout", "stderr"].map(|name| work.join(name));
    // Not `program::command`: a tool needs the proxy.
    let mut command = Command::new(tool);
    command.args(arguments).stdin(Stdio::null());
    command
        .stdout(File::create(&output).map_err(at(&output))?)
        .stderr(File::create(&errors).map_err(at(&errors))?);
    // SAFETY: makes one system call, which is allowed between fork and exec. The tool must end if Ordeal is killed.
    unsafe { command.pre_exec(|| Ok(set_pdeathsig(Signal::SIGKILL)?)) };
    let failed = |error: io::Error| format!("{tool}: {error}");
    let mut child = program::spawn(&mut command).map_err(failed)?;
    let began = Instant::now();
    let status = loop {
        match (child.try_wait().map_err(failed)?, &mut progress) {
            (Some(status), _) => break status,
            (None, Some(progress)) => progress.update(|| format!("{} s", began.elapsed().as_secs())),
            (None, None) if began.elapsed() > INSPECT_TIMEOUT => child.kill().map_err(failed)?,
            (None, None) => {}
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    let text = |file| String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).trim().to_owned();
    if status.success() {
        return Ok(text(&output));
    }
    let complaint = text(&errors).lines().last().map_or_else(|| status.to_string(), str::to_owned);
    Err(format!("{tool}: {complaint:.QUOTE_CHARS_MAX$}"))
}
